//! Classifies an application as running, waiting, stuck and so on, and determines the cause. `status`, `verify`,
//! `apps list` and `apps launch` all use this classification.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;

use crate::view::places;
use crate::view::standings::Standing;
use crate::view::{Agent, App, Failure, Task, View};
use facts::checkpoints::Cause;
use model::diagnostic::{few, shortened};

/// How long after a task failure its application is reported as failing.
const RECENT: Duration = Duration::from_secs(120);

/// For this long after an application is changed or scaled, its missing or unhealthy tasks are treated as still
/// starting.
const STARTING: Duration = Duration::from_secs(60);

/// Substrings of launch failure messages that indicate a host problem rather than a bad definition.
const HOST_FAULTS: [&str; 2] = ["space left on device", "Cannot connect to the Docker daemon"];

/// The condition of an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// All of its tasks are running.
    Running,
    /// Tasks are waiting to be launched or are starting.
    Waiting,
    /// Tasks are missing and are unlikely to be launched.
    Stuck,
    /// Tasks have failed recently.
    Failing,
    /// Tasks keep ending, and are replaced.
    Restarting,
    /// Tasks do not pass their health checks.
    Unhealthy,
    /// Marathon lists tasks as running, but no agent is known to run them.
    Lost,
    /// All of its tasks are running, but one uses an empty replacement volume because the volume with its data was
    /// lost.
    Replaced,
    /// An `apps recover` or `apps move` has not finished, so a task waits for its data.
    Recovering,
}

/// The reason why Marathon cannot launch a task.
pub(crate) enum Obstacle {
    /// The application's definition requires something that no agent can provide.
    Definition(String),
    /// The cause is in the cluster, such as a disconnected agent, and may be temporary.
    Cluster(String),
    /// The task is waiting for a persistent volume that its agent no longer has.
    Volume(String),
}

impl std::fmt::Display for Condition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

impl View {
    /// Classifies `app` as running, waiting, stuck and so on. Also returns a description of the cause, if there is a
    /// problem.
    pub fn condition(&self, app: &App) -> (Condition, Option<String>) {
        let standings = app.standings();
        if let Some(command) = self.unfinished_copy(app) {
            let cause = format!("`{command}` has not finished; unless it is still running, run it again");
            return (Condition::Recovering, Some(cause));
        }
        if app.is_undecided() {
            let cause =
                "it is unknown which of its volumes has the latest data; `status` shows how to choose";
            return (Condition::Stuck, Some(cause.to_owned()));
        }
        let restarts = self.now.and_then(|now| self.restarts(&app.id).ongoing(now));
        let (condition, cause) = match self.condition_of_tasks(app) {
            (Condition::Running | Condition::Waiting, None) if restarts.is_some() => {
                (Condition::Restarting, restarts)
            }
            other => other,
        };
        let with_data = standings.tasks.iter().filter(|entry| entry.standing != Standing::Spare);
        let lost = few(with_data.filter(|entry| app.has_lost(entry)).map(|entry| &entry.holder.host));
        if lost.is_empty() || app.instances == 0 {
            return (condition, cause);
        }
        let loss = "the application lost its persistent volume";
        let data = format!("its original data is on {lost}, and `apps recover` restores that data");
        match (condition, cause) {
            _ if app.is_held() => (Condition::Stuck, Some(format!("{loss}, and waits; {data}"))),
            (Condition::Running | Condition::Restarting, _) => {
                (Condition::Replaced, Some(format!("{loss} and is running on a new, empty one; {data}")))
            }
            (_, Some(cause)) => (condition, Some(format!("{loss}; {data}; {cause}"))),
            (_, None) => (Condition::Stuck, Some(format!("{loss}; {data}"))),
        }
    }

