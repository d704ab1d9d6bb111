//! `backup.json`: the origin and the parts of a backup.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use jiff::Timestamp;
use model::{Digest, Format, HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use services::apps::volumes::Owners;

/// The name of the manifest in the file.
pub(super) const MANIFEST: &str = "backup.json";

/// The name of the list of digests, which `sha256sum --check` reads.
pub(super) const DIGESTS: &str = "SHA256SUMS";

/// The description of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Manifest {
    /// The format of the file.
    pub format: u32,
    /// The version of the tool that wrote it.
    pub version: String,
    /// The time at which it was begun; for one made of copies, the time of the oldest.
    #[schemars(with = "String")]
    pub created: Timestamp,
    /// The cluster's name.
    pub cluster: String,
    /// The cluster's release.
    pub release: String,
    /// Digests of the cluster's machine ids and CAs, which tell it from other clusters with the same name.
    pub fingerprints: BTreeSet<Digest>,
    /// What it contains.
    pub parts: Vec<Part>,
    /// What it does not contain, in words.
    pub omitted: Vec<String>,
    /// The applications that had persistent volumes on each agent; missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volumes: Option<Owners>,
}

impl Manifest {
    /// The format of backups. It includes the layout of the parts of the built-in roles.
    pub const FORMAT: Format = Format(1);
}

/// What a role has saved on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Part {
    /// The role.
    pub role: RoleName,
    /// The host.
    pub host: HostName,
    /// Its content, in words.
    pub contains: String,
    /// The addresses at which the role's ensemble served its clients; none if the role has no ensemble.
    pub members: Vec<SocketAddr>,
}

impl Part {
    /// Its name in the file. A header of tar has room for 100 bytes, so long names are abbreviated.
    pub fn name(&self) -> String {
        let name = format!("{}@{}", self.role, self.host);
        match name.len() {
            ..=90 => format!("{name}.tar.gz"),
            _ => format!("{name:.70}-{}.tar.gz", Digest::of(&name).short()),
        }
    }
}

/// The line of an entry in the list of digests.
pub(super) fn digest_line(digest: Digest, name: &str) -> String {
    format!("{digest}  {name}\n")
}
