//! `status`: shows the current state of every host's services.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use camino::Utf8PathBuf;
use jiff::Timestamp;

use super::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::{
    Format, HostStatus, Metrics, count_services, held, json_line, print, release_warnings, show_findings,
    show_paragraphs, show_problems, show_services, show_summary_as,
};
use crate::support::finish;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::load::check_output;
use crate::support::strict::StrictArgs;
use apps::inspect::usage::Usage;
use apps::view::View;
use config::resolve::Cluster;
use deploy::event::{Event, HostReport, Outcome, Service, Totals};
use deploy::host::{relevant_lines, until_last_failure};
use deploy::run::{HostRun, Run, ServiceProblems};
use facts::finding::Finding;
use facts::redact::Redactor;
use facts::{leaders, problems};
use model::diagnostic::{Explain as _, Explanation, commas, few, quantity};
use model::{HostName, UnitName};
use planner::checks::{MOUNTS, UNKNOWN};

/// An unhealthy service that started less than this long ago may be in a crash loop.
const JUST_STARTED: Duration = Duration::from_secs(15);

/// Arguments of `status`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    strict: StrictArgs,
    /// Also write the checks, the restarts and the figures of `apps top` to this file, for node_exporter's textfile collector.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    prometheus: Option<Utf8PathBuf>,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    args.strict.validate(&prepared.cluster.roles)?;
    check_output(&args.hosts.inventory, "--prometheus", args.prometheus.as_deref())?;
    let reporter = common.reporter()?;
    let mut run = prepared.gather_facts(&reporter)?;
    let mut status = ClusterStatus::of(&prepared, &mut run)?;
    args.strict.raise(&mut status.findings);
    args.strict.raise(&mut status.of_applications);
    let measured = args.prometheus.as_ref().map(|_| measure(&prepared, &mut run)).transpose()?.flatten();
    drop(run);
    let format = reporter.finish();
    let is_quiet = held::is_holding();
    release_warnings();
    if format == Format::Json {
        status.events(&args.strict).for_each(|event| json_line(&event));
    } else if is_quiet {
        print!("{}", status.problems(&prepared, &args.strict));
    } else {
        print!("{}", status.text(&prepared, common.verbose > 0));
    }
    let totals = Totals::count(status.reports(&args.strict).map(|report| report.outcome));
    let rejected = status.findings.iter().filter(|it| args.strict.rejects(it)).count();
    let (hosts, failed) = (&status.hosts, status.of_applications.iter().filter(|it| it.fails()).count());
    let exit = finish::exit(&prepared, totals.all_well() && failed + rejected == 0);
    if let Some(file) = &args.prometheus {
        let mut metrics = Metrics::new(&prepared.cluster.name, Timestamp::now(), exit == Exit::Done);
        metrics.add_hosts(hosts);
        metrics.add_problems(status.findings.iter().chain(&status.of_applications));
        if let Some((view, usage)) = &measured {
            metrics.add_apps(view);
            metrics.add_usage(usage);
        }
        // node_exporter runs as another user.
        local::replace(file, metrics.to_string().as_bytes(), 0o644).map_err(Failure::usage)?;
    }
    let drift = |status: &Result<HostStatus, Explanation>| status.as_ref().ok()?.drift.as_ref().ok().copied();
    let changes = hosts.iter().filter_map(|(_, status)| drift(status)).sum();
    let summary = Summary::new("status", totals, changes, begun);
    let mut text = count_services(hosts, changes);
    for (count, what) in [(failed, "task problem"), (rejected, "failed check")] {
        if count > 0 {
            text.push_str(&format!(", {}", quantity(count, what)));
        }
    }
    if !is_quiet || exit != Exit::Done {
        show_summary_as(format, &summary, &text);
    }
    Ok(exit)
}

/// The applications and the use of resources; `None` if Marathon does not respond.
fn measure(prepared: &Prepared, run: &mut Run<'_>) -> Result<Option<(View, Usage)>, Failure> {
    let Some(mut view) = run.view()? else { return Ok(None) };
    let masters = Vec::from_iter(prepared.cluster.running("mesos-master").map(|host| host.name.clone()));
    let mut ignore = |_: apps::Event<'_>| {};
    let mut hosts = run.connections(Vec::new(), &mut ignore);
    view.probe_agents(&mut hosts, &masters, |_| true);
    let usage = Usage::measure(&mut hosts, &view, &prepared.agents());
    Ok(Some((view, usage)))
}

