//! Pre-flight checks: pure functions from the cluster and all hosts' facts and plans to findings.
//!
//! Every check has a stable name and a description, and evaluates all hosts at once. [`all`] returns the table of
//! checks, from which the reference page is generated. Checks that apply to every host are implemented in this module;
//! role-specific requirements are data in the role files (`[[requires]]`).
//!
//! A problem's level determines whether the whole run is refused, or only the affected host is excluded from it. Almost
//! everything known about a host is reported by that host and cannot be verified. So one host's problem must not block
//! changes to other hosts, and only cluster-wide problems refuse the run.

mod built_in;
mod clock;
mod data_space;
mod downgrade;
mod firewall;
mod flags;
pub mod frameworks;
mod host;
mod identity;
mod images;
mod left_out;
mod membership;
mod mounts;
mod named_files;
mod other_clusters;
mod own_networks;
mod peers;
mod policy;
mod ports;
mod reboot;
mod registry;
mod remaining;
mod requirements;
mod restore;
mod secrets;
mod security;
mod tls;
mod transaction;
mod unit_files;
mod update;

pub use membership::other_members;
pub use mounts::MOUNTS;
pub use peers::Surroundings;
pub use reboot::before_reboots;
pub use secrets::record_secrets;

pub(crate) use registry::refuse_new_registry;

use std::collections::{BTreeMap, BTreeSet};

use self::built_in::{BUILT_IN, Judge};
use crate::plan::{HostPlan, PlanError};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::Catalogue;
use config::roles::requires::Requirement;
use facts::finding::{Finding, Level};
use facts::{Answer, Facts, Question};
use model::diagnostic::{beginning, quantity};
use model::{HostName, HostPath};
use repository::PackageSet;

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
                };
                checks.insert(behind, check);
                behind += 1;
            }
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

/// Whether any check that is not in `skip` needs the responses to [`Surroundings::questions`].
pub fn asks(skip: &BTreeSet<&str>) -> bool {
    BUILT_IN.iter().any(|check| matches!(check.judge, Judge::Answers(_)) && !skip.contains(check.name))
}

/// Runs all checks that are not in `skip`, in the order of [`all`]. Each check yields one finding per problem, or a
/// single finding that it passed. Checks that need query responses cover only the hosts that were queried.
pub fn run(input: &Input<'_>, skip: &BTreeSet<&str>) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    for check in all(&input.cluster.roles).into_iter().filter(|check| !skip.contains(check.name.as_str())) {
        // Skip the `membership` check if a data disk is not mounted: it would mistake the empty directory for lost
        // data, and advise a restore.
        let is_unmounted = |finding: &Finding| finding.name == MOUNTS && finding.level == Level::Failed;
        if check.name == "membership" && findings.iter().any(is_unmounted) {
            continue;
        }
        let built_in = BUILT_IN.iter().find(|built_in| built_in.name == check.name);
        let (mut problems, looked_at) = match built_in.map(|check| &check.judge) {
            Some(Judge::Facts(judge)) => (judge(input), input.hosts.len()),
            Some(Judge::Answers(judge)) => (judge(input), input.asked().count()),
            Some(Judge::Findings(judge)) => (judge(input, &findings), input.hosts.len()),
            Some(Judge::Engine) => continue,
            Some(Judge::Requirements) | None => (Vec::new(), input.hosts.len()),
        };
        problems.extend(requirements::of_check(input, &check.name));
        if problems.is_empty() && !input.hosts.is_empty() {
            let seen = format!("no problems on {}", quantity(looked_at, "host"));
            findings.push(Finding::new(&check.name, None, Level::Passed, seen));
        }
        findings.extend(cap_per_host(problems).into_iter().map(|problem| problem.finding(&check.name)));
    }
    findings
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

/// Runs only the checks that detect:
/// - files that must not be added or removed while a service is running, such as those for TLS between members
/// - the removal of network policy groups that are in use
/// - an unfinished restore
pub fn run_lasting(input: &Input<'_>) -> Vec<Finding> {
    // A change that only strict mode refuses can have been made, so it must be possible to undo it.
    let is_lasting = |it: &Requirement| it.lasting_file.is_some() && !it.strict_only;
    run_some(input, is_lasting, &["policy", "unfinished-restore"])
}

/// Runs the checks that are common to all commands that change hosts. If `with_update` is set, also reports hosts that
/// were installed by a newer version of the tool. That test is optional because it belongs to the `update` check, which
/// the operator can skip.
pub fn run_always(input: &Input<'_>, with_update: bool) -> Vec<Finding> {
    let later = if with_update { update::later_tool(input) } else { Vec::new() };
    let later = later.into_iter().map(|problem| problem.finding("update"));
    later
        .chain(tls::unsigned_list(input).into_iter().map(|problem| problem.finding("tls-revocation")))
        .collect()
}

/// Runs the checks of the cluster's current state, independent of any plan, for `verify` and `status`.
pub fn run_standing(input: &Input<'_>) -> Vec<Finding> {
    let mut findings = run_some(
        input,
        |requirement| requirement.verified,
        &[MOUNTS, "tls-authority", "tls-expiry", "unfinished-restore"],
    );
    // Of the `disk-space` check, run only the test for nearly full data directories. The rest of that check compares
    // the free space with what a plan would install, and there is no plan here.
    findings.extend(data_space::nearly_full(input).into_iter().map(|problem| problem.finding("disk-space")));
    findings
}

/// Runs the `exposure` check, for `verify`.
pub fn run_exposure(input: &Input<'_>) -> Vec<Finding> {
    run_some(input, |_| false, &["exposure"])
}

/// Runs a subset of the checks: those listed in `named`, and those for which a role declares a requirement that
/// satisfies `is_one`. Findings that passed are not returned.
fn run_some(input: &Input<'_>, is_one: fn(&Requirement) -> bool, named: &[&str]) -> Vec<Finding> {
    let requirements = input.cluster.roles.iter().flat_map(|role| &role.requires).filter(|it| is_one(it));
    let some: BTreeSet<&str> = requirements.map(Requirement::check).chain(named.iter().copied()).collect();
    let all = all(&input.cluster.roles);
    let others = all.iter().map(|check| check.name.as_str()).filter(|name| !some.contains(name));
    let mut findings = run(input, &others.collect());
    findings.retain(|finding| !finding.ok);
    findings
}

impl Input<'_> {
    fn subject(&self, name: &HostName) -> Option<&Subject<'_>> {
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

/// Looks up `path` in a map keyed by [`HostPath`]. Returns `None` if `path` is not a valid path or is not in the map.
fn at<'m, V>(map: &'m BTreeMap<HostPath, V>, path: &str) -> Option<&'m V> {
    map.get(&path.parse::<HostPath>().ok()?)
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
