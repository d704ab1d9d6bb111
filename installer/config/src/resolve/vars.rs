//! Resolves variable values. In order of precedence, a value comes from the host itself, its groups, `[vars]` or the
//! role default. Tables are merged key by key, and an empty string removes an inherited value.

use std::borrow::{Borrow, Cow};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Map, Value as Json};

use crate::inventory::{Host, Inventory, InventoryFile, Pattern, Vars, only_for_hosts};
use crate::roles::{Catalogue, Include, Role, Scope, Variable, service_of};
use model::diagnostic::{
    Diagnostic, Diagnostics, Entry, Kind, Spanned, Table, Value, belongs_to, suggestion,
};
use model::{GroupName, RoleName, VarName};

/// The variable values on a host. Values that neither the host nor its groups override are shared between hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostVars {
    shared: Arc<BTreeMap<VarName, Json>>,
    /// The values that the host or its groups override; [`Json::Null`] for variables without a value.
    own: BTreeMap<VarName, Json>,
}

impl HostVars {
    /// The variable that, like the host's name, differs between hosts that are otherwise alike.
    pub(crate) const REVERSE_NAME: &str = "host_reverse_name";

    /// Whether all values but the reverse name are equal.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let counts = |(name, _): &(&VarName, &Json)| name.as_str() != Self::REVERSE_NAME;
        self.shared == other.shared && self.own.iter().filter(counts).eq(other.own.iter().filter(counts))
    }

    /// The value of a variable.
    pub fn get<Name: Ord + ?Sized>(&self, name: &Name) -> Option<&Json>
    where
        VarName: Borrow<Name>,
    {
        self.own.get(name).or_else(|| self.shared.get(name)).filter(|value| !value.is_null())
    }

    /// Builds `vars` for a template of `role`: the variables in `read`, or all variables visible to the role if `read`
    /// is `None`.
    pub(crate) fn seen_by<'a>(
        &'a self,
        role: &'a Role,
        roles: &'a Catalogue,
        read: Option<&'a BTreeSet<String>>,
    ) -> BTreeMap<&'a str, &'a Json> {
        let value = |name: &'a str| Some((name, self.get(name)?));
        match read {
            Some(read) => read.iter().filter_map(|name| value(name)).collect(),
            None => roles.variables_for(role).filter_map(|(name, _)| value(name.as_str())).collect(),
        }
    }

    /// The variables among `names` that the host or its groups override.
    pub(crate) fn own(&self, names: &BTreeSet<String>) -> Vec<(&VarName, &Json)> {
        self.own.iter().filter(|(name, _)| names.contains(name.as_str())).collect()
    }

    /// Whether a role's `include` applies, as far as variables decide that.
    pub(super) fn enables(&self, include: &Include) -> bool {
        let value = include.enabled_by.as_ref().and_then(|switch| self.get(&switch.value));
        value.is_none_or(|value| *value != false && *value != 0)
    }

    /// Replaces the value of a variable.
    pub fn insert(&mut self, name: VarName, value: Json) {
        self.own.insert(name, value);
    }

    /// Overrides a variable; [`Json::Null`] stands for the role's default.
    fn set(&mut self, name: VarName, value: &Json, roles: &Catalogue) {
        let new = match value {
            Json::Null => roles.variable(name.as_str()).and_then(|variable| variable.default.clone()),
            value => Some(merged(self.get(&name).cloned().unwrap_or_default(), value, false)),
        };
        self.insert(name, new.unwrap_or_default());
    }
}

/// The cluster-wide and per-group variable values that hosts inherit.
pub(super) struct Values {
    /// The cluster-wide values.
    pub(super) cluster: HostVars,
    groups: BTreeMap<GroupName, BTreeMap<VarName, Json>>,
    /// The variable values of the most recently resolved host. They are cached because consecutive hosts usually have
    /// the same values.
    last: Option<Last>,
}

/// A host's resolved values, with the inputs that they depend on.
struct Last {
    vars: Arc<Vars>,
    groups: Vec<GroupName>,
    roles: Vec<RoleName>,
    values: Arc<HostVars>,
}

