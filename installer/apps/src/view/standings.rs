//! What `volume-gate` knows about the volumes of an application (templates/volume-gate/volume_rule.py).

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::{App, Task, View, is_plain, marathon_role, read};
use config::resolve::{Cluster, ClusterHost};
use facts::proof::Proof;
use facts::{HttpRequest, Question};

/// Prints the tasks that a command keeps from starting. See `pause` in volume.sh.
const PAUSED: &str = r#"for file in /run/mesos-volumes/paused/*; do [ ! -e "$file" ] || flock -n "$file" true || echo "${file##*/}"; done"#;

/// A Marathon task with its agent and the IDs of its persistent volumes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Holder {
    /// The task's ID.
    pub task: String,
    /// The host name of the agent that has the task's volumes.
    pub host: String,
    /// The IDs of the task's persistent volumes, sorted by their paths in the container.
    pub(crate) volumes: Vec<String>,
}

impl Holder {
    pub(crate) fn of(task: &Task) -> Self {
        let mut volumes = Vec::from_iter(task.local_volumes.iter().map(|it| it.persistence_id.clone()));
        volumes.sort();
        Self { task: task.id.clone(), host: task.host.clone(), volumes }
    }

    /// Whether the task, host and volume IDs are safe to use as path components.
    fn is_valid(&self) -> bool {
        let is_name = |id: &str| {
            !id.is_empty() && id.len() < 256 && !id.starts_with('.') && !id.contains(['/', '\0', '\n'])
        };
        is_plain(&self.task)
            && is_name(&self.task)
            && is_plain(&self.host)
            && !self.volumes.is_empty()
            && self.volumes.iter().all(|id| is_name(id))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standing {
    /// Its volumes have the data of one of the application's instances.
    Replica,
    /// It may be a replica, and waits for the operator's choice.
    Undecided,
    /// It has data, but does not start.
    Orphaned,
    /// It has never run.
    Spare,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Entry {
    #[serde(flatten)]
    pub(crate) holder: Holder,
    pub(crate) standing: Standing,
    /// Whether Marathon no longer has the task, so that its data can only be copied.
    pub(crate) is_dropped: bool,
    /// Whether its last launch was told to wait.
    pub(crate) is_waiting: bool,
}

impl Entry {
    pub(crate) fn is_replica(&self) -> bool {
        self.standing == Standing::Replica
    }

    pub(crate) fn is_orphaned(&self) -> bool {
        matches!(self.standing, Standing::Undecided | Standing::Orphaned)
    }

    /// Whether it has empty volumes in place of a replica's lost ones.
    pub(crate) fn is_replacement(&self) -> bool {
        self.standing == Standing::Spare && self.is_waiting
    }
}

/// The tasks of an application that have volumes, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Standings {
    /// The application's last instance count above 0.
    pub(crate) instances: u64,
    pub(crate) tasks: Vec<Entry>,
    /// The application whose data an unfinished `apps move` is copying into this one.
    pub(crate) moved_from: Option<String>,
}

impl Standings {
    pub(crate) fn is_valid(&self) -> bool {
        self.tasks.iter().all(|entry| entry.holder.is_valid())
            && self.moved_from.iter().all(|id| is_plain(id))
    }

    pub(crate) fn replicas(&self) -> impl Iterator<Item = &Entry> {
        self.tasks.iter().filter(|entry| entry.is_replica())
    }
}

impl App {
    /// The gate's standings. A Marathon that the site runs has no gate; there, those tasks are orphaned for which no
    /// instance is left.
    pub(crate) fn standings(&self) -> Standings {
        if let Some(standings) = &self.gate_standings {
            return standings.clone();
        }
        let running = self.tasks.iter().filter(|task| task.is_running()).count() as u64;
        let is_settled = self.instances > 0 && running >= self.instances && !self.is_deploying();
        let entry = |task: &Task| Entry {
            holder: Holder::of(task),
            standing: if is_settled && !task.is_live() { Standing::Orphaned } else { Standing::Replica },
            is_dropped: false,
            is_waiting: false,
        };
        let tasks = self.tasks.iter().filter(|task| !task.local_volumes.is_empty()).map(entry).collect();
        Standings { instances: self.instances, tasks, moved_from: None }
    }

    /// Whether the task was lost with its agent.
    pub(crate) fn has_lost(&self, entry: &Entry) -> bool {
        self.task(&entry.holder.task).is_some_and(Task::is_lost)
    }

    /// Whether an instance is missing because its volume is lost.
    pub(crate) fn is_held(&self) -> bool {
        let is_short = (self.tasks.iter().filter(|task| task.is_running()).count() as u64) < self.instances;
        is_short && self.waits_for_data() && self.standings().replicas().any(|it| self.has_lost(it))
    }

    /// Whether an instance is missing until the operator chooses its volume.
    pub(crate) fn is_undecided(&self) -> bool {
        self.instances > 0 && self.standings().tasks.iter().any(|entry| entry.standing == Standing::Undecided)
    }
}

impl View {
    /// Whether Marathon cannot launch the task on its volumes, whatever the gate decides.
    pub(crate) fn is_gone(&self, app: &App, entry: &Entry) -> bool {
        let task = app.task(&entry.holder.task);
        entry.is_dropped || task.is_some_and(|task| task.is_lost() || self.misses_volume(task))
    }

    /// The command that has begun to give the application its data, and has not finished.
    pub(crate) fn unfinished_copy(&self, app: &App) -> Option<String> {
        let standings = app.gate_standings.as_ref()?;
        let source = standings.moved_from.as_ref().and_then(|id| self.app(id));
        match source.filter(|source| source.instances == 0) {
            Some(source) => Some(format!("apps move INVENTORY {} {}", source.id, app.id)),
            None => standings
                .replicas()
                .any(|it| it.is_dropped)
                .then(|| format!("apps recover INVENTORY {}", app.id)),
        }
    }
}

/// The query for the standings of all applications, if the host has a gate.
pub(crate) fn question(cluster: &Cluster, host: &ClusterHost) -> Option<Question> {
    let port = host.port("volume_gate_port").filter(|_| host.has("volume-gate"))?;
    marathon_role(cluster).map(|_| Question::Http(HttpRequest::get(host.interface(), port, "/volumes")))
}

/// The query for the paused tasks, if the host is an agent.
pub(crate) fn paused_question(cluster: &Cluster, host: &ClusterHost) -> Option<Question> {
    (host.has("mesos-agent") && marathon_role(cluster).is_some()).then(|| Question::Script(PAUSED.to_owned()))
}

/// Adds the responses to [`question`] and [`paused_question`] to the applications.
pub(crate) fn assign(proof: &Proof<'_>, apps: &mut [App]) {
    let of_gates =
        proof.hosts.iter().find_map(|asked| read(asked.answer(&question(proof.cluster, asked.host)?)));
    let mut of_gates: BTreeMap<String, Standings> = of_gates.unwrap_or_default();
    let mut paused = BTreeSet::new();
    for asked in &proof.hosts {
        let listed = paused_question(proof.cluster, asked.host).and_then(|it| asked.answer(&it).text());
        paused.extend(
            listed.iter().flat_map(|text| text.lines()).map(|id| (&asked.host.agent_name, id.to_owned())),
        );
    }
    for app in apps {
        app.gate_standings = of_gates.remove(&app.id).filter(Standings::is_valid);
        app.is_paused = app.tasks.iter().any(|task| paused.contains(&(&task.host, task.id.clone())));
    }
}
