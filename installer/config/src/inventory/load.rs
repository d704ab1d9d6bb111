//! Reads the inventory from disk; all other code of this module is pure.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, PoisonError};

use camino::{Utf8Path, Utf8PathBuf};

use super::{Inventory, Parsed, PathBase, is_piped};
use model::diagnostic::{Diagnostic, Diagnostics, Explain, Explanation, Source};

/// The inventory cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file does not exist.
    #[error("inventory {path} does not exist")]
    Missing {
        /// The path as given.
        path: Utf8PathBuf,
    },
    /// The file exists but cannot be read.
    #[error("cannot read the inventory {path}")]
    Unreadable {
        /// The path as given.
        path: Utf8PathBuf,
        source: io::Error,
    },
    /// The file exceeds the size limit.
    #[error(transparent)]
    TooLarge(io::Error),
    /// The file's text encoding is not recognized.
    #[error("{0}")]
    NotText(Diagnostics),
}

impl Explain for LoadError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Missing { path } => {
                error.with_help(format!("create one with `calico-mesos-install init > {path}`"))
            }
            Self::Unreadable { .. } => error.with_help("make sure that it is a file and readable by you"),
            Self::TooLarge(..) | Self::NotText(..) => error,
        }
    }
}

/// Reads the inventory at `path` along with its included files. The path `-` stands for standard input.
///
/// Relative paths in the inventory are resolved against the inventory's directory, or against the current directory if
/// the inventory is piped. A leading `~` is replaced by `home`. Errors in the inventory's content are returned inside
/// the `Ok` value.
///
/// # Errors
/// The file does not exist or cannot be read.
pub fn read(path: &Utf8Path, home: Option<&Utf8Path>) -> Result<Parsed, LoadError> {
    read_with(path, home, &read_file)
}

/// Like [`read`], as if the file also had `keys`.
///
/// # Errors
/// The file does not exist or cannot be read.
pub fn read_with_keys(
    path: &Utf8Path,
    home: Option<&Utf8Path>,
    keys: Option<&toml::Table>,
) -> Result<Parsed, LoadError> {
    read_with(path, home, &|file| {
        let (identity, bytes) = read_file(file)?;
        let extended = keys.filter(|_| file == path).and_then(|keys| {
            let mut table = Source::decode(path.as_str(), &bytes).ok()?.text().parse().ok()?;
            add_keys(&mut table, keys);
            Some(table.to_string().into_bytes())
        });
        Ok((identity, extended.unwrap_or(bytes)))
    })
}

fn add_keys(table: &mut toml::Table, keys: &toml::Table) {
    for (key, value) in keys {
        if let (toml::Value::Table(own), toml::Value::Table(more)) =
            (table.entry(key).or_insert(value.clone()), value)
        {
            add_keys(own, more);
        }
    }
}

fn read_with(
    path: &Utf8Path,
    home: Option<&Utf8Path>,
    read: super::include::Read<'_>,
) -> Result<Parsed, LoadError> {
    let (identity, bytes) = read(path).map_err(|source| match source.kind() {
        io::ErrorKind::NotFound => LoadError::Missing { path: path.to_owned() },
        io::ErrorKind::FileTooLarge => LoadError::TooLarge(source),
        _ => LoadError::Unreadable { path: path.to_owned(), source },
    })?;
    let directory = match path.parent() {
        Some(parent) if !parent.as_str().is_empty() && !is_piped(path) => parent,
        _ => Utf8Path::new("."),
    };
    let directory = camino::absolute_utf8(directory).unwrap_or_else(|_| directory.to_owned());
    let base = PathBase { directory, home: home.map(ToOwned::to_owned) };
    let source =
        Source::decode(path.as_str(), &bytes).map_err(|diagnostic| LoadError::NotText(diagnostic.into()))?;
    Ok(Parsed::with_included(&source, identity, &base, read))
}

/// Returns the canonical path and the content of a file. Pipes are cached, because they can be read only once and a
/// command may load the inventory twice.
fn read_file(path: &Utf8Path) -> io::Result<(Utf8PathBuf, Vec<u8>)> {
    static PIPED: Mutex<BTreeMap<Utf8PathBuf, Vec<u8>>> = Mutex::new(BTreeMap::new());
    if path.is_file() && !is_piped(path) {
        return Ok((path.canonicalize_utf8()?, local::read_limited(path)?));
    }
    let mut piped = PIPED.lock().unwrap_or_else(PoisonError::into_inner);
    if !piped.contains_key(path) {
        let bytes = if path == "-" { local::read_limited_input() } else { local::read_limited(path) }?;
        piped.insert(path.to_owned(), bytes);
    }
    Ok((path.to_owned(), piped[path].clone()))
}

