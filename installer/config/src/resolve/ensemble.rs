//! Ensembles: groups of hosts that run one service together.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use super::{ClusterHost, Rights};
use crate::desired::LeavesLast;
use crate::inventory::{External, Inventory};
use crate::roles::{Catalogue, Role, RoleEnsemble};
use data::template::Shape;
use model::diagnostic::{Diagnostic, Diagnostics, Kind, Place, Value};
use model::{HostName, RoleName, VarName};

/// The ensemble of a role: the hosts that run the role's service together.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Ensemble {
    /// The members, in inventory order.
    pub members: Vec<Member>,
    /// The size of a majority.
    pub quorum: usize,
    /// The names of the existing members during a membership change; otherwise empty.
    #[schemars(with = "Vec<String>")]
    pub old: Vec<HostName>,
    /// The names of the joining members.
    #[schemars(with = "Vec<String>")]
    pub new: Vec<HostName>,
    /// The names of the existing members whose address in the current member list differs from their address in the
    /// inventory.
    #[schemars(with = "Vec<String>")]
    pub moved: Vec<HostName>,
    /// The existing members that are not in the inventory.
    pub leaving: Vec<ListedMember>,
    /// The addresses of hosts that are missing from `members`, but run the service until a later plan of this run.
    pub lingering: Vec<String>,
    /// The leaving member that keeps running until the remaining members have the new member list, paired with the name
    /// of its host.
    #[serde(skip)]
    pub leaves_last: Option<(HostName, LeavesLast)>,
    /// Existing members that are to be removed, but not until a later step of the membership change.
    #[serde(skip)]
    pub kept: Vec<ListedMember>,
    /// New members that are to be added, but not until a later step of the membership change.
    #[serde(skip)]
    pub deferred: Vec<Member>,
    /// Hosts that report having been members of this ensemble, but cannot have been. Their services are stopped like
    /// ordinary services, so that no real member has to wait for them.
    #[serde(skip)]
    pub false_members: Vec<HostName>,
    /// A one-word label for the membership change, used to name a backup; empty if there is no change.
    pub change: String,
    /// Whether the ensemble is an external service, whose members are not hosts of the inventory.
    pub external: bool,
    /// Whether the members use TLS for client connections.
    pub tls: bool,
    /// Whether clients present a certificate.
    pub client_certificate: bool,
    /// The ACLs that apply to the hosts' certificates in this service; empty if every certificate has full access.
    pub rights: Vec<Rights>,
}

impl Ensemble {
    /// The member number of a host that is a member, or that joins in a later step of the membership change.
    pub fn number(&self, host: &HostName) -> Option<u32> {
        self.members.iter().chain(&self.deferred).find(|member| member.name == *host).map(|it| it.number)
    }
}

/// A member of an ensemble.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Member {
    /// The member number, such as a ZooKeeper server ID. If the host does not set one, it is the host's position among
    /// the role's hosts in the inventory, starting at 1.
    pub number: u32,
    /// The host's name; for an external service its address.
    #[schemars(with = "String")]
    pub name: HostName,
    /// The host's address; for an external service a name or an address.
    pub address: String,
    /// The port that clients connect to.
    pub port: u16,
}

/// An entry in the member list that an existing ensemble member reports.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct ListedMember {
    /// The member number, or the member ID if the service does not use numbers.
    pub id: String,
    /// The member's address or host name.
    pub address: String,
}

impl ListedMember {
    /// Whether this entry refers to `member`, by address, host name or fully qualified name.
    pub fn is(&self, member: &Member) -> bool {
        self.has(&member.name, &member.address)
    }

    /// Whether this entry refers to `host`, by address, host name or fully qualified name.
    pub fn is_on(&self, host: &ClusterHost) -> bool {
        self.has(&host.name, &host.address.to_string())
    }

    fn has(&self, name: &HostName, address: &str) -> bool {
        let is_domain = |rest: &str| rest.is_empty() || rest.starts_with('.');
        self.address == address || self.address.strip_prefix(name.as_str()).is_some_and(is_domain)
    }
}

/// The ensembles by role, including those that have no members.
pub type Ensembles = BTreeMap<RoleName, Ensemble>;

