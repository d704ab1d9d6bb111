//! Checks that restarting a quorum member is safe when other members are not part of the run, for example with
//! `--limit`.

use super::{Input, Problem, Subject};
use crate::plan::restarts;
use config::desired::ManagedUnit;
use config::resolve::{ClusterHost, majority};
use facts::{Answer, Question};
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
