//! Prepares a drain, so that every application with several instances keeps a serving task (one that is running and
//! healthy).
//!
//! An agent that leaves the cluster kills all its tasks at once, and earlier drains may have moved all tasks of an
//! application to this agent. In that case, half of the application's tasks are moved first. The application is scaled
//! down, the agent's service is stopped, and the application is scaled up again. The stopped agent's remaining tasks
//! keep running, but the master offers none of its resources (`Master::exited` of 0.28.2). Marathon therefore has to
//! launch the new tasks on other agents.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use transport::Command;

use super::access::{Reply, scaled};
use super::downtime::{CHECK_APPS, MAKE_ROOM};
use super::serving::{Need, Spread};
use super::{Load, Move, SETTLES, because, resident};
use crate::drain::procedure::Stop;
use crate::drain::undo::AGENT_UNIT;
use crate::event::Event;
use crate::hosts::{Hosts, PAUSE};
use crate::marathon::api::Call;
use crate::view::{App, Master};
use model::diagnostic::few;

/// How long the agent may stay stopped while new tasks are launched on other agents. This must be below 75 s, after
/// which the master would remove the agent and its tasks.
const STOPPED: Duration = Duration::from_secs(30);

/// The number of seconds after which the host starts the stopped agent by itself. This is a fallback in case the run is
/// killed.
const STOPPED_AT_MOST: &str = "50";

impl Move {
    /// Waits until the agent can leave the cluster without taking down an application that has several instances. If
    /// necessary, moves some tasks to other agents to get there. Returns the tasks that the agent has at that point.
    pub(super) fn prepare_drain(
        &self,
        hosts: &mut dyn Hosts,
        doomed: &BTreeSet<String>,
    ) -> Result<Load, Stop> {
        let begun = hosts.elapsed();
        let mut split_before = BTreeSet::new();
        loop {
            let load = self.survey_with_retries(hosts, doomed)?;
            let is_early = hosts.elapsed() < begun + SETTLES.min(self.within);
            self.ensure_serving(&load, is_early)?;
            let mut gathered = load.needing(Need::Split, is_early);
            gathered.retain(|app| self.others_can_start(app));
            let mut awaited = resident::awaited(&load);
            awaited.retain(|id| !self.allowed_downtime.contains(*id));
            awaited.extend(load.needing(Need::Wait, is_early).into_iter().map(|app| app.id.as_str()));
            // A reset has no health checks, so the agent before this one may still be restarting.
            if self.resets && is_early && load.lacks_agent {
                awaited.extend(load.needing(Need::Capacity, is_early).into_iter().map(|app| app.id.as_str()));
            }
            if gathered.is_empty() && awaited.is_empty() {
                return Ok(load);
            }
            if let Some(app) = gathered.iter().find(|app| !split_before.insert(app.id.clone())) {
                let why = format!("Marathon keeps placing all tasks of {} on this agent", app.id);
                return Err(self.refusal(&why, [&app.id], CHECK_APPS));
            }
            match gathered.is_empty() {
                true => self.await_serving(hosts, &awaited, begun)?,
                false => self.split(hosts, &load.tasks, &gathered)?,
            }
            self.access.pause(hosts)?;
        }
    }

    /// Calls `survey` to examine the agent's tasks, and retries for a while if it fails, because the masters or
    /// Marathon may be electing a leader.
    fn survey_with_retries(&self, hosts: &mut dyn Hosts, doomed: &BTreeSet<String>) -> Result<Load, Stop> {
        let until = hosts.elapsed() + SETTLES.min(self.within);
        loop {
            match self.survey(hosts, doomed) {
                Err(Stop::Because(why)) if hosts.elapsed() < until => {
                    hosts.report(Event::Waits {
                        what: "the agent to be ready for draining",
                        reason: why.headline(),
                    });
                }
                result => return result,
            }
            self.access.pause(hosts)?;
        }
    }

    /// Moves half of each application's tasks to other agents, by scaling the applications down and stopping the agent
    /// temporarily. Even after a failure, the applications are scaled back up and the agent is started again.
    pub(super) fn split(
        &self,
        hosts: &mut dyn Hosts,
        tasks: &BTreeSet<String>,
        apps: &[&App],
    ) -> Result<(), Stop> {
        let halved = apps.iter().map(|app| scaled(app, half(app, tasks)..=half(app, tasks))).collect();
        self.access.record(hosts, &self.stopped())?;
        let stopped = self.access.while_scaled(hosts, halved, |hosts| {
            self.halve(hosts, tasks, apps)?;
            self.access.run(
                hosts,
                "stop the agent",
                Command::script(AGENT_UNIT, ["stop", self.unit.as_str(), STOPPED_AT_MOST]),
            )
        });
        let placed = stopped
            .and_then(|()| self.watch(hosts, tasks, apps, STOPPED, |now| now.elsewhere + now.starting > 0));
        placed.and(self.start(hosts))?;
        self.await_registered(hosts)
    }

