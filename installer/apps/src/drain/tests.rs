//! Drains of the agent `a` in a cluster in memory.

mod in_place;
mod killed;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;
use crate::fake::{Fake, Fault, SITE, Services, at_every_step};
use crate::view::tests::{http, typed};
use crate::{Undo, Undone};
use facts::{Answer, HttpRequest};

const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
const LEAVES: &str = "make the agent kill its tasks and leave the cluster";
const STOPS: &str = "stop the agent";
const STARTS: &str = "start the agent again";

/// A cluster with one application.
struct Cluster {
    agents: Vec<Value>,
    /// The application at first, and after each change.
    app: Vec<Value>,
    /// Further applications, which never change.
    others: Vec<Value>,
    /// The number of changes after which the operator interrupts the run.
    interrupted_after: usize,
    /// The time until which Marathon rejects changes that are not forced.
    locked_until: Duration,
    /// The time until which the master lists the last agent as inactive.
    inactive_until: Duration,
    /// A log of the commands and the mutating requests.
    done: Vec<String>,
    /// The application's number of instances in each version. If it is empty, `app` has them, and Marathon has no history.
    history: Vec<u64>,
    /// Whether Marathon's validation rejects the application.
    is_invalid: bool,
    is_marathon_down: bool,
    fake: Fake,
}

impl Cluster {
    fn new(agents: &[Value], app: &[Value]) -> Self {
        Self {
            agents: agents.to_vec(),
            app: app.to_vec(),
            others: Vec::new(),
            interrupted_after: usize::MAX,
            locked_until: Duration::ZERO,
            inactive_until: Duration::ZERO,
            done: Vec::new(),
            history: Vec::new(),
            is_invalid: false,
            is_marathon_down: false,
            fake: Fake::default(),
        }
    }

    fn has(&self, host: &str, kind: &str) -> bool {
        self.fake.records.contains_key(&(host.to_owned(), format!("{kind}-a.json")))
    }

    fn log(&mut self, change: &str) {
        self.done.push(change.to_owned());
        if self.done.len() == self.interrupted_after {
            self.fake.happened = Some(Fault::Interrupt);
        }
    }

    fn now(&self) -> Value {
        let mut app = self.app[self.done.len().min(self.app.len() - 1)].clone();
        if let Some(instances) = self.history.last() {
            app["instances"] = json!(instances);
            app["version"] = json!(format!("{:02}", self.history.len() - 1));
            if app["versionInfo"].is_null() {
                app["versionInfo"] = json!({"lastConfigChangeAt": "00"});
            }
        }
        app
    }

    fn get(&self, path: &str) -> Answer {
        let version =
            path.strip_prefix("/v2/apps/web/versions/").map(|number| number.parse::<usize>().unwrap());
        let versions = (0..self.history.len()).rev().map(|number| format!("{number:02}"));
        let apps = [vec![self.now()], self.others.clone()].concat();
        http(&match version {
            Some(version) => json!({"instances": self.history[version]}),
            None => json!({"apps": apps, "app": self.now(), "versions": Vec::from_iter(versions)}),
        })
    }

    fn change(&mut self, request: &HttpRequest) -> Answer {
        if let Some(now) = self.history.last().copied() {
            let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
            let reverted =
                body["version"].as_str().map(|version| self.history[version.parse::<usize>().unwrap()]);
            // Without a body, the request kills the agent's two tasks.
            let killed = body["ids"].as_array().map_or(2, |ids| ids.len() as u64);
            let next = body["instances"].as_u64().or(reverted).unwrap_or_else(|| now - killed);
            self.history.extend((next != now).then_some(next));
        }
        self.log(format!("{} {}", request.path, request.body).trim());
        http(&json!({}))
    }
}

impl Services for Cluster {
    fn fake(&self) -> &Fake {
        &self.fake
    }

    fn fake_mut(&mut self) -> &mut Fake {
        &mut self.fake
    }

