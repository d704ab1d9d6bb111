//! Membership changes for services that store one member list for all members, as etcd does. The role's scripts change
//! that list. A new member adds itself at its first start. Leaving members are removed by the script that applies one
//! of the role's settings.

use super::roster::{Roster, State, names};
use super::stage::{Move, Stage, remaining_are_ready};

/// The ordering rule for shrinking the ensemble: a leaving member stops only after the other members have removed it
/// from the member list.
pub(super) fn stages() -> Vec<Stage> {
    vec![Stage(&[Move::Leave], remaining_are_ready())]
}

/// Returns a help text for the operator if etcd would reject the membership change because a member is unhealthy. This
/// mirrors the strict reconfiguration check of etcd 3.4 (server/etcdserver at v3.4.23).
pub(super) fn refuses(roster: &Roster<'_>, service: &str) -> Option<String> {
    let unhealthy = Some(names(&roster.with(State::Unhealthy))).filter(|names| !names.is_empty())?;
    let restore = " If a majority has lost its data, use `restore` (docs/emergencies.md#erased-masters).";
    let restore = if roster.with(State::Serving).is_empty() { restore } else { "" };
    Some(format!(
        "Repair {unhealthy} first: {service} adds and removes members only while the others are healthy.{restore}"
    ))
}
