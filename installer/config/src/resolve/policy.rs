//! Resolves an inventory's network policy: parses the rules, checks the groups that they refer to, and replaces hosts
//! with addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;

use ipnet::{IpNet, Ipv4Net};
use serde_json::Value as Json;

use super::{Cluster, ClusterHost};
use crate::inventory::{Inventory, PolicyTable, Selector, SelectorError};
use crate::roles::RolePolicy;
use model::HostName;
use model::diagnostic::{self, Diagnostic, Diagnostics, Explain as _, Place, Spanned, closest};
use policy::{
    Applied, Declared, DeclaredList, Direction, Group, Kind, MOST_GROUPS, MOST_RULES, NameError, Profile,
    Rule, Side, Site, SiteHost, Tag, WrittenRule,
};

/// The number of errors after which "did you mean" suggestions are omitted. Each suggestion is costly, because it
/// compares the name with every netgroup and network.
const SUGGESTED: usize = 100;

/// Builds the network policy from the inventory's `[netgroups]` and `[networks]`. Invalid parts are reported and left
/// out.
pub(super) fn resolve(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) -> Declared {
    let role = cluster.roles.iter().find_map(|role| role.policy.as_ref());
    let mut declared = role.map(|role| without_rules(cluster, role)).unwrap_or_default();
    if let Some(role) = role {
        point_to_tables(role, inventory, diagnostics);
    }
    let mut tables = Vec::new();
    for (kind, of_kind) in [(Kind::Netgroup, &inventory.netgroups), (Kind::Network, &inventory.networks)] {
        for (name, table) in of_kind {
            diagnostics.extend(unsupported(kind, &name.place, role, &declared, inventory));
            let group =
                Group::new(kind, name).map_err(|error| diagnostics.push(bad_name(&name.place, error)));
            tables.push((group.ok(), &name.place, table));
        }
    }
    if let Some((_, place, _)) = tables.get(MOST_GROUPS) {
        let message = format!("the inventory has more than {MOST_GROUPS} netgroups and networks");
        diagnostics.push(
            Diagnostic::new(place, message).help("merge netgroups or networks that have the same rules"),
        );
        return declared;
    }
    let groups = tables.iter().filter_map(|(group, ..)| group.clone()).collect();
    let mut resolver =
        Resolver { cluster, inventory, groups, selected: BTreeMap::new(), count: 0, diagnostics };
    for (group, _, table) in tables {
        resolver.table(group, table, &mut declared);
    }
    declared
}

/// Recomputes the cluster's network policy after the hosts have been reordered, because the host order determines which
/// host applies the policy.
pub(super) fn in_order(cluster: &Cluster) -> Declared {
    let role = cluster.roles.iter().find_map(|role| role.policy.as_ref());
    let Declared { host, site, .. } = role.map(|role| without_rules(cluster, role)).unwrap_or_default();
    Declared { host, site, ..Declared::clone(&cluster.policy) }
}

impl Cluster {
    /// Returns a copy of the cluster in which `host` applies the network policy. `inherited` lists the netgroups and
    /// networks that other hosts applied in earlier runs; `host` becomes responsible for them.
    pub fn with_policy_host(&self, host: HostName, inherited: Applied) -> Self {
        let policy = Declared { host: Some(host), inherited, ..Declared::clone(&self.policy) };
        Self { policy: policy.into(), ..self.clone() }
    }

    /// The role that a host must have to apply the network policy.
    pub fn role_of_policy(&self) -> Option<&model::RoleName> {
        let role = self.roles.iter().find_map(|role| role.policy.as_ref())?;
        let plugins = [Kind::Network, Kind::Netgroup].map(|kind| role.plugin(kind).role.as_str());
        Some(&self.roles.get(plugins.into_iter().find(|plugin| self.has(plugin))?)?.name)
    }
}

/// Builds the parts of the network policy that do not come from rules, but from the hosts and their variables. An
/// example is the IP pool.
fn without_rules(cluster: &Cluster, role: &RolePolicy) -> Declared {
    let first = |kind| cluster.with_role(role.plugin(kind).role.as_str()).next();
    let Some(host) = cluster.role_of_policy().and_then(|role| cluster.with_role(role.as_str()).next()) else {
        return Declared::default();
    };
    let site_host = |host: &ClusterHost| {
        let agent_port =
            host.port(role.agent_port.as_str()).filter(|_| host.has(role.netgroups.role.as_str()));
        Some((ipv4(host.interface())?, SiteHost { name: host.name.clone(), agent_port }))
    };
    let site = Site {
        pool: host.vars.get(&role.pool).and_then(|pool| pool.as_str()?.parse().ok()).unwrap_or_default(),
        has_tunnel: host.vars.get(&role.tunnel).and_then(Json::as_bool).unwrap_or_default(),
        hosts: cluster.hosts.iter().filter_map(site_host).collect(),
    };
    let other_profiles = host.vars.get(&role.other_profiles).and_then(Json::as_array).into_iter().flatten();
    Declared {
        site,
        kinds: Kind::ALL.into_iter().filter(|kind| first(*kind).is_some()).collect(),
        other_profiles: other_profiles.filter_map(|name| Tag::new(name.as_str()?).ok()).collect(),
        host: Some(host.name.clone()),
        ..Declared::default()
    }
}

