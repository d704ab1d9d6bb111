//! Runs commands through any login shell, whatever its syntax is and whatever it prints.
//!
//! sshd passes one command line to the user's login shell. The only syntax that csh, fish and POSIX shells all parse in
//! the same way is short single-quoted words. The command line therefore just starts `sh`, and the real command is sent
//! at the start of standard input. A marker is printed before and after the command's output, to separate it from
//! anything that the login shell prints.

/// The marker that delimits a command's output. It is written to both streams before the command runs, and to standard
/// output afterwards.
pub(super) const MARK: &[u8] = b"\x1ecalico-mesos-install\x1e";

/// A script that runs its arguments as a command, and prints `MARK` before and after the output. It extends `PATH`,
/// because sudo or a login shell may omit the sbin directories. It sets `SHLVL` so that bash considers itself a nested
/// shell; under sshd, bash would otherwise read `.bashrc` again.
pub(super) const MARKED: &str = r#"export PATH="$PATH:/usr/sbin:/sbin" SHLVL=5; unset BASH_ENV CDPATH GREP_OPTIONS POSIXLY_CORRECT
mark() { printf '\036calico-mesos-install\036'; }
mark; mark >&2; "$@"; set -- $?; mark; exit "$1""#;

/// Prepares a POSIX shell command line to run through any login shell. Returns the line to pass to the login shell, and
/// the text to send at the start of standard input.
pub(super) fn through_login(posix: &str) -> (String, String) {
    // Wrap the script in braces, so that it does not run if either end is missing. A lost connection may cut off the
    // end of the script, and a login script that reads standard input may consume its start.
    let script = format!("{{ exec {posix}\n}}");
    let read = format!(r#"while read -r l && [ -z "$l" ]; do :; done; set -- "$(head -c {})""#, script.len());
    // Send empty lines before the script, as input for any login script that waits for a key press.
    (
        format!(r#"exec sh -c '{read}; case $1 in "{{ exec "*) eval "$1"; esac'"#),
        format!("\n\n\n\n#\n{script}"),
    )
}

/// Removes the first output marker (`MARK`) at or after the offset `from`, and everything before it. Returns whether a
/// marker was found.
pub(super) fn drop_to_mark(output: &mut Vec<u8>, from: usize) -> bool {
    let found = output.windows(MARK.len()).skip(from).position(|bytes| bytes == MARK);
    found.map(|at| drop(output.drain(..from + at + MARK.len()))).is_some()
}

/// Removes the last output marker (`MARK`) and everything after it.
pub(super) fn drop_from_mark(output: &mut Vec<u8>) {
    output.truncate(output.windows(MARK.len()).rposition(|bytes| bytes == MARK).unwrap_or(output.len()));
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_command_that_is_not_whole_does_not_run() {
        let (line, script) = through_login("sh -c '\necho ran\n'");
        let output = |input: &str| {
            let mut shell = Command::new("sh");
            shell.args(["-c", &line]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
            let mut child = shell.spawn().unwrap();
            child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
            child.wait_with_output().unwrap().stdout
        };
        assert_eq!((output(&script), output(&script[4..])), (b"ran\n".to_vec(), b"ran\n".to_vec()));
        for cut in 6..script.len() {
            assert_eq!((output(&script[..cut]), output(&script[cut..])), (vec![], vec![]), "{cut}");
        }
    }
}
