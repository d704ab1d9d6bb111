//! The shared-list protocol: the service stores a single member list, as etcd does. The role's scripts change the list.
//! A new member adds itself at its first start, and the script of one of the role's settings removes the leaving
//! members.

use super::roster::{Roster, State, names};
use super::stage::{Move, Stage, remaining_are_ready};

/// A leaving member stops after the others have removed it.
pub(super) fn stages() -> Vec<Stage> {
    vec![Stage(&[Move::Leave], remaining_are_ready())]
}

/// Returns help if the strict reconfiguration check of etcd 3.4 would reject the change (server/etcdserver at v3.4.23).
pub(super) fn refuses(roster: &Roster<'_>, service: &str) -> Option<String> {
    let unhealthy = Some(names(&roster.with(State::Unhealthy))).filter(|names| !names.is_empty())?;
    let restore = " If a majority has lost its data, use `restore` (docs/emergencies.md#erased-masters).";
    let restore = if roster.with(State::Serving).is_empty() { restore } else { "" };
    Some(format!(
        "Repair {unhealthy} first: {service} adds and removes members only while the others are healthy.{restore}"
    ))
}
