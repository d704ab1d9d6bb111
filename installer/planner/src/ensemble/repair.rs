//! The repair of emptied members before an ensemble shrinks.
//!
//! A member without data has no vote. If five members become three and one of these is empty, the other two are no majority
//! of the five that they know. So the leaving members run for one more round, in which the empty one gets its data.

use std::collections::BTreeSet;

use super::roster::{Former, Roster, State};
use config::resolve::{ClusterHost, Ensemble, ListedMember, Member, majority};
use model::HostName;

/// A round that keeps the existing members of all ensembles. The next one removes those that leave.
#[derive(Debug, Default)]
pub(super) struct Repair {
    /// The remaining members that have lost their data.
    pub(super) emptied: BTreeSet<HostName>,
    /// The hosts of the leaving members, which this round does not change.
    pub(super) deferred: BTreeSet<HostName>,
}

/// The repair that must come first; none if the members can leave at once, or if it would not be safe either.
pub(super) fn needed(rosters: &[Roster<'_>]) -> Option<Repair> {
    let mut repair = Repair::default();
    for roster in rosters.iter().filter(|roster| !leaving_hosts(roster).is_empty()) {
        let (leaving, quorum) = (leaving_hosts(roster), running_quorum(roster));
        // With an additional member there could be two majorities.
        let has_room = roster.seats.len() + leaving.len() < 2 * quorum && roster.with(State::New).is_empty();
        // Templates take a single existing member for an ensemble of one, which new members may begin anew.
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

/// The hosts that have lost the role and still have a member. One with a list of its own votes again after a start; a
/// shared list may take no new member while another is down.
fn leaving_hosts<'a>(roster: &Roster<'a>) -> Vec<&'a ClusterHost> {
    let counts = |it: &&Former<'_>| if roster.protocol.leaves_stopped() { it.may_run } else { it.is_running };
    roster.former.iter().filter(counts).map(|it| it.host).filter(|host| roster.can_have(host)).collect()
}

/// The quorum that the running members use. None can claim more than the hosts allow.
fn running_quorum(roster: &Roster<'_>) -> usize {
    match roster.reports().filter_map(|(_, report)| report.quorum).max() {
        Some(quorum) => usize::from(quorum).min(majority(roster.seats.len() + leaving_hosts(roster).len())),
        None => majority(roster.known().len()),
    }
}

/// The leaving members that stay listed during a repair. A shared list keeps only the running ones.
pub(super) fn kept(roster: &Roster<'_>) -> Vec<ListedMember> {
    let hosts = leaving_hosts(roster);
    let stays =
        |it: &&ListedMember| roster.protocol.leaves_stopped() || hosts.iter().any(|host| it.is_on(host));
    roster.leaving().into_iter().filter(stays).cloned().collect()
}

/// The `ensemble` with the list and the quorum that its members run with.
pub(super) fn with_kept(roster: &Roster<'_>, mut ensemble: Ensemble) -> Ensemble {
    let first = ensemble.members.first().filter(|_| roster.protocol.leaves_stopped());
    let (Some(&Member { port, .. }), cluster) = (first, roster.cluster) else { return ensemble };
    let member = |known: &ListedMember| {
        let host = cluster.hosts.iter().find(|host| known.is_on(host));
        let name = host.map(|host| host.name.clone()).or_else(|| known.address.parse().ok())?;
        Some(Member { number: known.id.parse().ok()?, name, address: known.address.clone(), port })
    };
    ensemble.members.extend(roster.leaving().into_iter().filter_map(member));
    // Another order would restart the members.
    ensemble.members.sort_by_key(|member| cluster.places.get(&member.name).copied().unwrap_or(usize::MAX));
    Ensemble { quorum: majority(ensemble.members.len()).max(running_quorum(roster)), ..ensemble }
}
