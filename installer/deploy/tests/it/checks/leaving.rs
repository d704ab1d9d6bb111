//! Members that leave their ensembles: the order of the steps, and the repair of an emptied member before.

use std::collections::BTreeMap;

use super::Bench;
use super::ensembles::{masters, with_roles};
use config::desired::{DesiredHost, ManagedUnit, Mirrors, Probe};
use config::inventory::Rollout;
use config::receipt::Receipt;
use deploy::host::memory::MemoryHost;
use facts::{Answer, Facts, FactsQuery, UnitFacts};
use planner::ensemble::Peers;
use planner::plan::{Action, HostPlan, with_peers};
use planner::rollout::{self, Graph, Node, Opens, PlannedHost};

/// Part of the error for members that cannot leave safely.
const WOULD_STOP: &str = "cannot safely stop";

/// Settled hosts after a change of the inventory, whose members with this number lead.
fn changed(leader: u32, before: &str, after: &str) -> Bench {
    let (old, new) = (Bench::with(before), Bench::with(after));
    let facts = |bench: &Bench| -> BTreeMap<String, Facts> {
        let of_host = |desired: &DesiredHost| {
            let was = old.desired.iter().find(|old| old.host == desired.host);
            let mut host = match was {
                Some(was) => MemoryHost::settled(was, "t", [10, 0, 0, 1].into()),
                None => MemoryHost::new(desired.host.as_str()),
            };
            for role in ["zookeeper", "etcd", "mesos-master"] {
                let members = &old.cluster.ensemble(role).unwrap().members;
                let own = members.iter().find(|member| member.name == desired.host);
                let list: String =
                    members.iter().map(|member| format!(" {}@{}", member.number, member.address)).collect();
                let state = |number: u32| if number == leader { "leader" } else { "follower" };
                let said = own.map(|own| format!("member {} number={}{list}", state(own.number), own.number));
                let fact = format!("{}_member", role.replace('-', "_")).parse().unwrap();
                host.values.insert(fact, said.unwrap_or_else(|| "empty".to_owned()));
            }
            (desired.host.to_string(), host.facts(&FactsQuery::about(desired)))
        };
        bench.desired.iter().map(of_host).collect()
    };
    let known = facts(&new);
    let by_name = new.cluster.hosts.iter().map(|host| (&host.name, &known[host.name.as_str()])).collect();
    let mut cluster = new.cluster.clone();
    cluster.ensembles = planner::ensemble::decide(&new.cluster, &by_name).ensembles;
    let mut new = Bench::of(cluster);
    new.facts = facts(&new);
    new
}

/// The plans of all hosts, in their order.
fn planned(bench: &Bench) -> (Vec<HostPlan>, Graph) {
    let (plans, mut peers): (Vec<HostPlan>, _) =
        (bench.plans().into_iter().map(Result::unwrap).collect(), Peers::default());
    bench.desired.iter().zip(&plans).for_each(|(host, plan)| peers.add(host.address, host, &plan.unhealthy));
    let plans: Vec<HostPlan> =
        plans.into_iter().zip(&bench.desired).map(|(plan, host)| with_peers(plan, host, &peers)).collect();
    let planned = |(desired, plan)| PlannedHost { desired, plan: Some(plan) };
    let members: Vec<PlannedHost<'_>> = bench.desired.iter().zip(&plans).map(planned).collect();
    let graph = rollout::graph(&members, Rollout::default());
    (plans, graph)
}

/// Whether no node waits for itself.
fn comes_to_an_end(graph: &Graph) -> bool {
    let mut ends = vec![false; graph.nodes.len()];
    for _ in &graph.nodes {
        for (id, Node { after, gates, .. }) in graph.nodes.iter().enumerate() {
            let mut before = after.iter().chain(gates.iter().flat_map(|gate| &graph.gates[*gate].nodes));
            ends[id] = before.all(|id| ends[*id]);
        }
    }
    !ends.contains(&false)
}

#[test]
fn hosts_that_leave_the_ensembles_which_others_keep_do_not_wait_for_each_other() {
    let all = "\"zookeeper\", \"etcd\", \"mesos-master\"";
    let together = with_roles(&[(1, all), (2, all), (3, all)]);
    let apart = with_roles(&[(1, "\"zookeeper\""), (2, "\"etcd\""), (3, "\"mesos-master\"")]);
    for (before, after) in [(&together, &apart), (&apart, &together)] {
        assert!(comes_to_an_end(&planned(&changed(1, before, after)).1), "{after}");
    }
}