    pub(crate) fn condition_of_tasks(&self, app: &App) -> (Condition, Option<String>) {
        let unreachable: Vec<&Task> = app.unreachable_tasks().collect();
        if !unreachable.is_empty() {
            let (tasks, outlook) = (of_its_tasks(&unreachable), self.outlook(app.waits_for_data()));
            let serving = app.still_serving();
            let cause = format!("the agent of {tasks} is unreachable ({serving} still serving); {outlook}");
            return (Condition::Stuck, Some(cause));
        }
        let unknown_tasks: Vec<&Task> = self.unknown_tasks(app).collect();
        if !unknown_tasks.is_empty() {
            return (
                Condition::Lost,
                Some(format!("the master has no record of {}", of_its_tasks(&unknown_tasks))),
            );
        }
        let obstacle = match self.obstacle(app) {
            Some(Obstacle::Cluster(cause) | Obstacle::Volume(cause)) => {
                return (Condition::Stuck, Some(cause));
            }
            Some(Obstacle::Definition(cause)) => Some(cause),
            None => None,
        };
        let cut_off: Vec<&Task> = app.live_tasks().filter(|task| self.is_disconnected(task)).collect();
        if !cut_off.is_empty() {
            return (
                Condition::Stuck,
                Some(format!(
                    "the master has lost the connection to an agent that runs {}",
                    of_its_tasks(&cut_off)
                )),
            );
        }
        if app.is_paused {
            return (Condition::Waiting, None);
        }
        if app.has_overshot() {
            let cause = format!(
                "Marathon has started too many tasks to finish its deployment; run `apps restart INVENTORY {} --force`",
                app.id
            );
            return (Condition::Stuck, Some(cause));
        }
        let running = app.tasks.iter().filter(|task| task.is_running());
        let unhealthy: Vec<&Task> = running.clone().filter(|task| task.is_healthy() == Some(false)).collect();
        let is_short = (running.clone().count() as u64) < app.instances;
        let failure = app.own_failure().filter(|_| app.instances > 0);
        let is_within = |time: &str, limit| self.since(time).is_some_and(|passed| passed < limit);
        if let Some(failure) = failure.filter(|failure| is_within(&failure.timestamp, RECENT)) {
            return (Condition::Failing, Some(failure.cause()));
        }
        if !unhealthy.is_empty() && !is_within(&app.version, STARTING) {
            return (
                Condition::Unhealthy,
                Some(format!("health checks are failing for {}", of_its_tasks(&unhealthy))),
            );
        }
        let outdated: Vec<&Task> = app.outdated_tasks().collect();
        if !outdated.is_empty() && !app.is_deploying() && app.instances > 0 {
            let tasks = of_its_tasks(&outdated);
            let cause = format!("a cancelled deployment has not replaced {tasks}; run `apps launch` again");
            return (Condition::Stuck, Some(cause));
        }
        if !is_short && !app.is_deploying() {
            return (Condition::Running, None);
        }
        if obstacle.is_some() {
            return (Condition::Stuck, obstacle);
        }
        if is_within(&app.version, STARTING) {
            // A new definition does not end an outage until one of its tasks serves.
            let earlier = app.earlier_failure().filter(|last| is_within(&last.timestamp, RECENT));
            return match earlier.filter(|_| is_short && app.serving_tasks().next().is_none()) {
                Some(failure) => (Condition::Failing, Some(failure.cause())),
                None => (Condition::Waiting, None),
            };
        }
        match failure {
            // The failure is not recent, but still explains the missing tasks: Marathon delays each relaunch longer
            // after a failure, up to an hour.
            Some(failure) => (Condition::Failing, Some(failure.cause())),
            None if app.unready() > 0 => {
                let unready: Vec<&Task> = running.filter(|task| task.is_healthy() != Some(true)).collect();
                (
                    Condition::Stuck,
                    Some(format!("health checks have not passed for {}", of_its_tasks(&unready))),
                )
            }
            None if app.is_deploying() => (
                Condition::Stuck,
                Some(format!("the deployment of version {} has not finished", app.version)),
            ),
            None => (Condition::Waiting, None),
        }
    }

