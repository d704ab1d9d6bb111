//! The most important property of the tool: after a run there is nothing left to do, for
//! any previous state of the hosts.

use std::collections::BTreeMap;

use crate::bench::{Bench, PACKAGES, all, file, packages, path, three, unit};
use config::inventory::Rollout;
use config::receipt::Receipt;
use deploy::event::{HostReport, Outcome};
use deploy::host::memory::{Machine, MemoryHost};
use deploy::run::RunError;
use facts::FactsQuery;
use facts::history::Units;
use model::HostPath;
use model::diagnostic::Explain as _;
use planner::plan::{HostPlan, drift, plan};
use planner::rollout::{Graph, Node, PlannedHost, graph};
use proptest::prelude::*;

/// Events that may happen to a host between two runs.
#[derive(Debug, Clone)]
enum Mishap {
    Edit(u8, u8),
    Delete(u8),
    ChangeMode(u8),
    StopUnit(usize),
    DisableUnit(usize),
    RemovePackage(usize),
    DieInTransaction(usize, u8),
    LoseReceipt,
    LoseCache,
    NeedReload(usize),
    Unset,
}

fn mishap() -> impl Strategy<Value = Mishap> {
    prop_oneof![
        (0..6_u8, any::<u8>()).prop_map(|(file, content)| Mishap::Edit(file, content)),
        (0..6_u8).prop_map(Mishap::Delete),
        (0..6_u8).prop_map(Mishap::ChangeMode),
        (0..3_usize).prop_map(Mishap::StopUnit),
        (0..3_usize).prop_map(Mishap::DisableUnit),
        (0..3_usize).prop_map(Mishap::RemovePackage),
        (0..3_usize, 1..4_u8).prop_map(|(package, version)| Mishap::DieInTransaction(package, version)),
        Just(Mishap::LoseReceipt),
        Just(Mishap::LoseCache),
        (0..3_usize).prop_map(Mishap::NeedReload),
        Just(Mishap::Unset),
    ]
}

fn befall(host: &mut MemoryHost, mishap: &Mishap) {
    match mishap {
        Mishap::Edit(index, content) => {
            host.files.insert(path(index), file(&format!("by hand {content}")));
        }
        Mishap::Delete(file) => drop(host.files.remove(&path(file))),
        Mishap::ChangeMode(file) => {
            host.files.get_mut(&path(file)).into_iter().for_each(|file| file.mode = "0600".parse().unwrap());
        }
        Mishap::StopUnit(index) => {
            host.units.get_mut(&unit(*index)).into_iter().for_each(|unit| unit.active = "failed".to_owned());
        }
        Mishap::DisableUnit(index) => {
            host.units
                .get_mut(&unit(*index))
                .into_iter()
                .for_each(|unit| unit.enabled = "disabled".to_owned());
        }
        Mishap::RemovePackage(index) => drop(host.packages.remove(PACKAGES[*index])),
        Mishap::DieInTransaction(index, version) => {
            let name = PACKAGES[*index];
            let Some(installed) = host.packages.get(name).map(|package| package.nevra.clone()) else {
                return;
            };
            let other = format!("{name}-{version}-0.x86_64").parse().unwrap();
            host.duplicates.insert(installed.name.clone(), vec![other, installed]);
        }
        Mishap::Unset => drop(host.settings.insert("pool".parse().unwrap(), "by hand".to_owned())),
        Mishap::LoseReceipt => host.receipt = None,
        Mishap::LoseCache => host.cache.clear(),
        Mishap::NeedReload(index) => {
            host.units.get_mut(&unit(*index)).into_iter().for_each(|unit| unit.needs_reload = true);
        }
    }
}

/// The files with their contents, the desired packages, and their versions and builds.
type Inputs = (BTreeMap<u8, u8>, Vec<bool>, Vec<(u8, u8)>);

fn inputs() -> impl Strategy<Value = Inputs> {
    (
        prop::collection::btree_map(0..6_u8, 0..3_u8, 0..6),
        prop::collection::vec(any::<bool>(), 3),
        prop::collection::vec((1..4_u8, 0..2_u8), 3),
    )
}