/// Where in the inventory a variable is set: in `[vars]`, in a group or on a host.
#[derive(Clone, Copy)]
enum Owner<'a> {
    Cluster,
    Group(&'a GroupName),
    Host(&'a Host),
}

impl Values {
    /// Computes the cluster-wide values (the role defaults, overridden by `[vars]`) and the values that each group
    /// sets.
    pub(super) fn new(inventory: &Inventory, roles: &Catalogue, diagnostics: &mut Diagnostics) -> Self {
        let check = Check { inventory, roles };
        let mut cluster: BTreeMap<VarName, Json> = roles
            .variables()
            .filter_map(|(name, variable)| Some((name.clone(), variable.default.clone()?)))
            .collect();
        for (name, value) in check.all(&inventory.vars, Owner::Cluster, diagnostics) {
            let default = cluster.remove(&name).unwrap_or_default();
            cluster.insert(name, merged(default, &value, false));
        }
        let groups = inventory
            .groups
            .iter()
            .map(|(name, group)| (name.clone(), check.all(&group.vars, Owner::Group(name), diagnostics)));
        let cluster = HostVars { shared: Arc::new(cluster), own: BTreeMap::new() };
        Self { groups: groups.collect(), cluster, last: None }
    }

    /// Resolves all variable values for a host.
    pub(super) fn of(
        &mut self,
        host: &Host,
        inventory: &Inventory,
        roles: &Catalogue,
        diagnostics: &mut Diagnostics,
    ) -> Arc<HostVars> {
        let roles_of = || host.roles.iter().map(|role| &role.value);
        if let Some(Last { vars, groups, roles: of_roles, values }) = &self.last
            && (Arc::ptr_eq(vars, &host.vars) || (vars.is_empty() && host.vars.is_empty()))
            && *groups == host.groups
            && (vars.is_empty() || of_roles.iter().eq(roles_of()))
        {
            return Arc::clone(values);
        }
        let mut values = self.cluster.clone();
        for (name, value) in host.groups.iter().filter_map(|group| self.groups.get(group)).flatten() {
            values.set(name.clone(), value, roles);
        }
        for (name, value) in (Check { inventory, roles }).all(&host.vars, Owner::Host(host), diagnostics) {
            values.set(name, &value, roles);
        }
        let values = Arc::new(values);
        self.last = Some(Last {
            vars: Arc::clone(&host.vars),
            groups: host.groups.clone(),
            roles: roles_of().cloned().collect(),
            values: Arc::clone(&values),
        });
        values
    }
}

/// Merges the value `new` over the inherited value `old`. Tables are merged key by key, and a key that `new` sets to an
/// empty string is removed. The exception is a key in a nested table (`is_inner`) that `old` does not have: such a key
/// keeps the empty string as its value.
fn merged(old: Json, new: &Json, is_inner: bool) -> Json {
    let Json::Object(entries) = new else { return new.clone() };
    let mut table = if let Json::Object(table) = old { table } else { Map::new() };
    for (key, value) in entries {
        let inherited = table.remove(key);
        if value != "" || (inherited.is_none() && is_inner) {
            table.insert(key.clone(), merged(inherited.unwrap_or_default(), value, true));
        }
    }
    Json::Object(table)
}

/// The help for an empty string that is meant to remove an inherited value, when there is no such value.
const NOTHING_INHERITED: &str = "give the key a value, or remove it: \"\" only removes a value \
     inherited from the role's default, `[vars]` or a group, and none of them sets this key";

struct Check<'a> {
    inventory: &'a Inventory,
    roles: &'a Catalogue,
}

