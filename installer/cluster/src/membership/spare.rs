//! The leaving member that runs until the remaining ones have their shorter list.
//!
//! Three of five members have no majority while one of them restarts. So only one of the two leaving members stops first, and
//! the other keeps its vote. Lists of five and of three then share a member in any two majorities, since only four members run.

use super::{Former, Membership};
use crate::desired::{Preparation, Spare};
use model::HostName;

impl Membership<'_> {
    /// The spare with its host; none if the leaving members all stop before the others restart.
    pub fn spare(&self) -> Option<(HostName, Spare)> {
        // A single member takes no followers, and a new one has the vote of the member that it replaces.
        let is_of_use = self.changes_by_one() && self.wanted.members.len() > 1 && self.added().is_empty();
        if !is_of_use
            || !self.has_lists()
            || !self.unasked().is_empty()
            || self.old().len() < self.wanted.quorum
        {
            return None;
        }
        let listed = self.known().into_iter().filter(|known| !self.is_wanted(known));
        // A leaving member on a host that does not answer may come back, and form a second majority with the spare.
        let leaving = listed.map(|known| self.former.iter().find(|former| known.is_on(former.host)));
        let leaving: Vec<&Former<'_>> = leaving.collect::<Option<_>>()?;
        if leaving.is_empty() {
            return self.unlisted_spare();
        }
        // Elections prefer the highest number. If the leader is the spare, a single election makes it a follower.
        let last = |is_it: fn(&&&Former<'_>) -> bool| leaving.iter().rfind(is_it);
        let spare = last(|former| former.is_running).or_else(|| last(|former| former.is_between_starts))?;
        let preparation = if self.views().any(|(_, view)| view.leads) {
            Some(Preparation::Follow)
        } else {
            self.views().any(|(_, view)| view.serves).then_some(Preparation::StepDown)
        };
        let others = leaving.iter().filter(|former| former.may_run && former.host.name != spare.host.name);
        Some((spare.host.name.clone(), Spare { stopped_before: others.count(), preparation }))
    }

    /// The spare of a member that has the new list in its file, and still runs with the old one. Any host can claim to be it, so
    /// no other waits for it.
    fn unlisted_spare(&self) -> Option<(HostName, Spare)> {
        let mut running = self.former.iter().filter(|former| former.may_run);
        let (Some(spare), None) = (running.next(), running.next()) else { return None };
        let is_needed = self.views().any(|(_, view)| view.is_outdated);
        is_needed.then(|| (spare.host.name.clone(), Spare { stopped_before: 0, preparation: None }))
    }
}
