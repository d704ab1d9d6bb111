//! The order of restarts on several hosts, and the waits of a run after its last step.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::bench::{Bench, Done, PACKAGES, Packages, desired, three, unit};
use config::desired::{DesiredHost, FirstStart, ManagedUnit, Mirrors, Protocol, Setting};
use deploy::event::Outcome;
use deploy::host::{Cancel, Connect as _, HostError, await_healthy};
use deploy::mission::Converge;
use deploy::run::RunError;
use facts::{Answer, Facts, Listener, Process, UnitFacts, problems};
use model::diagnostic::Explain as _;
use planner::memory::UPTIME;

/// The hosts on which a unit is restarted, in order.
fn restarted(begun: &[String], unit: &str) -> Vec<(usize, String)> {
    let of_unit = |(place, step): (usize, &String)| {
        let host = step.strip_suffix(&format!(": restart {unit}.service"))?;
        Some((place, host.to_owned()))
    };
    begun.iter().enumerate().filter_map(of_unit).collect()
}

#[test]
fn what_others_rely_on_is_restarted_first_on_all_hosts_and_the_leader_last() {
    for leader in ["a", "b", "c"] {
        let (bench, packages) = Bench::settled();
        "leads".clone_into(&mut bench.hosts.host(leader).adds);
        let done = bench.apply(&three(&[(0, 7), (1, 7)]), &packages);
        assert!(done.all_well(), "{done:?}");
        let (zookeeper, mesos) = (restarted(&done.begun, "zookeeper"), restarted(&done.begun, "mesos"));
        assert_eq!((zookeeper.len(), mesos.len()), (3, 3), "{:?}", done.begun);
        assert!(zookeeper[2].0 < mesos[0].0, "{:?}", done.begun);
        assert_eq!(zookeeper[2].1, leader, "{:?}", done.begun);
    }
}

#[test]
fn members_that_all_claim_to_lead_are_all_restarted() {
    let (bench, packages) = Bench::settled();
    bench.hosts.all().for_each(|mut host| "leads".clone_into(&mut host.adds));
    let done = bench.apply(&three(&[(0, 7)]), &packages);
    assert!(done.all_well() && restarted(&done.begun, "zookeeper").len() == 3, "{done:?}");
}

/// A member joins once the others have restarted with the new list, and these may not restart while it is away.
#[test]
fn a_plan_that_cannot_be_completed_is_the_last_of_its_run() {
    let (bench, packages) = Bench::settled();
    for (host, member) in
        [("a", "member leader number=1"), ("b", "member follower number=2 1@10.0.0.1 2@10.0.0.2")]
    {
        bench.hosts.host(host).values.insert("zookeeper_member".parse().unwrap(), member.to_owned());
    }
    bench.hosts.host("c").unreachable = true;
    let done = bench.apply(&three(&[(0, 7)]), &packages);
    let outcomes = ["a", "b", "c"].map(|host| done.of(host).outcome);
    assert_eq!(outcomes, [Outcome::Skipped, Outcome::Skipped, Outcome::Unreachable], "{done:?}");
}

#[test]
fn a_service_that_comes_back_by_itself_is_waited_for() {
    for state in ["deactivating", "activating"] {
        let (bench, packages) = Bench::settled();
        bench.hosts.host("a").failing_units.insert(unit(2), state.to_owned());
        let done = bench.apply(&three(&[(1, 7)]), &packages);
        assert_eq!(done.of("a").outcome, Outcome::Changed, "{done:?}");
        let last = bench.hosts.host("a").done.last().cloned();
        assert_eq!(last.as_deref(), Some("wait for net-modules.service to be healthy"));
    }
}

