//! Root privileges: by logging in as root, or through `sudo` with or without a password.
//!
//! `sudo` reads the password as the first line of its input. Whether it prompts for one may change during a session,
//! and a password that sudo does not read must not reach the command's input. So a fixed separator line, `GUARD`, is
//! sent after the password. A small shell script, already running as root, discards all input up to that line and then
//! runs the command. The shell's `read` consumes one byte at a time from a pipe, so no input after the separator is
//! lost.

use secrecy::{ExposeSecret, SecretString};

use super::shell::MARKED;
use crate::Command;
use model::diagnostic::Explanation;

/// The separator line on standard input. The sudo password is sent before it, and the command's own input after it.
const GUARD: &str = "--- input of the command begins ---";

const DROP_TO_GUARD: &str = r#"until IFS= read -r line || exit 126; [ "$line" = "$0" ]; do :; done"#;

/// How a command gets root privileges.
#[derive(Debug, Clone)]
pub(super) enum Elevation {
    /// Without sudo: the login user is root, or commands should run as the login user.
    None,
    /// sudo without a password.
    Free,
    /// sudo with the user's password.
    Password(SecretString),
}

impl Elevation {
    /// Returns the command line for a POSIX shell. The markers that delimit the command's output are printed inside
    /// sudo, so that sudo's own output falls outside them.
    pub(super) fn line(&self, command: &Command) -> String {
        self.around(command, DROP_TO_GUARD).to_shell()
    }

    /// `first` runs as root before the command, if sudo gets a password.
    fn around(&self, command: &Command, first: &str) -> Command {
        let prefix = match self {
            Elevation::None => Command::new("sh").args(["-c", MARKED, "sh"]),
            Elevation::Free => Command::new("sudo").args(["-n", "--", "sh", "-c", MARKED, "sh"]),
            Elevation::Password(_) => {
                let script = format!("{first}\n{MARKED}");
                Command::new("sudo").args(["-S", "-k", "-p", "", "--", "sh", "-c", &script, GUARD])
            }
        };
        prefix.args(command.words())
    }

    /// Returns the input for [`probe_line`]. It has no separator, which sudo would try as a second password.
    pub(super) fn probe_input(&self) -> SecretString {
        match self {
            Elevation::None | Elevation::Free => SecretString::default(),
            Elevation::Password(password) => SecretString::from(format!("{}\n", password.expose_secret())),
        }
    }

    /// Returns the text to send on standard input before the command's own input: the sudo password and the separator
    /// line. It is empty if sudo needs no password.
    pub(super) fn preamble(&self) -> SecretString {
        match self {
            Elevation::None | Elevation::Free => SecretString::default(),
            Elevation::Password(password) => {
                SecretString::from(format!("{}\n{GUARD}\n", password.expose_secret()))
            }
        }
    }
}

/// Returns the command line that tests for root privileges. On success it prints the user ID `0`, enclosed in two pairs
/// of output markers: one printed outside sudo and one inside.
pub(super) fn probe_line(elevation: &Elevation) -> String {
    let probe = elevation.around(&Command::new("id").arg("-u"), "");
    // Set `LC_ALL=C`, because sudo's messages are parsed and must be in English. `-k` makes sudo ignore cached
    // credentials.
    let sudo = Command::new("env")
        .args(["LC_ALL=C", "sudo"])
        .args(matches!(elevation, Elevation::Free).then_some("-k"));
    Elevation::None.line(&sudo.args(probe.words().iter().skip(1)))
}

/// Why `sudo` denied root privileges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SudoError {
    Missing,
    PasswordNeeded,
    WrongPassword,
    /// The password was not sent, because this other host has rejected it.
    Withheld(String),
    NotAllowed,
    NeedsTerminal,
    /// Any other reason. Holds sudo's error message.
    Other(String),
}

/// Interprets the output of the command from `probe_line`, which tests whether sudo grants root privileges.
/// `with_password` is whether a password was sent to sudo.
pub(super) fn judge(status: i32, stdout: &[u8], stderr: &[u8], with_password: bool) -> Result<(), SudoError> {
    if status == 0 && stdout.trim_ascii() == b"0" {
        return Ok(());
    }
    let said = String::from_utf8_lossy(stderr).trim().to_owned();
    let has = |texts: &[&str]| texts.iter().any(|text| said.contains(text));
    Err(if status == 127 || (status == 126 && has(&["ermission denied"])) {
        SudoError::Missing
    } else if has(&["must have a tty", "no tty present", "a terminal is required"]) && !with_password {
        if has(&["must have a tty"]) { SudoError::NeedsTerminal } else { SudoError::PasswordNeeded }
    } else if has(&["must have a tty"]) {
        SudoError::NeedsTerminal
    } else if has(&[
        "not in the sudoers file",
        "is not allowed to",
        "may not run sudo",
        "not allowed to run sudo",
    ]) {
        SudoError::NotAllowed
    } else if has(&["Sorry, try again", "incorrect password", "no password was provided"]) {
        SudoError::WrongPassword
    } else if has(&["password is required"]) {
        if with_password { SudoError::WrongPassword } else { SudoError::PasswordNeeded }
    } else if said.is_empty() {
        SudoError::Other(format!(
            "`sudo` exited with status {status} and printed `{}`",
            String::from_utf8_lossy(stdout).trim()
        ))
    } else {
        SudoError::Other(said)
    })
}

