//! The action that uploads an RPM.

use std::fmt;

use model::{Digest, HostName, Nevra};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign, Transfer};
use facts::CACHE_DIR;
use repository::PackageFile;

/// Uploads an RPM to the host's upload directory.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Upload {
    /// The package.
    pub package: Nevra,
    /// The RPM's digest, verified before and after the upload.
    pub digest: Digest,
    /// The RPM's length in bytes.
    pub size: u64,
    /// The HTTP servers of mirrors that are tried first, as `ADDRESS:PORT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mirrors: Vec<String>,
    /// The local RPM.
    #[serde(skip)]
    pub source: Payload<PackageFile>,
}

/// The file name of a package in the upload directory.
pub fn cached_name(digest: Digest) -> String {
    format!("{digest}.rpm")
}

/// The path of a package in the upload directory.
pub(super) fn cached_path(digest: Digest) -> String {
    format!("{CACHE_DIR}/{}", cached_name(digest))
}

impl fmt::Display for Upload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mirrors.as_slice() {
            [] => write!(f, "upload {}", self.package),
            _ => write!(f, "fetch {} from a mirror", self.package),
        }
    }
}

impl ActionKind for Upload {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn batch(&self) -> Option<Batch> {
        (!self.mirrors.is_empty()).then_some(Batch::Fetch)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let Self { package, digest, size, mirrors, source } = self;
        Remote::Upload(Transfer { package, source: source.get(), size: *size, digest: *digest, mirrors })
    }

    fn manual_step(&self, host: &HostName) -> ManualStep {
        let (from, to) = (quoted(self.source.get().path().as_str()), cached_path(self.digest));
        let mut step =
            ManualStep::new("Copy the packages to the host", format!("scp {from} root@{host}:{to}"));
        step.once = format!("ssh root@{host} install -d -m 0755 {CACHE_DIR}");
        step.text(
            "Run this on the machine where the packages were built. The directory is owned by root, and \
             each file is named after its checksum.",
        )
    }
}
