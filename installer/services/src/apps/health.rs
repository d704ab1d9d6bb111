//! Judges the view of applications, for `status`, `verify` and `apps list`.
//!
//! A fault of the cluster fails a check. What an application does wrong by itself is a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

use super::view::{App, Failure, Master, Task, View, task_names};
use super::{addresses, framework, places, store, volumes};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use facts::Question;
use facts::finding::{Finding, Level, NamedCheck};
use facts::proof::{Asked, Proof};
use model::diagnostic::{few, quantity, shortened};

const TASKS: &str = "tasks-known";
const CONTAINERS: &str = "containers-known";
const APPLICATIONS: &str = "applications";
const VOLUMES: &str = "volumes-in-use";

/// The checks of applications.
pub const CHECKS: &[NamedCheck] = &[
    framework::CHECK,
    NamedCheck { name: TASKS, about: "the elected master knows every task that Marathon lists as running" },
    NamedCheck { name: CONTAINERS, about: "no container runs a task that Marathon has given up" },
    NamedCheck {
        name: addresses::HELD,
        about: "Calico routes the address of each running task, and no address is held twice",
    },
    NamedCheck { name: APPLICATIONS, about: "no application crashes, is unhealthy or is stuck; a warning" },
    NamedCheck { name: VOLUMES, about: "no persistent volume is lost or spare; a warning" },
];

/// The time within which agents register with a new master, and Marathon hears of their tasks.
const SETTLES: Duration = Duration::from_secs(60);

/// The time for which the failure of a task marks its application.
const RECENT: Duration = Duration::from_secs(120);

/// The time after a change within which an application need not have its tasks.
const STARTING: Duration = Duration::from_secs(60);

/// The most applications that get a warning each.
const MOST_WARNINGS: usize = 20;

/// How an application is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// All its tasks are running.
    Running,
    /// Tasks are on their way.
    Waiting,
    /// Tasks are missing, and it does not look as if they will come.
    Stuck,
    /// Tasks have failed lately.
    Failing,
    /// Tasks do not pass their health checks.
    Unhealthy,
    /// Tasks are listed as running, and no agent is known to run them.
    Lost,
}

impl std::fmt::Display for Condition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

impl View {
    /// The condition of an application, with its cause.
    pub fn condition(&self, app: &App) -> (Condition, Option<String>) {
        let phantoms = self.phantoms(app).count();
        if phantoms > 0 {
            let cause = format!("the master does not know {phantoms} of its tasks");
            return (Condition::Lost, Some(cause));
        }
        let running = app.tasks.iter().filter(|task| task.is_running());
        let unhealthy = running.clone().filter(|task| task.is_healthy() == Some(false)).count();
        let is_short = (running.count() as u64) < app.instances;
        let failure = app.own_failure().filter(|_| app.instances > 0);
        let is_within = |time: &str, limit| self.since(time).is_some_and(|passed| passed < limit);
        if let Some(failure) = failure.filter(|failure| is_within(&failure.timestamp, RECENT)) {
            return (Condition::Failing, Some(failure.cause()));
        }
        if unhealthy > 0 && !is_within(&app.version, STARTING) {
            let cause = format!("{unhealthy} of its tasks do not pass their health checks");
            return (Condition::Unhealthy, Some(cause));
        }
        if !is_short && !app.is_deploying() {
            return (Condition::Running, None);
        }
        if let Some(obstacle) = self.obstacle(app) {
            return (Condition::Stuck, Some(obstacle));
        }
        if is_within(&app.version, STARTING) {
            return (Condition::Waiting, None);
        }
        match failure {
            // Marathon pauses longer after each failure, up to an hour.
            Some(failure) => (Condition::Failing, Some(failure.cause())),
            None if app.unready() > 0 => (
                Condition::Stuck,
                Some(format!("{} of its tasks have not passed their health checks", app.unready())),
            ),
            None if app.is_deploying() => {
                (Condition::Stuck, Some(format!("its deployment of {} has not ended", app.version)))
            }
            None => (Condition::Waiting, None),
        }
    }

    /// What keeps the missing tasks of an application from being launched.
    fn obstacle(&self, app: &App) -> Option<String> {
        let master = self.master.as_ref().filter(|_| app.missing() > 0)?;
        if let Some(task) = app.tasks.iter().find(|task| self.misses_volume(task)) {
            return Some(format!("a task waits for a volume that {} no longer has", task.host));
        }
        match app.tasks.iter().find(|task| task.is_suspended()) {
            Some(task) if is_active(master, &task.host) => None,
            Some(task) => Some(format!("a task waits for its volume on {}, which is away", task.host)),
            None => places::no_place(app, &master.agents),
        }
    }

