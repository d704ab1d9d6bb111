//! The keys that each host may use in services of others: those of its roles.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use super::{Cluster, ClusterHost};
use crate::roles::{Role, RoleRights};
use model::KeyPattern;

/// Users with the same rights in a service. A user is the common name of a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Rights {
    /// The users.
    pub users: Vec<String>,
    /// Whether they may do everything, as members of the service.
    pub all: bool,
    /// The keys that they may read. `*` at the end stands for all keys that begin so, `{host}` for the user's own name.
    pub read: Vec<String>,
    /// The keys that they may change, in the same form.
    pub write: Vec<String>,
}

/// A certificate's common name has at most so many characters.
const LONGEST_NAME: usize = 64;
/// The placeholder in patterns.
const HOST: &str = "{host}";

impl Cluster {
    /// Gives the ensemble of a role, unless it is external, the rights of all hosts in it.
    pub(super) fn grant_rights(&mut self, service: &Role) {
        let rights = self.rights_in(service);
        if let Some(ensemble) = self.ensembles.get_mut(&service.name).filter(|it| !it.external) {
            ensemble.rights = rights;
        }
    }

    /// The rights of all hosts in the service of a role, by groups of hosts with the same.
    fn rights_in(&self, service: &Role) -> Vec<Rights> {
        let mut users: BTreeMap<&str, Keys> = BTreeMap::new();
        for host in &self.hosts {
            let name = host.name.as_str();
            let user = name.get(..LONGEST_NAME).unwrap_or(name);
            let keys = users.entry(user).or_default();
            keys.all |= host.has(service.name.as_str());
            // A name that was cut off is not the host's.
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

    /// Whether the host's programs store data below its host name, which must then be its own name in the inventory.
    pub fn needs_unique_name(&self, host: &ClusterHost) -> bool {
        self.rights_of(host).flat_map(|(_, rights)| &rights.write).any(|key| key.as_str().contains(HOST))
    }
}

/// The keys of a user.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Keys {
    all: bool,
    read: BTreeSet<String>,
    write: BTreeSet<String>,
}
