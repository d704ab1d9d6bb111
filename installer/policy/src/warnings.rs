//! Finds rules that are valid but do not do what they appear to do.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::Ipv4Net;

use super::declared::Declared;
use super::group::{Group, Kind, Tag};
use super::profile::Direction;
use super::rule::{Ports, Protocol, Rule, Side};
use model::diagnostic::{Diagnostic, Diagnostics, Place, Spanned, closest};

/// The warnings about a network policy, in the order in which the rules appear in the inventory file.
pub fn warnings(declared: &Declared) -> Diagnostics {
    let mut kinds_by_tag: BTreeMap<&Tag, BTreeSet<Kind>> = BTreeMap::new();
    for (group, profile) in &declared.policy.profiles {
        for tag in &profile.tags {
            kinds_by_tag.entry(tag).or_default().insert(group.kind());
        }
    }
    let mut found = Diagnostics::new();
    for ((group, direction), list) in &declared.lists {
        let review = Review { declared, kinds_by_tag: &kinds_by_tag, group, direction: *direction };
        for (index, (text, rules)) in list.rules.iter().enumerate() {
            found.extend(
                review
                    .of_rule(&text.place, rules)
                    .or_else(|| shadowed(&text.place, rules, &list.rules[..index], declared.site.pool)),
            );
        }
    }
    found.sorted()
}

fn never(place: &Place, why: &str, help: impl Into<String>) -> Diagnostic {
    Diagnostic::new(place, format!("this rule can never match: {why}")).help(help)
}

/// The context for checking one rule list.
struct Review<'a> {
    declared: &'a Declared,
    /// For each tag, the kinds (netgroup or Docker network) of the declared groups that carry it.
    kinds_by_tag: &'a BTreeMap<&'a Tag, BTreeSet<Kind>>,
    group: &'a Group,
    direction: Direction,
}

impl Review<'_> {
    /// Checks one inventory rule in isolation. `rules` are the Calico rules that it expands to, which differ only in
    /// host addresses.
    fn of_rule(&self, place: &Place, rules: &[Rule]) -> Option<Diagnostic> {
        let Some(rule) = rules.first() else {
            return Some(never(
                place,
                "its `hosts` selector matches no host",
                "assign that role or group to a host, or remove the rule",
            ));
        };
        icmpv6(place, rule)
            .or_else(|| rule.tags().find_map(|tag| self.unknown_tag(place, tag)))
            .or_else(|| self.sides(place, rule))
            .or_else(|| self.tunnel(place, rule))
    }

    fn unknown_tag(&self, place: &Place, tag: &Tag) -> Option<Diagnostic> {
        let Declared { policy, site, other_profiles, .. } = self.declared;
        let is_of_host =
            tag.host().is_some_and(|name| site.hosts.values().any(|host| host.name.as_str() == name));
        if is_of_host || self.kinds_by_tag.contains_key(tag) || other_profiles.contains(tag) {
            return None;
        }
        let similar = |name: &str| {
            let meant = closest(name, policy.profiles.keys().map(Group::name))?;
            policy
                .profiles
                .keys()
                .find(|group| group.name() == meant)
                .map(|group| format!("did you mean `{group}`?"))
        };
        match tag {
            Tag::Group(group) if group.is_public() => None,
            // A netgroup works even if the inventory does not declare it, so warn only if the name looks like a typo.
            Tag::Group(group) => {
                let help = format!("{} Otherwise add `{}`", similar(group.name())?, group.header());
                Some(
                    Diagnostic::new(
                        place,
                        format!("this rule refers to the {group}, which is not declared in the inventory"),
                    )
                    .help(help),
                )
            }
            Tag::Plain(name) => {
                let help = similar(name).unwrap_or_else(|| {
                    "declare a network with that name, or add the tag to a group's `tags`".to_owned()
                });
                Some(
                    Diagnostic::new(
                        place,
                        format!("this rule can never match a declared group: no group has the tag `{name}`"),
                    )
                    .help(help),
                )
            }
        }
    }

    /// Warns about `from` and `to` conditions that no packet in this direction can meet.
    fn sides(&self, place: &Place, rule: &Rule) -> Option<Diagnostic> {
        let Self { group, direction, .. } = self;
        let (own, keyword, other) = match direction {
            Direction::Inbound => (&rule.to, "to", "from"),
            Direction::Outbound => (&rule.from, "from", "to"),
        };
        let pool = self.declared.site.pool;
        let is_outside =
            |side: &Side| side.ipv4().is_some_and(|cidr| !pool.contains(&cidr) && !cidr.contains(&pool));
        if is_outside(own) || own.tag.as_ref().is_some_and(|tag| !self.may_have(tag)) {
            let why = format!(
                "{direction} rules apply only to packets {keyword} a task in the {group}, and the rule's \
                 `{keyword}` condition excludes those tasks"
            );
            return Some(never(place, &why, format!("specify the peer after `{other}`")));
        }
        if rule.sides().into_iter().any(|side| side.tag.is_some() && is_outside(side)) {
            let why = format!(
                "it requires both a task group and an address outside the IP pool {pool}, but tasks only \
                 have addresses in that pool"
            );
            return Some(never(place, &why, "write one rule for the group, and one for the addresses"));
        }
        let has_no_port = rule.sides().into_iter().any(|side| side.ports == [Ports::one(0)]);
        has_no_port.then(|| never(place, "no connection uses port 0", "to match all ports, omit `ports`"))
    }

    /// Whether a task in this group can have `tag`. A task in a netgroup may also get the tag from another netgroup
    /// that it belongs to.
    fn may_have(&self, tag: &Tag) -> bool {
        match self.group.kind() {
            Kind::Network => self.declared.policy.profile(self.group).tags.contains(tag),
            Kind::Netgroup => self.kinds_by_tag.get(tag).is_none_or(|kinds| kinds.contains(&Kind::Netgroup)),
        }
    }

    fn tunnel(&self, place: &Place, rule: &Rule) -> Option<Diagnostic> {
        let site = &self.declared.site;
        let is_of_hosts =
            |cidr: Ipv4Net| [cidr.network(), cidr.broadcast()].iter().all(|end| site.hosts.contains_key(end));
        let why =
            "with IP-in-IP, a host sends packets from its tunnel address, not from the address in this rule";
        let help = "use `cidr` with the address that `ip address show tunl0` prints on that host";
        (site.has_tunnel && rule.from.ipv4().is_some_and(is_of_hosts)).then(|| never(place, why, help))
    }
}

