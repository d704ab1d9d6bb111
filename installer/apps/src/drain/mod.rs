//! Moves the tasks of an agent to other agents.
//!
//! An agent that receives SIGUSR1 leaves the cluster: it kills its tasks, the master immediately reports them as lost,
//! and Marathon launches them on other agents (`Slave::shutdown` in src/slave/slave.cpp, the same from Mesos 0.28.2 to
//! 1.11.0; `SchedulerActions.scale` of Marathon 1.1.2). No gentler method works with the versions of release 0.28:
//! Marathon ignores maintenance schedules before 1.6, may relaunch a killed task on the same agent, and restarts all
//! tasks of an application whose constraints change. From Mesos 1.9 on, the master's `DRAIN_AGENT` call has the same
//! effect.

mod access;
mod before_reset;
mod dispensable;
mod downtime;
mod in_place;
pub(crate) mod procedure;
pub(crate) mod reliance;
pub mod reset;
mod resident;
mod serving;
#[cfg(test)]
mod tests;
pub(crate) mod undo;

pub use before_reset::before_reset;
pub use downtime::{last_failures, unknown_applications};

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use transport::Command;

use self::access::Access;
use self::downtime::{CHECK_APPS, MAKE_ROOM};
use self::procedure::{Drains, Outage, Procedure, ServiceOnHost, Stop};
use self::undo::AGENT_UNIT;
use crate::event::Event;
use crate::hosts::Hosts;
use crate::records::unfinished::{Change, Record};
use crate::view::places;
use crate::view::{Agent, App, Network, Resources, Task, View, task_names};
use facts::Question;
use model::diagnostic::{Explanation, beginning, commas, few, write_duration};
use model::{HostName, UnitName};

const LEAVE: &str = include_str!("../leave.sh");

/// The script for the step that starts a drained agent after Docker's restart.
pub const RESUME: &str = include_str!("resume.sh");

/// The time allowed for the masters and Marathon to recover after a restart.
const SETTLES: Duration = Duration::from_secs(60);

/// Whether a drained agent leaves the cluster, which kills all its tasks and gives it a new ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// It does not come back with its volumes.
    Permanent,
    /// It comes back, and tasks with volumes wait for it.
    Temporary,
    /// Only Docker's tasks must die. The agent stays if another task is pinned to it or has a volume.
    IfAllCanMove,
    /// Only Docker's tasks must die, and the agent stays.
    Never,
}

/// A restart or a removal that kills tasks.
#[derive(Debug)]
pub struct Disruption {
    /// The scripts that list those tasks, in the format of [`Tasks::listed_by`](config::desired::Tasks::listed_by).
    pub lists: Vec<String>,
    pub departure: Departure,
    /// Whether the run turns TLS on or off. etcd then restarts first, and an agent cannot start a task with its own
    /// address until its own turn.
    pub switches_tls: bool,
}

/// The drain before a restart or a removal.
pub fn move_tasks(service: &ServiceOnHost<'_>, disruption: Disruption) -> Option<Arc<dyn Procedure>> {
    let Disruption { lists, departure, switches_tls } = disruption;
    Some(Arc::new(Move { switches_tls, ..Move::new(service, lists, departure)? }))
}

/// The drain before a reboot, which leaves the agent stopped.
pub fn vacate(service: &ServiceOnHost<'_>) -> Option<Arc<dyn Procedure>> {
    Some(Arc::new(Move { reboots: true, ..Move::new(service, Vec::new(), Departure::Temporary)? }))
}

/// The drain of one Mesos agent: the procedure that moves the agent's tasks to other agents.
struct Move {
    /// The name and the address that the inventory has the agent announce.
    announced: Option<(String, IpAddr)>,
    address: IpAddr,
    unit: UnitName,
    /// Scripts that each print a list of tasks that would be killed by restarting the agent. An empty vector means that
    /// the restart kills all of the agent's tasks.
    lists: Vec<String>,
    /// The script that prints the IDs of all tasks that run on this agent.
    tasks: String,
    departure: Departure,
    /// Whether the host is about to reboot. If so, the agent leaves the cluster even if it has no tasks. Tasks that
    /// cannot run on other agents then stay down until this agent is back.
    reboots: bool,
    /// Whether the host is about to be reset, which kills even the last task of an application that cannot move.
    resets: bool,
    /// See [`Disruption::switches_tls`].
    switches_tls: bool,
    /// The IDs of the applications that may stop. Their persistent volumes stay protected.
    allowed_downtime: BTreeSet<String>,
    within: Duration,
    access: Access,
}

/// The IDs of the tasks on an agent.
struct Listed {
    all: BTreeSet<String>,
    /// Those that the restart would kill.
    killed: BTreeSet<String>,
}

