use super::model::State;
use super::*;
use crate::recovery::Choice;

const OLD: &str = "shop_app.001";

fn database(command: &str) -> Value {
    let mut app = app(command, 1, 0.0);
    let volume = json!({"containerPath": "data", "persistent": {"size": 10}});
    app["container"] = json!({"docker": {"image": "db"}, "volumes": [volume]});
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
    assert_eq!(Model::running(&database("chown -R db /data && db")).fake.messages, [""; 0]);
    let mut model = Model::running(&database("db"));
    assert!(model.fake.messages[0].contains("must `chown` its volume"));
    model.launch(&database("bad"), PLAIN);
    assert!(model.condition().contains("docs/volumes.md#owners"));
}
