//! Measures what a cluster costs without its hosts, and lets one server answer for many hosts; see `bench/run`.
//!
//! `scale stages INVENTORY` prints the duration and the peak memory of each stage up to the checks, with hosts on which
//! nothing is to do. `scale answers INVENTORY DIR` writes what each of these hosts would answer to the query for its facts,
//! without the first and the last line, which depend on the query.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Instant;

use camino::Utf8Path;
use config::desired::DesiredHost;
use config::inventory::{self, Parsed};
use config::render::{self, Templates};
use config::resolve::Cluster;
use config::roles::Catalogue;
use data::Data;
use facts::finding::Level;
use facts::{Facts, FactsQuery, Nonce};
use model::diagnostic::Mistakes;
use planner::checks::{self, Input, Subject};
use planner::memory::MemoryHost;
use planner::plan;

/// The allocator of the tool.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Failure = Box<dyn std::error::Error + Send + Sync>;

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [command, inventory] if command == "stages" => stages(inventory.as_ref()),
        [command, inventory, folder] if command == "answers" => answers(inventory.as_ref(), folder.as_ref()),
        _ => Err("usage: scale stages INVENTORY | scale answers INVENTORY DIR".into()),
    }
}

fn load(path: &Utf8Path) -> Result<(Cluster, Vec<DesiredHost>), Failure> {
    let data = Data::built_in();
    let Parsed { inventory, mistakes } = inventory::read(path, None)?;
    let refused = |mistakes: Mistakes| Failure::from(mistakes.to_string());
    mistakes.or(()).map_err(refused)?;
    let roles = Arc::new(Catalogue::load(&data).map_err(refused)?);
    let templates = Templates::load(&data, &roles).map_err(refused)?;
    let cluster = Cluster::resolve(&inventory, roles).map_err(refused)?;
    let hosts = render::render(&cluster, &templates).map_err(refused)?;
    Ok((cluster, hosts))
}

fn answers(inventory: &Utf8Path, folder: &Utf8Path) -> Result<(), Failure> {
    let (cluster, hosts) = load(inventory)?;
    for (desired, place) in hosts.iter().zip(&cluster.hosts) {
        let host = MemoryHost::settled(desired, &cluster.name, place.address);
        let answer = host.answer(&FactsQuery::about(desired), &Nonce::new(0), 0);
        let records: Vec<&str> = answer.lines().collect();
        let records = records.get(2..records.len() - 1).unwrap_or_default();
        fs_err::write(folder.join(place.address.to_string()), records.join("\n") + "\n")?;
    }
    Ok(())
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
    let findings = checks::run(&input, &Default::default());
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
