//! Reads the inventory from disk; all other code of this module is pure.

use std::collections::BTreeSet;
use std::io;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Inventory, Parsed, PathBase};
use model::diagnostic::{Mistake, Mistakes, Source};

/// The inventory cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file does not exist.
    #[error("there is no inventory {path}\ncreate one with `calico-mesos-install init > {path}`")]
    Missing {
        /// The path as given.
        path: Utf8PathBuf,
    },
    /// The file exists but cannot be read.
    #[error("cannot read the inventory {path}\nmake sure that it is a file and readable by you")]
    Unreadable {
        /// The path as given.
        path: Utf8PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// It is larger than the limit.
    #[error(transparent)]
    TooLarge(io::Error),
    /// It is in an unknown encoding.
    #[error("{0}")]
    NotText(Mistakes),
}

/// Reads the inventory at `path`. Relative paths start at its folder, and `home` replaces `~`. Mistakes, including
/// missing key files, are part of the result.
///
/// # Errors
/// The file does not exist or cannot be read.
pub fn load(path: &Utf8Path, home: Option<&Utf8Path>) -> Result<Parsed, LoadError> {
    let mut parsed = read(path, home)?;
    parsed.mistakes.extend(check_files(&parsed.inventory));
    Ok(parsed)
}

/// Like [`load`], but the files that the inventory names need not exist.
///
/// # Errors
/// The file does not exist or cannot be read.
pub fn read(path: &Utf8Path, home: Option<&Utf8Path>) -> Result<Parsed, LoadError> {
    let bytes = local::read_limited(path).map_err(|source| match source.kind() {
        io::ErrorKind::NotFound => LoadError::Missing { path: path.to_owned() },
        io::ErrorKind::FileTooLarge => LoadError::TooLarge(source),
        _ => LoadError::Unreadable { path: path.to_owned(), source },
    })?;
    let folder = match path.parent() {
        Some(parent) if !parent.as_str().is_empty() => parent,
        _ => Utf8Path::new("."),
    };
    let folder = camino::absolute_utf8(folder).unwrap_or_else(|_| folder.to_owned());
    let base = PathBase { folder, home: home.map(ToOwned::to_owned) };
    let source =
        Source::decode(path.as_str(), &bytes).map_err(|mistake| LoadError::NotText(mistake.into()))?;
    Ok(Parsed::new(&source, &base))
}

/// Checks that the local files named in the inventory exist, and that logins can use the keys among them.
pub fn check_files(inventory: &Inventory) -> Mistakes {
    let mut mistakes = Mistakes::new();
    for key in &inventory.packages.keys {
        if !fs_err::metadata(&key.value).is_ok_and(|metadata| metadata.is_file()) {
            let help = "export the public key that `build --sign` used: gpg --armor --export KEY";
            mistakes.push(Mistake::new(&key.place, format!("there is no key file {}", key.value)).help(help));
        }
    }
    let all = std::iter::once(&inventory.ssh).chain(inventory.hosts.iter().map(|host| &host.ssh));
    let mut seen = BTreeSet::new();
    for ssh in all {
        let make = |path: &Utf8Path| match path.as_str().contains('{') {
            true => "write ranges in `ssh` of hosts and groups, where each host gets its own".to_owned(),
            false => format!("make a key with `ssh-keygen -t ed25519 -f '{path}'`, or name another"),
        };
        for (what, file, help) in [
            ("identity file", &ssh.identity_file, make as fn(&Utf8Path) -> String),
            ("password file", &ssh.become_password_file, |_| {
                "make it, readable by you only, or leave it out".into()
            }),
        ] {
            // Most hosts share them.
            let Some(file) = file.as_ref().filter(|file| seen.insert((&file.value, file.place.span().start)))
            else {
                continue;
            };
            // An agent can have the private key.
            let has_public = || Utf8PathBuf::from(format!("{}.pub", file.value)).is_file();
            if !(file.value.is_file() || what == "identity file" && has_public()) {
                let message = format!("there is no {what} {}", file.value);
                mistakes.push(Mistake::new(&file.place, message).help(help(&file.value)));
            } else if what == "identity file"
                && let Some((cause, remedy)) = transport::ssh::key_defect(&file.value)
            {
                let message = format!("no login can use {}: {cause}", file.value);
                mistakes.push(Mistake::new(&file.place, message).help(remedy));
            }
        }
    }
    mistakes.sorted()
}
