//! The outputs that can hold secrets or users' data, such as backups and logs. Inside a git checkout, each gets a rule in
//! the `.gitignore` beside it before it gets any content.

use std::io;
use std::os::unix::fs::PermissionsExt as _;

use camino::Utf8Path;

use crate::gitignore::keep_out_of_git;
use crate::replace::replace;

/// Writes an output file chosen by the operator. A regular or new file is written atomically with mode 0600; a device
/// or pipe such as /dev/stdout is written directly.
///
/// # Errors
/// The file or its `.gitignore` cannot be written.
pub fn save(path: &Utf8Path, bytes: &[u8]) -> io::Result<()> {
    match fs_err::metadata(path) {
        Ok(about) if !about.is_file() => fs_err::write(path, bytes),
        _ => keep_out_of_git(path).and_then(|()| replace(path, bytes, 0o600)),
    }
}

/// Creates a directory for outputs, or takes an existing one, and makes it accessible only to its owner.
///
/// # Errors
/// The directory or the `.gitignore` beside it cannot be written.
pub fn output_directory(path: &Utf8Path) -> io::Result<()> {
    fs_err::create_dir_all(path)?;
    keep_out_of_git(&path.canonicalize_utf8()?)?;
    fs_err::set_permissions(path, std::fs::Permissions::from_mode(0o700))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::Command;

    use super::*;
    use crate::{Unfinished, append_private};

    /// Writes each kind of output into `directory`.
    fn write_outputs(directory: &Utf8Path) {
        for name in ["plan.json", "#1 [a]*! ", "two\nlines\r"] {
            save(&directory.join(name), b"secret").unwrap();
        }
        let backup = Unfinished::create(&directory.join("cluster.backup")).unwrap();
        (&backup).write_all(b"secret").unwrap();
        backup.finish().unwrap();
        append_private(&directory.join("run.log")).unwrap().write_all(b"secret").unwrap();
        output_directory(&directory.join("logs/today/")).unwrap();
        fs_err::write(directory.join("logs/today/status.txt"), "secret").unwrap();
    }

    #[test]
    #[ignore = "needs git"]
    fn git_stages_no_output_and_everything_else() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let checkout = base.join("checkout");
        fs_err::create_dir_all(checkout.join("deep/er")).unwrap();
        let git = |arguments: &[&str]| {
            let output = Command::new("git").args(arguments).current_dir(&checkout).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        git(&["init"]);
        fs_err::write(checkout.join(".gitignore"), "!*.json").unwrap();
        fs_err::write(checkout.join("deep/plan.json"), "the user's own").unwrap();
        std::os::unix::fs::symlink("checkout/deep/er", base.join("link")).unwrap();
        std::os::unix::fs::symlink("checkout/linked.log", base.join("link.log")).unwrap();

        write_outputs(&checkout);
        write_outputs(&base.join("link"));
        append_private(&base.join("link.log")).unwrap();
        git(&["add", "-A"]);
        let staged = git(&["ls-files"]);
        assert_eq!(
            Vec::from_iter(staged.lines().filter(|it| !it.ends_with(".gitignore"))),
            ["deep/plan.json"]
        );
    }

    #[test]
    fn only_a_checkout_gets_rules() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let rules =
            || [".gitignore", "logs/.gitignore"].map(|file| fs_err::read_to_string(base.join(file)).ok());
        write_outputs(base);
        assert_eq!(rules(), [None, None]);

        fs_err::write(base.join(".git"), "gitdir: elsewhere").unwrap();
        write_outputs(base);
        let [files, directories] = rules().map(Option::unwrap);
        assert!(
            files.starts_with("/plan.json\n") && files.ends_with("/cluster.backup\n/run.log\n"),
            "{files}"
        );
        assert_eq!(directories, "/today\n");
    }

    #[test]
    fn what_the_operator_named_is_private_and_a_device_stays_one() {
        let base = tempfile::tempdir().unwrap();
        let file = Utf8Path::from_path(base.path()).unwrap().join("page.html");
        save(&file, b"page").unwrap();
        assert_eq!(fs_err::metadata(&file).unwrap().permissions().mode() & 0o7777, 0o600);
        save("/dev/null".into(), b"page").unwrap();
        assert!(!fs_err::metadata("/dev/null").unwrap().is_file());
    }
}
