//! Lets tasks with persistent volumes keep those volumes while their agent is drained.
//!
//! Such a task must exit before its agent leaves the cluster, or it loses its volume: see [`crate::volumes`].
//! Marathon would relaunch a killed task immediately, so the task is killed by scaling its application down. Once the
//! agent has left, the application is scaled back up. Marathon then waits for the existing volume instead of creating a
//! replacement (`inferForResidents` in TaskOpFactoryImpl.scala of 1.1.5).

use std::collections::BTreeSet;
use std::time::Duration;

use super::access::{Access, Reply, scaled};
use super::serving::Spread;
use super::{Load, because};
use crate::drain::procedure::Stop;
use crate::event::Event;
use crate::hosts::Hosts;
use crate::marathon::api::Call;
use crate::records::unfinished::Scaled;
use crate::view::App;
use model::diagnostic::{few, write_duration};

/// Fails if one of the application's tasks might not get its own volume back.
pub(super) fn can_return(app: &App) -> Result<(), Stop> {
    // A lost task makes scaling down unsafe: Marathon counts it as an instance, and kills a running task in its place
    // (ScalingProposition.scala).
    let Some(lost) = app.tasks.iter().find(|task| task.is_lost()) else { return Ok(()) };
    Err(because(
        &format!(
            "the task {} of {} on {} was lost with its agent, so scaling the application down for the drain \
             would make Marathon kill other tasks too",
            lost.id, app.id, lost.host
        ),
        "Use `apps recover` to recover the task's data or to release the volume \
         (docs/volumes.md#a-lost-volume), and run the command again.",
    ))
}

/// Returns the IDs of the applications that the drain must wait for before it kills their tasks. Only applications with
/// persistent volumes on this agent are considered.
///
/// An application is waited for while it has a deployment in progress. It is also waited for if it has tasks on other
/// agents but none of them is ready yet, perhaps after the previous drain.
pub(super) fn awaited(load: &Load) -> Vec<&str> {
    let is_awaited = |app: &&App| {
        let spread = Spread::of(app, &load.tasks);
        spread.is_deploying || spread.elsewhere == 0 && spread.starting > 0
    };
    load.resident.iter().filter(is_awaited).map(|app| app.id.as_str()).collect()
}

/// The applications that [`suspend`] will scale down, each with its current and its expected instance count.
pub(super) fn scale_downs(load: &Load) -> Vec<Scaled> {
    let of_app = |app: &App| {
        let here = app.live_tasks().filter(|task| load.tasks.contains(&task.id));
        let hosts: BTreeSet<&String> = here.map(|task| &task.host).collect();
        let most = app.tasks.iter().filter(|task| hosts.contains(&task.host)).count() as u64;
        scaled(app, app.instances.saturating_sub(most)..=app.instances.saturating_sub(1))
    };
    load.resident.iter().map(of_app).collect()
}

/// Kills the agent's tasks that have persistent volumes by scaling their applications down, and waits until Marathon
/// has registered their exit. The caller scales the applications back up.
pub(super) fn suspend(
    access: &Access,
    hosts: &mut dyn Hosts,
    load: &Load,
    until: Duration,
) -> Result<(), Stop> {
    let remedy = "Check the application with `apps list`, and run the command again.";
    for app in &load.resident {
        let here = app.live_tasks().filter(|task| load.tasks.contains(&task.id));
        for host in here.map(|task| &task.host).collect::<BTreeSet<_>>() {
            if access.change(hosts, &Call::scale_down_on(&app.id, host))? != Reply::Accepted {
                return Err(because(
                    &format!(
                        "Marathon did not accept the request to kill the tasks of {} that have persistent \
                         volumes",
                        app.id
                    ),
                    remedy,
                ));
            }
        }
    }
    let mut running: Vec<&str> = load.resident.iter().map(|app| app.id.as_str()).collect();
    while !running.is_empty() {
        if hosts.elapsed() >= until {
            return Err(because(
                &format!(
                    "timed out waiting for the tasks of {} that have persistent volumes to exit",
                    few(running)
                ),
                remedy,
            ));
        }
        hosts.report(Event::Waits {
            what: "the agent's tasks with persistent volumes to exit",
            reason: &few(&running),
        });
        let apps = match access.poll(hosts) {
            Err(Stop::Because(_)) => continue,
            apps => apps?,
        };
        let runs_here = |app: &App| app.live_tasks().any(|task| load.tasks.contains(&task.id));
        running.retain(|id| apps.iter().any(|app| app.id == *id && runs_here(app)));
    }
    Ok(())
}

/// Waits until the suspended `tasks` run again.
pub(super) fn await_restart(
    access: &Access,
    hosts: &mut dyn Hosts,
    mut tasks: Vec<String>,
    within: Duration,
) -> Result<(), Stop> {
    let until = hosts.elapsed() + within;
    while !tasks.is_empty() {
        if hosts.elapsed() >= until {
            return Err(because(
                &format!(
                    "timed out after {} waiting for these tasks to restart with their persistent volumes: {}",
                    write_duration(within),
                    few(tasks)
                ),
                "Marathon keeps waiting for these tasks. Run `apps list` to see why they do not start.",
            ));
        }
        let apps = match access.poll(hosts) {
            Err(Stop::Because(_)) => continue,
            apps => apps?,
        };
        let running = || apps.iter().flat_map(|app| &app.tasks).filter(|task| task.is_running());
        tasks.retain(|id| running().all(|task| task.id != *id));
    }
    Ok(())
}
