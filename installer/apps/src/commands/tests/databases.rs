//! A model of applications with one volume for each task, with the gate and the agents. Time passes with each request,
//! and each running task then acknowledges a row.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};
use transport::Command;

use crate::fake::{Fake, Services};
use crate::view::tests::http;
use facts::{Answer, HttpRequest, Question};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Running,
    Stopped,
    Lost,
    /// Marathon no longer has it.
    Dropped,
}

#[derive(Debug, Clone)]
pub(super) struct Task {
    pub(super) app: &'static str,
    pub(super) host: &'static str,
    pub(super) state: State,
    /// As the gate reports it.
    pub(super) standing: &'static str,
    pub(super) rows: String,
    starts: usize,
    is_paused: bool,
    spool: Option<String>,
    /// What the volume held before each copy, by the copy's name.
    pub(super) asides: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct App {
    pub(super) instances: u64,
    pub(super) version: usize,
    pub(super) mebibytes: u64,
    pub(super) is_deploying: bool,
    pub(super) moved_from: Option<String>,
}

#[derive(Default)]
pub(super) struct Databases {
    pub(super) fake: Fake,
    pub(super) apps: BTreeMap<&'static str, App>,
    pub(super) tasks: BTreeMap<String, Task>,
    /// While it lasts, Marathon has no leader.
    pub(super) election: Range<Duration>,
    /// Whether an election of a minute begins with the next copy.
    pub(super) elects_during_copy: bool,
    pub(super) is_delay_reset: bool,
}

/// A task does not run on data that begins with this.
pub(super) const CORRUPT: &str = "corrupt";

impl Databases {
    /// Adds an application with one running task, and returns that task's ID.
    pub(super) fn launch(&mut self, app: &'static str, host: &'static str, rows: &str) -> String {
        self.apps.insert(app, App { instances: 1, mebibytes: 10, ..App::default() });
        let id = self.add_task(app, host, "replica", rows);
        self.tick();
        id
    }

    pub(super) fn add_task(
        &mut self,
        app: &'static str,
        host: &'static str,
        standing: &'static str,
        rows: &str,
    ) -> String {
        let id = format!("{}.{}", &app[1..], self.tasks.len());
        let (state, rows, asides) = (State::Stopped, rows.to_owned(), BTreeMap::new());
        let task =
            Task { app, host, state, standing, rows, starts: 0, is_paused: false, spool: None, asides };
        self.tasks.insert(id.clone(), task);
        id
    }

    pub(super) fn task(&mut self, id: &str) -> &mut Task {
        self.tasks.get_mut(id).unwrap()
    }

    /// The rows of the application's running tasks.
    pub(super) fn served(&self, app: &str) -> Vec<&str> {
        let running = self.tasks.values().filter(|task| task.app == app && task.state == State::Running);
        running.map(|task| task.rows.as_str()).collect()
    }

    /// Finishes a run, whose pauses die with it. Returns whether its fault has happened.
    pub(super) fn next_run(&mut self) -> bool {
        self.tasks.values_mut().for_each(|task| task.is_paused = false);
        self.tick();
        self.fake.next_run()
    }

    fn tick(&mut self) {
        for (id, app) in self.apps.clone() {
            let has = |wanted: &dyn Fn(&Task) -> bool| {
                self.tasks.values().any(|task| task.app == id && wanted(task))
            };
            let is_blocked =
                has(&|it| it.standing == "replica" && [State::Lost, State::Dropped].contains(&it.state));
            if is_blocked
                && !has(&|it| {
                    it.standing == "spare" || it.standing == "orphaned" && it.state == State::Stopped
                })
            {
                self.add_task(id, "agent-2", "spare", "");
            }
            for task in self.tasks.values_mut().filter(|task| task.app == id) {
                let may_start =
                    task.standing == "replica" && !task.is_paused && !task.rows.starts_with(CORRUPT);
                match task.state {
                    State::Running if app.instances == 0 => task.state = State::Stopped,
                    State::Running => task.rows.push('+'),
                    State::Stopped if app.instances > 0 && may_start => {
                        (task.state, task.starts) = (State::Running, task.starts + 1)
                    }
                    _ => {}
                }
            }
        }
    }

