//! Agents, frameworks and tasks as the elected master lists them (src/master/http.cpp of 0.28.2).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::app::App;
use super::read;
use config::resolve::ClusterHost;
use facts::Answer;
use model::diagnostic::parse_duration;

/// The cluster state according to the elected master.
#[derive(Debug, Clone)]
pub struct Master {
    pub(crate) agents: Vec<Agent>,
    /// The frameworks that are registered with the master. The `tasks` list of each `Framework` is empty, because the
    /// task IDs of all frameworks are moved to `Master::tasks`.
    pub(crate) frameworks: Vec<Framework>,
    /// The IDs of the tasks of all frameworks.
    pub(crate) tasks: BTreeSet<String>,
    /// The last 100 launches of each framework that have ended since this master's election, oldest first.
    pub(crate) ended: Vec<Ended>,
    /// The deadline for agents to re-register after the master's election.
    pub(crate) waits_until: Option<Timestamp>,
    /// How long an agent may miss pings before the master removes it.
    pub(crate) agent_timeout: Option<Duration>,
}

/// A registered agent.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Agent {
    pub(crate) id: String,
    pub(crate) hostname: String,
    /// The agent's libprocess PID, which ends in its address and port.
    pub(crate) pid: String,
    pub(crate) active: bool,
    pub(crate) attributes: BTreeMap<String, Value>,
    pub(crate) version: Option<String>,
    pub(crate) resources: Resources,
    /// The amounts of this agent's CPUs, memory and disk that are in use, according to the master. The master bases its
    /// offers on these amounts. They exclude the overhead that the agent adds for each executor, which the agent's own
    /// metrics include.
    pub(crate) used_resources: Resources,
    pub(crate) reserved_resources: Option<BTreeMap<String, IgnoredAny>>,
}

impl Agent {
    pub(crate) fn free(&self) -> Resources {
        self.resources.plus(-1.0, self.used_resources)
    }
}

/// Amounts of the Mesos resources that determine whether a task fits on an agent.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Resources {
    pub(crate) cpus: f64,
    pub(crate) mem: f64,
    /// The amount of disk space in MiB. The tool uses it only to explain why a task cannot be launched. The capacity
    /// check before a drain considers only CPUs and memory.
    pub(crate) disk: f64,
}

impl Resources {
    /// The resources that one task of `app` needs.
    pub(crate) fn of(app: &App) -> Self {
        Self { cpus: app.cpus, mem: app.mem, disk: app.disk() }
    }

    /// Returns `self + times * other`.
    pub(crate) fn plus(self, times: f64, other: Self) -> Self {
        Self {
            cpus: self.cpus + times * other.cpus,
            mem: self.mem + times * other.mem,
            disk: self.disk + times * other.disk,
        }
    }

    pub(crate) fn holds(self, other: Self) -> bool {
        // Mesos stores amounts with three decimal places, so allow half a thousandth for rounding errors.
        other.cpus < self.cpus + 0.0005 && other.mem < self.mem + 0.0005
    }
}

impl std::fmt::Display for Resources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let rounded = |amount: f64| (amount.max(0.0) * 1000.0).round() / 1000.0;
        write!(f, "{} CPUs, {} MiB", rounded(self.cpus), rounded(self.mem))
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    elected_time: Option<f64>,
    flags: BTreeMap<String, Value>,
    slaves: Vec<Agent>,
    frameworks: Vec<Framework>,
    /// The tasks of frameworks that have not re-registered since this master was elected.
    orphan_tasks: Vec<Named>,
}

/// A registered framework.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Framework {
    pub(crate) name: String,
    pub(crate) active: bool,
    pub(crate) role: Option<String>,
    pub(crate) user: Option<String>,
    tasks: Vec<Named>,
    /// Oldest first. A task with volumes appears once for each launch.
    completed_tasks: Vec<Completed>,
}