    fn answer(&mut self, question: &Question) -> Answer {
        match question {
            Question::Script(list) => Answer::Bytes(list.clone().into_bytes()),
            Question::Http(request) if request.port == 5050 => {
                let mut agents = self.agents.clone();
                if self.fake.elapsed < self.inactive_until {
                    agents.last_mut().unwrap()["active"] = json!(false);
                }
                http(&json!({"elected_time": 1, "slaves": agents}))
            }
            Question::Http(_) if self.is_marathon_down => Answer::Nothing,
            Question::Http(request) if request.method == "GET" => self.get(&request.path),
            Question::Http(request)
                if self.fake.elapsed < self.locked_until && !request.path.ends_with("force=true") =>
            {
                Answer::Bytes(b"HTTP/1.0 409 Conflict\r\n\r\n{}".to_vec())
            }
            Question::Http(request) if self.is_invalid && request.body.contains("instances") => {
                Answer::Bytes(b"HTTP/1.0 422 Unprocessable\r\n\r\n{}".to_vec())
            }
            Question::Http(request) => self.change(request),
            _ => Answer::Nothing,
        }
    }

    fn execute(&mut self, _: &str, what: &str, _: &Command) -> String {
        self.fake.is_agent_stopped = what != STARTS;
        self.log(what);
        String::new()
    }
}

/// An agent with 8 CPUs.
fn agent(name: &str, used: f64) -> Value {
    json!({"hostname": name, "active": true, "resources": {"cpus": 8, "mem": 1024}, "used_resources": {"cpus": used}})
}

fn task(id: &str, host: &str) -> Value {
    json!({"id": id, "host": host, "state": "TASK_RUNNING", "stagedAt": "1"})
}

fn app(instances: usize, tasks: &[Value]) -> Value {
    json!({"id": "/web", "instances": instances, "cpus": 0.01, "tasksRunning": tasks.len(), "tasks": tasks})
}

/// The drain of an agent that has `tasks`, and whose restart kills those in `ended`.
fn procedure(tasks: &str, ended: &str) -> Move {
    let masters = vec![Question::Http(HttpRequest::get(HERE, 5050, "/state"))];
    Move {
        announced: None,
        address: HERE,
        unit: "mesos-slave.service".parse().unwrap(),
        lists: vec![ended.to_owned()],
        tasks: tasks.to_owned(),
        departure: Departure::Temporary,
        reboots: false,
        resets: false,
        switches_tls: false,
        allowed_downtime: BTreeSet::new(),
        within: Duration::from_secs(60),
        access: Access { agent: "a".parse().unwrap(), masters, undo: Undo::new(&SITE.0) },
    }
}

/// Drains an agent with the tasks `web.1` and `web.2`. Returns the first line of the error, or an empty string on
/// success. Asserts that a dry run predicts any refusal.
fn drain(cluster: &mut Cluster) -> String {
    let procedure = procedure("2 web.1 web.2", "1 web.1");
    let view = procedure.view(cluster).unwrap();
    let predicted = procedure.dry_run(cluster, &view).map(drop);
    let result = procedure.run(cluster, &Drains::default());
    assert_eq!(predicted, if cluster.done.is_empty() { result.clone() } else { Ok(()) });
    match result {
        Ok(()) => String::new(),
        Err(Stop::Because(why) | Stop::Host(why)) => why.message,
        Err(Stop::Interrupted) => "interrupted".to_owned(),
    }
}

/// An application before and after a drain: it has one task on another agent and two on this one, of which `room` are
/// moved.
fn moving(room: usize) -> [Value; 2] {
    let after = [task("web.0", "b"), task("web.3", "b"), task("web.4", "b")];
    [app(3, &[task("web.0", "b"), task("web.1", "a"), task("web.2", "a")]), app(3, &after[..=room])]
}

#[test]
fn an_agent_leaves_if_others_can_take_its_tasks() {
    let mut full = Cluster::new(&[agent("a", 8.0), agent("b", 0.0)], &moving(2));
    assert_eq!((drain(&mut full).as_str(), full.done), ("", vec![LEAVES.to_owned()]));

    let mut unknown = Cluster::new(&[agent("b", 0.0)], &moving(2));
    assert_eq!(drain(&mut unknown), "", "the master has lost it at its old address");

    let mut idle = Cluster::new(&[], &moving(2));
    assert_eq!(procedure("1 web.1", "0").run(&mut idle, &Drains::default()), Ok(()));
    assert!(idle.done.is_empty(), "a restart that ends no task moves none");
}

