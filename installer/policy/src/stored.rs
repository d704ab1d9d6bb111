//! The policy of a running cluster, and the JSON in which Calico stores rules (`pycalico/datastore_datatypes.py`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::group::{Group, Kind, Tag};
use super::profile::{Direction, Policy, Profile};
use super::rule::{Action, Ports, Protocol, Rule, Side};
use super::syntax::{cidr, port_range};
use super::{MOST_GROUPS, MOST_RULES};
use model::diagnostic::{Explanation, beginning};

/// The factor by which a running cluster may exceed the inventory's limits on groups and rules. The margin allows for
/// profiles that were created manually.
const HEADROOM: usize = 5;

/// The policy of a running cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stored {
    /// The profiles of all netgroups and networks, without the parts that an inventory cannot express. Those parts are
    /// in `foreign`.
    pub policy: Policy,
    /// The parts of profiles that an inventory cannot express, such as rules with selectors.
    pub(super) foreign: BTreeMap<Group, Vec<String>>,
    /// The cluster's Docker networks, by network ID.
    pub(super) networks: BTreeMap<String, Group>,
    /// The names of networks that cannot be managed, each with the reason.
    pub(super) unusable: BTreeMap<String, String>,
    /// The names of the Calico profiles that belong to no task group, and that are not per-host profiles either.
    pub(super) others: Vec<String>,
    /// The tasks in each group. Empty unless the policy was read with its tasks.
    pub(super) tasks: BTreeMap<Group, Vec<String>>,
}

/// The output of the Python program that reads the policy on a host.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Output {
    Error(String),
    Policy {
        profiles: BTreeMap<String, Keys>,
        networks: BTreeMap<String, String>,
        unusable: BTreeMap<String, String>,
    },
}

/// The raw values of a profile's etcd keys, and its tasks.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Keys {
    rules: String,
    tags: String,
    tasks: Vec<String>,
}

#[derive(Deserialize)]
struct Lists {
    inbound_rules: Vec<Value>,
    outbound_rules: Vec<Value>,
}

impl Stored {
    /// Parses the output of a read request to the [`Program`](super::Program).
    ///
    /// # Errors
    /// The reason why the policy could not be read.
    pub fn parse(text: &str) -> Result<Self, Explanation> {
        // Bound the size before parsing by counting JSON objects: one for each rule, and two for each profile.
        if text.matches('{').count() > HEADROOM * (MOST_RULES + 2 * MOST_GROUPS) {
            return Err(format!("the cluster has more than {} rules", HEADROOM * MOST_RULES).into());
        }
        let (mut profiles, names, unusable) = match serde_json::from_str(text) {
            Ok(Output::Policy { profiles, networks, unusable }) => (profiles, networks, unusable),
            Ok(Output::Error(cause)) => return Err(beginning(cause).into()),
            Err(_) => {
                return Err(beginning(format!("unexpected response from the host: `{}`", text.trim())).into());
            }
        };
        let network =
            |(id, name): (&String, &String)| Some((id.clone(), Group::new(Kind::Network, name).ok()?));
        let mut stored =
            Self { networks: names.iter().filter_map(network).collect(), unusable, ..Self::default() };
        // A Docker network still exists if its Calico profile was removed, so give it an empty profile.
        for id in stored.networks.keys() {
            profiles.entry(id.clone()).or_default();
        }
        for (id, keys) in profiles {
            match Tag::new(&id).map(|tag| stored.resolve(tag)) {
                Ok(Tag::Group(group)) => stored.add(group, keys),
                Ok(tag) if tag.host().is_some() => {}
                _ => stored.others.push(names.get(&id).cloned().unwrap_or(id)),
            }
        }
        Ok(stored)
    }

    /// Replaces a network ID with that network's group tag. Other tags are returned unchanged.
    pub(super) fn resolve(&self, tag: Tag) -> Tag {
        let Tag::Plain(id) = &tag else { return tag };
        self.networks.get(&**id).cloned().map_or(tag, Tag::Group)
    }

