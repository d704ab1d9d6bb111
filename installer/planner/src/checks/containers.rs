//! Finds the containers that a restart of Docker must not stop.

use super::{Input, Problem, Subject};
use crate::plan::containers::{Cause, Fate, cause, fates, served_by};
use crate::plan::stranded;
use config::inventory::Drain;
use config::resolve::Member;
use facts::running::Program;
use model::diagnostic::few;

const CONSENT: &str = "pass `--skip-check containers`";

pub(super) fn containers(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let Ok(plan) = subject.plan else { continue };
        if !matches!(cause(plan, subject.facts), Some((_, Cause::Restart))) {
            continue;
        }
        problems.extend(unknown(subject));
        let tasks = stranded(plan, subject.desired, subject.facts);
        if !tasks.is_empty() && input.cluster.rollout.drain != Drain::Never {
            problems.push(subject.exclude(
                format!("Docker's restart would kill tasks that cannot be moved, since their agent is stopped: {}", few(tasks)),
                "Start the agent, and run the command again. To kill the tasks, pass `--no-drain`.",
            ));
        }
        for (container, fate) in fates(plan, subject.desired, subject.facts) {
            let name = &container.name;
            if fate == Fate::Deleted {
                problems.push(subject.exclude(
                    format!("Docker's restart would delete the container {name}, which has `--rm` and no unit that restarts it"),
                    format!("Let it finish, or run it without `--rm` or from a unit with `Requires=docker.service`. To lose it, {CONSENT}."),
                ));
            }
            let server = served_by(container, input.cluster, subject.desired, subject.facts);
            if let Some((role, Member { address, port, .. })) = server.filter(|_| fate != Fate::Survives) {
                let then = if fate == Fate::Returns { ": it returns directly after Docker" } else { "" };
                problems.push(subject.exclude(
                    format!("Docker's restart would stop the container {name}, which serves {address}:{port} of `[external.{role}]`"),
                    format!("Move that server to another host. To accept its outage, {CONSENT}{then}."),
                ));
            }
        }
    }
    problems
}

/// A restart may be what repairs a Docker that the tool manages already.
fn unknown(subject: &Subject<'_>) -> Option<Problem> {
    let why = subject.facts.workload.as_deref()?.as_ref().err()?;
    let seen = format!("cannot list the containers that Docker's restart would stop: {}", why.message);
    Some(match subject.facts.awaits_takeover(&Program::Docker.unit().parse().ok()?) {
        true => subject
            .exclude(seen, format!("Check `docker ps` on the host. To restart Docker anyway, {CONSENT}.")),
        false => subject.warn(seen, "After the run, check `docker ps -a` on the host."),
    })
}
