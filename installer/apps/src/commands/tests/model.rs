//! A model of Marathon 1.1.5 with one app, `/shop/app`, and of its volumes. Time passes with each request.
//!
//! A task becomes healthy unless its command is `bad`. Older tasks have lower IDs, so a restart kills those first.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use transport::Command;

use crate::fake::{Fake, Services};
use crate::view::tests::http;
use facts::{Answer, HttpRequest, Question};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Starting,
    Healthy,
    /// Only its volume is left.
    Suspended,
    Lost,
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
    last_config_change: usize,
    pub(super) tasks: BTreeMap<String, Task>,
    launched: usize,
    /// The old tasks that the deployment in progress has yet to kill.
    deployment: Option<Vec<String>>,
    pub(super) fewest_healthy: usize,
    /// The contents of volumes, by their task's ID, and of the directories `spool`, `copy` and `newer`.
    pub(super) data: BTreeMap<String, String>,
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

    fn kill(&mut self, id: &str) {
        match self.has_volumes() {
            true => self.tasks.get_mut(id).unwrap().state = State::Suspended,
            false => _ = self.tasks.remove(id),
        }
        self.fewest_healthy = self.fewest_healthy.min(self.ids(&[State::Healthy]).len());
    }

    fn tick(&mut self) {
        for id in self.ids(&[State::Starting]) {
            let task = self.tasks.get_mut(&id);
            let Some(task) = task.filter(|task| self.versions[task.version]["cmd"] != "bad") else {
                continue;
            };
            task.state = State::Healthy;
            if let Some(old) = self.deployment.as_mut().filter(|old| !old.is_empty()).map(|old| old.remove(0))
            {
                self.kill(&old);
            }
        }
        let old = self.deployment.as_ref().map_or(0, Vec::len);
        for _ in self.live().len()..self.instances() + old {
            self.launched += 1;
            let id = self.ids(&[State::Suspended]).pop().unwrap_or(format!("shop_app.{:03}", self.launched));
            self.data.entry(id.clone()).or_default();
            let task = Task { host: "agent-1", state: State::Starting, version: self.versions.len() - 1 };
            self.tasks.insert(id, task);
        }
        if old == 0 && self.ids(&[State::Starting]).is_empty() {
            self.deployment = None;
        }
    }

    /// Starts the deployment of changed `keys`, in place of any other.
    fn deploy(&mut self, keys: &Value, is_restart: bool) {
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
            self.last_config_change = self.versions.len();
        }
        let minimum = app["upgradeStrategy"]["minimumHealthCapacity"].as_f64().unwrap();
        self.versions.push(app);
        let live = self.live();
        let (killed, old) = if is_upgrade || is_restart {
            live.split_at(live.len().saturating_sub((self.instances() as f64 * minimum).ceil() as usize))
        } else {
            (live.get(self.instances()..).unwrap_or_default(), &[][..])
        };
        killed.iter().for_each(|id| self.kill(id));
        self.deployment = Some(old.to_vec());
    }

    fn app(&self) -> Value {
        let task = |(id, task): (&String, &Task)| {
            let state = match task.state {
                State::Starting | State::Healthy => "TASK_RUNNING",
                State::Suspended => "TASK_STAGING",
                State::Lost => "TASK_LOST",
            };
            json!({
                "id": id, "host": task.host, "state": state, "version": version(task.version),
                "stagedAt": (task.state != State::Suspended).then_some("1"),
                "healthCheckResults": Vec::from_iter((task.state == State::Healthy).then(|| json!({"alive": true}))),
                "localVolumes": Vec::from_iter(self.has_volumes().then(|| json!({"persistenceId": id}))),
            })
        };
        let mut app = self.definition().clone();
        app["version"] = version(self.versions.len() - 1).into();
        app["versionInfo"] = json!({"lastConfigChangeAt": version(self.last_config_change)});
        app["deployments"] = self.deployment.iter().map(|_| json!({"id": "d"})).collect();
        app["tasks"] = self.tasks.iter().map(task).collect();
        app["tasksRunning"] = self.live().len().into();
        if app["cmd"] == "bad" {
            app["lastTaskFailure"] = json!({"message": "Traceback", "version": app["version"]});
        }
        app
    }

    fn get(&self, path: &str) -> Answer {
        match path {
            "/v2/info" => http(&json!({"version": "1.1.5"})),
            "/state" => {
                let agents = ["agent-1", "agent-2"].map(|name| json!({"hostname": name, "active": true}));
                let tasks = Vec::from_iter(self.live().iter().map(|id| json!({"id": id})));
                http(&json!({"elected_time": 1, "slaves": agents, "orphan_tasks": tasks}))
            }
            _ if self.versions.is_empty() => status(404),
            "/v2/apps" => http(&json!({"apps": [self.app()]})),
            "/v2/apps/shop/app" => http(&json!({"app": self.app()})),
            _ => match path.strip_prefix("/v2/apps/shop/app/versions/") {
                Some(number) => http(&self.versions[number.parse::<usize>().unwrap()]),
                None => status(404),
            },
        }
    }

    fn respond(&mut self, request: &HttpRequest) -> Answer {
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        if request.method == "GET" {
            return self.get(path);
        }
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        let ids: Vec<String> = serde_json::from_value(body["ids"].clone()).unwrap_or_default();
        let is_locked = self.deployment.is_some() && !query.contains("force=true");
        match (path, query) {
            ("/v2/deployments/d", "force=true") => self.deployment = None,
            ("/v2/tasks/delete", "wipe=true") => self.tasks.retain(|id, _| !ids.contains(id)),
            ("/v2/tasks/delete", "") if is_locked => {}
            ("/v2/tasks/delete", "") => ids.iter().for_each(|id| self.kill(id)),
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

    fn rename(&mut self, from: &str, to: &str) {
        let data = self.data.remove(from).unwrap();
        assert_eq!(self.data.insert(to.to_owned(), data), None, "{to} was overwritten");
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
            Question::Script(script) if script.ends_with("&& ls") => {
                let files = Vec::from_iter(self.fake.records.keys().map(|(_, file)| file.as_str()));
                Answer::Bytes(files.join("\n").into_bytes())
            }
            _ => Answer::Nothing,
        }
    }

    /// The operations of `volume.sh`.
    fn execute(&mut self, _: &str, _: &str, command: &Command) -> String {
        let words =
            command.words().iter().map(String::as_str).skip_while(|word| !word.starts_with("shop_app."));
        let has = |directory: &str| self.data.contains_key(directory);
        match Vec::from_iter(words)[..] {
            [_, "measure", _] => return "1".to_owned(),
            [_, "state", _] if has("copy") => return "copied".to_owned(),
            [_, "state", _] if has("newer") => return "swapped".to_owned(),
            [_, "state", _] => return "pending".to_owned(),
            [volume, "read_chunk", _, "0"] => return self.data[volume].clone(),
            [_, "begin", ..] => _ = self.data.insert("spool".to_owned(), String::new()),
            [_, "write_chunk", ..] => {
                *self.data.get_mut("spool").unwrap() += &String::from_utf8_lossy(command.input())
            }
            [_, "await_copy", ..] => self.rename("spool", "copy"),
            [volume, "swap", ..] if has("copy") => {
                assert_eq!(self.tasks[volume].state, State::Suspended);
                self.rename(volume, "newer");
                self.rename("copy", volume);
            }
            _ => {}
        }
        String::new()
    }
}