    /// The tasks that Marathon lists as running, and that the master does not know.
    fn phantoms<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Task> {
        let is_unknown = |task: &Task| self.master.as_ref().is_some_and(|it| !it.tasks.contains(&task.id));
        app.tasks.iter().filter(move |task| task.is_running() && is_unknown(task))
    }
}

impl Failure {
    fn cause(&self) -> String {
        let host = self.host.as_deref().unwrap_or("an agent");
        let message = shortened(self.message.split_whitespace().collect::<Vec<_>>().join(" "), 300);
        format!("a task failed on {host} at {}: {message}", self.timestamp)
    }
}

fn is_active(master: &Master, host: &str) -> bool {
    master.agents.iter().any(|agent| agent.active && agent.hostname == host)
}

/// The questions for a host.
pub fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let mut questions = View::questions(cluster, host, desired);
    questions.extend(containers_question(host, desired));
    questions.extend(store::endpoints_question(cluster, host, desired));
    if cluster.has("marathon") { questions } else { Vec::new() }
}

/// The question for the tasks that have a container on an agent.
fn containers_question(host: &ClusterHost, desired: &DesiredHost) -> Option<Question> {
    let list = desired.facts.iter().find(|fact| fact.name.as_str() == "docker_tasks")?;
    host.has("mesos-agent").then(|| Question::Script(list.script.to_string()))
}

/// The time for which a failed check may still pass after a change; `None` if it is none of these, or waiting does not help.
pub fn settles_within(finding: &Finding) -> Option<Duration> {
    [TASKS, CONTAINERS, addresses::HELD].contains(&finding.name.as_str()).then_some(SETTLES)
}

/// Judges the answers. There is nothing to say without applications or without Marathon, whose own checks fail then.
pub fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    let Some(view) = View::of(proof) else { return Vec::new() };
    let mut findings = Vec::new();
    if let Some(master) = &view.master {
        findings.extend(framework::finding(proof.cluster, master));
        findings.extend(tasks_known(proof, &view, master));
        let live: BTreeSet<&str> = view.apps.iter().flat_map(App::live_tasks).map(|task| &*task.id).collect();
        findings.extend(proof.hosts.iter().filter_map(|asked| containers_known(asked, master, &live)));
        findings.extend(addresses::held(proof, &view, master));
    }
    findings.extend(applications(&view));
    findings.extend(
        view.apps.iter().flat_map(|app| unused_volumes(proof.cluster, &view, app)).take(MOST_WARNINGS),
    );
    findings
}

fn tasks_known(proof: &Proof<'_>, view: &View, master: &Master) -> Vec<Finding> {
    let mut phantoms: BTreeMap<_, Vec<(&App, &Task)>> = BTreeMap::new();
    for app in &view.apps {
        for task in view.phantoms(app) {
            let host = proof.cluster.host(&task.host).map(|host| &host.name);
            phantoms.entry(host).or_default().push((app, task));
        }
    }
    let running = view.apps.iter().flat_map(|app| &app.tasks).filter(|task| task.is_running()).count();
    if phantoms.is_empty() && running > 0 {
        let seen = format!("the master knows Marathon's {}", quantity(running, "running task"));
        return vec![Finding::proof(TASKS, None, true, seen)];
    }
    // A host that is left out or does not answer is not judged.
    let asked: BTreeSet<_> = proof.hosts.iter().map(|asked| &asked.host.name).collect();
    phantoms.retain(|host, _| host.is_none_or(|host| asked.contains(host)));
    let finding = |(host, tasks): (_, Vec<(&App, &Task)>)| {
        let apps: BTreeSet<&str> = tasks.iter().map(|(app, _)| app.id.as_str()).collect();
        let count = quantity(tasks.len(), "task");
        let seen =
            format!("Marathon lists {count} of {} as running, which the master does not know", few(apps));
        let is_away =
            |task: &Task| master.agents.iter().all(|agent| task.slave_id.as_ref() != Some(&agent.id));
        let waits = master.waits_until.filter(|until| view.now < Some(*until));
        let next = "Marathon replaces them when it next compares its tasks with the master's";
        let remedy = match waits.filter(|_| tasks.iter().any(|(_, task)| is_away(task))) {
            Some(until) => format!(
                "The master may wait until {until} for the agent to return with its former id. After that, {next}."
            ),
            None => format!("{next}: by default every 30 s."),
        };
        Finding::proof(TASKS, host, false, seen).with_remedy(remedy)
    };
    phantoms.into_iter().map(finding).collect()
}

