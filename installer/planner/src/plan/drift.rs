//! Compares the plans that an operator has approved with new ones.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, HostPlan};
use model::HostName;
use model::diagnostic::commas;

/// Compares the plans that the operator approved (`agreed`) with newly computed ones (`new`). Returns a message for
/// each host whose changes differ.
pub fn drift(agreed: &[HostPlan], new: &[&HostPlan]) -> Vec<String> {
    let mut drifted = Vec::new();
    let mut new: BTreeMap<&HostName, &HostPlan> = new.iter().map(|plan| (&plan.host, *plan)).collect();
    for was in agreed {
        match new.remove(&was.host) {
            Some(now) => drifted
                .extend(difference(&changes(was), &changes(now)).map(|what| format!("{} {what}", was.host))),
            None => drifted.push(format!("{} can no longer be planned", was.host)),
        }
    }
    drifted.extend(new.keys().map(|host| format!("{host} is not in the saved plan")));
    drifted
}

/// Describes the actions that only one of `was` and `now` has; `None` if they are the same.
fn difference(was: &[&Action], now: &[&Action]) -> Option<String> {
    let keys = |actions: &[&Action]| -> Vec<String> { actions.iter().copied().map(key).collect() };
    let (was_keys, now_keys) = (keys(was), keys(now));
    if was_keys == now_keys {
        return None;
    }
    let only_in = |actions: &[&Action], keys: &[String], other_keys: &[String]| -> BTreeSet<String> {
        let actions = actions.iter().zip(keys).filter(|(_, key)| !other_keys.contains(key));
        actions.map(|(action, _)| action.to_string()).collect()
    };
    let (before, after) = (only_in(was, &was_keys, &now_keys), only_in(now, &now_keys, &was_keys));
    let parts = [
        ("now also needs", &after - &before),
        ("no longer needs", &before - &after),
        ("needs different content for", &before & &after),
    ];
    let said = parts.into_iter().filter(|(_, actions)| !actions.is_empty());
    let said: Vec<String> = said.map(|(verb, actions)| format!("{verb}: {}", commas(actions))).collect();
    Some(if said.is_empty() {
        "needs the same changes in a different order".to_owned()
    } else {
        said.join("; ")
    })
}

/// A comparison key that is equal for actions with the same effect on the host. Starting and restarting a unit have the
/// same key, because a planned restart becomes a start if the unit has stopped in the meantime.
fn key(action: &Action) -> String {
    match action {
        Action::Start(start) => start.unit.to_string(),
        Action::Restart(restart) => restart.unit.to_string(),
        other => other.saved_form(),
    }
}

/// The actions of a plan that change the host. Waits are ignored. Uploads are ignored too, because an interrupted run
/// may already have completed them.
fn changes(plan: &HostPlan) -> Vec<&Action> {
    plan.steps
        .iter()
        .map(|step| &step.action)
        .filter(|action| action.changes_host() && !matches!(action, Action::Upload(_)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Payload, Restart, Start, Step, Stop, Upload};
    use model::Digest;

    fn plan(host: &str, actions: Vec<Action>) -> HostPlan {
        let steps = actions.into_iter().map(|action| Step { action, reason: "changed".to_owned() });
        HostPlan::new(host.parse().unwrap(), steps.collect())
    }

    fn stop(unit: &str) -> Action {
        Action::Stop(Stop::new(unit.parse().unwrap()))
    }

    #[test]
    fn only_other_changes_are_a_difference() {
        let upload = Action::Upload(Upload {
            package: "web-1-1.x86_64".parse().unwrap(),
            digest: Digest::of("web"),
            size: 3,
            mirrors: Vec::new(),
            source: Payload::default(),
        });
        let agreed = [plan("a", vec![upload, stop("a.service")]), plan("b", vec![]), plan("c", vec![])];
        let same = [plan("a", vec![stop("a.service")]), plan("b", vec![]), plan("c", vec![])];
        assert!(
            drift(&agreed, &same.iter().collect::<Vec<_>>()).is_empty(),
            "the upload was completed before"
        );
        let restart = Action::Restart(Restart::new("a.service".parse().unwrap()));
        let start = Action::Start(Start { unit: "a.service".parse().unwrap(), first: Payload::default() });
        assert!(
            drift(&[plan("a", vec![restart])], &[&plan("a", vec![start])]).is_empty(),
            "it stopped meanwhile"
        );
        let other = [plan("a", vec![stop("b.service")]), plan("b", vec![]), plan("d", vec![])];
        insta::assert_snapshot!(drift(&agreed, &other.iter().collect::<Vec<_>>()).join("\n"), @"
        a now also needs: stop and disable b.service; no longer needs: stop and disable a.service
        c can no longer be planned
        d is not in the saved plan
        ");
    }
}
