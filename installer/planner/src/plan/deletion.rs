//! The data that a step deletes from a service. Every form of a plan lists it.

use std::fmt;

use model::diagnostic::commas;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An object that a step deletes from a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Deletion {
    /// The kind of object.
    pub kind: DeletionKind,
    /// The object's name in its service.
    pub name: String,
    /// What is lost with it, such as `2 endpoints`.
    pub holds: Vec<String>,
}

/// The kinds of object that a step can delete from a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeletionKind {
    /// Calico's records of a host.
    Node,
    /// An etcd user.
    User,
    /// One of Calico's address pools.
    Pool,
    /// A host's BGP peer that an earlier inventory declared.
    Peer,
    /// Calico's endpoint of a task that has ended.
    Endpoint,
    /// A member of etcd's cluster.
    Member,
    /// The entries in a restored backup that the setting of this name replaces. They are unknown until it is loaded.
    Superseded,
}

impl Deletion {
    /// The word `KIND:NAME` that stands for the object in a script's `$deletes`.
    pub(super) fn word(&self) -> String {
        let kind = match self.kind {
            DeletionKind::Node => "node",
            DeletionKind::User => "user",
            DeletionKind::Pool => "pool",
            DeletionKind::Peer => "peer",
            DeletionKind::Endpoint => "endpoint",
            DeletionKind::Member => "member",
            DeletionKind::Superseded => "superseded",
        };
        format!("{kind}:{}", self.name)
    }
}

impl fmt::Display for Deletion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            DeletionKind::Node => "Calico's records of",
            DeletionKind::User => "the etcd user",
            DeletionKind::Pool => "the pool",
            DeletionKind::Peer => "the declared BGP peer",
            DeletionKind::Endpoint => "the endpoint",
            DeletionKind::Member => "the etcd member",
            DeletionKind::Superseded => "any outdated entry that the backup has for",
        };
        write!(f, "delete {kind} {}", self.name)?;
        if !self.holds.is_empty() {
            write!(f, ": {}", commas(&self.holds))?;
        }
        Ok(())
    }
}
