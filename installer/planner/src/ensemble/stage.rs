//! Describes as data the order in which ensemble members start, restart and stop within one plan. Also defines the
//! stages of that order that all membership protocols share.

use config::desired::{LeavesLast, ManagedUnit, Protocol};
use config::resolve::majority;

/// What a host does with a unit. The variants are in the order in which one host performs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Move {
    /// Stops the unit on a host that has lost the role.
    Leave,
    /// Makes the tie-breaker (the member that leaves last) give up leadership and follow a member that stays.
    HandOver,
    /// Stops the tie-breaker: the leaving member that kept voting while the other members restarted.
    LeaveLast,
    /// Applies settings before the unit starts.
    Prepare,
    Start,
    /// Restarts the unit on all hosts at once, since there is no quorum to preserve.
    RestartAtOnce,
    /// Waits until the unit is healthy.
    AwaitHealthy,
    /// Restarts an unhealthy unit as part of a rolling restart, and waits until it is healthy.
    Heal,
    /// Restarts a healthy unit as part of a rolling restart, and waits until it is healthy again.
    Restart,
    /// Starts a new member whose addition raises the quorum size, and waits until it is healthy.
    Join,
    /// Applies a setting that is stored inside the service, and so needs the unit to be running.
    Configure,
}

impl Move {
    /// The moves that start a process.
    pub const STARTS: &[Self] = &[Self::Start, Self::RestartAtOnce, Self::Heal, Self::Restart, Self::Join];
    /// The actions that are part of a rolling restart.
    pub const ROLLING: &[Self] = &[Self::Heal, Self::Restart];
}

