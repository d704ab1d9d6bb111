//! Measures what a cluster costs without its hosts; see `bench/run`.
//!
//! `scale stages INVENTORY` prints the duration and the peak memory of each stage up to the checks, with hosts on which
//! nothing is to do. `scale tasks INVENTORY` prints the same figures for judging 10,000 tasks
//! from the answers of Marathon, the master and etcd.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Instant;

use apps::health;
use camino::Utf8Path;
use config::desired::DesiredHost;
use config::inventory::{self, Parsed};
use config::render::{self, Templates};
use config::resolve::Cluster;
use config::roles::Catalogue;
use data::Data;
use facts::finding::Level;
use facts::proof::{Asked, Proof};
use facts::{Answer, Facts, FactsQuery, Nonce, Question};
use model::diagnostic::Diagnostics;
use planner::checks::{self, Input, Subject};
use planner::memory::MemoryHost;
use planner::plan;
use serde_json::json;

/// The allocator of the tool.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Failure = Box<dyn std::error::Error + Send + Sync>;

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [command, inventory] if command == "stages" => stages(inventory.as_ref()),
        [command, inventory] if command == "tasks" => tasks(inventory.as_ref()),
        _ => Err("usage: scale stages INVENTORY | scale tasks INVENTORY".into()),
    }
}

fn load(path: &Utf8Path) -> Result<(Cluster, Vec<DesiredHost>), Failure> {
    let data = Data::built_in();
    let Parsed { inventory, diagnostics } = inventory::read(path, None)?;
    let refused = |diagnostics: Diagnostics| Failure::from(diagnostics.to_string());
    diagnostics.or(()).map_err(refused)?;
    let roles = Arc::new(Catalogue::load(&data).map_err(refused)?);
    let templates = Templates::load(&data, &roles).map_err(refused)?;
    let cluster = Cluster::resolve(&inventory, roles).map_err(refused)?;
    let hosts = render::render(&cluster, &templates).map_err(refused)?;
    Ok((cluster, hosts))
}

/// The address of a task, by its number.
fn address(task: usize) -> String {
    format!("192.168.{}.{}", task / 256, task % 256)
}

/// The folder in etcd with the endpoint of a task, as calico-mesos 0.1.5 writes it.
fn workload(host: &str, task: usize) -> String {
    let directory = format!("/calico/v1/host/{host}/workload/mesos/6ee953ce-dbf7-489d-b1ca-{task:012}");
    let endpoint = json!({"ipv6_gateway": null, "state": "active", "name": "cali4643339802d", "ipv4_gateway": "10.0.0.1", "ipv6_nets": [],
        "profile_ids": ["default_agent-1", "ng_web"], "mac": "ce:39:7e:76:60:d6", "ipv4_nets": [format!("{}/32", address(task))]});
    let within = |key: String, node| json!({"key": key, "dir": true, "nodes": [node], "modifiedIndex": task, "createdIndex": task});
    let key = format!("{directory}/endpoint/{task:032}");
    let node =
        json!({"key": key, "value": endpoint.to_string(), "modifiedIndex": task, "createdIndex": task});
    within(directory.clone(), within(format!("{directory}/endpoint"), node)).to_string()
}

/// An answer with a list between two texts. It is written in one piece, since copies of it would count as the tool's memory.
fn answer(before: &str, items: impl Iterator<Item = String>, after: &str) -> Answer {
    let mut text = format!("HTTP/1.1 200 OK\r\n\r\n{before}");
    for (place, item) in items.enumerate() {
        text.extend([if place == 0 { "" } else { "," }, &item]);
    }
    text.push_str(after);
    Answer::Bytes(text.into_bytes())
}