#[test]
fn the_program_on_the_port_of_a_service_is_named() {
    let (bench, _) = Bench::settled();
    let mut zookeeper = three(&[])[0].units[0].clone();
    (zookeeper.timeout, zookeeper.quorum) = (Duration::ZERO, false);
    let await_it = |of: &str| {
        let process = Process { id: 42, name: "nc".to_owned(), unit: Some(of.to_owned()) };
        let port = zookeeper.health[0].port;
        let listener = Listener { udp: false, address: "0.0.0.0".to_owned(), port, process: Some(process) };
        bench.hosts.host("a").environment.listeners = vec![listener];
        let name = "a".parse().unwrap();
        let waited = await_healthy(
            &mut *bench.hosts.connect(&name).unwrap(),
            &zookeeper,
            &Cancel::default(),
            &mut |_| {},
        );
        let Err(HostError::Unhealthy { what, is_displaced, .. }) = waited else { panic!("{waited:?}") };
        (is_displaced, what)
    };
    bench.hosts.host("a").deaf = true;
    assert!(!await_it("zookeeper.service").0);
    let (is_displaced, what) = await_it("mesos-slave.service");
    assert!(is_displaced && what.contains("`nc` (PID 42), is using the service's port"), "{what}");
}

#[test]
fn a_service_is_waited_for_that_needs_a_restarted_one_on_another_host() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("b").failing_units.insert(unit(1), "activating".to_owned());
    let mut hosts = three(&[]);
    hosts[0] = desired("a", &BTreeMap::from([(0, 7)]), &[true; 3]);
    let done = bench.apply(&hosts, &packages);
    assert_eq!(done.of("b").outcome, Outcome::Unchanged, "{done:?}");
    assert_eq!(bench.hosts.host("b").done, ["wait for mesos.service to be healthy"]);
}

/// Has a service of a host restart by itself until a run waits for it.
fn shake(bench: &Bench, host: &str, number: usize) {
    let mut host = bench.hosts.host(host);
    host.failing_units.insert(unit(number), "activating".to_owned());
    host.gathered = 1;
}

/// Otherwise the next rollback would return to the current state.
#[test]
fn a_run_that_only_waits_leaves_no_record() {
    let (bench, packages) = Bench::settled();
    let records = || bench.hosts.host("b").records.len();
    let before = records();
    shake(&bench, "b", 1);
    assert!(bench.apply(&three(&[]), &packages).all_well());
    assert_eq!(bench.hosts.host("b").done, ["wait for mesos.service to be healthy"]);
    assert_eq!(records(), before);
}

#[test]
fn a_verification_waits_only_for_services_after_recent_starts() {
    let (bench, packages) = Bench::settled();
    let verify = |started: Duration| {
        shake(&bench, "b", 1);
        bench.hosts.host("a").units.get_mut(&unit(0)).unwrap().started = started;
        // A changed file fails the verification, so it does not wait for a ZooKeeper that these hosts lack.
        let failed = bench.verify(&three(&[(2, 7)]), &packages);
        failed
            .iter()
            .filter(|check| check.name == "services-healthy")
            .map(|check| check.seen.clone())
            .collect()
    };
    let failed: Vec<String> = verify(Duration::ZERO);
    assert_eq!(failed, ["mesos.service: it is activating (running)"]);
    assert_eq!(verify(UPTIME), [""; 0]);
}

/// During an election nobody leads, and the checks would refuse the run that completes an interrupted one.
#[test]
fn members_are_judged_after_an_election() {
    let (bench, packages) = Bench::settled();
    for (host, said) in [("a", "member leader number=1"), ("b", "member leader number=2")] {
        bench.hosts.host(host).values.insert("zookeeper_member".parse().unwrap(), said.to_owned());
    }
    let waited = |started: Duration| {
        bench.forget_what_was_done();
        shake(&bench, "b", 0);
        bench.hosts.host("a").units.get_mut(&unit(0)).unwrap().started = started;
        let refused = bench.try_apply(&three(&[(1, 7)]), &packages).unwrap_err();
        assert!(matches!(&refused, RunError::Checks(failed) if failed[0].name == "membership"), "{refused}");
        bench.hosts.host("b").done.clone()
    };
    for started in [Duration::ZERO, UPTIME] {
        assert_eq!(waited(started), ["wait for zookeeper.service to be healthy"]);
    }
}