/// Whether the run excluded the host because of a package of others.
fn would_downgrade(report: &HostReport) -> bool {
    report.error.as_deref().is_some_and(|error| error.starts_with("downgrade: "))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// For any damage to the hosts and any interruption of earlier runs: after a complete run the next one has
    /// nothing to do, every unit uses the current files and packages, and nothing superfluous is left. A run that the
    /// checks refuse has changed nothing.
    #[test]
    fn executing_a_plan_leaves_an_empty_plan(
        rounds in prop::collection::vec(
            (inputs(), prop::collection::vec((0..3_usize, mishap()), 0..4), prop::collection::vec(0..12_usize, 0..3)),
            1..4,
        ),
    ) {
        let mut bench = Bench::new();
        let mut knows_its_past = true;
        for ((files, wanted, versions), mishaps, cuts) in rounds {
            // Without the receipt, superfluous files and packages count as foreign and are kept.
            knows_its_past &= !mishaps.iter().any(|(_, mishap)| matches!(mishap, Mishap::LoseReceipt));
            for (host, mishap) in &mishaps {
                befall(&mut bench.hosts.host(["a", "b", "c"][*host]), mishap);
            }
            let packages = packages(&versions);
            let desired = all(&files, &wanted);
            for cut in cuts {
                bench.hosts.all().for_each(|mut host| host.steps_left = Some(cut));
                let before = bench.states();
                match bench.try_apply(&desired, &packages) {
                    Err(RunError::Checks(_)) => prop_assert_eq!(&bench.states(), &before),
                    other => drop(other.unwrap()),
                }
                bench.hosts.all().for_each(|mut host| host.steps_left = None);
            }
            let before = bench.states();
            let done = match bench.try_apply(&desired, &packages) {
                Err(RunError::Checks(failed)) => {
                    prop_assert_eq!(&bench.states(), &before);
                    let expected = ["downgrade", "remaining-hosts"];
                    prop_assert!(failed.iter().all(|finding| expected.contains(&&*finding.name)), "{failed:?}");
                    None
                }
                done => Some(done.unwrap()).filter(|done| !done.reports.iter().any(would_downgrade)),
            };
            // What was installed by a run whose receipt is lost was installed by others.
            let done = done.unwrap_or_else(|| {
                bench.skip.insert("downgrade");
                bench.apply(&desired, &packages)
            });
            prop_assert!(done.all_well(), "{done:?}");
            let again = bench.apply(&desired, &packages);
            prop_assert!(again.is_empty() && again.reports.iter().all(|report| report.changes == 0), "{again:?}");
            for (host, desired) in bench.hosts.all().zip(&desired) {
                prop_assert!(host.receipt.is_some() && host.locked_by.is_none());
                let record = host.records.last().and_then(|record| record.read(desired, &Units::new(), &bench.cluster)).unwrap();
                prop_assert_eq!(&record.state.unwrap().desired.files, &desired.files);
                if !knows_its_past {
                    continue;
                }
                for setting in desired.units.iter().flat_map(|unit| &unit.settings) {
                    prop_assert_eq!(&host.settings[&setting.name], &setting.wanted);
                }
                for unit in &desired.units {
                    let inputs = host.started_with[&unit.name].clone().of(unit);
                    prop_assert_eq!(inputs, host.inputs().of(unit), "{}", unit.name);
                }
                let running = host.units.values().filter(|unit| unit.active == "active").count();
                prop_assert_eq!(running, desired.units.len());
            }
        }
    }
}

#[test]
fn a_changed_identity_removes_the_state_that_records_it() {
    let (bench, packages) = Bench::settled();
    let done = bench.apply(&three(&[(2, 7)]), &packages);
    for (plan, host) in done.plans.iter().zip(bench.hosts.all()) {
        let reason = &plan.steps[0].reason;
        assert!(reason.contains("/etc/file-2") && reason.contains("saved identity is deleted"), "{plan:?}");
        assert_eq!(
            host.done[..3],
            ["remove /var/lib/kept", "replace /etc/file-2", "restart net-modules.service"]
        );
    }
    let done = bench.apply(&three(&[(2, 7), (1, 3)]), &packages);
    let steps = done.plans.iter().flat_map(|plan| &plan.steps);
    assert!(steps.into_iter().all(|step| !step.action.to_string().contains("kept")));
}

/// The plans of all hosts with their order.
fn planned(bench: &Bench, desired: &[config::desired::DesiredHost]) -> (Vec<HostPlan>, Graph) {
    let packages = packages(&[(1, 0), (1, 0), (1, 0)]);
    let set = &packages.repository.sets()[0];
    let plan = |(host, desired): (std::sync::MutexGuard<'_, Machine>, _)| {
        plan(desired, &host.facts(&FactsQuery::about(desired)), Some(set)).unwrap()
    };
    let plans: Vec<HostPlan> = bench.hosts.all().zip(desired).map(plan).collect();
    let members: Vec<PlannedHost<'_>> =
        desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) }).collect();
    let graph = graph(&members, Rollout::default());
    (plans, graph)
}

