//! The files in a lab directory: keys, passwords and the inventory.

use std::os::unix::fs::DirBuilderExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use local::{UNFINISHED_PREFIX, program};

use super::Error;
use super::inventory::{Contents, host_table, inventory, relative};
use super::record::{Host, Record, random_id};
use model::{Digest, HostName};

/// The names of the files that a lab creates in its directory, apart from its state file (`lab.json`) and lock file. In
/// a directory without a state file, a file with one of these names was not created by a lab.
const OWN: &[&str] =
    &["hosts", "id_ed25519", "id_ed25519.pub", "inventory.toml", "known_hosts", "operator.password"];

/// The lines of `.gitignore` for the files with keys and passwords.
const PRIVATE: &str = "/hosts/\n/id_ed25519\n/operator.password\n";

/// The paths in a lab directory.
#[derive(Debug, Clone)]
pub(super) struct Layout(Utf8PathBuf);

impl Layout {
    /// Returns the file layout of the lab in `dir`. The path is made absolute and symbolic links are resolved, so that
    /// all paths to one directory identify the same lab.
    ///
    /// # Errors
    ///
    /// The path is not UTF-8 or cannot be resolved.
    pub(super) fn of(dir: &Utf8Path) -> Result<Self, Error> {
        let absolute = camino::absolute_utf8(dir).map_err(Error::io(format!("resolving {dir}")))?;
        // The directory itself may not exist yet.
        let existing = absolute.ancestors().find(|path| path.exists()).unwrap_or(Utf8Path::new("/"));
        let rest = absolute.strip_prefix(existing).unwrap_or(Utf8Path::new(""));
        let real = fs_err::canonicalize(existing).map_err(Error::io(format!("resolving {dir}")))?;
        let real =
            Utf8PathBuf::from_path_buf(real).map_err(|path| Error::Path(path.display().to_string()))?;
        Ok(Self(if rest.as_str().is_empty() { real } else { real.join(rest) }))
    }

    pub(super) fn dir(&self) -> &Utf8Path {
        &self.0
    }

    pub(super) fn record(&self) -> Utf8PathBuf {
        self.0.join("lab.json")
    }

    pub(super) fn lock(&self) -> Utf8PathBuf {
        self.0.join("lock")
    }

    pub(super) fn inventory(&self) -> Utf8PathBuf {
        self.0.join("inventory.toml")
    }

    pub(super) fn key(&self) -> Utf8PathBuf {
        self.0.join("id_ed25519")
    }

    pub(super) fn known_hosts(&self) -> Utf8PathBuf {
        self.0.join("known_hosts")
    }

    pub(super) fn password(&self) -> Utf8PathBuf {
        self.0.join("operator.password")
    }

    pub(super) fn host(&self, name: &HostName) -> Utf8PathBuf {
        self.0.join("hosts").join(name.as_str())
    }

    pub(super) fn console(&self, name: &HostName) -> Utf8PathBuf {
        self.host(name).join("console.log")
    }

    /// Fails if the directory already contains a file that a new lab would overwrite.
    ///
    /// # Errors
    ///
    /// [`Error::NotEmpty`].
    pub(super) fn check_unused(&self) -> Result<(), Error> {
        match OWN.iter().find(|name| self.0.join(name).symlink_metadata().is_ok()) {
            None => Ok(()),
            Some(found) => Err(Error::NotEmpty { dir: self.0.clone(), found }),
        }
    }

    /// Deletes the lab's files. If the user has edited the inventory, it is renamed instead of deleted, and its new
    /// path is returned.
    ///
    /// # Errors
    ///
    /// A file cannot be deleted.
    pub(super) fn remove(&self, record: &Record) -> Result<Option<Utf8PathBuf>, Error> {
        let mut kept = None;
        if self.is_edited(record)? {
            let path = self.0.join("inventory.toml.edited");
            fs_err::rename(self.inventory(), &path).map_err(Error::io("keeping the edited inventory"))?;
            kept = Some(path);
        }
        // Further rules are the user's, or protect secrets that stay.
        let has_only_own_rules =
            fs_err::read(self.0.join(".gitignore")).is_ok_and(|it| it == PRIVATE.as_bytes());
        let entries = fs_err::read_dir(&self.0).map_err(Error::io("listing the lab's files"))?;
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let unfinished: Vec<String> = names.filter(|name| name.starts_with(UNFINISHED_PREFIX)).collect();
        let own = OWN.iter().copied().chain(unfinished.iter().map(String::as_str));
        // Delete the state file `lab.json` last, so that an interrupted removal can be completed.
        for name in own.chain(has_only_own_rules.then_some(".gitignore")).chain(["lab.json"]) {
            let path = self.0.join(name);
            let removed = match path.symlink_metadata() {
                Ok(found) if found.is_dir() => fs_err::remove_dir_all(&path),
                Ok(_) => fs_err::remove_file(&path),
                Err(_) => Ok(()),
            };
            removed.map_err(Error::io("removing the lab's files"))?;
        }
        Ok(kept)
    }