#[test]
fn no_server_gets_the_shorter_list_while_both_leaving_ones_run() {
    let (plans, _) = planned(&five_to_three(1));
    let desired = learned(&shrinking(&[1, 2, 3], &[])).desired;
    // Checks have excluded them.
    let planned = |(desired, plan)| PlannedHost { desired, plan: Some(plan) };
    let mut hosts: Vec<PlannedHost<'_>> = desired.iter().zip(&plans).map(planned).collect();
    (hosts[3].plan, hosts[4].plan) = (None, None);
    let graph = rollout::graph(&hosts, Rollout::default());
    let restarts = |node: &&Node| {
        node.steps
            .iter()
            .any(|step| plans[node.host].steps[*step].action.to_string() == "restart zookeeper.service")
    };
    let is_refused =
        |node: &Node| node.gates.iter().any(|gate| matches!(graph.gates[*gate].opens, Opens::Never(_)));
    assert_eq!(graph.nodes.iter().filter(restarts).map(is_refused).collect::<Vec<_>>(), [true; 3]);
}

#[test]
fn running_members_leave_only_if_the_others_can_do_without_them() {
    let list = |last: u8| (1..=last).map(|number| format!(" {number}@10.0.0.{number}")).collect::<String>();
    let serves = |last: u8| format!("member follower{}", list(last));
    let silent = "m1 is unhealthy or was not queried";
    type Case<'a> = (&'a str, &'a [u8], &'a [u8], Option<String>, &'a str);
    let cases: [Case<'_>; 11] = [
        ("zookeeper", &[1], &[2, 3], Some(serves(3)), ""),
        ("zookeeper", &[1], &[2, 3], Some(format!("member{}", list(3))), silent),
        ("zookeeper", &[1], &[2, 3], None, silent),
        ("etcd", &[1], &[2, 3], None, silent),
        ("zookeeper", &[1, 2, 3], &[4, 5], Some(serves(5)), ""),
        ("zookeeper", &[1, 2, 3], &[4, 5], Some("empty".to_owned()), "m1 has lost its data"),
        ("zookeeper", &[1], &[2, 3, 4, 5], Some(serves(5)), "only 1 of 5 members would remain"),
        ("zookeeper", &[1, 2, 3], &[4, 5, 6, 7], Some(serves(7)), "only 3 of 7 members would remain"),
        ("mesos-master", &[1], &[2, 3, 4, 5], Some(serves(1)), "only 1 of 5 members would remain"),
        // Its members are removed one after another while all of them run.
        ("etcd", &[1], &[2, 3, 4, 5], Some(serves(5)), ""),
        ("etcd", &[1], &[2], Some("empty".to_owned()), "no remaining member has the data"),
    ];
    for (role, stay, leave, said, expected) in cases {
        let mut bench = Bench::with(&masters(stay, leave));
        let unit: model::UnitName = format!("{role}.service").parse().unwrap();
        for number in leave {
            let host = format!("m{number}");
            let mut receipt = Receipt::new("t", host.parse().unwrap());
            receipt.units.push(unit.clone());
            let facts = bench.facts(&host);
            facts.receipt = Some(receipt);
            facts.units.insert(unit.clone(), UnitFacts::running());
        }
        let fact = format!("{}_member", role.replace('-', "_"));
        if let Some(said) = &said {
            bench.fact("m1", &fact, said);
        }
        for number in &stay[1..] {
            bench.fact(&format!("m{number}"), &fact, &serves(5));
        }
        let findings = bench.findings();
        assert_eq!(findings.contains(WOULD_STOP), !expected.is_empty(), "{role} {leave:?}: {findings}");
        assert!(findings.contains(expected), "{role} {leave:?}: {findings}");
    }
}

/// Five settled masters, of which m4 and m5 leave.
fn five_to_three(leader: u32) -> Bench {
    changed(leader, &masters(&[1, 2, 3, 4, 5], &[]), &masters(&[1, 2, 3], &[4, 5]))
}

/// The health checks of a unit as `srvr 10.0.0.1`, or `tcp 10.0.0.1` for a mere connection.
fn asked(unit: &ManagedUnit) -> String {
    let checks = unit.health.iter().map(|check| match check.probe {
        Probe::Tcp => format!("tcp {}", check.address),
        _ => format!("srvr {}", check.address),
    });
    let mut checks: Vec<String> = checks.collect();
    checks.dedup();
    checks.join(", ")
}