/// Improves the help for one mistake: writing policy rules into the variable that `role.other_profiles` names. That
/// variable accepts only Calico profile names. The help of the resulting errors is replaced with a pointer to
/// `[netgroups]` and `[networks]`.
fn point_to_tables(role: &RolePolicy, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    let written = inventory.vars.iter().find(|(name, _)| name.value == role.other_profiles);
    let Some(diagnostic::Kind::List(items)) = written.map(|(_, value)| &value.kind) else { return };
    let tables = items.iter().filter(|item| matches!(item.kind, diagnostic::Kind::Table(_)));
    let help = "list only Calico profile names here; write policy rules in `[netgroups.NAME]` or \
         `[networks.NAME]`, as `inbound = [\"allow …\"]`";
    for diagnostic in std::mem::take(diagnostics) {
        let is_of_table = tables.clone().any(|table| table.place == diagnostic.place);
        diagnostics.push(if is_of_table { diagnostic.help(help) } else { diagnostic });
    }
}

fn ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

/// The error for a `[netgroups]` or `[networks]` table that the cluster cannot apply, for example because no agent has
/// the required containerizer.
fn unsupported(
    kind: Kind,
    place: &Place,
    role: Option<&RolePolicy>,
    declared: &Declared,
    inventory: &Inventory,
) -> Option<Diagnostic> {
    let Some(role) = role else {
        let help =
            "a local copy of a built-in role is missing the `[policy]` table: update or delete the copy";
        return Some(Diagnostic::new(place, "no role applies a network policy").help(help));
    };
    let containerizer = &role.plugin(kind).containerizer;
    // The inventory may have agents with this containerizer that were dropped because of another error. Do not report
    // the containerizer as missing then.
    let may_have_it =
        inventory.incomplete && inventory.containerizers_at.iter().any(|named| named.value == *containerizer);
    (!declared.kinds.contains(&kind) && !may_have_it).then(|| {
        Diagnostic::new(
            place,
            format!("{kind}s need the containerizer `{containerizer}`, which no agent has"),
        )
        .help(format!("add \"{containerizer}\" to the agents' `containerizers`, or remove the table"))
    })
}

fn bad_name(place: &Place, error: NameError) -> Diagnostic {
    Diagnostic::new(place, error.to_string()).help(error.help)
}

struct Resolver<'a> {
    cluster: &'a Cluster,
    inventory: &'a Inventory,
    /// The netgroups and networks that the inventory defines.
    groups: BTreeSet<Group>,
    /// A cache of the addresses that each host selector resolves to.
    selected: BTreeMap<String, Result<Vec<Ipv4Net>, SelectorError>>,
    /// The number of policy rules produced so far, which must not exceed `MOST_RULES`.
    count: usize,
    diagnostics: &'a mut Diagnostics,
}

