//! Pre-flight checks: pure functions from the cluster and all hosts' facts and plans to findings.
//!
//! Every check has a stable name, a description and a list of the commands that run it, and evaluates all hosts at
//! once. [`all`] returns the table of checks, from which the reference page is generated. Checks that apply to every
//! host are implemented in this module; role-specific requirements are data in the role files (`[[requires]]`).
//!
//! A problem's level determines whether the whole run is refused, or only the affected host is excluded from it. Almost
//! everything known about a host is reported by that host and cannot be verified. So one host's problem must not block
//! changes to other hosts, and only cluster-wide problems refuse the run.

mod architecture;
mod built_in;
mod clock;
mod command;
mod competing;
mod containers;
mod data_space;
mod downgrade;
pub mod el7_archives;
mod etcd_upgrade;
mod firewall;
mod flags;
pub mod frameworks;
mod host;
mod identity;
mod images;
mod layout;
mod left_out;
mod membership;
mod mounts;
mod moved_data;
mod named_files;
mod other_clusters;
mod own_networks;
mod peers;
mod policy;
mod ports;
mod protections;
mod reboot;
mod registry;
mod remaining;
mod repositories;
mod requirements;
mod restore;
mod running_apps;
mod secrets;
mod security;
mod source_address;
mod tls;
mod transaction;
mod unapplied;
mod undo;
mod unit_files;
mod update;
mod work_dir;

pub use command::Command;
pub use mounts::MOUNTS;
pub use peers::Surroundings;
pub use reboot::before_reboots;
pub use secrets::record_secrets;

pub(crate) use registry::refuse_new_registry;

use std::collections::{BTreeMap, BTreeSet};

use self::built_in::{BUILT_IN, Judge, PARTS, Part};
use crate::by_path::at;
use crate::plan::{HostPlan, PlanError};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::Catalogue;
use facts::finding::{Finding, Level};
use facts::{Answer, Facts, Question};
use model::HostName;
use model::diagnostic::{beginning, quantity};
use repository::PackageSet;

/// The name of the check that compares a host with its state before its first run.
pub const FIRST_RUN: &str = "first-run";

/// The name of the check that compares an agent's tasks before and after each restart.
pub const LOST_TASKS: &str = "lost-tasks";

/// The name under which unreadable settings are reported.
pub const UNKNOWN: &str = "unknown";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// The check's name, which `--skip-check` takes.
    pub name: String,
    /// A one-line description of what the check verifies.
    pub about: String,
    /// A description of the data that the check examines.
    pub looks_at: String,
    /// Why the check is needed, in a line.
    pub why: String,
    /// How to fix a problem, in a line or two.
    pub remedy: String,
    /// The highest severity that the check can report.
    pub level: Level,
    /// The commands that run the whole check.
    pub commands: BTreeSet<Command>,
}

impl Check {
    fn parts(&self) -> impl Iterator<Item = &'static Part> {
        PARTS.iter().filter(|part| part.check == self.name)
    }

    /// The commands that run only a part of the check.
    pub fn partial_commands(&self) -> BTreeSet<Command> {
        let commands = self.parts().flat_map(|part| part.commands).copied();
        commands.filter(|command| !self.commands.contains(command)).collect()
    }
}

pub struct Input<'a> {
    pub cluster: &'a Cluster,
    /// The hosts that responded.
    pub hosts: Vec<Subject<'a>>,
    /// The hosts that belong to the run but cannot be checked, because they are unreachable or the repository has no
    /// packages for them.
    pub missing: Vec<&'a DesiredHost>,
}

/// A reachable host that is being checked.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub host: &'a ClusterHost,
    pub desired: &'a DesiredHost,
    /// The host's current state.
    pub facts: &'a Facts,
    /// The host's plan, or the reason why it cannot be planned.
    pub plan: Result<&'a HostPlan, &'a PlanError>,
    /// The packages that the tool's repository provides for this host.
    pub packages: Option<&'a PackageSet>,
    /// The host's responses to [`Surroundings::questions`], such as name lookups and connection tests; `None` if it was
    /// not queried.
    pub answers: Option<&'a [(Question, Answer)]>,
}

