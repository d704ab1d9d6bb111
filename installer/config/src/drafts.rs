//! Drafts: secrets, keys and certificates that a run has generated but not yet saved on the operator's machine.
//!
//! A run generates a secret or key when its file is missing. That is right for a new cluster, but wrong if the file was
//! lost, and only the state of the hosts shows which case applies. Drafts are therefore saved only after the checks of
//! the hosts have passed, so a refused run leaves no files behind.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use local::Lock;
use secrecy::{ExposeSecret as _, SecretString};

use model::diagnostic::{Explain, Explanation};
use model::{Digest, HostName};

/// The secrets, keys and certificates that a run has generated and not yet saved.
#[derive(Debug, Clone, Default)]
pub struct Drafts {
    /// The files to write, in order. They are grouped by the lock file that must be held while they are written.
    pub(crate) files: Vec<(Utf8PathBuf, Vec<Draft>)>,
    /// Further files to write, grouped by lock file. These only record information, such as which cluster owns a
    /// directory. A failure to write them is ignored, so that a run also works with a read-only directory.
    pub(crate) optional: Vec<(Utf8PathBuf, Vec<Draft>)>,
    /// The files of the certificate directory with their lock file, if one of them replaces a certificate.
    pub(crate) replacements: Option<(Utf8PathBuf, Vec<Draft>)>,
    /// The certificate directory, if the run may write to it.
    pub(crate) certificate_dir: Option<Utf8PathBuf>,
    /// The changes to that directory for the certificates that were renewed with another copy of it.
    pub(crate) renewed: Vec<Draft>,
    /// The changes to make once a host gets the certificate revocation list, with their lock file.
    pub(crate) on_revocation: Option<(Utf8PathBuf, Vec<Draft>)>,
    /// The hosts that are back in the inventory and keep their certificates, whose revocation was never confirmed.
    pub returned_hosts: BTreeSet<HostName>,
    /// The paths of the secrets file and of the CA key, each only if this run generates it from scratch, as for a new
    /// cluster.
    pub begun: Vec<Utf8PathBuf>,
    /// Whether this is a CI job, whose checkout is usually deleted afterwards. The code that starts a run sets it.
    pub is_in_ci: bool,
    /// The directories that hold secrets or keys, each with the `.gitignore` pattern for them.
    pub(crate) private: Vec<(Utf8PathBuf, String)>,
    /// The lines to show in the plan, one for each generated secret or CA.
    pub lines: Vec<String>,
}

/// A pending write of `text` to the file at `path`. If `text` is `None`, the file is deleted instead.
#[derive(Debug, Clone)]
pub(crate) struct Draft {
    path: Utf8PathBuf,
    /// The digest of the file's content when it was read, used to detect concurrent changes. A missing file counts as
    /// empty.
    before: Digest,
    text: Option<SecretString>,
}

/// Why the generated secrets and certificates could not be saved.
#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    /// The file changed after it was read, probably because of a concurrent run.
    #[error("{0} was modified during this run, probably by a concurrent run")]
    Changed(Utf8PathBuf),
    /// A file cannot be written.
    #[error("cannot save the cluster's secrets and certificates")]
    File(#[from] io::Error),
}

impl Explain for SaveError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Changed(..) => error.with_help("No host was changed. Run the command again."),
            Self::File(..) => error.with_help("Make sure that you have write access to their directories."),
        }
    }
}

impl Draft {
    /// Creates a pending write to a file whose content was `before` when it was read.
    pub(crate) fn new(path: &Utf8Path, before: &[u8], text: Option<String>) -> Self {
        Self { path: path.to_owned(), before: Digest::of(before), text: text.map(Into::into) }
    }

    /// Creates a pending write that replaces the file's current content.
    pub(crate) fn over(path: &Utf8Path, text: Option<String>) -> Self {
        Self::new(path, &fs_err::read(path).unwrap_or_default(), text)
    }

    fn write(&self) -> io::Result<()> {
        // Write through a symlink instead of replacing it: it may point into an encrypted or shared directory.
        let path = self.path.canonicalize_utf8().unwrap_or_else(|_| self.path.clone());
        match &self.text {
            Some(text) => local::replace(&path, text.expose_secret().as_bytes(), 0o600),
            None if path.exists() => fs_err::remove_file(path),
            None => Ok(()),
        }
    }
}

impl Drafts {
    /// Writes the files, each atomically and with mode 0600, after the rules that keep them out of git.
    ///
    /// # Errors
    /// A file cannot be written, or has changed since it was read. A changed file is not overwritten, because two
    /// concurrent runs would then use different secrets.
    pub fn save(&self) -> Result<(), SaveError> {
        self.save_new()?;
        match (&self.replacements, &self.certificate_dir) {
            (Some((lock, files)), _) => save(lock, &[&files[..], &self.renewed].concat())?,
            // The next run takes these certificates from the hosts again, so the directory may be read-only.
            (None, Some(dir)) => drop(save(&dir.join("lock"), &self.renewed)),
            (None, None) => {}
        }
        Ok(())
    }

    /// Like [`Drafts::save`], but leaves the certificate directory alone if a certificate in it would be replaced.
    ///
    /// # Errors
    /// See [`Drafts::save`].
    pub fn save_new(&self) -> Result<(), SaveError> {
        let written = || self.files.iter().flat_map(|(_, files)| files);
        for (directory, pattern) in &self.private {
            let ignored = create(directory).and_then(|()| local::ignore_in_git(directory, pattern));
            // A directory that gets no file may be read-only.
            if written().any(|file| file.path.parent() == Some(directory)) {
                ignored?;
            }
        }
        self.files.iter().try_for_each(|(lock, files)| save(lock, files))?;
        self.optional.iter().for_each(|(lock, files)| drop(save(lock, files)));
        Ok(())
    }

    /// Records that the certificate revocation list is sent to a host, which makes its entries final. A failure is
    /// ignored, because the directory may be read-only, and the `tls-revocation` check reads the hosts' lists too.
    pub fn confirm_revocations(&self) {
        self.on_revocation.iter().for_each(|(lock, files)| drop(save(lock, files)));
    }

    /// Whether the run has generated a secret, a key or a certificate.
    pub fn has_new(&self) -> bool {
        self.files.iter().chain(&self.replacements).any(|(_, files)| !files.is_empty())
    }
}

fn create(directory: &Utf8Path) -> io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

fn save(lock: &Utf8PathBuf, files: &[Draft]) -> Result<(), SaveError> {
    if files.is_empty() {
        return Ok(());
    }
    let paths = [lock].into_iter().chain(files.iter().map(|file| &file.path));
    let directories: BTreeSet<&Utf8Path> = paths.filter_map(|path| path.parent()).collect();
    directories.into_iter().try_for_each(create)?;
    let _held = Lock::wait(lock)?;
    if let Some(file) = files.iter().find(|file| Draft::over(&file.path, None).before != file.before) {
        return Err(SaveError::Changed(file.path.clone()));
    }
    Ok(files.iter().try_for_each(Draft::write)?)
}
