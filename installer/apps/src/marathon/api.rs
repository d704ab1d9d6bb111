//! Marathon's REST API: requests, and the interpretation of responses.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};

use crate::definition::version;
use crate::view::{self, App, Network};
use config::resolve::Cluster;
use facts::http_answer;
use model::Version;

/// How long Marathon may keep an app locked although no deployment is in progress. Marathon locks an app while it
/// counts or kills the app's tasks, and for ten seconds after a lost task is wiped (`KillTasks` in
/// MarathonSchedulerActor.scala of 1.1.5).
pub const LOCK: Duration = Duration::from_secs(25);

/// A request that can be sent to any Marathon instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The HTTP method.
    pub method: &'static str,
    /// The path of the request's URL, including any query string.
    pub path: String,
    /// The request body as JSON text; empty if the request has no body.
    pub body: String,
}

/// A Marathon response that reports an error or is invalid. The error message shows both the request and the response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Marathon's response to {asked}: {answered}")]
pub struct ApiError {
    /// The HTTP method and path of the request.
    asked: String,
    /// The status and message of the response.
    answered: String,
    /// The HTTP status, 0 if the response has none.
    pub(crate) status: u16,
}

impl Call {
    /// Requests Marathon's version and leader: `/v2/info`.
    pub fn info() -> Self {
        Self::get("/v2/info")
    }

    /// Requests all apps with their tasks.
    pub fn apps() -> Self {
        Self::get(view::APPS)
    }

    /// Requests an app with its tasks.
    pub fn app(id: &str) -> Self {
        Self::get(&format!("/v2/apps{id}"))
    }

    /// Creates the app `id`. If the app exists, changes only the keys that are present in `app`. With `force`, the
    /// request is accepted even during a deployment.
    pub fn put(id: &str, app: &Value, force: bool) -> Self {
        Self { method: "PUT", path: format!("/v2/apps{id}{}", query(force)), body: app.to_string() }
    }

    /// Changes the number of an app's tasks; with `force`, even during a deployment.
    pub fn scale(id: &str, instances: u64, force: bool) -> Self {
        Self {
            method: "PUT",
            path: format!("/v2/apps{id}?force={force}"),
            body: json!({"instances": instances}).to_string(),
        }
    }

    /// Kills the tasks of an app on a host, and scales the app down accordingly.
    pub fn scale_down_on(id: &str, host: &str) -> Self {
        Self {
            method: "DELETE",
            path: format!("/v2/apps{id}/tasks?host={host}&scale=true"),
            body: String::new(),
        }
    }

    /// Kills these tasks and scales their app down accordingly; with `force`, even during a deployment.
    pub fn stop_tasks(ids: &[&str], force: bool) -> Self {
        let path = format!("/v2/tasks/delete?scale=true&force={force}");
        Self { method: "POST", path, body: json!({"ids": ids}).to_string() }
    }

    /// Kills these tasks. Marathon replaces as many as their app is then missing.
    pub(crate) fn kill(ids: &[&str]) -> Self {
        Self { method: "POST", path: "/v2/tasks/delete".to_owned(), body: json!({"ids": ids}).to_string() }
    }

    /// Stops a deployment, and leaves its definition and all tasks. Without `force`, Marathon would start a restart
    /// with the earlier definition (DeploymentsResource.scala of 1.1.5).
    pub(crate) fn cancel(deployment: &str) -> Self {
        Self {
            method: "DELETE",
            path: format!("/v2/deployments/{deployment}?force=true"),
            body: String::new(),
        }
    }

    /// Resets the delay between the launches of an app, which grows with each failed task, by default up to an hour.
    pub(crate) fn reset_delay(id: &str) -> Self {
        Self { method: "DELETE", path: format!("/v2/queue{id}/delay"), body: String::new() }
    }

    /// Wipes these tasks from Marathon and releases their volumes. Mesos before 1.0 keeps the volume directories and
    /// their data.
    pub fn release(ids: &[&str]) -> Self {
        Self {
            method: "POST",
            path: "/v2/tasks/delete?wipe=true".to_owned(),
            body: json!({"ids": ids}).to_string(),
        }
    }

    /// Replaces the tasks of an app according to its `upgradeStrategy`; with `force`, even during a deployment.
    pub fn restart(id: &str, force: bool) -> Self {
        Self { method: "POST", path: format!("/v2/apps{id}/restart{}", query(force)), body: "{}".to_owned() }
    }

    /// Requests the apps in a group and its subgroups. The response may include other apps too. The endpoint
    /// `/v2/groups/ID` is avoided, because Marathon interprets that path differently if the ID ends in `apps` or
    /// `versions` (GroupsResource.scala of 1.1.5).
    pub fn apps_below(group: &str) -> Self {
        Self::get(&format!("/v2/apps?id={}/", group.trim_end_matches('/')))
    }

