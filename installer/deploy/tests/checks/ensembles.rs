//! Quorums, members of ensembles and their certificates.

use std::collections::BTreeMap;

use super::{Bench, INVENTORY};
use cluster::desired::DesiredHost;
use cluster::facts::{Answer, Facts, FactsQuery, FileFacts, Question, UnitFacts};
use cluster::inventory::Rollout;
use cluster::membership::Repair;
use cluster::plan::{self, Action, Graph, HostPlan, Node, PlannedHost};
use cluster::receipt::Receipt;
use deploy::host::memory::MemoryHost;
use model::Digest;

fn some_file() -> FileFacts {
    FileFacts {
        digest: Some(Digest::of("")),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: "0644".parse().unwrap(),
        kind: "regular file".to_owned(),
        content: None,
    }
}

#[test]
fn a_quorum_that_runs_must_fit_the_inventory() {
    let three =
        INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", "\"m{1..3}\", address = \"10.0.0.{1..3}\"");
    for (inventory, runs, expected) in [
        (INVENTORY, 1, ""),
        (INVENTORY, 2, "fail quorum m1"),
        (three.as_str(), 1, "fail quorum m1"),
        (three.as_str(), 2, ""),
        (three.as_str(), 3, "fail quorum m1"),
    ] {
        let mut bench = Bench::with(inventory);
        bench.fact("m1", "mesos_master_quorum", &runs.to_string());
        let findings = bench.findings();
        assert_eq!(findings.is_empty(), expected.is_empty(), "{runs}: {findings}");
        assert!(findings.starts_with(expected), "{runs}: {findings}");
    }
}