#[test]
fn a_member_leaves_only_while_the_remaining_ones_and_the_spare_are_healthy() {
    let (plans, _) = planned(&five_to_three(1));
    let wait = plans[3].steps.iter().find_map(|step| match &step.action {
        Action::AwaitHealthy(wait) if wait.unit.as_str() == "zookeeper.service" => Some(wait.managed.get()),
        _ => None,
    });
    assert_eq!(
        asked(wait.unwrap()),
        "srvr 10.0.0.1, srvr 10.0.0.2, srvr 10.0.0.3, srvr 10.0.0.5, srvr 10.0.0.4"
    );
}

/// Without a third vote there would be no majority for as long as the spare is down.
#[test]
fn the_spare_steps_down_only_while_all_remaining_servers_listen() {
    let mut bench = five_to_three(5);
    bench.facts("m1").answers.fill(Answer::Nothing);
    let (plans, _) = planned(&bench);
    let others = plans[4].steps.iter().find_map(|step| step.action.waits_for());
    assert_eq!(asked(others.unwrap()), "srvr 10.0.0.2, srvr 10.0.0.3, tcp 10.0.0.1");
}

#[test]
fn the_spare_waits_for_no_server_that_waits_for_its_mirror() {
    let mut bench = five_to_three(1);
    let role: model::RoleName = "package-mirror".parse().unwrap();
    let mirror = Bench::with(&with_roles(&[(1, "\"master\""), (5, "\"package-mirror\"")])).desired.remove(1);
    bench.desired[4].roles.push(role.clone());
    bench.desired[4].units.extend(mirror.units);
    bench.desired[1].set_mirrors(Mirrors { role, servers: vec!["10.0.0.5:8008".to_owned()] });
    bench.facts("m2").packages.remove("zookeeper");
    stop(&mut bench, "m2", "enabled");
    assert!(comes_to_an_end(&planned(&bench).1));
}

/// Five masters, of which `stay` keep their role, and these are empty.
fn shrinking(stay: &[u8], empty: &[u8]) -> Bench {
    let leave: Vec<u8> = (1..=5).filter(|number| !stay.contains(number)).collect();
    let mut bench = Bench::with(&masters(stay, &leave));
    let list = |numbers: &[u8]| numbers.iter().map(|n| format!(" {n}@10.0.0.{n}")).collect::<String>();
    let all = list(&[1, 2, 3, 4, 5]);
    for (role, members) in
        [("zookeeper", &all), ("etcd", &all), ("mesos-master", &format!(" quorum=3{}", list(stay)))]
    {
        let unit: model::UnitName = format!("{role}.service").parse().unwrap();
        for number in &leave {
            let host = format!("m{number}");
            let facts = bench.facts(&host);
            facts.receipt.get_or_insert(Receipt::new("t", host.parse().unwrap())).units.push(unit.clone());
            facts.units.insert(unit.clone(), UnitFacts::running());
        }
        for number in stay {
            let serves = format!("member follower number={number}{members}");
            let said = if empty.contains(number) { "empty" } else { &serves };
            bench.fact(&format!("m{number}"), &format!("{}_member", role.replace('-', "_")), said);
        }
    }
    bench
}

