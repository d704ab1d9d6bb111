//! Hosts whose connections do not come from their address.

use facts::{Answer, Question};
use planner::checks::Surroundings;

use super::{Bench, INVENTORY};

/// The findings if `a2` connects to `m1` from `source`, or else from its own address.
fn findings(settings: &str, source: Option<&str>) -> String {
    let mut bench = Bench::with(&format!("{INVENTORY}\n{settings}"));
    let plans = bench.plans();
    let input = bench.input(&plans);
    let subject = input.hosts.iter().find(|subject| subject.host.name.as_str() == "a2").unwrap();
    let master = bench.cluster.host("m1").unwrap().address.to_string();
    let source = source.map_or(subject.host.address.to_string(), str::to_owned);
    let route = format!("{master} dev eth0 src {source} uid 0 \\    cache \n");
    let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
    let answers = Surroundings::new(&bench.cluster, &facts)
        .questions(subject)
        .into_iter()
        .filter(|question| matches!(question, Question::Script(text) if text.contains(&master)))
        .map(|question| (question, Answer::Bytes(route.clone().into_bytes())))
        .collect();
    bench.answers.insert("a2".to_owned(), answers);
    bench.findings()
}

#[test]
fn a_firewall_that_would_reject_a_hosts_source_address_is_refused() {
    let other = Some("198.51.100.7");
    let found = findings("", other);
    assert!(found.starts_with("fail source-address a2") && found.contains("m1 from 198.51.100.7"), "{found}");
    assert_eq!(findings("", None), "");
    assert_eq!(findings("access.firewall = 'host'", other), "");
}
