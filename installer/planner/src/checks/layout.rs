//! Refuses the takeover of daemons that run in an unknown way.

use super::{Input, Problem, Subject, at};
use crate::takeover::{has_secrets, layout};
use facts::finding::Level;
use facts::running::Program;

pub(super) const LAYOUT: &str = "layout";

const CREDENTIALS: &str = "/etc/mesos/credentials";

pub(super) fn unknown(input: &Input<'_>) -> Vec<Problem> {
    // A container may be a second instance, so it counts only if the role's own unit does not run.
    let programs = |Subject { host, facts, .. }: &Subject<'_>| {
        let is_found = |program: &Program| {
            facts.running.services.contains_key(program)
                || facts.running.strays.contains_key(program)
                || !program.unit().parse().is_ok_and(|it| facts.is_running(&it))
        };
        // Even an agent that stays the site's is drained and restarted through its unit.
        let is_used = |program: &Program| match program {
            Program::MesosAgent => host.runs(program.role()),
            _ => host.has(program.role()),
        };
        Vec::from_iter(Program::ALL.into_iter().filter(is_used).filter(is_found))
    };
    let hosts = Vec::from_iter(input.hosts.iter().map(|subject| {
        layout::Candidate {
            name: &subject.host.name,
            running: &subject.facts.running,
            programs: programs(subject),
            has_our_credentials: at(&subject.desired.files, CREDENTIALS)
                .zip(at(&subject.facts.files, CREDENTIALS))
                .is_some_and(|(planned, now)| now.digest == Some(planned.digest())),
        }
    }));
    let refusal = layout::refusal(&hosts, input.hosts.iter().any(|subject| has_secrets(subject.desired)));
    Vec::from_iter(refusal.map(|why| Problem {
        host: None,
        level: Level::Failed,
        seen: why.message,
        remedy: format!("{} See {}.", why.help.unwrap_or_default(), why.page.unwrap_or_default()),
    }))
}