/// An ordering rule: a set of moves (actions on a unit), and the condition that they wait for. A move can be in several
/// stages.
#[derive(Debug)]
pub struct Stage(pub &'static [Move], pub After);

/// A condition on the moves (actions on a unit) of all hosts. The string in a variant is the reason that is reported if
/// the condition fails and the waiting move is skipped.
#[derive(Debug)]
pub enum After {
    /// The listed actions have finished on all hosts, successfully or not.
    Ended(&'static [Move]),
    /// The listed actions have succeeded on all hosts.
    Done(&'static [Move], &'static str),
    /// Every host that performs one of the listed actions has completed all the steps that come before that action.
    /// Those hosts are themselves exempt from waiting for this condition.
    Reached(&'static [Move], &'static str),
    /// Every host that performs one of the listed actions has got as far as it can. That is, it has completed its steps
    /// up to that action, except those that depend on the actions which are waiting for this condition.
    Ready(&'static [Move], &'static str),
    /// The unit has started successfully on this many hosts.
    Started(usize),
    /// The condition is never met.
    Never(String),
}

/// A summary of the hosts that should run a unit, after planning.
#[derive(Debug, Clone, Copy)]
pub struct Voters<'a> {
    pub unit: &'a ManagedUnit,
    /// The number of hosts that should run the unit.
    pub members: usize,
    /// The number of hosts on which the unit is healthy.
    pub healthy: usize,
    /// The number of hosts on which the unit is healthy and is not restarted.
    pub lasting: usize,
    /// The number of hosts that could not be reached or planned.
    pub unreachable: usize,
    /// Whether the run restarts any member with a new member list or quorum size.
    pub is_reconfigured: bool,
    /// The tie-breaker: the leaving member that keeps its vote during the restarts.
    pub last: Option<LeavesLast>,
}

impl Voters<'_> {
    /// Chooses the kind of start or restart for the unit on one host.
    pub fn start(&self, own: &ManagedUnit, is_restart: bool, is_unhealthy: bool) -> Move {
        let quorum = self.raised_from().filter(|_| self.is_reconfigured).unwrap_or(majority(self.members));
        // Restart all members at once, instead of one at a time, in two cases. First, if the quorum is lost, no member
        // can become healthy on its own. Second, while the last leaving member (the tie-breaker) is still running, an
        // unhealthy member may be unable to recover until that member gives up leadership.
        let is_lost = own.quorum && (self.healthy < quorum || self.last.is_some() && is_unhealthy);
        let joins = own.first_start.as_ref().is_some_and(|first| first.anew);
        match is_restart {
            true if !is_lost => Move::Restart,
            _ if joins && self.raised_from().is_some() => Move::Join,
            true => Move::RestartAtOnce,
            false => Move::Start,
        }
    }

    /// If adding Mesos masters raises their quorum size, returns the current, smaller size. Returns `None` if the size
    /// does not rise, or if the existing masters alone are too few to form the larger quorum.
    fn raised_from(&self) -> Option<usize> {
        let is_fixed = matches!(self.unit.protocol, Protocol::FixedQuorum { .. });
        let old = self.unit.first_start.as_ref().filter(|_| is_fixed)?.joins.len();
        (majority(old) + 1..=old).contains(&majority(self.members)).then(|| majority(old))
    }

    /// Whether exactly one of several members is serving, while the others have yet to join or recover.
    pub(super) fn is_single(&self) -> bool {
        self.members > 1 && self.healthy == 1
    }

    /// The ordering rules that every service gets. They apply settings before units start, and keep restarts and stops
    /// from breaking the quorum.
    pub(super) fn keep_quorum(&self, count: &dyn Fn(Move) -> usize) -> Vec<Stage> {
        let (Self { members, unreachable, .. }, ManagedUnit { role, quorum, .. }) = (*self, self.unit);
        let mut stages = vec![
            Stage(Move::STARTS, After::Ended(&[Move::Prepare])),
            // The members of an ensemble become healthy only together.
            Stage(&[Move::AwaitHealthy], After::Ended(&[Move::Start, Move::RestartAtOnce, Move::HandOver])),
        ];
        if *quorum {
            let otherwise = "another member is down and did not recover, so this one is left running";
            stages.push(Stage(Move::ROLLING, After::Done(&[Move::AwaitHealthy], otherwise)));
        }
        // New members have no vote until the existing ones have the larger quorum.
        let is_raised = self.is_reconfigured && self.raised_from().is_some();
        let lacks_votes = is_raised && unreachable > 0 && self.healthy < majority(members);
        if *quorum && (members > 1 && members - unreachable <= majority(members) || lacks_votes) {
            let why = format!(
                "{unreachable} of the {members} {role} hosts cannot be used in this run, so restarting \
                 this member would break the quorum: bring the missing hosts back first"
            );
            stages.push(Stage(Move::ROLLING, After::Never(why)));
        }
        if unreachable > 0 {
            let hosts = format!("{unreachable} of the {members} remaining {role} hosts");
            let why = format!("{hosts} cannot be used, so this member is not stopped");
            stages.push(Stage(&[Move::Leave, Move::LeaveLast], After::Never(why)));
        }
        // Delay restarting the running members until enough other members have started to form a quorum. If only one
        // member is serving, delay its restart until all the others have started, because not every new member has a
        // vote at first.
        let (starts, restarts) = (count(Move::Start), count(Move::RestartAtOnce));
        let is_alone = self.is_single() && count(Move::Join) == 0;
        let needed = if is_alone { members - self.lasting } else { majority(members).min(starts + restarts) };
        let missing = needed.saturating_sub(restarts);
        stages.extend((missing > 0).then_some(Stage(&[Move::RestartAtOnce], After::Started(missing))));
        stages
    }
}

/// The condition that must hold before a leaving member is stopped: the members that stay have completed every step
/// that does not depend on this stop. If the member stopped earlier, a failure could leave neither the old ensemble nor
/// the new one working.
pub(super) fn remaining_are_ready() -> After {
    use Move::{AwaitHealthy, Configure, Heal, Join, Prepare, Restart, RestartAtOnce, Start};
    let all = &[Prepare, Start, RestartAtOnce, AwaitHealthy, Heal, Restart, Join, Configure];
    After::Ready(all, "a member that stays in the ensemble is not ready, so this member is not removed yet")
}