/// A problem with a host, or with the whole cluster.
struct Problem {
    host: Option<HostName>,
    level: Level,
    seen: String,
    remedy: String,
}

impl Problem {
    fn finding(self, check: &str) -> Finding {
        Finding::new(check, self.host.as_ref(), self.level, self.seen).with_remedy(beginning(self.remedy))
    }
}

/// The level of a problem that only `[rollout] strict` refuses.
fn strict_level(is_strict: bool) -> Level {
    if is_strict { Level::Failed } else { Level::Warned }
}

/// All built-in checks and all checks that `roles` define, in the order of their output. The checks that roles define
/// come directly after the `versions` check.
pub fn all(roles: &Catalogue) -> Vec<Check> {
    let mut checks: Vec<Check> = BUILT_IN.iter().map(Check::from).collect();
    let mut behind = checks.iter().position(|check| check.name == "versions").map_or(0, |at| at + 1);
    for requirement in roles.iter().flat_map(|role| &role.requires) {
        let known = checks.iter_mut().find(|check| check.name == requirement.check());
        let built_in = BUILT_IN.iter().any(|check| check.name == requirement.check());
        match known {
            // A role file can add a requirement to a built-in check. The requirement can raise the check's severity,
            // but does not change its description.
            Some(check) if built_in => check.level = check.level.max(requirement.level.into()),
            Some(check) => {
                append_unique(&mut check.about, &requirement.about);
                append_unique(&mut check.looks_at, &requirement.looks_at());
                append_unique(&mut check.why, &requirement.reason);
                append_unique(&mut check.remedy, &requirement.remedy);
                check.level = check.level.max(requirement.level.into());
            }
            None => {
                let check = Check {
                    name: requirement.check().to_owned(),
                    about: requirement.about.value.clone(),
                    looks_at: requirement.looks_at(),
                    why: requirement.reason.clone(),
                    remedy: requirement.remedy.clone(),
                    level: requirement.level.into(),
                    commands: [Command::Apply, Command::Restore].into(),
                };
                checks.insert(behind, check);
                behind += 1;
            }
        }
        if let Some(check) = checks.iter_mut().find(|check| check.name == requirement.check()) {
            check.commands.extend(Command::added_by(requirement));
        }
    }
    checks
}

/// Appends a text unless it is there already.
fn append_unique(text: &mut String, more: &str) {
    if !text.contains(more) {
        text.truncate(text.trim_end_matches('.').len());
        text.push_str("; ");
        text.push_str(more);
    }
}

/// Whether a check of `command` that is not in `skip` needs the responses to [`Surroundings::questions`].
pub fn asks(command: Command, skip: &BTreeSet<&str>) -> bool {
    let mut asking = BUILT_IN.iter().filter(|check| matches!(check.judge, Judge::Answers(_)));
    asking.any(|check| check.commands.contains(&command) && !skip.contains(check.name))
}

/// Runs the checks of `command` that are not in `skip`, in the order of [`all`]. Each check yields one finding per
/// problem, or, if all of it ran, a single finding that it passed. Checks that need query responses cover only the
/// hosts that were queried.
pub fn run(input: &Input<'_>, command: Command, skip: &BTreeSet<&str>) -> Vec<Finding> {
    // A rollback is urgent, so a host that it leaves alone can block it only through one of the `PARTS`.
    let changing = (command == Command::Rollback).then(|| input.changing());
    let examined = changing.as_ref().unwrap_or(input);
    let mut findings: Vec<Finding> = Vec::new();
    for check in all(&input.cluster.roles) {
        // Skip the `membership` check if a data disk is not mounted: it would mistake the empty directory for lost
        // data, and advise a restore.
        let is_unmounted = |finding: &Finding| finding.name == MOUNTS && finding.level == Level::Failed;
        if check.name == "membership" && findings.iter().any(is_unmounted) {
            continue;
        }
        let is_skipped = skip.contains(check.name.as_str());
        let mut problems = Vec::new();
        for part in check.parts().filter(|part| part.commands.contains(&command)) {
            if !is_skipped || matches!(part.judge, Judge::Mandatory(_)) {
                problems.extend(part.judge.problems(input, &findings));
            }
        }
        let built_in = BUILT_IN.iter().find(|built_in| built_in.name == check.name);
        let judge = built_in.map_or(&Judge::Requirements, |built_in| &built_in.judge);
        if check.commands.contains(&command) && !is_skipped && !matches!(judge, Judge::Engine) {
            problems.extend(judge.problems(examined, &findings));
            problems.extend(requirements::of_check(examined, &check.name));
            if problems.is_empty() && !examined.hosts.is_empty() {
                let seen = format!("no problems on {}", quantity(judge.host_count(examined), "host"));
                findings.push(Finding::new(&check.name, None, Level::Passed, seen));
            }
        }
        findings.extend(cap_per_host(problems).into_iter().map(|problem| problem.finding(&check.name)));
        // The later checks would advise changes to daemons that the run must leave alone.
        if findings.last().is_some_and(|last| last.name == layout::LAYOUT && last.level == Level::Failed) {
            break;
        }
    }
    findings
}

