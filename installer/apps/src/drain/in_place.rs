//! The drain before Docker's restart in which the agent stays in the cluster, with its ID and its tasks outside Docker.
//!
//! The drain only ensures that each application in Docker has a serving task elsewhere. The restart then kills the
//! containers, their executors report that (`reaped` in src/docker/executor.cpp of 0.28.2), and Marathon replaces them
//! on any agent. The agent cannot be stopped meanwhile, because a master with default flags removes it after 75 s.

use std::collections::BTreeSet;

use super::{Departure, Listed, Load, Move, because};
use crate::drain::procedure::{Outage, Stop};
use crate::hosts::Hosts;
use crate::view::places;
use crate::view::{Agent, App, Task};
use model::diagnostic::{few, write_duration};

impl Move {
    /// Whether the agent stays in the cluster.
    pub(super) fn stays(&self, listed: &Listed, apps: &[App], agents: &[Agent]) -> bool {
        let is_spared = |task: &Task| listed.all.contains(&task.id) && !listed.killed.contains(&task.id);
        let cannot_move = |app: &App| {
            app.live_tasks().any(is_spared)
                && (app.has_volumes() || places::obstacle(app, is_spared, agents).is_some())
        };
        let is_stranded = || owners(&listed.all, apps).any(|app| !self.others_can_start(app));
        match self.departure {
            Departure::Never => true,
            Departure::IfAllCanMove => {
                (apps.iter().any(cannot_move) || is_stranded())
                    && !owners(&listed.killed, apps).any(App::has_volumes)
            }
            Departure::Temporary | Departure::Permanent => false,
        }
    }

    /// The load of an agent that stays, which consists of its `tasks` in Docker.
    pub(super) fn load_in_place(
        &self,
        tasks: BTreeSet<String>,
        apps: &[App],
        agents: &[Agent],
    ) -> Result<Load, Stop> {
        let mut apps: Vec<App> = owners(&tasks, apps).cloned().collect();
        // Marathon would relaunch the task at once, while Docker and the agent restart. That can lose the task, and
        // with it the volume.
        if let Some(app) = apps.iter().find(|app| app.has_volumes()) {
            let why = format!(
                "{} runs in Docker with a persistent volume, which Docker's restart could lose",
                app.id
            );
            let help = if self.resets {
                "Scale the application to 0 first, or accept the risk with `drain = \"never\"` in `[rollout]`."
            } else {
                "Scale the application to 0 for this run. Or set `drain = \"always\"` in `[rollout]`, which \
                 restarts all of the agent's tasks and keeps their volumes."
            };
            return Err(because(&why, help));
        }
        apps.retain(|app| self.protects(app));
        // One task elsewhere is enough to keep an application serving.
        let obstacle = |app: &App| {
            let first = app.live_tasks().find(|task| tasks.contains(&task.id))?;
            Some((app.id.clone(), places::obstacle(app, |task| task.id == first.id, agents)?))
        };
        let pinned = apps.iter().filter_map(obstacle).collect();
        let is_active = agents.iter().any(|agent| self.is(agent) && agent.active);
        let lacks_agent = agents.iter().any(|agent| !self.is(agent) && !agent.active);
        Ok(Load { tasks, is_active, lacks_agent, apps, pinned, resident: Vec::new(), stays: true })
    }

    /// Waits until Marathon has replaced the tasks that died with Docker.
    pub(super) fn await_replacements(&self, hosts: &mut dyn Hosts, outage: &Outage) -> Result<(), Stop> {
        let until = hosts.elapsed() + self.within;
        let is_short = |app: &App| {
            let others =
                app.live_tasks().filter(|task| task.is_running() && !outage.replaced.contains(&task.id));
            outage
                .running
                .get(&app.id)
                .is_some_and(|before| (others.count() as u64) < app.instances.min(*before))
        };
        let mut short: Vec<String> = outage.running.keys().cloned().collect();
        while !short.is_empty() {
            if hosts.elapsed() >= until {
                let limit = write_duration(self.within);
                return Err(because(
                    &format!(
                        "timed out after {limit} waiting for Marathon to replace the tasks of {}",
                        few(short)
                    ),
                    "Run `apps list` to see why they do not start.",
                ));
            }
            match self.access.poll(hosts) {
                Err(Stop::Because(_)) => {}
                apps => short = apps?.into_iter().filter(is_short).map(|app| app.id).collect(),
            }
        }
        Ok(())
    }
}

fn owners<'a>(tasks: &BTreeSet<String>, apps: &'a [App]) -> impl Iterator<Item = &'a App> {
    apps.iter().filter(|app| app.live_tasks().any(|task| tasks.contains(&task.id)))
}

/// Makes the `doomed` tasks count as starting, since their replacements will.
pub(super) fn discount(doomed: &BTreeSet<String>, apps: &mut [App]) {
    let tasks = apps.iter_mut().flat_map(|app| &mut app.tasks);
    for task in tasks.filter(|task| task.is_running() && doomed.contains(&task.id)) {
        task.state = Some("TASK_STAGING".to_owned());
    }
}