#[test]
fn one_host_sets_what_all_find_and_the_others_wait_for_it() {
    let (bench, set) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.apply(&three(&[]), &set);
    {
        let host = bench.hosts.host("a");
        let order = |what: &str| host.done.iter().position(|done| done == what);
        assert!(
            order("set pool to `pool 0`").unwrap() < order("start mesos.service").unwrap(),
            "{:?}",
            host.done
        );
        assert!(["b", "c"].iter().all(|name| bench.hosts.host(name).settings.is_empty()));
    }
    befall(&mut bench.hosts.host("a"), &Mishap::Unset);
    bench.forget_what_was_done();
    let done = bench.apply(&three(&[]), &set);
    assert_eq!(done.plans[0].steps[0].reason, "it is `by hand`");
    assert_eq!(bench.hosts.host("a").done, ["set pool to `pool 0`"]);

    // The script for a new value gets the value of the earlier run.
    let done = bench.apply(&three(&[(0, 5)]), &set);
    let steps = done.plans[0].steps.iter().map(|step| serde_json::to_value(step).unwrap());
    let steps: Vec<serde_json::Value> = steps.filter(|step| step["action"] == "set").collect();
    assert_eq!((&steps[0]["before"], &steps[0]["to"]), (&"pool 0".into(), &"pool 5".into()));

    // A failed setting on one host does not prevent the others from starting.
    let (plans, graph) = planned(&Bench::new(), &three(&[]));
    let of = |node: &Node| plans[node.host].steps[node.steps[0]].action.to_string();
    let setting = graph.nodes.iter().position(|node| of(node).starts_with("set pool")).unwrap();
    let starts: Vec<_> = graph.nodes.iter().filter(|node| of(node) == "enable mesos.service").collect();
    assert_eq!(starts.len(), 3);
    let waits = |node: &&Node| node.gates.iter().any(|gate| graph.gates[*gate].nodes == [setting]);
    assert!(starts.iter().all(waits));
}

#[test]
fn a_changed_file_restarts_only_what_reads_it() {
    let (bench, packages) = Bench::settled();
    bench.apply(&three(&[(1, 7)]), &packages);
    for host in bench.hosts.all() {
        assert_eq!(
            host.done,
            ["replace /etc/file-1", "restart mesos.service", "wait for mesos.service to be healthy"]
        );
    }
}

/// systemd starts a service again that ended by itself, and a saved plan does not depend on that moment.
#[test]
fn a_service_that_systemd_starts_again_keeps_saved_plans_valid() {
    let (bench, _) = Bench::settled();
    let set_active = |state: &str| {
        bench.hosts.host("a").units.get_mut(&unit(1)).unwrap().active = state.to_owned();
    };
    for desired in [three(&[]), three(&[(1, 7)])] {
        let agreed = planned(&bench, &desired).0;
        set_active("activating");
        let new = planned(&bench, &desired).0;
        assert_eq!(drift(&agreed, &new.iter().collect::<Vec<_>>()), Vec::<String>::new());
        set_active("active");
    }
}

#[test]
fn a_restart_that_a_killed_run_missed_is_made_up_for() {
    let (bench, packages) = Bench::settled();
    // An interruption between writing the file and the restart: the file is correct, but its
    // unit still uses the old content.
    bench.hosts.host("a").steps_left = Some(1);
    bench.apply(&three(&[(1, 7)]), &packages);
    assert_eq!(bench.hosts.host("a").done, ["replace /etc/file-1"]);
    bench.hosts.host("a").steps_left = None;
    let done = bench.apply(&three(&[(1, 7)]), &packages);
    assert_eq!(done.plans[0].steps[0].reason, "an interrupted run did not complete the restart");
    // After the failed restart on `a`, the other hosts were not restarted either.
    for (plan, host) in done.plans.iter().zip(bench.hosts.all()) {
        let reasons = plan.steps.iter().map(|step| step.reason.as_str()).take(1);
        assert!(
            reasons.into_iter().all(|reason| reason == "an interrupted run did not complete the restart")
        );
        assert_eq!(host.done[..2], ["replace /etc/file-1", "restart mesos.service"]);
    }
}

