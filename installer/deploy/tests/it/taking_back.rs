//! `reset` and `rollback`, with the real engine on hosts in memory.

use std::collections::BTreeMap;

use crate::bench::{Bench, PACKAGES, all, file, packages, path, three};
use config::receipt::Receipt;
use deploy::event::Outcome;
use deploy::run::RunError;
use facts::FactsQuery;
use facts::history::{RunRecord, Units, as_of};
use model::HostPath;
use planner::plan::{Action, HostPlan, reset};
use planner::rollout::{PlannedHost, teardown};

#[test]
fn a_reset_takes_away_what_runs_installed_and_nothing_else() {
    let (bench, set) = Bench::settled();
    let desired = three(&[]);
    let foreign: HostPath = "/etc/foreign".parse().unwrap();
    let data: HostPath = "/var/lib/zookeeper/log".parse().unwrap();
    {
        let mut host = bench.hosts.host("a");
        host.files.insert(foreign.clone(), file("foreign"));
        host.files.insert(data.clone(), file("data"));
        let other = host.packages[PACKAGES[0]].clone();
        host.packages.insert("foreign".parse().unwrap(), other);
    }
    bench.hosts.host("b").files.insert(path(&1), file("by hand"));

    let done = bench.reset(&desired, false);
    assert!(done.all_well(), "{done:?}");
    let edited: Vec<bool> = done.plans[1]
        .steps
        .iter()
        .filter(|step| matches!(step.action, Action::RemoveFile(_)))
        .map(|step| step.action.kind().keeps_backup())
        .collect();
    assert_eq!(edited, [false, true, false], "what was changed by hand is kept as a backup");
    assert_eq!(
        bench.hosts.host("c").done,
        [
            "stop and disable net-modules.service",
            "stop and disable mesos.service",
            "stop and disable zookeeper.service",
            "remove /etc/file-0",
            "remove /etc/file-1",
            "remove /etc/file-2",
            "remove mesos-1-1.x86_64, remove net-modules-1-1.x86_64, remove zookeeper-1-1.x86_64",
            "remove the hold on packages",
            "reload systemd",
            "remove the receipt, the run records and the uploads",
        ]
    );
    {
        let host = bench.hosts.host("a");
        assert_eq!(host.files.keys().collect::<Vec<_>>(), [&foreign, &data]);
        assert_eq!(host.packages.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), ["foreign"]);
    }
    for host in bench.hosts.all() {
        assert!(host.receipt.is_none() && host.units.values().all(|unit| unit.active == "inactive"));
        assert!(host.cache.is_empty() && host.records.is_empty());
    }
    // A second `reset` has nothing to do, and a new installation starts from the beginning.
    let again = bench.reset(&desired, false);
    assert!(again.is_empty() && again.all_well(), "{again:?}");
    let done = bench.apply(&desired, &set);
    assert!(done.plans[2].steps.iter().any(|step| step.action.to_string() == "create /etc/file-0"));

    bench.reset(&desired, true);
    let host = bench.hosts.host("a");
    assert!(!host.files.contains_key(&data) && host.files.contains_key(&foreign));
}

#[test]
fn a_damaged_receipt_is_not_taken_for_none() {
    let (bench, set) = Bench::settled();
    let desired = three(&[]);
    bench.hosts.host("a").damaged_receipt = true;
    let before = bench.hosts.host("a").host.clone();
    for done in [bench.reset(&desired[..1], false), bench.apply(&desired[..1], &set)] {
        let error = done.of("a").error.as_deref().unwrap();
        assert!(error.contains("receipt.json is damaged") && error.contains("delete the receipt"), "{error}");
        assert_eq!(bench.hosts.host("a").host, before);
    }
}

