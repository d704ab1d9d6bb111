//! A model of Marathon 1.1.5 with one app, `/shop/app`. Time passes with each request.
//!
//! A task becomes healthy unless its command starts with `bad`, and ready unless it is `unready`. Older tasks have
//! lower IDs, so a restart kills those first.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};
use transport::Command;

use crate::fake::{Fake, Services};
use crate::view::tests::http;
use facts::{Answer, HttpRequest, Question};

/// The default of `zk_max_versions`.
const KEPT_VERSIONS: usize = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Starting,
    Healthy,
    /// Only its volume is left.
    Suspended,
}

#[derive(Debug, Clone)]
pub(super) struct Task {
    pub(super) host: &'static str,
    pub(super) state: State,
    version: usize,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) fake: Fake,
    /// The app's definitions, oldest first.
    pub(super) versions: Vec<Value>,
    /// The versions that changed more than `instances`.
    config_changes: Vec<usize>,
    /// While it lasts, Marathon has no leader.
    pub(super) election: Range<Duration>,
    /// The number of requests before an election of a minute.
    pub(super) election_after: Option<usize>,
    /// A command whose definitions Marathon rejects.
    pub(super) rejected: Option<&'static str>,
    /// The keys that another operator changes by force, and when.
    pub(super) other_change: Option<(Duration, Value)>,
    pub(super) tasks: BTreeMap<String, Task>,
    pub(super) are_agents_off: bool,
    /// Whether `agent-2` is off. Marathon then places every second task there, and its tasks neither start nor exit.
    pub(super) is_second_agent_off: bool,
    /// The message of the last task failure, and the master's completed tasks.
    pub(super) history: Option<(&'static str, Value)>,
    /// While it lasts, the checks of healthy tasks time out.
    pub(super) overload: Range<Duration>,
    launched: usize,
    /// The old tasks that the deployment in progress has yet to kill.
    deployment: Option<Vec<String>>,
    pub(super) fewest_healthy: usize,
}

fn status(status: u16) -> Answer {
    Answer::Bytes(format!("HTTP/1.0 {status} X\r\n\r\n{{}}").into_bytes())
}

fn version(number: usize) -> String {
    format!("{number:03}")
}

impl Model {
    pub(super) fn definition(&self) -> &Value {
        self.versions.last().unwrap_or(&Value::Null)
    }

    fn instances(&self) -> usize {
        self.definition()["instances"].as_u64().unwrap_or(0) as usize
    }

    fn has_volumes(&self) -> bool {
        self.definition()["container"].is_object()
    }

    fn ids(&self, states: &[State]) -> Vec<String> {
        self.tasks.iter().filter(|(_, task)| states.contains(&task.state)).map(|(id, _)| id.clone()).collect()
    }

    pub(super) fn live(&self) -> Vec<String> {
        self.ids(&[State::Starting, State::Healthy])
    }

    /// The commands of the live tasks.
    pub(super) fn commands(&self) -> Vec<&str> {
        let command = |id: &String| self.versions[self.tasks[id].version]["cmd"].as_str().unwrap();
        self.live().iter().map(command).collect()
    }

    fn is_stranded(&self, id: &str) -> bool {
        self.is_second_agent_off && self.tasks.get(id).is_some_and(|task| task.host == "agent-2")
    }

    fn kill(&mut self, id: &str) {
        if self.is_stranded(id) {
            return;
        }
        match self.has_volumes() {
            true => self.tasks.get_mut(id).unwrap().state = State::Suspended,
            false => _ = self.tasks.remove(id),
        }
        self.fewest_healthy = self.fewest_healthy.min(self.ids(&[State::Healthy]).len());
    }

    fn last_config_change(&self, version: usize) -> usize {
        self.config_changes.iter().copied().rfind(|change| *change <= version).unwrap_or(0)
    }

