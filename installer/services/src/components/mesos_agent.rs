//! Moves the tasks of an agent to other agents.
//!
//! An agent that receives SIGUSR1 leaves the cluster: it ends its tasks, the master reports them as lost at once, and Marathon
//! launches them on other agents (`Slave::shutdown` in src/slave/slave.cpp, the same from Mesos 0.28.2 to 1.11.0;
//! `SchedulerActions.scale` of Marathon 1.1.2). Nothing milder works with the versions of release 0.28: Marathon ignores
//! maintenance schedules before 1.6, may launch a killed task on the same agent again, and restarts all tasks of an application
//! whose constraints change. From Mesos 1.9 on, the master's call `DRAIN_AGENT` has the same effect.

mod places;
mod room;
mod serving;
mod vacate;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use transport::Command;

use self::room::{Moving, RESOURCES, Usage, moving};
use super::{Component, OnHost, Procedure, ServiceOnHost, Stop};
use crate::apps::api::{AppState, Call};
use config::desired::{HealthCheck, Probe};
use facts::{Answer, HttpRequest, Question, json};
use model::diagnostic::{beginning, few, write_duration};
use model::{HostName, UnitName};

const LEAVE: &str = include_str!("leave.sh");

/// The pause between two looks at the applications.
const PAUSE: Duration = Duration::from_secs(2);

/// The time within which masters and Marathon are themselves again after a restart.
const SETTLES: Duration = Duration::from_secs(60);

/// The exit status of a question if nothing listens there.
const NOT_CONNECTED: u8 = 7;

const REMEDY: &str = "Make room on other agents and run again, or accept the loss of its tasks with `[rollout] drain = \"never\"`.";

pub(super) struct MesosAgent;

impl Component for MesosAgent {
    fn role(&self) -> &'static str {
        "mesos-agent"
    }

    fn move_tasks(&self, on: &ServiceOnHost<'_>, lists: Vec<String>) -> Option<Arc<dyn Procedure>> {
        Some(Arc::new(Move::new(on, lists)?))
    }

    fn vacate(&self, on: &ServiceOnHost<'_>) -> Option<Arc<dyn Procedure>> {
        Some(Arc::new(vacate::Vacate {
            agent: Move::new(on, Vec::new())?,
            rejoined: on.unit.rejoined.clone(),
        }))
    }
}

/// Moves the tasks of one agent.
struct Move {
    unit: UnitName,
    /// The scripts that list the tasks which the restart would end.
    lists: Vec<String>,
    /// The script that lists all tasks of the agent.
    tasks: String,
    within: Duration,
    /// The questions for the metrics of the agent and of the masters.
    agent: Question,
    masters: Vec<Question>,
    /// The hosts of Marathon with a request for any path. Only they know its password.
    marathons: Vec<(HostName, HttpRequest)>,
}

/// The tasks of an agent that has to leave.
struct Load {
    tasks: BTreeSet<String>,
    usage: Usage,
    apps: BTreeMap<String, Value>,
}

impl Procedure for Move {
    fn run(&self, on: &mut dyn OnHost) -> Result<(), Stop> {
        // Masters and Marathon may have restarted in the same run, and need a moment.
        let mut patience = SETTLES.min(self.within);
        let load = loop {
            let before = moving().clone();
            if before.agents > 0 {
                // Each of them ends within limits of its own.
                patience = on.elapsed() + SETTLES.min(self.within);
            }
            match self.load(on, &before) {
                Ok(None) => return Ok(()),
                Ok(Some(load)) => {
                    let mut now = moving();
                    // Two agents must not count on the same room.
                    if now.changes != before.changes {
                        continue;
                    }
                    now.begin(load.usage);
                    break load;
                }
                Err(Stop::Because(why)) if on.elapsed() < patience => {
                    on.waits("a place for its tasks", why.lines().next().unwrap_or_default());
                }
                Err(stop) => return Err(stop),
            }
            on.ask(&[Question::Script(":".to_owned())], PAUSE)?;
        };
        self.leave(on, &load)
    }
}

