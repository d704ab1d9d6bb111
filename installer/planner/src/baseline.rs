//! What ran on a host before its first run, and whether it still does. This is for the faults that no check foresees,
//! so it knows no layout: it compares the agent's ID, the containers and the listening ports, and looks for crashes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::checks::Subject;
use crate::plan::Interruption;
use crate::plan::containers::{Fate, fates, has_managed_unit, managed_names};
use config::resolve::Cluster;
use facts::workload::{BASELINE_MARK, Container, Daemon, END, Workload};
use facts::{Facts, Question, STATE_DIR};
use model::diagnostic::{Explain as _, Explanation};
use model::{Format, RoleName, UnitName};

const FORMAT: Format = Format(1);

/// The seconds by which a container can stop before Docker does, since its unit or Calico's driver stops first.
const AHEAD: i64 = 30;

/// The programs that listen on a host that nobody uses yet.
const OF_BARE_HOST: [&str; 3] = ["sshd", "systemd", "systemd-resolve"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    format: u32,
    agent_id: Option<String>,
    /// When Docker had started, in seconds since the epoch.
    docker_started: Option<i64>,
    /// By name.
    containers: BTreeMap<String, Noted>,
    /// With their programs.
    ports: BTreeMap<u16, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Noted {
    /// The host describes a stopped container only if a note has its ID.
    id: String,
    /// It may give each of its containers another name.
    unit: Option<UnitName>,
}

/// The changes that a host's plan announces.
#[derive(Debug, Default)]
pub struct Announced {
    changes_agent_id: bool,
    containers: BTreeSet<String>,
    ports: BTreeSet<u16>,
}

/// How far a host's steps have come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The remaining steps may yet start the agent, Docker and other services.
    Underway,
    Done,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// What fails the host.
    pub harm: Vec<String>,
    /// What is gone, perhaps for another cause than the run.
    pub missing: Vec<String>,
}

/// Whether the run is the first on a host, or takes over programs that earlier runs have left to the site.
pub fn is_first_run(facts: &Facts) -> bool {
    facts.receipt.is_none() || !facts.running.services.is_empty()
}

impl Announced {
    pub fn of(cluster: &Cluster, subject: &Subject<'_>) -> Self {
        let Subject { desired, facts, .. } = subject;
        let Ok(plan) = subject.plan else { return Self::default() };
        let mut announced = Self {
            changes_agent_id: Interruption::changes_agent_id(plan, cluster, desired, facts),
            containers: managed_names(desired),
            ports: BTreeSet::new(),
        };
        for (container, fate) in fates(plan, desired, facts) {
            if matches!(fate, Fate::StaysDown | Fate::Deleted) || has_managed_unit(container, desired, facts)
            {
                announced.containers.insert(container.name.clone());
                announced.ports.extend(&container.ports);
            }
        }
        // Only ZooKeeper's leader listens on the peer port. Health checks cover the members of ensembles.
        let is_member = |role: &RoleName| desired.units.iter().any(|unit| unit.quorum && unit.role == *role);
        let of_members = cluster.ports_of(subject.host).filter(|(_, role, _)| is_member(&role.name));
        announced.ports.extend(of_members.flat_map(|(ports, ..)| ports.all()));
        announced
    }
}

impl Baseline {
    /// Returns `None` for a host that is not in use.
    pub fn of(workload: &Workload) -> Option<Self> {
        let noted = |it: &Container| {
            let unit = it.launcher.as_ref().map(|launcher| launcher.unit.clone());
            (it.name.clone(), Noted { id: it.id.clone(), unit })
        };
        let baseline = Self {
            format: FORMAT.0,
            agent_id: workload.agent_id.clone().filter(|id| !id.is_empty()),
            docker_started: workload.docker.map(|daemon| daemon.started),
            containers: workload.running().map(noted).collect(),
            ports: workload.ports.clone(),
        };
        let has_services = baseline.ports.values().any(|program| !OF_BARE_HOST.contains(&program.as_str()));
        (has_services || baseline.agent_id.is_some() || !baseline.containers.is_empty()).then_some(baseline)
    }

    /// The baseline that the host has stored.
    ///
    /// # Errors
    /// It is missing or damaged, or has a later format.
    pub fn stored(workload: &Workload) -> Result<Self, Explanation> {
        let path = format!("{STATE_DIR}/pending/{BASELINE_MARK}");
        let text = workload.baseline.as_deref().unwrap_or_default();
        FORMAT.of_json(text.as_bytes()).map_err(|later| later.explanation().prefixed(format!("{path} ")))?;
        facts::json_as(text).ok_or_else(|| format!("{path} is missing or damaged").into())
    }

    #[must_use]
    pub fn without(mut self, announced: &Announced) -> Self {
        self.agent_id.take_if(|_| announced.changes_agent_id);
        self.containers.retain(|name, _| !announced.containers.contains(name));
        self.ports.retain(|port, _| !announced.ports.contains(port));
        self
    }

    /// The query that stores the baseline on its host, and then prints [`END`].
    pub fn store(&self) -> Question {
        // Serialization cannot fail, and gives a single line.
        let json = serde_json::to_string(self).unwrap_or_default();
        Question::Script(format!(
            "mkdir -p {STATE_DIR}/pending && cd {STATE_DIR}/pending && dd of=.{BASELINE_MARK} conv=fsync status=none <<'JSON' &&\n\
             {json}\nJSON\nmv -f .{BASELINE_MARK} {BASELINE_MARK} && echo {END}"
        ))
    }

