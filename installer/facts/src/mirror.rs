//! Identifies the package repository that a mirror host serves to the other hosts.

use crate::{CACHE_DIR, Facts};
use config::desired::{FactKind, HostFact};
use model::Digest;

/// The name of the fact.
pub const NAME: &str = "mirror_repodata";

/// A host fact with the digest of the repository metadata, computed as in `Manifest::repodata_digest`.
pub(super) fn fact() -> Option<HostFact> {
    let script = format!(
        "sha256sum {CACHE_DIR}/repository/repodata/* | LC_ALL=C sort -k 2 | cut -c 1-64 | tr -d '\\n' | sha256sum | cut -c 1-64"
    );
    Some(HostFact { name: NAME.parse().ok()?, script: script.into(), kind: FactKind::Text })
}

impl Facts {
    /// The digest of the metadata that the host serves. Only gathered on mirrors.
    pub fn published(&self) -> Option<Digest> {
        self.values.get(NAME)?.parse().ok()
    }
}
