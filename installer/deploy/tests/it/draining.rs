//! Tasks outlive every run: before a restart that would end them they are moved to other hosts.

use std::collections::BTreeMap;

use crate::bench::{Bench, all, packages, path, unit};
use config::desired::{DesiredHost, FactKind, HostFact, Rolling, Tasks};
use config::inventory::Drain;
use deploy::event::Outcome;
use proptest::prelude::*;

/// The last unit runs tasks, which the one before it ends. Both restart while the host is out of service once.
fn with_tasks(mut hosts: Vec<DesiredHost>) -> Vec<DesiredHost> {
    for host in &mut hosts {
        let kind = FactKind::Text;
        host.facts.push(HostFact { name: "tasks".parse().unwrap(), script: "echo 0".into(), kind });
        for managed in &mut host.units {
            if managed.name == unit(1) {
                managed.rolling = Rolling::AgentsAtOnce;
                managed.ends_tasks = Some("tasks".parse().unwrap());
            } else if managed.name == unit(2) {
                managed.rolling = Rolling::AgentsAtOnce;
                managed.role = "mesos-agent".parse().unwrap();
                managed.tasks =
                    Some(Tasks { listed_by: "tasks".parse().unwrap(), ended_by: vec![path(&5).to_string()] });
            }
        }
    }
    hosts
}

/// Has each host that can run a task run one.
fn launch(bench: &Bench) {
    for mut host in bench.hosts.all() {
        host.task_units = Some([unit(2), unit(1)]);
        if host.units.get(&unit(2)).is_some_and(|unit| unit.active == "active") {
            host.tasks = vec!["web.1".to_owned()];
            host.values.insert("tasks".parse().unwrap(), "1 web.1".to_owned());
        }
    }
}

fn files(contents: &[(u8, u8)]) -> Vec<DesiredHost> {
    let mut files = BTreeMap::from([(0, 0), (1, 0), (2, 0), (5, 0)]);
    files.extend(contents.iter().copied());
    with_tasks(all(&files, &[true, true, true]))
}

