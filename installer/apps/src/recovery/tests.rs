use serde_json::{Value, json};

use super::*;
use crate::view::tests::{http, typed};
use crate::view::{Master, View};

/// A task on `host` whose volume has a creation time that increases with `year`. With an empty `state`, the task only
/// holds its volume.
fn task(name: &str, host: &str, year: u32, state: &str) -> Value {
    let volume = format!("db#data#c232ab00-9414-11e{year}-b3c8-9f6bdeced846");
    let staged = (!state.is_empty()).then_some("1");
    json!({"id": format!("db.{name}"), "host": host, "state": format!("TASK_{}", if state.is_empty() { "STAGING" } else { state }),
        "stagedAt": staged, "localVolumes": [{"persistenceId": volume}]})
}

fn app(instances: u64, tasks: &[Value]) -> App {
    typed(json!({"id": "/db", "instances": instances, "tasks": tasks}))
}

/// The plan. The agent `d` has dropped its volumes, and `n` has a newer Mesos.
fn plan(app: &App, choice: Choice<'_>) -> Result<Option<Recovery>, String> {
    let master = Master::elected([&http(
        &json!({"elected_time": 1, "slaves": [{"hostname": "n", "version": "1.0.0"}]}),
    )])
    .ok();
    let volumes = [("d".to_owned(), BTreeSet::new())].into();
    Recovery::plan(
        &View { master, volumes, now: "2040-01-01T00:00:00Z".parse().ok(), ..View::default() },
        app,
        choice,
    )
    .map_err(|why| why.to_string())
}

fn pairs(instances: u64, tasks: &[Value], choice: Choice<'_>) -> Result<String, String> {
    let plan = plan(&app(instances, tasks), choice)?.ok_or("nothing")?;
    let names = |holders: &[Holder]| holders.iter().map(|it| &it.task[3..]).collect::<Vec<_>>().join(",");
    Ok(format!("{}>{} -{}", names(&plan.sources), names(&plan.targets), names(&plan.released)))
}

#[test]
fn the_data_goes_to_the_replacement_and_never_to_another_replica() {
    let all = Choice::default();
    let (lost, replica, new) =
        (task("lost", "a", 1, "LOST"), task("replica", "b", 2, "RUNNING"), task("new", "c", 5, "RUNNING"));
    assert_eq!(pairs(2, &[new.clone(), lost.clone(), replica.clone()], all).unwrap(), "lost>new -");
    assert_eq!(
        pairs(2, &[lost.clone(), replica.clone()], all).unwrap(),
        "lost> -",
        "there is no replacement yet"
    );
    assert_eq!(pairs(2, &[task("dropped", "d", 1, ""), replica.clone()], all).unwrap(), "dropped> -");
    let both = [lost.clone(), task("too", "c", 2, "LOST"), new.clone(), task("next", "b", 6, "RUNNING")];
    assert_eq!(pairs(2, &both, all).unwrap(), "lost,too>next,new -", "on the same agent where possible");

    let unreplaced = pairs(1, &both[..2], all).unwrap_err();
    assert!(unreplaced.contains("--release") && !unreplaced.contains("--into"), "{unreplaced}");

    let twice = [lost, task("again", "a", 3, "LOST"), replica, new];
    assert!(pairs(2, &twice, all).unwrap_err().starts_with("cannot determine which task"));
    assert_eq!(pairs(2, &twice, Choice { from: Some("db.lost"), ..all }).unwrap(), "lost>new -again");
    assert_eq!(
        pairs(2, &twice, Choice { from: Some("db.lost"), into: Some("db.replica"), ..all }).unwrap(),
        "lost>replica -again"
    );
    assert_eq!(pairs(2, &twice, Choice { release: true, ..all }).unwrap(), "> -lost,again");
    assert!(
        pairs(2, &twice, Choice { from: Some("db.new"), ..all })
            .unwrap_err()
            .contains("not a task with a lost")
    );
}

