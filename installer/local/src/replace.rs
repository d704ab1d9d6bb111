//! Atomic replacement of files and directories: after a crash, either the old or the new content exists in full.

use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use crate::unfinished::Unfinished;

/// Atomically replaces or creates the file `path`, with the permissions `mode`. The directory must exist. Only the
/// owner can read the data while it is being written, and it is synced to disk before this function returns.
///
/// # Errors
/// The file cannot be written; the old content is untouched.
pub fn replace(path: &Utf8Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let unfinished = Unfinished::begin(path)?;
    let mut file = unfinished.file();
    file.write_all(bytes)?;
    file.set_permissions(Permissions::from_mode(mode))?;
    unfinished.finish()
}

/// Swaps the directories `new` and `old`: atomically where the file system supports it, otherwise by successive
/// renames.
///
/// # Errors
/// One of them does not exist or cannot be renamed.
pub fn exchange(new: &Utf8Path, old: &Utf8Path) -> io::Result<()> {
    match renameat_with(CWD, new.as_std_path(), CWD, old.as_std_path(), RenameFlags::EXCHANGE) {
        Err(Errno::INVAL | Errno::NOSYS) => {
            let aside = Utf8PathBuf::from(format!("{new}.old"));
            fs_err::rename(old, &aside)?;
            fs_err::rename(new, old)?;
            fs_err::rename(&aside, new)
        }
        other => Ok(other?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(directory: &Utf8Path) -> Vec<String> {
        let entries = directory.read_dir_utf8().unwrap().map(|entry| entry.unwrap().file_name().to_owned());
        entries.collect()
    }

    #[test]
    fn a_file_is_replaced_with_its_permissions_and_nothing_else_is_left() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let file = base.join("key");
        for (text, mode) in [("long enough", 0o600), ("short", 0o644)] {
            replace(&file, text.as_bytes(), mode).unwrap();
            assert_eq!(fs_err::read_to_string(&file).unwrap(), text);
            assert_eq!(fs_err::metadata(&file).unwrap().permissions().mode() & 0o7777, mode);
            assert_eq!(names(base), ["key"]);
        }
    }

    #[test]
    fn a_reader_never_sees_a_part() {
        let base = tempfile::tempdir().unwrap();
        let file = Utf8Path::from_path(base.path()).unwrap().join("file");
        let texts = [vec![b'a'; 100_000], vec![b'b'; 50_000]];
        replace(&file, &texts[0], 0o644).unwrap();
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                for round in 0..40 {
                    replace(&file, &texts[round % 2], 0o644).unwrap();
                }
            });
            while !writer.is_finished() {
                assert!(texts.contains(&fs_err::read(&file).unwrap()));
            }
        });
    }

    #[test]
    fn a_file_that_cannot_be_put_there_leaves_the_old_one() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let taken = base.join("folder");
        fs_err::create_dir(&taken).unwrap();
        assert!(replace(&taken, b"x", 0o644).is_err());
        assert_eq!(names(base), ["folder"]);
    }

    #[test]
    fn directories_change_places() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let [new, old] = ["new", "old"].map(|name| base.join(name));
        for directory in [&new, &old] {
            fs_err::create_dir(directory).unwrap();
            fs_err::write(directory.join(directory.file_name().unwrap()), "").unwrap();
        }
        exchange(&new, &old).unwrap();
        assert_eq!((names(&new), names(&old)), (vec!["old".to_owned()], vec!["new".to_owned()]));
    }
}
