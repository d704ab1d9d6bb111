//! Errors of operations on a host.

use std::collections::BTreeMap;
use std::fmt;

use facts::ParseFactsError;
use model::UnitName;
use model::diagnostic::{Explain, Explanation};
use planner::plan::Invocation;
use transport::{Output, TransportError};

/// How many of the last lines of a command's output are shown in an error message.
const TAIL: usize = 12;

/// How many of the last lines of a unit's systemd journal are read. The lines for an error message are picked from
/// these.
pub(super) const JOURNAL: usize = 200;

/// The maximum length, in characters, of an output or journal line in an error message.
const WIDTH: usize = 400;

/// An error from an operation on a host.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// Another run holds the host's lock.
    #[error("another run holds the host's lock: {holder}")]
    Locked {
        /// The run that holds the lock, with that run's start time.
        holder: String,
    },
    /// The host's response is invalid.
    #[error("the host returned an invalid response")]
    Facts(#[source] ParseFactsError),
    #[error("{}", command_cause(command, *status, output))]
    Command {
        /// A description of the command that failed.
        command: String,
        status: i32,
        /// The last lines of the command's output.
        output: Tail,
    },
    /// An uploaded package does not have the expected digest.
    #[error("{package} was damaged during the upload, so the uploaded file was deleted")]
    Damaged {
        /// The package whose uploaded file was damaged.
        package: String,
    },
    /// A unit is not healthy.
    #[error("{unit} {what}{journal}")]
    Unhealthy {
        /// The systemd unit that is not healthy.
        unit: UnitName,
        /// What is wrong with the unit, worded to follow the unit's name, such as `failed to start`.
        what: String,
        /// The last lines of the unit's journal.
        journal: Tail,
        /// Whether another program is using the service's port. In that case, the failure was not caused by the run's
        /// changes.
        is_displaced: bool,
    },
    /// A multi-step procedure, such as draining an agent, stopped before it was complete.
    #[error("{}", .0.without_help())]
    Stopped(Explanation),
    /// Something that the plan leaves running does not run any more. No further host is restarted.
    #[error("{}", .0.without_help())]
    Harmed(Explanation),
    /// The host rolled back changes because no new connection confirmed them.
    #[error(
        "the tool did not confirm the changes over a new SSH connection within {within}, so the host \
         reverted them and is reachable again\n{why}"
    )]
    Undone {
        /// How long the host waited for the confirmation before it reverted the changes, formatted for the message.
        within: String,
        /// Why the changes were not confirmed.
        why: String,
    },
    /// The host is unreachable after changes that affect connectivity, and has not reverted those changes.
    #[error(
        "cannot connect to the host after these changes, and the host has not reverted them after \
         {within}: {why}"
    )]
    CutOff {
        /// The time after which the host should have reverted the unconfirmed changes, formatted for the message.
        within: String,
        /// The error of the first attempt to connect.
        why: String,
    },
    /// The host has not returned from a reboot.
    #[error("the host has not come back from the reboot after {within}: {why}")]
    NotBack {
        /// How long the tool waited for the host to come back, formatted for the message.
        within: String,
        /// The result of the last attempt to connect.
        why: String,
    },
    #[error("internal error; the panic message shows the location")]
    Internal,
    #[error("interrupted")]
    Interrupted,

    /// A local file cannot be read.
    #[error("{what}")]
    Local {
        /// The message that says which operation failed on this machine.
        what: String,
        #[source]
        source: std::io::Error,
    },
}

impl Explain for HostError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Transport(inner) => inner.explanation(),
            Self::Locked { .. } => error
                .with_help(
                    "Wait for that run to finish, and run the command again. The lock is released when that \
                     run has disconnected and its last command has exited.",
                )
                .with_page("docs/troubleshooting.md#another-run-holds-the-lock"),
            Self::Facts(..) => {
                error.with_page("docs/troubleshooting.md#the-hosts-answer-cannot-be-relied-on")
            }
            Self::Command { .. } => error
                .with_help("Fix the cause on the host, and run the command again.")
                .with_page("docs/troubleshooting.md#a-command-ended-with-another-status-than-0"),
            Self::Damaged { .. } => error
                .with_help("Run the command again. If the error recurs, check the host's disk and memory.")
                .with_page("docs/troubleshooting.md#a-package-arrived-damaged"),
            Self::Unhealthy { unit, .. } => error
                .with_help(format!(
                    "See the full log with `journalctl -u {unit}` on the host, fix the cause, and run the \
                     command again."
                ))
                .with_page("docs/troubleshooting.md#a-service-does-not-become-healthy"),
            Self::Stopped(explanation) | Self::Harmed(explanation) => explanation.clone(),
            Self::Undone { .. } => error.with_help(
                "Fix the change that blocks access to the host, and run the command again. If the steps \
                 only took too long, raise `[rollout] confirm_within`.",
            ),
            Self::CutOff { .. } => error.with_help(
                "Log in at the host's console, and revert the changes with `systemctl start \
                 calico-mesos-install-undo`.",
            ),
            Self::NotBack { .. } => error
                .with_help(
                    "Check the host's console. Once it is back, reboot the remaining hosts with `--limit`; \
                     for a slow host, pass a longer `--timeout`.",
                )
                .with_page("docs/maintenance.md#when-a-run-stops"),
            Self::Internal => {
                error.with_help(format!("Run the command again. {}", model::project::report_bug()))
            }
            Self::Interrupted => error.with_help("Run the same command again to finish."),
            Self::Local { .. } => error,
        }
    }
}

impl HostError {
    /// Creates the error for a command that exited with a non-zero status.
    pub(super) fn command(command: impl Into<String>, output: &Output) -> Self {
        let said = if output.stderr.is_empty() { &output.stdout } else { &output.stderr };
        Self::Command { command: command.into(), status: output.status, output: Tail::of("output", said) }
    }