    /// Removes an app with its tasks. This works even during a deployment, because Marathon defaults to `force` for
    /// this request.
    pub fn remove(id: &str) -> Self {
        Self { method: "DELETE", path: format!("/v2/apps{id}"), body: String::new() }
    }

    /// Requests a group of apps.
    pub fn group(id: &str) -> Self {
        Self::get(&format!("/v2/groups{id}"))
    }

    /// Replaces all apps of a group in one deployment. The group's subgroups are left unchanged.
    pub fn put_group(id: &str, apps: &[Value], force: bool) -> Self {
        let path = format!("/v2/groups{id}{}", query(force));
        Self { method: "PUT", path, body: json!({"apps": apps}).to_string() }
    }

    /// Removes a group with all its apps, even during a deployment.
    pub fn remove_group(id: &str) -> Self {
        Self { method: "DELETE", path: format!("/v2/groups{id}?force=true"), body: String::new() }
    }

    fn get(path: &str) -> Self {
        Self { method: "GET", path: path.to_owned(), body: String::new() }
    }

    /// Parses a raw HTTP response and returns its JSON body.
    ///
    /// # Errors
    /// The status is not 2xx (the error contains Marathon's message with its details), or the response is not from
    /// Marathon.
    pub fn read(&self, answer: &[u8]) -> Result<Value, ApiError> {
        let fail = |status: u16, answered: String| ApiError {
            asked: format!("{} {}", self.method, self.path),
            answered,
            status,
        };
        let text = String::from_utf8_lossy(answer);
        let Some((status, body)) = http_answer(&text) else {
            let seen: String = text.trim().chars().take(80).collect();
            return Err(fail(
                0,
                if seen.is_empty() { "nothing".to_owned() } else { format!("`{seen}`, which is not HTTP") },
            ));
        };
        match facts::json(body) {
            Some(json) if (200..300).contains(&status) => Ok(json),
            Some(json) => Err(fail(status, format!("status {status}, {}", message(&json)))),
            None if (200..300).contains(&status) && body.trim().is_empty() => Ok(Value::Null),
            None => {
                let seen: String = body.trim().chars().take(200).collect();
                Err(fail(status, format!("status {status}, `{seen}`")))
            }
        }
    }
}

fn query(force: bool) -> &'static str {
    if force { "?force=true" } else { "" }
}

/// Extracts the message from a Marathon error response. If Marathon rejected a definition, its per-field errors are
/// appended.
fn message(json: &Value) -> String {
    let mut text = json["message"].as_str().map_or_else(|| json.to_string(), ToOwned::to_owned);
    for detail in json["details"].as_array().into_iter().flatten() {
        let errors: Vec<&str> =
            detail["errors"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        text.push_str(&format!("\n  {}: {}", detail["path"].as_str().unwrap_or("/"), errors.join(", ")));
    }
    text
}

/// What a Marathon instance reports about itself at `/v2/info`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Info {
    /// Marathon's version string, exactly as Marathon reports it.
    pub version: String,
    /// Marathon's version, parsed as a [`Version`]; `None` if it cannot be parsed. The version determines the format of
    /// app definitions.
    pub kind: Option<Version>,
    /// The `host:port` of the elected Marathon leader.
    pub leader: Option<String>,
}

impl Info {
    /// Parses `/v2/info`.
    pub fn read(json: &Value) -> Self {
        let version = json["version"].as_str().unwrap_or_default().to_owned();
        Self {
            kind: version::said(&version),
            leader: json["leader"].as_str().map(ToOwned::to_owned),
            version,
        }
    }
}

/// The state of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct AppState {
    /// The app's ID.
    pub id: String,
    /// The requested number of tasks.
    pub instances: u64,
    /// The number of running tasks.
    pub running: u64,
    /// The number of tasks being started.
    pub staged: u64,
    /// Whether a deployment of the app is in progress.
    pub deploying: bool,
    /// The app's tasks, if they were requested.
    pub tasks: Vec<Task>,
    /// The host and message of the app's last task failure.
    pub failure: Option<String>,
    /// Whether the last task failure was caused by the app itself, and happened with the app's current definition.
    #[serde(skip)]
    has_failed: bool,
    /// Whether the last task failure happened with the current definition, whatever its cause.
    #[serde(skip)]
    pub(crate) is_failure_current: bool,
    /// The number of running tasks that have not passed their health checks.
    #[serde(skip)]
    unready: usize,
    /// The number of running tasks that have an earlier definition.
    #[serde(skip)]
    outdated: u64,
    /// The number of tasks on unreachable agents, which count neither as running nor as staged.
    #[serde(skip)]
    unreachable: u64,
    #[serde(skip)]
    network: Network,
}

