//! Errors of package repositories.

use std::fmt;

use camino::Utf8PathBuf;
use local::program::ProgramError;

/// Why packages cannot be used. The message includes help.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    /// The repository does not contain the release.
    #[error(
        "{directory} has no packages for release `{release}`\nBuild them: calico-mesos-install build \
         --release {release} --out {directory}\nIf they are in another directory, set `repo` under \
         [packages]."
    )]
    Empty {
        /// The repository.
        directory: Utf8PathBuf,
        /// The release.
        release: String,
    },
    /// A file cannot be read.
    #[error("cannot read {file}\nIf it is damaged, rebuild the packages: calico-mesos-install build")]
    Read {
        /// The file.
        file: Utf8PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// A manifest was written by a newer version of the tool.
    #[error("{file} {later}")]
    Later {
        /// The file.
        file: Utf8PathBuf,
        /// Its format.
        later: model::LaterFormat,
    },
    /// A manifest is invalid.
    #[error("{file} is not a valid build manifest\nDelete its directory and rebuild the packages.")]
    Manifest {
        /// The file.
        file: Utf8PathBuf,
        /// The cause.
        #[source]
        source: serde_json::Error,
    },
    /// A `build.json` refers to a file outside its directory.
    #[error(
        "{file} lists `{named}`, which is outside its directory\nRebuild the packages, or copy the \
         repository again from the machine that built it."
    )]
    Outside {
        /// The manifest.
        file: Utf8PathBuf,
        /// The path in the manifest.
        named: Utf8PathBuf,
    },
    /// A `build.json` does not list the digests of the `repodata/` files, which package mirrors serve to hosts.
    #[error(
        "build.json in {directory} does not list the repository metadata that mirrors serve\nRun the same \
         `calico-mesos-install build --sign` command again to add it."
    )]
    NoRepodata {
        /// The package set's directory.
        directory: Utf8PathBuf,
    },
    /// A package set is in the directory of another release, distribution or architecture.
    #[error(
        "the packages in {directory} were built for {built_for}\nCopy the repository again from the \
         machine that built it, or rebuild the packages into that directory."
    )]
    Misplaced {
        /// The package set's directory.
        directory: Utf8PathBuf,
        /// Release, distribution and architecture in `build.json`.
        built_for: String,
    },
    /// A key file contains no key.
    #[error(
        "{file} contains no OpenPGP public key\nExport the key that was passed to `build --sign`: gpg \
         --armor --export KEY >{file}"
    )]
    NoKey {
        /// The file.
        file: Utf8PathBuf,
    },
    /// A file has no accepted signature.
    #[error(
        "{file} {fault}, but [packages] keys accepts only {keys}\n\
         Build with `--sign` and an accepted key, copy the repository again from the machine that built it, or add the \
         key to the inventory."
    )]
    Signature {
        /// The file.
        file: Utf8PathBuf,
        /// The fault.
        fault: Fault,
        /// The accepted keys.
        keys: String,
    },
    /// gpg or rpm is missing on this machine.
    #[error("cannot verify signatures\nInstall gpg and rpm on this machine: apt-get install gnupg rpm")]
    Verifier(#[source] ProgramError),
    /// An RPM differs from the one that was built.
    #[error(
        "{file} is not the package that was built: its {what} is {found}, but build.json lists \
         {expected}\nRebuild it, or copy the repository again from the machine that built it."
    )]
    Differs {
        /// The RPM.
        file: Utf8PathBuf,
        /// `kind`, `size` or `SHA-256`.
        what: &'static str,
        /// The actual value.
        found: String,
        /// The value in `build.json`.
        expected: String,
    },
    /// The packages of a set are from different builds.
    #[error(
        "the packages in {directory} are not from the same build: {problem}\nRebuild them into that \
         directory, or copy the repository again from the machine that built it.\nTo install them anyway, \
         pass --allow-mixed-builds."
    )]
    Mixed {
        /// The package set's directory.
        directory: Utf8PathBuf,
        /// The inconsistency.
        problem: String,
    },
    /// No package set fits the host.
    #[error(
        "release `{release}` in {directory} has no packages for {host}, only for {known}\nBuild them with \
         that distribution's profile: calico-mesos-install build --release {release} --distro PROFILE \
         --out {directory}"
    )]
    NoSet {
        /// The repository.
        directory: Utf8PathBuf,
        /// The release.
        release: String,
        /// The host's distribution and architecture.
        host: String,
        /// The available sets.
        known: String,
    },
}

/// Why a file failed signature verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// It has no signature.
    Unsigned,
    /// It is signed with a key that the inventory does not contain.
    OtherKey(String),
    /// Its key has expired or was revoked.
    InvalidKey,
    /// It was modified after signing.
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
