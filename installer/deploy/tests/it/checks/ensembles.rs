//! Quorums and the members of ensembles.

use super::{Bench, INVENTORY};
use config::receipt::Receipt;
use deploy::host::memory::MemoryHost;
use facts::{Answer, FactsQuery, FileFacts, Question, UnitFacts};
use model::Digest;

pub(super) fn some_file() -> FileFacts {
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
    let of_five = format!("{all} 4@10.0.0.4 5@10.0.0.5");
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
    // The fourth server and the third have restarted at the same time.
    let growing = |of_leader: &str| {
        let said = |state: &str, number: u8| format!("member {state} number={number} {all} 4@10.0.0.4");
        [
            ("m1", "zookeeper", said("follower", 1)),
            ("m2", "zookeeper", format!("member leader number=2 {all} {of_leader}")),
            ("m3", "zookeeper", said("", 3)),
            ("m4", "zookeeper", said("", 4)),
            ("m5", "zookeeper", "empty".to_owned()),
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
            &["m1 in cluster 7", "m2 in cluster 8"],
        ),
        (three, &beside("member leader number=1"), &[]),
        // The single server would pause until the new ones serve with it.
        (
            three,
            &[("m1", "zookeeper", "member leader number=1".into()), ("m2", "zookeeper", "empty".into())],
            &["the only current member, m1,", "Repair m3"],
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
            &["m1, m2 are leaders at the same time"],
        ),
        (
            three,
            &[
                ("m1", "zookeeper", "member leader number=1 1@10.0.0.1 2@10.0.0.2".into()),
                ("m3", "zookeeper", "member follower number=3 1@10.9.0.1 3@10.0.0.3".into()),
            ],
            &["m3 is serving", "do not list each other as members"],
        ),
        (
            five,
            &[1, 2, 3].map(|n| {
                (["m1", "m2", "m3"][n - 1], "zookeeper", format!("member follower number={n} {all}"))
            }),
            &[],
        ),
        (five, &growing(""), &[]),
        (five, &growing("4@10.0.0.4"), &["Repair m3, m4 first"]),
        (one, &[("m1", "zookeeper", format!("member number=1 {all}"))], &[]),
        // A disk is lost, and the others do not serve: lost hosts may have the only copy of a write.
        (three, &with_emptied(&of_five), &["Start ZooKeeper on 10.0.0.4, 10.0.0.5"]),
        // Every majority of four has one of the two.
        (three, &with_emptied(&format!("{all} 4@10.0.0.4")), &[]),
        (three, &with_emptied(all), &[]),
        // Two of five can give no server its data.
        (five, &[&with_emptied(&of_five)[..], &beside("")[3..]].concat(), &["Repair m1, m3 first"]),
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
pub(super) fn masters(stay: &[u8], leave: &[u8]) -> String {
    let stay = stay.iter().map(|number| (*number, "\"master\""));
    with_roles(&stay.chain(leave.iter().map(|number| (*number, ""))).collect::<Vec<_>>())
}

/// An inventory whose hosts `m…` have these roles.
pub(super) fn with_roles(hosts: &[(u8, &str)]) -> String {
    let host = |(number, roles): &(u8, &str)| {
        format!("{{ name = \"m{number}\", address = \"10.0.0.{number}\", roles = [{roles}] }}, ")
    };
    let hosts: String = hosts.iter().map(host).collect();
    INVENTORY.replace("{ name = \"m1\", address = \"10.0.0.1\", roles = [\"master\"] },", &hosts)
}

#[test]
fn a_member_with_data_in_another_directory_is_not_started_without_it() {
    let mut bench = Bench::new();
    bench.fact("m1", "zookeeper_member", "empty");
    assert_eq!(bench.findings(), "", "it is not running yet");
    let unit: model::UnitName = "zookeeper.service".parse().unwrap();
    let facts = bench.facts("m1");
    facts.units.insert(unit, UnitFacts::running());
    facts
        .answers
        .iter_mut()
        .for_each(|answer| *answer = facts::Answer::Bytes(b"imok Mode: standalone".to_vec()));
    let findings = bench.findings();
    assert!(
        findings.contains("exclude membership m1: zookeeper is running with a data directory other than"),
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
        bench.round().ensembles[role].false_members.iter().map(ToString::to_string).collect::<Vec<_>>()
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
    let expected = "exclude spare-members m1: restarting etcd.service on this host would break the quorum, \
                    because the service is already unavailable on m2";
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
        assert!(findings.contains("permanently lost, remove them from the inventory"), "{findings}");
    }
    let findings = with(&[1, 2, 3]);
    assert!(
        findings.starts_with("warn left-members") && findings.contains("stop: 10.0.0.4, 10.0.0.5 |"),
        "{findings}"
    );
    assert_eq!(findings.lines().count(), 1, "{findings}");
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
    for host in ["m4", "m5"] {
        // Each one that is not accounted for may come back with its replica.
        assert!(bench.findings().starts_with("fail quorum m1"), "{host}: {}", bench.findings());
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

#[test]
fn a_new_only_master_looks_for_running_agents_outside_the_run() {
    let mut bench = Bench::new();
    bench.desired.truncate(1);
    bench.fact("m1", "zookeeper_member", "empty");
    let agent = Question::Connect { address: "10.0.0.12".to_owned(), port: 5051 };
    for runs in [false, true] {
        bench.answer(
            "m1",
            |asked| if runs && *asked == agent { Answer::Bytes(Vec::new()) } else { Answer::Nothing },
        );
        let findings = bench.findings();
        assert_eq!(findings.contains("fail membership"), runs, "{findings}");
        assert_eq!(
            findings.contains("would start empty, but its data is in use on a2 |"),
            runs,
            "{findings}"
        );
    }
}
