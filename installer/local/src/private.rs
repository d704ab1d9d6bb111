//! Files that hold secrets. They are rejected if other users can read them.

use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};

use camino::{Utf8Path, Utf8PathBuf};
use model::diagnostic::{Explain, Explanation};

/// Why a file that holds a secret was rejected.
#[derive(Debug, thiserror::Error)]
pub enum Exposed {
    /// Other users can read or replace the file.
    #[error("{path} may contain secrets, but its mode {mode:04o} lets other users read or replace them")]
    Open {
        /// The path whose permissions are too open: the file, or its directory.
        path: Utf8PathBuf,
        /// The current permissions of `path`.
        mode: u32,
        /// The required permissions, in chmod's notation.
        remedy: &'static str,
    },
    /// Another user may have created the file or its directory.
    #[error("{path} may contain secrets, but is owned by another user and is in a world-writable directory")]
    Planted {
        /// The path that another user owns: the file, or its directory.
        path: Utf8PathBuf,
    },
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Explain for Exposed {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Open { remedy, path, .. } => error.with_help(format!(
                "Run `chmod {remedy} {path}`. If that has no effect, as on a Windows drive, move it to another file system."
            )),
            Self::Planted { .. } => error.with_help("Move it to a directory that you own."),
            Self::Io(..) => error,
        }
    }
}

fn mode(about: &std::fs::Metadata) -> u32 {
    about.permissions().mode() & 0o7777
}

/// Reads a file that holds a secret. The file must be accessible only to its owner, and other users must not be able to
/// replace it in its directory.
///
/// # Errors
/// Other users have access to the file, or it cannot be read.
pub fn read_private(path: &Utf8Path) -> Result<Vec<u8>, Exposed> {
    // Permissions are checked on the open file, so that it cannot be replaced between check and read.
    let file = fs_err::File::open(path)?;
    check_private(path, &file)?;
    check_directory(directory_of(path))?;
    Ok(crate::limited::read_open(&file)?)
}

/// Opens an output for appending, or creates it with mode 0600.
///
/// # Errors
/// Other users have access to the file or created it, or it cannot be written.
pub fn append_private(path: &Utf8Path) -> Result<fs_err::File, Exposed> {
    // Check the owner before opening the file, to give a clear error if another user created it. When the sysctl
    // `fs.protected_regular` is on, opening such a file would fail with only "permission denied".
    if let Ok(about) = fs_err::metadata(path) {
        check_owner(path, &about, directory_of(path))?;
    }
    let mut options = fs_err::OpenOptions::new();
    options.create(true).append(true).options_mut().mode(0o600);
    let file = options.open(path)?;
    check_private(path, &file)?;
    if file.metadata()?.is_file() {
        crate::gitignore::keep_out_of_git(&path.canonicalize_utf8()?)?;
    }
    Ok(file)
}

/// Checks that only the owner has access to the open file at `path`, and that no other user created it. The permission
/// check applies only to regular files, so devices pass it.
fn check_private(path: &Utf8Path, file: &fs_err::File) -> Result<(), Exposed> {
    let about = file.metadata()?;
    if about.is_file() && mode(&about) & 0o077 != 0 {
        return Err(Exposed::Open { path: path.to_owned(), mode: mode(&about), remedy: "600" });
    }
    check_owner(path, &about, directory_of(path))
}

fn directory_of(path: &Utf8Path) -> &Utf8Path {
    path.parent().filter(|directory| !directory.as_str().is_empty()).unwrap_or(".".into())
}

/// Checks that only the owner of a directory can replace files in it.
///
/// # Errors
/// Other users can write to the directory.
pub fn check_directory(directory: &Utf8Path) -> Result<(), Exposed> {
    let about = fs_err::metadata(directory)?;
    let mode = mode(&about);
    // With the sticky bit, as in /tmp, only a file's owner can replace it.
    if mode & 0o022 != 0 && mode & 0o1000 == 0 {
        return Err(Exposed::Open { path: directory.to_owned(), mode, remedy: "go-w" });
    }
    check_owner(directory, &about, &directory.join(".."))
}

/// Whether a file or directory is owned by the current user and is not write-protected. Ownership is required even for
/// root, because replacing another user's file would change its owner.
pub fn is_own_and_writable(path: &Utf8Path) -> bool {
    let is_own = |about: std::fs::Metadata| {
        about.uid() == rustix::process::geteuid().as_raw() && mode(&about) & 0o200 != 0
    };
    fs_err::metadata(path).is_ok_and(is_own)
}

/// Fails if another user could have planted `path`. That is the case if `path` belongs to neither the current user nor
/// root, and its parent directory `above` is world-writable, like /tmp.
fn check_owner(path: &Utf8Path, about: &std::fs::Metadata, above: &Utf8Path) -> Result<(), Exposed> {
    let is_shared = mode(&fs_err::metadata(above)?) & 0o002 != 0;
    match is_shared && ![0, rustix::process::geteuid().as_raw()].contains(&about.uid()) {
        true => Err(Exposed::Planted { path: path.to_owned() }),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;

    use super::*;

    #[test]
    #[ignore = "needs root"]
    fn a_secret_that_others_can_reach_is_refused() {
        let base = tempfile::tempdir().unwrap();
        let directory = Utf8Path::from_path(base.path()).unwrap();
        let file = directory.join("password");
        fs_err::write(&file, "secret").unwrap();
        for (of_file, of_directory, remedy) in [
            (0o600, 0o700, None),
            (0o400, 0o755, None),
            (0o600, 0o1777, None),
            (0o640, 0o700, Some("chmod 600")),
            (0o604, 0o700, Some("chmod 600")),
            (0o600, 0o777, Some("chmod go-w")),
        ] {
            fs_err::set_permissions(&file, Permissions::from_mode(of_file)).unwrap();
            fs_err::set_permissions(directory, Permissions::from_mode(of_directory)).unwrap();
            let said = read_private(&file).map_err(|error| error.explanation().to_string());
            match remedy {
                None => assert_eq!(said.unwrap(), b"secret"),
                Some(remedy) => assert!(said.unwrap_err().contains(remedy), "{of_file:o} {of_directory:o}"),
            }
        }
        fs_err::set_permissions(directory, Permissions::from_mode(0o755)).unwrap();
        std::os::unix::fs::chown(&file, Some(65534), None).unwrap();
        assert!(read_private(&file).is_ok(), "for example with sudo");
        fs_err::set_permissions(directory, Permissions::from_mode(0o1777)).unwrap();
        assert!(matches!(read_private(&file), Err(Exposed::Planted { .. })));
        assert!(matches!(read_private(&directory.join("none")), Err(Exposed::Io(_))));
    }
}