impl Move {
    fn new(on: &ServiceOnHost<'_>, lists: Vec<String>) -> Option<Self> {
        let ServiceOnHost { cluster, desired, unit } = on;
        let own = &unit.tasks.as_ref()?.listed_by;
        let health = unit.health.first()?;
        let (path, contains) = ("/metrics/snapshot".to_owned(), None);
        let probe = match &health.probe {
            Probe::Https { folder, .. } => Probe::Https { path, contains, folder: folder.clone() },
            _ => Probe::Http { path, contains },
        };
        let agent = HealthCheck { probe, ..health.clone() };
        let masters = cluster.with_role("mesos-master");
        let masters = masters.filter_map(|host| Some((host.address, host.port("mesos_master_port")?)));
        let masters: Vec<(IpAddr, u16)> = masters.collect();
        // A master that has lost the role leads until it stops, after the agent on the same host.
        let own_master = masters.first().map(|(_, port)| (agent.address, *port));
        let own_master = own_master.filter(|own| !masters.contains(own));
        // Masters use TLS if their agents do.
        let masters = masters.into_iter().chain(own_master).map(|(address, port)| {
            Question::of_health(&HealthCheck { address, port, probe: agent.probe.clone() })
        });
        let marathons = cluster.with_role("marathon").filter_map(|marathon| {
            let port = marathon.port("marathon_port")?;
            Some((marathon.name.clone(), HttpRequest::get(marathon.interface(), port, "/")))
        });
        Some(Self {
            unit: unit.name.clone(),
            lists,
            tasks: desired.facts.iter().find(|fact| fact.name == *own)?.script.to_string(),
            within: cluster.rollout.drain_within.into(),
            masters: masters.collect(),
            marathons: marathons.collect(),
            agent: Question::of_health(&agent),
        })
    }

    /// Has the agent end its tasks, and waits until they run elsewhere. Their room must be reserved in [`moving`].
    fn leave(&self, on: &mut dyn OnHost, load: &Load) -> Result<(), Stop> {
        let until = on.elapsed() + self.within;
        let seconds = self.within.as_secs().to_string();
        // Others may wait for the room that this agent has.
        let limit = self.within + SETTLES;
        let leave = Command::script(LEAVE, [self.unit.as_str(), &seconds]).limit(limit);
        let left = on.run("have the agent end its tasks and leave the cluster", leave);
        moving().has_left(load.usage);
        let moved = left.and_then(|()| self.wait(on, load, until));
        moving().end(load.usage);
        if moved.is_err() {
            // The tasks can then run here again. The first error is the one to report.
            let _ = self.start(on);
        }
        moved
    }

    fn start(&self, on: &mut dyn OnHost) -> Result<(), Stop> {
        on.run("start the agent again", Command::new("systemctl").args(["start", "--", self.unit.as_str()]))
    }

    /// What has to be moved; `None` if there is nothing. No task is ended before it is known that others can take over.
    fn load(&self, on: &mut dyn OnHost, moving: &Moving) -> Result<Option<Load>, Stop> {
        let scripts =
            self.lists.iter().chain([&self.tasks]).cloned().map(Question::Script).collect::<Vec<_>>();
        let answers = on.ask(&scripts, Duration::ZERO)?;
        let lists: Option<Vec<_>> = answers.iter().map(names).collect();
        let Some((tasks, lists)) = lists.and_then(|mut lists| Some((lists.pop()?, lists))) else {
            return Err(because(
                "the host does not say which tasks the restart would end",
                "Look at the agent and at Docker with `status`, and run again.",
            ));
        };
        if tasks.is_empty() || lists.iter().all(BTreeSet::is_empty) {
            return Ok(None);
        }
        let (usage, leader) = self.check_room(on, moving)?;
        let apps = self.apps(on, &tasks, Duration::ZERO)?;
        if !apps.is_empty() {
            let list = agents(on, leader)?;
            let ended = |task: &Value| task["id"].as_str().is_some_and(|id| tasks.contains(id));
            if let Some(why) =
                apps.values().find_map(|app| places::obstacle(app, ended, list["slaves"].as_array()?))
            {
                return Err(because(&beginning(why), REMEDY));
            }
        }
        Ok(Some(Load { tasks, usage, apps }))
    }

