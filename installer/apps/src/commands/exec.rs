//! `apps exec` and `apps run`. Marathon never sees their command, so nothing can start it a second time.

use std::time::Duration;

use serde_json::{Value, json};
use transport::Streams;

use super::logs::{select, show_failing_tasks};
use super::outcome::{AppOutcome, CommandError, Outcome};
use super::session::Session;
use super::versions::deployed;
use crate::Definitions;
use crate::definition::items;
use crate::event::Event;
use crate::hosts::Hosts;
use crate::inspect::programs;
use crate::marathon::api::{AppState, Call};
use crate::view::{App, Task, is_plain};
use model::HostName;
use model::diagnostic::Explanation;

const SHELL: [&str; 3] = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];

/// The command of the task that `apps run` launches.
const SLEEP: &str = "trap exit TERM; while :; do sleep 3600 & wait; done";

/// The pause between two polls for that task to start.
const POLL: Duration = Duration::from_millis(300);

/// How often the connection to Marathon's host is used while a command is running. If sshd closed it as idle, the host
/// would remove the task of `apps run`.
const KEEP_ALIVE: Duration = Duration::from_secs(30);

/// The keys that tie an app to its traffic, its data or its deployments.
const OMITTED: [&str; 8] = [
    "args",
    "dependencies",
    "healthChecks",
    "labels",
    "readinessChecks",
    "requirePorts",
    "residency",
    "upgradeStrategy",
];

/// A command that is about to run in a task.
pub struct Place<'s, 'a> {
    session: &'s mut Session<'a>,
    host: &'a HostName,
    task: String,
}

/// The operator's end of a command.
pub struct Attachment<'a> {
    /// Empty for a shell.
    pub command: &'a [String],
    pub streams: Streams<'a>,
    /// The rows, columns and type of the operator's terminal, if the command is to have one.
    pub terminal: Option<(u16, u16, String)>,
}

impl Place<'_, '_> {
    /// Runs the command, and returns its exit status.
    pub fn attach(
        self,
        Attachment { command, streams, terminal }: Attachment<'_>,
    ) -> Result<i32, Explanation> {
        let terminal =
            terminal.map(|(rows, columns, name)| format!("{rows} {columns} {name}")).unwrap_or_default();
        let program = programs::command(include_str!("../inspect/exec.py"), [self.task, terminal]);
        let program = if command.is_empty() { program.args(SHELL) } else { program.args(command) };
        let Session { hosts, marathon, .. } = self.session;
        let mut next = hosts.elapsed() + KEEP_ALIVE;
        let mut is_wanted = |hosts: &mut dyn Hosts| {
            if hosts.elapsed() >= next {
                marathon.ping(hosts);
                next = hosts.elapsed() + KEEP_ALIVE;
            }
            !hosts.is_cancelled()
        };
        let status = hosts.attach((self.host, &program), streams, &mut is_wanted);
        status
            .map_err(|why| why.with_help("The command is not repeated, and may have done part of its work."))
    }
}

/// Calls `attach` with one of an app's running tasks. There is an outcome only after a failure.
pub fn exec(
    session: &mut Session<'_>,
    id: &str,
    part: Option<&str>,
    attach: impl FnOnce(Place<'_, '_>) -> Result<(), Explanation>,
) -> Result<Option<Outcome>, CommandError> {
    let app = match deployed(session, id) {
        Ok(app) => App::read(&app).unwrap_or_default(),
        Err(outcome) => return Ok(Some(*outcome)),
    };
    let mut running = Vec::from_iter(app.live_tasks().filter(|task| task.is_running()));
    running.sort_by_key(|task| (!app.is_serving(task), &task.id));
    // Replicas with volumes differ, so the choice cannot be arbitrary.
    if let Some(part) =
        part.or((running.len() > 1 && app.has_volumes()).then_some("")).filter(|_| !running.is_empty())
    {
        let selected =
            select(running.iter().map(|task| task.id.as_str()), id, part).map_err(|why| match part {
                "" => CommandError::Usage(why.with_message(format!(
                    "{id} has several tasks with volumes, so `--task` must select one"
                ))),
                _ => CommandError::Usage(why),
            })?;
        running.retain(|task| task.id == selected);
    }
    let Some(task) = running.first() else {
        let why = session.with_cause(id, "the app has no running task");
        return Ok(Some(Outcome::failed(
            id,
            Explanation::new(why, "`apps run` runs a command in a new one."),
        )));
    };
    session.announce(&[id]);
    Ok(enter(session, task, attach).err().map(|why| Outcome::failed(id, why)))
}

fn enter(
    session: &mut Session<'_>,
    task: &Task,
    attach: impl FnOnce(Place<'_, '_>) -> Result<(), Explanation>,
) -> Result<(), Explanation> {
    if !is_plain(&task.id) || task.id.contains('/') {
        return Err("Marathon's response has an invalid task ID".into());
    }
    attach(Place { host: session.host(&task.host)?, task: task.id.clone(), session })
}