#[test]
fn a_file_that_is_no_longer_wanted_is_taken_away_and_nothing_else_is() {
    let (bench, packages) = Bench::settled();
    let foreign: HostPath = "/etc/foreign".parse().unwrap();
    bench.hosts.host("a").files.insert(foreign.clone(), file("foreign"));
    bench.apply(&all(&BTreeMap::from([(0, 0), (2, 0)]), &[true, true, true]), &packages);
    assert!(bench.hosts.host("a").files.contains_key(&foreign));
    assert!(bench.hosts.all().all(|host| !host.files.contains_key(&path(&1))));
}

#[test]
fn a_file_that_is_no_longer_wanted_and_was_deleted_by_hand_still_restarts_its_reader() {
    let (bench, packages) = Bench::settled();
    bench.hosts.all().for_each(|mut host| befall(&mut host, &Mishap::Delete(1)));
    let fewer = all(&BTreeMap::from([(0, 0), (2, 0)]), &[true, true, true]);
    bench.apply(&fewer, &packages);
    for host in bench.hosts.all() {
        assert_eq!(host.done, ["restart mesos.service", "wait for mesos.service to be healthy"]);
    }
    let again = bench.apply(&fewer, &packages);
    assert!(again.is_empty(), "{again:?}");
}

#[test]
fn what_an_operator_changed_is_kept_as_a_backup_and_what_the_tool_wrote_is_not() {
    let (bench, packages) = Bench::settled();
    befall(&mut bench.hosts.host("a"), &Mishap::Edit(1, 1));
    let done = bench.apply(&three(&[(1, 7)]), &packages);
    let backup = |plan: &HostPlan| plan.steps[0].action.kind().keeps_backup();
    assert_eq!(done.plans.iter().map(backup).collect::<Vec<bool>>(), [true, false, false]);
    assert_eq!(done.plans[0].steps[0].reason, "the file was changed by hand since the last run");
}

#[test]
fn a_sick_service_keeps_what_needs_it_from_starting_and_nothing_else() {
    let packages = packages(&[(1, 0), (1, 0), (1, 0)]);
    let bench = Bench::new();
    for name in ["a", "b"] {
        bench.hosts.host(name).sick.push(unit(0));
    }
    let done = bench.apply(&three(&[]), &packages);
    assert!(["a", "b"].iter().all(|name| done.of(name).outcome == Outcome::Failed), "{done:?}");
    // Only one of three is healthy: no majority, so the third host's mesos does not start.
    insta::assert_snapshot!(
        done.of("c").error.as_deref().unwrap(),
        @"this step needs zookeeper to be healthy on a majority of its 3 hosts, but too few are healthy"
    );
    assert!(!bench.hosts.host("c").done.contains(&"start mesos.service".to_owned()));

    // With one sick host of three there is a majority.
    let bench = Bench::new();
    bench.hosts.host("a").sick.push(unit(0));
    let done = bench.apply(&three(&[]), &packages);
    let outcomes: Vec<Outcome> = done.reports.iter().map(|report| report.outcome).collect();
    assert_eq!(outcomes, [Outcome::Failed, Outcome::Changed, Outcome::Changed]);
    assert!(bench.hosts.host("c").done.contains(&"start net-modules.service".to_owned()));
}

#[test]
fn members_of_a_quorum_restart_one_after_another_and_stop_at_the_first_failure() {
    let (bench, packages) = Bench::settled();
    // The order of the members is not defined. The first restart fails in any case.
    bench.hosts.all().for_each(|mut host| host.sick.push(unit(0)));
    let done = bench.apply(&three(&[(0, 9)]), &packages);
    let count = |outcome| done.reports.iter().filter(|report| report.outcome == outcome).count();
    assert_eq!((count(Outcome::Failed), count(Outcome::Skipped)), (1, 2), "{done:?}");
    let restarted = |host: &Machine| host.done.contains(&"restart zookeeper.service".to_owned());
    assert_eq!(bench.hosts.all().filter(|host| restarted(host)).count(), 1);
}

#[test]
fn a_quorum_that_cannot_spare_a_member_is_left_running() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("c").unreachable = true;
    let done = bench.apply(&three(&[(0, 9)]), &packages);
    for name in ["a", "b"] {
        let why = done.of(name).error.as_deref().unwrap();
        assert!(why.starts_with("1 of the 3 zookeeper hosts cannot be used"), "{why}");
    }
    assert_eq!(done.of("c").outcome, Outcome::Unreachable);
    assert!(bench.hosts.all().all(|host| !host.done.contains(&"restart zookeeper.service".to_owned())));
}