/// Only an agent that is registered has told the master its tasks.
fn containers_known(asked: &Asked<'_>, master: &Master, live: &BTreeSet<&str>) -> Option<Finding> {
    let host = &asked.host.name;
    let tasks = task_names(asked.answer(&containers_question(asked.host, asked.desired)?))?;
    if tasks.is_empty() || !is_active(master, host.as_str()) {
        return None;
    }
    let strays = few(tasks.iter().filter(|id| !master.tasks.contains(*id) && !live.contains(id.as_str())));
    if strays.is_empty() {
        return Some(Finding::proof(
            CONTAINERS,
            Some(host),
            true,
            "the master knows the task of each container",
        ));
    }
    let seen =
        format!("containers run tasks that were given up, perhaps beside their replacements: {strays}");
    let remedy = "End each with `docker stop`; the name of its task is MESOS_TASK_ID in `docker inspect`.";
    Some(Finding::proof(CONTAINERS, Some(host), false, seen).with_remedy(remedy))
}

fn applications(view: &View) -> Vec<Finding> {
    let mut troubled = view.apps.iter().filter_map(|app| match view.condition(app) {
        (Condition::Running | Condition::Waiting | Condition::Lost, _) => None,
        (condition, cause) => Some(format!("{} is {condition}: {}", app.id, cause?)),
    });
    let mut seen: Vec<String> = troubled.by_ref().take(MOST_WARNINGS).collect();
    let others = troubled.count();
    seen.extend((others > 0).then(|| format!("`apps list` shows {others} more")));
    if seen.is_empty() && !view.apps.is_empty() {
        let seen = format!("of {}, none crashes or is stuck", quantity(view.apps.len(), "application"));
        return vec![Finding::proof(APPLICATIONS, None, true, seen)];
    }
    seen.into_iter().map(|seen| Finding::new(APPLICATIONS, None, Level::Warned, seen)).collect()
}

