//! `[groups.NAME]`: the common settings of several hosts.

use std::collections::BTreeMap;

use schemars::JsonSchema;

use super::attribute::{self, Attributes};
use super::listen::Everywhere;
use super::other_words::misplaced_key_hints;
use super::own_ssh::{OwnSsh, OwnSshTable};
use super::{Group, PathBase, Ssh, Vars};
use model::diagnostic::{Diagnostic, Document, Spanned, suggestion};
use model::{ContainerizerName, GroupName, RoleName};

/// The common settings of a group of hosts. A host's own settings override those of its groups, and a later group
/// overrides an earlier one. Maps are merged key by key.
#[derive(Debug, serde::Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-known-as" = {
    "children": "groups = [\"…\"]` in `[[hosts]]",
    "hosts": "groups = [\"…\"]` in `[[hosts]]",
    "members": "groups = [\"…\"]` in `[[hosts]]",
}, "x-other-keys" = "role variables belong in `vars`"))]
pub(super) struct GroupTable {
    /// Roles of all hosts in the group, in addition to their own.
    #[serde(default)]
    #[schemars(extend("uniqueItems" = true, "examples" = [["agent"]]))]
    roles: Vec<Spanned<RoleName>>,
    /// The containerizers of the group's agents. This overrides the list in `[cluster]`.
    #[schemars(length(min = 1), extend("uniqueItems" = true))]
    containerizers: Option<Vec<Spanned<ContainerizerName>>>,
    /// Set to `"0.0.0.0"` to make the services on the group's hosts listen on all interfaces.
    listen: Option<Everywhere>,
    /// Attributes that frameworks can use to select agents. An empty string removes an attribute set by an earlier
    /// group.
    #[serde(default)]
    #[schemars(extend("examples" = [{"rack": "a"}]))]
    attributes: Attributes,
    /// Variable values. An empty string removes a value set in `[vars]` or by an earlier group. Inside a table, an
    /// empty string removes only that key.
    #[serde(default)]
    #[schemars(extend("x-known-as" = misplaced_key_hints("[groups.NAME]", &["attributes", "containerizers", "listen", "roles", "ssh"])))]
    vars: Vars,
    /// SSH settings for the group's hosts, which override `[ssh]`. A range assigns one value to each host, in inventory
    /// order.
    ssh: Option<OwnSshTable>,
}

/// All host groups of the inventory, by name. While the `[[hosts]]` tables are read, each group keeps a count of its
/// hosts.
pub(super) struct Groups(BTreeMap<GroupName, Shared>);

/// The settings that hosts inherit from a group.
pub(super) struct Shared {
    pub(super) roles: Vec<Spanned<RoleName>>,
    pub(super) containerizers: Option<Vec<Spanned<ContainerizerName>>>,
    pub(super) listen: Option<Everywhere>,
    ssh: OwnSsh,
    /// The number of this group's hosts that have been read so far.
    members: usize,
    group: Group,
}

impl Shared {
    /// Whether the group's hosts inherit the attribute.
    pub(super) fn has_attribute(&self, name: &str) -> bool {
        self.group.attributes.get(name).is_some_and(|value| !value.is_empty())
    }
}

impl Groups {
    pub(super) fn check(
        tables: BTreeMap<Spanned<GroupName>, GroupTable>,
        base: &PathBase,
        document: &mut Document,
    ) -> Self {
        let check = |(name, table): (Spanned<GroupName>, GroupTable)| {
            let GroupTable { roles, containerizers, listen, mut attributes, vars, ssh } = table;
            attribute::without_ranges(&mut attributes, document);
            let group = Group { vars, attributes: attribute::texts(&attributes, 0), place: name.place };
            let ssh = ssh.map(|ssh| ssh.check(base, document)).unwrap_or_default();
            (name.value, Shared { roles, containerizers, listen, ssh, members: 0, group })
        };
        Self(tables.into_iter().map(check).collect())
    }

    pub(super) fn get(&self, name: &GroupName) -> Option<&Shared> {
        self.0.get(name)
    }

    /// Every containerizer name that any group sets.
    pub(super) fn containerizers(&self) -> impl Iterator<Item = &Spanned<ContainerizerName>> {
        self.0.values().filter_map(|group| group.containerizers.as_ref()).flatten()
    }

    /// Returns the SSH settings that the next host inherits from its groups, which are listed in `names`. Settings that
    /// no group defines come from `otherwise`. The call also counts the host as a member of each group.
    pub(super) fn next_host_ssh(&mut self, names: &[GroupName], otherwise: &Ssh) -> Ssh {
        names.iter().fold(otherwise.clone(), |ssh, name| match self.0.get_mut(name) {
            Some(group) => {
                group.members += 1;
                group.ssh.over(ssh, group.members - 1)
            }
            None => ssh,
        })
    }

    /// Whether the group exists. Reports an error if it does not.
    pub(super) fn has(&self, name: &Spanned<GroupName>, document: &mut Document) -> bool {
        // Do not report the group as unknown if the `[groups]` tables may have been dropped as invalid, because they
        // then already have an error. That is possible if the document has errors and no group is left.
        if !(self.0.contains_key(&name.value) || self.0.is_empty() && document.is_incomplete()) {
            // Suggest similar names only if there are few groups. Otherwise this could be slow: every host could refer
            // to a different unknown group, and each would be compared with thousands of names.
            let help = match self.0.len() {
                1..=50 => suggestion(name.as_str(), "groups", self.0.keys().map(GroupName::as_str)),
                _ => format!("add a `[groups.{}]` table, or remove the group from this list", name.value),
            };
            document.push(Diagnostic::new(&name.place, format!("unknown group `{}`", name.value)).help(help));
        }
        self.0.contains_key(&name.value)
    }

    /// Checks that each range (such as `{1..3}`) in a group's SSH settings has one value per host of the group. Returns
    /// the groups' variables and attributes. These are merged into the hosts later, once the roles are known.
    pub(super) fn finish(self, document: &mut Document) -> BTreeMap<GroupName, Group> {
        let finish = |(name, shared): (GroupName, Shared)| {
            if shared.members > 0 {
                shared.ssh.fits(shared.members, document);
            }
            (name, shared.group)
        };
        self.0.into_iter().map(finish).collect()
    }
}
