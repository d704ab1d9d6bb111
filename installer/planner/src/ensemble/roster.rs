//! The existing members of an ensemble, derived from its hosts' reports. A report can be outdated or false, so the
//! majority decides.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::report::Report;
use config::desired::Protocol;
use config::resolve::{Cluster, ClusterHost, Ensemble, ListedMember, Member, majority};
use config::roles::Role;
use facts::{Facts, UnitFacts};
use model::diagnostic::commas;
use model::{HostName, UnitName};

/// The desired and the existing members of an ensemble.
#[derive(Debug)]
pub struct Roster<'a> {
    pub role: &'a Role,
    pub wanted: &'a Ensemble,
    pub(super) cluster: &'a Cluster,
    pub(super) protocol: Protocol,
    /// The hosts of the desired members.
    pub(super) seats: Vec<Seat<'a>>,
    /// The hosts that no longer have the role in the inventory, but on which an earlier run installed it.
    pub(super) former: Vec<Former<'a>>,
    /// The members whose IP address in the member lists differs from their address in the inventory.
    pub(super) moved: Vec<&'a Member>,
}

/// A desired member.
#[derive(Debug)]
pub(super) struct Seat<'a> {
    pub(super) host: &'a ClusterHost,
    pub(super) member: &'a Member,
    pub(super) state: State,
    /// What the host reports about its own membership. `None` if the host is unreachable or was not queried. The
    /// member's state is then derived from the other members' reports.
    pub(super) report: Option<Report>,
    /// Whether the member's systemd unit is up and was installed by the tool.
    pub(super) is_started: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// The member has the data and serves clients.
    Serving,
    /// The member has the data but does not serve clients.
    Unhealthy,
    /// The member appears in the member lists but has no data: it has lost the data, or has only begun to join.
    Emptied,
    /// The member is not in any existing member's list.
    New,
    /// The ensemble has no members yet, and is being created.
    Founding,
}

/// A host that no longer has an ensemble's role in the inventory, with the state of the member that it ran.
#[derive(Debug)]
pub(super) struct Former<'a> {
    pub(super) host: &'a ClusterHost,
    pub(super) is_running: bool,
    /// Whether the member's unit is up, or will start at the next boot.
    pub(super) may_run: bool,
    /// Whether systemd is starting the member's unit, or an interrupted run stopped the unit in the middle of a
    /// restart.
    pub(super) is_between_starts: bool,
}

impl<'a> Former<'a> {
    /// Returns `None` unless the host has left the role: the inventory no longer assigns the role to it, but an earlier
    /// run installed one of the role's units there.
    fn new(host: &'a ClusterHost, facts: &Facts, role: &Role) -> Option<Self> {
        in_receipt(facts, role).next().filter(|_| !host.has(role.name.as_str()))?;
        let units = || role.units.iter().filter_map(|unit| facts.units.get(unit.name.as_str()));
        let is_pending = role.units.iter().any(|unit| facts.pending.contains(&unit.name.value));
        Some(Self {
            host,
            is_running: units().any(UnitFacts::is_running),
            may_run: units().any(UnitFacts::may_run),
            is_between_starts: units().any(|unit| unit.is_starting() || is_pending && unit.is_enabled()),
        })
    }
}

/// The role's units that earlier runs installed on the host, according to its receipt.
pub fn in_receipt<'f>(facts: &'f Facts, role: &Role) -> impl Iterator<Item = &'f UnitName> {
    let all = facts.receipt.iter().flat_map(|receipt| &receipt.units);
    all.filter(|name| role.units.iter().any(|unit| unit.name.value == **name))
}

pub(super) fn names(members: &[&Member]) -> String {
    commas(members.iter().map(|member| &member.name))
}