    /// Checks that a master leads and that the other agents have as many free resources as the tasks use here. Also returns the
    /// question that the leader has answered.
    fn check_room(&self, on: &mut dyn OnHost, moving: &Moving) -> Result<(Usage, &Question), Stop> {
        let questions: Vec<Question> = [&self.agent].into_iter().chain(&self.masters).cloned().collect();
        let answers = on.ask(&questions, Duration::ZERO)?;
        let mut metrics = answers.iter().map(|answer| {
            let body = answer.body().unwrap_or_default();
            json(&body).unwrap_or_default()
        });
        let own = metrics.next().unwrap_or_default();
        // A running agent that listens at another address than its new one. Only the wait shows whether others have room.
        let changes_address = matches!(answers.first(), Some(Answer::Failed { status: NOT_CONNECTED, .. }));
        if own.is_null() && !changes_address {
            return Err(because(
                "the agent does not say which resources its tasks use",
                "Look at the agent with `status`, and run again.",
            ));
        }
        let elected: Vec<(Value, &Question)> = metrics
            .zip(&self.masters)
            .filter(|(metrics, _)| metrics["master/elected"].as_f64() == Some(1.0))
            .collect();
        let [(all, leader)] = elected.as_slice() else {
            let why = if elected.is_empty() { "no elected master answers" } else { "several masters lead" };
            return Err(because(why, "Look at the masters with `status`, and run again."));
        };
        // Masters may already have lost an agent at its old address.
        let least = usize::from(!changes_address) + moving.leaving + 1;
        if all["master/slaves_active"].as_f64().is_some_and(|active| active < least as f64) {
            return Err(because("it is the only active agent, so its tasks could not run elsewhere", REMEDY));
        }
        let mut usage = Usage::default();
        let amounts = usage.used.iter_mut().zip(&mut usage.free);
        for (((name, unit), taken), (own_used, own_free)) in RESOURCES.iter().zip(moving.taken).zip(amounts) {
            let of =
                |metrics: &Value, at: &str, which: &str| metrics[format!("{at}/{name}_{which}")].as_f64();
            let free = |metrics: &Value, at: &str| Some(of(metrics, at, "total")? - of(metrics, at, "used")?);
            let (Some(total), Some(all), Some(here), Some(used)) = (
                of(all, "master", "total"),
                free(all, "master"),
                free(&own, "slave"),
                of(&own, "slave", "used"),
            ) else {
                continue;
            };
            // An agent may lie at the cost of others that are moved at the same time.
            if here < 0.0 || used < 0.0 || here + used > total {
                return Err(because(
                    "the agent reports other resources than its master",
                    "Look at the agent, and run again.",
                ));
            }
            let free = all - here - taken;
            if free < used {
                let why = format!("its tasks use {used} {unit}, and the other agents have only {free} free");
                return Err(because(&why, REMEDY));
            }
            (*own_used, *own_free) = (used, here);
        }
        Ok((usage, leader))
    }

    /// The applications of these tasks. Tasks of other frameworks have none: their frameworks decide what becomes of them.
    fn apps(
        &self,
        on: &mut dyn OnHost,
        tasks: &BTreeSet<String>,
        pause: Duration,
    ) -> Result<BTreeMap<String, Value>, Stop> {
        let ids: BTreeSet<String> = tasks.iter().filter_map(|task| app_of(task)).collect();
        for (host, marathon) in &self.marathons {
            let calls: Vec<Call> = ids.iter().map(|id| Call::app(id)).collect();
            let request =
                |call: &Call| Question::Http(HttpRequest { path: call.path.clone(), ..marathon.clone() });
            let answers = on.ask_other(host, &calls.iter().map(request).collect::<Vec<_>>(), pause)?;
            let read = |((id, call), answer): ((&String, &Call), &Answer)| {
                let Answer::Bytes(bytes) = answer else { return None };
                match call.read(bytes) {
                    Ok(json) => Some(Some((id.clone(), json["app"].clone()))),
                    Err(error) => error.is_unknown().then_some(None),
                }
            };
            let apps: Option<Vec<_>> = ids.iter().zip(&calls).zip(&answers).map(read).collect();
            if let Some(apps) = apps {
                return Ok(apps.into_iter().flatten().collect());
            }
        }
        match self.marathons.is_empty() {
            true => Ok(BTreeMap::new()),
            false => Err(because(
                "no Marathon answers, which launches its tasks on other agents",
                "Look at Marathon with `status`, and run again.",
            )),
        }
    }