    /// Whether the inventory was edited since the lab wrote it.
    fn is_edited(&self, record: &Record) -> Result<bool, Error> {
        match fs_err::read(self.inventory()) {
            Ok(bytes) => Ok(record.inventory.is_some_and(|written| written != Digest::of(bytes))),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(Error::io("reading the inventory")(error)),
        }
    }

    /// Creates the key pair for logging in to all hosts unless it exists; returns the public key.
    ///
    /// # Errors
    ///
    /// `ssh-keygen` failed.
    pub(super) fn ensure_key(&self) -> Result<String, Error> {
        let (key, public) = (self.key(), self.0.join("id_ed25519.pub"));
        if !(key.exists() && public.exists()) {
            for half in [&key, &public].into_iter().filter(|path| path.exists()) {
                fs_err::remove_file(half).map_err(Error::io("removing an incomplete key pair"))?;
            }
            for private in PRIVATE.lines() {
                local::ignore_in_git(&self.0, private)
                    .map_err(Error::io("keeping the lab's keys out of git"))?;
            }
            let mut keygen = program::command("ssh-keygen");
            keygen.args(["-q", "-t", "ed25519", "-N", ""]);
            keygen.args(["-C", "calico-mesos-install lab", "-f", key.as_str()]);
            program::capture(&mut keygen, "generating the lab's SSH key")?;
        }
        let text = fs_err::read_to_string(&public).map_err(Error::io("reading the public key"))?;
        Ok(text.trim().to_owned())
    }

    /// Generates the password file for `operator`, a user account on the lab hosts, unless the file already has a
    /// password.
    ///
    /// # Errors
    ///
    /// The file cannot be read or written.
    pub(super) fn ensure_password(&self) -> Result<(), Error> {
        match fs_err::read_to_string(self.password()) {
            Ok(text) if !text.trim().is_empty() => Ok(()),
            _ => write(&self.password(), format!("{}\n", random_id()?).as_bytes(), 0o600),
        }
    }

    /// Writes the SSH host key of each lab host to the lab's `known_hosts` file.
    ///
    /// # Errors
    ///
    /// The file cannot be written.
    pub(super) fn write_known_hosts(&self, record: &Record) -> Result<(), Error> {
        let lines = record
            .hosts
            .iter()
            .filter_map(|host| Some(format!("{} {}\n", host.address, host.host_key.as_deref()?)));
        write(&self.known_hosts(), lines.collect::<String>().as_bytes(), 0o644)
    }

    /// Writes the lab's inventory file. If the file already exists, only the `new` hosts are appended, which preserves
    /// the user's edits.
    ///
    /// # Errors
    ///
    /// The file cannot be read or written.
    pub(super) fn write_inventory(
        &self,
        record: &mut Record,
        new: &[Host],
        contents: &Contents,
    ) -> Result<(), Error> {
        let text = self.inventory_text(record, new, contents);
        // If the user has edited the inventory, do not update the recorded digest. The mismatch is what marks the file
        // as edited.
        if !self.is_edited(record)? {
            record.inventory = Some(Digest::of(&text));
        }
        write(&self.inventory(), text.as_bytes(), 0o644)
    }

    /// The text that [`Self::write_inventory`] writes.
    pub(super) fn inventory_text(&self, record: &Record, new: &[Host], contents: &Contents) -> String {
        match fs_err::read_to_string(self.inventory()) {
            // An interrupted run may already have added some of the hosts.
            Ok(text) => new
                .iter()
                .map(|host| host_table(host, contents))
                .fold(text, |text, host| if text.contains(&host) { text } else { text + &host }),
            Err(_) => {
                let packages = relative(self.dir(), &contents.packages);
                inventory(record, &Contents { packages, ..contents.clone() })
            }
        }
    }
}

/// Creates a directory with mode 0700 unless it exists.
///
/// # Errors
///
/// The directory cannot be created.
pub(super) fn private_directory(path: &Utf8Path) -> Result<(), Error> {
    let mut builder = std::fs::DirBuilder::new();
    builder
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(Error::io(format!("creating the directory {path}")))
}

