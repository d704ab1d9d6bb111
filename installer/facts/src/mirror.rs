//! Determines which package repository a mirror host currently serves to the other hosts, by the digest of its
//! metadata.

use crate::{CACHE_DIR, Facts};
use config::desired::{FactKind, HostFact};
use model::Digest;

/// The name under which a host reports the digest of the repository metadata that it serves.
pub const NAME: &str = "mirror_repodata";

/// Returns the script that makes a mirror host print the digest of its repository metadata. The digest is computed as
/// in `Manifest::repodata_digest`.
pub(super) fn fact() -> Option<HostFact> {
    let script = format!(
        "sha256sum {CACHE_DIR}/repository/repodata/* | LC_ALL=C sort -k 2 | cut -c 1-64 | tr -d '\\n' | sha256sum | cut -c 1-64"
    );
    Some(HostFact { name: NAME.parse().ok()?, script: script.into(), kind: FactKind::Text })
}

impl Facts {
    /// The digest of the package repository metadata that this host serves to other hosts. It is gathered only on hosts
    /// that act as package mirrors.
    pub fn published(&self) -> Option<Digest> {
        self.values.get(NAME)?.parse().ok()
    }
}
