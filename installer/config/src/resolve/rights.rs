//! Computes ACLs for a shared key-value store such as etcd: each host may access only the keys that its roles declare.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use super::{Cluster, ClusterHost};
use crate::roles::{Role, RoleRights};
use model::KeyPattern;

/// A set of users that have the same ACL in a service such as etcd. A user name is the common name of a host's
/// certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Rights {
    /// The users.
    pub users: Vec<String>,
    /// Whether the users have full access, because they are members of the service.
    pub all: bool,
    /// The keys that the users may read. A trailing `*` matches any suffix, and `{host}` stands for the user's own
    /// name.
    pub read: Vec<String>,
    /// The keys that the users may write, in the same format as `read`.
    pub write: Vec<String>,
}

/// The maximum length of a certificate's common name.
const LONGEST_NAME: usize = 64;
/// The host name placeholder in key patterns.
const HOST: &str = "{host}";

impl Cluster {
    /// Computes which keys each host may access in the key-value store `service`, such as etcd. The resulting ACLs are
    /// stored in the service's `Ensemble`. Nothing is stored for an external service.
    pub(super) fn grant_rights(&mut self, service: &Role) {
        let rights = self.rights_in(service);
        if let Some(ensemble) = self.ensembles.get_mut(&service.name).filter(|it| !it.external) {
            ensemble.rights = rights;
        }
    }

    /// The ACLs of all hosts for `service`, with hosts that have identical ACLs grouped together.
    fn rights_in(&self, service: &Role) -> Vec<Rights> {
        let mut users: BTreeMap<&str, Keys> = BTreeMap::new();
        for host in &self.hosts {
            let name = host.name.as_str();
            let user = name.get(..LONGEST_NAME).unwrap_or(name);
            let keys = users.entry(user).or_default();
            keys.all |= host.has(service.name.as_str());
            // When the ACL is applied, `{host}` in a key is replaced by the user name. The user name is normally the
            // host name, but is truncated if the host name is too long. In that case, substitute the full host name
            // here.
            let own = |key: &KeyPattern| match user == name {
                true => key.to_string(),
                false => key.as_str().replace(HOST, name),
            };
            for (role, rights) in self.rights_of(host).filter(|(_, rights)| rights.role.value == service.name)
            {
                let is_first =
                    || self.with_role(role.name.as_str()).next().is_some_and(|it| it.name == host.name);
                if !rights.first_host || is_first() {
                    keys.read.extend(rights.read.iter().map(own));
                    keys.write.extend(rights.write.iter().map(own));
                }
            }
        }
        let mut groups: BTreeMap<Keys, Vec<String>> = BTreeMap::new();
        for (user, keys) in users {
            let keys = if keys.all { Keys { all: true, ..Keys::default() } } else { keys };
            groups.entry(keys).or_default().push(user.to_owned());
        }
        groups.remove(&Keys::default());
        let rights = |(Keys { all, read, write }, users)| Rights {
            users,
            all,
            read: read.into_iter().collect(),
            write: write.into_iter().collect(),
        };
        groups.into_iter().map(rights).collect()
    }

    fn rights_of<'a>(&'a self, host: &'a ClusterHost) -> impl Iterator<Item = (&'a Role, &'a RoleRights)> {
        self.roles_of(host).flat_map(|role| role.rights.iter().map(move |rights| (role, rights)))
    }

    /// Whether the host's programs write to keys (for example in etcd) whose path contains the host name. If so, the
    /// machine's actual host name must be unique and match its name in the inventory.
    pub fn needs_unique_name(&self, host: &ClusterHost) -> bool {
        self.rights_of(host).flat_map(|(_, rights)| &rights.write).any(|key| key.as_str().contains(HOST))
    }
}

/// The keys in a store such as etcd that one user may access.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Keys {
    all: bool,
    read: BTreeSet<String>,
    write: BTreeSet<String>,
}