impl SudoError {
    pub(super) fn explanation(&self, user: &str, host: &str) -> Explanation {
        match self {
            SudoError::Missing => Explanation::new(
                format!("user `{user}` cannot become root on {host}: `sudo` is not installed"),
                "install sudo on the host, or log in as root (`user = \"root\"`)",
            ),
            SudoError::PasswordNeeded => Explanation::new(
                format!(
                    "user `{user}` cannot become root on {host}: sudo requires a password, but none was \
                     provided"
                ),
                format!(
                    "provide the password with `-K`, `[ssh] become_password_file` or \
                     CALICO_MESOS_INSTALL_BECOME_PASSWORD, or add `{user} ALL=(ALL) NOPASSWD: ALL` to \
                     /etc/sudoers.d/{user}"
                ),
            ),
            SudoError::WrongPassword => Explanation::new(
                format!("user `{user}` cannot become root on {host}: sudo rejected the password"),
                format!("provide the sudo password of `{user}`; to test it, run `sudo -k true` on that host"),
            ),
            SudoError::Withheld(first) => Explanation::new(
                format!(
                    "user `{user}` cannot become root on {host}: the password was not sent, since sudo rejected it on {first}"
                ),
                "provide the right password, or leave that host out with `--limit`",
            ),
            SudoError::NotAllowed => Explanation::new(
                format!("user `{user}` cannot become root on {host}: the sudoers policy does not allow it"),
                format!(
                    "add `{user} ALL=(ALL) ALL` to /etc/sudoers.d/{user} (see `visudo`), or log in as root"
                ),
            ),
            SudoError::NeedsTerminal => Explanation::new(
                format!("user `{user}` cannot become root on {host}: sudo requires a terminal"),
                format!("add `Defaults:{user} !requiretty` to /etc/sudoers.d/{user}"),
            ),
            SudoError::Other(said) => Explanation::new(
                format!("user `{user}` cannot become root on {host}: {said}"),
                format!("make sure that `sudo id -u` prints 0 for `{user}` on that host, or log in as root"),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_in_no_line() {
        let command = Command::new("printf").args(["%s", "a b"]);
        let password = Elevation::Password(SecretString::from("secret"));
        assert!(!password.line(&command).contains("secret"));
        assert!(!format!("{password:?}").contains("secret"));
    }

    #[test]
    fn the_guard_keeps_the_password_from_the_command_whether_sudo_reads_it_or_not() {
        for sudo in ["read -r password; ", ""] {
            let script = format!("{sudo}exec sh -c '{DROP_TO_GUARD}; cat' '{GUARD}'");
            let mut child = std::process::Command::new("sh")
                .args(["-c", &script])
                .stdin(std::process::Stdio::piped())
                .stdout(std::process::Stdio::piped())
                .spawn()
                .unwrap();
            let preamble = Elevation::Password(SecretString::from("secret")).preamble();
            let input = format!("{}first\nsecret\n{GUARD}\nlast", preamble.expose_secret());
            std::io::Write::write_all(&mut child.stdin.take().unwrap(), input.as_bytes()).unwrap();
            let output = child.wait_with_output().unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stdout), format!("first\nsecret\n{GUARD}\nlast"));
        }
    }

    #[test]
    fn refusals_are_told_apart() {
        let free = |status, stderr: &str| judge(status, b"", stderr.as_bytes(), false);
        let with = |stderr: &str| judge(1, b"", stderr.as_bytes(), true);
        assert_eq!(judge(0, b"0\n", b"", false), Ok(()));
        assert_eq!(free(127, "env: 'sudo': No such file or directory"), Err(SudoError::Missing));
        assert_eq!(free(1, "sudo: a password is required"), Err(SudoError::PasswordNeeded));
        assert_eq!(
            free(1, "sudo: a terminal is required to read the password"),
            Err(SudoError::PasswordNeeded)
        );
        assert_eq!(free(1, "sudo: sorry, you must have a tty to run sudo"), Err(SudoError::NeedsTerminal));
        assert_eq!(with("bob is not in the sudoers file."), Err(SudoError::NotAllowed));
        assert_eq!(with("Sorry, user bob is not allowed to execute '/bin/sh'"), Err(SudoError::NotAllowed));
        assert_eq!(
            with("Sorry, try again.\nsudo: no password was provided\nsudo: 1 incorrect password attempt"),
            Err(SudoError::WrongPassword)
        );
        assert_eq!(with("sudo: 3 incorrect password attempts"), Err(SudoError::WrongPassword));
        assert_eq!(free(1, "sudo: unknown uid"), Err(SudoError::Other("sudo: unknown uid".to_owned())));
        assert!(matches!(judge(0, b"1000\n", b"", false), Err(SudoError::Other(_))));
    }

    #[test]
    fn every_refusal_says_what_to_do() {
        for denied in [
            SudoError::Missing,
            SudoError::PasswordNeeded,
            SudoError::WrongPassword,
            SudoError::NotAllowed,
            SudoError::NeedsTerminal,
            SudoError::Other("x".to_owned()),
        ] {
            let text = denied.explanation("bob", "agent-1").to_string();
            assert!(text.contains("agent-1") && text.lines().count() == 2, "{text}");
        }
    }
}