/// The answers about 1,000 applications of ten tasks on a host, with the fields of Marathon 1.1.5 and Mesos 0.28.2.
/// Each comes with a part of the query that it responds to.
fn answers_about_tasks(host: &str) -> [(&'static str, Answer); 4] {
    let (time, agent) = ("2030-01-01T00:00:00.000Z", "9c1c7b5e-3f5a-4a4e-8d3b-0a1b2c3d4e5f-S1");
    let id = |task: usize| format!("app-{}.c232ab0{}-9414-11ec-b3c8-9f6bdeced846", task / 10, task % 10);
    let apps = (0..1000).map(|app| {
        let listed = (app * 10..app * 10 + 10).map(|task| {
            json!({"id": id(task), "slaveId": agent, "host": host, "state": "TASK_RUNNING", "startedAt": time, "stagedAt": time,
                "ports": [31000], "version": time, "ipAddresses": [{"ipAddress": address(task), "protocol": "IPv4"}],
                "appId": format!("/app-{app}"), "healthCheckResults": [{"alive": true, "firstSuccess": time, "taskId": id(task)}]})
        });
        json!({"id": format!("/app-{app}"), "instances": 10, "tasks": Vec::from_iter(listed)}).to_string()
    });
    let known = (0..10_000).map(|task| {
        let network = json!({"ip_address": "192.168.0.1", "ip_addresses": [{"ip_address": "192.168.0.1"}]});
        let status = json!({"state": "TASK_RUNNING", "timestamp": 1.9e9, "container_status": {"network_infos": [network]}});
        json!({"id": id(task), "name": "app", "framework_id": agent, "executor_id": "", "slave_id": agent, "state": "TASK_RUNNING",
            "resources": {"cpus": 0.1, "disk": 0, "mem": 32, "ports": "[31000-31000]"}, "statuses": [status],
            "discovery": {"visibility": "FRAMEWORK", "name": "app", "ports": {"ports": [{"number": 31000, "protocol": "tcp"}]}}})
        .to_string()
    });
    let agents = json!([{"hostname": host, "active": true}]);
    [
        ("/v2/apps", answer(r#"{"apps":["#, apps, "]}")),
        (
            "/state",
            answer(
                &format!(r#"{{"elected_time":1,"slaves":{agents},"frameworks":[{{"tasks":["#),
                known,
                "]}]}",
            ),
        ),
        ("date +%s", Answer::Bytes(b"2000000000".to_vec())),
        (
            "/calico/v1/host",
            answer(r#"{"node":{"nodes":["#, (0..10_000).map(|task| workload(host, task)), "]}}"),
        ),
    ]
}

fn tasks(inventory: &Utf8Path) -> Result<(), Failure> {
    let (cluster, hosts) = load(inventory)?;
    let (host, desired) = cluster.hosts.first().zip(hosts.first()).ok_or("the inventory has no master")?;
    let questions: Vec<Question> = health::questions(&cluster, host, desired);
    let with_question = |(part, answer): (&str, Answer)| {
        let question = questions.iter().find(|question| format!("{question:?}").contains(part));
        question.map(|question| (question.clone(), answer)).ok_or(format!("no query contains `{part}`"))
    };
    let answers =
        answers_about_tasks(host.name.as_str()).into_iter().map(with_question).collect::<Result<_, _>>()?;
    let asked = Asked { host, desired, packages: &Default::default(), answers };
    let begun = Instant::now();
    let findings = health::checks(&Proof { cluster: &cluster, hosts: vec![asked] });
    let has_passed = |text: &str| findings.iter().any(|finding| finding.ok && finding.seen.contains(text));
    if !has_passed("10000 running tasks") || !has_passed("10000 containers") {
        return Err(format!("the tasks were not judged: {findings:?}").into());
    }
    Ok(writeln!(std::io::stdout(), "tasks\t{:.3}\t{}", begun.elapsed().as_secs_f64(), peak()?)?)
}

fn stages(inventory: &Utf8Path) -> Result<(), Failure> {
    let mut begun = Instant::now();
    let mut stage = |name: &str| -> Result<(), Failure> {
        let took = begun.elapsed();
        writeln!(std::io::stdout(), "{name}\t{:.3}\t{}", took.as_secs_f64(), peak()?)?;
        begun = Instant::now();
        Ok(())
    };
    let (cluster, hosts) = load(inventory)?;
    stage("render")?;
    let facts = |(desired, place): (&DesiredHost, &config::resolve::ClusterHost)| {
        let query = FactsQuery::about(desired);
        let (host, nonce) = (MemoryHost::settled(desired, &cluster.name, place.address), Nonce::new(0));
        facts::parse(&query, &nonce, &host.answer(&query, &nonce, 0))
    };
    let facts: Vec<Facts> = hosts.iter().zip(&cluster.hosts).map(facts).collect::<Result<_, _>>()?;
    stage("facts")?;
    let plans: Result<Vec<_>, _> =
        hosts.iter().zip(&facts).map(|(desired, facts)| plan::plan(desired, facts, None)).collect();
    let plans = plans?;
    stage("plan")?;
    let subjects = cluster.hosts.iter().zip(&hosts).zip(&facts).zip(&plans);
    let subjects = subjects.map(|(((host, desired), facts), plan)| Subject {
        host,
        desired,
        facts,
        plan: Ok(plan),
        packages: None,
        answers: None,
    });
    let input = Input { cluster: &cluster, hosts: subjects.collect(), missing: Vec::new() };
    let findings = checks::run(&input, checks::Command::Apply, &Default::default());
    stage("checks")?;
    let pending: usize = plans.iter().map(plan::HostPlan::changes).sum();
    if pending > 0 || findings.iter().any(|finding| finding.level >= Level::Excluded) {
        let steps = plans
            .iter()
            .flat_map(|plan| &plan.steps)
            .take(9)
            .map(|step| format!("{}: {}", step.action, step.reason));
        let found = findings
            .iter()
            .filter(|finding| finding.level >= Level::Excluded)
            .take(9)
            .map(|finding| format!("{}: {}", finding.name, finding.seen));
        return Err(steps.chain(found).collect::<Vec<_>>().join("\n").into());
    }
    Ok(())
}

/// The peak memory of this process, in MiB.
fn peak() -> Result<u64, Failure> {
    let status = fs_err::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).ok_or("no VmHWM")?;
    Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? >> 10)
}