impl Check<'_> {
    /// Validates `vars` against the roles' declarations and returns the valid values. Unknown variables and invalid
    /// values are reported.
    fn all(&self, vars: &Vars, owner: Owner<'_>, diagnostics: &mut Diagnostics) -> BTreeMap<VarName, Json> {
        let mut values = BTreeMap::new();
        for (name, value) in vars {
            let Some(variable) = self.roles.variable(name.as_str()) else {
                let names = || self.roles.variables().map(|(name, _)| name.as_str());
                let help = self.not_a_variable(name.as_str());
                let help = help.unwrap_or_else(|| suggestion(name.as_str(), "variables", names()));
                diagnostics
                    .push(Diagnostic::new(&name.place, format!("unknown variable `{name}`")).help(help));
                continue;
            };
            diagnostics.extend(self.misplaced(owner, name, variable));
            let mut value = Cow::Borrowed(value);
            if let Kind::Table(table) = &value.kind
                && variable.kind.is_table()
            {
                if table.entries.is_empty() && self.is_inherited(owner, name, None) {
                    let message = format!(
                        "an empty table for `{name}` has no effect, because it is merged with the \
                             inherited table"
                    );
                    let help =
                        format!("write `{name} = \"\"` to remove the inherited value, or remove the line");
                    diagnostics.push(Diagnostic::new(&value.place, message).help(help));
                }
                let (strayed, own): (Vec<&Entry>, Vec<&Entry>) =
                    table.entries.iter().partition(|entry| self.is_misplaced_variable(variable, entry));
                diagnostics.extend(strayed.iter().map(|entry| {
                    let message = format!(
                        "`{}` is a separate inventory variable, but is written inside the table `{name}`",
                        entry.key.value
                    );
                    let help = format!(
                        "move this key out of `{name}`: in TOML, every key after a table header belongs \
                         to that table"
                    );
                    Diagnostic::new(&entry.key.place, message).help(help)
                }));
                diagnostics.extend(self.ineffective_removals(owner, name, &own));
                if !strayed.is_empty() {
                    let entries = own.into_iter().cloned().collect();
                    let table = Table { place: table.place.clone(), entries };
                    value = Cow::Owned(Value { place: value.place.clone(), kind: Kind::Table(table) });
                }
            }
            if !matches!(owner, Owner::Cluster) && variable.is_removed_by(&value) {
                if !self.is_inherited(owner, name, None) {
                    let message = format!(
                        "`{name}` is set to \"\", which removes an inherited value, but no value is \
                         inherited"
                    );
                    diagnostics.push(Diagnostic::new(&value.place, message).help(NOTHING_INHERITED));
                }
                values.insert(name.value.clone(), Json::Null);
                continue;
            }
            let checked = variable.check(name.as_str(), &value);
            let is_shared = match owner {
                Owner::Cluster => checked.is_err(),
                Owner::Group(_) => true,
                Owner::Host(_) => false,
            };
            if let Kind::String(text) = &value.kind
                && is_shared
                && Pattern::parse(text).is_ok_and(|pattern| !pattern.is_plain())
            {
                diagnostics.push(only_for_hosts(name.as_str(), &value.place));
                continue;
            }
            match checked {
                Ok(value) => {
                    values.insert(name.value.clone(), value);
                }
                Err(found) => diagnostics.extend(found),
            }
        }
        values
    }

    /// Whether `entry`, a key in the table of `variable`, is really a separate variable that was written below the
    /// wrong TOML header. This is assumed if a variable with the entry's name exists and accepts the entry's value. It
    /// is never assumed if the program has a setting with that name.
    fn is_misplaced_variable(&self, variable: &Variable, entry: &Entry) -> bool {
        let strayed = self.roles.variable(&entry.key);
        variable.accepts.kind(&entry.key).is_none()
            && strayed.is_some_and(|strayed| strayed.check(&entry.key, &entry.value).is_ok())
    }

    /// Reports table entries that are set to an empty string although there is no inherited key to remove. A misspelt
    /// key would otherwise go unnoticed.
    fn ineffective_removals(
        &self,
        owner: Owner<'_>,
        name: &Spanned<VarName>,
        entries: &[&Entry],
    ) -> Vec<Diagnostic> {
        let is_idle = |entry: &&&Entry| {
            entry.value.is_empty_text()
                && !entry.key.starts_with('?')
                && !self.inventory.removals.contains(&entry.value.place)
                && !self.is_inherited(owner, name, Some(entry.key.as_str()))
        };
        let diagnostic = |entry: &&Entry| {
            let message = format!(
                "key `{}` in `{name}` is set to \"\", which removes an inherited value, but no value is \
                 inherited",
                entry.key.value
            );
            Diagnostic::new(&entry.value.place, message).help(NOTHING_INHERITED)
        };
        entries.iter().filter(is_idle).map(diagnostic).collect()
    }

    /// Whether the group or host `owner` can inherit a value for the variable `name`. If `key` is given, the question
    /// is about that key in the variable's table.
    fn is_inherited(&self, owner: Owner<'_>, name: &Spanned<VarName>, key: Option<&str>) -> bool {
        let has = |vars: &Vars| match (vars.get(name).map(|value| &value.kind), key) {
            (Some(Kind::Table(table)), Some(key)) => {
                table.get(key).is_some_and(|entry| !entry.value.is_empty_text())
            }
            (value, key) => value.is_some() && key.is_none(),
        };
        let is_above = |(group, _): &(&GroupName, _)| match owner {
            Owner::Cluster => false,
            Owner::Group(own) => own != *group,
            Owner::Host(host) => host.groups.contains(group),
        };
        let default = || self.roles.variable(name.as_str())?.default.as_ref()?.get(key?);
        !matches!(owner, Owner::Cluster) && has(&self.inventory.vars)
            || self.inventory.groups.iter().filter(is_above).any(|(_, group)| has(&group.vars))
            || default().is_some()
    }

    /// Returns specific help for an unknown variable if its name is recognized as something else. Three kinds of names
    /// are recognized: keys of other inventory tables, names from other tools, and program settings that a role
    /// configures in another way. For example, the variable `web_port` may set the option `--port`.
    fn not_a_variable(&self, name: &str) -> Option<String> {
        if let Some(here) = self.roles.iter().find_map(|role| role.other_names.get(name)) {
            return Some(match here.parse::<VarName>() {
                Ok(variable) => format!("use `{variable}` instead"),
                Err(_) => format!("the equivalent in this tool is {here}"),
            });
        }
        if let Some(help) = belongs_to::<InventoryFile>(name) {
            return Some(help);
        }
        let (component, setting) = name.split_once('_').unwrap_or(("", name));
        let can_be_external =
            self.roles.get(component).and_then(|role| role.ensemble.as_ref()?.external).is_some();
        if can_be_external && ["endpoints", "hosts", "servers"].contains(&setting) {
            return Some(format!(
                "remove this variable, and declare the external service in `[external.{component}]`"
            ));
        }
        let of_component =
            |of: &VarName| of.as_str().split('_').next() == Some(component) || component.is_empty();
        let mut roles = self.roles.variables().filter(|(of, _)| of_component(of));
        let of_program = |names: &'_ BTreeMap<String, String>| {
            names
                .iter()
                .find(|(known, _)| known.replace('-', "_") == setting)
                .map(|(_, instead)| instead.clone())
        };
        if let Some(instead) = roles.find_map(|(_, variable)| of_program(&variable.given)) {
            return instead
                .parse::<VarName>()
                .is_err()
                .then(|| format!("remove this variable: the setting is {instead}"));
        }
        // The name may be a program setting that belongs in that program's settings table.
        self.roles.variables().filter(|(_, variable)| variable.kind.is_table()).find_map(
            |(table, variable)| {
                let known = variable.accepts.names.values().flatten().find(|known| {
                    let known = known.replace('-', "_");
                    let before = name.strip_suffix(&known).and_then(|before| before.strip_suffix('_'));
                    before.is_some_and(|before| table.as_str().starts_with(before))
                })?;
                Some(match variable.given.get(known.as_str()) {
                    Some(instead) if instead.parse::<VarName>().is_ok() => format!("use `{instead}` instead"),
                    Some(instead) => format!("remove this variable: the setting is {instead}"),
                    None => format!("move this setting into a table: `{table} = {{ {known} = … }}`"),
                })
            },
        )
    }

    /// The error if this group or host may not set the variable; `None` if it may.
    fn misplaced(
        &self,
        owner: Owner<'_>,
        name: &Spanned<VarName>,
        variable: &Variable,
    ) -> Option<Diagnostic> {
        let (what, without) = match owner {
            Owner::Cluster => return None,
            Owner::Group(_) => (
                "no host in this group has",
                "remove the variable, or set it in a group whose hosts have that role",
            ),
            Owner::Host(_) => {
                ("this host does not have", "remove the variable, or set it on hosts that have that role")
            }
        };
        if variable.scope == Scope::Cluster {
            let message = format!("`{name}` must have the same value on all hosts");
            return Some(Diagnostic::new(&name.place, message).help("set it under `[vars]`"));
        }
        let concerned = match owner {
            Owner::Host(host) => self.has(host, &variable.role),
            Owner::Group(group) => {
                let hosts = self.inventory.hosts.iter();
                let mut members = hosts.filter(|host| host.groups.contains(group)).peekable();
                // A group may have no hosts yet.
                members.peek().is_none() || members.any(|host| self.has(host, &variable.role))
            }
            Owner::Cluster => true,
        };
        let message = || format!("`{name}` belongs to the role `{}`, which {what}", variable.role);
        (!concerned).then(|| Diagnostic::new(&name.place, message()).help(without))
    }

    /// Whether the host has the role, or might have it. The answer is also true if the host's role list may have been
    /// dropped as invalid. It is true as well if the list contains an unknown role, because that role could include any
    /// other.
    fn has(&self, host: &Host, role: &RoleName) -> bool {
        if host.roles.is_empty() && self.inventory.incomplete {
            return true;
        }
        let is_it = |name: &RoleName| name == role || service_of(name) == role.as_str();
        let has = |asked: &RoleName| {
            self.roles.with_included(asked, &host.containerizers).iter().any(|brought| is_it(&brought.name))
        };
        host.roles.iter().any(|asked| has(&asked.value) || self.roles.get(asked.as_str()).is_none())
    }
}
