//! The optional log of remote commands, on standard error.
//!
//! Only the program and its arguments are logged. Arguments never contain secrets, because every user of the host can
//! see them (see [`Command`]). Input, output and the contents of uploads are never logged. The logger never sees the
//! sudo password, because the session that it wraps adds the password later.

use std::io::{Read, Write};
use std::time::Instant;

use crate::{Command, Held, Output, Session, Streams, TransportError, Upload};
use model::HostName;
use model::diagnostic::shortened;

/// The environment variable that enables the log, unless it is empty or `0`.
const VARIABLE: &str = "CALICO_MESOS_INSTALL_LOG_COMMANDS";

/// The maximum number of characters logged for one argument.
const MAX_ARGUMENT: usize = 80;

/// The maximum number of characters logged for one command, after escaping.
const MAX_COMMAND: usize = 400;

/// Wraps `session` so that it logs each operation, if the environment enables the log.
pub(crate) fn if_enabled(session: Box<dyn Session>, host: &HostName) -> Box<dyn Session> {
    match std::env::var_os(VARIABLE) {
        Some(value) if !value.is_empty() && value != "0" => Box::new(Logged { session, host: host.clone() }),
        _ => session,
    }
}

struct Logged {
    session: Box<dyn Session>,
    host: HostName,
}

impl Logged {
    fn log(&self, started: Instant, outcome: Result<String, &TransportError>, operation: &str) {
        let seconds = started.elapsed().as_secs_f64();
        // Do not log the error's message, because it can quote the host's output, which may contain secrets.
        let outcome = outcome
            .unwrap_or_else(|error| if error.is_lost() { "connection lost" } else { "failed" }.to_owned());
        let operation = shortened(escaped(operation), MAX_COMMAND);
        let line = format!("[{}] {seconds:.3} s, {outcome}: {operation}\n", self.host);
        // Use a single write, so that lines from concurrent sessions do not interleave. Ignore errors, because a closed
        // standard error must not fail the run.
        let _ = std::io::stderr().write_all(line.as_bytes());
    }
}

impl Session for Logged {
    fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        let started = Instant::now();
        let result = self.session.run(command);
        self.log(started, result.as_ref().map(exit_status), &command_line(command));
        result
    }

    fn stream(
        &mut self,
        command: &Command,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<Output, TransportError> {
        let started = Instant::now();
        let result = self.session.stream(command, input, output);
        self.log(started, result.as_ref().map(exit_status), &command_line(command));
        result
    }

    fn attach(
        &mut self,
        command: &Command,
        streams: Streams<'_>,
        is_wanted: &mut dyn FnMut() -> bool,
    ) -> Result<i32, TransportError> {
        let started = Instant::now();
        let result = self.session.attach(command, streams, is_wanted);
        // The arguments are the operator's, and may be secret.
        self.log(
            started,
            result.as_ref().map(|status| format!("exit status {status}")),
            "attach to a command",
        );
        result
    }

    fn upload(&mut self, upload: &Upload<'_>, progress: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
        let started = Instant::now();
        let result = self.session.upload(upload, progress);
        let outcome = result.as_ref().map(|()| "done".to_owned());
        self.log(started, outcome, &format!("upload to {}", upload.target));
        result
    }

    fn hold(&mut self, command: &Command) -> Result<Held, TransportError> {
        let started = Instant::now();
        let result = self.session.hold(command);
        let outcome = result.as_ref().map(|held| match held {
            Held::Holding(_) => "still running".to_owned(),
            Held::Ended(output) => exit_status(output),
        });
        self.log(started, outcome, &command_line(command));
        result
    }
}

fn exit_status(output: &Output) -> String {
    format!("exit status {}", output.status)
}

/// The program and its arguments. A multi-line argument, usually a script, is replaced by its line count.
fn command_line(command: &Command) -> String {
    let words = command.words().iter().map(|word| match word.lines().count() {
        lines @ 2.. => format!("<{lines} lines>"),
        _ => Command::new(shortened(word.clone(), MAX_ARGUMENT)).to_shell(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Escapes everything except printable ASCII and the ellipsis of a shortened argument.
fn escaped(text: &str) -> String {
    let escape = |character: char| match character {
        ' '..='~' | '…' => character.to_string(),
        _ => character.escape_default().to_string(),
    };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Set in the child process that writes the log.
    const CHILD: &str = "COMMAND_LOG_TEST_CHILD";

    const SECRET: &str = "hunter2";

    struct Stub;

    impl Session for Stub {
        fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
            match command.words()[0].as_str() {
                "reboot" => Err(TransportError::lost(SECRET)),
                _ => Ok(Output { status: 3, stdout: SECRET.into(), stderr: SECRET.into() }),
            }
        }

        fn upload(&mut self, _: &Upload<'_>, _: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
            Ok(())
        }

        fn hold(&mut self, _: &Command) -> Result<Held, TransportError> {
            Ok(Held::Holding(SECRET.into()))
        }
    }

    fn use_a_session() {
        let mut session = if_enabled(Box::new(Stub), &"agent-1".parse().unwrap());
        let script = Command::script("set -e\nid", ["two words", "\u{1b}c\u{202e}\n"]).stdin(SECRET);
        assert_eq!(session.run(&script).unwrap().status, 3);
        assert!(session.run(&Command::new("reboot")).unwrap_err().is_lost());
        session.hold(&Command::new("flock").stdin(SECRET)).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs_err::write(file.path(), SECRET).unwrap();
        let (source, target) = (fs_err::File::open(file.path()).unwrap(), "/tmp/a.rpm".parse().unwrap());
        session.upload(&Upload { source: &source, offset: 0, target: &target }, &mut |_| {}).unwrap();
        session.run(&Command::new("echo").args(vec!["x".repeat(1000); 100])).unwrap();
    }

    /// The standard error of a child process that uses a session with `VARIABLE` set to `value`.
    fn log_with(value: Option<&str>) -> String {
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", "log::tests::the_variable_enables_one_line_per_command_without_secrets"]);
        child.env(CHILD, "1").env_remove(VARIABLE).envs(value.map(|value| (VARIABLE, value)));
        let output = child.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    #[test]
    fn the_variable_enables_one_line_per_command_without_secrets() {
        if std::env::var_os(CHILD).is_some() {
            return use_a_session();
        }
        for disabled in [None, Some(""), Some("0")] {
            assert_eq!(log_with(disabled), "", "{disabled:?}");
        }
        let log = log_with(Some("1"));
        assert!(!log.contains(SECRET), "{log}");
        let entries = log.lines().map(|line| {
            let (seconds, entry) = line.strip_prefix("[agent-1] ").unwrap().split_once(" s, ").unwrap();
            assert!(seconds.parse::<f64>().is_ok(), "{line}");
            entry
        });
        let entries: Vec<&str> = entries.collect();
        let [script, lost, held, upload, long] = entries[..] else { panic!("{log}") };
        assert_eq!(script, r"exit status 3: sh -c <2 lines> sh 'two words' '\u{1b}c\u{202e}\n'");
        assert_eq!(lost, "connection lost: reboot");
        assert_eq!(held, "still running: flock");
        assert_eq!(upload, "done: upload to /tmp/a.rpm");
        assert_eq!(long.strip_prefix("exit status 3: ").unwrap().chars().count(), MAX_COMMAND + 1);
        assert!(!long.contains(&"x".repeat(MAX_ARGUMENT + 1)), "{long}");
    }
}