    /// The same for the command of a step. If it runs a role's script, the error includes the script's template.
    pub(super) fn invocation(invocation: &Invocation, output: &Output) -> Self {
        match invocation.template() {
            Some(template) => Self::command(format!("{} ({template})", invocation.what), output),
            None => Self::command(&invocation.what, output),
        }
    }

    /// Whether the host was unreachable from the start.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::Transport(error) if error.is_unreachable())
    }
}

/// Formats the first part of the message of [`HostError::Command`]: the command, its exit status and its output,
/// without the help text.
pub(super) fn command_cause(command: &str, status: i32, output: &Tail) -> String {
    format!("`{command}` exited with status {status}{output}")
}

/// The last lines of a command's output or of a journal, formatted with a title for appending to an error message.
/// Empty if there was no output.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tail(String);

impl Tail {
    /// The last relevant lines of a journal.
    pub fn of_journal(text: &str) -> Self {
        Self::of("last journal lines", relevant_lines(text).join("\n"))
    }

    /// The last lines of `bytes`, under the title `what`.
    pub fn of(what: &str, bytes: impl AsRef<[u8]>) -> Self {
        let text = String::from_utf8_lossy(bytes.as_ref());
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        let last = &lines[lines.len().saturating_sub(TAIL)..];
        if last.is_empty() {
            return Self::default();
        }
        let short = |line: &&str| line.chars().take(WIDTH).collect::<String>();
        let tail: String = last.iter().map(|line| format!("\n    {}", short(line))).collect();
        Self(format!("; {what}:{tail}"))
    }
}

/// Returns the last lines of a journal, without noise that would hide the cause of a failure. Stack frames are dropped,
/// and lines that differ only in numbers (such as one per health check) are collapsed into the last one.
pub fn relevant_lines(journal: &str) -> Vec<String> {
    let is_relevant = |line: &&str| {
        // Java and glog stack frames.
        let frames = ["at ", "... ", "@ ", "*** Check failure stack trace"];
        // The ZooKeeper clients list their environment for each session.
        let is_banner = line.contains("Client environment:");
        !line.trim().is_empty()
            && !is_banner
            && !frames.iter().any(|frame| line.trim_start().starts_with(*frame))
    };
    let mut alike: BTreeMap<String, (usize, usize, &str)> = BTreeMap::new();
    for (age, line) in journal.lines().rev().filter(is_relevant).take(JOURNAL).enumerate() {
        let (_, count, _) =
            alike.entry(line.replace(|c: char| c.is_ascii_digit(), "")).or_insert((age, 0, line));
        *count += 1;
    }
    let mut lines: Vec<_> = alike.into_values().collect();
    lines.sort_unstable();
    let lines = lines.into_iter().take(TAIL).rev().map(|(_, count, line)| match count {
        1 => line.to_owned(),
        count => format!("({count} similar lines) {line}"),
    });
    lines.map(|line| line.chars().take(WIDTH).collect()).collect()
}

/// Cuts off a unit's journal after the unit's last failure. The later lines come from the next start, so they do not
/// explain why the service keeps crashing.
pub fn until_last_failure(journal: &str) -> &str {
    let Some(at) = journal.to_ascii_lowercase().rfind("main process exited, code=") else { return journal };
    journal[at..].find('\n').map_or(journal, |end| &journal[..at + end])
}

impl fmt::Display for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_script_is_reported_with_its_template() {
        let inventory = r#"
            cluster = { name = "a", release = "lab", containerizers = ["mesos"] }
            hosts = [{ name = "a", address = "10.0.0.1", roles = ["master", "agent"] }]"#;
        let hosts = testkit::fixtures::rendered(inventory, &data::Data::built_in()).unwrap();
        let mut settings = hosts[0].units.iter().flat_map(|unit| &unit.settings);
        let script: &str = &settings.find(|setting| setting.name.as_str() == "ip-pool").unwrap().write;
        let output = Output { status: 3, stdout: Vec::new(), stderr: Vec::new() };
        let message = |command| HostError::invocation(&Invocation::new("set", command), &output).to_string();
        let bash = || transport::Command::new("bash");
        for command in [bash().stdin(script), bash().args(["-c", script])] {
            assert_eq!(message(command), "`set (templates/calico-node/ip-pool.write)` exited with status 3");
        }
        assert_eq!(message(bash()), "`set` exited with status 3");
    }

    #[test]
    fn the_environment_of_a_zookeeper_client_is_omitted() {
        let journal = "ZOO_INFO@log_env@716: Client environment:host.name=m1\nConnection refused";
        assert_eq!(relevant_lines(journal), ["Connection refused"]);
    }

    #[test]
    fn a_native_stack_trace_does_not_hide_the_fatal_line() {
        let fatal = "F1230 10:00:00.1 7 slave.cpp:1] CHECK_SOME(checkpoint): No space left on device";
        let frames = ('a'..='z').map(|name| format!("    @     0x7f3c1d2e4a0d  mesos::{name}()\n"));
        let journal = format!("{fatal}\n*** Check failure stack trace: ***\n{}", frames.collect::<String>());
        assert_eq!(relevant_lines(&journal), [fatal]);
    }

    #[test]
    fn repeated_lines_do_not_hide_the_cause_in_a_journal() {
        let repeated: Vec<String> = (0..30).map(|second| format!("[10:00:{second}] no leader\n")).collect();
        assert_eq!(
            Tail::of_journal(&format!("the connection was dropped\n{}", repeated.concat())).to_string(),
            "; last journal lines:\n    the connection was dropped\n    (30 similar lines) [10:00:29] no \
             leader"
        );
    }
}
