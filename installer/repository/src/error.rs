//! Errors of package repositories.

use std::fmt;

use camino::Utf8PathBuf;
use local::program::ProgramError;
use model::diagnostic::{Explain, Explanation};

/// Why a package repository cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    /// The repository does not contain the release.
    #[error("{directory} has no packages for release `{release}`")]
    Empty {
        directory: Utf8PathBuf,
        /// The name of the requested release.
        release: String,
    },
    /// A file cannot be read.
    #[error("cannot read {file}")]
    Read {
        file: Utf8PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// A manifest was written by a newer version of the tool.
    #[error("{file} {later}")]
    Later {
        /// The path of the manifest, `build.json`.
        file: Utf8PathBuf,
        /// The manifest's format version, which is newer than this tool supports.
        later: model::LaterFormat,
    },
    #[error("{file} is not a valid build manifest")]
    Manifest {
        /// The path of the manifest, `build.json`.
        file: Utf8PathBuf,
        #[source]
        source: serde_json::Error,
    },
    /// A `build.json` refers to a file outside its directory.
    #[error("{file} lists `{named}`, which is outside its directory")]
    Outside {
        /// The path of the manifest, `build.json`.
        file: Utf8PathBuf,
        /// The listed path that points outside the manifest's directory.
        named: Utf8PathBuf,
    },
    /// A `build.json` does not list the digests of the `repodata/` files, which package mirrors serve to hosts.
    #[error(
        "build.json in {directory} does not list the repository metadata (repodata), which package \
         mirrors need"
    )]
    NoRepodata {
        /// The directory that contains the manifest and its packages.
        directory: Utf8PathBuf,
    },
    /// The packages were built for a different release, distribution or architecture than their directory's path
    /// indicates.
    #[error(
        "the packages in {directory} were built for {built_for}, which does not match the directory's \
         path"
    )]
    Misplaced {
        /// The directory that contains the packages.
        directory: Utf8PathBuf,
        /// What the packages were built for according to `build.json`, as `RELEASE/DISTRO/ARCH`.
        built_for: String,
    },
    /// A file that should hold a package signing key contains no OpenPGP public key.
    #[error("{file} contains no OpenPGP public key")]
    NoKey { file: Utf8PathBuf },
    /// A file has no valid signature from a key that the inventory accepts.
    #[error("{file} {fault}, but [packages] keys accepts only {keys}")]
    Signature {
        /// The file that failed signature verification.
        file: Utf8PathBuf,
        /// Why the verification failed.
        fault: Fault,
        /// The fingerprints and owners of the signing keys that the inventory accepts.
        keys: String,
    },
    /// gpg or rpm is missing on this machine.
    #[error("cannot verify signatures")]
    Verifier(#[source] ProgramError),
    /// An RPM differs from the one that was built.
    #[error(
        "{file} is not the package that was built: its {what} is {found}, but build.json lists {expected}"
    )]
    Differs {
        file: Utf8PathBuf,
        /// The property of the file that differs, such as `size` or `SHA-256`.
        what: &'static str,
        /// The value that the file on disk has.
        found: String,
        /// The value that `build.json` lists for the file.
        expected: String,
    },
    /// The packages for one distribution and architecture do not all come from the same build.
    #[error("the packages in {directory} are not from the same build: {problem}")]
    Mixed {
        /// The directory that contains the packages.
        directory: Utf8PathBuf,
        /// A description of the first inconsistency that was found.
        problem: String,
    },
    /// The repository has no packages for the host's distribution and architecture.
    #[error("release `{release}` in {directory} has no packages for {host}, only for {known}")]
    NoSet {
        directory: Utf8PathBuf,
        /// The name of the requested release.
        release: String,
        /// The host's distribution and architecture.
        host: String,
        /// The distributions and architectures for which the repository does have packages.
        known: String,
    },
}

impl Explain for RepositoryError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Empty { release, directory } => error.with_help(format!(
                "Build them: calico-mesos-install build --release {release} --out {directory}\nIf they \
                 are in another directory, set `repo` under [packages]."
            )),
            Self::Read { .. } => {
                error.with_help("If it is damaged, rebuild the packages: calico-mesos-install build")
            }
            Self::Later { later, .. } => later.explanation().with_message(self),
            Self::Manifest { .. } => error.with_help("Delete its directory and rebuild the packages."),
            Self::Outside { .. } => error.with_help(
                "Rebuild the packages, or copy the repository again from the machine that built it.",
            ),
            Self::NoRepodata { .. } => error.with_help(
                "Run the same `calico-mesos-install build --sign` command again to add the metadata.",
            ),
            Self::Misplaced { .. } => error.with_help(
                "Copy the repository again from the machine that built it, or rebuild the packages into \
                 that directory.",
            ),
            Self::NoKey { file } => error.with_help(format!(
                "Export the key that was passed to `build --sign`: gpg --armor --export KEY >{file}"
            )),
            Self::Signature { .. } => error.with_help(
                "Build with `--sign` and an accepted key, copy the repository again from the machine that \
                 built it, or add the key to the inventory.",
            ),
            Self::Verifier(..) => {
                error.with_help("Install gpg and rpm on this machine: apt-get install gnupg rpm")
            }
            Self::Differs { .. } => {
                error.with_help("Rebuild it, or copy the repository again from the machine that built it.")
            }
            Self::Mixed { .. } => error.with_help(
                "Rebuild them into that directory, or copy the repository again from the machine that \
                 built it.\nTo install them anyway, pass --allow-mixed-builds.",
            ),
            Self::NoSet { release, directory, .. } => error.with_help(format!(
                "Build them with that distribution's profile: calico-mesos-install build --release \
                 {release} --distro PROFILE --out {directory}"
            )),
        }
    }
}

/// Why a file failed signature verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The file has no signature.
    Unsigned,
    /// The file is signed with a key that the inventory does not list. Holds that key's ID.
    OtherKey(String),
    /// The key that signed the file has expired or was revoked.
    InvalidKey,
    /// The file was modified after signing.
    Damaged,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsigned => f.write_str("is not signed"),
            Self::OtherKey(key) => write!(f, "is signed with the key {key}"),
            Self::InvalidKey => f.write_str("is signed with a key that has expired or was revoked"),
            Self::Damaged => f.write_str("was modified after signing"),
        }
    }
}
