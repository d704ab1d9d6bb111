//! Collects the recent ends of tasks with their causes: from the agents, the master and Marathon's journal.

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hosts::Hosts;
use crate::view::{App, View, app_of};
use config::resolve::{Cluster, ClusterHost};
use facts::checkpoints::{Cause, Checkpoints};
use facts::{Answer, Question};
use model::diagnostic::Explanation;

/// How many ends are listed.
const MOST: usize = 10;

/// How Marathon logs that it kills a task for its health checks (HealthCheckActor.scala of 1.1.5). To Mesos, that is a
/// kill like any other.
const KILL: &str = "Send kill request for task [";

/// The longest time between two records of one end. A task with volumes has the same ID at each launch.
const SAME_END: SignedDuration = SignedDuration::from_mins(2);

/// The end of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct End {
    /// The application's ID.
    pub app: String,
    /// The task's ID.
    pub task: String,
    /// The agent, if it is known.
    pub host: Option<String>,
    /// When it ended, if that is known.
    #[schemars(with = "Option<String>")]
    pub time: Option<Timestamp>,
    /// The type of the cause.
    pub cause: EndCause,
    /// The cause in words.
    pub text: String,
}

/// Why a task has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EndCause {
    /// It failed a health check.
    Unhealthy,
    /// It exceeded its memory limit.
    OutOfMemory,
    /// It exited or crashed.
    Exited,
    /// Marathon stopped it, as in a deployment.
    Stopped,
    /// Its agent was lost.
    AgentLost,
    /// There is no evidence.
    Unknown,
}

/// Returns the latest ends of the tasks of the app or group `id`, oldest first. Also returns the errors of the agents that
/// could not be queried.
pub fn find(
    hosts: &mut dyn Hosts,
    cluster: &Cluster,
    view: &View,
    (id, agents): (&str, &[&ClusterHost]),
) -> (Vec<End>, Vec<Explanation>) {
    let prefix =
        id.trim_start_matches('/').replace('/', "_") + if view.app(id).is_some() { "." } else { "_" };
    let asked =
        Vec::from_iter(agents.iter().map(|agent| (&agent.name, vec![Checkpoints::ended(&prefix, MOST)])));
    let (mut ends, mut errors) = (Vec::new(), Vec::new());
    for (agent, answers) in agents.iter().zip(hosts.ask_all(&asked)) {
        let parse = |answers: Vec<Answer>| {
            Checkpoints::parse(answers.first().unwrap_or(&Answer::Nothing))
                .map_err(|why| why.prefixed(format!("{}: ", agent.name)))
        };
        for task in answers.and_then(parse).map_err(|why| errors.push(why)).unwrap_or_default().tasks {
            let end = |app| {
                End::new(app, &task.id, Some(agent.agent_name.clone()), task.ended, task.cause.as_ref())
            };
            ends.extend(app_of(&task.id).and_then(|id| view.app(&id)).map(end));
        }
    }
    add_those_of_master(view, &mut ends);
    ends.retain(|end| end.task.starts_with(&prefix));
    ends.sort_by_key(|end| end.time);
    ends.drain(..ends.len().saturating_sub(MOST));
    mark_unhealthy(hosts, cluster, view, &mut ends);
    (ends, errors)
}

impl End {
    fn new(
        app: &App,
        task: &str,
        host: Option<String>,
        time: Option<Timestamp>,
        cause: Option<&Cause>,
    ) -> Self {
        let unknown = Cause::Other(String::new());
        let cause = cause.unwrap_or(&unknown);
        let is_current =
            time.is_some_and(|time| app.config_version().parse().is_ok_and(|defined| time >= defined));
        let (kind, text) = match cause {
            Cause::Unhealthy => (EndCause::Unhealthy, cause.to_string()),
            Cause::OutOfMemory if is_current => {
                (EndCause::OutOfMemory, format!("{cause}: `mem` is {} MiB", app.mem))
            }
            Cause::OutOfMemory => (EndCause::OutOfMemory, format!("{cause}, with an earlier definition")),
            Cause::Stopped => (EndCause::Stopped, "stopped by Marathon".to_owned()),
            _ if cause.is_crash() || *cause == Cause::Finished => (EndCause::Exited, cause.to_string()),
            _ => (EndCause::Unknown, cause.to_string()),
        };
        Self { app: app.id.clone(), task: task.to_owned(), host, time, cause: kind, text }
    }

    fn is(&self, task: &str, time: Timestamp) -> bool {
        self.task == task && self.time.is_none_or(|own| own.duration_since(time).abs() < SAME_END)
    }
}