#[test]
fn no_task_is_ended_that_has_no_place_elsewhere() {
    let refusal = |agents: &[Value], constraints: Value| {
        let mut cluster = Cluster::new(agents, &moving(2));
        cluster.app[0] = app(2, &[task("web.1", "a"), task("web.2", "a")]);
        cluster.app[0]["constraints"] = constraints;
        let why = drain(&mut cluster);
        assert!(cluster.done.is_empty(), "{why}");
        why
    };
    assert!(refusal(&[agent("a", 1.0)], json!([])).starts_with("this is the only active agent"));
    let crowded = refusal(&[agent("a", 5.0), agent("b", 4.0)], json!([]));
    assert_eq!(
        crowded,
        "this agent's tasks use 5 CPUs, 0 MiB, but the other agents have only 4 CPUs, 1024 MiB free"
    );
    let spread = refusal(&[agent("a", 1.0), agent("b", 0.0)], json!([["hostname", "GROUP_BY", "2"]]));
    assert_eq!(
        spread,
        "/web has 2 tasks to move off this agent, but the other agents have room for 1 (each task needs \
         0.01 CPUs, 0 MiB, hostname GROUP_BY 2)"
    );
}

#[test]
fn an_agent_takes_the_tasks_back_that_do_not_come_elsewhere() {
    let mut cluster = Cluster::new(&[agent("a", 1.0), agent("b", 0.0)], &moving(1));
    cluster.app[1]["constraints"] = json!([["@zone", "IS", "x"]]);
    let lacking = "/web (2 of 3, possibly because of the constraint @zone IS x)";
    assert!(
        drain(&mut cluster).starts_with(&format!(
            "timed out after 1m waiting for the tasks to run on other agents: {lacking}"
        ))
    );
    assert_eq!(cluster.done, [LEAVES, STARTS]);
    assert_eq!(
        Vec::from_iter(BTreeSet::from_iter(cluster.fake.messages)),
        [format!("the agent's tasks to run on other agents: {lacking}")]
    );
}

/// An application with both its tasks on the agent, at first and after each change of the drain.
fn gathered() -> [Value; 6] {
    let [first, second, third, fourth] = [("1", "a"), ("2", "a"), ("3", "b"), ("4", "b")]
        .map(|(number, host)| task(&format!("web.{number}"), host));
    let (halved, spread) = (app(1, std::slice::from_ref(&first)), app(2, &[first.clone(), third.clone()]));
    [app(2, &[first, second]), halved.clone(), halved, spread.clone(), spread, app(2, &[third, fourth])]
}

