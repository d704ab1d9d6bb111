//! The reasons to refuse a change of an ensemble's members that are common to ZooKeeper, etcd and the Mesos masters.

use std::collections::BTreeMap;

use super::own_lists;
use super::report::Report;
use super::roster::{Roster, Seat, State, names};
use config::resolve::{Member, majority};
use model::HostName;
use model::diagnostic::commas;

/// Why a run must not change an ensemble.
#[derive(Debug)]
pub struct Refusal {
    pub host: HostName,
    /// A description of the problem.
    pub seen: String,
    /// What the operator can do.
    pub remedy: String,
}

fn refusal(about: &Member, seen: String, remedy: impl Into<String>) -> Refusal {
    Refusal { host: about.name.clone(), seen, remedy: remedy.into() }
}

impl Roster<'_> {
    /// Reports two kinds of conflicts: an ensemble that has split into separate groups, and a member whose server
    /// number (such as ZooKeeper's `myid`) differs from the one in the inventory.
    pub fn conflicts(&self) -> Vec<Refusal> {
        let renumbered = |seat: &Seat<'_>| {
            let (role, has) = (&self.role.name, self.own_number(seat)?);
            let given = self.given(seat.host).filter(|given| *given != has)?;
            let seen = format!(
                "the host is {role} member number {has}, but the inventory would make it number {given}"
            );
            let remedy =
                format!("Set the host's member number to {has}: an existing member cannot be renumbered.");
            Some(refusal(seat.member, seen, remedy))
        };
        split(self).into_iter().chain(self.seats.iter().filter_map(renumbered)).collect()
    }

    /// Returns an error if the ensemble's current members differ from the inventory. It is used by commands that cannot
    /// change the members.
    pub fn other_members(&self) -> Option<Refusal> {
        let (unreachable, leaving) = (self.unreachable(), self.leaving());
        let new = self.joining().into_iter().filter(|member| !unreachable.contains(member));
        let witnesses = self.reports().filter(|(_, report)| {
            report.quorum.is_some_and(|quorum| usize::from(quorum) != self.wanted.quorum)
                || report.knows.iter().any(|known| leaving.contains(&known))
        });
        let about = new.chain(self.moved.clone()).chain(witnesses.map(|(member, _)| member)).next()?;
        let remedy = "Run `apply`, which changes members one at a time: restoring earlier files could split the \
             ensemble.";
        Some(refusal(
            about,
            format!("the current {} members differ from the inventory", self.role.name),
            remedy,
        ))
    }

    /// Refuses to stop the running members on the `leaving` hosts if the remaining members still need them.
    pub fn still_needs(&self, leaving: &[&HostName], planned: &[&HostName]) -> Option<Refusal> {
        let (host, role, old) = ((*leaving.first()?).clone(), &self.role.name, self.old());
        let has_lists = self.protocol.leaves_stopped();
        // Check whether the only member left to stop is the tie-breaker (the last member to leave). It waits for all
        // remaining members to be healthy anyway. In that case, accept remaining members that are unhealthy now: they
        // may just be waiting for their new member list.
        let is_last = own_lists::leaves_last(self)
            .is_some_and(|(host, last)| last.stopped_before == 0 && leaving == [&host]);
        let is_ready = |seat: &Seat<'_>| seat.report.is_some() && (is_last || seat.state != State::Unhealthy);
        let missing = names(&self.those(|seat| !is_ready(seat) || !planned.contains(&&seat.host.name)));
        let before = self.known().len().max(old.len() + leaving.len());
        // Check whether too few members stay. If more than one stays, they restart one at a time. There must be enough
        // of them for each restarted member to follow a leader that still has the old member list.
        let too_few = old.len() + 1 < majority(before) || (2..majority(before)).contains(&self.seats.len());
        let (why, remedy) = if !missing.is_empty() {
            let remedy = format!(
                "Repair {missing}, and run without `--limit`. If the service on {missing} is waiting for \
                 removed members that were already stopped, give their hosts the role again in the \
                 inventory for one run."
            );
            (format!("{missing} is unhealthy or was not queried"), remedy)
        } else if is_last {
            return None;
        } else if old.is_empty() {
            let remedy = "Assign the role to the old hosts again for one run, so that the data is copied to the \
                 other members.";
            ("no remaining member has the data".to_owned(), remedy.to_owned())
        } else if has_lists && too_few {
            // The last leaving member must be healthy when it stops. It can be healthy only while a majority of the old
            // members is running.
            let remedy = "Remove at most two hosts at a time, and only after new members have joined. For now, \
                 restore the role in the inventory for the other hosts that you removed.";
            (format!("only {} of {before} members would remain", old.len()), remedy.to_owned())
        } else {
            // Refuse if one member has lost its data, and the other members are too few to form a majority of their
            // member list. The run would normally repair the empty member in a separate plan first, but that is not
            // possible here.
            let emptied = self.with(State::Emptied).into_iter().next();
            let emptied = &emptied.filter(|_| has_lists && old.len() < majority(before))?.name;
            let remedy = format!(
                "Assign the role to the old hosts again for one run, so that {emptied} can be repaired."
            );
            (format!("{emptied} has lost its data"), remedy)
        };
        let seen = format!("cannot safely stop {role} on {}: {why}", commas(leaving));
        Some(Refusal { host, seen, remedy })
    }
}