/// The members' reports, with the expected problems: none, or refusals that contain these words.
#[test]
fn members_of_ensembles_that_run_are_changed_safely_or_not_at_all() {
    let etcd = |ids: &str| format!("member follower cluster=7 {ids}");
    let (one, three, five) = ("m1", "m{1..3}", "m{1..5}");
    let all = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3";
    type Said<'a> = &'a [(&'a str, &'a str, String)];
    let beside = |said: &str| {
        let new = ["m2", "m3", "m4", "m5"].map(|host| (host, "zookeeper", "empty".to_owned()));
        [vec![("m1", "zookeeper", said.to_owned())], new.to_vec()].concat()
    };
    let with_emptied = |list: &str| {
        let waits = |number: u8| format!("member number={number} {list}");
        [
            ("m1", "zookeeper", waits(1)),
            ("m2", "zookeeper", "empty".to_owned()),
            ("m3", "zookeeper", waits(3)),
        ]
    };
    let masters = |running: usize| {
        let mut said = ["m1", "m2", "m3", "m4", "m5"].map(|host| (host, "mesos_master", "empty".to_owned()));
        for (place, (.., said)) in said[..3].iter_mut().enumerate() {
            *said = if place < running { format!("member follower {all}") } else { "member".to_owned() };
        }
        said
    };
    let cases: &[(&str, Said<'_>, &[&str])] = &[
        (three, &[], &[]),
        // Creation and growth of etcd, a member that lost its data, one that does not answer.
        (three, &[("m1", "etcd", etcd("a@10.0.0.1"))], &[]),
        (three, &[("m1", "etcd", etcd(all)), ("m2", "etcd", etcd(all)), ("m3", "etcd", "empty".into())], &[]),
        (five, &[("m1", "etcd", etcd(all)), ("m2", "etcd", "member".into())], &["Repair m2, m3 first"]),
        // Fewer members, and a dead one.
        (one, &[("m1", "etcd", etcd(all))], &[]),
        (one, &[("m1", "etcd", "member 1@10.0.0.1 2@10.0.0.2".into())], &["Repair m1 first"]),
        // Two clusters, each healthy by itself.
        (
            three,
            &[("m1", "etcd", etcd(all)), ("m2", "etcd", "member leader cluster=8".into())],
            &["m1 in 7", "m2 in 8"],
        ),
        (three, &beside("member leader number=1"), &[]),
        // The single server would pause until the new ones serve with it.
        (
            three,
            &[("m1", "zookeeper", "member leader number=1".into()), ("m2", "zookeeper", "empty".into())],
            &["m1 alone", "Repair m3"],
        ),
        // It pauses already: an interrupted run gave it the new list.
        (three, &beside(&format!("member number=1 {all}")), &[]),
        // All running masters have to get the larger quorum. The run starts a stopped one, if the others serve.
        (five, &masters(2), &[]),
        (five, &masters(1), &["Repair m2, m3 first"]),
        (three, &beside("member number=1"), &["Repair m1 first"]),
        (five, &beside("member leader number=1"), &["three servers first"]),
        (
            three,
            &[
                ("m1", "zookeeper", "member leader number=1".into()),
                ("m2", "zookeeper", "member leader number=2".into()),
            ],
            &["m1, m2 lead at once"],
        ),
        (
            three,
            &[
                ("m1", "zookeeper", "member leader number=1 1@10.0.0.1 2@10.0.0.2".into()),
                ("m3", "zookeeper", "member follower number=3 1@10.9.0.1 3@10.0.0.3".into()),
            ],
            &["m3 serves", "do not know each other"],
        ),
        (
            five,
            &[1, 2, 3].map(|n| {
                (["m1", "m2", "m3"][n - 1], "zookeeper", format!("member follower number={n} {all}"))
            }),
            &[],
        ),
        (one, &[("m1", "zookeeper", format!("member number=1 {all}"))], &[]),
        // A disk is lost after two of five have stopped. Without these, a shorter list would not help.
        (three, &with_emptied(&format!("{all} 4@10.0.0.4 5@10.0.0.5")), &[]),
        (three, &with_emptied(all), &["Repair m1, m3 first"]),
    ];
    for (names, said, expected) in cases {
        let last = names.trim_start_matches("m{").trim_start_matches('m').trim_end_matches('}');
        let address = if last == "1" { "10.0.0.1".to_owned() } else { format!("10.0.0.{{{last}}}") };
        let inventory = INVENTORY
            .replace("\"m1\", address = \"10.0.0.1\"", &format!("\"{names}\", address = \"{address}\""));
        let mut bench = Bench::with(&inventory);
        let known: Vec<_> = said.iter().filter(|(host, ..)| bench.facts.contains_key(*host)).collect();
        for (host, role, said) in known {
            bench.fact(host, &format!("{role}_member"), said);
        }
        let findings = bench.findings();
        assert_eq!(
            findings.contains("fail membership"),
            !expected.is_empty(),
            "{names} {said:?}: {findings}"
        );
        assert!(expected.iter().all(|part| findings.contains(part)), "{names} {said:?}: {findings}");
    }
}

/// An inventory with these master hosts, and hosts that have lost the role.
fn masters(stay: &[u8], leave: &[u8]) -> String {
    let stay = stay.iter().map(|number| (*number, "\"master\""));
    with_roles(&stay.chain(leave.iter().map(|number| (*number, ""))).collect::<Vec<_>>())
}

/// An inventory whose hosts `m…` have these roles.
fn with_roles(hosts: &[(u8, &str)]) -> String {
    let host = |(number, roles): &(u8, &str)| {
        format!("{{ name = \"m{number}\", address = \"10.0.0.{number}\", roles = [{roles}] }}, ")
    };
    let hosts: String = hosts.iter().map(host).collect();
    INVENTORY.replace("{ name = \"m1\", address = \"10.0.0.1\", roles = [\"master\"] },", &hosts)
}

/// The plans of settled hosts after a change of the inventory, in their order.
fn ordered(before: &str, after: &str) -> (Vec<HostPlan>, Graph) {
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
                let said = own.map(|own| format!("member follower number={}{list}", own.number));
                let fact = format!("{}_member", role.replace('-', "_")).parse().unwrap();
                host.values.insert(fact, said.unwrap_or_else(|| "empty".to_owned()));
            }
            (desired.host.to_string(), host.facts(&FactsQuery::about(desired)))
        };
        bench.desired.iter().map(of_host).collect()
    };
    let known = facts(&new);
    let by_name = new.cluster.hosts.iter().map(|host| (&host.name, &known[host.name.as_str()])).collect();
    let mut new = Bench::of(cluster::membership::learned(&new.cluster, &by_name).unwrap());
    new.facts = facts(&new);
    let plans: Vec<HostPlan> = new.plans().into_iter().map(Result::unwrap).collect();
    let planned = |(desired, plan)| PlannedHost { desired, plan: Some(plan) };
    let members: Vec<PlannedHost<'_>> = new.desired.iter().zip(&plans).map(planned).collect();
    let graph = plan::graph(&members, Rollout::default());
    (plans, graph)
}

