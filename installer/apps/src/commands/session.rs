//! What every command works with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::outcome::{CommandError, Outcome};
use crate::event::Event;
use crate::hosts::{Hosts, PAUSE};
use crate::inspect::blocked;
use crate::inspect::ends::{self, End};
use crate::inspect::usage::Usage;
use crate::marathon::api::Info;
use crate::marathon::{ATTEMPTS, Marathon, MarathonError};
use crate::records;
use crate::view::unreachable::unreachable_among;
use crate::view::{Agent, View, apps_question};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use facts::proof::{Asked, Proof};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explanation, commas, suggestion};

/// When a long wait is first reported, and how often after that.
const FIRST_REMINDER: Duration = Duration::from_secs(10);
const REMINDERS: Duration = Duration::from_secs(20);

/// Gets the IDs of the apps that a command is about to act on.
type OnChange<'a> = &'a dyn Fn(&mut dyn Hosts, &[&str]);

/// A cluster with a Marathon instance that responds.
pub struct Session<'a> {
    pub cluster: &'a Cluster,
    pub info: Info,
    pub on_change: Option<OnChange<'a>>,
    pub(super) hosts: &'a mut dyn Hosts,
    pub(super) marathon: Marathon,
    pub(super) reachable: Vec<(&'a ClusterHost, &'a DesiredHost)>,
    /// The agents that were unreachable at the last probe.
    pub(super) unreachable_agents: Vec<Agent>,
    next_reminder: Duration,
}

impl<'a> Session<'a> {
    /// `selected` has at least the hosts with Marathon and the masters that the operator has selected.
    pub fn open(
        cluster: &'a Cluster,
        selected: &'a [Arc<DesiredHost>],
        unreachable: &BTreeSet<HostName>,
        hosts: &'a mut dyn Hosts,
    ) -> Result<Self, CommandError> {
        let selected =
            selected.iter().filter_map(|desired| Some((cluster.host(desired.host.as_str())?, &**desired)));
        let instances = Marathon::on(selected.clone().map(|(host, _)| host));
        let mut found = instances.find(hosts, Duration::ZERO);
        for _ in 1..ATTEMPTS {
            found = found.or_else(|_| instances.find(hosts, PAUSE));
        }
        let (marathon, info) = found.map_err(CommandError::Unavailable)?;
        let reachable = selected.filter(|(host, _)| !unreachable.contains(&host.name)).collect();
        let next_reminder = hosts.elapsed() + FIRST_REMINDER;
        Ok(Self {
            cluster,
            info,
            on_change: None,
            hosts,
            marathon,
            reachable,
            unreachable_agents: Vec::new(),
            next_reminder,
        })
    }

