//! Tables of hosts, services, runs and apps.

use std::collections::BTreeMap;
use std::fmt;

use super::screen::{Paint as _, indented, own, screen};
use super::wrap::COLUMNS;
use crate::alike::{AddressOf, Alike, MAX_UNGROUPED_HOSTS, groups, names};
use comfy_table::{ContentArrangement, Table, presets};

use crate::escape::escape;
use crate::journal::Run;
use apps::health::Condition;
use apps::marathon::api::AppState;
use apps::view::View;
use deploy::event::{HostReport, Outcome, Service};
use deploy::mission::EarlierRun;
use model::HostName;
use model::diagnostic::{Explanation, commas, elapsed, quantity, shortened};

/// The maximum number of characters in a cell.
const LONGEST_CELL: usize = 5000;

/// Without `-v`, lines from a service's systemd journal are cut to this many characters.
const LONGEST_LOG_LINE: usize = 200;

/// Whether a run has made its changes, or was a dry run.
#[derive(Debug, Clone, Copy)]
pub enum Changes {
    /// The changes were applied.
    Made,
    /// The changes were only planned.
    Pending,
}

impl Changes {
    /// Returns the label for a host that has changes: `changed` or `to change`.
    pub(super) fn outcome(self) -> &'static str {
        match self {
            Self::Made => "changed",
            Self::Pending => "to change",
        }
    }
}

/// Formats a table of hosts with their outcomes, followed by the full error message of each host that has one.
pub fn show_hosts(reports: &[HostReport], changes: Changes, address_of: AddressOf<'_>) -> String {
    let mut table = table(["host", "outcome", "changes"]);
    let row = |report: &HostReport| {
        let outcome = match report.outcome {
            Outcome::Changed => changes.outcome().yellow(),
            Outcome::Unchanged => "unchanged".green(),
            Outcome::Failed => "failed".red(),
            Outcome::Unreachable => "unreachable".red(),
            Outcome::Skipped => "skipped".magenta(),
        };
        vec![outcome, report.changes.to_string()]
    };
    let rows = reports.iter().map(|report| (report.name.as_str(), report, row(report)));
    for (hosts, report) in rows_of(rows, reports.len(), address_of) {
        table.add_row([hosts].into_iter().chain(row(report)));
    }
    let errors = reports.iter().filter_map(|report| Some((report.name.as_str(), report.error.as_deref()?)));
    format!("{table}\n{}", show_paragraphs(errors, address_of))
}

/// Returns the rows of a host table. If there are many hosts, those with the same output share a row.
fn rows_of<'a, T>(
    rows: impl Iterator<Item = (&'a str, T, Vec<String>)>,
    count: usize,
    address_of: AddressOf<'_>,
) -> Vec<(String, T)> {
    if count <= MAX_UNGROUPED_HOSTS {
        return rows.map(|(host, row, _)| (host.to_string(), row)).collect();
    }
    groups(rows, address_of).into_iter().map(|group| (names(group.hosts), group.first)).collect()
}

/// Formats per-host texts as paragraphs. A text that several hosts share is shown for the first host, followed by the
/// names of the others.
pub fn show_paragraphs<'a>(
    found: impl Iterator<Item = (&'a str, &'a str)>,
    address_of: AddressOf<'_>,
) -> String {
    let found = found.map(|(host, problem)| (host, problem, vec![problem.to_owned()]));
    let paragraph = |group: Alike<'_, &str>| match group.hosts.as_slice() {
        [host] => format!("\n{host}: {}\n", indented(group.first, 4)),
        [host, others @ ..] => {
            let first = indented(group.first, 4);
            format!("\n{host}: {first}\nThe same applies to {}.\n", names(others.iter().copied()))
        }
        [] => String::new(),
    };
    groups(found, address_of).into_iter().map(paragraph).collect()
}

/// Formats a table of the earlier runs that `rollback` can return the hosts to, oldest first.
pub fn show_earlier_runs(runs: &[EarlierRun]) -> String {
    let mut table = table(["run", "hosts", "changed packages"]);
    let mut latest = BTreeMap::new();
    for run in runs {
        let name = match run {
            EarlierRun { name, current: true, .. } => format!("{name} (current)"),
            EarlierRun { name, counts: false, .. } => format!("{name} (needs --to)"),
            EarlierRun { name, .. } => name.to_string(),
        };
        let changed = run.packages.iter().filter(|it| latest.insert(it.split(' ').next(), *it) != Some(it));
        let hosts = shortened(names(run.hosts.iter().map(HostName::as_str)), 28);
        table.add_row([name, hosts, packages(&Vec::from_iter(changed))]);
    }
    let closed =
        |run: &EarlierRun| Some(format!("cannot roll back to {}: {}\n", run.name, run.cause.as_ref()?));
    format!("{table}\n{}", runs.iter().filter_map(closed).collect::<String>())
}