#[derive(Debug, Clone, Deserialize)]
struct Named {
    id: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Completed {
    id: String,
    slave_id: String,
    state: String,
    statuses: Vec<Status>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Status {
    state: String,
    timestamp: f64,
    healthy: Option<bool>,
}

/// A launch of a task that has ended.
#[derive(Debug, Clone, Default)]
pub(crate) struct Ended {
    pub(crate) id: String,
    /// `None` if the master has removed the agent.
    pub(crate) host: Option<String>,
    pub(crate) state: String,
    pub(crate) is_unhealthy: bool,
    /// A launch of a task with volumes that collides with the old executor never runs.
    pub(crate) has_run: bool,
    /// The time of its first status. A change of health replaces that (`Master::updateTask`).
    pub(crate) began: Timestamp,
    pub(crate) time: Timestamp,
}

impl Completed {
    fn ended(self, agents: &[Agent]) -> Ended {
        let time = |status: Option<&Status>| {
            status
                .and_then(|it| Timestamp::from_millisecond((it.timestamp * 1000.0) as i64).ok())
                .unwrap_or_default()
        };
        Ended {
            host: agents.iter().find(|agent| agent.id == self.slave_id).map(|agent| agent.hostname.clone()),
            is_unhealthy: self.statuses.last().is_some_and(|status| status.healthy == Some(false)),
            has_run: self.statuses.iter().any(|status| status.state == "TASK_RUNNING"),
            began: time(self.statuses.first()),
            time: time(self.statuses.last()),
            id: self.id,
            state: self.state,
        }
    }
}

impl Master {
    /// Finds the elected master among the masters' `/state` responses.
    ///
    /// # Errors
    /// A response is truncated, or there is not exactly one elected master.
    pub(crate) fn elected<'a>(answers: impl IntoIterator<Item = &'a Answer>) -> Result<Self, &'static str> {
        let answers = Vec::from_iter(answers);
        if answers.iter().any(|answer| answer.is_truncated()) {
            return Err("a master's /state exceeds the limit of 16 MiB");
        }
        let states = answers.into_iter().filter_map(read::<State>);
        let mut elected = states.filter(|state| state.elected_time.is_some());
        let mut state = elected.next().ok_or("no elected master responds")?;
        if elected.next().is_some() {
            return Err("more than one master claims to be the leader");
        }
        let (waits_until, agent_timeout) = (state.waits_until(), state.agent_timeout());
        let tasks = state.frameworks.iter_mut().flat_map(|framework| std::mem::take(&mut framework.tasks));
        let tasks = tasks.chain(state.orphan_tasks).map(|task| task.id).collect();
        let completed = state.frameworks.iter_mut().flat_map(|it| std::mem::take(&mut it.completed_tasks));
        let ended = completed.map(|task| task.ended(&state.slaves)).collect();
        Ok(Self {
            agents: state.slaves,
            frameworks: state.frameworks,
            tasks,
            ended,
            waits_until,
            agent_timeout,
        })
    }

    /// The IDs of the tasks whose last finished run has failed.
    pub(super) fn crashed(&self) -> BTreeSet<String> {
        let last =
            BTreeMap::from_iter(self.ended.iter().filter(|it| it.has_run).map(|it| (&it.id, &it.state)));
        last.into_iter().filter(|(_, state)| *state == "TASK_FAILED").map(|(id, _)| id.clone()).collect()
    }

    /// Whether the agent on a host is registered and connected.
    pub fn is_active(&self, host: &str) -> bool {
        self.agents.iter().any(|agent| agent.active && agent.hostname == host)
    }

    /// Adds the agent that the inventory gives a host, with room for any task.
    pub fn assume_agent(&mut self, host: &ClusterHost) {
        let attributes = host.attributes.iter().map(|(name, value)| (name.clone(), value.as_str().into()));
        self.agents.push(Agent {
            hostname: host.agent_name.clone(),
            active: true,
            attributes: attributes.collect(),
            resources: Resources { cpus: f64::INFINITY, mem: f64::INFINITY, disk: f64::INFINITY },
            ..Agent::default()
        });
    }

    /// The number of agents that the master considers active, and that can therefore accept tasks.
    pub fn active_agents(&self) -> usize {
        self.agents.iter().filter(|agent| agent.active).count()
    }
}

impl State {
    /// Mesos 1.0 has renamed `slave` to `agent` in its flags.
    fn flag(&self, name: &str) -> Option<&str> {
        self.flags.get(name).or_else(|| self.flags.get(&name.replace("slave", "agent")))?.as_str()
    }

    fn agent_timeout(&self) -> Option<Duration> {
        let interval = parse_duration(self.flag("slave_ping_timeout")?).ok()?;
        interval.checked_mul(self.flag("max_slave_ping_timeouts")?.parse().ok()?)
    }

    fn waits_until(&self) -> Option<Timestamp> {
        let limit = self.flag("slave_reregister_timeout")?;
        let elected = Duration::try_from_secs_f64(self.elected_time?.floor()).ok()?;
        Timestamp::UNIX_EPOCH.checked_add(elected.checked_add(parse_duration(limit).ok()?)?).ok()
    }
}