    /// The query that removes the baseline from its host, and then prints [`END`].
    pub fn remove() -> Question {
        Question::Script(format!("rm -f {STATE_DIR}/pending/{BASELINE_MARK} && echo {END}"))
    }

    pub fn compare(&self, now: &Workload, stage: Stage) -> Comparison {
        let crashes = now.crashed.iter().map(|daemon| format!("{daemon:.30} crashed during the run"));
        let mut found = Comparison { harm: crashes.collect(), missing: Vec::new() };
        match (&self.agent_id, now.agent_id.as_deref()) {
            (None, _) => {}
            (Some(before), Some(id)) if before == id => {}
            (Some(_), None) if stage == Stage::Underway => {}
            (Some(before), None | Some("")) => {
                found.harm.push(format!("the agent {before:.100} is not registered"))
            }
            (Some(before), Some(id)) => {
                found.harm.push(format!("the agent's ID changed from {before:.100} to {id}"))
            }
        }
        let is_restarted = now.docker.map(|daemon| daemon.started) != self.docker_started;
        for (name, Noted { id, unit }) in &self.containers {
            let has_unit =
                |it: &Container| it.launcher.as_ref().is_some_and(|it| Some(&it.unit) == unit.as_ref());
            let is_known = |it: &Container| self.containers.contains_key(&it.name);
            if now.running().any(|it| it.name == *name || has_unit(it) && !is_known(it)) {
                continue;
            }
            let stopped = now.containers.iter().find(|it| it.id == *id);
            let has_finished = stopped.zip(now.docker).is_some_and(|(it, daemon)| has_finished(it, daemon));
            let may_return = now.docker.is_none() || stopped.is_some_and(|it| it.awaits_start);
            match stage {
                _ if has_finished => {}
                Stage::Underway if may_return || !is_restarted => {}
                _ if is_restarted => {
                    found.harm.push(format!("the container {name:.255} has not run since Docker's restart"))
                }
                _ => found.missing.push(format!("the container {name:.255} has stopped")),
            }
        }
        let closed =
            self.ports.iter().filter(|(port, _)| stage == Stage::Done && !now.ports.contains_key(port));
        found
            .missing
            .extend(closed.map(|(port, program)| format!("{program:.30} no longer listens on port {port}")));
        found
    }
}

/// Whether a container has completed its work, rather than obeyed a stopping Docker.
fn has_finished(container: &Container, daemon: Daemon) -> bool {
    let in_restart = daemon.stopped.saturating_sub(AHEAD)..=daemon.started;
    container.exit_code == 0
        && (container.started >= daemon.started || !in_restart.contains(&container.finished))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(change: fn(&mut Container)) -> Container {
        let mut job = Container::default();
        (job.id, job.name, job.is_running, job.started) = ("1".to_owned(), "job".to_owned(), true, 200);
        change(&mut job);
        job
    }

    /// Compares a host whose Docker has restarted from second 1000 to 1005 if `restarts`.
    fn compare(restarts: bool, change: fn(&mut Container)) -> (usize, usize) {
        let docker = Some(Daemon { started: 100, ..Daemon::default() });
        let before = Workload { docker, containers: vec![job(|_| {})], ..Workload::default() };
        let docker = if restarts {
            Some(Daemon { stopped: 1000, started: 1005, ..Daemon::default() })
        } else {
            docker
        };
        let now = Workload { docker, containers: vec![job(change)], ..Workload::default() };
        let Comparison { harm, missing } = Baseline::of(&before).unwrap().compare(&now, Stage::Done);
        (harm.len(), missing.len())
    }

    #[test]
    fn only_a_container_that_stopped_with_docker_is_harm() {
        assert_eq!(compare(true, |it| it.id = "recreated".to_owned()), (0, 0));
        assert_eq!(compare(true, |it| (it.is_running, it.finished) = (false, 1001)), (1, 0));
        assert_eq!(compare(true, |it| (it.is_running, it.finished) = (false, 500)), (0, 0));
        assert_eq!(
            compare(true, |it| (it.is_running, it.started, it.finished) = (false, 1005, 1005)),
            (0, 0)
        );
        assert_eq!(compare(true, |it| (it.is_running, it.started, it.exit_code) = (false, 1006, 1)), (1, 0));
        assert_eq!(compare(false, |it| (it.is_running, it.exit_code) = (false, 1)), (0, 1));
    }

    #[test]
    fn a_daemon_that_crashed_and_returned_is_harm() {
        let before = Workload { containers: vec![job(|_| {})], ..Workload::default() };
        let now = Workload { crashed: vec!["marathon".to_owned()], ..before.clone() };
        let found = Baseline::of(&before).unwrap().compare(&now, Stage::Underway);
        assert_eq!(found.harm, ["marathon crashed during the run"]);
    }

    #[test]
    fn the_first_format_is_read() {
        let text = r#"{"format":1,"agent_id":"1-S0","docker_started":1,"containers":{"a":{"id":"1","unit":null}},"ports":{"80":"nginx"}}"#;
        let stored = |text: &str| {
            Baseline::stored(&Workload { baseline: Some(text.to_owned()), ..Workload::default() })
        };
        let found = stored(text).unwrap().compare(&Workload::default(), Stage::Done);
        assert_eq!(
            (found.harm.len(), found.missing),
            (2, vec!["nginx no longer listens on port 80".to_owned()])
        );
        assert!(stored(&text.replace(r#""format":1"#, r#""format":2"#)).is_err() && stored("{").is_err());
    }
}