/// The maximum number of files to examine when searching for other inventories that use the same secrets file. The
/// limit is needed because the secrets file may be in a very large directory.
const MOST_NEIGHBOURS: usize = 200;

/// Returns the names of other clusters whose inventories use the secrets file `file`. Their inventories are searched
/// for in the directory of this inventory, in the directory of `file`, and in the direct subdirectories of the
/// directory of `file`.
pub(crate) fn others_with_secrets(inventory: &Inventory, file: &Utf8Path) -> Vec<String> {
    let entries = |directory: &Utf8Path| -> Vec<Utf8PathBuf> {
        let entries = directory.read_dir_utf8().into_iter().flatten().flatten();
        entries.take(MOST_NEIGHBOURS).map(camino::Utf8DirEntry::into_path).collect()
    };
    let beside_file = file.parent().map(entries).unwrap_or_default();
    let below = beside_file.iter().flat_map(|directory| entries(directory));
    let all = entries(&inventory.base.directory).into_iter().chain(beside_file.clone()).chain(below);
    let candidates: BTreeSet<Utf8PathBuf> =
        all.filter(|path| path.extension() == Some("toml") && path != file).take(MOST_NEIGHBOURS).collect();
    // Reading a pipe could block forever.
    let regular = |path: &Utf8Path| match path.is_file() && !is_piped(path) {
        true => read_file(path),
        false => Err(io::ErrorKind::NotFound.into()),
    };
    let real = file.canonicalize_utf8().ok();
    let other_cluster = |path: &Utf8PathBuf| {
        let other = read_with(path, inventory.base.home.as_deref(), &regular).ok()?.inventory;
        let is_same_file = Some(other.access.secrets?.canonicalize_utf8().ok()?) == real;
        (is_same_file && !other.name.is_empty() && other.name != inventory.name).then_some(other.name)
    };
    let names: BTreeSet<String> = candidates.iter().filter_map(other_cluster).collect();
    names.into_iter().collect()
}

/// Checks the local files that the inventory refers to, and returns errors and notes. A missing SSH key file or sudo
/// password file only gets a note: SSH falls back to the keys in `ssh-agent`, and sudo may not need a password.
pub fn check_files(inventory: &Inventory, for_logins: bool) -> (Diagnostics, Diagnostics) {
    let mut diagnostics = Diagnostics::new();
    let mut notes = Diagnostics::new();
    for key in inventory.packages.keys.iter().filter(|key| !key.is_file()) {
        let help = "export the public half of the key that `build --sign` signed the packages with: gpg --armor \
             --export KEY";
        diagnostics
            .push(Diagnostic::new(&key.place, format!("key file {} does not exist", key.value)).help(help));
    }
    let all = std::iter::once(&inventory.ssh).chain(inventory.hosts.iter().map(|host| &host.ssh));
    // Deduplicate, because most hosts use the same SSH identity file.
    let keys: BTreeSet<_> = all.filter_map(|ssh| ssh.identity_file.as_ref()).collect();
    for key in keys {
        // The public key is enough if `ssh-agent` holds the private key.
        let has_public = || Utf8PathBuf::from(format!("{}.pub", key.value)).is_file();
        if key.is_file() || has_public() {
            if let Some((cause, remedy)) = transport::ssh::key_defect(&key.value) {
                let message = format!("cannot use {} to log in: {cause}", key.value);
                let found = if for_logins { &mut diagnostics } else { &mut notes };
                found.push(Diagnostic::new(&key.place, message).help(remedy));
            }
            continue;
        }
        let missing = Diagnostic::new(&key.place, format!("identity file {} does not exist", key.value));
        match key.as_str().contains('{') {
            true => diagnostics.push(missing.help(
                "to give each host its own key file with a range in braces, set `identity_file` in the \
                 `ssh` table of a host or group",
            )),
            // A key path with a range, such as `agent-{1..3}/key`, expands to one file per host. Add only one note for
            // all of these files.
            false if notes.iter().any(|note| note.place == key.place) => {}
            false => notes.push(missing.help("the keys from ssh-agent and `~/.ssh/config` are used instead")),
        }
    }
    if let Some(file) = inventory.ssh.become_password_file.as_ref().filter(|file| !file.exists()) {
        let note = Diagnostic::new(&file.place, format!("password file {} does not exist", file.value));
        notes
            .push(note.help("if sudo needs a password, create the file, readable only by you, or pass `-K`"));
    }
    (diagnostics.sorted(), notes.sorted())
}