impl<'a> Roster<'a> {
    /// Compares the desired with the existing members, for every ensemble whose hosts report their membership. `facts`
    /// has the state of each reachable host.
    pub fn all(cluster: &'a Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Vec<Self> {
        let of_role = |role: &'a Role| {
            let fact = &role.ensemble.as_ref()?.member.as_ref()?.value;
            let wanted = cluster.ensemble(role.name.as_str()).filter(|ensemble| !ensemble.external)?;
            let is_up = |facts: &&Facts| {
                in_receipt(facts, role).filter_map(|name| facts.units.get(name)).any(UnitFacts::is_up)
            };
            let seat = |(host, member): (&'a ClusterHost, &'a Member)| {
                let facts = facts.get(&host.name);
                let report = facts.and_then(|facts| facts.values.get(fact)).map(|said| Report::parse(said));
                Seat { host, member, state: State::Founding, report, is_started: facts.is_some_and(is_up) }
            };
            let seats = cluster.with_role(role.name.as_str()).zip(&wanted.members).map(seat).collect();
            let former = |host: &'a ClusterHost| Former::new(host, facts.get(&host.name)?, role);
            let (former, protocol) = (cluster.hosts.iter().filter_map(former).collect(), role.protocol());
            Some(Self { role, wanted, cluster, protocol, seats, former, moved: Vec::new() })
        };
        cluster.roles.iter().filter_map(of_role).map(|it| it.with_own_addresses().with_states()).collect()
    }

    /// Rewrites all member lists to use each host's inventory address. A member may be listed under its FQDN, under a
    /// former address, or as `localhost` after its data was restored.
    fn with_own_addresses(mut self) -> Self {
        let trusted = self.trusted();
        let own = self.seats.iter().filter_map(|Seat { member, report, .. }| {
            // A member whose address has changed cannot serve, and may not even report its ID. In that case, look it up
            // by host name in the other members' lists.
            let by_name = || {
                let mut named = trusted.iter().filter_map(|it| it.entry(it.ids.get(member.name.as_str())?));
                let all = named.clone();
                named.find(|own| all.clone().filter(|other| other == own).count() >= majority(trusted.len()))
            };
            let own = report.as_ref().filter(|report| report.is_member)?.own().or_else(by_name)?;
            let is_listed = trusted.iter().any(|report| report.knows.contains(own));
            (is_listed && !self.is_wanted(own)).then(|| (own.clone(), *member))
        });
        let own: Vec<(ListedMember, &Member)> = own.collect();
        // A member counts as moved if it is listed under an IP address other than its inventory address. The only
        // member of a one-member ensemble never counts as moved, because its address matters only once others join.
        let has_peers = trusted.iter().any(|report| report.knows.len() > 1);
        let is_elsewhere = |address: IpAddr| has_peers && !address.is_loopback() && !address.is_unspecified();
        let moved = own.iter().filter(|(known, _)| known.address.parse().is_ok_and(is_elsewhere));
        self.moved = moved.map(|(_, member)| *member).collect();
        for known in self.seats.iter_mut().flat_map(|seat| &mut seat.report).flat_map(|it| &mut it.knows) {
            if let Some((_, member)) = own.iter().find(|(own, _)| own == known) {
                known.address.clone_from(&member.address);
            }
        }
        self
    }

    fn with_states(mut self) -> Self {
        let (trusted, known) = (self.trusted(), self.known());
        let state = |seat: &Seat<'_>| match &seat.report {
            Some(report) if report.is_member && report.serves => State::Serving,
            Some(report) if trusted.contains(&report) => State::Unhealthy,
            _ if !known.iter().any(|known| known.is(seat.member)) => State::New,
            Some(report) if !report.is_member => State::Emptied,
            _ => State::Unhealthy,
        };
        if !trusted.is_empty() {
            let states: Vec<State> = self.seats.iter().map(state).collect();
            self.seats.iter_mut().zip(states).for_each(|(seat, state)| seat.state = state);
        }
        self
    }

    pub(super) fn those(&self, is_it: impl Fn(&Seat<'a>) -> bool) -> Vec<&'a Member> {
        self.seats.iter().filter(|seat| is_it(seat)).map(|seat| seat.member).collect()
    }

    pub(super) fn with(&self, state: State) -> Vec<&'a Member> {
        self.those(|seat| seat.state == state)
    }

    /// The desired members that exist and have the data.
    pub fn old(&self) -> Vec<&'a Member> {
        self.those(|seat| matches!(seat.state, State::Serving | State::Unhealthy))
    }

    /// The desired members that have yet to join the existing ones.
    pub(super) fn joining(&self) -> Vec<&'a Member> {
        self.those(|seat| matches!(seat.state, State::Emptied | State::New))
    }

    /// The desired members that were not queried or did not respond.
    pub fn unreachable(&self) -> Vec<&'a Member> {
        self.those(|seat| seat.report.is_none())
    }

    /// The desired members whose hosts report only the word `empty`, which means that they have no data.
    pub fn empty(&self) -> Vec<&'a Member> {
        self.those(|seat| seat.report == Some(Report::default()))
    }

    pub(super) fn is_wanted(&self, known: &ListedMember) -> bool {
        self.wanted.members.iter().any(|member| known.is(member))
    }

    pub(super) fn changes_by_one(&self) -> bool {
        self.role.ensemble.as_ref().is_some_and(|declared| declared.changes_by_one)
    }

    /// The membership reports from those hosts that have the ensemble's data, each with its member.
    pub(super) fn reports(&self) -> impl Iterator<Item = (&'a Member, &Report)> + Clone {
        let said = self.seats.iter().filter_map(|seat| Some((seat.member, seat.report.as_ref()?)));
        said.filter(|(_, report)| report.is_member)
    }

    /// The membership reports that can be trusted: those from members that serve clients. A member that does not serve
    /// may have outdated data. If no member serves, returns the reports from all members that have data.
    pub(super) fn trusted(&self) -> Vec<&Report> {
        let serve = self.reports().any(|(_, report)| report.serves);
        self.reports().map(|(_, report)| report).filter(|report| report.serves == serve).collect()
    }

    /// The member lists that the serving members report, or that all members with data report if none is serving.
    fn lists(&self) -> Vec<&Vec<ListedMember>> {
        let trusted = self.trusted();
        // Ignore the reported list in one case: it comes from the only serving member, which has not yet restarted to
        // use that list. Members that appear only in that list then still count as new.
        let counts = |report: &&&Report| !report.is_outdated || !report.serves || trusted.len() > 1;
        trusted.iter().filter(counts).map(|report| &report.knows).collect()
    }

    /// Every member that appears in at least one of the member lists that [`Self::lists`] returns.
    pub(super) fn known(&self) -> BTreeSet<&ListedMember> {
        self.lists().into_iter().flatten().collect()
    }

    /// The existing members that are not in the inventory.
    pub fn leaving(&self) -> Vec<&ListedMember> {
        let lists: Vec<_> = self.lists().into_iter().filter(|list| !list.is_empty()).collect();
        // Several lists must agree on a leaving member, so that one host cannot invent a member. If each member has its
        // own list (ZooKeeper), fewer lists must agree, since not all members may have the new list yet.
        let least = if self.protocol.leaves_stopped() {
            lists.len().div_ceil(2).min(2)
        } else {
            majority(lists.len())
        };
        let is_usual =
            |known: &&ListedMember| lists.iter().filter(|list| list.contains(known)).count() >= least;
        self.known().into_iter().filter(|known| !self.is_wanted(known)).filter(is_usual).collect()
    }

    /// The name of the member at `address`, if the service stores names.
    pub(crate) fn name_at(&self, address: &str) -> Option<&str> {
        self.trusted().into_iter().find_map(|report| {
            let known = report.knows.iter().find(|known| known.address == address)?;
            report.ids.iter().find(|(_, id)| **id == known.id).map(|(name, _)| name.as_str())
        })
    }

    /// The only member with a replicated log, if it must discard that log because others join.
    pub(crate) fn discards_log(&self) -> Option<&'a Member> {
        let [single] = self.old()[..] else { return None };
        (matches!(self.protocol, Protocol::FixedQuorum { .. }) && !self.joining().is_empty())
            .then_some(single)
    }

    /// The leaving members that must no longer be running once the remaining members have switched to a member list
    /// without them.
    pub fn must_stop(&self) -> Vec<&ListedMember> {
        if self.protocol.leaves_stopped() { self.leaving() } else { Vec::new() }
    }

    /// Whether `host` can really be an existing member. The host no longer has the role in the inventory, but its own
    /// record of earlier runs says that it was a member. The reports of the serving members take precedence over that
    /// claim.
    pub(super) fn may_be_member(&self, host: &ClusterHost) -> bool {
        let serving: Vec<&Report> = self.trusted().into_iter().filter(|report| report.serves).collect();
        if let Some(quorum) = serving.iter().filter_map(|report| report.quorum).max() {
            return serving.len() + 1 < 2 * usize::from(quorum);
        }
        // A member that was set up before the tool managed the ensemble may be listed under a name that is not in the
        // inventory. Such an entry could be this host.
        let is_it =
            |it: &ListedMember| it.is_on(host) || !self.cluster.hosts.iter().any(|host| it.is_on(host));
        serving.is_empty() || serving.iter().any(|report| report.knows.iter().any(is_it))
    }

    /// The member number (such as ZooKeeper's `myid`) that the inventory explicitly sets for a host.
    pub(super) fn given(&self, host: &ClusterHost) -> Option<u32> {
        let name = self.role.ensemble.as_ref()?.number.as_ref()?;
        u32::try_from(host.vars.get(&name.value)?.as_u64()?).ok().filter(|number| *number > 0)
    }

    /// The member number (such as ZooKeeper's `myid`) that an existing member reports for itself.
    pub(super) fn own_number(&self, seat: &Seat<'_>) -> Option<u32> {
        seat.report.as_ref().filter(|_| self.old().contains(&seat.member))?.number
    }

    /// The member number that appears most often for `member` in the member lists, and whether a majority of those
    /// lists agree on it. This number overrides the member's own report only if a majority agrees.
    fn listed_number(&self, member: &Member) -> Option<(u32, bool)> {
        let mut votes: BTreeMap<u32, usize> = BTreeMap::new();
        for list in self.lists() {
            let number = list.iter().find(|known| known.is(member)).and_then(|known| known.id.parse().ok());
            number.into_iter().for_each(|number| *votes.entry(number).or_default() += 1);
        }
        let all: usize = votes.values().sum();
        let (number, count) = votes.into_iter().rev().max_by_key(|(_, count)| *count)?;
        Some((number, 2 * count > all))
    }

    /// The desired members with their member numbers. Each member gets the first of these that is available: the number
    /// set in the inventory, its existing number, its position in the inventory, the first free number.
    pub(super) fn numbered(&self) -> Vec<Member> {
        if self.role.ensemble.as_ref().is_none_or(|ensemble| ensemble.number.is_none()) {
            return self.wanted.members.clone();
        }
        let fixed = |is_listed_first: bool| -> Vec<Option<u32>> {
            let numbers = self.seats.iter().map(|seat| {
                let listed = self.listed_number(seat.member);
                let agreed = listed.filter(|(_, is_agreed)| *is_agreed && is_listed_first);
                let number = |(number, _)| number;
                self.given(seat.host).or(agreed.map(number)).or(self.own_number(seat)).or(listed.map(number))
            });
            numbers.collect()
        };
        let is_clear = |numbers: &Vec<Option<u32>>| {
            let all = || numbers.iter().flatten();
            all().collect::<BTreeSet<_>>().len() == all().count()
        };
        // After several addresses have changed, the member lists can give two members the same number. In that case,
        // prefer the number that each member reports for itself.
        let fixed = Some(fixed(true)).filter(is_clear).unwrap_or_else(|| fixed(false));
        let mut taken: BTreeSet<u32> = fixed.iter().flatten().copied().collect();
        let numbered = |((fixed, place), member): ((Option<u32>, u32), &Member)| {
            let free = || std::iter::once(place).chain(1..).find(|number| !taken.contains(number));
            let number = fixed.or_else(free).unwrap_or(place);
            taken.insert(number);
            Member { number, ..member.clone() }
        };
        fixed.into_iter().zip(1..).zip(&self.wanted.members).map(numbered).collect()
    }
}