/// A task of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Task {
    /// The task's ID.
    pub id: String,
    /// The agent that runs the task.
    pub host: String,
    /// The task's Mesos state, or `TASK_UNREACHABLE` if the command finds its agent unreachable. Null for versions of
    /// Marathon that do not report it.
    pub state: Option<String>,
    /// The task's own IP addresses, if it has any.
    pub addresses: Vec<IpAddr>,
    /// Where other hosts can reach the task: its own address, or its agent's address with each of its host ports.
    pub reachable_at: Vec<String>,
    /// Whether the task passes its health checks. Null if there is no result.
    pub healthy: Option<bool>,
    /// When the task was started or staged. Null if the task is not launched and exists only to keep its persistent
    /// volume.
    pub since: Option<String>,
    #[serde(skip)]
    ports: Vec<u16>,
}

impl From<&App> for AppState {
    fn from(app: &App) -> Self {
        let failure = app.last_task_failure.as_ref();
        let unreachable = app.unreachable_tasks().count() as u64;
        let were_running = app.unreachable_tasks().filter(|task| task.is_running()).count() as u64;
        Self {
            id: app.id.clone(),
            instances: app.instances,
            running: app.tasks_running.saturating_sub(were_running),
            staged: app.tasks_staged.saturating_sub(unreachable - were_running),
            unreachable,
            deploying: app.is_deploying(),
            tasks: app.tasks.iter().map(|task| Task::of(task, app.network())).collect(),
            network: app.network(),
            failure: failure
                .map(|last| format!("on {}: {}", last.host.as_deref().unwrap_or("an agent"), last.message)),
            has_failed: app.own_failure().is_some(),
            is_failure_current: app.current_failure().is_some(),
            unready: app.unready(),
            outdated: app.outdated_tasks().filter(|task| task.is_running() && !task.is_unreachable).count()
                as u64,
        }
    }
}

impl AppState {
    /// Parses the `app` field of `/v2/apps/ID`. Returns `None` if it is not an app.
    pub fn read(app: &Value) -> Option<Self> {
        App::deserialize(app).ok().as_ref().map(Self::from)
    }

    /// Fills in the addresses at which the app's tasks can be reached.
    #[must_use]
    pub fn located(mut self, cluster: &Cluster) -> Self {
        for task in
            self.tasks.iter_mut().filter(|task| task.state.as_ref().is_none_or(|it| it == "TASK_RUNNING"))
        {
            let agent = cluster.agent(&task.host).map(|host| host.address);
            task.reachable_at = match (self.network, agent) {
                // Leave out the agent's address: after a Docker task's health check, Mesos reports that address in
                // place of the task's own.
                (Network::Own, _) => {
                    task.addresses.iter().filter(|it| Some(**it) != agent).map(ToString::to_string).collect()
                }
                (Network::Host, Some(agent)) if task.ports.is_empty() => vec![agent.to_string()],
                (_, Some(agent)) => {
                    task.ports.iter().map(|port| SocketAddr::new(agent, *port).to_string()).collect()
                }
                (_, None) => Vec::new(),
            };
        }
        self
    }

    /// Whether exactly the requested tasks are running and no deployment is in progress.
    pub fn is_done(&self) -> bool {
        !self.deploying && self.running == self.instances
    }

    /// Whether a task failed because of the app itself, and not because its agent was lost or rebooted. A failure from
    /// before the last change to the app's definition does not count.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Whether a task of the app has failed or has not passed its health checks. The task's output may then show why.
    pub fn has_trouble(&self) -> bool {
        self.has_failed || self.unready > 0
    }

    /// Summarizes the state of the app's tasks in one sentence.
    pub fn sentence(&self) -> String {
        match self.failure.as_ref().filter(|_| self.has_failed || self.is_failure_current && !self.is_done())
        {
            Some(failure) => format!("{}; last task failure {failure}", self.counts()),
            None => self.counts(),
        }
    }

