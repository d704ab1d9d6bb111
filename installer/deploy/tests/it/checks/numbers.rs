//! The numbers and addresses by which members know each other.

use super::ensembles::masters;
use super::{Bench, INVENTORY};

#[test]
fn a_member_that_is_listed_under_another_address_is_no_stranger() {
    let strangers = |role: &str, said: [&str; 3]| {
        let mut bench = Bench::with(&masters(&[1, 2, 3], &[]));
        for (host, said) in ["m1", "m2", "m3"].iter().zip(said) {
            bench.fact(host, &format!("{role}_member"), said);
        }
        let facts =
            bench.cluster.hosts.iter().map(|host| (&host.name, &bench.facts[host.name.as_str()])).collect();
        let mut all = planner::ensemble::Roster::all(&bench.cluster, &facts).into_iter();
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
    assert!(both.contains("the inventory addresses of m1, m2 differ"), "{both}");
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
        bench.round().ensembles["zookeeper"].members.iter().map(|member| member.number).collect::<Vec<_>>()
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
    let findings = bench.findings();
    assert!(findings.starts_with("warn left-members") && findings.contains("stop: 10.0.0.1 |"), "{findings}");
    assert_eq!(findings.lines().count(), 1, "{findings}");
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
        bench.round().ensembles["zookeeper"].new.iter().map(ToString::to_string).collect::<Vec<_>>()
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
    assert!(
        bench
            .findings()
            .contains("the host is zookeeper member number 2, but the inventory would make it number 4")
    );
}