#[test]
fn a_reset_ends_on_all_hosts_what_needs_a_service_before_the_service() {
    let (bench, _) = Bench::settled();
    let desired = three(&[]);
    let plans: Vec<HostPlan> = bench
        .hosts
        .all()
        .zip(&desired)
        .map(|(host, desired)| reset(desired, &host.facts(&FactsQuery::about(desired)), &[]))
        .collect();
    let members: Vec<PlannedHost<'_>> =
        desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) }).collect();
    let graph = teardown(&members);
    let stops = |unit: &str| {
        let of =
            |node: usize| plans[graph.nodes[node].host].steps[graph.nodes[node].steps[0]].action.to_string();
        (0..graph.nodes.len())
            .filter(|node| of(*node) == format!("stop and disable {unit}"))
            .collect::<Vec<_>>()
    };
    for zookeeper in stops("zookeeper.service") {
        let before = graph.nodes[zookeeper].gates.iter().map(|gate| &graph.gates[*gate].nodes);
        assert_eq!(before.collect::<Vec<_>>(), [&stops("mesos.service")]);
    }
}

#[test]
fn a_reset_that_was_cut_off_is_finished_by_the_next() {
    let desired = three(&[]);
    for cut in 0..9 {
        let (bench, _) = Bench::settled();
        bench.hosts.host("a").steps_left = Some(cut);
        let done = bench.reset(&desired, false);
        assert_ne!(done.of("a").outcome, Outcome::Changed, "{cut}");
        bench.hosts.host("a").steps_left = None;
        let done = bench.reset(&desired, false);
        assert!(done.all_well(), "{done:?}");
        let host = bench.hosts.host("a");
        assert!(host.files.is_empty() && host.packages.is_empty() && host.receipt.is_none(), "{cut}");
    }
}

#[test]
fn a_reset_leaves_what_was_there_as_wanted_before_the_tool_came() {
    let (settled, set) = Bench::settled();
    let (bench, desired) = (Bench::new(), three(&[]));
    {
        let mut host = bench.hosts.host("a");
        host.files.insert(path(&0), settled.hosts.host("a").files[&path(&0)].clone());
        let zookeeper = settled.hosts.host("a").packages["zookeeper"].clone();
        host.packages.insert("zookeeper".parse().unwrap(), zookeeper);
    }
    bench.apply(&desired, &set);
    // A second run keeps this information.
    bench.apply(&three(&[(1, 7)]), &set);
    bench.reset(&desired, false);
    {
        let host = bench.hosts.host("a");
        assert_eq!(host.files.keys().collect::<Vec<_>>(), [&path(&0)]);
        assert_eq!(host.packages.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), ["zookeeper"]);
        let other = bench.hosts.host("b");
        assert!(other.files.is_empty() && other.packages.is_empty());
    }
    // A file that the tool has changed since then is restored.
    bench.apply(&desired, &set);
    bench.apply(&three(&[(0, 7)]), &set);
    bench.reset(&desired, false);
    assert_eq!(*bench.hosts.host("a").files[&path(&0)].content, *"content 0\n");
}

#[test]
fn a_reset_leaves_earlier_packages_that_a_run_has_upgraded() {
    let (bench, _) = Bench::settled();
    let (desired, newer) = (three(&[]), packages(&[(2, 0), (2, 0), (2, 0)]));
    // A host that was installed by hand.
    bench.hosts.host("a").receipt = None;
    assert!(bench.apply(&desired, &newer).all_well());
    assert!(bench.reset(&desired, false).all_well());
    assert_eq!(["a", "b"].map(|host| bench.hosts.host(host).packages.len()), [PACKAGES.len(), 0]);
}

#[test]
fn a_reset_restores_replaced_files_and_leaves_earlier_services_running() {
    for cut in 0..3 {
        // A host that was installed by hand.
        let (bench, set) = Bench::settled();
        bench.hosts.host("a").receipt = None;
        bench.hosts.host("a").files.insert(path(&1), file("by hand"));
        let before = bench.hosts.host("a").files.clone();
        for (steps_left, content) in [(Some(cut), 7), (None, 7), (None, 8)] {
            bench.hosts.host("a").steps_left = steps_left;
            bench.apply(&three(&[(1, content)]), &set);
        }
        bench.forget_what_was_done();
        let done = bench.reset(&three(&[]), false);
        assert!(done.all_well());
        assert!(done.findings.iter().any(|it| it.seen.contains("zookeeper.service is left stopped")));
        let host = bench.hosts.host("a");
        assert_eq!(host.files, before);
        assert_eq!(
            host.done[..4],
            [
                "stop and disable zookeeper.service",
                "restore /etc/file-1",
                "remove the hold on packages",
                "restart mesos.service"
            ]
        );
    }
}