    fn app(&self, id: &str) -> Value {
        let listed = |(name, task): (&String, &Task)| {
            let state = match task.state {
                State::Running => "TASK_RUNNING",
                State::Stopped => "TASK_STAGING",
                State::Lost => "TASK_LOST",
                State::Dropped => return None,
            };
            let launch = (task.state != State::Stopped).then(|| task.starts.to_string());
            let volumes = [json!({"persistenceId": format!("{name}#data#1")})];
            Some(
                json!({"id": name, "host": task.host, "state": state, "stagedAt": launch, "localVolumes": volumes}),
            )
        };
        let (app, tasks) = (&self.apps[id], self.tasks.iter().filter(|(_, task)| task.app == id));
        let has_failed = tasks.clone().any(|(_, task)| task.rows.starts_with(CORRUPT));
        json!({
            "id": id, "instances": app.instances, "version": app.version.to_string(),
            "container": {"volumes": [{"containerPath": "data", "persistent": {"size": app.mebibytes}}]},
            "deployments": Vec::from_iter(app.is_deploying.then(|| json!({"id": id}))),
            "lastTaskFailure": has_failed.then(|| json!({"message": "exited", "version": app.version.to_string()})),
            "tasks": Vec::from_iter(tasks.filter_map(listed)),
        })
    }

    fn standings(&self, id: &str) -> Value {
        let tasks = self.tasks.iter().filter(|(_, task)| task.app == id && task.standing != "released");
        let is_blocked = tasks.clone().any(|(_, it)| it.standing == "replica" && it.state == State::Dropped);
        let entry = |(name, task): (&String, &Task)| {
            json!({"task": name, "host": task.host, "volumes": [format!("{name}#data#1")], "standing": task.standing,
                "is_dropped": task.state == State::Dropped,
                "is_waiting": is_blocked && task.standing != "replica" && task.state == State::Stopped})
        };
        json!({"instances": 1, "tasks": Vec::from_iter(tasks.map(entry)), "moved_from": self.apps[id].moved_from})
    }

    fn respond(&mut self, request: &HttpRequest) -> Answer {
        if self.election.contains(&self.fake.elapsed) {
            return Answer::Bytes(b"HTTP/1.0 503 X\r\n\r\n{}".to_vec());
        }
        let path = request.path.split('?').next().unwrap();
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        let app = self.apps.keys().copied().find(|id| path.ends_with(id));
        http(&match (request.method, path, app) {
            ("GET", "/v2/info", _) => json!({"version": "1.1.5"}),
            ("GET", "/state", _) => {
                let agents = ["agent-1", "agent-2"].map(|name| json!({"hostname": name, "active": true}));
                let tasks = Vec::from_iter(self.tasks.keys().map(|id| json!({"id": id})));
                json!({"elected_time": 1, "slaves": agents, "orphan_tasks": tasks})
            }
            ("GET", "/volumes", _) => {
                self.apps.keys().map(|id| (id.to_owned(), self.standings(id))).collect()
            }
            ("GET", "/v2/apps", _) => {
                json!({"apps": Vec::from_iter(self.apps.keys().map(|id| self.app(id)))})
            }
            ("GET", _, app) => json!({"app": app.map(|id| self.app(id))}),
            ("POST", "/v2/tasks/delete", _) => {
                let id = body["ids"][0].as_str().unwrap();
                if !self.apps[self.tasks[id].app].is_deploying {
                    self.task(id).state = State::Stopped;
                }
                json!({})
            }
            (method, _, Some(id)) => {
                let app = self.apps.get_mut(id).unwrap();
                app.is_deploying = false;
                if method == "PUT" && body["instances"] != app.instances {
                    (app.instances, app.version) = (body["instances"].as_u64().unwrap(), app.version + 1);
                    app.moved_from.take_if(|_| app.instances > 0);
                }
                json!({})
            }
            _ => {
                assert!(path.ends_with("/delay"), "{request:?}");
                self.is_delay_reset = true;
                json!({})
            }
        })
    }

