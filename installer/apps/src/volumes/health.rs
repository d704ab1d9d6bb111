//! The check that reports applications that wait for their data, and volumes that no task uses.
//!
//! The help texts never suggest deleting data, because the tool cannot know which data is still wanted.

use crate::view::standings::{Entry, Standing};
use crate::view::{App, View};
use config::resolve::Cluster;
use facts::finding::{Finding, Level, NamedCheck};

pub(crate) const CHECK: NamedCheck = NamedCheck {
    name: "volumes-in-use",
    about: "no application is waiting for a persistent volume, and every `apps recover` and `apps move` has \
         finished; warns about orphaned volumes with data",
};

pub(crate) fn findings(cluster: &Cluster, view: &View, app: &App) -> Vec<Finding> {
    let unfinished = view.unfinished_copy(app).map(|command| {
        let seen = format!("the copy of the data of {} is unfinished, so its task waits", app.id);
        Finding::proof(CHECK.name, None, false, seen).with_remedy(format!("Run `{command}` again."))
    });
    let standings = app.standings();
    let of_tasks = standings.tasks.iter().filter_map(|entry| {
        let (level, state, help) = problem(view, app, entry)?;
        let seen = format!("the task {} {state} {}", entry.holder.task, entry.holder.paths(cluster));
        let host = cluster.agent(&entry.holder.host).map(|host| &host.name);
        Some(Finding::new(CHECK.name, host, level, seen).with_remedy(help))
    });
    unfinished.into_iter().chain(of_tasks).collect()
}

/// Returns the level, the text between the task and its directories, and the help.
fn problem(view: &View, app: &App, entry: &Entry) -> Option<(Level, String, String)> {
    let (id, task) = (&app.id, &entry.holder.task);
    let level = if app.instances > 0 { Level::Failed } else { Level::Warned };
    let recover = format!(
        "Recover the data with `apps recover INVENTORY {id}`; add `--release` only if its host is gone for good: \
         docs/volumes.md#a-lost-volume"
    );
    let from = format!("`apps recover INVENTORY {id} --from {task}`");
    Some(match entry.standing {
        Standing::Spare if view.is_void(app, entry) => (
            if app.missing() > 0 { Level::Failed } else { Level::Warned },
            format!("of {id} has never run, and cannot, because its agent does not have the volume"),
            format!("Release it with `apps recover INVENTORY {id}`."),
        ),
        Standing::Spare => return None,
        Standing::Replica if entry.is_dropped || !view.is_gone(app, entry) => return None,
        Standing::Replica if app.is_held() => {
            (level, format!("was lost with its agent, so {id} waits for the task's data in"), recover)
        }
        Standing::Replica | Standing::Orphaned if app.has_lost(entry) => (
            Level::Warned,
            format!("was lost with its agent, so {id} no longer uses the task's data in"),
            recover,
        ),
        Standing::Replica => {
            (level, format!("of {id} cannot start, because its agent no longer has the volume"), recover)
        }
        Standing::Undecided => (
            level,
            format!("is one of several that may have the latest data of {id}, which waits for your choice:"),
            format!("Compare the directories. To use this one, run {from}: docs/volumes.md#orphaned-volumes"),
        ),
        Standing::Orphaned if app.is_drained => return None,
        Standing::Orphaned => (
            Level::Warned,
            format!("is no longer a replica of {id}, so nothing uses its data in"),
            format!(
                "To switch the application to that data, run {from}. To stop listing it, add `--release`. Neither \
                 deletes any data: docs/volumes.md#orphaned-volumes"
            ),
        ),
    })
}
