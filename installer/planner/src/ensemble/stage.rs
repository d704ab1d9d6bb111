//! The order within a round as data, and the part of it that all protocols share.

use config::desired::{LeavesLast, ManagedUnit, Protocol};
use config::resolve::majority;

/// What a host does with a unit, in the order on one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Move {
    /// Stops it on a host that has lost the role.
    Leave,
    /// Has the member that leaves last follow a remaining one.
    HandOver,
    /// Stops that member.
    LeaveLast,
    /// Applies settings before its start.
    Prepare,
    /// Starts it.
    Start,
    /// Restarts it together with the others, since there is no quorum to keep.
    RestartAtOnce,
    /// Waits until it is healthy.
    AwaitHealthy,
    /// Restarts it while it is unhealthy, within the limits of the role, and waits for it.
    Heal,
    /// Restarts it while it is healthy, within the same limits, and waits for it.
    Restart,
    /// Starts a new member that raises the quorum, and waits for it.
    Join,
    /// Applies a setting that the running unit itself stores.
    Configure,
}

impl Move {
    /// The moves that start a process.
    pub const STARTS: &[Self] = &[Self::Start, Self::RestartAtOnce, Self::Heal, Self::Restart, Self::Join];
    /// The restarts that take turns.
    pub const ROLLING: &[Self] = &[Self::Heal, Self::Restart];
}

/// Moves, with a condition for them. A move can be in several stages.
#[derive(Debug)]
pub struct Stage(pub &'static [Move], pub After);

/// A condition on the moves of all hosts. The text says why a move is skipped.
#[derive(Debug)]
pub enum After {
    /// These moves have ended, with any result.
    Ended(&'static [Move]),
    /// These moves have succeeded.
    Done(&'static [Move], &'static str),
    /// All steps of their hosts before these moves have succeeded. Only the other hosts wait.
    Reached(&'static [Move], &'static str),
    /// The hosts of these moves have got as far as they can without the stage itself.
    Ready(&'static [Move], &'static str),
    /// So many starts have succeeded.
    Started(usize),
    /// The condition is never met.
    Never(String),
}

/// The hosts that are to run a unit, once they are planned.
#[derive(Debug, Clone, Copy)]
pub struct Voters<'a> {
    /// The unit.
    pub unit: &'a ManagedUnit,
    /// The number of hosts.
    pub members: usize,
    /// The number of those on which it is healthy.
    pub healthy: usize,
    /// The number of the healthy ones that do not restart.
    pub lasting: usize,
    /// The number of those that could not be reached or planned.
    pub unreachable: usize,
    /// Whether one gets a new list or quorum with its restart.
    pub is_reconfigured: bool,
    /// The leaving member that keeps its vote during the restarts.
    pub last: Option<LeavesLast>,
}

impl Voters<'_> {
    /// The move that starts or restarts the unit of one host.
    pub fn start(&self, own: &ManagedUnit, is_restart: bool, is_unhealthy: bool) -> Move {
        let quorum = self.raised_from().filter(|_| self.is_reconfigured).unwrap_or(majority(self.members));
        // No member can recover alone without a quorum, and an unhealthy one may need the hand-over.
        let is_lost = own.quorum && (self.healthy < quorum || self.last.is_some() && is_unhealthy);
        let joins = own.first_start.as_ref().is_some_and(|first| first.anew);
        match is_restart {
            true if !is_lost => Move::Restart,
            _ if joins && self.raised_from().is_some() => Move::Join,
            true => Move::RestartAtOnce,
            false => Move::Start,
        }
    }

    /// The fixed quorum of the existing members, if new ones raise it and the existing ones are enough for the larger one.
    fn raised_from(&self) -> Option<usize> {
        let is_fixed = matches!(self.unit.protocol, Protocol::FixedQuorum { .. });
        let old = self.unit.first_start.as_ref().filter(|_| is_fixed)?.joins.len();
        (majority(old) + 1..=old).contains(&majority(self.members)).then(|| majority(old))
    }

    /// Whether one member serves alone, and the others are to join it or to come back.
    pub(super) fn is_single(&self) -> bool {
        self.members > 1 && self.healthy == 1
    }

    /// Settings come before starts, and no restart or stop takes the quorum away.
    pub(super) fn keep_quorum(&self, count: &dyn Fn(Move) -> usize) -> Vec<Stage> {
        let (Self { members, unreachable, .. }, ManagedUnit { role, quorum, .. }) = (*self, self.unit);
        let mut stages = vec![
            Stage(Move::STARTS, After::Ended(&[Move::Prepare])),
            // The members of an ensemble become healthy only together.
            Stage(&[Move::AwaitHealthy], After::Ended(&[Move::Start, Move::RestartAtOnce, Move::HandOver])),
        ];
        if *quorum {
            let otherwise = "another member is down and did not come back, so this one is left running";
            stages.push(Stage(Move::ROLLING, After::Done(&[Move::AwaitHealthy], otherwise)));
        }
        // New members have no vote until the existing ones have the larger quorum.
        let is_raised = self.is_reconfigured && self.raised_from().is_some();
        let lacks_votes = is_raised && unreachable > 0 && self.healthy < majority(members);
        if *quorum && (members > 1 && members - unreachable <= majority(members) || lacks_votes) {
            let why = format!(
                "{unreachable} of the {members} {role} hosts cannot be used, and while another one restarts the rest would be \
                 no majority: bring back what is missing first"
            );
            stages.push(Stage(Move::ROLLING, After::Never(why)));
        }
        if unreachable > 0 {
            let hosts = format!("{unreachable} of the {members} remaining {role} hosts");
            let why = format!("{hosts} cannot be used, so this one keeps running");
            stages.push(Stage(&[Move::Leave, Move::LeaveLast], After::Never(why)));
        }
        // Running members go on until enough others for a quorum have started. A single one that serves waits for all others,
        // because not every new member has a vote at first.
        let (starts, restarts) = (count(Move::Start), count(Move::RestartAtOnce));
        let is_alone = self.is_single() && count(Move::Join) == 0;
        let needed = if is_alone { members - self.lasting } else { majority(members).min(starts + restarts) };
        let missing = needed.saturating_sub(restarts);
        stages.extend((missing > 0).then_some(Stage(&[Move::RestartAtOnce], After::Started(missing))));
        stages
    }
}

/// Leaving members run until the remaining ones have done everything that does not wait for them: otherwise a failure would leave
/// neither the old ensemble nor the new one.
pub(super) fn remaining_are_ready() -> After {
    use Move::{AwaitHealthy, Configure, Heal, Join, Prepare, Restart, RestartAtOnce, Start};
    let all = &[Prepare, Start, RestartAtOnce, AwaitHealthy, Heal, Restart, Join, Configure];
    After::Ready(all, "a remaining member is not ready to do without this one, which keeps running")
}