    fn gate(&mut self, words: &[&str]) -> String {
        match words {
            ["show", _] => {}
            ["drop", _, task] => self.task(task).state = State::Dropped,
            ["release", _, task] => {
                (self.task(task).state, self.task(task).standing) = (State::Dropped, "released")
            }
            ["adopt", _, task, source] => {
                self.task(source).standing = "released";
                self.task(task).standing = "replica";
            }
            ["await-move", app, from] => {
                self.apps.get_mut(*app).unwrap().moved_from = Some((*from).to_owned())
            }
            _ => panic!("{words:?}"),
        }
        json!({"standings": self.standings(words[1])}).to_string()
    }

    /// The operations of `volume.sh`, after the ID of the volume.
    fn agent(&mut self, volume: &str, words: &[&str], input: &[u8]) -> String {
        let of_volume = |id: &str| id.split('#').next().unwrap().to_owned();
        let id = of_volume(volume);
        match *words {
            ["measure", ..] => {
                return (1024 * self.tasks[&id].rows.matches("large").count() * 20 + 1).to_string();
            }
            ["require_room", _] => {}
            ["last_start"] => return self.tasks[&id].starts.to_string(),
            ["state", name] if self.tasks[&id].asides.contains_key(name) => return format!("/{name}"),
            ["state", _] => return "pending".to_owned(),
            ["pause", task, _] => self.task(task).is_paused = true,
            ["resume", task] => self.task(task).is_paused = false,
            ["process", task, _] if self.tasks[task].state == State::Running => return "4711".to_owned(),
            ["process", ..] => {}
            ["send", task] => {
                assert_ne!(self.tasks[task].state, State::Running);
                if self.elects_during_copy {
                    self.election = self.fake.elapsed..self.fake.elapsed + Duration::from_secs(60);
                }
                return self.tasks[task].rows.clone();
            }
            ["receive", _, _] => self.task(&id).spool = Some(String::from_utf8_lossy(input).into()),
            ["receive", _, _, source] => {
                self.task(&id).spool = Some(self.tasks[&of_volume(source)].rows.clone())
            }
            ["replace", _, task, _, name] => {
                let task = self.task(task);
                assert_ne!(task.state, State::Running);
                if !task.asides.contains_key(name) {
                    let aside = std::mem::replace(&mut task.rows, task.spool.take().unwrap());
                    task.asides.insert(name.to_owned(), aside);
                }
                return format!("/{name}");
            }
            _ => panic!("{words:?}"),
        }
        String::new()
    }
}

impl Services for Databases {
    fn fake(&self) -> &Fake {
        &self.fake
    }

    fn fake_mut(&mut self) -> &mut Fake {
        &mut self.fake
    }

    fn answer(&mut self, question: &Question) -> Answer {
        let answer = match question {
            Question::Http(request) => self.respond(request),
            _ => Answer::Bytes(Vec::new()),
        };
        self.tick();
        answer
    }

    fn execute(&mut self, _: &str, what: &str, command: &Command) -> String {
        let words = Vec::from_iter(command.words().iter().map(String::as_str));
        let output = match words.iter().position(|word| *word == crate::volumes::DIRECTORY_SETTING) {
            Some(place) => self.agent(words[place + 2], &words[place + 3..], command.input()),
            None => {
                assert_eq!(what, "query volume-gate");
                self.gate(&words[words.iter().position(|word| self.apps.contains_key(word)).unwrap() - 1..])
            }
        };
        self.tick();
        output
    }
}
