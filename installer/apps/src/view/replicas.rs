//! Combines the gate's standings with the tasks that Marathon lists.

use std::collections::{BTreeMap, BTreeSet};

use super::standings::{Entry, Holder, Standing, Standings};
use super::{App, Task, View, marathon_role, read};
use config::resolve::{Cluster, ClusterHost};
use facts::proof::Proof;
use facts::{HttpRequest, Question};

/// Prints the tasks that a command keeps from starting. See `pause` in volume.sh.
const PAUSED: &str = r#"for file in /run/mesos-volumes/paused/*; do [ ! -e "$file" ] || flock -n "$file" true || echo "${file##*/}"; done"#;

impl Holder {
    pub(crate) fn of(task: &Task) -> Self {
        let mut volumes = Vec::from_iter(task.local_volumes.iter().map(|it| it.persistence_id.clone()));
        volumes.sort();
        Self { task: task.id.clone(), host: task.host.clone(), volumes }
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

    /// Whether a spare has no volume. Marathon would count it as an instance forever.
    pub(crate) fn is_void(&self, app: &App, entry: &Entry) -> bool {
        entry.standing == Standing::Spare
            && app.task(&entry.holder.task).is_some_and(|it| self.misses_volume(it))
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