    pub fn view(&mut self) -> Result<View, Explanation> {
        let packages = BTreeMap::new();
        let mut proof = Proof { cluster: self.cluster, hosts: Vec::new() };
        let all = self.reachable.iter().map(|&(host, desired)| {
            ((host, desired), (&host.name, View::questions(self.cluster, host, desired)))
        });
        let (hosts, asked): (Vec<_>, Vec<_>) =
            all.filter(|(_, (_, questions))| !questions.is_empty()).unzip();
        let answers = self.hosts.ask_all(&asked);
        for (((host, desired), (_, questions)), answers) in hosts.into_iter().zip(asked).zip(answers) {
            let answers = answers.unwrap_or_else(|_| vec![Answer::Nothing; questions.len()]);
            proof.hosts.push(Asked {
                host,
                desired,
                packages: &packages,
                answers: questions.into_iter().zip(answers).collect(),
            });
        }
        let is_too_long = |asked: &Asked<'_>| {
            apps_question(asked.host).is_some_and(|question| asked.answer(&question).is_truncated())
        };
        View::of(&proof).ok_or_else(|| match proof.hosts.iter().any(is_too_long) {
            true => Explanation::from(MarathonError::TooLong).prefixed("cannot list the applications: "),
            false => Explanation::new(
                format!("cannot get the list of applications from {}", self.marathon_name()),
                "run `status` to check the services",
            ),
        })
    }

    /// Marks the tasks in `view` whose agents are unreachable.
    pub fn probe_agents(&mut self, view: &mut View) {
        let masters = self.masters();
        view.probe_agents(self.hosts, &masters, |_| true);
    }

    /// Probes all agents, since Marathon also places tasks on idle ones. Returns `None` if no master lists them.
    pub(super) fn find_unreachable_agents(&mut self) -> Option<View> {
        let (view, masters) = (self.view().ok().filter(|view| view.master.is_some())?, self.masters());
        self.unreachable_agents = unreachable_among(self.hosts, &masters, view.agents());
        Some(view)
    }

    /// Forgets the unreachable agents that have returned.
    pub(super) fn probe_unreachable_agents_again(&mut self) {
        let masters = self.masters();
        self.unreachable_agents = unreachable_among(self.hosts, &masters, self.unreachable_agents.iter());
    }

    /// Reports what each unreachable agent means for a deployment of the apps `ids`.
    pub(super) fn warn_of_unreachable_agents(&mut self, ids: &BTreeSet<String>) {
        let Some(view) = self.find_unreachable_agents() else {
            let note = "no elected master lists the agents, so it is unknown whether they are reachable";
            return self.hosts.report(Event::Note(note.to_owned()));
        };
        for warning in self.unreachable_agents.iter().filter_map(|agent| view.obstruction(agent, ids)) {
            self.hosts.report(Event::Warning(warning));
        }
    }

    /// The outcome for an ID that is no app's, which suggests the right ones.
    pub fn not_found(&mut self, id: &str) -> Outcome {
        let help = match self.marathon.apps_below(self.hosts, "").unwrap_or_default()[..] {
            [] => "`apps list` shows all apps".to_owned(),
            ref ids => suggestion(id, "apps", ids.iter().map(String::as_str)),
        };
        Outcome::failed(id, Explanation::new("the app does not exist in Marathon", help))
    }

    pub fn usage(&mut self, view: &View, agents: &[&ClusterHost]) -> Usage {
        Usage::measure(self.hosts, view, agents)
    }

    /// The latest ends of the tasks of the app or group `id`.
    pub fn ends(&mut self, view: &View, id: &str, agents: &[&ClusterHost]) -> Vec<End> {
        let (ends, errors) = ends::find(self.hosts, self.cluster, view, (id, agents));
        for why in errors {
            self.hosts.report(Event::Warning(format!("the causes are unknown on {}", why.headline())));
        }
        ends
    }

    /// Reports the blocked connections of the apps that `is_wanted` accepts, and returns their number. Also returns the errors
    /// of the agents that could not be watched.
    pub fn report_blocked(
        &mut self,
        view: &View,
        agents: &[&ClusterHost],
        is_wanted: impl Fn(&str) -> bool,
    ) -> (usize, Vec<Explanation>) {
        let apps = view.apps.iter().filter(|app| is_wanted(&app.id));
        let hosts = BTreeSet::from_iter(apps.flat_map(|app| app.live_tasks()).map(|task| &task.host));
        let agents = Vec::from_iter(agents.iter().copied().filter(|agent| hosts.contains(&agent.agent_name)));
        let (mut found, errors) = blocked::find(self.hosts, self.cluster, view, &agents);
        found.retain(|connection| is_wanted(&connection.from));
        found.iter().for_each(|connection| self.hosts.report(Event::Blocked(connection)));
        (found.len(), errors)
    }

    /// Is called before the command acts on these apps.
    pub(super) fn announce(&mut self, ids: &[&str]) {
        self.on_change.iter().for_each(|record| record(self.hosts, ids));
    }

    fn masters(&self) -> Vec<HostName> {
        let masters = self.reachable.iter().filter(|(host, _)| host.runs("mesos-master"));
        masters.map(|(host, _)| host.name.clone()).collect()
    }

    pub(super) fn marathon_name(&self) -> String {
        format!("Marathon on {}", commas(self.marathon.hosts()))
    }

    /// Appends to `message` why the app is not running normally, as `apps list` would show it.
    pub(super) fn with_cause(&mut self, id: &str, message: &str) -> String {
        // That a recovery is unfinished does not explain why it is waiting.
        let view = self.view().unwrap_or_default();
        match view.app(id).and_then(|app| view.condition_of_tasks(app).1) {
            Some(cause) => format!("{message}: {cause}"),
            None => message.to_owned(),
        }
    }

    /// The inventory's name for a host that Marathon has listed.
    pub(super) fn host(&self, name: &str) -> Result<&'a HostName, Explanation> {
        self.cluster.agent(name).map(|host| &host.name).ok_or_else(|| {
            Explanation::new(format!("{name} is not in the inventory"), "Add the host with `roles = []`.")
        })
    }

    /// Runs a query of the store on each reachable host with Marathon.
    pub(super) fn with_records(&mut self, question: &Question) -> Vec<Result<String, Explanation>> {
        let holders = self.reachable.iter().filter(|(host, _)| host.runs("marathon"));
        holders.map(|(host, _)| records::execute(self.hosts, &host.name, question.clone())).collect()
    }

    /// Switches to a Marathon instance that responds, and returns whether there is one.
    pub(super) fn fail_over(&mut self) -> bool {
        let instances = Marathon::on(self.reachable.iter().map(|(host, _)| *host));
        let Ok((marathon, _)) = instances.find(self.hosts, Duration::ZERO) else { return false };
        self.marathon = marathon;
        true
    }

    /// Waits up to the time `until` for an instance that responds, and returns whether there is one.
    pub(super) fn await_marathon(&mut self, until: Duration) -> bool {
        while self.hosts.elapsed() < until && !self.hosts.is_cancelled() {
            if self.fail_over() {
                return true;
            }
            if !self.sleep() {
                break;
            }
        }
        false
    }

    /// Repeats `attempt` through any instance for up to `timeout`, which outlasts an election.
    pub(super) fn retry<T>(
        &mut self,
        timeout: Duration,
        mut attempt: impl FnMut(&mut Self) -> Result<T, Explanation>,
    ) -> Result<T, Explanation> {
        let until = self.hosts.elapsed() + timeout;
        loop {
            let result = attempt(self);
            if result.is_ok() || self.hosts.elapsed() >= until || self.hosts.is_cancelled() || !self.sleep() {
                return result;
            }
            self.fail_over();
        }
    }

    /// Pauses, which takes place on a host. Returns whether one is reachable.
    pub(super) fn sleep(&mut self) -> bool {
        let nothing = [Question::Script(":".to_owned())];
        self.reachable.iter().any(|(host, _)| self.hosts.ask(&host.name, &nothing, PAUSE).is_ok())
    }

    pub(super) fn progress(&mut self, text: String) {
        self.hosts.report(Event::Progress(text));
    }

    pub(super) fn is_reminder_due(&mut self) -> bool {
        let now = self.hosts.elapsed();
        let is_due = now >= self.next_reminder;
        if is_due {
            self.next_reminder = now + REMINDERS;
        }
        is_due
    }

    pub(super) fn stop_if_cancelled(&self) -> Result<(), Explanation> {
        if self.hosts.is_cancelled() { Err("interrupted".into()) } else { Ok(()) }
    }
}
