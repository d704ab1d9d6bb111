//! Finds the tasks that a plan kills and that no drain replaces: those of other frameworks than Marathon, and those
//! without checkpointing (`Master::exited` in src/master/master.cpp of 0.28.2).
//!
//! The agent itself is queried, because `--limit` may exclude the masters.

use serde::Deserialize;

use super::{Subject, strict_level};
use crate::plan::{Interruption, unhealthy};
use config::desired::{HealthCheck, Probe};
use config::resolve::Cluster;
use config::roles::service_of;
use facts::finding::Finding;
use facts::{Answer, Question};
use model::diagnostic::{few, quantity};

/// The name for `--skip-check`.
pub const CHECK: &str = "other-frameworks";

/// An agent's `/state` (src/slave/http.cpp of 0.28.2).
#[derive(Deserialize)]
struct State {
    #[serde(default)]
    frameworks: Vec<Framework>,
}

#[derive(Deserialize)]
struct Framework {
    name: String,
    checkpoint: bool,
    executors: Vec<Executor>,
}

#[derive(Deserialize)]
struct Executor {
    id: String,
    tasks: Vec<Task>,
    queued_tasks: Vec<Task>,
}

#[derive(Deserialize)]
struct Task {
    id: String,
}

fn interruption(cluster: &Cluster, subject: &Subject<'_>) -> Option<Interruption> {
    Interruption::of(subject.plan.ok()?, cluster, subject.desired, subject.facts)
}

/// The query for the agent's tasks; `None` if the host's plan affects none.
pub fn question(cluster: &Cluster, subject: &Subject<'_>) -> Option<Question> {
    interruption(cluster, subject)?;
    let agent = subject.desired.unit_with_tasks().filter(|unit| service_of(&unit.role) == "mesos-agent")?;
    let mut request: HealthCheck = agent.health.first()?.clone();
    let (Probe::Http { path, .. } | Probe::Https { path, .. }) = &mut request.probe else { return None };
    "/state".clone_into(path);
    Some(Question::of_health(&request))
}

/// Lists the tasks that the plan kills, given the response to [`question`].
pub fn findings(cluster: &Cluster, subject: &Subject<'_>, answer: &Answer, is_strict: bool) -> Vec<Finding> {
    let Some(interruption) = interruption(cluster, subject) else { return Vec::new() };
    let finding = |refuses: bool, seen: String, fix: &str| {
        let consent = if refuses { " To continue anyway, pass `--skip-check other-frameworks`." } else { "" };
        subject.problem(strict_level(refuses), seen, format!("{fix}{consent}")).finding(CHECK)
    };
    let Some(State { frameworks }) = answer.body().ok().and_then(|body| facts::json_as(&body)) else {
        // The run may be what repairs or removes an unhealthy agent.
        let is_healthy =
            unhealthy(subject.desired, subject.facts).is_empty() && subject.host.runs("mesos-agent");
        let seen = "the agent does not list its tasks, so the run may kill those of other frameworks";
        let fix = "Check that the agent serves `/state`.";
        return Vec::from_iter(is_strict.then(|| finding(is_healthy, seen.to_owned(), fix)));
    };
    let marathon =
        cluster.running("marathon").find_map(|host| host.vars.get("marathon_framework_name")?.as_str());
    let of_framework = |Framework { name, checkpoint, executors }: &Framework| {
        let is_other = Some(name.as_str()) != marathon;
        let killed = executors.iter().filter(|executor| interruption.kills(&executor.id, *checkpoint));
        let tasks = killed.flat_map(|executor| executor.tasks.iter().chain(&executor.queued_tasks));
        let ids: Vec<String> = tasks.map(|task| format!("{:.100}", task.id)).collect();
        // The plan's steps already list Marathon's checkpointed tasks.
        (!ids.is_empty() && (is_other || !checkpoint)).then(|| {
            let (count, cause) =
                (quantity(ids.len(), "task"), if *checkpoint { "" } else { " (no checkpointing)" });
            let seen = format!("the run kills {count} of the framework `{name:.100}`{cause}: {}", few(&ids));
            finding(
                is_strict && is_other,
                seen,
                "To let them finish first, exclude this host with `--limit`.",
            )
        })
    };
    frameworks.iter().filter_map(of_framework).take(super::MOST).collect()
}
