//! Repairs members that have lost their data before an ensemble shrinks.
//!
//! A member without data has no vote. Suppose that five members shrink to three, and one of the three has no data. The
//! other two are then not a majority of the five in their member lists. So the run first executes an extra plan (a
//! repair round), in which the leaving members keep running and the empty member gets its data.

use std::collections::BTreeSet;

use super::roster::{Former, Roster, State};
use config::resolve::{ClusterHost, Ensemble, ListedMember, Member, majority};
use model::HostName;

/// An extra plan that a run executes before it removes ensemble members. It gives members that have lost their data a
/// new copy, and leaves the membership of all ensembles unchanged. The following plan removes the leaving members.
#[derive(Debug, Default)]
pub(super) struct Repair {
    /// The remaining members that have lost their data.
    pub(super) emptied: BTreeSet<HostName>,
    /// The hosts of the leaving members. They are not changed until the repair is done.
    pub(super) deferred: BTreeSet<HostName>,
}

/// Determines which members must get their lost data back before other members can leave. Returns `None` if there are
/// none, or if such a repair would itself be unsafe.
pub(super) fn needed(rosters: &[Roster<'_>]) -> Option<Repair> {
    let mut repair = Repair::default();
    for roster in rosters.iter().filter(|roster| !leaving_hosts(roster).is_empty()) {
        let (leaving, quorum) = (leaving_hosts(roster), running_quorum(roster));
        // The repair must not add a new member, and must not keep more members than the current quorum size allows.
        // Otherwise two separate majorities could form.
        let has_room = roster.seats.len() + leaving.len() < 2 * quorum && roster.with(State::New).is_empty();
        // Require at least two members with data. If there is only one, the templates treat it as a one-member
        // ensemble, which new members may reinitialise.
        let serves = roster.old().len() > 1 && roster.with(State::Unhealthy).is_empty();
        if !serves || roster.protocol.leaves_stopped() && !has_room {
            return None;
        }
        repair.deferred.extend(leaving.iter().map(|host| host.name.clone()));
        if roster.protocol.leaves_stopped() && roster.old().len() < quorum {
            repair.emptied.extend(roster.joining().into_iter().map(|member| member.name.clone()));
        }
    }
    (!repair.emptied.is_empty() && repair.emptied.is_disjoint(&repair.deferred)).then_some(repair)
}

/// The hosts that no longer have the ensemble's role in the inventory, but are still members.
///
/// If each member has its own member list (ZooKeeper), a stopped member counts if it may start again, since it would
/// then vote. If the list is shared (etcd), only running members count, since the service may reject new members while
/// a listed member is down.
fn leaving_hosts<'a>(roster: &Roster<'a>) -> Vec<&'a ClusterHost> {
    let counts = |it: &&Former<'_>| if roster.protocol.leaves_stopped() { it.may_run } else { it.is_running };
    roster.former.iter().filter(counts).map(|it| it.host).filter(|host| roster.may_be_member(host)).collect()
}

/// The quorum size that the running members currently use. A size that the members report is not fully trusted: it is
/// capped at a majority of all their hosts, both those that stay and those that leave.
fn running_quorum(roster: &Roster<'_>) -> usize {
    match roster.reports().filter_map(|(_, report)| report.quorum).max() {
        Some(quorum) => usize::from(quorum).min(majority(roster.seats.len() + leaving_hosts(roster).len())),
        None => majority(roster.known().len()),
    }
}

/// The leaving members that stay in the member list while another member gets its lost data back. If the service stores
/// one shared list, as etcd does, only running members stay.
pub(super) fn kept(roster: &Roster<'_>) -> Vec<ListedMember> {
    let hosts = leaving_hosts(roster);
    let stays =
        |it: &&ListedMember| roster.protocol.leaves_stopped() || hosts.iter().any(|host| it.is_on(host));
    roster.leaving().into_iter().filter(stays).cloned().collect()
}

/// Returns `ensemble` with the member list and the quorum that its members currently run with.
pub(super) fn with_kept(roster: &Roster<'_>, mut ensemble: Ensemble) -> Ensemble {
    let first = ensemble.members.first().filter(|_| roster.protocol.leaves_stopped());
    let (Some(&Member { port, .. }), cluster) = (first, roster.cluster) else { return ensemble };
    let member = |known: &ListedMember| {
        let host = cluster.hosts.iter().find(|host| known.is_on(host));
        let name = host.map(|host| host.name.clone()).or_else(|| known.address.parse().ok())?;
        Some(Member { number: known.id.parse().ok()?, name, address: known.address.clone(), port })
    };
    ensemble.members.extend(roster.leaving().into_iter().filter_map(member));
    // Keep the inventory order, because a reordered list would restart the members.
    ensemble.members.sort_by_key(|member| cluster.places.get(&member.name).copied().unwrap_or(usize::MAX));
    let is_unlisted = |host: &&ClusterHost| ensemble.members.iter().all(|member| member.name != host.name);
    let lingering =
        leaving_hosts(roster).into_iter().filter(is_unlisted).map(|host| host.address.to_string());
    ensemble.lingering = lingering.collect();
    Ensemble { quorum: majority(ensemble.members.len()).max(running_quorum(roster)), ..ensemble }
}