    /// Waits until as many tasks of each application run elsewhere as ran before.
    fn wait(
        &self,
        on: &mut dyn OnHost,
        Load { tasks, apps: before, .. }: &Load,
        until: Duration,
    ) -> Result<(), Stop> {
        let is_moved = |task: &crate::apps::api::Task| {
            !tasks.contains(&task.id) && task.state.as_deref().is_none_or(|state| state == "TASK_RUNNING")
        };
        loop {
            // An election can leave Marathon without an answer for a moment.
            let apps = match self.apps(on, tasks, PAUSE) {
                Err(Stop::Because(_)) if on.elapsed() < until => continue,
                apps => apps?,
            };
            let lacking = apps.iter().filter_map(|(id, app)| {
                let app = AppState::read(app);
                let wanted =
                    before.get(id).map_or(0, |before| AppState::read(before).running).min(app.instances);
                let running = app.tasks.iter().filter(|task| is_moved(task)).count() as u64;
                (running < wanted).then(|| format!("{id} ({running} of {wanted})"))
            });
            let lacking: Vec<String> = lacking.collect();
            if lacking.is_empty() {
                return Ok(());
            }
            if on.elapsed() >= until {
                let limit = write_duration(self.within);
                let why = format!(
                    "after {limit} other agents do not run all of its tasks: {}; it was started again to take them back",
                    few(&lacking)
                );
                return Err(because(&why, REMEDY));
            }
            on.waits("its tasks to run on other agents", &few(&lacking));
        }
    }
}

/// The elected master's list of agents; null if it gives none. `leader` is any question to it.
fn agents(on: &mut dyn OnHost, leader: &Question) -> Result<Value, Stop> {
    let Question::Http(leader) = leader else { return Ok(Value::Null) };
    let agents = Question::Http(HttpRequest { path: "/master/slaves".to_owned(), ..leader.clone() });
    let answer = on.ask(&[agents], Duration::ZERO)?.pop();
    Ok(answer.and_then(|answer| json(&answer.body().ok()?)).unwrap_or_default())
}

fn because(why: &str, remedy: &str) -> Stop {
    Stop::Because(format!("{why}\n{remedy}"))
}

/// The maximum number of tasks of an agent. Marathon is asked about each application that the agent names.
const MOST_TASKS: usize = 5000;

/// The names in a list of tasks: their number, then the names; `None` if the host does not know them, or names too many.
fn names(answer: &Answer) -> Option<BTreeSet<String>> {
    let text = answer.text()?;
    let mut words = text.split_whitespace();
    words.next()?.parse::<u64>().ok()?;
    let names: BTreeSet<String> = words.take(MOST_TASKS + 1).map(ToOwned::to_owned).collect();
    // They become parts of requests to Marathon.
    let is_plain =
        |name: &String| name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    (names.len() <= MOST_TASKS && names.iter().all(is_plain)).then_some(names)
}