/// Members without a majority restart all at once, which an election must not cause.
#[test]
fn members_that_are_electing_still_restart_one_after_another() {
    let (bench, packages) = Bench::settled();
    bench.hosts.all().for_each(|mut host| (host.deaf, host.is_electing) = (true, true));
    let done = bench.apply(&three(&[(0, 7), (1, 7), (2, 7)]), &packages);
    assert!(done.all_well(), "{done:?}");
    let steps = done.begun.iter().filter(|step| step.contains("zookeeper.service"));
    let verbs = steps.filter_map(|step| step.split(' ').nth(1)).skip_while(|verb| *verb == "wait");
    assert_eq!(verbs.collect::<Vec<_>>(), ["restart", "wait"].repeat(3), "{:?}", done.begun);
}

#[test]
fn a_service_that_is_down_is_not_waited_for() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("a").failing_units.insert(unit(2), "failed".to_owned());
    let done = bench.apply(&three(&[(1, 7)]), &packages);
    let why = done.of("a").error.as_deref().unwrap();
    assert!(why.contains("start net-modules.service (it is failed)"), "{why}");
}

/// Host `a` keeps all packages for the others.
fn with_mirror() -> [DesiredHost; 3] {
    let mirrors = Mirrors { role: "zookeeper".parse().unwrap(), servers: vec!["10.0.0.1:8008".to_owned()] };
    let of_packages = |name| desired(name, &BTreeMap::new(), &[name == "a", name != "a", name != "a"]);
    let mut hosts = ["a", "b", "c"].map(of_packages);
    hosts[0].mirrored = PACKAGES.iter().map(|name| name.parse().unwrap()).collect();
    hosts[1..].iter_mut().for_each(|host| host.set_mirrors(mirrors.clone()));
    hosts
}

#[test]
fn a_mirror_keeps_what_an_interrupted_first_run_has_sent() {
    let (bench, packages) = (Bench::new(), crate::bench::packages(&[(1, 0), (1, 0), (1, 0)]));
    bench.hosts.host("a").steps_left = Some(2);
    assert!(!bench.apply(&with_mirror(), &packages).all_well());
    bench.hosts.host("a").steps_left = None;
    let done = bench.apply(&with_mirror(), &packages);
    assert!(done.all_well(), "{done:?}");
}

#[test]
fn a_mirror_has_all_packages_and_serves_before_others_fetch_them() {
    let (bench, packages) = (Bench::new(), crate::bench::packages(&[(1, 0), (1, 0), (1, 0)]));
    let hosts = with_mirror();
    let done = bench.apply(&hosts, &packages);
    assert!(done.all_well(), "{done:?}");
    let place = |step: &str| {
        let found = done.begun.iter().position(|begun| begun.starts_with(step));
        found.unwrap_or_else(|| panic!("no {step}: {:?}", done.begun))
    };
    for fetch in ["b: fetch mesos-1", "c: fetch net-modules-1"] {
        for before in
            ["a: upload mesos-1", "a: upload net-modules-1", "a: publish", "a: start zookeeper.service"]
        {
            assert!(place(before) < place(fetch), "{:?}", done.begun);
        }
    }
    assert!(place("b: create /etc/yum.repos.d/") < place("b: fetch"), "{:?}", done.begun);
    assert!(bench.apply(&hosts, &packages).is_empty());
}

#[test]
fn what_a_service_stores_itself_is_set_when_it_runs_and_before_others_use_it() {
    let (bench, packages) = (Bench::new(), crate::bench::packages(&[(1, 0), (1, 0), (1, 0)]));
    let with = |changed: &[(u8, u8)], users: &str| {
        let mut desired = three(changed);
        desired[0].units[0].settings = vec![Setting {
            name: "users".parse().unwrap(),
            wanted: users.to_owned(),
            read: "".into(),
            write: "".into(),
            stored_by_unit: true,
            after: None,
            recurs: false,
            fingerprint: false,
            removable: false,
            last_value: None,
            guard: None,
        }];
        desired
    };
    let done = bench.apply(&with(&[], "a"), &packages);
    assert!(done.all_well(), "{done:?}");
    let place = |step: &str| done.begun.iter().position(|begun| begun.contains(step)).unwrap();
    let set = place("a: set users to `a`");
    assert!(place("a: wait for zookeeper.service") < set, "{:?}", done.begun);
    assert!(set < place(": start mesos.service"), "{:?}", done.begun);
    // A service that runs knows its users before it is restarted, and before another host begins.
    let desired = with(&[(0, 7)], "a b");
    let done = bench.apply(&desired, &packages);
    let place = |step: &str| done.begun.iter().position(|begun| begun.contains(step)).unwrap();
    assert!(place("a: set users to `a b`") < place("restart zookeeper.service"), "{:?}", done.begun);
    assert!(bench.apply(&desired, &packages).reports.iter().all(|report| report.changes == 0));
}

