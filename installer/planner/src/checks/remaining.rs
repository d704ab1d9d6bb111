//! Checks that enough hosts remain when others are excluded.

use std::collections::BTreeSet;

use super::{Input, Problem, Subject};
use config::desired::DesiredHost;
use facts::finding::{Finding, Level};
use model::diagnostic::{commas, few};
use model::{HostName, RoleName};

/// Refuses the whole run if the other checks have excluded too many hosts from it: either most of the hosts, or hosts
/// that the remaining ones depend on.
///
/// Unreachable hosts alone never cause a refusal; they count only together with excluded hosts. The `max_failures`
/// setting does not apply here. It limits the failures that a change causes, and excluded hosts are not changed.
pub(super) fn remaining(input: &Input<'_>, findings: &[Finding]) -> Vec<Problem> {
    let excluded = findings.iter().filter(|finding| finding.level == Level::Excluded);
    let excluded: BTreeSet<&HostName> = excluded.filter_map(|finding| finding.host.as_ref()).collect();
    let (out, left): (Vec<&Subject<'_>>, Vec<&Subject<'_>>) =
        input.hosts.iter().partition(|subject| excluded.contains(&subject.host.name));
    let left: Vec<&DesiredHost> =
        left.into_iter().filter(|subject| subject.plan.is_ok()).map(|subject| subject.desired).collect();
    let hosts = input.hosts.len() + input.missing.len();
    let mut problems = Vec::new();
    if excluded.len() == hosts && hosts > 0 {
        return vec![problem("all hosts in the run are excluded", "Fix the problems on the excluded hosts.")];
    }
    let go_on = "To continue with the remaining hosts, pass `--skip-check remaining-hosts`.";
    if excluded.len() * 2 > hosts {
        problems.push(problem(
            format!("{} of {hosts} hosts are excluded: {}", excluded.len(), few(&excluded)),
            format!("Look for a common cause, for example a value in the inventory. {go_on}"),
        ));
    }
    let is_needed = |role: &RoleName| {
        let mut units = left.iter().flat_map(|host| &host.units);
        units.any(|unit| unit.needs.contains(role) || (unit.quorum && unit.role == *role))
    };
    let has_majority = |role: &RoleName| {
        let has = |host: &&DesiredHost| host.units.iter().any(|unit| unit.role == *role);
        left.iter().copied().filter(has).count() * 2 > input.desired().filter(has).count()
    };
    let (mut names, mut roles) = (BTreeSet::new(), BTreeSet::new());
    for (subject, unit) in
        out.iter().flat_map(|subject| subject.desired.units.iter().map(move |unit| (subject, unit)))
    {
        if is_needed(&unit.role) && !has_majority(&unit.role) {
            names.insert(subject.host.name.as_str());
            roles.insert(unit.role.as_str());
        }
    }
    if !roles.is_empty() {
        let (names, roles) = (few(names), commas(roles));
        problems.push(problem(
            format!("excluding {names} leaves no majority of the {roles} hosts, which other hosts depend on"),
            format!("Fix the problems on {names} first. {go_on}"),
        ));
    }
    problems.extend(absent_first_host(input, &left, go_on));
    problems
}

/// Where only the first host of a role may write the role's shared records, the others cannot start until it has.
fn absent_first_host(input: &Input<'_>, left: &[&DesiredHost], go_on: &str) -> Option<Problem> {
    let cluster = input.cluster;
    let is_installed = |subject: &Subject<'_>, role: &RoleName| {
        subject.facts.receipt.as_ref().is_some_and(|receipt| receipt.roles.contains(role))
    };
    cluster.roles.iter().find_map(|role| {
        let service = &role.rights.iter().find(|rights| rights.first_host)?.role.value;
        cluster.ensemble(service.as_str()).filter(|ensemble| !ensemble.rights.is_empty())?;
        let first = &cluster.with_role(role.name.as_str()).next()?.name;
        let mut staying =
            left.iter().filter(|host| host.units.iter().any(|unit| unit.role == role.name)).peekable();
        let is_needed = staying.peek().is_some() && staying.all(|host| host.host != *first);
        // An unreachable first host may have done its part long ago, but not if the service itself is new.
        let members = Vec::from_iter(input.hosts.iter().filter(|subject| subject.host.has(service.as_str())));
        let is_pending = match input.subject(first) {
            Some(subject) => !is_installed(subject, &role.name),
            None => !members.is_empty() && members.iter().all(|member| member.facts.receipt.is_none()),
        };
        let has_started = input.hosts.iter().any(|subject| is_installed(subject, &role.name));
        (is_needed && is_pending && !has_started).then(|| {
            problem(
                format!(
                    "{} cannot start without {first}, which creates its shared settings in {service}",
                    role.name
                ),
                format!(
                    "Include {first} in the run, or list another of its hosts first in the inventory. {go_on}"
                ),
            )
        })
    })
}

fn problem(seen: impl Into<String>, remedy: impl Into<String>) -> Problem {
    Problem { host: None, level: Level::Failed, seen: seen.into(), remedy: remedy.into() }
}
