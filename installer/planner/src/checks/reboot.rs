//! The checks before hosts are rebooted.

use super::{Input, Problem, Subject};
use crate::plan::reboot::{installed, is_indispensable, outages};
use config::desired::ManagedUnit;
use config::resolve::{ClusterHost, majority};
use facts::finding::{Finding, Level};
use model::diagnostic::{commas, few};

/// The reasons to refuse the planned reboots, and warnings about the outages that they cause. `own_boot` is the boot ID
/// of the machine that the tool runs on.
pub fn before_reboots(input: &Input<'_>, own_boot: Option<&str>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for subject in input.hosts.iter().filter(|subject| subject.plan.is_ok_and(|plan| plan.changes() > 0)) {
        let Subject { desired, facts, host, .. } = subject;
        let lost = installed(desired, facts).filter_map(|unit| lost_quorum(input, subject, unit));
        findings.extend(lost.map(|problem| problem.finding("quorum")));
        findings.extend(unapplied(subject).map(|problem| problem.finding("applied")));
        if own_boot == Some(facts.boot_id.as_str()) {
            let remedy = format!("Run the tool on another machine, or pass `--limit '!{}'`.", host.name);
            findings.push(
                subject
                    .problem(
                        Level::Failed,
                        "the tool is running on this host, and the reboot would kill it",
                        remedy,
                    )
                    .finding("own-host"),
            );
        }
        let outages = outages(input.cluster, desired, facts).into_iter();
        findings
            .extend(outages.map(|outage| Finding::new("outage", Some(&host.name), Level::Warned, outage)));
    }
    findings
}

/// Reports a problem if `unit` is a member of an ensemble, and rebooting its host would leave the other members without
/// a majority.
fn lost_quorum(input: &Input<'_>, subject: &Subject<'_>, unit: &ManagedUnit) -> Option<Problem> {
    if !unit.quorum || is_indispensable(input.cluster, unit) {
        return None;
    }
    let serves = |host: &&ClusterHost| {
        input
            .subject(&host.name)
            .is_some_and(|member| member.plan.is_ok_and(|plan| !plan.unhealthy.contains(&unit.name)))
    };
    let members = || input.cluster.with_role(unit.role.as_str());
    let (serving, absent): (Vec<_>, Vec<_>) =
        members().filter(|host| host.name != subject.host.name).partition(serves);
    (serving.len() < majority(members().count())).then(|| {
        let absent = few(absent.iter().map(|host| &host.name));
        subject.problem(
            Level::Failed,
            format!(
                "{} would have no quorum while this host reboots, because the service is already \
                 unhealthy or unreachable on {absent}",
                unit.role
            ),
            "Repair those members first: `status` shows the cause, and `apply` starts stopped services. \
             To reboot only a single unhealthy member, pass `--limit`.",
        )
    })
}

/// Reports a host that needs an `apply` before it reboots. There are two reasons: its services are not enabled at boot,
/// or it still runs an ensemble member or agent that the inventory no longer assigns to it.
fn unapplied(subject: &Subject<'_>) -> Option<Problem> {
    let Subject { desired, facts, .. } = subject;
    let is_disabled = |unit: &&ManagedUnit| facts.units.get(&unit.name).is_some_and(|now| !now.is_enabled());
    let disabled = commas(installed(desired, facts).filter(is_disabled).map(|unit| &unit.name));
    let left = commas(desired.left.iter().map(|unit| &unit.name).filter(|unit| facts.is_running(unit)));
    let seen = match (disabled.is_empty(), left.is_empty()) {
        (false, _) => format!("{disabled} would not start at boot"),
        (true, false) => format!("the host still runs {left}, which the inventory no longer assigns to it"),
        (true, true) => return None,
    };
    Some(subject.problem(Level::Failed, seen, "Run `apply` first."))
}
