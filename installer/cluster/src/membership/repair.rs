//! The repair of emptied members before an ensemble shrinks.
//!
//! A member without data has no vote. If five members become three and one of these is empty, the other two are no majority
//! of the five that they know. So the leaving members run for one more plan, in which the empty one gets its data.

use std::collections::{BTreeMap, BTreeSet};

use super::{Former, Membership};
use crate::facts::Facts;
use crate::resolve::{Cluster, ClusterHost, Ensemble, ListedMember, Member, majority};
use model::HostName;

/// A plan that keeps the existing members of all ensembles. The next one removes those that leave.
#[derive(Debug)]
pub struct Repair {
    /// The remaining members that have lost their data.
    pub emptied: BTreeSet<HostName>,
    /// The hosts of the leaving members, which this plan does not change.
    pub deferred: BTreeSet<HostName>,
}

impl Repair {
    /// The repair that must come first; none if the members can leave at once, or if it would not be safe either.
    pub fn needed(cluster: &Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Option<Self> {
        let (mut emptied, mut deferred) = (BTreeSet::new(), BTreeSet::new());
        for ensemble in Membership::all(cluster, facts) {
            let leaving = ensemble.leaving_hosts(cluster);
            if leaving.is_empty() {
                continue;
            }
            // Templates take a single existing member for an ensemble of one, which new members may begin anew.
            if ensemble.old().len() < 2 || !ensemble.ill().is_empty() {
                return None;
            }
            deferred.extend(leaving.iter().map(|host| host.name.clone()));
            if !ensemble.has_lists() {
                continue;
            }
            let majority = ensemble.running_majority(leaving.len());
            // With an additional member there could be two majorities.
            let has_room =
                ensemble.wanted.members.len() + leaving.len() < 2 * majority && ensemble.added().is_empty();
            if !has_room {
                return None;
            }
            if ensemble.old().len() < majority {
                emptied.extend(ensemble.joining().into_iter().map(|member| member.name.clone()));
            }
        }
        (!emptied.is_empty() && emptied.is_disjoint(&deferred)).then_some(Self { emptied, deferred })
    }
}

impl Membership<'_> {
    /// The hosts that have lost the role and still have a member. One with a list of its own votes again after a start; a
    /// shared list may take no new member while another is down.
    fn leaving_hosts(&self, cluster: &Cluster) -> Vec<&ClusterHost> {
        let counts = |former: &&Former<'_>| if self.has_lists() { former.may_run } else { former.is_running };
        let hosts = self.former.iter().filter(counts).map(|former| former.host);
        hosts.filter(|host| self.can_have(host, cluster)).collect()
    }

    /// The size of the majority that the running members use. None can claim more than the hosts allow, with `leaving` ones.
    fn running_majority(&self, leaving: usize) -> usize {
        match self.views().filter_map(|(_, view)| view.quorum).max() {
            Some(quorum) => usize::from(quorum).min(majority(self.wanted.members.len() + leaving)),
            None => majority(self.known().len()),
        }
    }

    /// The leaving members that stay listed during a repair. A shared list keeps only the running ones.
    pub(super) fn kept(&self, cluster: &Cluster) -> Vec<&ListedMember> {
        let hosts = self.leaving_hosts(cluster);
        let stays = |known: &&ListedMember| self.has_lists() || hosts.iter().any(|host| known.is_on(host));
        self.leaving().into_iter().filter(stays).collect()
    }

    /// Gives the `ensemble` the list and the majority that its members run with.
    pub(super) fn keep(&self, ensemble: &mut Ensemble, cluster: &Cluster) {
        let (true, Some(&Member { port, .. })) = (self.has_lists(), ensemble.members.first()) else { return };
        let member = |known: &ListedMember| {
            let host = cluster.hosts.iter().find(|host| known.is_on(host));
            let name = host.map(|host| host.name.clone()).or_else(|| known.address.parse().ok())?;
            Some(Member { number: known.id.parse().ok()?, name, address: known.address.clone(), port })
        };
        ensemble.members.extend(self.leaving().into_iter().filter_map(member));
        // Another order would restart the members.
        ensemble
            .members
            .sort_by_key(|member| cluster.places.get(&member.name).copied().unwrap_or(usize::MAX));
        let running = self.running_majority(self.leaving_hosts(cluster).len());
        ensemble.quorum = majority(ensemble.members.len()).max(running);
    }
}
