//! Drains that are killed, and the runs that undo them.

use super::*;

/// A cluster whose Marathon keeps the number of instances and its history.
fn with_history(stages: &[Value]) -> Cluster {
    let instances = stages[0]["instances"].as_u64().unwrap();
    Cluster { history: vec![instances], ..Cluster::new(&[agent("a", 1.0), agent("b", 0.0)], stages) }
}

/// Runs a drain, and returns whether the fault has happened.
fn drain_with(fault: (Fault, usize), cluster: &mut Cluster) -> bool {
    cluster.fake.planned = Some(fault);
    let _ = procedure("2 web.1 web.2", "1 web.1").run(cluster, &Drains::default());
    cluster.fake.next_run()
}

/// A cluster whose drain was killed right after it had scaled an application with volumes from 3 to 1.
fn killed_after_the_scale_down() -> Cluster {
    let killed = (0..100).map(|steps| {
        let mut cluster = with_history(&resident());
        drain_with((Fault::Kill, steps), &mut cluster);
        cluster
    });
    killed.into_iter().find(|cluster| cluster.history == [3, 1]).unwrap()
}

/// Undoes the killed drain, as the next run would.
fn finish(cluster: &mut Cluster) -> Result<Undone, Explanation> {
    procedure("", "").access.undo.finish(&"a".parse().unwrap(), cluster)
}

#[test]
fn the_next_run_undoes_a_drain_that_was_stopped_at_any_step() {
    for stages in [&resident()[..], &gathered()[..]] {
        let (mut was_scaled, mut was_stopped) = (false, false);
        at_every_step(|fault| {
            let mut cluster = with_history(stages);
            let before = cluster.history[0];
            let has_happened = drain_with(fault, &mut cluster);
            if cluster.history.last() != Some(&before) {
                was_scaled = true;
                assert_eq!(fault.0, Fault::Kill, "a run that is alive scales back by itself");
                assert!(cluster.has("a", "scaled") && cluster.has("master-1", "scaled"), "{fault:?}");
            }
            was_stopped |= cluster.fake.is_agent_stopped;
            assert!(!cluster.fake.is_agent_stopped || cluster.has("a", "stopped"), "{fault:?}");

            finish(&mut cluster).unwrap();
            assert_eq!(
                (cluster.history.last(), cluster.fake.is_agent_stopped),
                (Some(&before), false),
                "{fault:?}"
            );
            assert_eq!(cluster.fake.records, BTreeMap::new(), "{fault:?}");
            has_happened
        });
        assert!(was_scaled && was_stopped);
    }
}

#[test]
fn a_run_that_is_killed_while_it_undoes_a_drain_is_continued() {
    for steps in 0..20 {
        let mut cluster = killed_after_the_scale_down();
        cluster.fake.planned = Some((Fault::Kill, steps));
        let _ = finish(&mut cluster);
        cluster.fake.next_run();
        finish(&mut cluster).unwrap();
        assert_eq!((cluster.history.last(), cluster.fake.records.len()), (Some(&3), 0), "after {steps}");
    }
}

#[test]
fn a_number_that_was_set_meanwhile_stands() {
    // A change to the definition alone adds a version with the same instance count.
    for (meanwhile, expected) in [(&[5][..], 5), (&[0], 0), (&[2], 2), (&[3, 1], 1), (&[1], 3)] {
        let mut cluster = killed_after_the_scale_down();
        cluster.history.extend(meanwhile);
        let undone = finish(&mut cluster).unwrap();
        assert_eq!(cluster.history.last(), Some(&expected), "{meanwhile:?}");
        assert_eq!((undone.kept.is_empty(), cluster.fake.records.len()), (expected == 3, 0), "{meanwhile:?}");
    }
}

#[test]
fn an_agent_alone_cannot_have_an_application_scaled() {
    let mut cluster = killed_after_the_scale_down();
    cluster.fake.records.retain(|(host, _), _| host == "a");
    finish(&mut cluster).unwrap();
    assert_eq!((cluster.history, cluster.fake.records.len()), (vec![3, 1], 0));
}

#[test]
fn an_unfinished_drain_is_recognised_and_blocks_the_next() {
    let mut cluster = killed_after_the_scale_down();
    let is_drained = |cluster: &mut Cluster| procedure("", "").view(cluster).unwrap().apps[0].is_drained;
    assert!(is_drained(&mut cluster));
    let stopped = procedure("1 web.3", "1 web.3").run(&mut cluster, &Drains::default());
    assert!(
        matches!(stopped, Err(Stop::Because(why)) if why.message.starts_with("an unfinished drain has scaled down /web"))
    );
    cluster.fake.records.clear();
    assert!(!is_drained(&mut cluster));
}

#[test]
fn an_application_that_fails_the_validation_is_scaled_without_it() {
    let revert = r#"/v2/apps/web?force=true {"version":"00"}"#;
    let mut cluster = Cluster { is_invalid: true, ..with_history(&resident()) };
    assert_eq!(drain(&mut cluster), "");
    assert_eq!(
        (cluster.done, cluster.history),
        ([DOWN, LEAVES, revert].map(String::from).to_vec(), vec![3, 1, 3])
    );

    let mut cluster = Cluster { is_invalid: true, ..with_history(&gathered()) };
    assert_eq!(drain(&mut cluster), "");
    let down = r#"/v2/tasks/delete?scale=true {"ids":["web.1"]}"#;
    assert_eq!(cluster.done, [down, STOPS, revert, STARTS, LEAVES]);
}

#[test]
fn a_later_change_of_the_definition_is_never_reverted() {
    let mut cluster = Cluster { is_invalid: true, ..killed_after_the_scale_down() };
    cluster.history.push(1);
    cluster.app[1]["versionInfo"] = json!({"lastConfigChangeAt": "02"});
    assert!(finish(&mut cluster).unwrap_err().message.starts_with("cannot scale /web back to 3:"));
    assert!(cluster.has("master-1", "scaled"));
}