#[test]
fn an_emptied_member_is_repaired_with_the_old_members_before_others_leave() {
    let repair = |bench: &Bench| {
        let round = bench.round();
        let deferred = bench.cluster.hosts.iter().map(|host| &host.name).filter(|host| round.defers(host));
        let of = |role: &str| &round.ensembles[role];
        format!(
            "deferred {:?}, servers {:?}, quorum {}, {} leave etcd",
            deferred.map(|host| host.to_string()).collect::<Vec<_>>().join(" "),
            of("zookeeper").members.iter().map(|member| member.number).collect::<Vec<_>>(),
            of("mesos-master").quorum,
            of("etcd").leaving.len(),
        )
    };
    let at_once = r#"deferred "", servers [1, 2, 3], quorum 2, 2 leave etcd"#;
    assert_eq!(repair(&shrinking(&[1, 2, 3], &[])), at_once);
    let mut bench = shrinking(&[1, 2, 3], &[1]);
    assert_eq!(repair(&bench), r#"deferred "m4 m5", servers [1, 2, 3, 4, 5], quorum 3, 0 leave etcd"#);
    // An interrupted run has stopped one host: etcd takes no new member until it has forgotten that one.
    bench.facts("m4").units.clear();
    assert_eq!(repair(&bench), r#"deferred "m5", servers [1, 2, 3, 4, 5], quorum 3, 1 leave etcd"#);
    // A master between two starts still has a vote.
    bench.facts("m5").units.get_mut("mesos-master.service").unwrap().active = "activating".to_owned();
    assert!(repair(&bench).contains("quorum 3"));
    // No member can raise the quorum.
    bench.fact("m2", "mesos_master_member", "member follower quorum=9");
    assert!(repair(&bench).contains("quorum 3"));
    // The check of members refuses the rest.
    bench.fact("m3", "zookeeper_member", "member number=3");
    assert!(repair(&bench).starts_with(r#"deferred "","#));
    assert!(repair(&shrinking(&[1, 2, 6], &[6])).starts_with(r#"deferred "","#));
    assert!(repair(&shrinking(&[1, 2, 3], &[1, 2])).starts_with(r#"deferred "","#));
}

/// Stops the members on a host, and lets them start at its next boot or not.
fn stop(bench: &mut Bench, host: &str, enabled: &str) {
    for unit in bench.facts(host).units.values_mut() {
        (unit.active, unit.enabled) = ("inactive".to_owned(), enabled.to_owned());
    }
}

#[test]
fn two_of_five_servers_go_on_only_if_a_run_has_stopped_a_leaving_one() {
    let mut bench = shrinking(&[1, 2, 3], &[2]);
    let list: String = (1..=5).map(|number| format!(" {number}@10.0.0.{number}")).collect();
    for number in [1, 3] {
        bench.fact(&format!("m{number}"), "zookeeper_member", &format!("member number={number}{list}"));
    }
    stop(&mut bench, "m4", "enabled");
    stop(&mut bench, "m5", "enabled");
    assert!(
        bench.findings().contains("Start ZooKeeper on 10.0.0.4, 10.0.0.5, which"),
        "{}",
        bench.findings()
    );
    stop(&mut bench, "m4", "disabled");
    assert!(!bench.findings().contains("fail membership"), "{}", bench.findings());
}

#[test]
fn no_ensemble_begins_anew_beside_its_former_members() {
    let mut bench = shrinking(&[1], &[1]);
    for host in ["m2", "m3", "m4", "m5"] {
        stop(&mut bench, host, "disabled");
    }
    let findings = bench.findings();
    for role in ["zookeeper", "etcd", "mesos-master"] {
        let seen = format!("this former {role} host may still have the ensemble's data");
        assert_eq!(findings.matches(&seen).count(), 4, "{findings}");
    }
}

#[test]
fn an_ensemble_that_has_lost_all_data_is_refused_if_a_backup_can_have_it() {
    let mut bench = Bench::new();
    bench.fact("m1", "zookeeper_member", "empty");
    assert_eq!(bench.findings(), "");
    let receipt = bench.facts("m1").receipt.insert(Receipt::new("t", "m1".parse().unwrap()));
    receipt.units.push("zookeeper.service".parse().unwrap());
    receipt.units.push("mesos-master.service".parse().unwrap());
    bench.fact("m1", "mesos_master_member", "empty");
    let findings = bench.findings();
    let refusal =
        findings.lines().find(|line| line.starts_with("fail membership m1: all zookeeper members have lost"));
    assert!(refusal.is_some_and(|line| line.contains("Run `restore`")), "{findings}");
    assert!(findings.contains("warn membership m1: all mesos-master members have lost"), "{findings}");
}

/// The hosts as they are rendered with the existing members.
fn learned(bench: &Bench) -> Bench {
    let mut cluster = bench.cluster.clone();
    cluster.ensembles = bench.round().ensembles;
    Bench { facts: bench.facts.clone(), ..Bench::of(cluster) }
}

#[test]
fn an_interrupted_shrink_goes_on_with_its_spare() {
    let unit: model::UnitName = "zookeeper.service".parse().unwrap();
    let of_spare = |bench: &Bench| {
        let bench = learned(bench);
        let is_refusal = |line: &str| line.contains("zookeeper") && line.contains(WOULD_STOP);
        assert!(!bench.findings().lines().any(is_refusal), "{}", bench.findings());
        let steps = bench.plans().remove(4).unwrap().steps.into_iter().map(|step| step.action.to_string());
        let verb = |step: String| {
            step.contains("zookeeper.service").then(|| step.split(' ').next().map(str::to_owned))
        };
        steps.filter_map(verb).flatten().collect::<Vec<_>>().join(" ")
    };
    let list = |last: u8| (1..=last).map(|number| format!(" {number}@10.0.0.{number}")).collect::<String>();
    let mut bench = shrinking(&[1, 2, 3], &[]);
    stop(&mut bench, "m4", "disabled");
    // The spare has won an election, and a server with the new list cannot follow it.
    bench.fact("m1", "zookeeper_member", &format!("member number=1{}", list(3)));
    assert_eq!(of_spare(&bench), "restart wait stop");
    // The run was killed while the spare stepped down.
    bench.fact("m1", "zookeeper_member", &format!("member leader number=1{}", list(5)));
    stop(&mut bench, "m5", "enabled");
    assert_eq!(of_spare(&bench), "stop", "it was stopped by hand");
    bench.facts("m5").pending.insert(unit.clone());
    assert_eq!(of_spare(&bench), "start wait stop");
    // A disk is lost, and the two other servers have different lists.
    bench.facts("m5").units.insert(unit, UnitFacts::running());
    bench.fact("m1", "zookeeper_member", &format!("member number=1{}", list(3)));
    bench.fact("m2", "zookeeper_member", "empty");
    bench.fact("m3", "zookeeper_member", &format!("member number=3{}", list(5)));
    assert_eq!(of_spare(&bench), "stop");
    // No file has the old list, with which the leader still runs.
    bench.fact("m1", "zookeeper_member", &format!("member follower number=1{}", list(3)));
    bench.fact("m3", "zookeeper_member", &format!("member leader outdated number=3{}", list(3)));
    assert_eq!(bench.round().ensembles["zookeeper"].leaves_last.as_ref().unwrap().0.as_str(), "m5");
}

#[test]
fn there_is_no_spare_beside_a_leaving_server_that_may_come_back() {
    let has_spare = |bench: &Bench| bench.round().ensembles["zookeeper"].leaves_last.is_some();
    let mut bench = shrinking(&[1, 2, 3], &[]);
    assert!(has_spare(&bench));
    bench.facts("m4").receipt = None;
    assert!(!has_spare(&bench));
}

#[test]
fn a_server_that_an_interrupted_run_has_started_is_not_stopped_again() {
    let mut bench = Bench::with(&masters(&[1, 2, 3, 4, 5], &[]));
    for number in 1..=5 {
        let said = format!("member follower outdated number={number} 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
        bench.fact(&format!("m{number}"), "zookeeper_member", if number > 3 { "empty" } else { &said });
    }
    let servers = |bench: &Bench| bench.round().ensembles["zookeeper"].members.len();
    assert_eq!(servers(&bench), 3, "the restarts may be those for the third server");
    let unit: model::UnitName = "zookeeper.service".parse().unwrap();
    let facts = bench.facts("m4");
    facts.receipt.insert(Receipt::new("t", "m4".parse().unwrap())).units.push(unit.clone());
    facts.units.insert(unit, UnitFacts::running());
    assert_eq!(servers(&bench), 4);
}

#[test]
fn a_replaced_master_that_the_run_cannot_stop_is_listed() {
    const WARNING: &str =
        "warn left-members the cluster: the run removes members that it cannot stop: 10.0.0.3 | Keep";
    let findings =
        |leaving: &[u8]| changed(1, &masters(&[1, 2, 3], &[]), &masters(&[1, 2, 4], leaving)).findings();
    assert!(findings(&[]).contains(WARNING), "{}", findings(&[]));
    assert!(!findings(&[3]).contains("left-members"));
}

#[test]
fn a_single_master_with_a_strict_registry_does_not_grow() {
    let strict =
        |hosts: &[u8]| format!("vars.mesos_master_flags.registry_strict = true\n{}", masters(hosts, &[]));
    let is_refused = |before: &[u8], after: &[u8]| {
        let findings = changed(1, &strict(before), &strict(after)).findings();
        findings.contains("fail membership m1: the masters start a new registry")
    };
    assert!(is_refused(&[1], &[1, 2, 3]) && !is_refused(&[1], &[1]) && !is_refused(&[1, 2, 3], &[1, 2, 4]));
}