#[test]
fn half_of_an_application_moves_ahead_if_it_has_no_task_elsewhere() {
    let mut cluster = Cluster::new(&[agent("a", 1.0), agent("b", 0.0)], &gathered());
    assert_eq!(drain(&mut cluster), "");
    let [down, up] = [r#"force=false {"instances":1}"#, r#"force=true {"instances":2}"#]
        .map(|call| format!("/v2/apps/web?{call}"));
    assert_eq!(cluster.done, [&down, "stop the agent", &up, STARTS, LEAVES]);
}

fn with_volume(id: &str, host: &str, state: &str) -> Value {
    let staged = (state != "TASK_STAGING").then_some("1");
    json!({"id": id, "host": host, "state": state, "stagedAt": staged, "localVolumes": [{"persistenceId": "v"}]})
}

/// An application with two volumes on the agent and one on another, before and after it is scaled down.
fn resident() -> [Value; 2] {
    let tasks = |state| {
        [
            with_volume("web.1", "a", state),
            with_volume("web.2", "a", state),
            with_volume("web.3", "b", "TASK_RUNNING"),
        ]
    };
    [app(3, &tasks("TASK_RUNNING")), app(1, &tasks("TASK_STAGING"))]
}

const DOWN: &str = "/v2/apps/web/tasks?host=a&scale=true";
const UP: &str = r#"/v2/apps/web?force=true {"instances":3}"#;

#[test]
fn tasks_with_volumes_end_before_their_agent_leaves_and_need_no_other_place() {
    let mut cluster = Cluster::new(&[agent("a", 0.02), agent("b", 8.0)], &resident());
    assert_eq!(drain(&mut cluster), "");
    assert_eq!(cluster.done, [DOWN, LEAVES, UP]);
}

#[test]
fn the_wait_for_suspended_tasks_lists_those_that_do_not_restart() {
    let wait = |app| {
        let outage = Outage { resident: vec!["web.1".into(), "web.3".into()], ..Outage::default() };
        procedure("", "").await_return(&mut Cluster::new(&[], &[app]), &outage)
    };
    let [running, suspended] = resident();
    assert_eq!(wait(running), Ok(()));
    assert!(matches!(wait(suspended), Err(Stop::Because(why)) if why.message.ends_with("volumes: web.1")));
}

#[test]
fn only_a_short_lock_of_marathon_is_waited_for() {
    let locked =
        |seconds| Cluster { locked_until: Duration::from_secs(seconds), ..Cluster::new(&[], &resident()) };
    let mut after_a_wipe = locked(10);
    assert_eq!(drain(&mut after_a_wipe), "");
    assert_eq!(after_a_wipe.done, [DOWN, LEAVES, UP]);
    assert_eq!(
        drain(&mut locked(30)),
        "Marathon did not accept the request to kill the tasks of /web that have persistent volumes"
    );
}

#[test]
fn an_agent_stays_unless_marathon_has_seen_those_tasks_end() {
    let mut deaf = Cluster::new(&[], &resident()[..1]);
    assert_eq!(
        drain(&mut deaf),
        "timed out waiting for the tasks of /web that have persistent volumes to exit"
    );
    assert_eq!(deaf.done, [DOWN, UP, STARTS]);

    let mut interrupted = Cluster { interrupted_after: 1, ..Cluster::new(&[], &resident()) };
    assert_eq!(drain(&mut interrupted), "interrupted");
    assert_eq!(interrupted.done, [DOWN, UP, STARTS]);
}

#[test]
fn a_lost_task_prevents_a_drain_but_an_orphaned_volume_does_not() {
    let drained = |state: &str| {
        let mut cluster = Cluster::new(&[], &resident());
        cluster.app[0]["tasks"].as_array_mut().unwrap().push(with_volume("web.0", "c", state));
        (drain(&mut cluster), cluster.done.is_empty())
    };
    let (why, is_untouched) = drained("TASK_LOST");
    assert!(why.starts_with("the task web.0 of /web on c was lost") && is_untouched, "{why}");
    assert!(!drained("TASK_STAGING").1);
}

#[test]
fn a_replica_ends_only_when_the_last_one_is_back() {
    let mut cluster = Cluster::new(&[], &resident());
    cluster.app[0]["deployments"] = json!([{}]);
    let stopped = procedure("2 web.1 web.2", "1 web.1").run(&mut cluster, &Drains::default());
    assert!(
        matches!(stopped, Err(Stop::Because(why)) if why.message.starts_with("timed out after 1m waiting for /web to have a ready task on another agent"))
    );
    assert!(cluster.done.is_empty());
}

#[test]
fn an_interrupted_split_gives_the_instances_back_and_starts_the_agent() {
    let drain = procedure("0", "0");
    let tasks = ["web.1", "web.2", "web.3"];
    let gathered = app(3, &tasks.map(|id| task(id, "a")));
    let done = |interrupted_after| {
        let mut cluster = Cluster { interrupted_after, ..Cluster::new(&[], &[app(2, &[])]) };
        let split = drain.split(&mut cluster, &tasks.map(str::to_owned).into(), &[&typed(gathered.clone())]);
        assert_eq!(split, Err(Stop::Interrupted));
        cluster.done
    };
    let down = r#"/v2/apps/web?force=false {"instances":2}"#;
    assert_eq!(done(1), [down, UP, STARTS]);
    assert_eq!(done(2), [down, "stop the agent", UP, STARTS]);
}

#[test]
fn a_split_ends_only_when_the_agent_has_registered_again() {
    let split = |is_active: bool| {
        let mut own = agent("a", 0.0);
        own["active"] = is_active.into();
        procedure("0", "0").split(
            &mut Cluster::new(&[own, agent("b", 0.0)], &[app(2, &[])]),
            &BTreeSet::new(),
            &[],
        )
    };
    assert_eq!(split(true), Ok(()));
    assert!(matches!(split(false), Err(Stop::Because(why)) if why.message.contains("has not re-registered")));
}

#[test]
fn an_agent_behind_nat_is_found_by_what_it_announces() {
    let drain =
        Move { announced: Some(("a.example.org".to_owned(), [192, 0, 2, 1].into())), ..procedure("0", "0") };
    let is = |name: &str, pid: &str| {
        drain.is(&serde_json::from_value(json!({"hostname": name, "pid": pid})).unwrap())
    };
    assert!(is("a.example.org", "slave(1)@192.0.2.9:5051"));
    assert!(is("a.example.com", "slave(1)@192.0.2.1:5051"));
    assert!(!is("b.example.org", "slave(1)@192.0.2.9:5051"));
}
