//! `backup.json`: describes which cluster a backup came from, and which data it contains.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use apps::volumes::Owners;
use jiff::Timestamp;
use model::{Digest, Format, HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name of the manifest in the archive.
pub(super) const MANIFEST: &str = "backup.json";

/// The name of the list of digests, which `sha256sum --check` reads.
pub(super) const DIGESTS: &str = "SHA256SUMS";

/// The description of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Manifest {
    /// The format of the file.
    pub format: u32,
    /// The version of the tool that wrote the backup.
    pub version: String,
    /// When the backup was started. If the backup was made from the data copies on the hosts, the time of the oldest
    /// copy.
    #[schemars(with = "String")]
    pub created: Timestamp,
    /// The cluster's name.
    pub cluster: String,
    /// The cluster's release.
    pub release: String,
    /// Digests of the cluster's machine IDs and CAs, which distinguish it from other clusters with the same name.
    pub fingerprints: BTreeSet<Digest>,
    /// The parts that the backup contains.
    pub parts: Vec<Part>,
    /// Descriptions of what the backup does not contain.
    pub omitted: Vec<String>,
    /// The applications that had persistent volumes on each agent. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volumes: Option<Owners>,
    /// The IDs of the persistent volumes that had data, but belonged to no replica. Absent if there were none.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub orphaned_volumes: BTreeSet<String>,
}

impl Manifest {
    /// The version of the backup format. It also covers the layout of the data that the built-in roles save in a
    /// backup.
    pub const FORMAT: Format = Format(1);
}

/// The data that one role saved on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Part {
    /// The role.
    pub role: RoleName,
    /// The host.
    pub host: HostName,
    /// A description of the content.
    pub contains: String,
    /// The client addresses of the role's ensemble. Empty if the role has no ensemble.
    pub members: Vec<SocketAddr>,
}

impl Part {
    /// The part's name in the archive. A tar header has room for 100 bytes, so long names are abbreviated.
    pub fn name(&self) -> String {
        let name = format!("{}@{}", self.role, self.host);
        match name.len() {
            ..=90 => format!("{name}.tar.gz"),
            _ => format!("{name:.70}-{}.tar.gz", Digest::of(&name).short()),
        }
    }
}

/// Formats the `SHA256SUMS` line for one archive entry.
pub(super) fn digest_line(digest: Digest, name: &str) -> String {
    format!("{digest}  {name}\n")
}