    /// Scales each of `apps` down to half of its tasks on this agent, and waits until the surplus tasks have exited.
    fn halve(&self, hosts: &mut dyn Hosts, tasks: &BTreeSet<String>, apps: &[&App]) -> Result<(), Stop> {
        for app in apps {
            let mut reply = self.access.change(hosts, &Call::scale(&app.id, half(app, tasks), false))?;
            // If Marathon rejects the definition as invalid, scale down by killing tasks instead, because that request
            // skips the validation (TaskKiller.scala of 1.1.5).
            if let Some(call) = kill_half(app, tasks).filter(|_| reply == Reply::Invalid) {
                reply = self.access.change(hosts, &call)?;
            }
            if reply != Reply::Accepted {
                let why = format!(
                    "all tasks of {} run on this agent, and moving some of them first failed because the \
                     application could not be scaled down",
                    app.id
                );
                return Err(self.refusal(&why, [&app.id], CHECK_APPS));
            }
        }
        self.watch(hosts, tasks, apps, SETTLES, |now| !now.is_deploying && now.here <= now.instances)
    }

    /// Waits at most `limit` until `is_ready` is true for all `apps`. A timeout is not an error, because the drain
    /// examines the tasks again before it continues.
    fn watch(
        &self,
        hosts: &mut dyn Hosts,
        tasks: &BTreeSet<String>,
        apps: &[&App],
        limit: Duration,
        is_ready: fn(Spread) -> bool,
    ) -> Result<(), Stop> {
        let until = hosts.elapsed() + limit;
        let ids: BTreeSet<&String> = apps.iter().map(|app| &app.id).collect();
        while hosts.elapsed() < until {
            let now = self.access.poll(hosts)?;
            if now.iter().filter(|app| ids.contains(&app.id)).all(|app| is_ready(Spread::of(app, tasks))) {
                break;
            }
            hosts.report(Event::Waits {
                what: "some of the agent's tasks to move to other agents before the drain",
                reason: &few(&ids),
            });
        }
        Ok(())
    }

    /// Waits until the agent has re-registered with the master. The signal to leave the cluster must not be sent
    /// earlier: an agent that has not found its master yet would abort and leave its tasks running (`Slave::shutdown`
    /// of 0.28.2).
    fn await_registered(&self, hosts: &mut dyn Hosts) -> Result<(), Stop> {
        let is_active = |master: Master| master.agents.iter().any(|agent| self.is(agent) && agent.active);
        let until = hosts.elapsed() + SETTLES;
        while !Master::elected(&self.access.ask(hosts, &self.access.masters, PAUSE)?).is_ok_and(is_active) {
            if hosts.elapsed() >= until {
                return Err(because(
                    "the agent has not re-registered after its restart",
                    "Check the agent with `status`, and run the command again.",
                ));
            }
        }
        Ok(())
    }

    /// Fails if the drain would kill the last task of an application that cannot run elsewhere.
    pub(super) fn ensure_serving(&self, load: &Load, is_early: bool) -> Result<(), Stop> {
        let apps = load.needing(Need::Capacity, is_early);
        match apps.iter().find_map(|app| load.obstacle(app)) {
            Some(why) if !self.resets => Err(self.refusal(why, apps.iter().map(|app| &app.id), MAKE_ROOM)),
            _ => Ok(()),
        }
    }
}

/// The instance count that an application is temporarily scaled down to. It is half the number of the application's
/// running, healthy tasks on this agent, rounded up.
fn half(app: &App, tasks: &BTreeSet<String>) -> u64 {
    Spread::of(app, tasks).here.div_ceil(2)
}

/// Builds the Marathon request that kills half of the application's tasks and lowers its instance count accordingly.
/// Returns `None` if the application has fewer running or starting tasks than instances.
fn kill_half(app: &App, tasks: &BTreeSet<String>) -> Option<Call> {
    let surplus = usize::try_from(app.instances.checked_sub(half(app, tasks))?).ok()?;
    let mut live: Vec<_> = app.live_tasks().collect();
    live.sort_by_key(|task| (task.is_running(), task.is_healthy() == Some(true)));
    let ids = Vec::from_iter(live.iter().take(surplus).map(|task| &task.id));
    let (path, body) = ("/v2/tasks/delete?scale=true".to_owned(), json!({"ids": ids}).to_string());
    (app.missing() == 0).then_some(Call { method: "POST", path, body })
}

impl Load {
    fn obstacle(&self, app: &App) -> Option<&String> {
        self.pinned.iter().find(|(id, _)| *id == app.id).map(|(_, why)| why)
    }

    fn needing(&self, need: Need, is_early: bool) -> Vec<&App> {
        let of = |app: &App| Spread::of(app, &self.tasks).need(self.obstacle(app).is_some(), is_early);
        self.apps.iter().filter(|app| of(app) == need && (self.is_active || need == Need::Capacity)).collect()
    }
}