/// The tasks that run on an agent that is being drained, with their applications classified by whether the tasks can
/// move.
#[derive(Default)]
struct Load {
    tasks: BTreeSet<String>,
    /// Whether the master considers the agent active. If the agent is disconnected, its tasks are not counted as
    /// keeping their applications available.
    is_active: bool,
    /// Whether the master lists another agent as inactive, as it does while that agent restarts.
    lacks_agent: bool,
    /// The Marathon applications that the agent's tasks belong to. Tasks of other frameworks are not included;
    /// relaunching them is left to those frameworks.
    apps: Vec<App>,
    /// The IDs of the applications whose tasks on this agent cannot all be placed on other agents, each with the
    /// reason.
    pinned: Vec<(String, String)>,
    /// The applications with persistent volumes on this agent. Their tasks cannot move, and restart when the agent is
    /// back.
    resident: Vec<App>,
    /// Whether the agent stays in the cluster. `tasks` then has only the tasks in Docker.
    stays: bool,
}

impl Procedure for Move {
    fn host(&self) -> &HostName {
        &self.access.agent
    }

    fn run(&self, hosts: &mut dyn Hosts, drains: &Drains) -> Result<(), Stop> {
        if !self.reboots && self.list_tasks(hosts).is_ok_and(|listed| listed.killed.is_empty()) {
            return Ok(());
        }
        let mut doomed = drains.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut load = self.prepare_drain(hosts, &doomed)?;
        if load.stays {
            doomed.extend(load.tasks);
            return Ok(());
        }
        if load.tasks.is_empty() && !self.reboots {
            return Ok(());
        }
        // Do not wait for applications whose tasks cannot run on other agents. Those tasks restart when this agent is
        // back, or after `apps recover` if it leaves with their volumes.
        load.apps.retain(|app| self.others_can_start(app) && load.pinned.iter().all(|(id, _)| *id != app.id));
        load.apps.retain(|app| !app.waits_for_data());
        self.leave(hosts, &load)
    }

    fn view(&self, hosts: &mut dyn Hosts) -> Result<View, Stop> {
        let view = self.access.view(hosts);
        if self.resets { view.map(before_reset::protected) } else { view }
    }

    fn dry_run(&self, hosts: &mut dyn Hosts, view: &View) -> Result<Outage, Stop> {
        let Ok(listed) = self.list_tasks(hosts) else { return Ok(Outage::default()) };
        let load = self.load(listed, view)?;
        self.ensure_serving(&load, true)?;
        Ok(load.outage())
    }

    fn await_return(&self, hosts: &mut dyn Hosts, outage: &Outage) -> Result<(), Stop> {
        resident::await_restart(&self.access, hosts, outage.resident.clone(), self.within)?;
        self.await_replacements(hosts, outage)
    }
}

impl Load {
    fn outage(self) -> Outage {
        if self.stays {
            let running = self.apps.into_iter().map(|app| (app.id, app.tasks_running)).collect();
            return Outage { replaced: self.tasks, running, ..Outage::default() };
        }
        let tasks = self.resident.iter().flat_map(App::live_tasks);
        let resident = tasks.filter(|task| self.tasks.contains(&task.id)).map(|task| task.id.clone());
        Outage { resident: resident.collect(), ..Outage::default() }
    }
}

impl Move {
    fn new(service: &ServiceOnHost<'_>, lists: Vec<String>, departure: Departure) -> Option<Self> {
        let ServiceOnHost { cluster, desired, unit } = service;
        let own = &unit.tasks.as_ref()?.listed_by;
        let health = unit.health.first()?;
        Some(Self {
            announced: cluster
                .host(desired.host.as_str())
                .map(|host| (host.agent_name.clone(), host.address)),
            address: health.address,
            unit: unit.name.clone(),
            lists,
            tasks: desired.facts.iter().find(|fact| fact.name == *own)?.script.to_string(),
            departure,
            reboots: false,
            resets: false,
            switches_tls: false,
            allowed_downtime: cluster.allowed_downtime.clone(),
            within: cluster.rollout.drain_within.into(),
            access: Access::new(cluster, &desired.host, health),
        })
    }

    /// Determines which tasks the drain must move, and checks that other agents can take them. This runs before any
    /// task is killed.
    fn survey(&self, hosts: &mut dyn Hosts, doomed: &BTreeSet<String>) -> Result<Load, Stop> {
        let listed = self.list_tasks(hosts)?;
        if listed.killed.is_empty() {
            return Ok(Load::default());
        }
        let mut view = self.view(hosts)?;
        in_place::discount(doomed, &mut view.apps);
        self.load(listed, &view)
    }