#[test]
fn an_orphaned_volume_is_used_only_on_request() {
    let (all, tasks) = (Choice::default(), [task("old", "a", 1, ""), task("new", "b", 2, "RUNNING")]);
    assert!(pairs(1, &tasks, all).unwrap_err().contains("choose one with --from"));
    assert_eq!(pairs(1, &tasks, Choice { from: Some("db.old"), ..all }).unwrap(), "old>new -");
    assert_eq!(
        pairs(0, &tasks[..1], Choice { release: true, ..all }).unwrap_err(),
        "nothing",
        "it is only scaled down"
    );
    assert_eq!(pairs(1, &tasks[1..], all).unwrap_err(), "nothing");
    assert!(pairs(1, &[task("lost", "n", 1, "LOST")], all).unwrap_err().contains("deletes a volume's data"));
}

/// Each step is derived from the record and the cluster's state alone, so a run can be resumed after being killed at
/// any point.
#[test]
fn the_steps_follow_from_the_state() {
    let (lost, replica) = (task("lost", "a", 1, "LOST"), task("replica", "b", 2, "RUNNING"));
    let with = |instances, tasks: &[Value]| app(instances, &[std::slice::from_ref(&replica), tasks].concat());
    let first = with(2, std::slice::from_ref(&lost));
    let recovery = plan(&first, Choice::default()).unwrap().unwrap();
    assert_eq!(recovery.next(&first, false), Step::Send(Call::release(&["db.lost"])));
    assert_eq!(recovery.next(&with(2, &[task("lost", "a", 1, "RUNNING")]), false), Step::Obsolete);
    assert!(
        matches!(recovery.next(&with(2, &[task("new", "a", 5, "")]), false), Step::Wait(_)),
        "it is only reserved"
    );

    let (runs, stopped) = ([task("new", "a", 5, "RUNNING")], [task("new", "a", 5, "")]);
    let Step::Record(recovery) = recovery.next(&with(2, &runs), false) else { panic!() };
    let stored = serde_json::to_vec(&recovery).unwrap();
    assert_eq!(Recovery::parse("/db", &stored), Ok(Some(recovery.clone())));
    assert_eq!(recovery.next(&with(2, &runs), false), Step::Send(Call::stop_tasks(&["db.new"], false)));
    let stopping =
        typed(json!({"id": "/db", "instances": 1, "tasks": [replica, runs[0]], "deployments": [{}]}));
    assert!(matches!(recovery.next(&stopping, false), Step::Wait(_)));
    assert_eq!(recovery.next(&with(1, &stopped), false), Step::Transfer);
    let extra = [stopped[0].clone(), task("extra", "c", 6, "")];
    assert_eq!(recovery.next(&with(1, &extra), true), Step::Send(Call::release(&["db.extra"])));
    let back = Step::Send(Call::scale("/db", 2, false));
    assert_eq!(recovery.next(&with(1, &stopped), true), back);
    assert_eq!(recovery.next(&app(1, &runs), false), back, "it has started in another replica's place");
    assert_eq!(recovery.clone().cancelled().next(&with(1, &stopped), false), back);
    assert_eq!(recovery.next(&with(2, &runs), true), Step::Finish);
    assert_eq!(recovery.next(&with(5, &runs), true), Step::Finish, "another number stands");
    assert!(matches!(recovery.next(&with(5, &runs), false), Step::Record(Recovery { instances: 5, .. })));
}

#[test]
fn replicas_are_replaced_one_at_a_time() {
    let (first, second) = (task("first", "d", 1, ""), task("second", "d", 2, ""));
    let with = |other: Value| app(2, &[other, second.clone()]);
    let recovery = plan(&with(first.clone()), Choice::default()).unwrap().unwrap();
    assert_eq!(recovery.next(&with(first), false), Step::Send(Call::release(&["db.first"])));
    assert!(matches!(recovery.next(&with(task("new", "a", 5, "")), false), Step::Wait(_)));
    let replaced = with(task("new", "a", 5, "RUNNING"));
    assert_eq!(recovery.next(&replaced, false), Step::Send(Call::release(&["db.second"])));
}

#[test]
fn a_record_cannot_lead_out_of_the_volumes() {
    let recovery = plan(&app(1, &[task("lost", "a", 1, "LOST")]), Choice::default()).unwrap().unwrap();
    let text = serde_json::to_string(&recovery).unwrap();
    assert!(
        Recovery::parse("/db", text.replace("db#data", "../..").as_bytes())
            .unwrap_err()
            .message
            .contains("damaged")
    );
    assert!(Recovery::parse("/db", br#"{"format": 2}"#).unwrap_err().message.contains("later version"));
}
