//! Each member starts with the size of the quorum and knows no list, as Mesos masters do (docs/operational-guide.md at 0.28.2).
//!
//! More than 2q − 1 members could form two quorums of q. So the running members get a larger quorum before new ones start, and
//! leaving ones stop before it is lowered. A single master is no obstacle, because three masters begin a new log.

use super::roster::{Roster, State, names};
use super::stage::Move::{Heal, Join, Prepare, Restart, RestartAtOnce, Start};
use super::stage::{After, Move, Stage, Voters};
use crate::resolve::majority;

pub(super) fn stages(voters: &Voters<'_>) -> Vec<Stage> {
    // New members without data and an old one with data would wait for each other for ever.
    let unprepared = "the existing member could not be prepared, so no new one starts";
    let outdated = "a running member still has the smaller quorum, so no new one starts";
    let mut stages = vec![
        Stage(Move::STARTS, After::Done(&[Prepare], unprepared)),
        Stage(&[Join], After::Done(&[Start, RestartAtOnce, Heal, Restart], outdated)),
    ];
    // A single master stops for its new registry only once the new hosts are ready to start theirs.
    let unready = "a new member is not ready to start, so the existing one keeps running";
    stages.extend(voters.is_single().then_some(Stage(&[Prepare], After::Reached(&[Start], unready))));
    stages
}

/// The remedy if a running member cannot get the larger quorum.
pub(super) fn refuses(roster: &Roster<'_>) -> Option<String> {
    let (with_log, quorum) = (roster.reports().count(), roster.wanted.quorum);
    // An empty master gets its log only from a quorum of others.
    let is_raised = roster.reports().any(|(_, it)| it.quorum.is_some_and(|own| usize::from(own) < quorum));
    if is_raised && (2..quorum).contains(&with_log) && roster.unreachable().is_empty() {
        let remedy = "Repair the emptied master first, with a run without the new ones: the others are too few for the larger quorum.";
        return Some(remedy.to_owned());
    }
    let unhealthy = Some(names(&roster.with(State::Unhealthy))).filter(|names| !names.is_empty())?;
    // The run starts a stopped master first, and leaves the others running unless it comes back.
    let serves = roster.with(State::Serving).len() >= majority(with_log);
    let is_repairable = with_log >= quorum && serves && roster.unreachable().is_empty();
    (with_log > 1 && majority(with_log) < quorum && !is_repairable).then(|| {
        format!("Repair {unhealthy} first: all running masters get the larger quorum before new ones start.")
    })
}