/// Lists packages, or counts them if the row would be wider than 120 columns.
fn packages(changed: &[&String]) -> String {
    let all = commas(changed);
    if all.chars().count() <= 46 { all } else { quantity(changed.len(), "package") }
}

/// The status of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostStatus {
    pub services: Vec<Service>,
    /// The number of changes that the host needs to match the inventory, or the reason why that number is unknown.
    pub drift: Result<usize, Explanation>,
}

/// A table of hosts with their services.
pub fn show_services(
    hosts: &[(HostName, Result<HostStatus, Explanation>)],
    address_of: AddressOf<'_>,
) -> String {
    let mut table = table(["host", "service", "version", "state", "health", "drift"]);
    let rows = hosts.iter().map(|(host, status)| (host.as_str(), status, rows_of_services(status).concat()));
    for (names, status) in rows_of(rows, hosts.len(), address_of) {
        for row in rows_of_services(status) {
            table.add_row([names.clone()].into_iter().chain(row));
        }
    }
    format!("{table}\n")
}

/// The problems of hosts and their services, as paragraphs.
pub fn show_problems(
    hosts: &[(HostName, Result<HostStatus, Explanation>)],
    is_verbose: bool,
    address_of: AddressOf<'_>,
) -> String {
    let found: Vec<(&str, String)> = hosts
        .iter()
        .flat_map(|(host, status)| {
            problems_of(status, is_verbose).into_iter().map(move |problem| (host.as_str(), problem))
        })
        .collect();
    let found = found.iter().map(|(host, problem)| (*host, problem.as_str()));
    show_paragraphs(found, address_of)
}

/// Returns the table rows for one host's services, without the column for the host name.
fn rows_of_services(status: &Result<HostStatus, Explanation>) -> Vec<Vec<String>> {
    let Ok(HostStatus { services, drift: changes }) = status else {
        return vec![vec!["-".to_owned(), "-".to_owned(), "unreachable".red()]];
    };
    let row = |service: &Service| {
        vec![
            service.name.as_str().trim_end_matches(".service").to_owned(),
            service.version.clone().unwrap_or_else(|| "-".to_owned()),
            service.state.clone(),
            if service.healthy { "healthy".green() } else { "unhealthy".red() },
        ]
    };
    let mut rows: Vec<Vec<String>> = services.iter().map(row).collect();
    if rows.is_empty() {
        rows.push(vec!["-".to_owned(); 4]);
    }
    // The drift column (the number of pending changes) applies to the whole host, so fill it in the first row only.
    rows[0].push(drift(changes));
    rows
}

fn problems_of(status: &Result<HostStatus, Explanation>, is_verbose: bool) -> Vec<String> {
    let HostStatus { services, drift } = match status {
        Ok(status) => status,
        Err(error) => return vec![error.to_string()],
    };
    let of_service = |service: &Service| {
        let problem = format!("{}: {}", service.name, service.problem.as_ref()?);
        // `inactive` means that the service was merely stopped. A failed or crashing service would have a different
        // state.
        let is_merely_stopped = service.state == "inactive";
        if service.log.is_empty() || (is_merely_stopped && !is_verbose) {
            return Some(problem);
        }
        let longest = if is_verbose { usize::MAX } else { LONGEST_LOG_LINE };
        let log: Vec<String> = service.log.iter().map(|line| shortened(line.clone(), longest)).collect();
        Some(format!("{problem}; last journal lines:\n{}", log.join("\n")))
    };
    let unknown = drift.as_ref().err().map(|error| format!("cannot determine the drift: {error}"));
    services.iter().filter_map(of_service).chain(unknown).collect()
}

/// A table of past runs.
pub fn show_runs(runs: &[Run]) -> String {
    let mut table = table(["run", "command", "cluster", "hosts", "changes", "took", "outcome"]);
    for run in runs {
        let outcome = match run.verdict() {
            "done" => "done".green(),
            verdict => verdict.red(),
        };
        let changes =
            run.summary.as_ref().map_or_else(|| "-".to_owned(), |summary| summary.changes.to_string());
        let hosts = run.hosts.len().to_string();
        let begun = &run.begun;
        table.add_row([
            begun.id.clone(),
            begun.command.clone(),
            begun.cluster.clone(),
            hosts,
            changes,
            elapsed(run.duration),
            outcome,
        ]);
    }
    format!("{table}\n")
}