/// The data that `status` shows: the services of all hosts, and the problems of the cluster.
pub(super) struct ClusterStatus {
    hosts: Vec<(HostName, Result<HostStatus, Explanation>)>,
    /// Output lines about the elected leaders, and other notes.
    notes: Vec<String>,
    /// What `apply` would change on each host that has drifted.
    changes: Vec<(HostName, String)>,
    findings: Vec<Finding>,
    of_applications: Vec<Finding>,
}

impl ClusterStatus {
    /// Builds the status from the facts that `run` has gathered from the hosts, and reads the systemd journals of
    /// unhealthy services.
    pub(super) fn of(prepared: &Prepared, run: &mut Run<'_>) -> Result<Self, Failure> {
        run.plan(&prepared.converge());
        let cluster = &prepared.cluster;
        let standing = standing(run);
        let ServiceProblems { warnings, of_applications } = run.service_problems()?;
        let findings = [standing, warnings].concat();
        // This comes last, so that a host that was lost during the queries above is unreachable.
        let hosts = run.on_all(|host| {
            let mut status = of_host(host);
            let services = status.iter_mut().flat_map(|status| &mut status.services);
            for service in services.filter(|service| !service.healthy) {
                service.log = last_lines(cluster, host, &service.name).unwrap_or_default();
            }
            (host.name().clone(), status)
        })?;
        let leaders = run.hosts.iter().filter_map(leads);
        let notes =
            leaders.chain(missing_leader(cluster, run)).chain(optional_credentials(cluster)).collect();
        let changes = run.hosts.iter().filter_map(pending_changes).collect();
        Ok(Self { hosts, notes, changes, findings, of_applications })
    }

    /// Formats the status for display. An unhealthy service is shown with the last lines of its systemd journal. For a
    /// service that was merely stopped, those lines are shown only if `is_verbose` is set.
    pub(super) fn text(&self, prepared: &Prepared, is_verbose: bool) -> String {
        let address_of = |host: &str| prepared.address_of(host);
        let findings = [&*self.findings, &self.of_applications].concat();
        let table = show_services(&self.hosts, &address_of);
        let problems = show_problems(&self.hosts, is_verbose, &address_of);
        let changes = self.changes.iter().map(|(host, text)| (host.as_str(), text.as_str()));
        let changes = show_paragraphs(changes, &address_of);
        [table, self.notes.concat(), problems, changes, show_findings(&findings, &address_of)].concat()
    }

    /// Formats only the problems, apart from the warnings that `--except` exempts.
    fn problems(&self, prepared: &Prepared, strict: &StrictArgs) -> String {
        let address_of = |host: &str| prepared.address_of(host);
        let mut findings = [&*self.findings, &self.of_applications].concat();
        findings.retain(|finding| finding.fails() || !finding.ok && !strict.exempts(finding));
        show_problems(&self.hosts, false, &address_of) + &show_findings(&findings, &address_of)
    }

    fn reports(&self, strict: &StrictArgs) -> impl Iterator<Item = HostReport> {
        self.hosts.iter().map(|(name, status)| {
            let mut report = report(name, status);
            // Mark the host as failed if one of its mounts is missing. Its services can look healthy while they run on
            // the empty directory beneath the mount point.
            let counted = self.findings.iter().filter(|it| it.name == MOUNTS || strict.rejects(it));
            if status.is_ok()
                && counted.chain(&self.of_applications).any(|it| it.fails() && it.host.as_ref() == Some(name))
            {
                report.outcome = Outcome::Failed;
            }
            report
        })
    }

    fn events(&self, strict: &StrictArgs) -> impl Iterator<Item = Event> {
        let findings = self.findings.iter().chain(&self.of_applications);
        self.reports(strict).map(Event::Host).chain(findings.cloned().map(Event::Check))
    }
}

/// The standing checks' findings, without those that only repeat an unknown fact: the check `unknown` lists these.
fn standing(run: &Run<'_>) -> Vec<Finding> {
    let mut unknown = BTreeSet::new();
    for host in &run.hosts {
        let texts = host.facts().into_iter().flat_map(|facts| facts.all_unknown());
        unknown.extend(texts.map(|text| (Some(host.name().clone()), text)));
    }
    let mut findings = run.standing();
    findings.retain(|it| it.name == UNKNOWN || !unknown.contains(&(it.host.clone(), it.seen.clone())));
    findings
}