/// Hosts that wait for each other would do so for ever.
#[test]
fn every_change_of_members_comes_to_an_end() {
    let all = "\"zookeeper\", \"etcd\", \"mesos-master\"";
    let apart = [(1, "\"zookeeper\""), (2, "\"etcd\""), (3, "\"mesos-master\"")];
    for (before, after) in [
        (masters(&[1], &[]), masters(&[1, 2, 3], &[])),
        (masters(&[1, 2, 3], &[]), masters(&[1, 2, 3, 4, 5], &[])),
        (masters(&[1, 2, 3, 4, 5], &[]), masters(&[1, 2, 3], &[4, 5])),
        (masters(&[1, 2, 3], &[]), masters(&[1], &[2, 3])),
        (masters(&[1, 2, 3], &[]), masters(&[1, 2, 4], &[3])),
        // Each host leaves the ensembles that the others keep.
        (with_roles(&[(1, all), (2, all), (3, all)]), with_roles(&apart)),
        (with_roles(&apart), with_roles(&[(1, all), (2, all), (3, all)])),
    ] {
        let (plans, graph) = ordered(&before, &after);
        let mut over = vec![false; graph.nodes.len()];
        loop {
            let can_start = |id: &usize| {
                let Node { after, gates, .. } = &graph.nodes[*id];
                let mut before = after.iter().chain(gates.iter().flat_map(|gate| &graph.gates[*gate].nodes));
                !over[*id] && before.all(|id| over[*id])
            };
            let next: Vec<usize> = (0..over.len()).filter(can_start).collect();
            if next.is_empty() {
                break;
            }
            next.into_iter().for_each(|id| over[id] = true);
        }
        let stuck = graph.nodes.iter().zip(&over).filter(|(_, over)| !**over);
        let stuck: Vec<String> = stuck
            .map(|(node, _)| format!("m{}: {}", node.host + 1, plans[node.host].steps[node.steps[0]].action))
            .collect();
        assert_eq!(stuck, [""; 0], "{after}");
    }
}

#[test]
fn running_members_leave_only_if_the_others_can_do_without_them() {
    let list = |last: u8| (1..=last).map(|number| format!(" {number}@10.0.0.{number}")).collect::<String>();
    let serves = |last: u8| format!("member follower{}", list(last));
    let silent = "m1 does not serve or was not asked";
    type Case<'a> = (&'a str, &'a [u8], &'a [u8], Option<String>, &'a str);
    let cases: [Case<'_>; 10] = [
        ("zookeeper", &[1], &[2, 3], Some(serves(3)), ""),
        ("zookeeper", &[1], &[2, 3], Some(format!("member{}", list(3))), silent),
        ("zookeeper", &[1], &[2, 3], None, silent),
        ("etcd", &[1], &[2, 3], None, silent),
        ("zookeeper", &[1, 2, 3], &[4, 5], Some(serves(5)), ""),
        ("zookeeper", &[1, 2, 3], &[4, 5], Some("empty".to_owned()), "m1 has lost its data"),
        ("zookeeper", &[1], &[2, 3, 4, 5], Some(serves(5)), "only 1 of 5 members would remain"),
        ("mesos-master", &[1], &[2, 3, 4, 5], Some(serves(1)), "only 1 of 5 members would remain"),
        // Its members are removed one after another while all of them run.
        ("etcd", &[1], &[2, 3, 4, 5], Some(serves(5)), ""),
        ("etcd", &[1], &[2], Some("empty".to_owned()), "only 0 of 1 members would remain"),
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
        assert_eq!(
            findings.contains("would be stopped on"),
            !expected.is_empty(),
            "{role} {leave:?}: {findings}"
        );
        assert!(findings.contains(expected), "{role} {leave:?}: {findings}");
    }
}

