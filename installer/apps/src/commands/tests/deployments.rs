use super::*;

/// Two instances, whose replacement by `bad` does not finish.
fn after_a_bad_version(bad: &Value) -> Model {
    let mut model = Model::running(&app("good", 2, 1.0));
    assert_outcome(&model.launch(bad, PLAIN), AppOutcome::Waiting, "`apps rollback` undoes it");
    model
}

#[test]
fn a_launch_that_is_stopped_at_any_step_says_what_it_knows_and_can_be_repeated() {
    let new = app("new", 2, 1.0);
    at_every_step(|fault| {
        let mut model = Model::running(&app("good", 2, 1.0));
        model.fake.planned = Some(fault);
        let outcome = model.launch(&new, PLAIN);
        let has_happened = model.fake.next_run();
        assert!(outcome.kind != AppOutcome::Failed || *model.definition() != new, "{fault:?}: {outcome:?}");
        assert!(!outcome.is_ok() || model.commands() == ["new"; 2], "{fault:?}");

        assert_eq!(model.launch(&new, PLAIN).kind, AppOutcome::Running, "{fault:?}");
        assert_eq!((model.commands(), model.versions.len()), (vec!["new"; 2], 2), "{fault:?}");
        has_happened
    });
}

#[test]
fn force_keeps_the_healthy_tasks_wherever_it_is_stopped() {
    for (instances, minimum, healthy) in [(2, 1.0, 2), (4, 1.0, 2), (2, 0.5, 1)] {
        let fixed = app("fixed", 2, minimum);
        at_every_step(|fault| {
            let mut model = after_a_bad_version(&app("bad", instances, minimum));
            model.fake.planned = Some(fault);
            model.launch(&fixed, FORCE);
            let has_happened = model.fake.next_run();

            assert_eq!(model.launch(&fixed, FORCE).kind, AppOutcome::Running, "{fault:?}");
            assert_eq!(
                (model.commands(), model.fewest_healthy),
                (vec!["fixed"; 2], healthy),
                "{instances} {fault:?}"
            );
            has_happened
        });
    }
}

#[test]
fn force_keeps_the_tasks_whose_checks_fail_for_a_moment() {
    for delay in [Duration::ZERO, Duration::from_millis(1)] {
        let mut model = after_a_bad_version(&app("bad", 2, 1.0));
        model.overload = model.fake.elapsed + delay..model.fake.elapsed + Duration::from_secs(10);
        assert_eq!(model.launch(&app("fixed", 2, 1.0), FORCE).kind, AppOutcome::Running, "{delay:?}");
        assert_eq!((model.commands(), model.fewest_healthy), (vec!["fixed"; 2], 2), "{delay:?}");
    }
}

#[test]
fn without_force_a_deployment_is_left_alone() {
    let mut model = after_a_bad_version(&app("bad", 2, 1.0));
    assert_outcome(&model.launch(&app("fixed", 2, 1.0), PLAIN), AppOutcome::Failed, "--force");
    assert_eq!(model.commands(), ["good", "good", "bad", "bad"]);
}

#[test]
fn a_forced_restart_keeps_the_healthy_tasks_or_is_rejected() {
    for (minimum, kind, healthy) in [(1.0, AppOutcome::Waiting, 2), (0.5, AppOutcome::Failed, 1)] {
        let mut model = after_a_bad_version(&app("bad", 2, minimum));
        assert_eq!((model.restart(FORCE.deploy).kind, model.fewest_healthy), (kind, healthy));
    }
}

#[test]
fn the_old_tasks_of_a_cancelled_deployment_do_not_pass_for_the_new_version() {
    let bad = app("bad", 2, 1.0);
    let killed = (0..30).map(|step| {
        let mut model = after_a_bad_version(&bad);
        model.fake.planned = Some((Fault::Kill, step));
        model.launch(&app("fixed", 2, 1.0), FORCE);
        model.fake.next_run();
        model
    });
    let mut model = killed.into_iter().find(|model| model.commands() == ["good"; 2]).unwrap();
    assert!(model.condition().starts_with("stuck: a cancelled deployment"));
    assert_eq!((model.launch(&bad, PLAIN).kind, model.fewest_healthy), (AppOutcome::Waiting, 2));
}