/// With expired certificates, for example, it can be neither read nor written before the restarts.
#[test]
fn an_unreadable_setting_that_an_agent_stores_is_set_after_its_restart() {
    let (bench, packages) = Bench::settled();
    let mut desired = three(&[(0, 7), (1, 7)]);
    desired.iter_mut().for_each(|host| host.units[1].rolling = config::desired::Rolling::AgentsAtOnce);
    let (name, wanted) = ("leaks".parse().unwrap(), "none".to_owned());
    let (read, write) = ("".into(), "".into());
    desired[0].units[1].settings = vec![Setting {
        name,
        wanted,
        read,
        write,
        stored_by_unit: true,
        after: None,
        recurs: true,
        fingerprint: false,
        removable: false,
        last_value: None,
        guard: None,
    }];
    bench.hosts.host("a").unreadable = 2;
    let done = bench.apply(&desired, &packages);
    let place = |step: &str| done.begun.iter().position(|begun| begun.contains(step)).unwrap();
    assert!(place("a: wait for mesos.service") < place("a: set leaks"), "{:?}", done.begun);
}

#[test]
fn a_setting_that_cannot_be_read_during_an_election_is_read_again() {
    for (unreadable, outcome) in [(2, Outcome::Changed), (100, Outcome::Failed)] {
        let (bench, packages) = Bench::settled();
        let mut desired = three(&[]);
        let (name, wanted) = ("users".parse().unwrap(), "a".to_owned());
        let (read, write) = ("".into(), "".into());
        desired[0].units[0].settings = vec![Setting {
            name,
            wanted,
            read,
            write,
            stored_by_unit: false,
            after: None,
            recurs: false,
            fingerprint: false,
            removable: false,
            last_value: None,
            guard: None,
        }];
        bench.hosts.host("a").unreadable = unreadable;
        let done = bench.apply(&desired, &packages);
        assert_eq!(done.of("a").outcome, outcome, "{done:?}");
    }
}

#[test]
fn one_failed_read_of_a_setting_is_no_drift_and_no_change() {
    let (bench, packages) = Bench::settled();
    let mut desired = three(&[]);
    let (name, wanted) = ("users".parse().unwrap(), "a".to_owned());
    let (read, write) = ("".into(), "".into());
    desired[0].units[0].settings = vec![Setting {
        name,
        wanted,
        read,
        write,
        stored_by_unit: false,
        after: None,
        recurs: false,
        fingerprint: false,
        removable: false,
        last_value: None,
        guard: None,
    }];
    assert!(bench.apply(&desired, &packages).all_well());
    bench.hosts.host("a").unreadable = 1;
    assert_eq!(bench.apply(&desired, &packages).of("a").outcome, Outcome::Unchanged);

    // Another host fails the verification, so it does not wait for a ZooKeeper that these hosts lack.
    bench.hosts.host("b").unreachable = true;
    let drift = |unreadable| -> Vec<String> {
        bench.hosts.host("a").unreadable = unreadable;
        let failed = bench.verify(&desired, &packages).into_iter();
        failed.filter(|check| check.name == "no-drift").map(|check| check.seen).collect()
    };
    assert_eq!([drift(1), drift(2)].concat(), [""; 0]);
    let seen = drift(3).concat();
    assert!(
        seen.starts_with(
            "cannot read the setting users: the script that reads the value exited with status 1"
        ),
        "{seen}"
    );
}