/// The volumes of lost tasks, those that are missed, and the spare ones of an application that runs.
fn unused_volumes(cluster: &Cluster, view: &View, app: &App) -> Vec<Finding> {
    let warning = |task: &Task, state: String, remedy: &str| {
        let host = cluster.host(&task.host);
        let folders = task.local_volumes.iter().map(|volume| volumes::folder(cluster, host, volume));
        let seen = format!("the task {} {state} {}", task.id, few(folders));
        Finding::new(VOLUMES, host.map(|host| &host.name), Level::Warned, seen).with_remedy(remedy)
    };
    let lost = app.tasks.iter().filter(|task| task.has_lost_volumes()).map(|task| {
        let state = format!("was lost with its agent, and {} goes on without its data in", app.id);
        warning(task, state, "Get the data back: docs/emergencies.md#a-lost-volume")
    });
    let missed = app.tasks.iter().filter(|task| view.misses_volume(task)).map(|task| {
        let state = format!("of {} cannot start, since its agent has given up its volume", app.id);
        warning(task, state, "Get the data back: docs/emergencies.md#a-lost-volume")
    });
    let runs = app.live_tasks().next().is_some();
    let spare = app.spares().filter(|task| runs && !view.misses_volume(task)).map(|task| {
        let state = format!("does not run, and a restarted task of {} could get its spare volume", app.id);
        warning(task, state, "Save its data and wipe it: docs/maintenance.md#persistent-volumes")
    });
    lost.chain(missed).chain(spare).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::view::tests::{http, typed};
    use super::super::view::volumes_on_agents;
    use super::*;

    /// The end of the id of a volume from 2022.
    const MADE: &str = "c232ab00-9414-11ec-b3c8-9f6bdeced846";

    /// The condition at 12:00 of an app from 11:00 with these keys, whose task `web.a` the master knows.
    fn condition(keys: Value) -> String {
        let mut app = json!({"id": "/web", "instances": 1, "cpus": 1, "mem": 32, "version": "2030-01-01T11:00:00.000Z",
            "tasks": [{"id": "web.a", "state": "TASK_RUNNING", "host": "a"}]});
        app.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        let state = json!({"elected_time": 1, "frameworks": [{"tasks": [{"id": "web.a"}]}],
            "slaves": [{"hostname": "a", "active": true, "resources": {"cpus": 2, "mem": 64}}]});
        let master = Master::elected([&http(&state)]).ok();
        let reserved =
            json!({"db": [{"name": "cpus"}, {"disk": {"persistence": {"id": format!("web#kept#{MADE}")}}}]});
        let agents = json!({"slaves": [{"hostname": "a", "reserved_resources_full": reserved}]});
        let volumes = volumes_on_agents(agents).into_iter().collect();
        let view = View { master, volumes, now: "2030-01-01T12:00:00Z".parse().ok(), ..View::default() };
        let (condition, cause) = view.condition(&typed(app));
        format!("{condition}: {}", cause.unwrap_or_default())
    }

    fn failure(state: &str, time: &str, version: &str) -> Value {
        json!({"state": state, "host": "a", "message": "exited with status 1",
            "timestamp": format!("2030-01-01T{time}:00.000Z"), "version": format!("2030-01-01T{version}:00.000Z")})
    }

    #[test]
    fn an_application_fails_by_its_own_recent_failures() {
        let after = |failure: Value| condition(json!({"lastTaskFailure": failure}));
        let failing = "failing: a task failed on a at 2030-01-01T11:59:00.000Z: exited with status 1";
        assert_eq!(after(failure("TASK_FAILED", "11:59", "11:00")), failing);
        assert_eq!(after(failure("TASK_FAILED", "11:30", "11:00")), "running: ", "long ago");
        assert_eq!(after(failure("TASK_FAILED", "11:59", "10:00")), "running: ", "corrected since");
        assert_eq!(after(failure("TASK_LOST", "11:59", "11:00")), "running: ", "its agent has left");
        let mut rebooted = failure("TASK_FAILED", "11:59", "11:00");
        rebooted["message"] = "Abnormal executor termination".into();
        assert_eq!(after(rebooted), "running: ", "its host has lost power");
        let paused = json!({"tasks": [], "lastTaskFailure": failure("TASK_FAILED", "11:30", "11:00")});
        assert!(condition(paused).starts_with("failing"));
    }

    #[test]
    fn a_restart_on_a_volume_is_no_failure_once_it_has_succeeded() {
        let mut met = failure("TASK_FAILED", "11:59", "11:00");
        met["message"] = "Executor terminated".into();
        let with = |task: Value| condition(json!({"lastTaskFailure": met, "tasks": [task]}));
        let runs = json!({"id": "web.a", "state": "TASK_RUNNING", "stagedAt": "1", "localVolumes": [{}]});
        assert_eq!(with(runs), "running: ");
        assert!(with(json!({"state": "TASK_STAGING", "localVolumes": [{}]})).starts_with("failing"));
        assert!(with(json!({"id": "web.a", "state": "TASK_RUNNING"})).starts_with("failing"));
    }

    #[test]
    fn a_task_whose_volume_is_gone_is_stuck() {
        let waiting_for = |id: String| {
            condition(
                json!({"tasks": [{"state": "TASK_STAGING", "host": "a", "localVolumes": [{"persistenceId": id}]}]}),
            )
        };
        assert_eq!(waiting_for(format!("web#kept#{MADE}")), "waiting: ");
        assert_eq!(
            waiting_for(format!("web#gone#{MADE}")),
            "stuck: a task waits for a volume that a no longer has"
        );
        assert_eq!(
            waiting_for(format!("web#new#{}", MADE.replace("11ec", "11ff"))),
            "waiting: ",
            "it is being made"
        );
    }

    #[test]
    fn an_application_that_lacks_tasks_has_the_cause() {
        let unique = json!({"instances": 2, "constraints": [["hostname", "UNIQUE"]]});
        assert_eq!(
            condition(unique),
            "stuck: no agent has a place for a task (1 CPUs, 32 MiB, hostname UNIQUE)"
        );
        assert_eq!(condition(json!({"instances": 2})), "waiting: ");
        assert!(condition(json!({"deployments": [{}]})).starts_with("stuck: its deployment"));
        assert_eq!(
            condition(json!({"deployments": [{}], "version": "2030-01-01T11:59:30.000Z"})),
            "waiting: "
        );
        let unready = json!({"deployments": [{}], "healthChecks": [{}]});
        assert_eq!(condition(unready), "stuck: 1 of its tasks have not passed their health checks");
        let away = json!({"tasks": [{"state": "TASK_STAGING", "host": "b", "localVolumes": [{}]}]});
        assert_eq!(condition(away), "stuck: a task waits for its volume on b, which is away");
        let sick = json!({"id": "web.a", "state": "TASK_RUNNING", "healthCheckResults": [{"alive": false}]});
        assert!(condition(json!({"tasks": [sick]})).starts_with("unhealthy"));
        assert!(condition(json!({"tasks": [{"id": "web.b", "state": "TASK_RUNNING"}]})).starts_with("lost"));
    }
}