/// Calls `attach` with the task of a temporary copy of an app, whose name includes that of this `run`.
pub fn run(
    session: &mut Session<'_>,
    id: &str,
    (run, timeout): (&str, Duration),
    attach: impl FnOnce(Place<'_, '_>) -> Result<(), Explanation>,
) -> Result<Option<Outcome>, CommandError> {
    let original = match deployed(session, id) {
        Ok(app) => Definitions::of_marathon(id, app).map_err(CommandError::Refused)?,
        Err(outcome) => return Ok(Some(*outcome)),
    };
    if original.has_volume() {
        session.hosts.report(Event::Warning(format!(
            "the new task has none of the persistent volumes of {id}; to use them, run `apps exec`"
        )));
    }
    let copy = &format!("/run-{}", run.to_lowercase());
    session.marathon.defer(session.hosts, &Call::remove(copy)).map_err(CommandError::Unavailable)?;
    session.announce(&[id]);
    let result = start(session, copy, &sleeping(copy, original.json()), timeout)
        .and_then(|task| enter(session, &task, attach));
    if let Err(error) = session.marathon.call(session.hosts, &Call::remove(copy))
        && !error.is_not_found()
    {
        session.hosts.report(Event::Warning(format!(
            "cannot remove {copy}: {error}; if `apps list` still shows it, use `apps remove`"
        )));
    }
    Ok(result.err().map(|why| Outcome::failed(id, why)))
}

fn start(
    session: &mut Session<'_>,
    id: &str,
    definition: &Value,
    timeout: Duration,
) -> Result<Task, Explanation> {
    let until = session.hosts.elapsed() + timeout;
    session.marathon.call(session.hosts, &Call::put(id, definition, true))?;
    loop {
        let app = match session.marathon.app(session.hosts, id, POLL) {
            Err(error) if error.is_not_found() => App::default(),
            app => app?,
        };
        if let Some(task) = app.live_tasks().find(|task| task.is_running()) {
            return Ok(task.clone());
        }
        session.stop_if_cancelled()?;
        if app.own_failure().is_some() || session.hosts.elapsed() >= until {
            show_failing_tasks(
                session,
                &[Outcome { state: Some(AppState::from(&app)), ..Outcome::new(AppOutcome::Waiting, id, "") }],
            );
            let why = session.with_cause(id, "the command has not run, because its task did not start");
            return Err(Explanation::new(
                why,
                "The task needs the app's `cpus` and `mem` on an agent, and an image with `sh` and `sleep`.",
            ));
        }
        if session.is_reminder_due() {
            let line = session.with_cause(id, "waiting for the task to start");
            session.progress(line);
        }
    }
}

/// One task that only sleeps, with the app's image, environment, user, resources and networks.
fn sleeping(id: &str, app: &Value) -> Value {
    let mut copy = app.as_object().cloned().unwrap_or_default();
    copy.retain(|key, value| {
        !value.is_null() && key != "portDefinitions" && !OMITTED.contains(&key.as_str())
    });
    let mut copy = Value::Object(copy);
    for (key, value) in
        [("id", json!(id)), ("cmd", json!(SLEEP)), ("instances", json!(1)), ("ports", json!([]))]
    {
        copy[key] = value;
    }
    let volumes = items(&app["container"]["volumes"]);
    let is_data = |volume: &Value| !volume["persistent"].is_null() || !volume["external"].is_null();
    let mounts_data =
        |mount: &Value| volumes.iter().any(|it| is_data(it) && it["containerPath"] == mount["hostPath"]);
    let mut retain = |path: &str, keeps: &dyn Fn(&Value) -> bool| {
        copy.pointer_mut(path).and_then(Value::as_array_mut).into_iter().for_each(|list| list.retain(keeps));
    };
    retain("/container/volumes", &|volume| !is_data(volume) && !mounts_data(volume));
    retain("/container/docker/parameters", &|it| {
        !["ip", "ip6", "name", "publish", "restart"].iter().any(|key| it["key"] == *key)
    });
    retain("/container/docker/portMappings", &|_| false);
    retain("/ipAddress/discovery/ports", &|_| false);
    copy
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_gets_neither_the_traffic_nor_the_data_of_its_app() {
        let (logs, network) =
            (json!({"containerPath": "/logs", "hostPath": "/var/log"}), json!({"key": "net", "value": "db"}));
        let app = json!({"id": "/db", "args": ["postgres"], "instances": 3, "env": {"A": "b"}, "user": "u", "mem": 64,
            "labels": {"HAPROXY_GROUP": "external"}, "healthChecks": [{}], "portDefinitions": [{"port": 80}], "residency": {},
            "container": {
                "docker": {"image": "i", "portMappings": [{"hostPort": 80}], "parameters": [network, {"key": "ip", "value": "1"}]},
                "volumes": [{"containerPath": "data", "persistent": {}}, {"containerPath": "/data", "hostPath": "data"}, logs]}});
        let expected = json!({"id": "/run-1", "cmd": SLEEP, "instances": 1, "env": {"A": "b"}, "user": "u", "mem": 64, "ports": [],
            "container": {"docker": {"image": "i", "portMappings": [], "parameters": [network]}, "volumes": [logs]}});
        assert_eq!(sleeping("/run-1", &app), expected);
    }
}
