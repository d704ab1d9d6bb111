//! `apps list`.

use std::time::Duration;

use super::ListArgs;
use super::session::{Kind, with_hosts};
use super::show;
use crate::commands::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{json_line, print, show_apps, show_table};
use apps::commands::CommandError;
use apps::inspect::ends::End;
use apps::marathon::api::{AppState, Task};
use apps::view::View;
use config::resolve::Cluster;

pub(super) fn run(common: &Common, args: &ListArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps list", Kind::Inspect, |session, prepared| {
        let mut view = session.view().map_err(CommandError::Unavailable)?;
        if let Some(id) = &args.app {
            view.apps.retain(|app| app.id == *id || app.id.starts_with(&format!("{id}/")));
            if view.apps.is_empty() {
                return Ok(vec![session.not_found(id)]);
            }
        }
        session.probe_agents(&mut view);
        match (common.json, &args.app) {
            (true, _) => show::list_as_json(&view, session.cluster),
            (false, None) => print!("{}", show_apps(&view)),
            (false, Some(_)) => print!("{}\n{}", show_apps(&view), tasks(&view, session.cluster)),
        }
        let ends =
            args.app.as_ref().map(|id| session.ends(&view, id, &prepared.agents())).unwrap_or_default();
        if common.json {
            ends.iter().for_each(|end| json_line(Answer::TaskEnd(end)));
        } else if !ends.is_empty() {
            print!("\n{}\n", ended(ends));
        }
        Ok(Vec::new())
    })
}

fn ended(ends: Vec<End>) -> String {
    let or_unknown = |text: Option<String>| text.unwrap_or_else(|| "?".to_owned());
    let row = |End { task, host, time, text, .. }| {
        [task, or_unknown(host), or_unknown(time.map(|it| format!("{it:.0}"))), text]
    };
    show_table(["ended task", "host", "time", "cause"], ends.into_iter().map(row).collect())
}

/// Formats a table with one row for each task of the apps in `view`.
fn tasks(view: &View, cluster: &Cluster) -> String {
    let row = |task: Task| {
        let state = match (&task.since, &task.state) {
            (None, _) => "stopped".to_owned(),
            (_, Some(state)) => state.trim_start_matches("TASK_").to_lowercase(),
            (_, None) => "-".to_owned(),
        };
        let health = task.healthy.map_or("-", |is_healthy| if is_healthy { "healthy" } else { "unhealthy" });
        let address = if task.reachable_at.is_empty() { "-".to_owned() } else { task.reachable_at.join(" ") };
        let age = task.since.and_then(|time| view.since(&time)).map_or_else(|| "-".to_owned(), age);
        [task.id, task.host, address, state, health.to_owned(), age]
    };
    let rows: Vec<_> =
        view.apps.iter().flat_map(|app| AppState::from(app).located(cluster).tasks).map(row).collect();
    match rows.is_empty() {
        true => "There are no tasks.\n".to_owned(),
        false => format!("{}\n", show_table(["task", "host", "address", "state", "health", "age"], rows)),
    }
}

fn age(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..120 => format!("{seconds}s"),
        seconds @ 120..7200 => format!("{}m", seconds / 60),
        seconds @ 7200..172_800 => format!("{}h", seconds / 3600),
        seconds => format!("{}d", seconds / 86_400),
    }
}
