//! Appends host keys to a `known_hosts` file, safely against concurrent threads and programs.

use std::io::{Read, Write};
use std::os::unix::fs::DirBuilderExt as _;

use camino::Utf8Path;
use local::Lock;

use crate::TransportError;
use crate::ssh::base64;
use crate::ssh::known_hosts::{KnownHosts, Verdict, entry_name};
use crate::ssh::wire::key_type;
use model::diagnostic::Explanation;

/// Appends the SSH host key `key` for `name` at `port` to `file`, creating the file if needed. Nothing is written if
/// the file has gained a key for that host in the meantime. Returns the result of checking `key` against the file as it
/// was before the write.
///
/// # Errors
/// The file cannot be read or written.
pub(super) fn record(file: &Utf8Path, name: &str, port: u16, key: &[u8]) -> Result<Verdict, TransportError> {
    let failed = |error: std::io::Error| {
        TransportError::unreachable(Explanation::new(
            format!("cannot record a host key in {file}"),
            "make the file writable and save it as UTF-8, or set `known_hosts` to another file",
        ))
        .caused_by(error)
    };
    if let Some(directory) = file.parent().filter(|directory| !directory.as_str().is_empty()) {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(failed)?;
    }
    // Another program, such as `ssh-keygen -R`, may replace the file while this thread waits for the lock. `Lock::wait`
    // handles that by locking the new file.
    let mut lock = Lock::wait(file).map_err(failed)?;
    let verdict = KnownHosts::default().of(&[file.to_owned()], (name, port), None)?.check(key);
    if verdict == Verdict::Unknown {
        append(lock.file(), name, port, key).map_err(failed)?;
    }
    Ok(verdict)
}

/// Appends one line in a single write, preceded by a line break if the file does not end with one.
fn append(file: &mut fs_err::File, name: &str, port: u16, key: &[u8]) -> std::io::Result<()> {
    // This fails for UTF-16, in which the appended line would be unreadable.
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    let separator = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    let line = format!("{separator}{} {} {}\n", entry_name(name, port), key_type(key), base64::encode(key));
    file.write_all(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use camino::Utf8PathBuf;

    use super::*;

    const ONE: &[u8] = b"\0\0\0\x0bssh-ed25519\0\0\0\x01a";
    const TWO: &[u8] = b"\0\0\0\x0bssh-ed25519\0\0\0\x01b";

    #[test]
    fn keys_are_added_once_and_never_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("new/known_hosts")).unwrap();
        assert_eq!(record(&file, "a", 22, ONE).unwrap(), Verdict::Unknown);
        assert_eq!(record(&file, "a", 22, ONE).unwrap(), Verdict::Trusted);
        assert!(matches!(record(&file, "a", 22, TWO).unwrap(), Verdict::Changed { .. }));
        assert_eq!(record(&file, "a", 2222, TWO).unwrap(), Verdict::Unknown);
        assert_eq!(fs_err::read_to_string(&file).unwrap().lines().count(), 2);
        assert_eq!(fs_err::metadata(&file).unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_last_line_without_an_end_is_completed() {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("known_hosts")).unwrap();
        fs_err::write(&file, "# mine").unwrap();
        record(&file, "a", 22, ONE).unwrap();
        assert!(fs_err::read_to_string(&file).unwrap().starts_with("# mine\na ssh-ed25519 "));
    }

    #[test]
    fn a_file_in_utf16_is_left_alone() {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("known_hosts")).unwrap();
        fs_err::write(&file, b"\xff\xfe#\0").unwrap();
        assert!(record(&file, "a", 22, ONE).is_err());
        assert_eq!(fs_err::read(&file).unwrap(), b"\xff\xfe#\0");
    }

    #[test]
    fn many_at_once_lose_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("known_hosts")).unwrap();
        std::thread::scope(|scope| {
            for index in 0..32 {
                let file = &file;
                scope.spawn(move || {
                    record(file, &format!("host-{index}"), 22, ONE).unwrap();
                    record(file, "shared", 22, if index % 2 == 0 { ONE } else { TWO }).unwrap();
                });
            }
        });
        let text = fs_err::read_to_string(&file).unwrap();
        assert_eq!(text.lines().count(), 33, "{text}");
        assert!(text.lines().all(|line| line.split(' ').count() == 3), "{text}");
    }
}
