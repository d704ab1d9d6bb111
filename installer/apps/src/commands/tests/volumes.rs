use super::model::State;
use super::*;
use crate::api::AppState;
use crate::health;
use crate::recovery::Choice;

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

impl Model {
    /// A database whose volume has stayed on a host that is no longer an agent.
    fn after_a_loss() -> Self {
        let mut model = Self::running(&database("db"));
        model.data.insert(OLD.to_owned(), "orders".to_owned());
        let task = model.tasks.get_mut(OLD).unwrap();
        (task.host, task.state) = ("retired", State::Lost);
        model
    }

    fn recover(&mut self) -> Outcome {
        let options =
            RecoverOptions { choice: Choice::default(), dry_run: false, timeout: DEPLOY.timeout, run: "run" };
        self.command(|session| recover(session, ID, options, || Ok(())))
    }
}

#[test]
fn a_recovery_that_is_stopped_at_any_step_blocks_deployments_until_it_is_resumed() {
    let mut was_scaled_down = false;
    at_every_step(|fault| {
        let mut model = Model::after_a_loss();
        model.fake.planned = Some(fault);
        model.recover();
        let has_happened = model.fake.next_run();
        if !model.fake.records.is_empty() {
            was_scaled_down |= model.definition()["instances"] == 0;
            assert!(model.condition().starts_with("recovering"), "{fault:?}");
            for outcome in [model.launch(&database("db"), FORCE), model.restart(DEPLOY)] {
                assert_outcome(&outcome, AppOutcome::Failed, "the recovery of /shop/app is unfinished");
            }
        }

        let outcome = model.recover();
        assert!(outcome.is_ok() && model.fake.records.is_empty(), "{fault:?}: {outcome:?}");
        let [task] = &model.live()[..] else { panic!("{fault:?}: {:?}", model.tasks) };
        assert_eq!(
            [task.as_str(), OLD, "newer"].map(|name| &model.data[name]),
            ["orders", "orders", ""],
            "{fault:?}"
        );
        has_happened
    });
    assert!(was_scaled_down);
}

#[test]
fn a_host_that_has_left_the_inventory_must_be_added_again() {
    let mut model = Model::after_a_loss();
    model.tasks.get_mut(OLD).unwrap().host = "deleted";
    assert_outcome(&model.recover(), AppOutcome::Failed, "roles = []");
    assert!(model.tasks.contains_key(OLD) && model.fake.records.is_empty());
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
fn the_owner_of_a_docker_volume_is_explained_at_its_creation_and_after_a_crash() {
    let is_explained = |model: &Model| model.fake.messages.concat().contains("must `chown` its volume");
    assert!(!is_explained(&Model::running(&database("chown -R db /data && db"))));
    let mut model = Model::running(&database("db"));
    assert!(is_explained(&model));
    model.launch(&database("bad"), PLAIN);
    assert!(model.condition().contains("docs/volumes.md#owners"));
}

#[test]
fn a_recovery_does_not_wait_for_the_launch_delay_of_denied_starts() {
    let mut model = Model::after_a_loss();
    assert!(model.recover().is_ok() && model.is_delay_reset);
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

const TO_FILE: FileOptions<'_> =
    FileOptions { app: ID, task: None, file: "db.tar", dry_run: false, timeout: DEPLOY.timeout, run: "run" };

impl Model {
    fn with_data(data: &str) -> (Self, String) {
        let mut model = Self::running(&database("db"));
        let task = model.live().remove(0);
        model.data.insert(task.clone(), data.to_owned());
        (model, task)
    }

    fn save(&mut self) -> (Outcome, Vec<u8>) {
        let mut file = Vec::new();
        (self.command(|session| save(session, TO_FILE, &mut file, || Ok(()))), file)
    }

    fn load(&mut self, file: &[u8]) -> Outcome {
        let file = &mut std::io::Cursor::new(file);
        let index = crate::volume_file::Index::verify("db.tar", file).unwrap();
        self.command(|session| load(session, TO_FILE, (&index, file), || Ok(())))
    }
}

#[test]
fn a_task_runs_again_wherever_its_save_or_load_is_stopped() {
    let (_, file) = Model::with_data("orders").0.save();
    at_every_step(|fault| {
        let [(mut saved, source), (mut loaded, target)] = ["orders", "earlier"].map(Model::with_data);
        (saved.fake.planned, loaded.fake.planned) = (Some(fault), Some(fault));
        let (outcome, written) = saved.save();
        assert!(outcome.kind == AppOutcome::Failed || written == file, "{fault:?}: {outcome:?}");
        loaded.load(&file);
        assert!(loaded.data.values().any(|data| data == "earlier"), "{fault:?}");
        for model in [&saved, &loaded] {
            let is_recorded = fault.0 == Fault::Kill && !model.fake.records.is_empty();
            assert!(model.definition()["instances"] == 1 || is_recorded, "{fault:?}");
        }

        let has_happened = saved.fake.next_run() | loaded.fake.next_run();
        for model in [&mut saved, &mut loaded] {
            // Marathon needs a moment to start the task.
            (0..5).for_each(|_| drop(model.view()));
        }
        assert_eq!(
            (saved.save().1, loaded.load(&file).kind),
            (file.clone(), AppOutcome::Running),
            "{fault:?}"
        );
        assert_eq!(
            (saved.live(), loaded.live(), &*loaded.data[&target]),
            (vec![source], vec![target], "orders")
        );
        has_happened
    });
}

#[test]
fn a_lost_volume_is_not_saved_from_its_empty_replacement() {
    assert_outcome(&Model::after_a_loss().save().0, AppOutcome::Failed, "it has a lost volume");
}