/// Replaces a file atomically.
///
/// # Errors
///
/// It cannot be written.
fn write(path: &Utf8Path, bytes: &[u8], mode: u32) -> Result<(), Error> {
    local::replace(path, bytes, mode).map_err(Error::io(format!("writing {path}")))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::inventory::tests::contents;
    use crate::names::LabId;
    use model::diagnostic::Explain as _;

    fn lab(dir: &Utf8Path) -> (Layout, Record) {
        let layout = Layout::of(dir).unwrap();
        let mut record = Record::new(LabId::of(layout.dir()), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 1).unwrap();
        (layout, record)
    }

    fn temporary() -> (tempfile::TempDir, Utf8PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = Utf8PathBuf::from_path_buf(fs_err::canonicalize(dir.path()).unwrap()).unwrap();
        (dir, path)
    }

    #[test]
    fn a_lab_that_grows_only_adds_to_its_inventory() {
        let (_guard, dir) = temporary();
        let (layout, mut record) = lab(&dir);
        let contents = contents(dir.join("dist").as_str());
        layout.write_inventory(&mut record, &[], &contents).unwrap();
        let edited = fs_err::read_to_string(layout.inventory()).unwrap() + "# mine\n";
        fs_err::write(layout.inventory(), &edited).unwrap();

        record.grow(1, 2).unwrap();
        let new = record.hosts[2..].to_vec();
        for _ in 0..2 {
            layout.write_inventory(&mut record, &new, &contents).unwrap();
        }
        let text = fs_err::read_to_string(layout.inventory()).unwrap();
        assert_eq!(text, format!("{edited}{}", host_table(&new[0], &contents)));
        assert!(layout.is_edited(&record).unwrap());
    }

    #[test]
    fn what_the_lab_made_is_removed_and_nothing_else() {
        let (_guard, dir) = temporary();
        let (layout, mut record) = lab(&dir);
        layout.write_inventory(&mut record, &[], &contents(dir.as_str())).unwrap();
        layout.write_known_hosts(&record).unwrap();
        fs_err::create_dir_all(dir.join("hosts/master-1/upper")).unwrap();
        record.save(&layout.record()).unwrap();
        fs_err::write(dir.join(format!("{UNFINISHED_PREFIX}k1LLed")), "{").unwrap();
        fs_err::write(dir.join("notes"), "mine").unwrap();
        assert_eq!(layout.remove(&record).unwrap(), None);
        let left: Vec<String> =
            dir.read_dir_utf8().unwrap().map(|e| e.unwrap().file_name().to_owned()).collect();
        assert_eq!(left, ["notes"]);
    }

    #[test]
    fn an_edited_inventory_is_kept() {
        let (_guard, dir) = temporary();
        let (layout, mut record) = lab(&dir);
        layout.write_inventory(&mut record, &[], &contents(dir.as_str())).unwrap();
        fs_err::write(layout.inventory(), "# mine").unwrap();
        let kept = layout.remove(&record).unwrap().unwrap();
        assert_eq!(fs_err::read_to_string(kept).unwrap(), "# mine");
        assert!(!layout.inventory().exists());
    }

    #[test]
    fn a_directory_with_something_in_the_way_is_refused() {
        let (_guard, dir) = temporary();
        let layout = Layout::of(&dir).unwrap();
        fs_err::write(dir.join("notes"), "").unwrap();
        layout.check_unused().unwrap();
        fs_err::write(layout.inventory(), "").unwrap();
        let error = layout.check_unused().unwrap_err().explanation().to_string();
        assert!(error.contains("contains inventory.toml, which does not belong to a lab"), "{error}");
    }

    #[test]
    fn one_directory_has_one_name() {
        let (_guard, dir) = temporary();
        fs_err::os::unix::fs::symlink(&dir, dir.join("link")).unwrap();
        let direct = Layout::of(&dir.join("new/.lab")).unwrap();
        assert_eq!(Layout::of(&dir.join("link/new/.lab")).unwrap().dir(), direct.dir());
        assert_eq!(direct.dir(), dir.join("new/.lab"));
    }

    #[test]
    fn files_are_written_with_their_mode() {
        let (_guard, dir) = temporary();
        let layout = Layout::of(&dir).unwrap();
        let password = || {
            layout.ensure_password().unwrap();
            fs_err::read_to_string(layout.password()).unwrap()
        };
        let first = password();
        assert_eq!(first.trim().len(), 32);
        assert_eq!(password(), first);
        let mode = fs_err::metadata(layout.password()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}