    fn list_tasks(&self, hosts: &mut dyn Hosts) -> Result<Listed, Stop> {
        let scripts: Vec<_> = self.lists.iter().chain([&self.tasks]).cloned().map(Question::Script).collect();
        let lists: Option<Vec<_>> =
            self.access.ask(hosts, &scripts, Duration::ZERO)?.iter().map(task_names).collect();
        let Some((tasks, lists)) = lists.and_then(|mut lists| Some((lists.pop()?, lists))) else {
            return Err(because(
                "cannot determine which tasks the restart would kill",
                "Check the agent and Docker with `status`, and run the command again.",
            ));
        };
        let killed = if lists.is_empty() { tasks.clone() } else { lists.into_iter().flatten().collect() };
        Ok(Listed { all: tasks, killed })
    }

    /// Groups the agent's tasks by whether they can move to other agents, and checks that the other agents have enough
    /// free resources for the tasks that move.
    fn load(&self, listed: Listed, view: &View) -> Result<Load, Stop> {
        if listed.killed.is_empty() {
            return Ok(Load::default());
        }
        if let Some(app) = view.apps.iter().find(|app| app.is_drained) {
            return Err(because(
                &format!("an unfinished drain has scaled down {}", app.id),
                "If another run is draining an agent, wait for it to finish. If that run was interrupted, \
                 run `apply` to undo its changes. Then run the command again.",
            ));
        }
        let agents = view.master.as_ref().map_or(&[][..], |master| &master.agents);
        if self.stays(&listed, &view.apps, agents) {
            return self.load_in_place(listed.killed, &view.apps, agents);
        }
        let (tasks, returns) = (listed.all, self.departure != Departure::Permanent);
        let is_here = |task: &Task| tasks.contains(&task.id);
        let apps = view.apps.iter().filter(|app| app.live_tasks().any(is_here)).cloned();
        let (resident, apps): (Vec<App>, Vec<App>) = apps.partition(|app| returns && app.has_volumes());
        resident.iter().try_for_each(resident::can_return)?;
        let (apps, unprotected): (Vec<App>, Vec<App>) = apps.into_iter().partition(|app| self.protects(app));
        let pinned =
            apps.iter().filter_map(|app| Some((app.id.clone(), places::obstacle(app, is_here, agents)?)));
        let pinned: Vec<_> = pinned.collect();

        // The master may not list this agent, for example after its address has changed. The agent's resource usage is
        // then unknown, and counts as zero.
        let (own, others): (Vec<&Agent>, Vec<&Agent>) = agents.iter().partition(|agent| self.is(agent));
        let mut used = own.first().map(|agent| agent.used_resources).unwrap_or_default();
        let mut unawaited = 0;
        for app in resident.iter().chain(&unprotected) {
            for _ in app.live_tasks().filter(|task| is_here(task)) {
                used = used.plus(-1.0, Resources::of(app));
                unawaited += 1;
            }
        }
        if unawaited < tasks.len() {
            let rivals = self.rivals(view, is_here);
            let used =
                rivals.iter().fold(used, |sum, (app, count)| sum.plus(*count as f64, Resources::of(app)));
            let fix = match few(rivals.iter().map(|(app, _)| &app.id)) {
                ids if ids.is_empty() => MAKE_ROOM.to_owned(),
                ids => format!("scale down {ids}, which Marathon would relaunch too, or {MAKE_ROOM}"),
            };
            has_room(used, &others)
                .map_err(|why| self.refusal(&why, apps.iter().map(|app| &app.id), &fix))?;
        }
        if let Some((_, why)) = pinned.first().filter(|_| !self.reboots) {
            return Err(self.refusal(why, pinned.iter().map(|(id, _)| id), MAKE_ROOM));
        }
        Ok(Load {
            tasks,
            is_active: own.iter().any(|agent| agent.active),
            lacks_agent: others.iter().any(|agent| !agent.active),
            apps,
            pinned,
            resident,
            stays: false,
        })
    }

    fn others_can_start(&self, app: &App) -> bool {
        !self.switches_tls || app.network() != Network::Own
    }

    /// Whether `agent` is the agent being drained. It is enough that either the host name or the address matches,
    /// because this run may be changing one of the two.
    fn is(&self, agent: &Agent) -> bool {
        let matches = |name: &str, address: &IpAddr| {
            agent.hostname == name || agent.pid.contains(&format!("@{address}:"))
        };
        matches(self.access.agent.as_str(), &self.address)
            || self.announced.as_ref().is_some_and(|(name, address)| matches(name, address))
    }