/// A table of applications with the state of their tasks.
pub fn show_apps(view: &View) -> String {
    if view.apps.is_empty() {
        return "There are no applications.\n".to_owned();
    }
    let mut table = table(["app", "tasks", "running", "restarts", "state"]);
    let mut causes = String::new();
    for app in &view.apps {
        let (condition, cause) = view.condition(app);
        let state = match condition {
            Condition::Running => condition.to_string().green(),
            Condition::Waiting => condition.to_string().yellow(),
            _ => condition.to_string().red(),
        };
        let AppState { id, instances, running, .. } = app.into();
        causes.extend(cause.map(|cause| format!("{id}: {cause}\n")));
        let restarts =
            view.master.as_ref().map_or_else(|| "?".to_owned(), |_| view.restarts(&id).count().to_string());
        table.add_row([id, instances.to_string(), running.to_string(), restarts, state]);
    }
    format!("{table}\n{causes}")
}

fn drift(changes: &Result<usize, Explanation>) -> String {
    match changes {
        Err(_) => "unknown".yellow(),
        Ok(0) => "none".green(),
        Ok(changes) => quantity(*changes, "change").yellow(),
    }
}

/// Formats a table.
pub fn show_table<const N: usize>(header: [&str; N], rows: Vec<[String; N]>) -> String {
    let mut table = table(header);
    rows.into_iter().for_each(|row| table.add_row(row));
    table.to_string()
}

/// Formats a table with any number of columns.
pub fn show_grid<'a>(
    header: impl IntoIterator<Item = &'a str>,
    rows: impl Iterator<Item = Vec<String>>,
) -> String {
    let mut table = table(header);
    rows.for_each(|row| table.add_row(row));
    table.to_string()
}

/// A text table whose cells may contain the colour codes that the tool adds. All other control characters are escaped.
struct Grid(Table);

fn table<'a>(header: impl IntoIterator<Item = &'a str>) -> Grid {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Dynamic);
    if table.width() == Some(0) {
        table.set_width(COLUMNS);
    }
    table.set_header(header.into_iter().map(escape));
    Grid(table)
}

impl Grid {
    /// Adds a row. The cells are escaped before they are added, because column widths depend on the visible characters.
    /// Long cells are truncated, because wrapping takes quadratic time.
    fn add_row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.0.add_row(cells.into_iter().map(|cell| screen(&shortened(cell, LONGEST_CELL))));
    }
}

impl fmt::Display for Grid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&own(&self.0.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_of_a_stopped_service_is_shown_only_on_request() {
        let shown = |state: &str, is_verbose| {
            let service = Service {
                log: vec!["x".repeat(300)],
                name: "a.service".parse().unwrap(),
                state: state.to_owned(),
                version: None,
                healthy: false,
                problem: Some("it is down".to_owned()),
            };
            let status = HostStatus { services: vec![service], drift: Ok(1) };
            problems_of(&Ok(status), is_verbose).concat().matches('x').count()
        };
        assert_eq!(
            [shown("inactive", false), shown("failed", false), shown("inactive", true)],
            [0, 200, 300]
        );
    }

    #[test]
    fn earlier_runs_list_only_the_packages_that_changed() {
        let run = |version: &str| EarlierRun {
            name: "1".parse().unwrap(),
            hosts: Vec::new(),
            packages: vec!["etcd 3".to_owned(), format!("mesos {version}")],
            current: false,
            counts: true,
            error: None,
            help: None,
            cause: None,
        };
        let shown = show_earlier_runs(&["1", "2", "2", "1"].map(run));
        assert_eq!(
            ["etcd 3", "mesos 1", "mesos 2"].map(|it| shown.matches(it).count()),
            [1, 2, 1],
            "{shown}"
        );
    }

    #[test]
    fn the_drift_of_a_host_is_shown_once() {
        let service = |name: &&str| Service {
            log: Vec::new(),
            name: name.parse().unwrap(),
            state: "active".to_owned(),
            version: None,
            healthy: true,
            problem: None,
        };
        for names in [&["a.service", "b.service"][..], &[]] {
            let status = HostStatus { services: names.iter().map(service).collect(), drift: Ok(1) };
            let cells = rows_of_services(&Ok(status)).concat();
            assert_eq!(cells.iter().filter(|cell| cell.contains("1 change")).count(), 1, "{cells:?}");
        }
    }
}