pub(super) fn several_moved(roster: &Roster<'_>) -> Option<Refusal> {
    let [first, _, ..] = roster.moved[..] else { return None };
    let (moved, role) = (names(&roster.moved), &roster.role.name);
    let seen = format!("the inventory addresses of {moved} differ from those in the running {role} ensemble");
    let remedy = "Change the address of one member, run `apply`, and then change the next: if several addresses \
         change at once, the members cannot find each other.";
    (roster.protocol.leaves_stopped() && !roster.with(State::Serving).is_empty())
        .then(|| refusal(first, seen, remedy))
}

/// Refuses to grow a one-member ensemble while one of the new members is unreachable, because the ensemble is
/// unavailable until the new members have joined.
pub(super) fn alone(roster: &Roster<'_>, about: &Member) -> Option<Refusal> {
    let (role, unreachable) = (&roster.role.name, names(&roster.unreachable()));
    let [Member { name, .. }] = roster.old()[..] else { return None };
    let seen = format!(
        "cannot add {role} members, because no status was received from {unreachable}: the only current \
         member, {name}, would be unavailable until the new members have joined"
    );
    let remedy = format!("Repair {unreachable}, and run without `--limit`.");
    (roster.protocol.leaves_stopped() && !unreachable.is_empty()).then(|| refusal(about, seen, remedy))
}

/// Builds the error that refuses an unsafe membership change. `remedy` is the help text that is specific to this kind
/// of service.
pub(super) fn not_this_change(roster: &Roster<'_>, about: &Member, mut remedy: String) -> Refusal {
    if roster.with(State::Serving).len() > 1 {
        remedy += " If several members are permanently lost, remove them from the inventory, run `apply` with \
             `--skip-check quorum`, and only then add new members.";
    }
    let known = Some(commas(roster.known().iter().map(|known| &known.address))).filter(|it| !it.is_empty());
    let (role, known) = (&roster.role.name, known.as_deref().unwrap_or("none"));
    let wanted = commas(roster.wanted.members.iter().map(|member| &member.address));
    refusal(
        about,
        format!("{role} is running with the members {known}, but the inventory has {wanted}"),
        remedy,
    )
}

/// Looks for two serving members that must be in different halves of a split ensemble: a leader and a follower, neither
/// of which has the other in its active member list. Returns their hosts, the leader first.
fn disjoint_pair<'a>(roster: &Roster<'a>) -> Option<[&'a HostName; 2]> {
    let reports = roster.seats.iter().filter_map(|seat| Some((seat.member, seat.report.as_ref()?)));
    let mut serving = reports.filter(|(_, report)| report.serves && !report.is_outdated);
    let (leader, of_leader) = serving.clone().find(|(_, report)| report.leads)?;
    let is_disjoint = |(member, report): &(&Member, &Report)| {
        !report.leads && report.lists(member) && !report.lists(leader) && !of_leader.lists(member)
    };
    Some([&leader.name, &serving.find(is_disjoint)?.0.name])
}

/// Detects a split ensemble, in which each part may look healthy by itself.
fn split(roster: &Roster<'_>) -> Option<Refusal> {
    let role = &roster.role.name;
    let mut parts: BTreeMap<&str, Vec<&Member>> = BTreeMap::new();
    for (member, report) in roster.reports() {
        parts.entry(report.cluster.as_deref().unwrap_or_default()).or_default().push(member);
    }
    parts.remove("");
    let leaders = roster.those(|seat| seat.report.as_ref().is_some_and(|it| it.is_member && it.leads));
    let seen = if parts.len() > 1 {
        let parts: Vec<_> =
            parts.iter().map(|(id, part)| format!("{} in cluster {id}", names(part))).collect();
        format!("{role} is split into separate clusters: {}", parts.join("; "))
    } else if leaders.len() > 1 {
        format!("{role} is split: {} are leaders at the same time", names(&leaders))
    } else {
        let [leader, other] = disjoint_pair(roster)?;
        format!(
            "{role} is split: {other} is serving clients, but {other} and the leader {leader} do not list \
             each other as members"
        )
    };
    let remedy = "Find out which side of the split has the data that clients need. On the hosts of the other side, \
         stop the service and move its data away. Then run the command again: those hosts rejoin as new \
         members.";
    Some(refusal(roster.reports().next()?.0, seen, remedy))
}