#[test]
fn a_reset_with_data_leaves_what_was_there_before_the_tool_came() {
    let (bench, set) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    let data: HostPath = "/var/lib/zookeeper/log".parse().unwrap();
    let desired = three(&[]);
    for host in ["a", "b"] {
        bench.hosts.host(host).files.insert(data.clone(), file("data"));
    }
    let found = "found_data".parse().unwrap();
    bench.hosts.host("a").values.insert(found, "/var/lib/zookeeper:".to_owned());
    bench.apply(&desired, &set);
    // The receipt knows the folder from now on.
    bench.hosts.host("a").values.clear();
    bench.apply(&desired, &set);
    bench.reset(&desired, true);
    let has_data = |host| bench.hosts.host(host).files.contains_key(&data);
    assert_eq!((has_data("a"), has_data("b")), (true, false));
}

#[test]
fn a_reset_with_data_keeps_a_directory_at_the_top_level_and_says_so() {
    let (bench, mut desired) = (Bench::new(), three(&[]));
    let data: HostPath = "/zookeeper/log".parse().unwrap();
    desired[0].data = vec!["/zookeeper".parse().unwrap()];
    bench.apply(&desired, &packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.hosts.host("a").files.insert(data.clone(), file("data"));
    let said: Vec<String> = bench.reset(&desired, true).findings.into_iter().map(|it| it.seen).collect();
    assert_eq!(said, ["data is kept in /zookeeper: a top-level directory may be shared with other software"]);
    assert!(bench.hosts.host("a").files.contains_key(&data));
}

#[test]
fn a_reset_deletes_the_data_of_the_roles_that_a_host_has_had() {
    let (bench, mut desired) = (Bench::new(), three(&[]));
    let data: HostPath = "/var/lib/zookeeper/log".parse().unwrap();
    // `a` never has the role, `b` loses it, and `c` has it only in the inventory.
    desired[0].data.clear();
    desired[2].data.clear();
    bench.apply(&desired, &packages(&[(1, 0), (1, 0), (1, 0)]));
    desired[2].data = std::mem::take(&mut desired[1].data);
    bench.hosts.host("c").values.insert("found_data".parse().unwrap(), "/var/lib/zookeeper:".to_owned());
    bench.hosts.all().for_each(|mut host| drop(host.files.insert(data.clone(), file("data"))));
    bench.reset(&desired, true);
    assert_eq!(
        ["a", "b", "c"].map(|host| bench.hosts.host(host).files.contains_key(&data)),
        [true, false, true]
    );
}

/// The files and packages on all hosts.
fn contents(bench: &Bench) -> Vec<impl PartialEq + std::fmt::Debug> {
    bench.hosts.all().map(|host| (host.files.clone(), host.packages.clone())).collect()
}

#[test]
fn a_rollback_brings_back_the_files_packages_and_units_of_its_run() {
    let (bench, _) = Bench::settled();
    let before = contents(&bench);
    let newer = packages(&[(1, 0), (2, 0), (1, 1)]);
    let changed = all(&BTreeMap::from([(1, 7), (5, 1)]), &[true, true, false]);
    bench.apply(&changed, &newer);
    assert_ne!(contents(&bench), before);
    bench.hosts.all().for_each(|mut host| host.connections = 0);
    bench.forget_what_was_done();
    let done = bench.rollback(&changed, None);
    assert!(done.all_well(), "{done:?}");
    let uploads = |plan: &HostPlan| plan.steps.iter().any(|step| matches!(step.action, Action::Upload(_)));
    assert!(!done.plans.iter().any(uploads), "the packages are on the host still: {done:?}");
    assert_eq!(contents(&bench), before);
    for host in bench.hosts.all() {
        assert!(host.units.values().all(|unit| unit.active == "active"));
        assert!(host.done.iter().any(|done| done.contains("downgrade mesos 2-1 → 1-1")), "{:?}", host.done);
        assert_eq!(host.connections, 1, "histories and run share a connection");
    }
    let again = bench.rollback(&changed, Some("run-0"));
    assert!(again.is_empty() && again.all_well(), "{again:?}");
}

#[test]
fn a_rollback_stops_a_later_unit_as_the_earlier_inventory_would() {
    let (bench, set) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    let [earlier, mut later] = [false, true].map(|has| all(&BTreeMap::from([(0, 0)]), &[true, true, has]));
    later.iter_mut().for_each(|host| host.units[2].cleanup = Some("clean up".into()));
    for desired in [&earlier, &later] {
        assert!(bench.apply(desired, &set).all_well());
    }
    let done = bench.rollback(&later, None);
    assert!(done.all_well(), "{done:?}");
    for plan in &done.plans {
        let Action::Stop(stop) = &plan.steps[0].action else { panic!("{plan:?}") };
        assert_eq!(stop.cleanup.get().as_deref(), Some("clean up"));
    }
    assert!(bench.rollback(&later, Some("run-0")).is_empty());
}

#[test]
fn a_rollback_waits_until_members_have_rejoined_unless_their_ports_change() {
    for (port, waits) in [(1, true), (2, false)] {
        let ((bench, set), mut hosts) = (Bench::settled(), three(&[(0, 7)]));
        hosts.iter_mut().for_each(|host| host.units[0].rejoined = Some("script".into()));
        assert!(bench.apply(&hosts, &set).all_well());
        // The script of `a` would ask `c` on a port that the rollback closes.
        hosts[2].units[0].health[0].port = port;
        let done = bench.rollback(&hosts, None);
        let mut awaited = done.plans[0].steps.iter().filter_map(|step| match &step.action {
            Action::AwaitHealthy(wait) => Some(wait.managed.get()),
            _ => None,
        });
        assert_eq!(awaited.next().unwrap().rejoined.is_some(), waits, "{done:?}");
    }
}

#[test]
fn a_host_that_cannot_be_asked_is_left_out_of_a_rollback() {
    for outcome in [Outcome::Failed, Outcome::Unreachable] {
        let (bench, set) = Bench::settled();
        bench.apply(&three(&[(1, 7)]), &set);
        {
            let mut host = bench.hosts.host("c");
            host.history_fails = outcome == Outcome::Failed;
            host.unreachable = outcome == Outcome::Unreachable;
        }
        bench.forget_what_was_done();
        // The current inventory must not be applied to any host.
        let done = bench.rollback(&three(&[(1, 9)]), None);
        let outcomes: Vec<Outcome> = done.reports.iter().map(|report| report.outcome).collect();
        assert_eq!(outcomes, [Outcome::Changed, Outcome::Changed, outcome], "{done:?}");
        assert!(bench.hosts.host("c").done.is_empty());
        assert_eq!(*bench.hosts.host("a").files[&path(&1)].content, *"content 0\n");
        assert_eq!(*bench.hosts.host("c").files[&path(&1)].content, *"content 7\n");
    }
}

#[test]
fn a_host_that_was_not_there_yet_is_left_as_it_is() {
    let set = packages(&[(1, 0), (1, 0), (1, 0)]);
    let bench = Bench::new();
    bench.hosts.host("c").unreachable = true;
    bench.apply(&three(&[]), &set);
    bench.hosts.host("c").unreachable = false;
    bench.apply(&three(&[(1, 7)]), &set);
    bench.forget_what_was_done();
    let done = bench.rollback(&three(&[(1, 7)]), None);
    assert!(done.all_well(), "{done:?}");
    assert_eq!(done.of("c").outcome, Outcome::Unchanged);
    assert!(bench.hosts.host("c").done.is_empty());
    assert_eq!(*bench.hosts.host("c").files[&path(&1)].content, *"content 7\n");
}

#[test]
fn the_record_of_a_run_is_the_last_one_that_is_not_later() {
    let (bench, set) = Bench::settled();
    let desired = three(&[(1, 7)]);
    bench.apply(&desired, &set);
    let host = bench.hosts.host("a");
    let records: Vec<RunRecord> = host
        .records
        .iter()
        .filter_map(|record| record.read(&desired[0], &Units::new(), &bench.cluster))
        .collect();
    let run = |name: &str| as_of(&records, &name.parse().unwrap()).map(|record| record.run.as_str());
    assert_eq!(
        (run("run-0"), run("run-1"), run("run-9"), run("run")),
        (Some("run-0"), Some("run-1"), Some("run-1"), None)
    );
}

#[test]
fn a_reset_leaves_hosts_of_another_cluster_alone() {
    let (bench, _) = Bench::settled();
    bench.hosts.host("b").receipt.as_mut().unwrap().cluster = "other".to_owned();
    bench.forget_what_was_done();
    let done = bench.reset(&three(&[]), false);
    assert_eq!(done.of("b").outcome, Outcome::Failed);
    assert!(bench.hosts.host("b").done.is_empty() && !bench.hosts.host("a").done.is_empty());

    bench.hosts.all().for_each(|mut host| {
        let name = host.hostname.parse().unwrap();
        host.receipt = Some(Receipt::new("other", name));
    });
    bench.forget_what_was_done();
    let refused = bench.run(&three(&[]), |_| deploy::mission::Reset::default()).unwrap_err();
    assert!(matches!(refused, RunError::ForeignHost(_)), "{refused}");
    assert!(bench.hosts.all().all(|host| host.done.is_empty()));
}

#[test]
fn a_rollback_does_not_take_tls_from_running_members() {
    let (mut bench, set) = Bench::settled();
    bench.skip.insert("peer-tls");
    let mut desired = three(&[(0, 7)]);
    for host in &mut desired {
        let file = host.files[&crate::bench::path(&0)].clone();
        host.files.insert("/etc/zookeeper/tls/ca.pem".parse().unwrap(), file);
    }
    assert!(bench.apply(&desired, &set).all_well());
    bench.skip.clear();
    let Err(RunError::Whole(findings)) = bench.try_rollback(&desired, None, None) else { panic!() };
    let seen = &findings[0].seen;
    assert!(
        seen.contains("is running with TLS between its members, and the run would restart it without TLS"),
        "{seen}"
    );
}

#[test]
fn a_rollback_does_not_bring_back_earlier_members_of_an_ensemble() {
    let (mut bench, set) = Bench::settled();
    bench.apply(&three(&[(1, 7)]), &set);
    bench.forget_what_was_done();
    bench.cluster.ensembles.get_mut("zookeeper").unwrap().members.pop();
    let done = bench.rollback(&three(&[(1, 7)]), None);
    for host in ["a", "b", "c"] {
        let why = done.of(host).error.as_deref().unwrap();
        assert!(why.contains("members of `zookeeper` have changed since that run (before: a (10.0.0.1), b (10.0.0.2), c (10.0.0.3); now: a (10.0.0.1), b (10.0.0.2))"), "{why}");
        assert!(bench.hosts.host(host).done.is_empty());
    }
}

/// The inventory was reverted as well, so it agrees with the records.
#[test]
fn a_rollback_is_refused_while_other_members_run() {
    let (bench, set) = Bench::settled();
    bench.apply(&three(&[(1, 7)]), &set);
    for mut host in bench.hosts.all() {
        let said = "member follower 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3 4@10.0.0.4 5@10.0.0.5";
        host.values.insert("zookeeper_member".parse().unwrap(), said.to_owned());
    }
    let Err(RunError::Whole(findings)) = bench.try_rollback(&three(&[]), None, None) else { panic!() };
    assert_eq!(findings[0].seen, "the current zookeeper members differ from the inventory");
}

#[test]
fn a_rollback_takes_back_runs_that_failed_and_no_more() {
    let (bench, set) = Bench::settled();
    bench.apply(&three(&[(1, 7)]), &set);
    let before = contents(&bench);
    for content in [8, 9] {
        bench.hosts.all().for_each(|mut host| host.steps_left = Some(1));
        assert!(!bench.apply(&three(&[(1, content)]), &set).all_well());
    }
    bench.hosts.all().for_each(|mut host| host.steps_left = None);
    assert_ne!(contents(&bench), before);
    assert!(bench.rollback(&three(&[(1, 9)]), None).all_well());
    assert_eq!(contents(&bench), before);
}