    /// Returns the reason why Marathon cannot launch the tasks that `app` is missing. Returns `None` if no task is
    /// missing, or if no reason is known.
    pub(crate) fn obstacle(&self, app: &App) -> Option<Obstacle> {
        if app.is_paused {
            return None;
        }
        // A task that is being launched will fail in the same way, so only running tasks count here.
        let running = app.tasks.iter().filter(|task| task.is_running()).count() as u64;
        if let Some(failure) = app.own_failure().filter(|_| running < app.instances || app.is_deploying())
            && let Some(shortage) = self.shortages.behind(app, failure)
        {
            return Some(Obstacle::Cluster(format!("{shortage}, and {}", failure.cause())));
        }
        let master = self.master.as_ref().filter(|_| app.missing() > 0)?;
        if let Some(task) = app.tasks.iter().find(|task| self.misses_volume(task)) {
            return Some(Obstacle::Volume(format!(
                "a task is waiting for a volume that {} no longer has",
                task.host
            )));
        }
        if self.has_no_role && app.volume_sizes().next().is_some() {
            let cause =
                "Marathon cannot reserve the persistent volume without `mesos_role` in `marathon_options`";
            return Some(Obstacle::Cluster(cause.to_owned()));
        }
        let is_recent =
            |failure: &Failure| self.since(&failure.timestamp).is_some_and(|passed| passed < RECENT);
        if let Some(failure) =
            app.own_failure().filter(|failure| failure.is_denied_start() && is_recent(failure))
        {
            return Some(Obstacle::Cluster(format!(
                "{} has not given a task its volume; `journalctl -u mesos-slave` there has the reason, such as \
                 an unreachable `volume-gate` (docs/volumes.md#wait-for-the-data)",
                failure.host.as_deref().unwrap_or("an agent")
            )));
        }
        let is_host_fault =
            |failure: &&Failure| HOST_FAULTS.iter().any(|part| failure.message.contains(part));
        if let Some(failure) = app.own_failure().filter(is_host_fault) {
            return Some(Obstacle::Cluster(failure.cause()));
        }
        if let Some(conflict) = places::excluded_volume(app, &master.agents) {
            return Some(Obstacle::Definition(conflict));
        }
        let (near, away): (Vec<&Task>, Vec<&Task>) = app
            .tasks
            .iter()
            .filter(|task| task.is_suspended())
            .partition(|task| master.is_active(&task.host));
        if near.len() >= app.missing() {
            return None;
        }
        if let Some(task) = away.first() {
            return Some(Obstacle::Cluster(format!(
                "a task is waiting for its volume on {}, which is not connected to the master",
                task.host
            )));
        }
        let (active, inactive): (Vec<&Agent>, Vec<&Agent>) =
            master.agents.iter().partition(|agent| agent.active);
        if active.is_empty() {
            return Some(Obstacle::Cluster("no agent is connected to the master".to_owned()));
        }
        let cause = places::placement_failure(app, &active, &master.agents)?;
        Some(
            match inactive
                .iter()
                .find(|agent| places::placement_failure(app, &[**agent], &master.agents).is_none())
            {
                Some(agent) => Obstacle::Cluster(format!(
                    "a task would fit on {}, which is not connected to the master",
                    agent.hostname
                )),
                None => Obstacle::Definition(cause),
            },
        )
    }

    pub(crate) fn is_disconnected(&self, task: &Task) -> bool {
        let mut agents = self.master.iter().flat_map(|master| &master.agents);
        agents.any(|agent| !agent.active && task.slave_id.as_ref() == Some(&agent.id))
    }

    /// Returns the tasks of `app` that Marathon lists as running, but that the Mesos master has no record of.
    pub(crate) fn unknown_tasks<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Task> {
        let is_unknown = |task: &Task| self.master.as_ref().is_some_and(|it| !it.tasks.contains(&task.id));
        app.tasks.iter().filter(move |task| task.is_running() && is_unknown(task))
    }
}

impl Failure {
    fn cause(&self) -> String {
        let host = self.host.as_deref().unwrap_or("an agent");
        let message = match Cause::of_message(&self.message) {
            // The message has pages of statistics, and a limit that includes the executor's memory.
            cause @ Cause::OutOfMemory => cause.to_string(),
            // Only the agent knows why Docker's container was killed.
            Cause::Signalled(signal) if signal == "Killed" => {
                "it was killed; `apps list INVENTORY APP` shows whether it ran out of memory".to_owned()
            }
            _ => shortened(self.message.split_whitespace().collect::<Vec<_>>().join(" "), 300),
        };
        format!("a task failed on {host} at {}: {message}", self.timestamp)
    }
}