#[test]
fn a_member_leaves_only_while_the_remaining_ones_are_healthy() {
    let after = masters(&[1, 2, 3], &[4, 5]);
    let (mut plans, _) = ordered(&masters(&[1, 2, 3, 4, 5], &[]), &after);
    let hosts = Bench::with(&after).desired.into_iter().zip(&mut plans);
    let mut hosts: Vec<_> = hosts.map(|(host, plan)| (host.address, host.into(), plan)).collect();
    plan::wait_for_others(&mut hosts);
    let asked = plans[3].steps.iter().find_map(|step| match &step.action {
        Action::AwaitHealthy(wait) if wait.unit.as_str() == "zookeeper.service" => wait.managed.get().ok(),
        _ => None,
    });
    let mut asked: Vec<String> =
        asked.unwrap().health.iter().map(|check| check.address.to_string()).collect();
    asked.dedup();
    assert_eq!(asked, ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]);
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
    let planned = |bench: &Bench| {
        let hosts = bench.cluster.hosts.iter();
        let facts = hosts.map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let deferred = Repair::needed(&bench.cluster, &facts).into_iter().flat_map(|repair| repair.deferred);
        let learned = cluster::membership::learned(&bench.cluster, &facts).unwrap();
        let of = |role: &str| learned.ensemble(role).unwrap();
        format!(
            "deferred {:?}, servers {:?}, quorum {}, {} leave etcd",
            deferred.map(|host| host.to_string()).collect::<Vec<_>>().join(" "),
            of("zookeeper").members.iter().map(|member| member.number).collect::<Vec<_>>(),
            of("mesos-master").quorum,
            of("etcd").leaving.len(),
        )
    };
    let at_once = r#"deferred "", servers [1, 2, 3], quorum 2, 2 leave etcd"#;
    assert_eq!(planned(&shrinking(&[1, 2, 3], &[])), at_once);
    let mut bench = shrinking(&[1, 2, 3], &[1]);
    assert_eq!(planned(&bench), r#"deferred "m4 m5", servers [1, 2, 3, 4, 5], quorum 3, 0 leave etcd"#);
    // An interrupted run has stopped one host: etcd takes no new member until it has forgotten that one.
    bench.facts("m4").units.clear();
    assert_eq!(planned(&bench), r#"deferred "m5", servers [1, 2, 3, 4, 5], quorum 3, 1 leave etcd"#);
    // No member can raise the quorum.
    bench.fact("m2", "mesos_master_member", "member follower quorum=9");
    assert!(planned(&bench).contains("quorum 3"));
    // The check of members refuses the rest.
    bench.fact("m3", "zookeeper_member", "member number=3");
    assert!(planned(&bench).starts_with(r#"deferred "","#));
    assert!(planned(&shrinking(&[1, 2, 6], &[6])).starts_with(r#"deferred "","#));
    assert!(planned(&shrinking(&[1, 2, 3], &[1, 2])).starts_with(r#"deferred "","#));
}

#[test]
fn a_member_with_data_in_another_folder_is_not_started_without_it() {
    let mut bench = Bench::new();
    bench.fact("m1", "zookeeper_member", "empty");
    assert_eq!(bench.findings(), "", "it is not running yet");
    let unit: model::UnitName = "zookeeper.service".parse().unwrap();
    let facts = bench.facts("m1");
    facts.units.insert(unit, UnitFacts::running());
    facts
        .answers
        .iter_mut()
        .for_each(|answer| *answer = cluster::facts::Answer::Bytes(b"imok Mode: standalone".to_vec()));
    let findings = bench.findings();
    assert!(
        findings.contains("exclude membership m1: zookeeper runs with another data folder"),
        "{findings}"
    );
}

#[test]
fn only_hosts_that_the_members_know_can_have_been_members() {
    let liars = |role: &str, leave: &[u8], said: &str| {
        let mut bench = Bench::with(&masters(&[1, 2, 3], leave));
        for host in ["m1", "m2", "m3"] {
            bench.fact(host, &format!("{}_member", role.replace('-', "_")), said);
        }
        for number in leave {
            let mut receipt = Receipt::new("t", format!("m{number}").parse().unwrap());
            receipt.units.push(format!("{role}.service").parse().unwrap());
            bench.facts(&format!("m{number}")).receipt = Some(receipt);
        }
        let facts =
            bench.cluster.hosts.iter().map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let liars = cluster::membership::false_claims(&bench.cluster, &facts);
        liars.into_iter().map(|(host, _)| host.to_string()).collect::<Vec<_>>()
    };
    let three = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3";
    assert_eq!(liars("zookeeper", &[4], &format!("member follower {three}")), ["m4"]);
    assert_eq!(liars("zookeeper", &[4, 5], &format!("member follower {three} 4@m4")), ["m5"]);
    assert_eq!(
        liars("zookeeper", &[4], &format!("member {three}")),
        [""; 0],
        "none serves and could know it"
    );
    let adopted = "member follower 1@10.0.0.1 2@10.0.0.2 3@zk3.example.org";
    assert_eq!(liars("zookeeper", &[4], adopted), [""; 0], "it may be listed under another name");
    // Masters know only how many there are.
    assert_eq!(liars("mesos-master", &[4], &format!("member follower quorum=2 {three}")), ["m4"]);
    assert_eq!(liars("mesos-master", &[4, 5], &format!("member follower quorum=3 {three}")), [""; 0]);
}

#[test]
fn a_limited_run_counts_the_members_that_it_leaves_out() {
    let findings = |dead: &str| {
        let mut bench = Bench::with(&masters(&[1, 2, 3], &[]));
        bench.desired.truncate(1);
        let desired = &bench.desired[0];
        let mut facts =
            MemoryHost::settled(desired, "t", [10, 0, 0, 1].into()).facts(&FactsQuery::about(desired));
        facts.pending.insert("etcd.service".parse().unwrap());
        *bench.facts("m1") = facts;
        bench.fact("m1", "etcd_member", "member follower cluster=7");
        bench.answer("m1", |question| match question {
            Question::Connect { address, .. } if address == dead => Answer::Nothing,
            _ => Answer::Bytes(Vec::new()),
        });
        bench.findings()
    };
    let found = findings("10.0.0.2");
    let expected = "exclude spare-members m1: while it restarts etcd.service, the others would be no majority without m2";
    assert!(found.contains(expected), "{found}");
    assert!(!findings("").contains("spare-members"), "{}", findings(""));
}

/// Neither can be repaired, and members are added only while the others are healthy.
#[test]
fn two_dead_members_of_five_leave_before_others_take_their_place() {
    let with = |hosts: &[u8]| {
        let mut bench = Bench::with(&masters(hosts, &[]));
        bench.skip.insert("quorum");
        let all = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3 4@10.0.0.4 5@10.0.0.5";
        for number in hosts {
            for role in ["zookeeper", "etcd"] {
                let said = match number {
                    1..=3 if role == "zookeeper" => format!("member follower number={number} {all}"),
                    1..=3 => format!("member follower cluster=7 {all}"),
                    _ => "empty".to_owned(),
                };
                if *number != 5 {
                    bench.fact(&format!("m{number}"), &format!("{role}_member"), &said);
                }
            }
        }
        bench.findings()
    };
    for replaced in [[1, 2, 3, 6, 7], [1, 2, 3, 5, 6]] {
        let findings = with(&replaced);
        assert!(findings.contains("fail membership"), "{findings}");
        assert!(findings.contains("take the lost ones out of the inventory"), "{findings}");
    }
    assert_eq!(with(&[1, 2, 3]), "");
}

#[test]
fn a_member_that_is_listed_under_another_address_is_no_stranger() {
    let strangers = |role: &str, said: [&str; 3]| {
        let mut bench = Bench::with(&masters(&[1, 2, 3], &[]));
        for (host, said) in ["m1", "m2", "m3"].iter().zip(said) {
            bench.fact(host, &format!("{role}_member"), said);
        }
        let facts =
            bench.cluster.hosts.iter().map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let mut all = cluster::membership::Membership::all(&bench.cluster, &facts);
        let ensemble = all.find(|ensemble| ensemble.role.name.as_str() == role).unwrap();
        ensemble.leaving().into_iter().map(|known| known.address.clone()).collect::<Vec<_>>()
    };
    // A restored backup, or a single member that has moved.
    assert_eq!(strangers("etcd", ["member leader cluster=7 id=a a@localhost", "empty", "empty"]), [""; 0]);
    // A member that cannot run without its old address, and a new host under its name.
    let other = "member follower cluster=7 a@10.0.0.1 b@10.0.0.2 c@10.9.0.3 c:m3";
    assert_eq!(strangers("etcd", [other, other, "member"]), [""; 0]);
    assert_eq!(strangers("etcd", [other, other, "empty"]), ["10.9.0.3"]);
    // Adopted ensembles, with full names.
    let all = "a@m1.example.org b@m2.example.org c@m3.example.org d@m4.example.org";
    let said = ["a", "b", "c"].map(|id| format!("member follower cluster=7 id={id} {all}"));
    assert_eq!(strangers("etcd", said.each_ref().map(String::as_str)), ["m4.example.org"]);
    let all = "1@m1.example.org 2@m2.example.org 3@m3.example.org 4@m4.example.org";
    let said = ["1", "2", "3"].map(|number| format!("member follower number={number} {all}"));
    assert_eq!(strangers("zookeeper", said.each_ref().map(String::as_str)), ["m4.example.org"]);
}

#[test]
fn one_member_at_a_time_gets_another_address() {
    let findings = |addresses: [&str; 3]| {
        let mut bench = Bench::with(&masters(&[1, 2, 3], &[]));
        let list = (1..).zip(addresses).map(|(number, address)| format!("{number}@{address}"));
        let list = list.collect::<Vec<_>>().join(" ");
        for number in 1..=3 {
            let said = format!("member follower number={number} {list}");
            bench.fact(&format!("m{number}"), "zookeeper_member", &said);
        }
        bench.findings()
    };
    let both = findings(["10.9.0.1", "10.9.0.2", "10.0.0.3"]);
    assert!(both.contains("m1, m2 have other addresses in the inventory"), "{both}");
    assert_eq!(findings(["10.9.0.1", "10.0.0.2", "10.0.0.3"]), "");
    assert_eq!(findings(["m1.example.org", "m2.example.org", "m3.example.org"]), "");
}

#[test]
fn a_member_keeps_its_number() {
    let of = |host: &str, vars: &str| {
        format!("{{ name = \"{host}\", address = \"10.0.0.{}\", roles = [\"master\"]{vars} }},", &host[1..])
    };
    let with = |hosts: &[String]| {
        let first = "{ name = \"m1\", address = \"10.0.0.1\", roles = [\"master\"] },";
        Bench::with(&INVENTORY.replace(first, &hosts.concat()))
    };
    let numbers = |bench: &Bench| {
        let facts =
            bench.cluster.hosts.iter().map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let learned = cluster::membership::learned(&bench.cluster, &facts);
        let cluster = learned.as_ref().unwrap_or(&bench.cluster);
        cluster.ensemble("zookeeper").unwrap().members.iter().map(|member| member.number).collect::<Vec<_>>()
    };
    // The first of three members died and was replaced by another host, which gets the free
    // number. The others keep theirs.
    let mut bench = with(&[of("m2", ""), of("m3", ""), of("m4", "")]);
    assert_eq!(numbers(&bench), [1, 2, 3]);
    for (host, number) in [("m2", 2), ("m3", 3)] {
        let said = format!("member follower number={number} 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
        bench.fact(host, "zookeeper_member", &said);
    }
    assert_eq!(numbers(&bench), [2, 3, 1]);
    assert_eq!(bench.findings(), "");
    // A member that claims the number of another one changes nothing for the others.
    let list = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3";
    bench.fact("m2", "zookeeper_member", &format!("member follower number=3 {list}"));
    assert_eq!(numbers(&bench), [2, 3, 1]);
    // Of two members none knows better than the other one which number that has.
    bench.fact("m2", "zookeeper_member", "member follower number=2 1@10.0.0.1 2@10.0.0.2 0@10.0.0.3");
    assert_eq!(numbers(&bench), [2, 3, 1]);
    bench.fact("m2", "zookeeper_member", &format!("member follower number=2 {list}"));
    // All have new addresses, some of which were those of others, so that only their own words count.
    for number in 2..=4 {
        let said = format!("member number={} 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3", number - 1);
        bench.fact(&format!("m{number}"), "zookeeper_member", &said);
    }
    assert_eq!(numbers(&bench), [1, 2, 3]);
    for (host, said) in
        [("m2", "member follower number=2"), ("m3", "member follower number=3"), ("m4", "empty")]
    {
        bench.fact(host, "zookeeper_member", &format!("{said} {list}"));
    }
    // A member that does not answer is known from the lists of the others.
    bench.facts.get_mut("m3").unwrap().values.clear();
    assert_eq!(numbers(&bench)[0], 2);

    // A host that the serving members no longer list joins again, regardless of its data. A
    // stopped member stays a member.
    let mut bench = with(&["m1", "m2", "m3"].map(|host| of(host, "")));
    let new = |bench: &Bench| {
        let facts =
            bench.cluster.hosts.iter().map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let learned = cluster::membership::learned(&bench.cluster, &facts);
        let names = learned.iter().flat_map(|cluster| &cluster.ensemble("zookeeper").unwrap().new);
        names.map(ToString::to_string).collect::<Vec<_>>()
    };
    let three = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3";
    bench.fact("m1", "zookeeper_member", "member leader number=1");
    bench.fact("m2", "zookeeper_member", &format!("member number=2 {three}"));
    bench.fact("m3", "zookeeper_member", &format!("member number=3 {three}"));
    assert_eq!(new(&bench), ["m2", "m3"]);
    bench.fact("m1", "zookeeper_member", &format!("member leader number=1 {three}"));
    bench.fact("m2", "zookeeper_member", &format!("member follower number=2 {three}"));
    assert_eq!(new(&bench), Vec::<String>::new());
    for (host, number) in [("m1", 1), ("m2", 2)] {
        bench.fact(host, "zookeeper_member", &format!("member number={number} {three}"));
    }
    assert_eq!(new(&bench), Vec::<String>::new(), "none serves, and all data counts");
    // A restart is pending on the others, and the configuration of the stopped one is gone.
    bench.fact("m2", "zookeeper_member", "member number=2");
    for (host, role) in [("m1", "leader"), ("m3", "follower")] {
        let number = &host[1..];
        bench.fact(host, "zookeeper_member", &format!("member {role} outdated number={number} {three}"));
    }
    assert_eq!(new(&bench), Vec::<String>::new());
    // A run was interrupted before it gave a single server two others, which have outdated data.
    bench.fact("m1", "zookeeper_member", &format!("member leader outdated number=1 {three}"));
    bench.fact("m3", "zookeeper_member", "member number=3");
    assert_eq!(new(&bench), ["m2", "m3"]);

    // If two members join an ensemble of three, the second one has to wait.
    let mut bench = with(&["m1", "m2", "m3", "m4", "m5"].map(|host| of(host, "")));
    for number in 1..=3 {
        let said = format!("member follower number={number} 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
        bench.fact(&format!("m{number}"), "zookeeper_member", &said);
    }
    assert_eq!(numbers(&bench), [1, 2, 3, 4]);
    bench.fact(
        "m1",
        "zookeeper_member",
        "member leader number=1 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3 4@10.0.0.4",
    );
    assert_eq!(numbers(&bench), [1, 2, 3, 4], "the one that was begun is finished first");
    let four = "1@10.0.0.1 2@10.0.0.2 3@10.0.0.3 4@10.0.0.4";
    bench.fact("m4", "zookeeper_member", &format!("member follower number=4 {four}"));
    assert_eq!(numbers(&bench), [1, 2, 3, 4], "the others have the old list still");
    for number in 1..=3 {
        bench.fact(
            &format!("m{number}"),
            "zookeeper_member",
            &format!("member follower number={number} {four}"),
        );
    }
    assert_eq!(numbers(&bench), [1, 2, 3, 4, 5]);

    let mut bench = with(&[of("m1", ", vars = { zookeeper_id = 4 }")]);
    assert_eq!(numbers(&bench), [4]);
    bench.fact("m1", "zookeeper_member", "member leader number=2");
    assert!(bench.findings().contains("it is number 2 of zookeeper, and the inventory would make it 4"));
}

#[test]
fn a_running_quorum_is_not_switched_to_tls_or_from_it_member_by_member() {
    let inventory = INVENTORY.replace(
        r#"{ name = "m1", address = "10.0.0.1", roles = ["master"] },"#,
        r#"{ name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },"#,
    );
    let with_tls = |bench: &mut Bench, unit: &str| {
        bench.facts("m1").files.insert("/etc/etcd/tls/ca.pem".parse().unwrap(), some_file());
        bench.facts("m1").units.insert(unit.parse().unwrap(), UnitFacts::running());
    };
    let mut bench = Bench::with(&inventory);
    with_tls(&mut bench, "etcd.service");
    insta::assert_snapshot!(bench.findings(), @"fail peer-tls m1: etcd.service runs with TLS between its members and is to run without it: members with and without TLS cannot form a quorum | Write the `[tls]` that the members have, or stop it on all of its hosts first (`systemctl stop etcd.service`), as described in docs/security.md; the next run starts all members together.");
    let mut stopped = Bench::with(&inventory);
    with_tls(&mut stopped, "other.service");
    assert_eq!(stopped.findings(), "", "a quorum that is stopped starts as a whole");
    let mut single = Bench::new();
    with_tls(&mut single, "etcd.service");
    assert_eq!(single.findings(), "", "one member has no peers");
}

#[test]
fn a_single_server_with_tls_gets_its_first_peers() {
    let folder = tempfile::tempdir().unwrap();
    let three =
        INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", "\"m{1..3}\", address = \"10.0.0.{1..3}\"");
    let mut bench = Bench::secured(&three, folder.path().to_str().unwrap());
    bench.facts("m1").units.insert("zookeeper.service".parse().unwrap(), UnitFacts::running());
    bench.fact("m1", "zookeeper_member", "member leader number=1");
    ["m2", "m3"].iter().for_each(|host| bench.fact(host, "zookeeper_member", "empty"));
    assert_eq!(bench.findings(), "");
    // With peers, it would have to change to TLS together with them.
    bench.fact("m1", "zookeeper_member", "member leader number=1 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
    bench.fact("m2", "zookeeper_member", "member follower number=2 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
    assert!(
        bench.findings().contains("fail peer-tls m1: zookeeper.service runs without TLS"),
        "{}",
        bench.findings()
    );
}

#[test]
fn a_new_authority_is_not_put_beside_the_one_that_services_trust() {
    let folder = tempfile::tempdir().unwrap();
    let authority = |name: &str| Bench::secured(INVENTORY, folder.path().join(name).to_str().unwrap());
    let ca = |bench: &Bench| bench.cluster.hosts[0].credentials.as_ref().unwrap().ca.clone();
    let etcd = "/etc/etcd/tls/ca.pem";
    let (old, mut new) = (ca(&authority("old")), authority("new"));
    let there = FileFacts { content: Some(old.pem.clone().into_bytes()), ..some_file() };
    new.facts("m1").files.insert(etcd.parse().unwrap(), there.clone());
    let found = new.findings().replace(&ca(&new).note, "THE NEW ONE");
    assert!(found.starts_with(&format!(
        "exclude tls-authority m1: {etcd} holds another authority than the run would bring: THE NEW ONE | Put the authority's folder"
    )), "{found}");
    new.skip.insert("tls-authority");
    assert_eq!(new.findings(), "");
    let mut same = authority("old");
    same.facts("m1").files.insert(etcd.parse().unwrap(), there);
    assert_eq!(same.findings(), "");
}

#[test]
fn fewer_masters_and_more_than_one_are_allowed_if_nothing_is_lost() {
    let masters = |last: u8, rest: &str| {
        let first = "{ name = \"m1\", address = \"10.0.0.1\", roles = [\"master\"] },";
        let some = format!(
            "{{ name = \"m{{1..{last}}}\", address = \"10.0.0.{{1..{last}}}\", roles = [\"master\"] }},"
        );
        Bench::with(&INVENTORY.replace(first, &(some + rest)))
    };
    // Of five masters two leave: they are in the inventory without a role, and their receipts name what they were.
    let mut bench = masters(3, "{ name = \"m{4..5}\", address = \"10.0.0.{4..5}\", roles = [] },");
    bench.fact("m1", "mesos_master_quorum", "3");
    assert!(bench.findings().starts_with("fail quorum m1"), "{}", bench.findings());
    for host in ["m4", "m5"] {
        let mut receipt = Receipt::new("t", host.parse().unwrap());
        receipt.units.push("mesos-master.service".parse().unwrap());
        bench.facts(host).receipt = Some(receipt);
    }
    assert_eq!(bench.findings(), "");

    let mut bench = masters(3, "");
    bench.fact("m1", "mesos_master_quorum", "1");
    bench.fact("m1", "mesos_master_kept", "something");
    assert!(bench.findings().contains("maintenance schedules and quotas are lost"), "{}", bench.findings());
    bench.fact("m1", "mesos_master_kept", "nothing");
    assert_eq!(bench.findings(), "");
}
