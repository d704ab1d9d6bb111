//! Parses the connection endpoints that an operator names when querying the policy: `web`, `web,db`, `network:web`,
//! `web@agent-1`, `agent-1`, `10.9.0.7`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ipnet::IpNet;

use super::declared::Declared;
use super::group::{Group, Kind};
use super::party::Party;
use super::syntax::cidr;
use model::HostName;
use model::diagnostic::{Explain, Explanation, alternatives, suggestion};

/// The error for an endpoint name that matches no task group, host or address, or that is ambiguous.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct PartyError {
    message: String,
    help: String,
}

impl Explain for PartyError {
    fn explanation(&self) -> Explanation {
        Explanation::of(self).with_help(&self.help)
    }
}

fn error(message: String, help: impl Into<String>) -> PartyError {
    PartyError { message, help: help.into() }
}

impl Declared {
    /// Resolves a string such as `web@agent-1` to one end of a connection: a task, a host or an address.
    ///
    /// # Errors
    /// The string matches nothing in the inventory, or is ambiguous.
    pub fn party(&self, text: &str) -> Result<Party, PartyError> {
        let mut parts = text.split('@').map(str::trim);
        let names = parts.next().unwrap_or_default();
        let party = match cidr(names) {
            Some(IpNet::V6(_)) => {
                return Err(error(format!("`{names}` is an IPv6 address"), "tasks have only IPv4 addresses"));
            }
            Some(IpNet::V4(address)) if self.site.pool.contains(&address) => {
                let help = format!("specify the task's group as well, as in `GROUP@{}`", address.addr());
                return Err(error(format!("`{names}` is in the IP pool for tasks"), help));
            }
            Some(IpNet::V4(address)) => self.site.machine(address),
            None if names.is_empty() => {
                return Err(error(
                    format!("`{text}` is missing a group, host or address"),
                    "specify one group, host or address; selectors are not supported, because they can \
                     match several hosts",
                ));
            }
            None if names.contains(',') => self.in_several(names)?,
            None => self.named(names)?,
        };
        parts.try_fold(party, |party, place| self.placed(party, place))
    }

    fn known_groups(&self) -> BTreeSet<Group> {
        let public = self.kinds.contains(&Kind::Netgroup).then(Group::public);
        self.policy.groups().into_iter().cloned().chain(public).collect()
    }

    fn host_names(&self) -> impl Iterator<Item = &HostName> {
        self.site.hosts.values().map(|host| &host.name)
    }

    /// Resolves the name of a task group or a host to one end of a connection. The name may have a prefix such as
    /// `network:` or `host:`. A group name resolves to a representative task in that group.
    fn named(&self, text: &str) -> Result<Party, PartyError> {
        let (prefix, name) = text.split_once(':').map_or((None, text), |(prefix, name)| (Some(prefix), name));
        let groups = self.known_groups();
        let tasks = groups.iter().filter(|group| group.name() == name);
        let tasks = tasks.map(|group| (group.kind().keyword(), self.site.task(std::slice::from_ref(group))));
        let hosts = self.site.hosts.iter().filter(|(_, host)| host.name.as_str() == name);
        let mut found: Vec<_> =
            tasks.chain(hosts.map(|(address, _)| ("host", self.site.machine((*address).into())))).collect();
        found.retain(|(kind, _)| prefix.is_none_or(|prefix| prefix.eq_ignore_ascii_case(kind)));
        match found.as_slice() {
            [(_, party)] => Ok(party.clone()),
            [] => {
                let known = groups.iter().map(Group::name).chain(self.host_names().map(HostName::as_str));
                Err(error(
                    format!("the inventory has no group or host `{text}`"),
                    suggestion(name, "groups and hosts", known),
                ))
            }
            several => {
                let choices = alternatives(several.iter().map(|(kind, _)| format!("{kind}:{name}")));
                Err(error(format!("`{name}` is ambiguous"), format!("write {choices}")))
            }
        }
    }

    fn in_several(&self, names: &str) -> Result<Party, PartyError> {
        let mut groups = Vec::new();
        for name in names.split(',').map(str::trim) {
            let party = self.named(name)?;
            if party.kind != Some(Kind::Netgroup) {
                let help = "a comma-separated list describes a task in several netgroups, so it can contain only \
                     netgroups; query networks and hosts separately";
                return Err(error(format!("`{name}` is not a netgroup"), help));
            }
            groups.extend(party.groups);
        }
        Ok(self.site.task(&groups))
    }

    /// Gives `task` the address or the host that follows the `@` in a string such as `web@agent-1`.
    fn placed(&self, task: Party, place: &str) -> Result<Party, PartyError> {
        if !task.is_task() {
            return Err(error(format!("`@{place}` is only valid after a group"), "remove the `@` suffix"));
        }
        if let Ok(address) = place.parse::<Ipv4Addr>() {
            let pool = self.site.pool;
            return match pool.contains(&address) {
                true => Ok(task.at(address)),
                false => Err(error(
                    format!("no task can have the address {address}"),
                    format!("use an address in the IP pool {pool}"),
                )),
            };
        }
        let host = self.host_names().find(|name| name.as_str() == place);
        let help = || suggestion(place, "hosts", self.host_names().map(HostName::as_str));
        host.map(|host| task.on(host))
            .ok_or_else(|| error(format!("the inventory has no host `{place}`"), help()))
    }
}