    pub(crate) fn counts(&self) -> String {
        let Self { instances, staged, unreachable, outdated, .. } = self;
        let running = self.running.saturating_sub(*outdated);
        let waiting = instances.saturating_sub(running.saturating_add(*staged)).saturating_sub(*unreachable);
        let new = if *outdated > 0 { "new " } else { "" };
        let mut text = format!("{running} of {instances} {new}tasks are running");
        if self.unready > 0 {
            text.push_str(&format!(", {} of them not yet healthy", self.unready));
        }
        if *staged > 0 {
            text.push_str(&format!(", {staged} starting"));
        }
        if *unreachable > 0 {
            text.push_str(&format!(", {unreachable} on an unreachable agent"));
        }
        if waiting > 0 {
            let what = if self.has_failed { " to be restarted" } else { "" };
            text.push_str(&format!(", {waiting} waiting{what}"));
        }
        if *outdated > 0 {
            text.push_str(&format!(", besides {outdated} with an earlier definition"));
        }
        text
    }
}

impl Task {
    fn of(task: &view::Task, network: Network) -> Self {
        let addresses = task.ip_addresses.iter().flatten().filter(|_| network != Network::Bridge);
        Self {
            id: task.id.clone(),
            host: task.host.clone(),
            state: if task.is_unreachable { Some("TASK_UNREACHABLE".to_owned()) } else { task.state.clone() },
            addresses: addresses.filter_map(|address| address.ip_address.parse().ok()).collect(),
            reachable_at: Vec::new(),
            healthy: task.is_healthy().filter(|_| !task.is_unreachable),
            since: task.began().map(ToOwned::to_owned),
            ports: task.ports.iter().filter_map(|port| u16::try_from(*port).ok()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(status: u16, body: &Value) -> Vec<u8> {
        format!("HTTP/1.1 {status} X\r\nA: b\r\n\r\n{body}").into_bytes()
    }

    #[test]
    fn answers_are_read_and_refusals_told_in_full() {
        let call = Call::app("/x");
        assert_eq!(call.read(&answer(200, &json!({"app": 1}))), Ok(json!({"app": 1})));
        assert_eq!(call.read(b"HTTP/1.1 200 OK\r\n\r\n"), Ok(Value::Null));
        let wrong = json!({"message": "Object is not valid", "details": [{"path": "/id", "errors": ["must not be empty"]}]});
        let error = |answer: &[u8]| call.read(answer).unwrap_err();
        insta::assert_snapshot!(error(&answer(422, &wrong)), @r"
        Marathon's response to GET /v2/apps/x: status 422, Object is not valid
          /id: must not be empty
        ");
        insta::assert_snapshot!(error(b""), @"Marathon's response to GET /v2/apps/x: nothing");
        insta::assert_snapshot!(error(b"HTTP/1.1 502 X\r\n\r\n<html>"), @"Marathon's response to GET /v2/apps/x: status 502, `<html>`");
        assert_eq!(error(&answer(404, &json!({"message": "no"}))).status, 404);
    }

    #[test]
    fn states_of_apps_are_read() {
        let state = AppState::read(&json!({
            "id": "/x", "instances": 3, "tasksRunning": 1, "tasksStaged": 1, "deployments": [{"id": "d"}],
            "healthChecks": [{}],
            "tasks": [{"id": "x.1", "host": "agent-1", "state": "TASK_RUNNING", "ipAddresses": [{"ipAddress": "192.168.0.7", "protocol": "IPv4"}]}],
            "lastTaskFailure": {"host": "agent-2", "message": "Missing hostname"},
        })).unwrap();
        assert_eq!(state.tasks[0].addresses, [IpAddr::from([192, 168, 0, 7])]);
        assert!(!state.is_done());
        insta::assert_snapshot!(state.sentence(), @"1 of 3 tasks are running, 1 of them not yet healthy, 1 starting, 1 waiting to be restarted; last task failure on agent-2: Missing hostname");
        assert!(
            AppState::read(&json!({"instances": 1, "tasksRunning": 1, "deployments": []})).unwrap().is_done()
        );
        assert!(
            !AppState::read(&json!({"instances": 0, "tasksRunning": 1})).unwrap().is_done(),
            "a task has to stop"
        );
        let after_a_drain = |running: u64| {
            let app = json!({"instances": 1, "tasksRunning": running, "lastTaskFailure": {"state": "TASK_LOST", "message": "gone"}});
            AppState::read(&app).unwrap().sentence()
        };
        assert_eq!(after_a_drain(1), "1 of 1 tasks are running");
        assert!(after_a_drain(0).ends_with("1 waiting; last task failure on an agent: gone"));
        let redefined = json!({"instances": 1, "version": "2", "lastTaskFailure": {"version": "1"}});
        assert!(AppState::read(&redefined).unwrap().sentence().ends_with("1 waiting"));
        let info = Info::read(&json!({"version": "1.1.2", "build": "stand-in", "leader": "m:8080"}));
        assert_eq!(info.kind, Some("1.1.2".parse().unwrap()));
        assert_eq!(info.leader.as_deref(), Some("m:8080"));
    }
}
