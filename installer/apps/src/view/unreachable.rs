//! Finds agents that have lost power or their network.
//!
//! Such an agent closes no connection, so the master lists it as active, and its tasks as running, until it has missed
//! all pings (`SlaveObserver` in src/master/master.cpp of 0.28.2).

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use crate::hosts::Hosts;
use crate::view::{Agent, App, Task, View};
use facts::{Question, Reached};
use model::HostName;
use model::diagnostic::{elapsed, few, quantity};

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
        let agents =
            self.agents().filter(|agent| busy.contains(&agent.hostname) && is_suspect(&agent.hostname));
        let unreachable = unreachable_among(hosts, masters, agents);
        self.apps.iter_mut().for_each(|app| app.mark_unreachable(&unreachable));
    }

    /// The agents that the elected master lists.
    pub(crate) fn agents(&self) -> impl Iterator<Item = &Agent> {
        self.master.iter().flat_map(|master| &master.agents)
    }

    /// What an unreachable agent means for a deployment of the apps `ids`. `None` if it means nothing.
    pub(crate) fn obstruction(&self, agent: &Agent, ids: &BTreeSet<String>) -> Option<String> {
        let is_there = |app: &&App| app.live_tasks().any(|task| task.host == agent.hostname);
        let apps = Vec::from_iter(self.apps.iter().filter(|app| ids.contains(&app.id)).filter(is_there));
        let names = few(apps.iter().map(|app| &app.id));
        let effects = [
            (!apps.is_empty()).then(|| {
                format!("the tasks of {names} there cannot exit, so their replacement cannot finish")
            }),
            agent.active.then(|| "Marathon may place new tasks there, which cannot start".to_owned()),
        ];
        let effects = Vec::from_iter(effects.into_iter().flatten()).join("; ");
        let outlook = self.outlook(apps.iter().any(|app| app.waits_for_data()));
        (!effects.is_empty())
            .then(|| format!("the agent {} is unreachable: {effects}; {outlook}", agent.hostname))
    }

    /// Describes each unreachable agent with its applications, by the agent's name.
    pub(crate) fn unreachable_agents(&self) -> Vec<(&str, String)> {
        let tasks = self.apps.iter().flat_map(App::unreachable_tasks);
        let agents = BTreeSet::from_iter(tasks.map(|task| task.host.as_str()));
        agents.into_iter().map(|agent| (agent, self.describe_unreachable(agent))).collect()
    }

    fn describe_unreachable(&self, agent: &str) -> String {
        let is_there = |task: &&Task| task.host == agent;
        let count = |app: &App| app.unreachable_tasks().filter(is_there).filter(|it| it.is_running()).count();
        let mut apps =
            Vec::from_iter(self.apps.iter().filter(|app| app.unreachable_tasks().any(|it| is_there(&it))));
        apps.sort_by_key(|app| !app.has_volumes());
        let shares = few(apps.iter().map(|app| {
            let volume = if app.has_volumes() { ", with a volume" } else { "" };
            format!("{} ({} of {}{volume})", app.id, count(app), app.instances)
        }));
        let outlook = self.outlook(apps.iter().any(|app| app.waits_for_data()));
        let serving =
            few(apps.iter().map(|app| format!("{} of {}", quantity(app.still_serving(), "task"), app.id)));
        format!("the agent is unreachable, and ran {shares}; still serving: {serving}; {outlook}")
    }

    /// What happens to the tasks of an agent that stays away.
    pub(crate) fn outlook(&self, waits_for_data: bool) -> String {
        let when = match self.master.as_ref().and_then(|master| master.agent_timeout) {
            Some(timeout) => format!("once the agent has been away for {}", elapsed(timeout)),
            None => "once the master has removed the agent".to_owned(),
        };
        let volumes = if waits_for_data { ", and those with volumes wait for `apps recover`" } else { "" };
        format!("{when}, Marathon replaces its tasks{volumes}")
    }
}

impl App {
    /// Marks the live tasks on these unreachable agents.
    pub(crate) fn mark_unreachable(&mut self, agents: &[Agent]) {
        for task in &mut self.tasks {
            task.is_unreachable = task.is_live() && agents.iter().any(|agent| agent.hostname == task.host);
        }
    }
}

/// Those of the `agents` that none of the `masters` can connect to.
pub(crate) fn unreachable_among<'a>(
    hosts: &mut dyn Hosts,
    masters: &[HostName],
    agents: impl Iterator<Item = &'a Agent>,
) -> Vec<Agent> {
    let probes = Vec::from_iter(agents.filter_map(|agent| Some((agent, connect(agent)?))));
    probes.chunks(BATCH).flat_map(|batch| failed(hosts, masters, batch)).cloned().collect()
}

/// The connection that the master itself makes to an agent.
fn connect(agent: &Agent) -> Option<Question> {
    let address: SocketAddr = agent.pid.rsplit_once('@')?.1.parse().ok()?;
    Some(Question::Connect { address: address.ip().to_string(), port: address.port() })
}

/// The agents whose probes fail on every master that responds. Empty if none responds.
fn failed<'a>(
    hosts: &mut dyn Hosts,
    masters: &[HostName],
    probes: &[(&'a Agent, Question)],
) -> Vec<&'a Agent> {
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