#[test]
fn a_setting_that_the_service_undoes_fails_the_run_unless_it_recurs() {
    for recurs in [false, true] {
        let mut desired = three(&[]).remove(0);
        let (name, wanted) = ("leaks".parse().unwrap(), "none".to_owned());
        let (read, write) = ("".into(), "".into());
        let setting = Setting {
            name,
            wanted,
            read,
            write,
            stored_by_unit: true,
            after: None,
            recurs,
            fingerprint: false,
            removable: false,
            last_value: None,
            guard: None,
        };
        let mut facts = facts::Facts::of_bare_host();
        let undone = facts::SettingFacts::Value("10.0.0.7".to_owned());
        facts.settings.insert(setting.name.clone(), undone.clone());
        desired.units[0].settings = vec![setting];
        let confirmed = planner::plan::after_execution(&desired, &facts);
        assert_eq!(confirmed.settings.values().next() == Some(&undone), !recurs);
    }
}

/// Three settled hosts. The facts contain no members, so the check of them would refuse to stop any.
fn with_three_members() -> (Bench, Packages) {
    let (mut bench, packages) = Bench::settled();
    bench.skip.insert("membership");
    (bench, packages)
}

/// The list of `a` changes, and the others have no role any more.
fn with_one_member(leaves_stopped: bool) -> [DesiredHost; 3] {
    let mut hosts = three(&[(0, 7), (1, 7)]);
    hosts[0].units[0].protocol = if leaves_stopped { Protocol::OwnLists } else { Protocol::SharedList };
    std::sync::Arc::make_mut(hosts[0].files.get_mut(&crate::bench::path(&0)).unwrap()).waits_for_restart =
        leaves_stopped;
    let left: Vec<ManagedUnit> = vec![hosts[0].units[0].clone()];
    for host in &mut hosts[1..] {
        let (roles, wanted, files, units) = Default::default();
        *host = DesiredHost { roles, packages: wanted, files, units, left: left.clone(), ..host.clone() };
    }
    hosts.try_into().unwrap()
}

#[test]
fn members_keep_running_until_the_remaining_one_can_do_without_them() {
    for leaves_stopped in [true, false] {
        let hosts = with_one_member(leaves_stopped);
        let stopped = |done: &Done| done.begun.iter().any(|step| step.ends_with("disable zookeeper.service"));
        // The first step of `a` fails.
        let (bench, packages) = with_three_members();
        bench.hosts.host("a").steps_left = Some(0);
        let done = bench.apply(&hosts, &packages);
        assert!(!stopped(&done), "{done:?}");
        assert!(
            done.of("b").error.as_deref().unwrap().contains("not ready, so this member is not removed yet")
        );
        bench.hosts.host("a").steps_left = None;
        let done = bench.apply(&hosts, &packages);
        assert!(done.all_well());
        // A list that a running member must not read too early is written after the others have stopped.
        let place = |text: &str| done.begun.iter().rposition(|step| step == text).unwrap();
        let list = place("a: replace /etc/file-0");
        assert_eq!(place("c: stop and disable zookeeper.service") < list, leaves_stopped, "{:?}", done.begun);
        assert!(bench.apply(&hosts, &packages).is_empty());
        // It cannot be reached.
        let (bench, packages) = with_three_members();
        bench.hosts.host("a").unreachable = true;
        let done = bench.apply(&hosts, &packages);
        assert!(!stopped(&done), "{done:?}");
        assert!(done.of("b").error.as_deref().unwrap().starts_with("1 of the 1 remaining zookeeper hosts"));
    }
}

/// Hosts on which `old` are members, and `all` are to be. The members are told the size of their majority, if `told`.
fn growing(old: &[&str], all: &[&str], told: bool) -> (Bench, Packages, Vec<DesiredHost>) {
    let host = |name: &&str| {
        let address = name.as_bytes()[0];
        format!("{{ name = \"{name}\", address = \"10.0.0.{address}\", roles = [\"zookeeper\"] }}, ")
    };
    let hosts: String = all.iter().map(host).collect();
    let cluster = "cluster = { name = \"demo\", release = \"lab\", containerizers = [\"mesos\"] }";
    let mut bench = Bench::with(&format!("{cluster}\nhosts = [{hosts}]\n"));
    bench.skip.insert("membership");
    let packages = crate::bench::packages(&[(1, 0), (1, 0), (1, 0)]);
    let member = |name: &str, list: u8, joins: &[&str]| {
        let mut host = desired(name, &BTreeMap::from([(0, list)]), &[true, false, false]);
        if told {
            host.units[0].protocol = Protocol::FixedQuorum { leaves_stopped: false };
        }
        host.units[0].first_start = Some(FirstStart {
            // No host reports it, so hosts with the unit count as members.
            fact: "joined".parse().unwrap(),
            script: "start".to_owned(),
            joins: joins.iter().map(|name| name.parse().unwrap()).collect(),
            anew: !joins.is_empty() && !old.contains(&name),
        });
        host
    };
    let done = bench.apply(&old.iter().map(|name| member(name, 0, &[])).collect::<Vec<_>>(), &packages);
    assert!(done.all_well(), "{done:?}");
    (bench, packages, all.iter().map(|name| member(name, 1, old)).collect())
}

