use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::*;
use crate::view::Master;
use crate::view::tests::{http, typed};

/// A name, a host, a year for the age of its volume, a state and a standing. A task without a state only holds its
/// volume. The agent `d` has dropped its volumes, and `n` has a newer Mesos.
type Task = (&'static str, &'static str, u32, &'static str, &'static str);

const ALL: Choice<'_> = Choice { from: None, into: None, release: false };
const RELEASE: Choice<'_> = Choice { release: true, ..ALL };
const REPLICA: Task = ("replica", "b", 2, "RUNNING", "replica");

fn steps(instances: u64, tasks: &[Task], choice: Choice<'_>) -> Result<String, String> {
    let volume = |year| format!("db#data#c232ab00-9414-11e{year}-b3c8-9f6bdeced846");
    let listed = |&(name, host, year, state, _): &Task| {
        json!({"id": name, "host": host, "state": format!("TASK_{state}"), "stagedAt": (!state.is_empty()).then_some("1"),
            "localVolumes": [{"persistenceId": volume(year)}]})
    };
    let entry = |&(name, host, year, _, standing): &Task| {
        json!({"task": name, "host": host, "volumes": [volume(year)], "standing": standing, "is_dropped": false,
            "is_waiting": standing == "spare"})
    };
    let app = typed(
        json!({"id": "/db", "instances": instances, "tasks": Value::from_iter(tasks.iter().map(listed))}),
    );
    let standings =
        typed(json!({"instances": instances, "tasks": Value::from_iter(tasks.iter().map(entry))}));
    let state = json!({"elected_time": 1, "slaves": [{"hostname": "n", "version": "1.0.0"}]});
    let view = View {
        master: Master::elected([&http(&state)]).ok(),
        volumes: [("d".to_owned(), BTreeSet::new())].into(),
        now: "2040-01-01T00:00:00Z".parse().ok(),
        ..View::default()
    };
    let shown = |step: Step| match step {
        Step::Release(it) => format!("-{}", it.task),
        Step::Choose(it) => format!("+{}", it.task),
        Step::Copy { source, target } => {
            format!("{}>{}", source.task, target.map(|it| it.task).unwrap_or_default())
        }
    };
    let steps = plan(&view, &app, &standings, choice).map_err(|why| why.to_string())?;
    Ok(Vec::from_iter(steps.into_iter().map(shown)).join(" "))
}

#[test]
fn a_spare_without_a_volume_is_released() {
    let (void, stale) = (("void", "d", 1, "", "spare"), ("stale", "a", 3, "", "orphaned"));
    assert_eq!(steps(2, &[void, REPLICA, stale], ALL).unwrap(), "-void");
}

#[test]
fn the_data_of_a_replica_goes_to_its_replacement_and_never_to_another_replica() {
    let (lost, dropped) = (("lost", "a", 1, "LOST", "replica"), ("dropped", "d", 1, "", "replica"));
    let (stale, spare) = (("stale", "a", 3, "", "orphaned"), ("spare", "c", 5, "", "spare"));
    let tasks = [lost, dropped, REPLICA, stale, spare];
    assert_eq!(steps(3, &tasks, ALL).unwrap(), "lost> dropped>");
    assert_eq!(steps(3, &tasks, RELEASE).unwrap(), "-lost -dropped -stale");
    let from = Choice { from: Some("lost"), ..ALL };
    assert_eq!(steps(3, &tasks, from).unwrap(), "lost>");
    assert_eq!(steps(3, &tasks, Choice { into: Some("spare"), ..from }).unwrap(), "lost>spare");
    assert!(
        steps(3, &tasks, Choice { into: Some("dropped"), ..from }).unwrap_err().contains("a volume in use")
    );
    assert!(
        steps(3, &tasks, Choice { from: Some("replica"), ..ALL })
            .unwrap_err()
            .contains("not a task with a lost")
    );
    assert!(steps(0, &[lost], ALL).unwrap_err().contains("no instance to receive"));
}

#[test]
fn the_data_of_a_replaced_task_goes_to_the_newest_replica() {
    let (lost, new) = (("lost", "a", 1, "LOST", "orphaned"), ("new", "c", 5, "RUNNING", "replica"));
    assert_eq!(steps(2, &[new, lost, REPLICA], ALL).unwrap(), "lost>new");

    let twice = [lost, ("again", "a", 3, "LOST", "orphaned"), REPLICA, new];
    assert!(steps(2, &twice, ALL).unwrap_err().starts_with("cannot determine which task"));
    let from = Choice { from: Some("lost"), ..ALL };
    assert_eq!(steps(2, &twice, from).unwrap(), "lost>new");
    assert_eq!(steps(2, &twice, Choice { into: Some("replica"), ..from }).unwrap(), "lost>replica");
    assert!(steps(2, &[("late", "a", 7, "LOST", "orphaned"), REPLICA, new], ALL).is_err());
}

#[test]
fn an_orphaned_volume_is_used_only_on_request() {
    let tasks = [("old", "a", 1, "", "orphaned"), REPLICA];
    assert!(steps(1, &tasks, ALL).unwrap_err().contains("choose one with --from"));
    assert_eq!(steps(1, &tasks, Choice { from: Some("old"), ..ALL }).unwrap(), "old>replica");
    assert_eq!(
        steps(0, &[("stopped", "a", 1, "", "replica")], RELEASE).unwrap(),
        "",
        "it is only scaled down"
    );
    assert_eq!(steps(1, &[REPLICA], ALL).unwrap(), "");
    assert!(
        steps(1, &[("lost", "n", 1, "LOST", "replica")], ALL)
            .unwrap_err()
            .contains("deletes a volume's data")
    );
}

#[test]
fn an_undecided_volume_is_chosen_without_a_copy_unless_it_is_lost() {
    let tasks = [("here", "a", 1, "", "undecided"), ("away", "b", 2, "LOST", "undecided")];
    assert_eq!(steps(1, &tasks, Choice { from: Some("here"), ..ALL }).unwrap(), "+here");
    assert_eq!(steps(1, &tasks, Choice { from: Some("away"), ..ALL }).unwrap(), "+away away>");
    assert!(steps(1, &tasks, RELEASE).unwrap_err().contains("choose one with --from"));
}

#[test]
fn standings_cannot_lead_out_of_the_volumes() {
    let is_valid = |task: &str, volume: &str| {
        let entry = json!({"task": task, "host": "a", "volumes": [volume], "standing": "replica", "is_dropped": false,
            "is_waiting": false});
        typed::<Standings>(json!({"instances": 1, "tasks": [entry]})).is_valid()
    };
    assert!(is_valid("db.1", "db#data#1"));
    assert!(!is_valid("db.1", "../../etc") && !is_valid("../lock", "db#data#1"));
}
