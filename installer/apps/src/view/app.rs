//! Applications and tasks as Marathon lists them (`Formats.scala` of 1.1.5).

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::read;
use super::standings::Standings;
use crate::records::unfinished::Record;
use facts::Answer;
use policy::{Group, Kind};

/// An application with its tasks.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct App {
    /// The application's ID.
    pub id: String,
    pub(crate) instances: u64,
    pub(crate) cmd: Option<String>,
    pub(crate) args: Option<Vec<String>>,
    pub(crate) user: Option<String>,
    pub(crate) cpus: f64,
    pub(crate) mem: f64,
    disk: f64,
    /// Marathon's version of the application, which is the timestamp of its last change.
    pub(crate) version: String,
    pub(crate) version_info: VersionInfo,
    pub(crate) constraints: Vec<Vec<String>>,
    pub(crate) accepted_resource_roles: Option<Vec<String>>,
    require_ports: bool,
    port_definitions: Option<Vec<Port>>,
    container: Option<Container>,
    ip_address: Option<IpAddress>,
    health_checks: Vec<IgnoredAny>,
    pub(crate) readiness_checks: Vec<IgnoredAny>,
    /// `None` unless they were requested.
    readiness_check_results: Option<Vec<Readiness>>,
    deployments: Vec<Deployment>,
    upgrade_strategy: Option<UpgradeStrategy>,
    residency: Option<Residency>,
    pub(crate) tasks_running: u64,
    pub(crate) tasks_staged: u64,
    pub(crate) tasks: Vec<Task>,
    pub(crate) last_task_failure: Option<Failure>,
    /// Whether an unfinished agent drain has scaled the application down. If so, the volumes of its stopped tasks must
    /// not be reported as unused, because they are needed again once the application is scaled back up.
    #[serde(skip)]
    pub is_drained: bool,
    /// `None` unless `volume-gate` was queried and responded. See [`App::standings`].
    #[serde(skip)]
    pub(crate) gate_standings: Option<Standings>,
    /// Whether a command is keeping one of its tasks from starting. Unknown unless the agents were queried.
    #[serde(skip)]
    pub(crate) is_paused: bool,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct VersionInfo {
    /// The timestamp of the last change to the app's definition. A change to `instances` alone does not count.
    last_config_change_at: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Container {
    docker: Option<Box<Container>>,
    /// The container's port mappings. Before Marathon 1.5, they are in the nested `docker` object instead.
    port_mappings: Option<Vec<Port>>,
    network: Option<String>,
    parameters: Option<Vec<Parameter>>,
    volumes: Option<Vec<Mount>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct IpAddress {
    groups: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Deployment {
    id: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Readiness {
    task_id: String,
    ready: bool,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
struct UpgradeStrategy {
    minimum_health_capacity: Option<f64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Residency {
    task_lost_behavior: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Parameter {
    key: String,
    value: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Mount {
    container_path: String,
    persistent: Option<Persistent>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Persistent {
    size: f64,
}

/// The network that the tasks of an application are in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Network {
    /// The agent's own network.
    Host,
    /// Docker's bridge, whose addresses are unreachable from other hosts.
    Bridge,
    /// A network in which each task has its own address.
    Own,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Port {
    port: Option<u16>,
    host_port: Option<u16>,
}

/// Marathon's `lastTaskFailure`: the most recent task of an application that failed or was lost.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Failure {
    pub(crate) task_id: Option<String>,
    pub(crate) host: Option<String>,
    pub(crate) message: String,
    state: String,
    pub(crate) timestamp: String,
    version: String,
    /// Whether the master shows that the task's last run has failed.
    #[serde(skip)]
    follows_crash: bool,
}

impl Failure {
    /// Whether this is how Mesos reports that templates/mesos-agent/chown has kept the task from starting.
    pub(crate) fn is_denied_start(&self) -> bool {
        self.message.contains("Failed to change the ownership of the persistent volume")
    }
}

impl App {
    /// Parses the `app` field of `/v2/apps/ID`. Returns `None` if it is not an application.
    pub fn read(app: &serde_json::Value) -> Option<Self> {
        Self::deserialize(app).ok()
    }

    /// Parses Marathon's application list, sorted by ID.
    pub fn list(answer: &Answer) -> Option<Vec<Self>> {
        #[derive(Deserialize)]
        struct List {
            apps: Vec<App>,
        }
        let List { mut apps } = read(answer)?;
        apps.sort_by(|one, other| one.id.cmp(&other.id));
        Some(apps)
    }

    /// Sets `is_drained` on each application that is still scaled down by an unfinished drain. `records` are the stored
    /// records of such drains.
    pub(crate) fn mark_drained(apps: &mut [Self], records: &[Record]) {
        for app in apps {
            app.is_drained = records.iter().any(|record| record.explains(&app.id, app.instances));
        }
    }

    /// Marks the last failure if its task is among the `crashed` ones. Marathon keeps only one failure, so a
    /// collision of the relaunch with the old executor would hide the crash.
    pub(super) fn mark_crash(&mut self, crashed: &BTreeSet<String>) {
        if let Some(last) = &mut self.last_task_failure {
            last.follows_crash = last.task_id.as_ref().is_some_and(|id| crashed.contains(id));
        }
    }

    pub(crate) fn is_deploying(&self) -> bool {
        !self.deployments.is_empty()
    }

    pub(crate) fn deployment_ids(&self) -> impl Iterator<Item = &str> {
        self.deployments.iter().map(|deployment| deployment.id.as_str())
    }

    /// Whether a restart kills some instances before any new task is ready.
    pub(crate) fn restarts_below_capacity(&self) -> bool {
        let minimum = self.upgrade_strategy.as_ref().and_then(|strategy| strategy.minimum_health_capacity);
        let instances = self.instances as f64;
        (instances * minimum.unwrap_or(1.0)).ceil() < instances
    }

    /// The live tasks that were launched from an earlier definition.
    pub(crate) fn outdated_tasks(&self) -> impl Iterator<Item = &Task> {
        self.live_tasks().filter(|task| self.is_outdated(task))
    }

    /// Whether a deployment has started too many tasks to finish. Marathon replaces a lost new task again when that is
    /// dropped, and then waits for exactly `instances` (`checkFinished` in TaskReplaceActor.scala of 1.1.5).
    pub(crate) fn has_overshot(&self) -> bool {
        let new = self.serving_tasks().filter(|task| task.version.as_ref() == Some(&self.version));
        self.is_deploying() && new.count() as u64 > self.instances
    }

    fn is_outdated(&self, task: &Task) -> bool {
        task.version.is_some() && task.version < self.version_info.last_config_change_at
    }

    pub(crate) fn serving_tasks(&self) -> impl Iterator<Item = &Task> {
        self.live_tasks().filter(|task| self.is_serving(task))
    }

    pub(crate) fn is_serving(&self, task: &Task) -> bool {
        // An earlier definition may have had no health check.
        let needs_no_result = self.health_checks.is_empty() || self.is_outdated(task);
        task.is_running() && task.is_healthy().unwrap_or(needs_no_result) && !self.awaits_readiness(task)
    }

    /// Whether a deployment is waiting for the task's readiness check. Marathon checks only the tasks that a deployment
    /// has launched, and forgets the results with the deployment (ReadinessBehavior.scala).
    pub(crate) fn awaits_readiness(&self, task: &Task) -> bool {
        let Some(results) = &self.readiness_check_results else { return false };
        let is_checked = self.is_deploying()
            && !self.readiness_checks.is_empty()
            && task.version.as_ref() >= Some(&self.version);
        is_checked && !results.iter().any(|result| result.ready && result.task_id == task.id)
    }

    /// The version that introduced the definition. Unlike `version`, it stays when the app is scaled or restarted.
    pub(crate) fn config_version(&self) -> &str {
        self.version_info.last_config_change_at.as_ref().unwrap_or(&self.version)
    }

    /// Identifies the live tasks' processes. IDs are not enough, since a task with volumes is relaunched under its ID.
    pub(crate) fn task_starts(&self) -> BTreeSet<String> {
        self.live_tasks().map(|task| format!("{} {:?}", task.id, task.began())).collect()
    }

    pub(crate) fn is_docker(&self) -> bool {
        self.container.as_ref().is_some_and(|container| container.docker.is_some())
    }

    /// The application's tasks that are running or starting.
    pub(crate) fn live_tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().filter(|task| task.is_live())
    }

    pub(crate) fn unreachable_tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().filter(|task| task.is_unreachable)
    }

    /// How many tasks serve on reachable agents.
    pub(crate) fn still_serving(&self) -> usize {
        self.serving_tasks().filter(|task| !task.is_unreachable).count()
    }

    /// How many of the requested instances have no running or starting task.
    pub(crate) fn missing(&self) -> usize {
        usize::try_from(self.instances).unwrap_or(usize::MAX).saturating_sub(self.live_tasks().count())
    }

    /// The number of running tasks that are failing their health checks or have no result yet.
    pub(crate) fn unready(&self) -> usize {
        let is_unready = |task: &&Task| task.is_running() && task.is_healthy() != Some(true);
        if self.health_checks.is_empty() { 0 } else { self.tasks.iter().filter(is_unready).count() }
    }

    /// Whether any task of the application has a persistent volume.
    pub(crate) fn has_volumes(&self) -> bool {
        self.tasks.iter().any(|task| !task.local_volumes.is_empty())
    }

    /// Whether a task that is lost with its volume waits for the data. The role `volume-gate` enforces this.
    pub(crate) fn waits_for_data(&self) -> bool {
        let relaunches = |residency: &Residency| residency.task_lost_behavior == "RELAUNCH_AFTER_TIMEOUT";
        self.has_volumes() && !self.residency.as_ref().is_some_and(relaunches)
    }

    pub(crate) fn task(&self, id: &str) -> Option<&Task> {
        self.tasks.iter().find(|task| task.id == id)
    }

    /// The paths and the sizes in MiB of the persistent volumes in the application's definition.
    pub(crate) fn persistent_volumes(&self) -> impl Iterator<Item = (&str, f64)> {
        let mounts = self.container.iter().flat_map(|container| container.volumes.iter().flatten());
        mounts.filter_map(|mount| Some((mount.container_path.as_str(), mount.persistent.as_ref()?.size)))
    }

    pub(crate) fn volume_sizes(&self) -> impl Iterator<Item = f64> {
        self.persistent_volumes().map(|(_, size)| size)
    }

    /// The disk space in MiB that a new task needs, with its volumes.
    pub(crate) fn disk(&self) -> f64 {
        self.disk + self.volume_sizes().sum::<f64>()
    }

    fn docker_network(&self) -> Option<&str> {
        let docker = self.container.as_ref()?.docker.as_deref()?;
        let named = docker.parameters.iter().flatten().rfind(|it| it.key == "net" || it.key == "network");
        named.map(|it| it.value.as_str()).or(docker.network.as_deref())
    }

    /// The groups whose rules apply to tasks with their own addresses.
    pub(crate) fn groups(&self) -> Vec<Group> {
        match self.docker_network().filter(|name| !name.eq_ignore_ascii_case("host")) {
            Some(name) => Vec::from_iter(Group::new(Kind::Network, name)),
            None => {
                let names = self.ip_address.iter().flat_map(|address| address.groups.iter().flatten());
                names.filter_map(|name| Group::new(Kind::Netgroup, name).ok()).collect()
            }
        }
    }

    pub(crate) fn has_health_checks(&self) -> bool {
        !self.health_checks.is_empty()
    }

    pub(crate) fn network(&self) -> Network {
        match self.docker_network() {
            Some("bridge" | "BRIDGE") => Network::Bridge,
            None | Some("host" | "HOST") if self.ip_address.is_none() => Network::Host,
            _ => Network::Own,
        }
    }

    pub(crate) fn has_fixed_port(&self) -> bool {
        self.fixed_ports().next().is_some()
    }

    pub(crate) fn fixed_ports(&self) -> impl Iterator<Item = u16> {
        let containers = std::iter::successors(self.container.as_ref(), |outer| outer.docker.as_deref());
        let mapped = containers.flat_map(|container| container.port_mappings.iter().flatten());
        let defined = self.port_definitions.iter().flatten().filter(|_| self.require_ports);
        mapped
            .filter_map(|port| port.host_port)
            .chain(defined.filter_map(|port| port.port))
            .filter(|port| *port > 0)
    }

    /// The current failure, if the application itself caused it, rather than a lost or rebooted agent.
    pub(crate) fn own_failure(&self) -> Option<&Failure> {
        let is_own = |last: &Failure| match last.message.as_str() {
            // A Mesos agent reports this message for a task that was killed by a reboot of its host, which is not the
            // app's fault.
            "Abnormal executor termination" => false,
            // A task with volumes restarts under the same ID, so its first launch attempt can collide with the old
            // executor, which is still exiting. Ignore that failure once the app has all its tasks again.
            "Executor terminated" | "Container terminated"
                if self.has_volumes() && self.missing() == 0 && !last.follows_crash =>
            {
                false
            }
            _ if last.is_denied_start() => self.missing() > 0,
            _ => last.state != "TASK_LOST",
        };
        self.current_failure().filter(|last| is_own(last))
    }

    /// The last task failure, if the task had an earlier definition and was not lost.
    pub(crate) fn earlier_failure(&self) -> Option<&Failure> {
        self.last_task_failure
            .as_ref()
            .filter(|last| self.current_failure().is_none() && last.state != "TASK_LOST")
    }

    /// The last task failure, unless the task had an earlier definition.
    pub(crate) fn current_failure(&self) -> Option<&Failure> {
        // Versions are timestamps, which can be compared as strings.
        self.last_task_failure.as_ref().filter(|last| last.version.as_str() >= self.config_version())
    }
}

/// A task as Marathon lists it. A task with volumes stays listed after it exits, and is relaunched under the same ID.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Task {
    pub(crate) id: String,
    pub(crate) host: String,
    pub(crate) slave_id: Option<String>,
    /// The version of the app that the task was launched from.
    pub(crate) version: Option<String>,
    /// The task's Mesos state. Marathon does not report it before 1.1.
    pub(crate) state: Option<String>,
    pub(crate) staged_at: Option<String>,
    started_at: Option<String>,
    pub(crate) ip_addresses: Option<Vec<Address>>,
    /// The host ports that are assigned to the task. They are `u64` instead of `u16`, so that one invalid number does
    /// not make the whole application list unparsable.
    pub(crate) ports: Vec<u64>,
    health_check_results: Vec<Option<Health>>,
    pub(crate) local_volumes: Vec<Volume>,
    /// Whether a probe of its agent has failed, whatever Marathon reports.
    #[serde(skip)]
    pub(crate) is_unreachable: bool,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Address {
    pub(crate) ip_address: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Health {
    alive: bool,
    first_success: Option<String>,
}

/// A persistent volume.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Volume {
    #[serde(deserialize_with = "crate::definition::volume_ids::original")]
    pub(crate) persistence_id: String,
}

impl Task {
    pub(crate) fn is_running(&self) -> bool {
        self.state.as_ref().map_or(self.started_at.is_some(), |state| state == "TASK_RUNNING")
    }

    /// The timestamp at which the task was started. For a task that has not started yet, the timestamp at which it was
    /// staged.
    pub(crate) fn began(&self) -> Option<&str> {
        self.started_at.as_deref().or(self.staged_at.as_deref())
    }

    /// The task's IPv4 addresses, without duplicates.
    pub(crate) fn addresses(&self) -> BTreeSet<Ipv4Addr> {
        self.ip_addresses.iter().flatten().filter_map(|listed| listed.ip_address.parse().ok()).collect()
    }

    /// Whether the task was lost together with its agent.
    pub(crate) fn is_lost(&self) -> bool {
        matches!(self.state.as_deref(), Some("TASK_LOST" | "TASK_UNREACHABLE"))
    }

    pub(crate) fn has_lost_volumes(&self) -> bool {
        self.is_lost() && !self.local_volumes.is_empty()
    }

    /// Whether the task has exited, and Marathon lists it only to keep its persistent volumes. Marathon reports such a
    /// task as staging.
    pub(crate) fn is_suspended(&self) -> bool {
        !self.local_volumes.is_empty() && self.staged_at.is_none()
    }

    pub(crate) fn is_live(&self) -> bool {
        !self.is_lost() && !self.is_suspended()
    }

    /// Whether the task passes its health checks; `None` while there is no result.
    pub(crate) fn is_healthy(&self) -> Option<bool> {
        let passes = |result: &Option<Health>| result.as_ref().is_some_and(|result| result.alive);
        (!self.health_check_results.is_empty()).then(|| self.health_check_results.iter().all(passes))
    }

    /// Whether it has health checks, and has passed each at some time.
    pub(crate) fn was_healthy(&self) -> bool {
        let passed = |result: &Option<Health>| result.as_ref().is_some_and(|it| it.first_success.is_some());
        !self.health_check_results.is_empty() && self.health_check_results.iter().all(passed)
    }
}