    /// Called on each poll while the drain waits for `apps` to have a ready task on another agent. Reports the wait to
    /// the operator, or fails if the drain's timeout has passed since `begun`.
    fn await_serving(&self, hosts: &mut dyn Hosts, apps: &[&str], begun: Duration) -> Result<(), Stop> {
        if hosts.elapsed() >= begun + self.within {
            let why = format!(
                "timed out after {} waiting for {} to have a ready task on another agent",
                write_duration(self.within),
                few(apps)
            );
            return Err(self.refusal(&why, apps, CHECK_APPS));
        }
        hosts.report(Event::Waits { what: "tasks to become ready on other agents", reason: &few(apps) });
        Ok(())
    }

    /// Makes the agent kill its tasks and leave the cluster, then waits until the tasks run elsewhere.
    fn leave(&self, hosts: &mut dyn Hosts, load: &Load) -> Result<(), Stop> {
        let until = hosts.elapsed() + self.within;
        let seconds = self.within.as_secs().to_string();
        // Give the command a timeout, because other drains cannot start until this one finishes.
        let limit = self.within + SETTLES;
        let leave = Command::script(LEAVE, [self.unit.as_str(), &seconds]).limit(limit);
        self.access.record(hosts, &self.stopped())?;
        let left = self.access.while_scaled(hosts, resident::scale_downs(load), |hosts| {
            resident::suspend(&self.access, hosts, load, until)?;
            self.access.run(hosts, "make the agent kill its tasks and leave the cluster", leave)
        });
        let moved = left.and_then(|()| self.wait(hosts, load, until));
        if moved.is_err() {
            // The drain failed, so start the agent again to let the tasks return to it. Ignore any error from the
            // start, so that the drain's error is reported.
            let _ = self.start(hosts);
        }
        moved
    }

    /// Builds the record which says that this drain has stopped the agent. If this run is killed, a later run finds the
    /// record and starts the agent. Otherwise, this run removes the record once it has started the agent again.
    fn stopped(&self) -> Record {
        Record::new(&self.access.agent, Change::Stopped { unit: self.unit.clone() })
    }

    fn start(&self, hosts: &mut dyn Hosts) -> Result<(), Stop> {
        let start = Command::script(AGENT_UNIT, ["start", self.unit.as_str()]);
        self.access.run(hosts, "start the agent again", start)?;
        self.access.undo.forget(&self.stopped(), hosts);
        Ok(())
    }

    /// Waits until each application has as many running tasks as before the drain, all of them on other agents.
    fn wait(&self, hosts: &mut dyn Hosts, load: &Load, until: Duration) -> Result<(), Stop> {
        loop {
            // Marathon may be briefly unresponsive during an election.
            let apps = match self.access.poll(hosts) {
                Err(Stop::Because(_)) if hosts.elapsed() < until => continue,
                apps => apps?,
            };
            let lacking = load.apps.iter().filter_map(|before| {
                let app = apps.iter().find(|app| app.id == before.id)?;
                let wanted = before.tasks_running.min(app.instances);
                let moved =
                    app.tasks.iter().filter(|task| task.is_running() && !load.tasks.contains(&task.id));
                let running = moved.count() as u64;
                let unknown = places::unknown_constraints(app)
                    .map(|text| format!("possibly because of the constraint {text}"));
                let details = commas([format!("{running} of {wanted}")].into_iter().chain(unknown));
                (running < wanted).then(|| (&app.id, format!("{} ({details})", app.id)))
            });
            let (ids, lacking): (Vec<_>, Vec<_>) = lacking.unzip();
            let lacking = beginning(few(lacking));
            if lacking.is_empty() {
                return Ok(());
            }
            if hosts.elapsed() >= until {
                let limit = write_duration(self.within);
                let why = format!(
                    "timed out after {limit} waiting for the tasks to run on other agents: {lacking}; the \
                     drained agent was restarted so that the tasks can run on it again"
                );
                return Err(self.refusal(&why, ids, MAKE_ROOM));
            }
            hosts.report(Event::Waits { what: "the agent's tasks to run on other agents", reason: &lacking });
        }
    }
}

/// Checks that the active agents among `others` together have at least `used` resources free.
fn has_room(used: Resources, others: &[&Agent]) -> Result<(), String> {
    let mut active = others.iter().filter(|agent| agent.active).peekable();
    if active.peek().is_none() {
        return Err("this is the only active agent, so its tasks cannot run elsewhere".to_owned());
    }
    let free = active.fold(Resources::default(), |sum, agent| sum.plus(1.0, agent.free()));
    match free.holds(used) {
        true => Ok(()),
        false => Err(format!("this agent's tasks use {used}, but the other agents have only {free} free")),
    }
}

fn because(why: &str, remedy: &str) -> Stop {
    Stop::Because(Explanation::new(why, remedy))
}
