//! Code that supports the commands: shared options, loading the inventory, preparing and finishing a run, and exit statuses.

pub(crate) mod build_show;
pub(crate) mod cache;
pub(crate) mod change;
pub(crate) mod checks;
pub(crate) mod dash;
mod data;
pub(crate) mod diagnostics;
pub(crate) mod dns_refresh;
pub(crate) mod doubts;
pub(crate) mod drain;
pub(crate) mod examples;
mod exit;
pub(crate) mod finish;
pub(crate) mod help;
pub(crate) mod history;
pub(crate) mod host_args;
pub(crate) mod hosts;
pub(crate) mod interrupt;
pub(crate) mod journals;
pub(crate) mod load;
pub(crate) mod mixed_builds;
pub(crate) mod omitted;
mod refusal;
pub(crate) mod saved_plan;
pub(crate) mod selection;
pub(crate) mod source_args;
pub(crate) mod ssh;
pub(crate) mod strict;
pub(crate) mod terminal;
pub(crate) mod tunnel;
pub(crate) mod volumes;

pub use exit::{Exit, Failure};

use std::sync::OnceLock;

use camino::Utf8PathBuf;
use clap::ValueHint;
use secrecy::SecretString;

use crate::report::{Format, Log, Reporter, eprint, release_all};
use model::diagnostic::Explanation;

/// Options of all commands.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct Common {
    /// Print events as newline-delimited JSON on standard output; the last line is a summary.
    #[arg(long, global = true)]
    pub json: bool,
    /// A directory with `roles/`, `templates/` and `specs/`. Its files override those in /etc/calico-mesos-install,
    /// those in /usr/share/calico-mesos-install and the built-in ones.
    #[arg(long, global = true, value_name = "DIR", env = "CALICO_MESOS_INSTALL_DATA", hide_env_values = true, value_hint = ValueHint::DirPath)]
    pub data: Option<Utf8PathBuf>,
    /// A directory of additional role files, with their `templates/` inside or next to it.
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        env = "CALICO_MESOS_INSTALL_ROLES",
        hide_env_values = true
    )]
    pub roles: Option<Utf8PathBuf>,
    /// Append all events to this file, as JSON with timestamps.
    #[arg(long, global = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub log_file: Option<Utf8PathBuf>,
    /// Show each check, step and journal line. Use -vv to also show when each step starts.
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub verbose: u8,
    /// When to use colours. `NO_COLOR` is honoured.
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
    /// The path of the run's journal, which is set once the file exists. It is used to record the error if the run is
    /// refused.
    #[arg(skip)]
    pub(crate) journal: OnceLock<Utf8PathBuf>,
    /// The keys that the command adds to the inventory: see [`omitted::assuming`].
    #[arg(skip)]
    pub(crate) assumed: OnceLock<toml::Table>,
}

/// When to use colours.
#[derive(Debug, Clone, Copy, Default, clap::ValueEnum)]
pub enum Color {
    /// On a terminal.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

impl Common {
    /// Starts a reporter that prints the run's events, in the format that the global options select.
    pub(crate) fn reporter(&self) -> Result<Reporter, Failure> {
        self.reporter_with(None)
    }

    /// Like [`Common::reporter`], but also writes the events to `journal`, the file that records the run.
    fn reporter_with(&self, journal: Option<Log>) -> Result<Reporter, Failure> {
        let log = self.log()?;
        let logs = log.into_iter().chain(journal).collect();
        Reporter::new(Format::detect(self.json), self.verbose, logs).map_err(Failure::usage)
    }

    /// Opens the file given by `--log-file`. Returns `None` without that option.
    pub(crate) fn log(&self) -> Result<Option<Log>, Failure> {
        self.log_file.as_deref().map(Log::open).transpose().map_err(Failure::usage)
    }
}

/// Returns the text that identifies this run as the holder of the host locks: `user@machine, process 1234, since …`.
pub(crate) fn lock_owner() -> String {
    let since = jiff::ZonedDateTime::now().strftime("%Y-%m-%d %H:%M:%S %Z").to_string();
    format!("{}, process {}, since {since}", operator(), std::process::id())
}

/// Returns `user@machine`. In a CI job, the user is whoever started it.
pub(crate) fn operator() -> String {
    let user = ["GITHUB_ACTOR", "GITLAB_USER_LOGIN", "USER", "LOGNAME"]
        .into_iter()
        .find_map(|name| std::env::var(name).ok());
    format!(
        "{}@{}",
        user.as_deref().unwrap_or("unknown"),
        rustix::system::uname().nodename().to_string_lossy()
    )
}

/// Whether this is a CI job. GitHub, GitLab, Jenkins and most other systems set the variable.
pub(crate) fn is_in_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| !["", "0", "false"].contains(&value.to_lowercase().as_str()))
}

/// Asks a question on the terminal; `y` and `yes` mean yes.
pub(crate) fn ask(question: &str) -> Result<bool, Failure> {
    release_all();
    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).map_err(Failure::usage)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Asks for a secret on the terminal, without echo.
fn ask_secret(question: &str) -> Result<SecretString, Failure> {
    rpassword::prompt_password(question).map(SecretString::from).map_err(|error| {
        Failure::usage(Explanation::new(
            format!("cannot ask for a password without a terminal: {error}"),
            "Supply the password in a file or an environment variable.",
        ))
    })
}