#[test]
fn a_rollback_returns_to_the_version_that_served_wherever_it_is_stopped() {
    let (good, bad) = (app("good", 2, 1.0), app("bad", 3, 1.0));
    at_every_step(|fault| {
        let mut model = Model::running(&good);
        model.fake.planned = Some(fault);
        let mut outcome = model.launch(&bad, ROLLBACK);
        assert!(!outcome.is_ok(), "{fault:?}");
        let has_happened = model.fake.next_run();
        if has_happened {
            outcome = model.launch(&bad, FORCED_ROLLBACK);
        }
        assert_eq!(outcome.kind, AppOutcome::RolledBack, "{fault:?}: {outcome:?}");
        assert_eq!(
            (model.definition(), model.commands(), model.fewest_healthy),
            (&good, vec!["good"; 2], 2),
            "{fault:?}"
        );
        has_happened
    });
}

#[test]
fn a_rollback_survives_any_unanswered_request() {
    for minimum in [1.0, 0.5] {
        let (good, bad) = (app("good", 2, minimum), app("bad", 2, minimum));
        for step in 0.. {
            let mut model = Model::running(&good);
            model.fake.planned = Some((Fault::LostResponse, step));
            assert_outcome(&model.launch(&bad, ROLLBACK), AppOutcome::RolledBack, "2 of 2");
            assert_eq!((model.definition(), model.commands()), (&good, vec!["good"; 2]), "{step}");

            // Marathon does not respond for a minute. Before the change, that fails the launch.
            let mut silent = Model::running(&good);
            silent.election_after = Some(step);
            let outcome = silent.launch(&bad, ROLLBACK);
            assert_eq!(*silent.definition(), good, "{step}: {outcome:?}");
            if !model.fake.next_run() {
                assert!(step > 20);
                break;
            }
        }
    }
}

#[test]
fn a_rollback_that_fails_leaves_no_fewer_instances_than_before() {
    for (instances, minimum) in [(2, 0.5), (1, 1.0)] {
        let mut model = Model::running(&app("good", 2, minimum));
        model.rejected = Some("good");
        let outcome = model.launch(&app("bad", instances, minimum), ROLLBACK);
        assert_outcome(&outcome, AppOutcome::Failed, "the failed definition is still current");
        assert_eq!(model.definition()["instances"], 2);
    }
}

#[test]
fn a_rollback_keeps_the_instances_if_the_launch_does() {
    let mut model = after_a_bad_version(&app("bad", 3, 1.0));
    model.launch(&app("bad", 1, 1.0), LaunchOptions { rolls_back: true, keeps_instances: true, ..FORCE });
    assert_eq!(model.commands(), ["good"; 3]);
}

#[test]
fn a_forced_launch_that_leaves_the_app_scaled_down_says_so_and_the_next_one_restores_the_count() {
    let mut lowered = 0;
    for step in 0..30 {
        let mut model = after_a_bad_version(&app("bad", 2, 0.5));
        model.fake.planned = Some((Fault::Kill, step));
        let outcome = model.launch(&app("fixed", 2, 0.5), FORCE);
        if model.definition()["instances"] == 1 {
            assert!(outcome.text.to_string().contains("lowered from 2"), "{outcome:?}");
            lowered += 1;
        }
        model.fake.next_run();
        model.launch(&app("fixed", 5, 0.5), LaunchOptions { keeps_instances: true, ..FORCE });
        assert_eq!(model.commands(), ["fixed"; 2], "{step}");
    }
    assert!(lowered > 0);
}

#[test]
fn only_a_failed_change_is_rolled_back() {
    let created = Model::default().launch(&app("bad", 1, 1.0), ROLLBACK);
    assert_outcome(&created, AppOutcome::Waiting, "no previous definition");
    let mut model = Model::running(&app("good", 1, 1.0));
    assert!(model.launch(&app("new", 1, 1.0), ROLLBACK).is_ok());
    assert_eq!(model.commands(), ["new"]);
}