impl Judge {
    fn problems(&self, input: &Input<'_>, earlier: &[Finding]) -> Vec<Problem> {
        match self {
            Self::Facts(judge) | Self::Answers(judge) | Self::Mandatory(judge) => judge(input),
            Self::Findings(judge) => judge(input, earlier),
            Self::Requirements | Self::Engine => Vec::new(),
        }
    }

    /// The number of hosts that the check covers.
    fn host_count(&self, input: &Input<'_>) -> usize {
        if matches!(self, Self::Answers(_)) { input.asked().count() } else { input.hosts.len() }
    }
}

/// The maximum number of problems that one check reports for one host.
const MOST: usize = 20;

/// Keeps the `MOST` most severe problems of each host, and replaces the rest with a count. Without this limit, a host
/// could cause any number of problems to be printed by reporting false data.
fn cap_per_host(mut problems: Vec<Problem>) -> Vec<Problem> {
    if problems.len() <= MOST {
        return problems;
    }
    problems.sort_by_key(|problem| std::cmp::Reverse(problem.level));
    let mut counts: BTreeMap<Option<HostName>, usize> = BTreeMap::new();
    problems.retain(|problem| {
        let count = counts.entry(problem.host.clone()).or_default();
        *count += 1;
        *count <= MOST
    });
    for (host, count) in counts.into_iter().filter(|(_, count)| *count > MOST) {
        if let Some(last) = problems.iter_mut().rfind(|problem| problem.host == host) {
            last.seen += &format!("; and {} more like this", count - MOST);
        }
    }
    problems
}

impl Input<'_> {
    /// The same input without the hosts that the run leaves unchanged.
    fn changing(&self) -> Self {
        let hosts = self.hosts.iter().filter(|subject| subject.plan.is_ok_and(|plan| plan.changes() > 0));
        Self { cluster: self.cluster, hosts: hosts.copied().collect(), missing: self.missing.clone() }
    }

    pub(crate) fn subject(&self, name: &HostName) -> Option<&Subject<'_>> {
        self.hosts.iter().find(|subject| subject.host.name == *name)
    }

    /// The desired states of all hosts of the run.
    fn desired(&self) -> impl Iterator<Item = &DesiredHost> {
        self.hosts.iter().map(|subject| subject.desired).chain(self.missing.iter().copied())
    }

    /// Whether `--limit` leaves the host out of the run.
    fn leaves_out(&self, host: &str) -> bool {
        self.desired().all(|desired| desired.host.as_str() != host)
    }

    /// The queried hosts with their responses.
    fn asked(&self) -> impl Iterator<Item = (&Subject<'_>, &[(Question, Answer)])> {
        self.hosts.iter().filter_map(|subject| Some((subject, subject.answers?)))
    }
}

impl Subject<'_> {
    fn problem(&self, level: Level, seen: impl Into<String>, remedy: impl Into<String>) -> Problem {
        Problem { host: Some(self.host.name.clone()), level, seen: seen.into(), remedy: remedy.into() }
    }

    fn exclude(&self, seen: impl Into<String>, remedy: impl Into<String>) -> Problem {
        self.problem(Level::Excluded, seen, remedy)
    }

    fn warn(&self, seen: impl Into<String>, remedy: impl Into<String>) -> Problem {
        self.problem(Level::Warned, seen, remedy)
    }
}