#[test]
fn a_quorum_that_is_lost_restarts_all_members_at_once() {
    let (bench, _) = Bench::settled();
    bench.hosts.all().for_each(|mut host| host.deaf = true);
    let (plans, graph) = planned(&bench, &three(&[(0, 9)]));
    let restarts: Vec<_> = graph
        .nodes
        .iter()
        .filter(|node| {
            let of = |step: &usize| plans[node.host].steps[*step].action.to_string();
            node.steps.iter().any(|step| of(step) == "restart zookeeper.service")
        })
        .collect();
    assert_eq!(restarts.len(), 3);
    assert!(restarts.iter().all(|node| node.window.is_none()), "{restarts:#?}");
}

#[test]
fn an_interrupted_run_touches_no_host_that_it_has_not_begun_with() {
    let (mut bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.is_interrupted = true;
    let done = bench.apply(&three(&[]), &packages);
    assert!(done.begun.is_empty(), "{done:?}");
    assert!(done.reports.iter().all(|report| report.outcome == Outcome::Skipped), "{done:?}");
    assert!(bench.hosts.all().all(|host| host.receipt.is_none() && host.done.is_empty()));
}

#[test]
fn a_host_that_another_run_holds_is_skipped_and_the_others_are_changed() {
    let (bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.hosts.host("b").locked_by = Some("another run".to_owned());
    let done = bench.apply(&three(&[]), &packages);
    assert_eq!(done.of("b").outcome, Outcome::Skipped);
    assert!(
        done.of("b").error.as_deref().unwrap().contains("another run holds the host's lock: another run")
    );
    let help = done.of("b").help.as_deref().unwrap();
    assert!(help.starts_with("Wait for that run") && done.of("b").error.as_ref().unwrap().ends_with(help));
    assert!(["a", "c"].iter().all(|name| done.of(name).outcome == Outcome::Changed), "{done:?}");
    assert!(bench.hosts.host("b").done.is_empty());

    bench.hosts.all().for_each(|mut host| host.locked_by = Some("another run".to_owned()));
    let held = bench.try_apply(&three(&[]), &packages).unwrap_err();
    assert!(matches!(held, RunError::Locked(_)), "{held}");
    assert!(!held.to_string().contains(help));
    assert_eq!(held.explanation().all_help().unwrap(), help);
}

#[test]
fn hosts_that_are_not_who_they_must_be_are_left_out_and_the_others_are_changed() {
    let (bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.hosts.host("b").receipt = Some(Receipt::new("other", "b".parse().unwrap()));
    let done = bench.apply(&three(&[]), &packages);
    assert_eq!(done.of("b").outcome, Outcome::Skipped);
    assert!(done.of("b").error.as_deref().unwrap().starts_with("ownership: "), "{done:?}");
    assert!(["a", "c"].iter().all(|name| done.of(name).outcome == Outcome::Changed), "{done:?}");
    assert!(bench.hosts.host("b").done.is_empty());

    bench.hosts.all().for_each(|mut host| {
        let name = host.hostname.parse().unwrap();
        host.receipt = Some(Receipt::new("other", name));
    });
    let before = bench.states();
    let refused = bench.try_apply(&three(&[]), &packages).unwrap_err();
    let RunError::Checks(failed) = &refused else { panic!("{refused}") };
    let names: Vec<&str> = failed.iter().map(|finding| finding.name.as_str()).collect();
    assert_eq!(names, ["ownership", "ownership", "ownership", "remaining-hosts"]);
    assert_eq!(bench.states(), before);
}

#[test]
fn packages_that_are_not_what_was_built_are_refused_before_anything_is_changed() {
    let (bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    let set = &packages.repository.sets()[0];
    fs_err::write(set.directory.join("mesos.rpm"), "another").unwrap();
    let before = bench.states();
    let refused = bench.try_apply(&three(&[]), &packages).unwrap_err();
    assert!(matches!(refused, RunError::Packages(_)), "{refused}");
    assert_eq!(bench.states(), before);
}

#[test]
fn a_removed_file_restarts_only_the_unit_that_has_read_it() {
    let (bench, packages) = Bench::settled();
    assert!(bench.apply(&three(&[(4, 0)]), &packages).all_well());
    let done = bench.apply(&three(&[]), &packages);
    assert_eq!(Vec::from_iter(done.plans[0].restarts()), [&unit(1)]);
}