    /// `UNIQUE` considers only the launched tasks of the current definition (ResourceMatcher.scala).
    fn free_agent(&self) -> &'static str {
        let is_current = |id: &String| self.tasks[id].version >= self.last_config_change(usize::MAX);
        let is_taken = self.live().iter().any(|id| is_current(id) && self.tasks[id].host == "agent-1");
        if is_taken && self.definition()["constraints"][0][1] == "UNIQUE" { "agent-2" } else { "agent-1" }
    }

    fn tick(&mut self) {
        if let Some((_, keys)) = self.other_change.take_if(|(time, _)| *time <= self.fake.elapsed) {
            self.deploy(&keys, false);
        }
        let works = |command: &str| !command.starts_with("bad") && command != "unready";
        for id in self.ids(&[State::Starting]) {
            let is_stranded = self.is_stranded(&id);
            let task = self.tasks.get_mut(&id).filter(|_| !is_stranded);
            let Some(task) = task.filter(|task| works(self.versions[task.version]["cmd"].as_str().unwrap()))
            else {
                continue;
            };
            task.state = State::Healthy;
            if let Some(old) = self.deployment.as_mut().filter(|old| !old.is_empty()).map(|old| old.remove(0))
            {
                self.kill(&old);
            }
        }
        let old = self.deployment.as_ref().map_or(0, Vec::len);
        let over_capacity = if self.has_volumes() { 0 } else { old };
        let free_agent = self.free_agent();
        for _ in self.live().len()..self.instances() + over_capacity {
            self.launched += 1;
            let id = self.ids(&[State::Suspended]).pop().unwrap_or(format!("shop_app.{:03}", self.launched));
            let is_unlucky = self.is_second_agent_off && self.launched.is_multiple_of(2);
            let free_agent = if is_unlucky { "agent-2" } else { free_agent };
            let host = self.tasks.get(&id).map_or(free_agent, |suspended| suspended.host);
            let task = Task { host, state: State::Starting, version: self.versions.len() - 1 };
            self.tasks.insert(id, task);
        }
        // A deployment waits only for the tasks that it has launched.
        let is_awaited = |id: &String| self.tasks[id].version + 1 == self.versions.len();
        if old == 0 && !self.ids(&[State::Starting]).iter().any(is_awaited) {
            self.deployment = None;
        }
    }

    /// Starts the deployment of changed `keys`, in place of any other.
    pub(super) fn deploy(&mut self, keys: &Value, is_restart: bool) {
        let mut app = self.definition().clone();
        let mut is_upgrade = false;
        for (key, value) in keys.as_object().unwrap() {
            is_upgrade |= key != "instances" && app[key] != *value;
            app[key] = value.clone();
        }
        if app == *self.definition() && !is_restart {
            return;
        }
        if is_upgrade {
            self.config_changes.push(self.versions.len());
        }
        let minimum = app["upgradeStrategy"]["minimumHealthCapacity"].as_f64().unwrap();
        self.versions.push(app);
        let live = self.live();
        let (killed, old) = if is_upgrade || is_restart {
            let mut kept = (self.instances() as f64 * minimum).ceil() as usize;
            if self.has_volumes() {
                kept = kept.min(self.instances().saturating_sub(1));
            }
            live.split_at(live.len().saturating_sub(kept))
        } else {
            (live.get(self.instances()..).unwrap_or_default(), &[][..])
        };
        killed.iter().for_each(|id| self.kill(id));
        self.deployment = Some(old.to_vec());
    }

    fn stored(&self, number: usize) -> Value {
        let mut app = self.versions[number].clone();
        app["version"] = version(number).into();
        app["versionInfo"] = json!({"lastConfigChangeAt": version(self.last_config_change(number))});
        app
    }

    /// The results exist only as long as their deployment.
    fn app_with_readiness(&self) -> Value {
        let mut app = self.app();
        let is_checking = self.deployment.is_some() && app["readinessChecks"][0].is_object();
        let checked =
            self.tasks.iter().filter(|(_, task)| is_checking && task.version + 1 == self.versions.len());
        app["readinessCheckResults"] =
            checked.map(|(id, task)| json!({"taskId": id, "ready": task.state == State::Healthy})).collect();
        app
    }

    /// Two of the rules in AppDefinition.scala.
    fn is_invalid(&self, keys: &Value) -> bool {
        let changes = |key: &str| !keys[key].is_null() && keys[key] != self.definition()[key];
        keys["upgradeStrategy"]["minimumHealthCapacity"].as_f64() > Some(1.0)
            || self.rejected.is_some_and(|command| keys["cmd"] == command)
            || self.has_volumes() && ["cpus", "mem", "disk"].into_iter().any(changes)
    }

    fn app(&self) -> Value {
        let health = json!({"alive": !self.overload.contains(&self.fake.elapsed), "firstSuccess": "1"});
        let task = |(id, task): (&String, &Task)| {
            let state = match task.state {
                State::Starting | State::Healthy => "TASK_RUNNING",
                State::Suspended => "TASK_STAGING",
            };
            json!({
                "id": id, "host": task.host, "state": state, "version": version(task.version),
                "stagedAt": (task.state != State::Suspended).then_some("1"),
                "healthCheckResults": Vec::from_iter((task.state == State::Healthy).then_some(&health)),
                "localVolumes": Vec::from_iter(self.has_volumes().then(|| json!({"persistenceId": id}))),
            })
        };
        let mut app = self.stored(self.versions.len() - 1);
        app["deployments"] = self.deployment.iter().map(|_| json!({"id": "d"})).collect();
        app["tasks"] = self.tasks.iter().map(task).collect();
        app["tasksRunning"] = self.live().len().into();
        if app["cmd"] == "bad" {
            app["lastTaskFailure"] = json!({"message": "Traceback", "version": app["version"]});
        }
        if let Some((message, _)) = self.history {
            let task = self.live().pop();
            app["lastTaskFailure"] = json!({"message": message, "version": app["version"], "taskId": task});
        }
        app
    }

    fn get(&self, path: &str, query: &str) -> Answer {
        let history = self.versions.len().saturating_sub(KEPT_VERSIONS)..self.versions.len();
        match path {
            "/v2/info" => http(&json!({"version": "1.1.5"})),
            "/state" => {
                let agents = [1, 2].map(|n| {
                    json!({"hostname": format!("agent-{n}"), "pid": format!("slave(1)@10.0.0.{n}:5051"), "active": true})
                });
                let frameworks =
                    Vec::from_iter(self.history.iter().map(|(_, it)| json!({"completed_tasks": it})));
                let tasks = Vec::from_iter(self.live().iter().map(|id| json!({"id": id})));
                let flags = json!({"slave_ping_timeout": "15secs", "max_slave_ping_timeouts": "24"});
                http(&json!({"elected_time": 1, "flags": flags, "slaves": agents, "orphan_tasks": tasks,
                    "frameworks": frameworks}))
            }
            "/v2/apps" if self.versions.is_empty() => http(&json!({"apps": []})),
            _ if self.versions.is_empty() => status(404),
            "/v2/apps" => http(&json!({"apps": [self.app()]})),
            "/v2/apps/shop/app" if query == "embed=app.readiness" => {
                http(&json!({"app": self.app_with_readiness()}))
            }
            "/v2/apps/shop/app" => http(&json!({"app": self.app()})),
            "/v2/apps/shop/app/versions" => http(&json!({"versions": Vec::from_iter(history.map(version))})),
            _ => match path
                .strip_prefix("/v2/apps/shop/app/versions/")
                .map(|number| number.parse::<usize>().unwrap())
            {
                Some(number) if history.contains(&number) => http(&self.stored(number)),
                _ => status(404),
            },
        }
    }

    fn respond(&mut self, request: &HttpRequest) -> Answer {
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        if self.election_after == Some(0) {
            self.election = self.fake.elapsed..self.fake.elapsed + Duration::from_secs(60);
        }
        self.election_after = self.election_after.and_then(|left| left.checked_sub(1));
        if self.election.contains(&self.fake.elapsed) {
            return status(503);
        }
        if request.method == "GET" {
            return self.get(path, query);
        }
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        let ids: Vec<String> = serde_json::from_value(body["ids"].clone()).unwrap_or_default();
        let is_locked = self.deployment.is_some() && !query.contains("force=true");
        match (path, query) {
            ("/v2/deployments/d", "force=true") => self.deployment = None,
            ("/v2/tasks/delete", "wipe=true") => self.tasks.retain(|id, _| !ids.contains(id)),
            ("/v2/tasks/delete", "") if is_locked => {}
            ("/v2/tasks/delete", "") => ids.iter().for_each(|id| self.kill(id)),
            _ if self.is_invalid(&body) => return status(422),
            _ if is_locked && body != *self.definition() => return status(409),
            ("/v2/tasks/delete", _) => {
                ids.iter().for_each(|id| self.kill(id));
                self.deploy(&json!({"instances": self.instances() - ids.len()}), false);
            }
            ("/v2/apps/shop/app", _) => self.deploy(&body, false),
            ("/v2/apps/shop/app/restart", _) => self.deploy(&body, true),
            _ => panic!("{request:?}"),
        }
        http(&json!({"version": version(self.versions.len() - 1)}))
    }
}

impl Services for Model {
    fn fake(&self) -> &Fake {
        &self.fake
    }

    fn fake_mut(&mut self) -> &mut Fake {
        &mut self.fake
    }

    fn answer(&mut self, question: &Question) -> Answer {
        match question {
            Question::Http(request) => {
                let answer = self.respond(request);
                self.tick();
                answer
            }
            Question::Connect { address, .. }
                if self.are_agents_off || self.is_second_agent_off && address == "10.0.0.2" =>
            {
                Answer::Failed { status: 143, said: String::new() }
            }
            Question::Connect { .. } => Answer::Bytes(Vec::new()),
            _ => Answer::Nothing,
        }
    }

    fn execute(&mut self, _: &str, what: &str, _: &Command) -> String {
        panic!("{what}")
    }
}