    fn add(&mut self, group: Group, keys: Keys) {
        let (mut profile, mut foreign) = (Profile::default(), Vec::new());
        let names = serde_json::from_str::<Vec<String>>(&keys.tags).ok();
        match names.and_then(|names| names.iter().map(|name| Tag::new(name).ok()).collect()) {
            Some(tags) => profile.tags = tags,
            None => foreign.push(beginning(format!("missing or invalid tags {}", keys.tags))),
        }
        let lists =
            serde_json::from_str(&keys.rules).map(|lists: Lists| [lists.inbound_rules, lists.outbound_rules]);
        foreign.extend(lists.is_err().then(|| beginning(format!("missing or invalid rules {}", keys.rules))));
        for (direction, values) in Direction::ALL.into_iter().zip(lists.unwrap_or_default()) {
            for value in values {
                match StoredRule::deserialize(&value).ok().and_then(StoredRule::into_rule) {
                    Some(rule) => profile.rules_mut(direction).push(rule),
                    None => foreign.push(beginning(format!("{direction} {value}"))),
                }
            }
        }
        self.foreign.extend((!foreign.is_empty()).then(|| (group.clone(), foreign)));
        self.tasks.extend((!keys.tasks.is_empty()).then(|| (group.clone(), keys.tasks)));
        let profile = profile.with_tags(|tag| self.resolve(tag));
        self.policy.profiles.insert(group, profile);
    }
}

/// Returns the group's profile name for the Python program on the host. For a Docker network this is the placeholder
/// `network NAME`, which the program replaces with the network's ID.
pub(super) fn profile_name(group: &Group) -> String {
    group.profile_name().unwrap_or_else(|| group.to_string())
}

/// Returns the tag's name for the Python program on the host. For a Docker network this is the placeholder
/// `network NAME`, which the program replaces with the network's ID.
pub(super) fn tag_name(tag: &Tag) -> String {
    tag.name().unwrap_or_else(|| tag.to_string())
}

/// A rule as stored in etcd. Unset keys are omitted, because calicoctl fails on null values.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct StoredRule {
    action: Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    protocol: Option<Protocol>,
    #[serde(skip_serializing_if = "Option::is_none")]
    icmp_type: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    icmp_code: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    src_tag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    src_net: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    src_ports: Vec<StoredPorts>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dst_tag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dst_net: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dst_ports: Vec<StoredPorts>,
}

/// Felix accepts a number, or a string `first:last` that spans at least two ports (`validate_rule_port` in
/// calico/common.py).
#[derive(PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum StoredPorts {
    One(u16),
    Range(String),
}

impl StoredPorts {
    fn new(ports: &Ports) -> Self {
        if ports.first == ports.last { Self::One(ports.first) } else { Self::Range(ports.to_string()) }
    }

    fn ports(&self) -> Option<Ports> {
        match self {
            Self::One(port) => Some(Ports::one(*port)),
            Self::Range(text) => port_range(text).filter(|ports| Self::new(ports) == *self),
        }
    }
}

impl StoredRule {
    pub(super) fn new(rule: &Rule) -> Self {
        let Rule { action, protocol, icmp_type, icmp_code, .. } = *rule;
        let [src_tag, dst_tag] = rule.sides().map(|side| side.tag.as_ref().map(tag_name));
        let [src_net, dst_net] = rule.sides().map(|side| side.cidr.map(|cidr| cidr.to_string()));
        let [src_ports, dst_ports] =
            rule.sides().map(|side| side.ports.iter().map(StoredPorts::new).collect());
        Self {
            action,
            protocol,
            icmp_type,
            icmp_code,
            src_tag,
            src_net,
            src_ports,
            dst_tag,
            dst_net,
            dst_ports,
        }
    }

    /// Converts the stored rule to a [`Rule`]. Returns `None` if the inventory's rule syntax cannot express it.
    fn into_rule(self) -> Option<Rule> {
        let side = |tag: Option<String>, net: Option<String>, ports: &[StoredPorts]| {
            let cidr = match net {
                Some(net) => Some(cidr(&net)?),
                None => None,
            };
            let tag = tag.as_deref().map(Tag::new).transpose().ok()?;
            Some(Side { tag, cidr, ports: ports.iter().map(StoredPorts::ports).collect::<Option<_>>()? })
        };
        let Self { action, protocol, icmp_type, icmp_code, .. } = self;
        let from = side(self.src_tag, self.src_net, &self.src_ports)?;
        let to = side(self.dst_tag, self.dst_net, &self.dst_ports)?;
        // Round-trip through the parser, which checks that the parts are a valid combination.
        Rule { action, protocol, icmp_type, icmp_code, from, to }.to_string().parse().ok()
    }
}
