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
    problems
}

fn problem(seen: impl Into<String>, remedy: impl Into<String>) -> Problem {
    Problem { host: None, level: Level::Failed, seen: seen.into(), remedy: remedy.into() }
}