/// Creates the ensembles of a cluster, and sets the member numbers of `hosts`.
pub(super) fn all(
    inventory: &Inventory,
    hosts: &mut [ClusterHost],
    roles: &Catalogue,
    diagnostics: &mut Diagnostics,
) -> Ensembles {
    let declared = roles.iter().filter_map(|role| Some((role, role.ensemble.as_ref()?)));
    declared
        .map(|(role, declared)| {
            if let Some(external) = inventory.external.get(&role.name) {
                return (role.name.clone(), external_ensemble(external));
            }
            let members = members(hosts, role, declared);
            let of_role = hosts.iter().filter(|host| host.has(role.name.as_str()));
            let mut zero = None;
            for (at, (host, member)) in of_role.zip(&members).enumerate() {
                let own = declared.number.as_ref().and_then(|name| host.written.get_key_value(name));
                zero = zero.or(own.filter(|(_, value)| matches!(value.kind, Kind::Integer(Some(0)))));
                if let Some(other) = members[..at].iter().find(|other| other.number == member.number) {
                    let of_all = || inventory.vars.get_key_value(declared.number.as_ref()?);
                    let place = own.or_else(of_all).map_or(&host.place, |(name, _)| &name.place);
                    diagnostics.push(match zero {
                        Some((name, value)) => not_a_number(name, value, roles),
                        None => taken(role, declared, other, member, place),
                    });
                }
            }
            let quorum = majority(members.len());
            let tls = inventory.tls.is_on();
            let ensemble = Ensemble { members, quorum, tls, client_certificate: tls, ..Ensemble::default() };
            (role.name.clone(), ensemble)
        })
        .collect()
}

/// The smallest number of members that forms a majority in an ensemble of `members` members.
pub fn majority(members: usize) -> usize {
    members / 2 + 1
}

fn external_ensemble(external: &External) -> Ensemble {
    let member = |(number, (host, port)): (u32, &(String, u16))| {
        Some(Member { number, name: host.parse().ok()?, address: host.clone(), port: *port })
    };
    Ensemble {
        members: (1..).zip(&external.members).filter_map(member).collect(),
        quorum: majority(external.members.len()),
        external: true,
        tls: external.tls,
        client_certificate: external.client.is_some(),
        ..Ensemble::default()
    }
}

/// The names and types under `ensembles` in the template context, used to check templates for unknown names.
pub(crate) fn shape(roles: &Catalogue) -> Shape {
    let declared = roles.iter().filter(|role| role.ensemble.is_some());
    Shape::Record(declared.map(|role| (role.name.to_string(), Shape::of::<Ensemble>())).collect())
}

/// Builds the member list of a role's ensemble, and records each host's member number (such as a ZooKeeper server ID).
///
/// A host that sets no number gets its position among the role's hosts, counting from 1. That number may already be
/// taken, for example after the hosts are reordered. The host then gets the lowest free number.
pub(super) fn members(hosts: &mut [ClusterHost], role: &Role, declared: &RoleEnsemble) -> Vec<Member> {
    let given = |host: &ClusterHost| {
        let number = host.vars.get(&declared.number.as_ref()?.value)?.as_u64()?;
        u32::try_from(number).ok().filter(|number| *number > 0)
    };
    let has_role = |host: &ClusterHost| host.has(role.name.as_str());
    let mut taken: BTreeSet<u32> = hosts.iter().filter(|host| has_role(host)).filter_map(given).collect();
    let member = |(host, place): (&mut ClusterHost, u32)| {
        // A member number of 0 means "use the host's position". But a user who explicitly writes 0 for one host and
        // other numbers for the rest is probably counting from 0. In that case, use the position even if another member
        // has that number, so that the user gets an error about the duplicate.
        let is_written = declared.number.as_ref().is_some_and(|name| host.written.contains_key(name));
        let free = || [place].into_iter().chain(1..).find(|number| is_written || !taken.contains(number));
        let number = given(host).or_else(free).unwrap_or(place);
        taken.insert(number);
        host.numbers.insert(role.name.clone(), number);
        Member {
            number,
            name: host.name.clone(),
            address: host.address.to_string(),
            // A variable of type port always holds a single port. A missing value is reported elsewhere, so 0 is used
            // here.
            port: host.ports(&declared.port).and_then(|ports| ports.only()).unwrap_or_default(),
        }
    };
    hosts.iter_mut().filter(|host| has_role(host)).zip(1..).map(member).collect()
}

/// The error for a host that sets its member number to 0 while other members have explicit numbers. 0 is not a real
/// member number: it means "use the host's position in the inventory".
fn not_a_number(name: &VarName, value: &Value, roles: &Catalogue) -> Diagnostic {
    let most = roles.variable(name.as_str()).and_then(|variable| variable.max);
    let numbers = most.map_or_else(|| "from 1".to_owned(), |most| format!("from 1 to {most}"));
    Diagnostic::new(
        &value.place,
        format!("`{name}` cannot be 0 when other hosts set their member numbers explicitly"),
    )
    .help(format!("number the members {numbers}"))
}

fn taken(role: &Role, declared: &RoleEnsemble, one: &Member, other: &Member, place: &Place) -> Diagnostic {
    let message = format!(
        "hosts `{}` and `{}` would have the same member number (server ID) {} in `{}`",
        one.name, other.name, one.number, role.name
    );
    let diagnostic = Diagnostic::new(place, message);
    match &declared.number {
        Some(name) => {
            diagnostic.help(format!("set a unique `{}` in the `vars` of each of these hosts", name.value))
        }
        None => diagnostic,
    }
}
