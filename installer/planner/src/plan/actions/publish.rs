//! The action that publishes a mirror's uploads as a repository for dnf and yum.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use camino::{Utf8Path, Utf8PathBuf};
use model::{Digest, HostName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::manual_step::quoted;
use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign, cached_name};
use facts::CACHE_DIR;
use repository::PackageSet;

const SCRIPT: &str = include_str!("publish.sh");

/// Publishes a mirror's uploads as a repository for dnf and yum.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Publish {
    /// The digest of the repository's metadata.
    pub digest: Digest,
    /// The repository on this machine.
    #[serde(skip)]
    pub set: Payload<PackageSet>,
    /// The paths and contents of the metadata's files, once they are verified.
    #[serde(skip)]
    pub repodata: Payload<[(Utf8PathBuf, Vec<u8>)]>,
}

impl Publish {
    /// The action that publishes the packages in `set` as a repository on a mirror host.
    pub fn of(set: &PackageSet) -> Self {
        let digest = set.manifest.repodata_digest();
        Self { digest, set: Payload::new(set.clone()), repodata: Payload::default() }
    }

    /// Each package's file name in the repository metadata, paired with its file name in the upload directory.
    fn links(&self) -> impl Iterator<Item = (&Utf8Path, String)> {
        let packages = self.set.get().manifest.packages.iter();
        packages.map(|built| (built.file.as_path(), cached_name(built.sha256)))
    }
}

impl fmt::Display for Publish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "publish the repository {}", self.digest.short())
    }
}

impl ActionKind for Publish {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let files = self.repodata.get().iter();
        let files = files.map(|(path, bytes)| format!("file\t{path}\t{}\n", BASE64_STANDARD.encode(bytes)));
        let links = self.links().map(|(path, upload)| format!("link\t{path}\t{upload}\n"));
        // Write the metadata last, so that a mirror with metadata is always complete.
        let command = Command::script(SCRIPT, [CACHE_DIR]).stdin(links.chain(files).collect::<String>());
        Remote::Run(Invocation::new(self.to_string(), command))
    }

    fn manual_step(&self, host: &HostName) -> ManualStep {
        let (repodata, directory) =
            (self.set.get().directory.join("repodata"), format!("{CACHE_DIR}/repository"));
        let link = |(path, upload): (&Utf8Path, _)| format!("ln -sf ../{upload} {}\n", quoted(path.as_str()));
        let commands = format!(
            "ssh root@{host} sh -e <<'END'\ninstall -d -m 0755 {directory}\ncd {directory}\n{}END\nscp -rp {} root@{host}:{directory}",
            self.links().map(link).collect::<String>(),
            quoted(repodata.as_str()),
        );
        ManualStep::new("Publish the packages for the other hosts", commands)
            .text("Run this on the machine where the packages were built.")
    }
}