impl Resolver<'_> {
    /// Adds one `[netgroups.NAME]` or `[networks.NAME]` table to the policy. `group` is `None` if the name is invalid;
    /// the table is then checked for errors but not added.
    fn table(&mut self, group: Option<Group>, table: &PolicyTable, declared: &mut Declared) {
        let kind = group.as_ref().map_or(Kind::Netgroup, Group::kind);
        let mut profile = group.as_ref().map(Profile::initial).unwrap_or_default();
        for name in &table.tags {
            let tag = Tag::new(name).map_err(|error| self.diagnostics.push(bad_name(&name.place, error)));
            profile.tags.extend(tag.map(|tag| self.meaning(tag, kind)));
        }
        for (direction, texts) in
            [(Direction::Inbound, &table.inbound), (Direction::Outbound, &table.outbound)]
        {
            let Some(texts) = texts else { continue };
            let rules: Vec<_> =
                texts.iter().map(|text| (collapse_whitespace(text), self.rule(text, kind))).collect();
            *profile.rules_mut(direction) = rules.iter().flat_map(|(_, rules)| rules).cloned().collect();
            let list = DeclaredList { place: texts.place.clone(), rules };
            declared.lists.extend(group.clone().map(|group| ((group, direction), list)));
        }
        declared.policy.profiles.extend(group.map(|group| (group, profile)));
    }

    /// Resolves a tag in a policy table. `kind` tells whether the table defines a netgroup or a network. In a network's
    /// table, a tag that equals the name of a network refers to that network, as it does in calicoctl
    /// (`NetworkMappedProfile`).
    fn meaning(&self, tag: Tag, kind: Kind) -> Tag {
        let network =
            tag.name().filter(|_| kind == Kind::Network).and_then(|name| Group::new(kind, &name).ok());
        network.filter(|network| self.groups.contains(network)).map_or(tag, Tag::Group)
    }

    /// Parses one policy rule from the inventory. A rule that selects hosts expands to several rules, one for each CIDR
    /// block of those hosts.
    fn rule(&mut self, text: &Spanned<String>, kind: Kind) -> Vec<Rule> {
        let place = |span: Range<usize>| text.place.part_of_string(text, span);
        let (WrittenRule { rule, groups, hosts }, errors) = WrittenRule::parse(text);
        self.diagnostics.extend(
            errors
                .into_iter()
                .map(|error| Diagnostic::new(&place(error.span), error.message).help(error.help)),
        );
        // This is no syntax error, because stored policies may have such a rule.
        if let Some(cidr) = rule.ipv6() {
            let message = format!(
                "this rule would match every IPv4 address: Felix ignores `cidr {cidr}` for IPv4 packets"
            );
            let help = "remove the rule: tasks have only IPv4 addresses";
            self.diagnostics.extend([Diagnostic::new(&text.place, message).help(help)]);
        }
        for (group, span) in &groups {
            self.check_group(group, &place(span.clone()));
        }
        let is_named = |tag: &Tag| groups.iter().any(|(group, _)| tag.group() == Some(group));
        let rule = rule.with_tags(|tag| if is_named(&tag) { tag } else { self.meaning(tag, kind) });
        let [of_sender, of_receiver] = hosts;
        let [senders, receivers] =
            [(&rule.from, of_sender), (&rule.to, of_receiver)].map(|(side, hosts)| match hosts {
                Some((selector, span)) => self.with_hosts(side, selector, &place(span)),
                None => vec![side.clone()],
            });
        if !self.has_room(senders.len() * receivers.len(), &text.place) {
            return Vec::new();
        }
        let pairs =
            senders.iter().flat_map(|from| receivers.iter().map(move |to| (from.clone(), to.clone())));
        pairs.map(|(from, to)| Rule { from, to, ..rule }).collect()
    }

    fn check_group(&mut self, group: &Group, place: &Place) {
        if group.is_public() || self.groups.contains(group) {
            return;
        }
        let names = self.groups.iter().map(Group::name).filter(|_| self.diagnostics.len() < SUGGESTED);
        let similar = closest(group.name(), names);
        let meant = self
            .groups
            .iter()
            .filter(|other| Some(other.name()) == similar)
            .max_by_key(|other| other.kind() == group.kind());
        let help = match meant {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("correct the name, or add the table `{}`, which may be empty", group.header()),
        };
        self.diagnostics
            .push(Diagnostic::new(place, format!("unknown {} `{}`", group.kind(), group.name())).help(help));
    }

    /// Expands the source or destination of a rule into one copy per CIDR block of the hosts that `selector` matches.
    fn with_hosts(&mut self, side: &Side, selector: String, place: &Place) -> Vec<Side> {
        let Self { cluster, inventory, .. } = *self;
        match self
            .selected
            .entry(selector)
            .or_insert_with_key(|selector| addresses(selector, cluster, inventory))
        {
            Ok(blocks) => {
                blocks.iter().map(|block| Side { cidr: Some(IpNet::V4(*block)), ..side.clone() }).collect()
            }
            Err(error) => {
                self.diagnostics.push(Diagnostic::explained(place, error.explanation()));
                Vec::new()
            }
        }
    }

    /// Adds `more` to the count of policy rules, and returns whether the count is still within `MOST_RULES`. Only the
    /// call that first exceeds the limit reports an error.
    fn has_room(&mut self, more: usize, place: &Place) -> bool {
        let had_room = self.count <= MOST_RULES;
        self.count += more;
        if had_room && self.count > MOST_RULES {
            let help = "merge rules by using port lists, `tags` or `cidr`; a rule that uses `hosts` counts once \
                 for each block of adjacent host addresses";
            self.diagnostics.push(
                Diagnostic::new(place, format!("the policy has more than {MOST_RULES} rules")).help(help),
            );
        }
        self.count <= MOST_RULES
    }
}

/// The smallest set of CIDRs that covers exactly the addresses of the selected hosts.
fn addresses(
    selector: &str,
    cluster: &Cluster,
    inventory: &Inventory,
) -> Result<Vec<Ipv4Net>, SelectorError> {
    let is_defined = |name: &str| cluster.roles.get(name).is_some() || inventory.groups.contains_key(name);
    // Allow a selector for a role or group that exists but has no hosts, because hosts may be added later.
    let names = selector.parse::<Selector>()?.select_any(cluster.candidates(), is_defined)?;
    let hosts = names.iter().filter_map(|name| cluster.host(name.as_str()));
    let all = hosts.flat_map(|host| [host.address, host.interface()]).filter_map(ipv4).map(Ipv4Net::from);
    Ok(Ipv4Net::aggregate(&all.collect()))
}

fn collapse_whitespace(text: &Spanned<String>) -> Spanned<String> {
    Spanned::new(text.split_whitespace().collect::<Vec<_>>().join(" "), text.place.clone())
}
