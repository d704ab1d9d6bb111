//! Checks that restarts are safe when ensemble members are not part of the run, for example with `--limit`.

use super::{Input, Problem, Subject};
use crate::plan::restarts;
use config::desired::ManagedUnit;
use config::resolve::{ClusterHost, Member, majority};
use facts::finding::Level;
use facts::{Answer, Question};
use model::RoleName;
use model::diagnostic::few;

pub(super) fn spare_members(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, asked) in input.asked() {
        for unit in restarted(subject) {
            let members = || input.cluster.with_role(unit.role.as_str());
            // If the run includes all members of this ensemble, the order of the rolling restart already preserves the
            // quorum.
            if !members().any(|host| input.leaves_out(host.name.as_str())) {
                continue;
            }
            let serves = |host: &ClusterHost| match input.subject(&host.name) {
                Some(member) => member.plan.is_ok_and(|plan| !plan.unhealthy.contains(&unit.name)),
                None => connects(asked, host, unit),
            };
            let absent: Vec<&str> =
                members().filter(|host| !serves(host)).map(|host| host.name.as_str()).collect();
            let count = members().count();
            // Report a problem only if the serving members are exactly a majority, so that one restart would break the
            // quorum. If fewer are serving, the quorum is already lost.
            if !absent.is_empty() && count - absent.len() == majority(count) {
                let (unit, absent) = (&unit.name, few(&absent));
                let seen = format!(
                    "restarting {unit} on this host would break the quorum, because the service is \
                     already unavailable on {absent}"
                );
                problems.push(
                    subject.exclude(seen, "Repair the unavailable members first, or run without `--limit`."),
                );
            }
        }
    }
    problems
}

/// Excludes a host whose running service would be restarted to use a service that does not run yet, and refuses to
/// stop one that hosts outside the run use.
pub(super) fn needed_services(input: &Input<'_>) -> Vec<Problem> {
    let of_host = |(subject, asked): (&Subject<'_>, &[(Question, Answer)])| {
        let plan = subject.plan.ok()?;
        let is_restarted = |unit: &&ManagedUnit| plan.restarts().any(|name| *name == unit.name);
        subject.desired.units.iter().filter(is_restarted).find_map(|unit| {
            let (role, absent) = match subject.facts.awaits_takeover(&unit.name) {
                false => absent_optional_need(input, asked, unit)?,
                true => {
                    unit.needs.iter().find_map(|role| Some((role, absent_members(input, asked, role)?)))?
                }
            };
            let seen = format!("{} needs {role}, which does not respond on {absent}", unit.name);
            let help = format!("Add `@{role}` to `--limit`. The run then applies all roles of those hosts.");
            Some(subject.exclude(seen, help))
        })
    };
    let stopped = input.hosts.iter().filter_map(|subject| stopped_optional_need(input, subject));
    input.asked().filter_map(of_host).chain(stopped).collect()
}

/// When the last hosts lose an optional dependency, its users outside the run are still configured for it.
fn stopped_optional_need(input: &Input<'_>, subject: &Subject<'_>) -> Option<Problem> {
    let installed = &subject.facts.receipt.as_ref()?.roles;
    let mut removed = input.cluster.roles.unused_needs.iter().filter(|(_, role)| installed.contains(role));
    removed.find_map(|(user, role)| {
        let hosts = input.cluster.with_role(user.as_str()).map(|host| host.name.as_str());
        let left_out = Vec::from_iter(hosts.filter(|host| input.leaves_out(host)));
        (!left_out.is_empty()).then(|| {
            let seen = format!("{role} would stop, but {user} may still use it on {}", few(left_out));
            subject.problem(Level::Failed, seen, format!("Add `@{user}` to `--limit`."))
        })
    })
}

/// An installed unit gains an optional dependency when other hosts get that role. Returns such a role and its hosts, if
/// all of them are outside the run and accept no connection.
fn absent_optional_need<'a>(
    input: &Input<'a>,
    asked: &[(Question, Answer)],
    unit: &ManagedUnit,
) -> Option<(&'a RoleName, String)> {
    let cluster = input.cluster;
    let needs = cluster.roles.get(unit.role.as_str())?.needs.iter().filter(|need| need.optional);
    needs.map(|need| &need.role.value).find_map(|role| {
        let is_absent = |host: &ClusterHost| {
            let ports = cluster.ports_of(host).filter(|(_, owner, _)| owner.name == *role);
            let mut ports = ports.filter_map(|(ports, ..)| ports.only());
            input.leaves_out(host.name.as_str()) && ports.any(|port| has_failed(asked, &host.address, port))
        };
        let hosts = || cluster.with_role(role.as_str());
        (cluster.has(role.as_str()) && hosts().all(is_absent))
            .then(|| (role, few(hosts().map(|host| &host.name))))
    })
}

fn has_failed(asked: &[(Question, Answer)], address: &impl ToString, port: u16) -> bool {
    let probe = Question::Connect { address: address.to_string(), port };
    asked.iter().any(|(question, answer)| *question == probe && matches!(answer, Answer::Failed { .. }))
}

/// Lists the members outside the run that accept no connection, if the others are no majority.
fn absent_members(input: &Input<'_>, asked: &[(Question, Answer)], role: &RoleName) -> Option<String> {
    let members = &input.cluster.ensemble(role.as_str()).filter(|ensemble| !ensemble.external)?.members;
    let is_absent = |member: &&Member| {
        has_failed(asked, &member.address, member.port) && input.leaves_out(member.name.as_str())
    };
    let absent: Vec<&str> = members.iter().filter(is_absent).map(|member| member.name.as_str()).collect();
    // Masters that the site manages are no members.
    (!absent.is_empty() && members.len() - absent.len() < majority(members.len())).then(|| few(absent))
}

/// The host's units that are members of an ensemble, are currently healthy, and will be restarted by the host's plan.
fn restarted<'a>(subject: &Subject<'a>) -> impl Iterator<Item = &'a ManagedUnit> {
    let plan = subject.plan.ok();
    let is_restarted = move |unit: &&ManagedUnit| {
        plan.is_some_and(|plan| {
            !plan.unhealthy.contains(&unit.name) && plan.steps.iter().any(|step| restarts(step, &unit.name))
        })
    };
    subject.desired.units.iter().filter(|unit| unit.quorum).filter(is_restarted)
}

/// Whether the responses in `asked` show a successful test connection to `unit` on `host`.
fn connects(asked: &[(Question, Answer)], host: &ClusterHost, unit: &ManagedUnit) -> bool {
    let address = host.address.to_string();
    let is_it = |question: &Question| match question {
        Question::Connect { address: at, port } => {
            *at == address && unit.health.iter().any(|check| check.port == *port)
        }
        _ => false,
    };
    asked.iter().any(|(question, answer)| is_it(question) && matches!(answer, Answer::Bytes(_)))
}