/// Formats a task count with its hosts, such as `2 of the application's tasks (on agent-1, agent-2)`.
fn of_its_tasks(tasks: &[&Task]) -> String {
    let hosts: BTreeSet<&str> = tasks.iter().map(|task| task.host.as_str()).collect();
    format!("{} of the application's tasks (on {})", tasks.len(), few(hosts))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::view::tests::{http, typed};
    use crate::view::{Master, volumes_on_agents};

    /// The UUID part of the ID of a volume that was created in 2022.
    const MADE: &str = "c232ab00-9414-11ec-b3c8-9f6bdeced846";

    /// The condition at 12:00 of an app deployed at 11:00, with `keys` overriding its defaults. The master knows its
    /// task `web.a`.
    fn condition(keys: Value) -> String {
        let mut app = json!({"id": "/web", "instances": 1, "cpus": 1, "mem": 32, "version": "2030-01-01T11:00:00.000Z",
            "tasks": [{"id": "web.a", "state": "TASK_RUNNING", "host": "a"}]});
        app.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        let state = json!({"elected_time": 1, "frameworks": [{"tasks": [{"id": "web.a"}]}],
            "slaves": [{"hostname": "a", "active": true, "resources": {"cpus": 2, "mem": 64, "disk": 100}},
                {"id": "off", "hostname": "c", "resources": {"cpus": 1, "mem": 32}}]});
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
        let mut killed = failure("TASK_FAILED", "11:59", "11:00");
        killed["message"] = "Container exited on error: exited with status 137".into();
        assert!(after(killed).ends_with("shows whether it ran out of memory"));
        let paused = json!({"tasks": [], "lastTaskFailure": failure("TASK_FAILED", "11:30", "11:00")});
        assert!(condition(paused).starts_with("failing"));
    }

    #[test]
    fn a_deployment_with_too_many_new_tasks_needs_a_restart() {
        let with_two_of = |version: &str| {
            let task = json!({"id": "web.a", "state": "TASK_RUNNING", "version": format!("2030-01-01T{version}:00.000Z")});
            condition(json!({"tasks": [task, task], "deployments": [{"id": "d"}]}))
        };
        assert!(with_two_of("11:00").ends_with("run `apps restart INVENTORY /web --force`"));
        assert!(!with_two_of("10:00").contains("restart"), "it is being scaled down");
    }

    #[test]
    fn a_new_definition_does_not_hide_that_no_task_serves() {
        let after = |time: &str| {
            let failure = failure("TASK_FAILED", time, "11:00");
            condition(json!({"version": "2030-01-01T11:59:50.000Z", "tasks": [], "lastTaskFailure": failure}))
        };
        assert!(after("11:59").starts_with("failing"));
        assert_eq!(after("11:30"), "waiting: ");
    }

    #[test]
    fn a_restart_on_a_volume_is_no_failure_once_it_has_succeeded() {
        for message in ["Executor terminated", "Container terminated"] {
            let mut met = failure("TASK_FAILED", "11:59", "11:00");
            met["message"] = message.into();
            let with = |task: Value| condition(json!({"lastTaskFailure": met, "tasks": [task]}));
            let runs = json!({"id": "web.a", "state": "TASK_RUNNING", "stagedAt": "1", "localVolumes": [{}]});
            assert_eq!(with(runs), "running: ");
            assert!(
                with(json!({"state": "TASK_STAGING", "host": "a", "localVolumes": [{}]}))
                    .starts_with("failing")
            );
            assert!(with(json!({"id": "web.a", "state": "TASK_RUNNING"})).starts_with("failing"));
        }
    }

    #[test]
    fn a_replacement_volume_is_not_shown_as_running() {
        let task = |id: &str, state: &str, host: &str| json!({"id": id, "state": state, "host": host, "stagedAt": "1", "localVolumes": [{}]});
        let shown = condition(
            json!({"tasks": [task("web.a", "TASK_RUNNING", "a"), task("web.b", "TASK_LOST", "b")]}),
        );
        assert!(
            shown.starts_with(
                "replaced: the application lost its persistent volume and is running on a new, empty one; \
                 its original data is on b,"
            ),
            "{shown}"
        );
    }

    #[test]
    fn a_database_waits_for_its_lost_volume_unless_it_opts_out() {
        let lost = json!({"state": "TASK_LOST", "host": "b", "stagedAt": "1", "localVolumes": [{}]});
        let tasks = json!([lost, {"state": "TASK_STAGING", "host": "a", "localVolumes": [{}]}]);
        for (behavior, shown) in [
            ("WAIT_FOREVER", "stuck: the application lost its persistent volume, and waits;"),
            ("RELAUNCH_AFTER_TIMEOUT", "failing"),
        ] {
            let text = condition(json!({"tasks": tasks, "residency": {"taskLostBehavior": behavior},
                "lastTaskFailure": failure("TASK_FAILED", "11:59", "11:00")}));
            assert!(text.starts_with(shown) && text.contains("its original data is on b,"), "{text}");
        }
    }

    #[test]
    fn a_first_start_that_the_agent_denies_is_not_blamed_on_the_application() {
        let mut denied = failure("TASK_FAILED", "11:59", "11:00");
        denied["message"] =
            "Failed to launch container: Failed to change the ownership of the persistent volume at '/v'"
                .into();
        let text = condition(json!({"tasks": [], "lastTaskFailure": denied}));
        assert!(text.starts_with("stuck: a has not given a task its volume"), "{text}");
        assert_eq!(condition(json!({"lastTaskFailure": denied})), "running: ", "as after a recovery");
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
            "stuck: a task is waiting for a volume that a no longer has"
        );
        assert_eq!(
            waiting_for(format!("web#new#{}", MADE.replace("11ec", "11ff"))),
            "waiting: ",
            "it is being made"
        );
    }

    #[test]
    fn an_application_that_lacks_tasks_has_the_cause() {
        let unique = json!({"instances": 2, "cpus": 2, "constraints": [["hostname", "UNIQUE"]]});
        assert_eq!(condition(unique), "stuck: no agent satisfies the constraint: hostname UNIQUE");
        assert_eq!(
            condition(json!({"instances": 2, "cpus": 3})),
            "stuck: no agent has enough free resources for a task (3 CPUs, 32 MiB); see `apps top`"
        );
        let volume = json!({"volumes": [{"persistent": {"size": 60}}]});
        assert_eq!(
            condition(json!({"instances": 2, "disk": 50, "container": volume})),
            "stuck: no agent has 110 MiB of `disk` free; the largest free amount is 100 MiB"
        );
        let pinned = json!({"tasks": [], "constraints": [["hostname", "CLUSTER", "c"]]});
        assert_eq!(condition(pinned), "stuck: a task would fit on c, which is not connected to the master");
        let cut_off = json!({"id": "web.a", "state": "TASK_RUNNING", "host": "c", "slaveId": "off"});
        assert_eq!(
            condition(json!({"tasks": [cut_off]})),
            "stuck: the master has lost the connection to an agent that runs 1 of the application's tasks (on c)"
        );
        assert_eq!(condition(json!({"instances": 2})), "waiting: ");
        assert!(condition(json!({"deployments": [{}]})).starts_with("stuck: the deployment"));
        assert_eq!(
            condition(json!({"deployments": [{}], "version": "2030-01-01T11:59:30.000Z"})),
            "waiting: "
        );
        let unready = json!({"deployments": [{}], "healthChecks": [{}]});
        assert_eq!(
            condition(unready),
            "stuck: health checks have not passed for 1 of the application's tasks (on a)"
        );
        let away = json!({"tasks": [{"state": "TASK_STAGING", "host": "b", "localVolumes": [{}]}]});
        assert_eq!(
            condition(away),
            "stuck: a task is waiting for its volume on b, which is not connected to the master"
        );
        let waiting = json!({"id": "web.v", "state": "TASK_STAGING", "host": "a", "localVolumes": [{}]});
        assert_eq!(
            condition(json!({"tasks": [waiting], "constraints": [["hostname", "UNLIKE", "a"]]})),
            "stuck: the constraint `hostname UNLIKE a` excludes a, which has the volume of web.v"
        );
        let sick = json!({"id": "web.a", "state": "TASK_RUNNING", "healthCheckResults": [{"alive": false}]});
        assert!(condition(json!({"tasks": [sick]})).starts_with("unhealthy"));
        assert!(condition(json!({"tasks": [{"id": "web.b", "state": "TASK_RUNNING"}]})).starts_with("lost"));
    }
}