fn pending_changes(host: &HostRun<'_>) -> Option<(HostName, String)> {
    host.known_drift().ok().filter(|changes| *changes > 0)?;
    let (plan, facts) = (host.drift()?.ok()?, host.facts()?);
    let steps = plan.steps.iter().filter(|step| !step.is_only_unread(host.desired(), facts));
    Some((host.name().clone(), format!("`apply` would: {}", few(steps.map(|step| &step.action)))))
}

/// A master passes its health check without a leader, as when ZooKeeper is down.
fn missing_leader(cluster: &Cluster, run: &Run<'_>) -> Option<String> {
    const MASTER: &str = "mesos-master";
    let follows = |host: &&HostRun<'_>| {
        let led = host.facts().map(|facts| leaders(&host.desired().units, facts));
        led.is_some_and(|units| units.iter().all(|unit| unit.role.as_str() != MASTER))
    };
    let followers = run.hosts.iter().filter(|host| host.resolved.has(MASTER)).filter(follows).count();
    (followers > 0 && followers == cluster.with_role(MASTER).count())
        .then(|| format!("no host is the leader for {MASTER}, so no task can start\n"))
}

/// This is no warning, because frameworks that use the HTTP API need the setting for good.
fn optional_credentials(cluster: &Cluster) -> Option<String> {
    let setting = cluster.with_role("mesos-master").next()?.vars.get("mesos_authentication")?;
    let note = "note: with `mesos_authentication = \"accepted\"`, the masters admit agents and frameworks without \
        credentials: docs/credentials.md\n";
    (setting.as_str() == Some("accepted")).then(|| note.to_owned())
}

/// Returns an output line that lists the ensembles whose elected leader runs on this host. Returns `None` if the host
/// runs no leader.
fn leads(host: &HostRun<'_>) -> Option<String> {
    let units = leaders(&host.desired().units, host.facts()?);
    let roles = commas(units.iter().map(|unit| &unit.role));
    (!units.is_empty()).then(|| format!("{} is the leader for {roles}\n", host.name()))
}

/// Returns the last journal lines of an installed unit, with secrets redacted.
fn last_lines(cluster: &Cluster, host: &mut HostRun<'_>, unit: &UnitName) -> Option<Vec<String>> {
    let facts = host.facts()?;
    let now = facts.units.get(unit).filter(|now| now.load != "not-found")?;
    let is_new = now.is_up() && facts.uptime.saturating_sub(now.started) < JUST_STARTED;
    let may_keep_crashing = is_new || now.has_crashed();
    let redactor = Redactor::for_host(cluster, host.desired(), facts);
    let journal = redactor.redact(&host.connection.as_mut().ok()?.host.journal(unit)?);
    Some(relevant_lines(if may_keep_crashing { until_last_failure(&journal) } else { &journal }))
}

/// Returns the state of one host's services, and the number of changes needed for the host to match the inventory.
fn of_host(host: &HostRun<'_>) -> Result<HostStatus, Explanation> {
    let facts = &host.connection.as_ref().map_err(|error| error.explanation())?.facts;
    let services = problems(&host.desired().units, facts).into_iter().map(|(unit, problem)| {
        let now = facts.units.get(&unit.name).filter(|now| now.load != "not-found");
        let package = unit.packages.first().and_then(|name| facts.packages.get(name));
        Service {
            name: unit.name.clone(),
            state: now.map_or_else(|| "not installed".to_owned(), |now| now.active.clone()),
            version: package.map(|package| package.nevra.evr()),
            healthy: problem.is_none(),
            problem,
            log: Vec::new(),
        }
    });
    let services = services.collect();
    Ok(HostStatus { services, drift: host.known_drift() })
}

/// Returns the outcome that `status` reports for a host. `Changed` means here that the host is healthy but differs from
/// the inventory.
fn outcome(status: &Result<HostStatus, Explanation>) -> Outcome {
    match status {
        Err(_) => Outcome::Unreachable,
        Ok(status) if status.services.iter().any(|service| !service.healthy) => Outcome::Failed,
        Ok(HostStatus { drift: Ok(1..), .. }) => Outcome::Changed,
        Ok(_) => Outcome::Unchanged,
    }
}

fn report(name: &HostName, status: &Result<HostStatus, Explanation>) -> HostReport {
    let (services, changes, error) = match status {
        Ok(HostStatus { services, drift: Ok(changes) }) => (services.clone(), *changes, None),
        Ok(HostStatus { services, drift: Err(error) }) => (services.clone(), 0, Some(error)),
        Err(error) => (Vec::new(), 0, Some(error)),
    };
    HostReport { services: Some(services), ..HostReport::new(name.clone(), outcome(status), changes, error) }
}
