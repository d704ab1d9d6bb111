//! `init --import`: prints the inventory of a running cluster.

use std::collections::BTreeMap;

use crate::report::{Paint as _, eprintln, show_verbatim};
use crate::support::ssh::{self, Login};
use crate::support::{Common, Exit, Failure, journals};
use config::inventory::{Rollout, Ssh};
use deploy::discover::{Wave, discover};
use deploy::host::{Cancel, RemoteHosts};
use model::HostName;
use planner::import::{Options, import};
use transport::ssh::{SshConnector, SshOptions, Target};

const HEADING: &str = "Import options";

#[derive(Debug, Default, clap::Args)]
pub(super) struct ImportArgs {
    /// Print the inventory of the running cluster that this Mesos master belongs to. No host is changed.
    #[arg(long, value_name = "[USER@]HOST", value_parser = master, help_heading = HEADING)]
    #[arg(conflicts_with_all = ["masters", "agents", "containerizers"])]
    pub(super) import: Option<Master>,
    /// Only add etcd and Calico for Docker tasks, and leave Mesos, Marathon and ZooKeeper to the site.
    #[arg(long, requires = "import", help_heading = HEADING)]
    calico_only: bool,
    /// Give agents the tool's own Mesos, even with `--calico-only`, and even if they run in an unknown way.
    #[arg(long, requires = "import", help_heading = HEADING)]
    replace_agents: bool,
    /// Add the SSH host keys of unknown hosts to `known_hosts`. A host whose key has changed is always rejected.
    #[arg(long, requires = "import", help_heading = HEADING)]
    accept_new_host_keys: bool,
    /// Ask for the sudo password of the hosts.
    #[arg(short = 'K', long, requires = "import", help_heading = HEADING)]
    ask_become_password: bool,
    /// Ask for the SSH login password of the hosts.
    #[arg(short = 'k', long, requires = "import", help_heading = HEADING)]
    ask_password: bool,
}

/// The first host. Its user and port apply to all hosts.
#[derive(Debug, Clone)]
pub(super) struct Master {
    name: HostName,
    user: Option<String>,
    port: Option<u16>,
}

fn master(text: &str) -> Result<Master, &'static str> {
    let expected = "expected a host name or an IPv4 address, as in root@master-1";
    let Target { address, user, port, .. } = text.parse().map_err(|_| expected)?;
    Ok(Master { name: address.parse().map_err(|_| expected)?, user, port })
}

pub(super) fn run(
    common: &Common,
    master: &Master,
    args: &ImportArgs,
    schema: &str,
) -> Result<Exit, Failure> {
    let data = common.data()?;
    let ImportArgs { calico_only, accept_new_host_keys, ask_become_password, ask_password, .. } = *args;
    let login = Login { accept_new_host_keys, ask_become_password, ask_password };
    let ssh = ssh::options(BTreeMap::new(), &Ssh::default(), login)?;
    let target = |address: &String| Target {
        address: address.clone(),
        user: master.user.clone(),
        port: master.port,
        ..Target::default()
    };
    let run = journals::new_name();
    let site = discover(&master.name, Rollout::default().forks as usize, calico_only, |wave: &Wave| {
        let targets = wave.iter().map(|(name, address)| (name.clone(), target(address))).collect();
        let connector = SshConnector::new(SshOptions { targets, ..ssh.clone() }).map_err(Failure::usage)?;
        Ok::<_, Failure>(RemoteHosts::new(connector, run.as_str(), Cancel::default()))
    })?;
    if let ([], [cause, ..]) = (&*site.hosts, &*site.unread) {
        return Err(Failure::new(Exit::HostFailed, cause.clone()));
    }
    let options = Options {
        calico_only,
        replaces_agents: args.replace_agents,
        schema,
        user: master.user.as_deref(),
        port: master.port,
    };
    let imported = import(&site, &options, &data).map_err(|why| Failure::new(Exit::Refused, why))?;
    show_verbatim(&imported.text);
    for warning in &imported.warnings {
        eprintln!("{} {warning}", "warning:".yellow());
    }
    for error in &imported.errors {
        eprintln!("{} {error}", "error:".red());
    }
    Ok(if imported.errors.is_empty() { Exit::Done } else { Exit::HostFailed })
}
