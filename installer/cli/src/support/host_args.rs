//! The options of all commands that contact hosts.

use std::time::Duration;

use camino::Utf8PathBuf;

use config::inventory::Rollout;
use model::diagnostic::parse_duration;

/// The heading under which `--help` lists the options of `HostArgs`.
const HEADING: &str = "Host options";

/// Parses `--forks`, which has the same maximum as `[rollout] forks` in the inventory.
fn forks(text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number| (1..=Rollout::MAX_FORKS).contains(number));
    number.ok_or_else(|| format!("expected a number from 1 to {}", Rollout::MAX_FORKS))
}

/// The options of commands that contact hosts.
#[derive(Debug, clap::Args)]
pub(crate) struct HostArgs {
    /// The inventory file, or `-` for standard input.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    pub inventory: Utf8PathBuf,
    /// Select hosts with a comma-separated list of names, globs, `@role` and `@group`. A leading `!` excludes hosts.
    #[arg(long, value_name = "SELECTOR", help_heading = HEADING)]
    pub limit: Option<String>,
    /// The number of hosts to work on in parallel [default: the inventory's `[rollout] forks`]
    #[arg(long, value_name = "N", value_parser = forks, help_heading = HEADING)]
    pub forks: Option<u32>,
    /// Add the SSH host keys of unknown hosts to `known_hosts`. A host whose key has changed is always rejected.
    #[arg(long, help_heading = HEADING)]
    pub accept_new_host_keys: bool,
    /// Ask for the sudo password of the hosts. You can also supply it with the inventory's `[ssh] become_password_file`
    /// or the environment variable CALICO_MESOS_INSTALL_BECOME_PASSWORD.
    #[arg(short = 'K', long, help_heading = HEADING)]
    pub ask_become_password: bool,
    /// Take over hosts that this tool installed earlier under a different host name or for a different cluster.
    #[arg(long, help_heading = HEADING)]
    pub adopt: bool,
    /// Ask for the SSH login password of the hosts. You can also supply it with the environment variable
    /// CALICO_MESOS_INSTALL_SSH_PASSWORD.
    #[arg(short = 'k', long, help_heading = HEADING)]
    pub ask_password: bool,
    /// If another run holds the hosts' locks, wait up to this long for it, for example 30m.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, help_heading = HEADING)]
    pub wait_for_lock: Option<Duration>,
    /// Print only warnings, unless the exit status is not 0.
    #[arg(short, long, help_heading = HEADING)]
    pub quiet: bool,
}