fn settled() -> (Bench, crate::bench::Packages) {
    let (bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    assert!(bench.apply(&files(&[]), &packages).all_well());
    launch(&bench);
    bench.forget_what_was_done();
    (bench, packages)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Whatever changes, and wherever runs are cut off.
    #[test]
    fn no_restart_ends_a_task(
        rounds in prop::collection::vec(
            (prop::collection::vec((0..6_u8, 0..3_u8), 0..3), (1..3_u8, 0..2_u8), prop::collection::vec(0..12_usize, 0..3)),
            1..4,
        ),
    ) {
        let (bench, _) = settled();
        for (contents, version, cuts) in rounds {
            let (desired, packages) = (files(&contents), packages(&[(1, 0), version, (1, 0)]));
            for cut in cuts.into_iter().map(Some).chain([None]) {
                launch(&bench);
                bench.hosts.all().for_each(|mut host| host.steps_left = cut);
                bench.apply(&desired, &packages);
            }
            prop_assert!(bench.apply(&desired, &packages).is_empty());
            for host in bench.hosts.all() {
                prop_assert!(host.lost.is_empty(), "{:?}", host.done);
                prop_assert_eq!(&host.units[&unit(2)].active, "active");
            }
        }
    }
}

#[test]
fn an_agent_starts_no_task_with_the_programs_of_the_next_version() {
    let (bench, _) = settled();
    let before_restart = |versions: [(u8, u8); 3]| {
        bench.forget_what_was_done();
        assert!(bench.apply(&files(&[]), &packages(&versions)).all_well());
        launch(&bench);
        let host = bench.hosts.host("a");
        let restart = host.done.iter().position(|step| step.starts_with("restart")).unwrap();
        let changes = host.done.iter().position(|step| step.starts_with("upgrade")).unwrap();
        restart - changes
    };
    assert_eq!(before_restart([(1, 0), (2, 0), (2, 0)]), 1);
    // Another service of the host restarts earlier, and all packages change at once.
    assert!(before_restart([(2, 0), (3, 0), (3, 0)]) >= 1);
}

#[test]
fn a_package_with_the_same_files_causes_no_restart_that_kills_tasks() {
    for (version, is_restarted) in [(1, false), (2, true)] {
        let (bench, _) = settled();
        for mut host in bench.hosts.all() {
            host.package_contents.insert("mesos".parse().unwrap(), model::Digest::of("1"));
        }
        assert!(bench.apply(&files(&[]), &packages(&[(1, 0), (version, 1), (1, 0)])).all_well());
        let host = bench.hosts.host("a");
        assert!(host.done.iter().any(|step| step.starts_with("reinstall") || step.starts_with("upgrade")));
        assert_eq!(host.done.contains(&"restart mesos.service".to_owned()), is_restarted, "{:?}", host.done);
    }
}

#[test]
fn only_a_restart_that_would_end_tasks_moves_them_first() {
    let (bench, packages) = settled();
    // The file of the first unit has nothing to do with tasks.
    bench.apply(&files(&[(0, 1)]), &packages);
    let moves = |done: &[String]| done.iter().any(|step| step.starts_with("move the tasks"));
    assert!(bench.hosts.all().all(|host| !moves(&host.done) && host.tasks.len() == 1));

    bench.forget_what_was_done();
    let done = bench.apply(&files(&[(0, 1), (1, 1)]), &packages);
    let step = done.plans[0].steps.iter().find(|step| step.action.to_string().starts_with("move")).unwrap();
    assert_eq!(
        step.reason,
        "mesos.service is restarted, which kills tasks: web.1; replacement tasks can land on agents whose turn \
         is still to come, and restart again"
    );
    for host in bench.hosts.all() {
        assert_eq!(
            host.done,
            [
                "replace /etc/file-1",
                "move the tasks of net-modules.service to other hosts",
                "restart mesos.service",
                "wait for mesos.service to be healthy",
                "start net-modules.service",
                "wait for net-modules.service to be healthy",
            ]
        );
    }
    // One host after the other is out of service, and only once.
    let hosts: Vec<&str> =
        done.begun.iter().filter(|step| !step.contains("file")).map(|step| &step[..1]).collect();
    let mut blocks = hosts.clone();
    blocks.dedup();
    assert_eq!((hosts.len(), blocks.len()), (15, 3), "{:?}", done.begun);
}

#[test]
fn the_inventory_decides_whether_tasks_are_moved() {
    let (mut bench, packages) = settled();
    bench.cluster.rollout.drain = Drain::Never;
    let done = bench.apply(&files(&[(2, 1)]), &packages);
    let restart =
        done.plans[0].steps.iter().find(|step| step.action.to_string().starts_with("restart")).unwrap();
    assert_eq!(restart.reason, "/etc/file-2 changes; this kills tasks: web.1");
    assert!(bench.hosts.all().all(|host| host.lost == ["web.1"]));

    bench.cluster.rollout.drain = Drain::Always;
    launch(&bench);
    bench.forget_what_was_done();
    let newer = crate::bench::packages(&[(1, 0), (1, 0), (2, 0)]);
    bench.apply(&files(&[(2, 1)]), &newer);
    assert!(bench.hosts.all().all(|host| host.tasks.is_empty() && host.lost.len() == 1));
}

#[test]
fn the_plan_names_the_tasks_that_a_stopped_service_loses() {
    for (content, reason) in [(0, "it is failed"), (1, "it is failed; this kills tasks: web.1")] {
        let (bench, packages) = settled();
        bench.hosts.host("a").units.get_mut(&unit(2)).unwrap().active = "failed".to_owned();
        let done = bench.apply(&files(&[(2, content)]), &packages);
        let start = done.plans[0].steps.iter().find(|step| step.action.to_string().starts_with("start"));
        assert_eq!(start.unwrap().reason, reason);
    }
}

#[test]
fn a_reset_moves_no_tasks() {
    let (bench, _) = settled();
    let done = bench.reset(&files(&[]), false);
    let steps = Vec::from_iter(done.plans.iter().flat_map(|plan| &plan.steps));
    assert!(done.all_well() && !steps.is_empty());
    assert!(steps.iter().all(|step| !matches!(step.action, planner::plan::Action::Drain(_))), "{steps:?}");
}

/// If the tasks cannot be moved, the service must still find them after a restart.
#[test]
fn a_service_gets_another_identity_after_its_tasks_were_moved() {
    let (bench, packages) = settled();
    assert!(bench.apply(&files(&[(2, 1)]), &packages).all_well());
    for host in bench.hosts.all() {
        let place = |step: &str| host.done.iter().position(|done| done.starts_with(step)).unwrap();
        let steps = ["move the tasks", "remove /var/lib/kept", "replace /etc/file-2", "restart net-modules"];
        assert!(steps.map(place).is_sorted(), "{:?}", host.done);
    }
}

#[test]
fn with_a_host_out_of_service_the_others_restart_one_after_another() {
    let (bench, packages) = settled();
    bench.hosts.host("c").unreachable = true;
    let done = bench.apply(&files(&[(2, 1)]), &packages);
    let place = |step: &str| done.begun.iter().position(|begun| begun.starts_with(step)).unwrap();
    let (first, second) = (place("a: wait for net-modules"), place("b: restart net-modules"));
    assert!(first < second || place("b: wait for net-modules") < place("a: restart net-modules"), "{done:?}");
    assert!(["a", "b"].iter().all(|name| done.of(name).outcome == Outcome::Changed), "{done:?}");
}