fn icmpv6(place: &Place, rule: &Rule) -> Option<Diagnostic> {
    (rule.protocol == Some(Protocol::Icmpv6))
        .then(|| never(place, "tasks have only IPv4 addresses", "use `icmp`, or remove the rule"))
}

/// Returns a warning if a rule can never apply, because the `earlier` rules already match every packet that it would
/// match.
fn shadowed(
    place: &Place,
    rules: &[Rule],
    earlier: &[(Spanned<String>, Vec<Rule>)],
    pool: Ipv4Net,
) -> Option<Diagnostic> {
    let mut first = None;
    for rule in rules {
        let (own, mut decided) = (rule.to.matched_ports(), Vec::new());
        for (text, others) in earlier {
            let ports = others
                .iter()
                .filter(|other| includes(other, rule, pool))
                .flat_map(|other| other.to.matched_ports());
            decided.extend(ports.copied().filter(|range| own.iter().any(|ports| ports.overlaps(*range))));
            first = first.or((!decided.is_empty()).then_some(&text.place));
        }
        if !own.iter().all(|ports| ports.is_within(&decided)) {
            return None;
        }
    }
    let warning = never(
        place,
        "earlier rules already match every packet that it would match",
        "move the rule up, or remove it: the first matching rule applies",
    );
    Some(warning.also(first?, "this earlier rule matches first"))
}

/// Whether `wide` matches every packet that `narrow` matches, ignoring the destination port. Only tasks have tags, so a
/// tag condition implies an address in the tasks' IP `pool`.
fn includes(wide: &Rule, narrow: &Rule, pool: Ipv4Net) -> bool {
    fn is_implied<T: PartialEq>(wide: &Option<T>, narrow: &Option<T>) -> bool {
        wide.is_none() || wide == narrow
    }
    let includes_party = |wide: &Side, narrow: &Side| {
        let addresses = narrow.ipv4().or(narrow.tag.as_ref().map(|_| pool)).unwrap_or_default();
        is_implied(&wide.tag, &narrow.tag) && wide.ipv4().is_none_or(|cidr| cidr.contains(&addresses))
    };
    is_implied(&wide.protocol, &narrow.protocol)
        && includes_party(&wide.from, &narrow.from)
        && includes_party(&wide.to, &narrow.to)
        && is_implied(&wide.icmp_type, &narrow.icmp_type)
        && is_implied(&wide.icmp_code, &narrow.icmp_code)
        && narrow.from.matched_ports().iter().all(|ports| ports.is_within(wide.from.matched_ports()))
}