/// The place of the first step, and of the last, with this end.
fn places(done: &Done, end: &str) -> (usize, usize) {
    let is_it = |step: &String| step.ends_with(end);
    (done.begun.iter().position(is_it).unwrap(), done.begun.iter().rposition(is_it).unwrap())
}

#[test]
fn a_larger_majority_is_told_to_the_running_members_before_new_ones_start() {
    let starts = ": start zookeeper.service";
    let (old, all) = (["a", "b", "c"], ["a", "b", "c", "d", "e"]);
    for told in [true, false] {
        let (bench, packages, hosts) = growing(&old, &all, told);
        let done = bench.apply(&hosts, &packages);
        assert!(done.all_well(), "{done:?}");
        let (start, restart) = (places(&done, starts), places(&done, "restart zookeeper.service"));
        assert!(if told { restart.1 < start.0 } else { start.1 < restart.0 }, "{:?}", done.begun);
    }
    let (bench, packages, hosts) = growing(&old, &all, true);
    bench.hosts.host("b").sick.push(unit(0));
    let done = bench.apply(&hosts, &packages);
    assert!(done.begun.iter().all(|step| !step.ends_with(starts)), "{:?}", done.begun);
}

#[test]
fn a_stopped_member_comes_back_before_the_others_get_a_larger_majority() {
    let grow = |stopped: &[&str], change: &dyn Fn(&Bench)| {
        let (bench, packages, mut hosts) = growing(&["a", "b", "c"], &["a", "b", "c", "d", "e"], true);
        for host in &mut hosts {
            std::sync::Arc::make_mut(host.files.get_mut(&crate::bench::path(&0)).unwrap())
                .waits_for_restart = true;
        }
        for name in stopped {
            bench.hosts.host(name).units.get_mut(&unit(0)).unwrap().active = "inactive".to_owned();
        }
        change(&bench);
        let begun = bench.apply(&hosts, &packages).begun;
        let starts =
            begun.iter().filter_map(|step| step.strip_suffix(" zookeeper.service")?.split_once(": "));
        starts.map(|(_, verb)| verb).filter(|verb| verb.ends_with("start")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(grow(&["b"], &|_| ()), "start restart restart start start");
    assert_eq!(grow(&["b", "c"], &|_| ()), "start start restart start start");
    assert_eq!(grow(&["b"], &|bench| bench.hosts.host("b").sick.push(unit(0))), "start");
    assert_eq!(grow(&["b"], &|bench| bench.hosts.host("b").damaged_receipt = true), "");
}

#[test]
fn a_single_member_serves_until_all_others_are_started() {
    for told in [true, false] {
        let (bench, packages, hosts) = growing(&["a"], &["a", "b", "c"], told);
        let done = bench.apply(&hosts, &packages);
        assert!(done.all_well(), "{done:?}");
        let restart = "a: restart zookeeper.service";
        assert!(places(&done, ": start zookeeper.service").1 < places(&done, restart).0);

        // One of them fails before its start, or cannot be reached.
        for is_reached in [true, false] {
            let (bench, packages, hosts) = growing(&["a"], &["a", "b", "c"], told);
            bench.hosts.host("b").steps_left = Some(0);
            bench.hosts.host("b").unreachable = !is_reached;
            let done = bench.apply(&hosts, &packages);
            assert!(!done.begun.contains(&restart.to_owned()), "{:?}", done.begun);
        }
    }
}

#[test]
fn members_stop_while_they_are_healthy_and_before_the_others_forget_them() {
    let (bench, packages) = with_three_members();
    let hosts = with_one_member(true);
    let done = bench.apply(&hosts, &packages);
    assert!(done.all_well(), "{done:?}");
    let place = |step: &str| done.begun.iter().position(|begun| begun == step).unwrap();
    let stop = |host: &str| {
        let steps = [
            place(&format!("{host}: stop and disable mesos.service")),
            place(&format!("{host}: wait for zookeeper.service to be healthy")),
            place(&format!("{host}: stop and disable zookeeper.service")),
            place(&format!("{host}: remove /etc/file-0")),
        ];
        assert!(steps.is_sorted(), "{:?}", done.begun);
        (steps[1], steps[2])
    };
    let (b, c) = (stop("b"), stop("c"));
    assert!(b.1 < c.0 || c.1 < b.0, "one after another: {:?}", done.begun);
    assert!(place("a: restart zookeeper.service") > b.1.max(c.1), "{:?}", done.begun);
    assert!(bench.apply(&hosts, &packages).is_empty());

    // One that cannot be stopped keeps the others from forgetting it.
    let (bench, packages) = with_three_members();
    bench.hosts.host("c").sick.push(unit(0));
    let done = bench.apply(&hosts, &packages);
    assert_eq!(restarted(&done.begun, "zookeeper"), Vec::new());
    assert!(
        done.of("a").error.as_deref().unwrap().contains("is not restarted with the new member list"),
        "{done:?}"
    );
}

#[test]
fn a_leader_counts_as_back_once_it_is_ready_to_lead() {
    let unit = &mut three(&[])[0].units[0];
    unit.leader_has = Some("recovered".to_owned());
    let mut facts = Facts::of_bare_host();
    facts.units.insert(unit.name.clone(), UnitFacts::running());
    for (answer, problem) in [("leads", true), ("leads, recovered", false), ("follows", false)] {
        facts.answers = vec![Answer::Bytes(answer.into())];
        assert_eq!(problems(std::slice::from_ref(unit), &facts)[0].1.is_some(), problem, "{answer}");
    }
}

#[test]
fn a_healthy_unit_counts_as_back_once_it_has_rejoined() {
    let (bench, _) = Bench::settled();
    let (name, mut unit) = ("a".parse().unwrap(), three(&[])[0].units[0].clone());
    (unit.timeout, unit.rejoined) = (Duration::ZERO, Some("script".into()));
    let wait =
        || await_healthy(&mut *bench.hosts.connect(&name).unwrap(), &unit, &Cancel::default(), &mut |_| {});
    wait().unwrap();
    bench.hosts.host("a").lines.insert("script".into(), "it follows no leader".into());
    assert!(wait().unwrap_err().explanation().to_string().contains("it follows no leader"));
}

#[test]
fn a_member_is_waited_for_again_after_a_run_that_was_not_confirmed() {
    let ((bench, packages), mut hosts) = (Bench::settled(), three(&[]));
    hosts.iter_mut().for_each(|host| host.units[0].rejoined = Some("script".into()));
    bench.hosts.host("a").receipt.as_mut().unwrap().unconfirmed = true;
    for waits in [true, false] {
        bench.forget_what_was_done();
        assert!(bench.apply(&hosts, &packages).all_well());
        assert_eq!(
            bench.hosts.host("a").done.iter().any(|step| step.starts_with("wait for zookeeper")),
            waits
        );
    }
}

/// Docker starts before the containers in it, whose roles come first in the alphabet.
#[test]
fn units_that_need_no_other_host_start_in_the_order_of_the_plan() {
    let mut hosts = three(&[]);
    for unit in hosts.iter_mut().flat_map(|host| &mut host.units) {
        (unit.needs, unit.quorum) = (Vec::new(), false);
    }
    let done = Bench::new().apply(&hosts, &crate::bench::packages(&[(1, 0); 3]));
    let started =
        done.begun.iter().filter_map(|step| step.strip_prefix("a: start ")?.strip_suffix(".service"));
    assert_eq!(started.collect::<Vec<_>>(), PACKAGES);
}

#[test]
fn a_dry_run_refuses_a_cycle_as_the_run_does() {
    let (bench, packages, mut hosts) = (Bench::new(), crate::bench::packages(&[(1, 0); 3]), three(&[]));
    hosts.iter_mut().for_each(|host| host.units[1].needs.push("net-modules".parse().unwrap()));
    let planned = bench.plan(&hosts, &Converge { repository: Some(&packages.repository) }).unwrap_err();
    assert!(planned.to_string().contains("dependency cycle: set pool to `pool 0` on a"), "{planned}");
    assert_eq!(bench.try_apply(&hosts, &packages).unwrap_err().explanation(), planned.explanation());
    assert!(bench.hosts.all().all(|host| host.done.is_empty() && host.receipt.is_none()));
}

#[test]
fn a_dry_run_names_the_steps_that_the_run_would_skip() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("c").unreachable = true;
    let reports =
        bench.plan(&three(&[(0, 9)]), &Converge { repository: Some(&packages.repository) }).unwrap();
    let outcomes: Vec<Outcome> = reports.iter().map(|report| report.outcome).collect();
    assert_eq!(outcomes, [Outcome::Skipped, Outcome::Skipped, Outcome::Unreachable]);
    let why = reports[0].error.as_deref().unwrap();
    assert!(why.starts_with("the run cannot restart zookeeper.service: 1 of the 3 zookeeper hosts"), "{why}");
}

#[test]
fn health_is_read_again_unless_no_service_can_have_noticed_the_change() {
    for (role, is_read_again) in [("notes", false), ("zookeeper", true)] {
        let (bench, packages) = Bench::settled();
        let mut desired = three(&[]);
        let mut file =
            crate::bench::desired("a", &[(0, 0)].into(), &[false; 3]).files.into_values().next().unwrap();
        std::sync::Arc::make_mut(&mut file).roles = vec![role.parse().unwrap()];
        desired[0].files.insert("/etc/note".parse().unwrap(), file);
        // The unit stops after the first facts.
        bench.hosts.host("a").gathered = 0;
        bench.hosts.host("a").failing_units.insert(desired[0].units[1].name.clone(), "inactive".to_owned());
        let done = bench.apply(&desired, &packages);
        assert_eq!(
            done.of("a").outcome,
            if is_read_again { Outcome::Failed } else { Outcome::Changed },
            "{done:?}"
        );
    }
}

#[test]
fn a_file_that_no_service_reads_is_not_taken_for_the_sites_own() {
    let (bench, packages) = Bench::settled();
    let mut desired = three(&[]);
    let mut file =
        crate::bench::desired("a", &[(0, 0)].into(), &[false; 3]).files.into_values().next().unwrap();
    std::sync::Arc::make_mut(&mut file).roles = vec!["notes".parse().unwrap()];
    let [new, replaced]: [model::HostPath; 2] =
        ["/etc/new", "/etc/replaced"].map(|path| path.parse().unwrap());
    desired[0].files.extend([(new, file.clone()), (replaced.clone(), file)]);
    bench.hosts.host("a").files.insert(replaced.clone(), crate::bench::file("the site's"));
    assert!(bench.apply(&desired, &packages).all_well());
    let receipt = bench.hosts.host("a").receipt.clone().unwrap();
    assert_eq!((receipt.found_files, receipt.replaced_files), ([].into(), [replaced].into()));
}

#[test]
fn new_units_are_not_asked_whether_they_have_rejoined() {
    let mut hosts = three(&[]);
    hosts.iter_mut().for_each(|host| host.units[0].rejoined = Some("script".into()));
    let done = Bench::new().apply(&hosts, &crate::bench::packages(&[(1, 0), (1, 0), (1, 0)]));
    let asks = done.plans[0].steps.iter().filter_map(|step| match &step.action {
        planner::plan::Action::AwaitHealthy(wait) => Some(wait.managed.get().rejoined.is_some()),
        _ => None,
    });
    assert_eq!(Vec::from_iter(asks), [false; 3]);
}