#[test]
fn progress_shows_a_task_failure_once() {
    let messages = after_a_bad_version(&app("bad", 2, 1.0)).fake.messages;
    assert_eq!(Vec::from_iter(messages.iter().map(|line| line.contains("Traceback"))), [true, false]);
}

#[test]
fn an_update_without_a_health_check_is_pointed_out() {
    let is_noted = |checks| {
        let (mut model, mut new) = (Model::running(&app("good", 2, 1.0)), app("new", 2, 1.0));
        new["healthChecks"] = checks;
        model.launch(&new, PLAIN);
        model.fake.messages.iter().any(|line| line.contains("has no health check"))
    };
    assert_eq!([json!([]), json!([{}])].map(is_noted), [true, false]);
}

#[test]
fn a_forced_launch_that_marathon_rejects_restores_the_count() {
    let mut model = after_a_bad_version(&app("bad", 2, 0.5));
    assert_outcome(&model.launch(&app("fixed", 2, 7.0), FORCED_ROLLBACK), AppOutcome::Failed, "status 422");
    assert_eq!((model.definition(), model.fewest_healthy), (&app("bad", 2, 0.5), 1));
}

#[test]
fn a_launch_fails_if_another_change_takes_its_place() {
    for (keys, kind, text) in [
        (json!({"cmd": "good"}), AppOutcome::Failed, "replaced by another change"),
        (json!({"instances": 0}), AppOutcome::Failed, "replaced by another change"),
        (json!({"instances": 1}), AppOutcome::Waiting, "changed again"),
    ] {
        let mut model = Model::running(&app("good", 2, 1.0));
        model.other_change = Some((model.fake.elapsed + Duration::from_secs(10), keys));
        assert_outcome(&model.launch(&app("bad", 2, 1.0), ROLLBACK), kind, text);
        assert_eq!(model.versions.len(), 3, "the other change stays");
    }
}

#[test]
fn scaling_down_does_not_make_a_version_pass_that_was_never_healthy() {
    let mut model = Model::default();
    assert_eq!(model.launch(&app("bad", 2, 1.0), PLAIN).kind, AppOutcome::Waiting);
    assert_eq!(model.launch(&app("bad", 1, 1.0), FORCE).kind, AppOutcome::Waiting);
}

#[test]
fn a_launch_outlasts_an_election_until_its_timeout() {
    for (command, seconds, kind, text) in [
        ("new", 15, AppOutcome::Running, "2 of 2"),
        ("bad", 15, AppOutcome::RolledBack, "timed out"),
        ("bad", 100, AppOutcome::RolledBack, "its result is unknown"),
        ("new", 100, AppOutcome::Unknown, "not rolled back: the new version may be working"),
        ("bad", 900, AppOutcome::Unknown, "not rolled back"),
    ] {
        let mut model = Model::running(&app("good", 2, 1.0));
        let now = model.fake.elapsed;
        model.election = now + Duration::from_secs(1)..now + Duration::from_secs(seconds);
        assert_outcome(&model.launch(&app(command, 2, 1.0), ROLLBACK), kind, text);
    }
}

#[test]
fn tasks_that_never_become_ready_are_cleared_away() {
    let checked = |command| {
        let mut app = app(command, 2, 1.0);
        (app["healthChecks"], app["readinessChecks"]) = (json!([]), json!([{}]));
        app
    };
    let mut model = Model::running(&checked("good"));
    assert_eq!(model.launch(&checked("unready"), ROLLBACK).kind, AppOutcome::RolledBack);
    assert_eq!((model.commands(), model.fewest_healthy), (vec!["good"; 2], 2));
}

#[test]
fn a_rollback_after_two_failures_restores_the_last_count() {
    let mut model = Model::running(&app("good", 3, 1.0));
    for instances in [2, 1].repeat(15) {
        model.launch(&app("good", instances, 1.0), PLAIN);
    }
    model.deploy(&app("bad", 2, 1.0), false);
    assert_eq!(model.launch(&app("bad too", 2, 1.0), FORCED_ROLLBACK).kind, AppOutcome::RolledBack);
    assert_eq!(model.commands(), ["good"]);
}