/// Only the master knows of a lost agent, and of the tasks on one that does not respond.
fn add_those_of_master(view: &View, ends: &mut Vec<End>) {
    for ended in view.master.iter().flat_map(|master| &master.ended) {
        let Some(app) = app_of(&ended.id).and_then(|id| view.app(&id)) else { continue };
        let known = ends.iter().position(|end| end.is(&ended.id, ended.time));
        let is_lost = ended.state == "TASK_LOST" && ended.has_run;
        if known.is_some_and(|place| !is_lost && ends[place].time.is_some()) {
            continue;
        }
        let cause = match ended.state.as_str() {
            _ if ended.is_unhealthy => Some(Cause::Unhealthy),
            "TASK_FINISHED" => Some(Cause::Finished),
            "TASK_KILLED" => Some(Cause::Stopped),
            _ => None,
        };
        let failure = app.last_task_failure.as_ref().filter(|last| last.task_id.as_ref() == Some(&ended.id));
        let host = ended.host.clone().or_else(|| failure?.host.clone());
        let cause = cause.or_else(|| Some(Cause::of_message(&failure?.message)));
        let own = || End::new(app, &ended.id, host, None, cause.as_ref());
        let mut end = End { time: Some(ended.time), ..known.map_or_else(own, |place| ends.remove(place)) };
        if is_lost {
            (end.cause, end.text) = (EndCause::AgentLost, "lost with its agent".to_owned());
        }
        ends.push(end);
    }
}

fn mark_unhealthy(hosts: &mut dyn Hosts, cluster: &Cluster, view: &View, ends: &mut [End]) {
    let may_be_unhealthy = |end: &&mut End| {
        matches!(end.cause, EndCause::Stopped | EndCause::Exited)
            && view.app(&end.app).is_some_and(App::has_health_checks)
    };
    let suspects = Vec::from_iter(ends.iter_mut().filter(may_be_unhealthy));
    let Some(since) = suspects.iter().filter_map(|end| end.time).min() else { return };
    let since = since.as_second() - SAME_END.as_secs();
    let script = format!(
        "timeout 15 journalctl -q -r -o json -u marathon.service --since @{since} | grep -F -m 1000 '{KILL}'"
    );
    let asked = Vec::from_iter(
        cluster.running("marathon").map(|host| (&host.name, vec![Question::Script(script.clone())])),
    );
    let texts = Vec::from_iter(
        hosts.ask_all(&asked).into_iter().flatten().flatten().filter_map(|answer| answer.text()),
    );
    let kills = Vec::from_iter(texts.iter().flat_map(|text| text.lines()).filter_map(kill));
    for end in suspects.into_iter().filter(|end| kills.iter().any(|(task, time)| end.is(task, *time))) {
        (end.cause, end.text) = (EndCause::Unhealthy, Cause::Unhealthy.to_string());
    }
}

/// The task and the time of an entry in Marathon's journal.
fn kill(line: &str) -> Option<(String, Timestamp)> {
    #[derive(Deserialize)]
    struct Entry {
        #[serde(rename = "MESSAGE")]
        message: String,
        #[serde(rename = "__REALTIME_TIMESTAMP")]
        microseconds: String,
    }
    let entry: Entry = facts::json_as(line)?;
    let task = entry.message.split_once(KILL)?.1.split_once(']')?.0;
    Some((task.to_owned(), Timestamp::from_microsecond(entry.microseconds.parse().ok()?).ok()?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::view::Master;
    use crate::view::tests::{http, typed};

    #[test]
    fn the_master_adds_what_no_agent_has_recorded() {
        let task = |(id, state): (&str, &str)| json!({"id": id, "state": state, "statuses": [{"state": "TASK_RUNNING"}, {"timestamp": 100}]});
        let tasks = [
            ("web.oom", "TASK_FAILED"),
            ("web.lost", "TASK_LOST"),
            ("web.away", "TASK_FAILED"),
            ("db.1", "TASK_LOST"),
        ];
        let state = json!({"elected_time": 1, "frameworks": [{"completed_tasks": tasks.map(task)}]});
        let app: App = typed(json!({"id": "/web", "mem": 48, "version": "1970-01-01T00:00:01Z"}));
        let on_agent = |id, time, cause| End::new(&app, id, Some("a".to_owned()), time, cause);
        let mut ends = vec![
            on_agent("web.oom", Timestamp::from_second(99).ok(), Some(&Cause::OutOfMemory)),
            on_agent("web.lost", None, None),
        ];
        let view = View { apps: vec![app], master: Master::elected([&http(&state)]).ok(), ..View::default() };
        add_those_of_master(&view, &mut ends);
        assert_eq!(
            Vec::from_iter(ends.iter().map(|end| format!("{} {:?}: {}", end.task, end.host, end.text))),
            [
                "web.oom Some(\"a\"): out of memory: `mem` is 48 MiB",
                "web.lost Some(\"a\"): lost with its agent",
                "web.away None: the cause is unknown"
            ]
        );
    }

    #[test]
    fn marathons_journal_names_the_tasks_that_it_kills() {
        let message = "[2030-01-01 00:00:00,000] WARN Send kill request for task [web.1] on host a to driver";
        let line = json!({"MESSAGE": message, "__REALTIME_TIMESTAMP": "5000000"}).to_string();
        assert_eq!(kill(&line), Some(("web.1".to_owned(), Timestamp::from_second(5).unwrap())));
    }
}