/// The application of one of Marathon's tasks, whose name is the application's id with `_` for `/`, a dot and a unique part
/// (`TaskIdRegex` of Marathon 1.1.2), from Marathon 1.6 on with more dots.
fn app_of(task: &str) -> Option<String> {
    let (app, _) = task.split_once(".instance-").or_else(|| task.rsplit_once('.'))?;
    (!app.is_empty()).then(|| format!("/{}", app.replace('_', "/")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_agent_cannot_name_tasks_without_end() {
        let list = |count: usize| {
            let names: String = (0..count).map(|id| format!(" web.{id}")).collect();
            Answer::Bytes(format!("{count}{names}").into_bytes())
        };
        assert_eq!(names(&list(MOST_TASKS)).unwrap().len(), MOST_TASKS);
        assert!(names(&list(MOST_TASKS + 1)).is_none());
        assert!(names(&Answer::Bytes(br"1 web\n.5f1b".to_vec())).is_none());
    }

    const HERE: std::net::IpAddr = std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    /// An agent with two tasks in a cluster that launches as many of them elsewhere as it has room for.
    #[derive(Default)]
    struct Cluster {
        at_old_address: bool,
        /// The CPUs of all agents and of this one: how many there are, and how many are used.
        cpus: [u32; 4],
        active: u32,
        room: usize,
        /// The master's answer about its agents.
        agents: Value,
        left: bool,
        waits: BTreeSet<String>,
        done: Vec<String>,
        elapsed: Duration,
    }

    impl OnHost for Cluster {
        fn ask(&mut self, questions: &[Question], pause: Duration) -> Result<Vec<Answer>, Stop> {
            self.elapsed += pause;
            let answer = |question: &Question| {
                let json = match question {
                    Question::Script(list) => return Answer::Bytes(list.clone().into_bytes()),
                    Question::Http(request) if request.port == 5051 && self.at_old_address => {
                        return Answer::Failed { status: NOT_CONNECTED, said: String::new() };
                    }
                    Question::Http(request) if request.path == "/metrics/snapshot" => {
                        let [all, all_used, own, own_used] = self.cpus;
                        json!({
                            "master/elected": 1.0, "master/slaves_active": self.active,
                            "master/cpus_total": all, "master/cpus_used": all_used,
                            "slave/cpus_total": own, "slave/cpus_used": own_used,
                        })
                    }
                    Question::Http(request) if request.path == "/master/slaves" => self.agents.clone(),
                    Question::Http(request) => {
                        assert_eq!(request.path, "/v2/apps/shop/web");
                        let (names, state) = match self.left {
                            true => (["shop_web.c", "shop_web.d"], "TASK_RUNNING"),
                            false => (["shop_web.a", "shop_web.b"], "TASK_RUNNING"),
                        };
                        let count = if self.left { self.room } else { 2 };
                        let tasks = names
                            .iter()
                            .take(count)
                            .map(|name| json!({"id": name, "state": state, "host": "a"}));
                        let tasks: Vec<Value> = tasks.collect();
                        json!({"app": {"id": "/shop/web", "instances": 2, "tasksRunning": count, "tasks": tasks,
                            "constraints": [["hostname", "UNIQUE"]]}})
                    }
                    _ => return Answer::Nothing,
                };
                Answer::Bytes(format!("HTTP/1.1 200 OK\r\n\r\n{json}").into_bytes())
            };
            Ok(questions.iter().map(answer).collect())
        }

        fn ask_other(
            &mut self,
            host: &HostName,
            questions: &[Question],
            pause: Duration,
        ) -> Result<Vec<Answer>, Stop> {
            assert_eq!(host.as_str(), "master");
            self.ask(questions, pause)
        }

        fn run(&mut self, what: &str, _command: Command) -> Result<(), Stop> {
            self.left = true;
            self.done.push(what.to_owned());
            Ok(())
        }

        fn waits(&mut self, what: &str, reason: &str) {
            self.waits.insert(format!("{what}: {reason}"));
        }

        fn elapsed(&self) -> Duration {
            self.elapsed
        }
    }

    /// The result and the commands of moving the tasks in `ended`.
    fn drain(ended: &str, active: u32, room: usize) -> (Result<(), Stop>, Vec<String>) {
        drain_in(ended, Cluster { active, room, ..Cluster::default() })
    }

    fn drain_in(ended: &str, mut cluster: Cluster) -> (Result<(), Stop>, Vec<String>) {
        (procedure(ended).run(&mut cluster), cluster.done)
    }

    pub(super) fn procedure(ended: &str) -> Move {
        let metrics = |port| Question::Http(HttpRequest::get(HERE, port, "/metrics/snapshot"));
        Move {
            unit: "mesos-slave.service".parse().unwrap(),
            lists: vec![ended.to_owned()],
            tasks: "2 shop_web.a shop_web.b".to_owned(),
            within: Duration::from_secs(60),
            agent: metrics(5051),
            masters: vec![metrics(5050)],
            marathons: vec![("master".parse().unwrap(), HttpRequest::get(HERE, 8080, "/"))],
        }
    }

    #[test]
    fn an_agent_leaves_if_others_can_take_its_tasks() {
        let leaves = "have the agent end its tasks and leave the cluster";
        assert_eq!(drain("1 shop_web.a", 3, 2), (Ok(()), vec![leaves.to_owned()]));
        assert_eq!(drain("0", 3, 2), (Ok(()), Vec::new()), "a restart that ends no task moves none");
        let (alone, done) = drain("1 shop_web.a", 1, 2);
        assert!(matches!(alone, Err(Stop::Because(why)) if why.starts_with("it is the only active agent")));
        assert_eq!(done, Vec::<String>::new());
        let (full, done) = drain("1 shop_web.a", 3, 1);
        let Err(Stop::Because(why)) = full else { panic!("{full:?}") };
        insta::assert_snapshot!(why.lines().next().unwrap(), @"after 1m other agents do not run all of its tasks: /shop/web (1 of 2); it was started again to take them back");
        assert_eq!(done, [leaves, "start the agent again"]);
    }

    #[test]
    fn no_task_is_ended_that_its_constraints_keep_from_other_agents() {
        let agents = ["a", "b"].map(|name| json!({"hostname": name, "active": true}));
        let cluster = Cluster { active: 2, agents: json!({"slaves": agents}), ..Cluster::default() };
        let (stopped, done) = drain_in("1 shop_web.a", cluster);
        assert!(matches!(stopped, Err(Stop::Because(why)) if why.contains("1 of its 2 tasks of /shop/web")));
        assert_eq!(done, Vec::<String>::new());
    }

    #[test]
    fn a_wait_says_which_tasks_are_missing() {
        let mut cluster = Cluster { active: 3, room: 1, ..Cluster::default() };
        assert!(procedure("1 shop_web.a").run(&mut cluster).is_err());
        assert_eq!(Vec::from_iter(cluster.waits), ["its tasks to run on other agents: /shop/web (1 of 2)"]);
    }

    #[test]
    fn an_agent_takes_no_room_from_others_by_false_numbers() {
        let (others, mut cluster) =
            (Moving::default(), Cluster { active: 3, cpus: [24, 10, 8000, 5], ..Cluster::default() });
        assert!(procedure("1 shop_web.a").check_room(&mut cluster, &others).is_err());
    }

    #[test]
    fn an_agent_that_gets_another_address_leaves_without_an_answer() {
        let cluster = Cluster { at_old_address: true, active: 1, room: 2, ..Cluster::default() };
        assert_eq!(drain_in("1 shop_web.a", cluster).0, Ok(()));
    }

    #[test]
    fn agents_that_leave_together_do_not_count_on_the_same_room() {
        let (mut moving, first) = (Moving::default(), Usage { used: [1.0, 0.0], free: [7.0, 0.0] });
        // Three agents with 8 CPUs each: the first uses 1, this one 5, the last 4.
        let free = |moving: &Moving, cpus: [u32; 4]| {
            let mut cluster = Cluster { active: 3, cpus, ..Cluster::default() };
            procedure("1 shop_web.a").check_room(&mut cluster, moving).is_ok()
        };
        assert!(free(&moving, [24, 10, 8, 5]));
        moving.begin(first);
        assert!(!free(&moving, [24, 10, 8, 5]), "what is free on the first does not count");
        moving.has_left(first);
        assert!(!free(&moving, [16, 9, 8, 5]), "nor what its task will use");
        moving.end(first);
        assert!(free(&moving, [24, 10, 8, 5]));
    }

    #[test]
    fn tasks_name_their_applications() {
        let apps = ["shop_web.5f1b", "web.v2.5f1b", "web.instance-5f1b._app.1", "other"].map(app_of);
        let apps = apps.map(Option::unwrap_or_default);
        assert_eq!(apps, ["/shop/web", "/web.v2", "/web", ""]);
    }
}
