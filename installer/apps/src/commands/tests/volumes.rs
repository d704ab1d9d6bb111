use super::*;
use crate::health;
use crate::marathon::api::AppState;

const OLD: &str = "shop_app.001";

fn database(command: &str) -> Value {
    let mut app = app(command, 1, 0.5);
    let volume = json!({"containerPath": "data", "persistent": {"size": 10}});
    app["container"] = json!({"docker": {"image": "db"}, "volumes": [volume]});
    app
}

fn replicas(command: &str) -> Value {
    let mut app = database(command);
    (app["instances"], app["constraints"]) = (2.into(), json!([["hostname", "UNIQUE"]]));
    app
}

#[test]
fn a_constraint_cannot_exclude_the_agent_of_a_volume() {
    let pinned = |agent: &str| {
        let mut app = database("db");
        app["constraints"] = json!([["hostname", "CLUSTER", agent]]);
        app
    };
    let mut model = Model::running(&database("db"));
    for options in [FORCE, LaunchOptions { dry_run: true, ..PLAIN }] {
        let outcome = model.launch(&pinned("agent-2"), options);
        assert_outcome(&outcome, AppOutcome::Failed, "`hostname CLUSTER agent-2` excludes agent-1");
    }
    assert_eq!(model.versions.len(), 1);
    assert!(model.launch(&pinned("agent-1"), PLAIN).is_ok());
}

#[test]
fn replicas_get_their_own_agents_wherever_the_launch_is_stopped() {
    for exists in [false, true] {
        at_every_step(|fault| {
            let mut model = if exists { Model::running(&database("old")) } else { Model::default() };
            model.fake.planned = Some(fault);
            let outcome = model.launch(&replicas("db"), PLAIN);
            assert!(!outcome.is_ok() || model.commands() == ["db"; 2], "{fault:?}");
            let has_happened = model.fake.next_run();

            assert!(model.launch(&replicas("db"), PLAIN).is_ok(), "{fault:?}");
            let agents = Vec::from_iter(model.tasks.values().map(|task| task.host));
            assert_eq!(agents, ["agent-1", "agent-2"], "{fault:?}");
            has_happened
        });
    }
}

#[test]
fn a_rollback_restores_the_definition_and_then_the_count() {
    let mut model = Model::running(&database("db"));
    assert_outcome(&model.launch(&replicas("bad"), ROLLBACK), AppOutcome::RolledBack, "1 of 1");
    assert_eq!((model.commands(), model.live()), (vec!["db"], vec![OLD.to_owned()]));
}

#[test]
fn a_rollback_finds_the_last_good_version_when_none_of_its_tasks_is_left() {
    for second in ["bad", "bad too"] {
        at_every_step(|fault| {
            let mut model = Model::running(&database("db"));
            model.fake.planned = Some(fault);
            model.launch(&database("bad"), PLAIN);
            let has_happened = model.fake.next_run();

            let outcome = model.launch(&database(second), FORCED_ROLLBACK);
            assert_eq!(outcome.kind, AppOutcome::RolledBack, "{fault:?}: {outcome:?}");
            assert_eq!((model.commands(), model.fake.launches.len()), (vec!["db"], 0), "{fault:?}");
            has_happened
        });
    }
}

#[test]
fn a_rollback_does_not_skip_a_version_that_others_have_deployed() {
    let mut model = Model::running(&database("db"));
    model.launch(&database("bad"), PLAIN);
    model.deploy(&database("newer schema"), false);
    model.deploy(&database("bad"), false);
    let outcome = model.launch(&database("bad too"), FORCED_ROLLBACK);
    assert_outcome(&outcome, AppOutcome::Waiting, "no version that is known to have worked");
}

#[test]
fn the_tasks_of_a_dead_agent_are_not_running_although_the_master_lists_them() {
    let mut model = Model::running(&database("db"));
    assert_eq!(model.condition(), "running: ");
    model.are_agents_off = true;
    let outlook =
        "away for 6 min 0 s, Marathon replaces its tasks, and those with volumes wait for `apps recover`";
    assert!(model.condition().starts_with("stuck") && model.condition().ends_with(outlook));

    let view = model.view();
    let state = AppState::from(&view.apps[0]);
    assert_eq!((state.running, state.tasks[0].healthy), (0, None));
    let [finding] = &health::with_unreachable_agents(&SITE.0, &view, Vec::new())[..] else {
        panic!("{view:?}")
    };
    assert_eq!(finding.host.as_ref().unwrap().as_str(), "agent-1");
    assert!(finding.seen.contains("/shop/app (1 of 1, with a volume)") && finding.seen.ends_with(outlook));
    assert!(finding.seen.contains("still serving: 0 tasks of /shop/app"), "{finding:?}");
}

#[test]
fn a_collision_with_the_old_executor_does_not_hide_a_crash() {
    for (ends, is_failure) in
        [(["TASK_FAILED", "TASK_KILLED"], false), (["TASK_KILLED", "TASK_FAILED"], true)]
    {
        let mut model = Model::running(&database("db"));
        let id = model.live().remove(0);
        let [earlier, last] =
            ends.map(|end| json!({"id": id, "state": end, "statuses": [{"state": "TASK_RUNNING"}]}));
        let collision = json!({"id": id, "state": "TASK_FAILED", "statuses": [{"state": "TASK_FAILED"}]});
        model.history = Some(("Container terminated", json!([earlier, last, collision])));
        assert_eq!(model.view().apps[0].own_failure().is_some(), is_failure, "{ends:?}");
    }
}

#[test]
fn a_repeated_launch_that_succeeds_forgets_the_earlier_version() {
    let mut model = Model::running(&database("db"));
    let without_waiting = LaunchOptions { deploy: DeployOptions { waits: false, ..DEPLOY }, ..PLAIN };
    model.launch(&database("newer schema"), without_waiting);
    assert_eq!(model.fake.launches.len(), 1);
    assert_eq!(model.launch(&database("newer schema"), PLAIN).kind, AppOutcome::Running);
    assert_eq!(model.fake.launches.len(), 0);
}
