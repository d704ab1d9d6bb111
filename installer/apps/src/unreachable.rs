//! Finds agents that have lost power or their network.
//!
//! Such an agent closes no connection, so the master lists it as active, and its tasks as running, until it has missed
//! all pings (`SlaveObserver` in src/master/master.cpp of 0.28.2).

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use crate::hosts::Hosts;
use crate::view::{Agent, App, View};
use facts::{Question, Reached};
use model::HostName;
use model::diagnostic::{elapsed, few};

/// How many connections a master tries at once. Each takes a process.
const BATCH: usize = 200;

impl View {
    /// Marks the tasks of the agents that none of the `masters` can connect to. Tries only those agents with tasks
    /// whose name `is_suspect` accepts.
    pub fn probe_agents(
        &mut self,
        hosts: &mut dyn Hosts,
        masters: &[HostName],
        is_suspect: impl Fn(&str) -> bool,
    ) {
        let busy = BTreeSet::from_iter(self.apps.iter().flat_map(App::live_tasks).map(|task| &task.host));
        let agents = self.master.iter().flat_map(|master| &master.agents);
        let agents = agents.filter(|agent| busy.contains(&agent.hostname) && is_suspect(&agent.hostname));
        let probes =
            Vec::from_iter(agents.filter_map(|agent| Some((agent.hostname.as_str(), connect(agent)?))));
        let silent =
            BTreeSet::from_iter(probes.chunks(BATCH).flat_map(|batch| failed(hosts, masters, batch)));
        for task in self.apps.iter_mut().flat_map(|app| &mut app.tasks) {
            task.is_unreachable = task.is_live() && silent.contains(task.host.as_str());
        }
    }

    /// Describes each unreachable agent with its applications, by the agent's name.
    pub(crate) fn unreachable_agents(&self) -> Vec<(&str, String)> {
        let tasks = self.apps.iter().flat_map(App::unreachable_tasks);
        let agents = BTreeSet::from_iter(tasks.map(|task| task.host.as_str()));
        agents.into_iter().map(|agent| (agent, self.describe_unreachable(agent))).collect()
    }

    fn describe_unreachable(&self, agent: &str) -> String {
        let count = |app: &App| app.unreachable_tasks().filter(|task| task.host == agent).count();
        let mut apps = Vec::from_iter(self.apps.iter().filter(|app| count(app) > 0));
        apps.sort_by_key(|app| !app.has_volumes());
        let shares = few(apps.iter().map(|app| {
            let volume = if app.has_volumes() { ", with a volume" } else { "" };
            format!("{} ({} of {}{volume})", app.id, count(app), app.instances)
        }));
        let outlook = self.outlook(apps.iter().any(|app| app.has_volumes()));
        format!("the agent is unreachable, and ran {shares}; {outlook}")
    }

    /// What happens to the tasks of an agent that stays away.
    pub(crate) fn outlook(&self, has_volumes: bool) -> String {
        let when = match self.master.as_ref().and_then(|master| master.agent_timeout) {
            Some(timeout) => format!("once the agent has been away for {}", elapsed(timeout)),
            None => "once the master has removed the agent".to_owned(),
        };
        let volumes = if has_volumes { ", and its volumes with empty ones" } else { "" };
        format!("{when}, Marathon replaces its tasks{volumes}")
    }
}

/// The connection that the master itself makes to an agent.
fn connect(agent: &Agent) -> Option<Question> {
    let address: SocketAddr = agent.pid.rsplit_once('@')?.1.parse().ok()?;
    Some(Question::Connect { address: address.ip().to_string(), port: address.port() })
}

/// The agents whose probes fail on every master that responds. Empty if none responds.
fn failed<'a>(hosts: &mut dyn Hosts, masters: &[HostName], probes: &[(&'a str, Question)]) -> Vec<&'a str> {
    let (mut remaining, mut is_known) = (probes.to_vec(), false);
    for master in masters {
        if remaining.is_empty() {
            break;
        }
        let questions = Vec::from_iter(remaining.iter().map(|(_, question)| question.clone()));
        let Ok(answers) = hosts.ask(master, &questions, Duration::ZERO) else { continue };
        let mut answers = answers.iter();
        // A refused connection shows that the host is up, and its tasks serve while the agent restarts.
        remaining.retain(|_| matches!(answers.next().map(|it| it.reached("")), Some(Reached::Not(_))));
        is_known = true;
    }
    if is_known { remaining.into_iter().map(|(agent, _)| agent).collect() } else { Vec::new() }
}