#[test]
fn an_http_check_without_a_host_port_is_explained() {
    let mut web = app("web", 1, 1.0);
    (web["ipAddress"], web["healthChecks"]) = (json!({}), json!([{"protocol": "HTTP", "port": 80}]));
    for dry_run in [true, false] {
        let outcome = Model::default().launch(&web, LaunchOptions { dry_run, ..PLAIN });
        assert_outcome(&outcome, AppOutcome::Failed, "needs a host port");
    }
    web["healthChecks"] = json!([{"protocol": "COMMAND"}]);
    assert!(Model::default().launch(&web, PLAIN).is_ok());
}

/// Two instances, of which the second has died with its agent.
fn with_a_dead_agent() -> Model {
    let mut model = Model::running(&app("good", 2, 1.0));
    model.tasks.values_mut().last().unwrap().host = "agent-2";
    model.is_second_agent_off = true;
    model.fake.messages.clear();
    model
}

#[test]
fn a_launch_and_a_restart_first_report_an_unreachable_agent() {
    let commands: [fn(&mut Model) -> Outcome; 3] = [
        |model| model.launch(&app("new", 2, 1.0), PLAIN),
        |model| model.launch(&app("new", 2, 1.0), LaunchOptions { dry_run: true, ..PLAIN }),
        |model| model.restart(DEPLOY),
    ];
    for command in commands {
        let mut model = with_a_dead_agent();
        command(&mut model);
        assert_eq!(
            model.fake.messages[0],
            "the agent agent-2 is unreachable: the tasks of /shop/app there cannot exit, so their replacement \
             cannot finish; Marathon may place new tasks there, which cannot start; once the agent has been away \
             for 6 min 0 s, Marathon replaces its tasks"
        );
    }
    let mut idle = Model::default();
    idle.is_second_agent_off = true;
    let outcome = idle.launch(&app("new", 2, 1.0), PLAIN);
    assert!(idle.fake.messages[0].starts_with("the agent agent-2 is unreachable: Marathon may place"));
    assert_outcome(&outcome, AppOutcome::Waiting, "1 of 2 tasks are running");
    assert_outcome(&outcome, AppOutcome::Waiting, "1 on an unreachable agent");
}

#[test]
fn a_rollback_does_not_wait_for_the_tasks_of_a_dead_agent() {
    let mut model = with_a_dead_agent();
    let began = model.fake.elapsed;
    let outcome = model.launch(&app("bad", 2, 1.0), ROLLBACK);
    assert_outcome(&outcome, AppOutcome::RolledBack, "on an unreachable agent");
    assert_eq!(*model.definition(), app("good", 2, 1.0));
    assert!(!model.commands().contains(&"bad") && model.fewest_healthy == 2, "{:?}", model.tasks);
    assert!(model.fake.elapsed < began + DEPLOY.timeout + Duration::from_secs(30));
    assert!(model.condition().contains("is unreachable (1 still serving)"), "{}", model.condition());
}

#[test]
fn a_failed_rollback_reports_the_current_definition() {
    let mut seen = BTreeSet::new();
    at_every_step(|fault| {
        let mut model = Model::running(&app("good", 2, 1.0));
        model.fake.planned = Some(fault);
        let text = model.launch(&app("bad", 2, 1.0), ROLLBACK).text.to_string();
        if text.contains("the rollback has not succeeded") {
            let expected = match (fault.0, model.definition()["cmd"] == "good") {
                (Fault::Kill, _) => "it is unknown which definition is current",
                (_, true) => "the previous definition is current",
                (_, false) => "the failed definition is still current",
            };
            assert!(text.contains(expected), "{fault:?}: {text}");
            seen.insert(expected);
        }
        model.fake.next_run()
    });
    assert_eq!(seen.len(), 3);
}
