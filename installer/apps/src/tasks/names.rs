//! Tests whether a task's DNS name resolves: with Mesos-DNS, on the hosts that use it, and inside tasks.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;

use super::task::Task;
use super::{GROUP, PORT, Running, Setup};
use crate::hosts::Hosts;
use crate::samples::domain;
use config::resolve::ClusterHost;
use facts::finding::Finding;
use facts::{Answer, HttpRequest, Question, dns, json};

/// A test task's DNS name must resolve within the Mesos-DNS refresh interval plus this extra time.
const GRACE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_secs(5);
/// Prints the DNS servers of a host, one per line, including those behind systemd-resolved.
const RESOLVERS: &str = r"cat /etc/resolv.conf /run/systemd/resolve/resolv.conf 2>/dev/null |
    sed -n 's/^[[:space:]]*nameserver[[:space:]]*\([^[:space:]]*\).*/\1/p' | sort -u";

/// Whether the cluster has Mesos-DNS.
pub(super) fn has_dns(setup: &Setup<'_>) -> bool {
    setup.cluster.with_role("mesos-dns").next().is_some()
}

/// Tests that the DNS name of the first running task resolves to its address. The name is looked up in three ways:
///
/// - directly from Mesos-DNS, on each Mesos-DNS host;
/// - with the system resolver, on each host that is configured to use Mesos-DNS;
/// - inside each task on an agent with the role `task-dns`.
pub(super) fn checks(
    setup: &Setup<'_>,
    hosts: &mut dyn Hosts,
    tasks: &[Task],
    running: &Running<'_>,
) -> Vec<Finding> {
    let servers: Vec<&ClusterHost> = setup.cluster.with_role("mesos-dns").collect();
    let Some(server) = servers.first() else { return Vec::new() };
    let task = tasks
        .iter()
        .find_map(|task| Some((task, IpAddr::V4(*running.get(task.name.as_str())?.as_ref().ok()?))));
    let Some((task, address)) = task else {
        return vec![Finding::proof(
            "dns-task",
            None,
            false,
            "cannot test DNS names, because no test task is running".to_owned(),
        )];
    };
    let name = name_of(task, setup);
    let refresh = server.vars.get("mesos_dns_refresh").and_then(Value::as_u64).unwrap_or(60);
    let until = hosts.elapsed() + Duration::from_secs(refresh) + GRACE;
    let queried = setup.hosts.iter().filter_map(|name| setup.cluster.host(name.as_str()));
    let mut checks = Vec::new();
    for host in queried {
        let mut questions = asked(hosts, host, &servers, &name);
        for task in
            tasks.iter().filter(|task| host.has("task-dns") && task.agent.as_ref() == Some(&host.name))
        {
            let Some(Ok(own)) = running.get(task.name.as_str()) else { continue };
            let request = HttpRequest::get(own, PORT, format!("/resolve?{name}"));
            questions.push((format!("the resolver of the task {}", task.name), Question::Http(request)));
        }
        for (by, question) in questions {
            checks.push(known(hosts, host, (&by, &question), (&name, address), until));
        }
    }
    checks
}

/// The DNS name of a test task. Mesos-DNS names the app `/a/b` as `b-a`, followed by the framework's name and the
/// domain.
fn name_of(task: &Task, setup: &Setup<'_>) -> String {
    format!("{}-{}.{}", task.name, GROUP.trim_start_matches('/'), domain(setup.cluster))
}

/// The DNS queries to run on the host itself, each labelled with the resolver that it tests.
fn asked(
    hosts: &mut dyn Hosts,
    host: &ClusterHost,
    servers: &[&ClusterHost],
    name: &str,
) -> Vec<(String, Question)> {
    let mut all = Vec::new();
    let port =
        host.vars.get("mesos_dns_port").and_then(Value::as_u64).and_then(|port| u16::try_from(port).ok());
    if let Some(port) = port.filter(|_| host.has("mesos-dns")) {
        let query = Question::Datagram { address: host.interface(), port, bytes: dns::query(name) };
        all.push(("Mesos-DNS".to_owned(), query));
    }
    let answers = hosts.answers(&host.name, &[Question::Script(RESOLVERS.to_owned())], Duration::ZERO);
    let resolvers = answers.first().and_then(Answer::text).unwrap_or_default();
    let ours =
        |line: &str| line.trim().parse::<IpAddr>().is_ok_and(|at| servers.iter().any(|it| it.address == at));
    if host.has("task-dns") || resolvers.lines().any(ours) {
        all.push(("the host's resolver".to_owned(), Question::Resolve(name.to_owned())));
    }
    all
}

/// Checks that the DNS `name` resolves to `address`. Repeats the query until the response is correct, or until the time
/// `until`, by which Mesos-DNS should have refreshed its records.
fn known(
    hosts: &mut dyn Hosts,
    host: &ClusterHost,
    (by, question): (&str, &Question),
    (name, address): (&str, IpAddr),
    until: Duration,
) -> Finding {
    let mut pause = Duration::ZERO;
    loop {
        let answers = hosts.answers(&host.name, std::slice::from_ref(question), pause);
        let found = addresses(question, answers.first());
        let seen = match &found {
            Ok(found) if found.contains(&address) => {
                return Finding::proof(
                    "dns-task",
                    Some(&host.name),
                    true,
                    format!("{name} resolves to {address}, according to {by}"),
                );
            }
            Ok(found) => format!("resolves to {found:?}, but the task's address is {address}"),
            Err(why) => why.clone(),
        };
        if hosts.elapsed() >= until || hosts.is_cancelled() {
            return Finding::proof("dns-task", Some(&host.name), false, format!("{name}: {by}: {seen}"));
        }
        pause = PAUSE;
    }
}

fn addresses(question: &Question, answer: Option<&Answer>) -> Result<BTreeSet<IpAddr>, String> {
    match (question, answer) {
        (Question::Resolve(_), Some(answer)) => {
            let found = answer.addresses();
            if found.is_empty() { Err("name not found".to_owned()) } else { Ok(found) }
        }
        (Question::Http(_), answer) => {
            let body =
                answer.and_then(|answer| json(&answer.body().ok()?)).ok_or("the task does not respond")?;
            let listed = body["addresses"].as_array().into_iter().flatten();
            let found: BTreeSet<IpAddr> =
                listed.filter_map(|address| address.as_str()?.parse().ok()).collect();
            if found.is_empty() { Err("cannot resolve the name".to_owned()) } else { Ok(found) }
        }
        (_, Some(Answer::Bytes(bytes))) => {
            Ok(dns::addresses(bytes).map_err(|error| error.message)?.into_iter().map(IpAddr::from).collect())
        }
        _ => Err("no response over UDP".to_owned()),
    }
}
