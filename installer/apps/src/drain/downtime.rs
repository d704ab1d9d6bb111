//! The applications whose downtime a run is not to blame for, and the refusals that offer to accept it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;

use super::{Departure, Move, because};
use crate::drain::procedure::Stop;
use crate::hosts::Hosts;
use crate::marathon::Marathon;
use crate::marathon::api::Call;
use crate::view::places;
use crate::view::{App, Task, View, apps_question};
use config::resolve::Cluster;
use model::diagnostic::{Explanation, beginning, closest, few};

/// The fix for tasks that do not fit elsewhere.
pub(super) const MAKE_ROOM: &str = "free up resources on other agents";

/// The fix for an application that does not behave as the drain expects.
pub(super) const CHECK_APPS: &str = "check `apps list`";

/// The maximum number of options in a help text.
const MOST: usize = 20;

/// An error for each name in `--allow-downtime` that is no application. There is none if Marathon does not respond,
/// since the run may repair it.
pub fn unknown_applications(cluster: &Cluster, hosts: &mut dyn Hosts) -> Vec<Explanation> {
    if cluster.allowed_downtime.is_empty() {
        return Vec::new();
    }
    let Ok(listed) = Marathon::on(&cluster.hosts).call(hosts, &Call::apps()) else { return Vec::new() };
    let ids =
        Vec::from_iter(listed["apps"].as_array().into_iter().flatten().filter_map(|app| app["id"].as_str()));
    let error = |name: &String| {
        let help = match closest(name, ids.iter().copied()) {
            Some(near) => format!("Did you mean `{near}`?"),
            None => "Pass the ID of one application, as `apps list` shows it.".to_owned(),
        };
        Explanation::new(format!("`--allow-downtime {name}` matches no application"), help)
    };
    cluster.allowed_downtime.iter().filter(|name| !ids.contains(&name.as_str())).map(error).collect()
}

/// By task, when its application last failed by itself. Empty if Marathon does not respond.
pub fn last_failures(cluster: &Cluster, hosts: &mut dyn Hosts) -> BTreeMap<String, Timestamp> {
    let apps = cluster.running("marathon").find_map(|host| {
        App::list(hosts.answers(&host.name, &[apps_question(host)?], Duration::ZERO).first()?)
    });
    let failed =
        apps.iter().flatten().filter_map(|app| Some((app, app.own_failure()?.timestamp.parse().ok()?)));
    failed.flat_map(|(app, time)| app.live_tasks().map(move |task| (task.id.clone(), time))).collect()
}

impl Move {
    /// The applications that may stop, each with the number of tasks that other agents can take. Marathon relaunches
    /// those too, and may give them the room before a protected application.
    pub(super) fn rivals<'v>(
        &self,
        view: &'v View,
        is_here: impl Fn(&Task) -> bool,
    ) -> Vec<(&'v App, usize)> {
        let agents = view.master.as_ref().map_or(&[][..], |master| &master.agents);
        let moves = |app: &App| !app.has_volumes() || self.departure == Departure::Permanent;
        let allowed = view.apps.iter().filter(|app| !self.protects(app) && moves(app));
        let counted =
            allowed.map(|app| (app, places::relaunched(app, &is_here, agents, |agent| !self.is(agent))));
        counted.filter(|(_, count)| *count > 0).collect()
    }

    /// Whether the drain must keep the application serving.
    pub(super) fn protects(&self, app: &App) -> bool {
        !self.allowed_downtime.contains(&app.id)
    }

    /// Stops the drain for the sake of `apps`. The help begins with the narrowest way to continue.
    pub(super) fn refusal(
        &self,
        why: &str,
        apps: impl IntoIterator<Item = impl AsRef<str>>,
        fix: &str,
    ) -> Stop {
        let apps: BTreeSet<String> = apps.into_iter().map(|id| id.as_ref().to_owned()).collect();
        let options = Vec::from_iter(apps.iter().take(MOST).map(|id| format!("--allow-downtime {id}")));
        let first = match apps.is_empty() {
            true => "To continue,".to_owned(),
            false => format!("To let only {} stop, pass `{}`. Or", few(&apps), options.join(" ")),
        };
        let last = if self.resets { "`drain = \"never\"` in `[rollout]`" } else { "`--no-drain`" };
        let help =
            format!("{first} {fix}, and run the command again. With {last}, no application is protected.");
        because(&beginning(why), &beginning(help))
    }
}
