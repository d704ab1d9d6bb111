//! Decides which data is recovered and which task gets it, and describes that plan for the operator.

use super::{FORMAT, Holder, Recovery, paired};
use crate::view::{App, Task, View, Volume};
use crate::volumes::directory;
use config::resolve::Cluster;
use model::diagnostic::{Explanation, few};

/// The options that the operator has passed to `apps recover`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Choice<'a> {
    /// The task whose data is recovered. By default, the data of all lost tasks is recovered.
    pub from: Option<&'a str>,
    /// The task that receives the data. The default is the task with the newest volume.
    pub into: Option<&'a str>,
    /// Whether to only release the unused volumes instead of recovering their data. The application then keeps its
    /// current data.
    pub release: bool,
}

impl Recovery {
    /// Plans the recovery of an application; `None` if it has nothing to recover.
    ///
    /// # Errors
    /// The choice is invalid, or it is unclear which task should get the data.
    pub fn plan(view: &View, app: &App, choice: Choice<'_>) -> Result<Option<Self>, Explanation> {
        let master = view.master.as_ref().ok_or_else(|| {
            Explanation::new("no elected master responds", "check the masters with `status`")
        })?;
        if app.is_drained {
            return Err(Explanation::new(
                "an unfinished drain has scaled down the application",
                "run `apply` first",
            ));
        }
        let is_short = app.missing() > 0;
        let is_gone = |task: &Task| task.has_lost_volumes() || is_short && view.misses_volume(task);
        let is_unused = |task: &&Task| is_gone(task) || !is_short && task.is_suspended();
        let with_volumes = app.tasks.iter().filter(|task| !task.local_volumes.is_empty());
        let (unused, mut used): (Vec<&Task>, Vec<&Task>) = with_volumes.partition(is_unused);
        let (sources, others): (Vec<&Task>, Vec<&Task>) = unused.iter().partition(|task| match choice.from {
            Some(id) => task.id == id,
            None => is_gone(task) || choice.release && app.instances > 0,
        });
        match choice.from {
            Some(id) if sources.is_empty() => return Err(not_among(id, "lost or orphaned volume", &unused)),
            None if sources.is_empty() && app.instances > 0 && !unused.is_empty() => {
                return Err(Explanation::new(
                    format!("no volume is lost, but these tasks have orphaned volumes: {}", names(&unused)),
                    "choose one with --from TASK",
                ));
            }
            None if sources.is_empty() => return Ok(None),
            _ => {}
        }
        let deletes = |task: &&&Task| {
            let mut versions = master
                .agents
                .iter()
                .filter(|it| it.hostname == task.host)
                .filter_map(|it| it.version.as_deref());
            versions.any(|version| !version.starts_with("0."))
        };
        if let Some(task) = unused.iter().find(deletes) {
            return Err(Explanation::new(
                format!(
                    "the Mesos version on {} deletes a volume's data when the volume is released",
                    task.host
                ),
                "this command needs a Mesos version before 1.0",
            ));
        }
        let holders = |tasks: &[&Task]| tasks.iter().map(|task| Holder::of(task)).collect::<Vec<_>>();
        let mut plan = Self {
            format: FORMAT.0,
            app: app.id.clone(),
            instances: app.instances,
            sources: Vec::new(),
            targets: Vec::new(),
            released: holders(&sources),
            untouched: Default::default(),
        };
        if !choice.release {
            let replacements = replacements(app, &sources, &mut used, choice.into)?;
            (plan.sources, plan.released) = (holders(&sources), holders(&others));
            plan.targets = paired(&plan.sources, holders(&replacements)).unwrap_or_default();
            plan.untouched = used.iter().map(|task| task.id.clone()).collect();
        }
        match plan.is_valid() {
            true => Ok(Some(plan)),
            false => Err(Explanation::new(
                "Marathon lists a task or a volume with an invalid ID",
                "check the output of `apps list --json`",
            )),
        }
    }

    /// Describes the steps of the recovery for the operator, with one line for each step.
    pub fn describe(&self, cluster: &Cluster) -> Vec<String> {
        let directories = |holder: &Holder| {
            let volumes = holder.volumes.iter().map(|id| Volume { persistence_id: id.clone() });
            few(volumes.map(|volume| directory(cluster, cluster.agent(&holder.host), &volume)))
        };
        let release = |it: &Holder| {
            format!(
                "release the volume of the task {} on {}; its data stays in {}",
                it.task,
                it.host,
                directories(it)
            )
        };
        let mut lines: Vec<String> = self.sources.iter().chain(&self.released).map(release).collect();
        for (place, source) in self.sources.iter().enumerate() {
            lines.push(match self.targets.get(place) {
                Some(it) => format!(
                    "stop the task {} on {}, and set aside its current data (in {})",
                    it.task,
                    it.host,
                    directories(it)
                ),
                None => "let Marathon launch a task on an empty replacement volume, stop that task, and set \
                     aside its data"
                    .to_owned(),
            });
            lines.push(format!(
                "restart the stopped task with a copy of the data from the old task {}",
                source.task
            ));
        }
        if self.sources.is_empty() {
            lines.extend(
                self.targets.iter().map(|it| format!("let the task {} run with its current data", it.task)),
            );
        }
        lines
    }
}

/// Finds the tasks that Marathon launched to replace the tasks in `sources`. They are taken out of `used`, the list of
/// tasks whose volumes are in use, and returned. The result is shorter than `sources` if Marathon has not launched all
/// replacements yet.
fn replacements<'a>(
    app: &App,
    sources: &[&Task],
    used: &mut Vec<&'a Task>,
    into: Option<&str>,
) -> Result<Vec<&'a Task>, Explanation> {
    if let Some(id) = into {
        let place =
            used.iter().position(|task| task.id == id).ok_or_else(|| not_among(id, "volume in use", used))?;
        return Ok(vec![used.remove(place)]);
    }
    let instances = usize::try_from(app.instances).unwrap_or(usize::MAX);
    if instances == 0 {
        return Err(Explanation::new(
            "the application has no instance to receive the data",
            "scale the application up first",
        ));
    }
    let unclear = || {
        let into =
            if used.is_empty() { String::new() } else { format!(" and --into (one of {})", names(used)) };
        Explanation::new(
            "cannot determine which task should receive the data of which old task",
            format!(
                "choose with --from (one of {}){into}, or keep none of that data with --release",
                names(sources)
            ),
        )
    };
    let Some(unfilled) = instances.checked_sub(used.len()).filter(|_| sources.len() <= instances) else {
        return Err(unclear());
    };
    let mut by_age = used.clone();
    by_age.sort_by_key(|task| task.volumes_created());
    let newest = by_age.split_off(by_age.len().saturating_sub(sources.len().saturating_sub(unfilled)));
    // Check that each chosen task's volume is newer than the lost volumes. An older volume cannot be a replacement for
    // a lost one; it belongs to another replica.
    let is_newer =
        |task: &&Task| sources.iter().all(|source| task.volumes_created() > source.volumes_created());
    if instances > 1 && !newest.iter().all(is_newer) {
        return Err(unclear());
    }
    *used = by_age;
    Ok(newest)
}

fn names(tasks: &[&Task]) -> String {
    if tasks.is_empty() {
        "none".to_owned()
    } else {
        few(tasks.iter().map(|task| format!("{} on {}", task.id, task.host)))
    }
}

fn not_among(id: &str, what: &str, tasks: &[&Task]) -> Explanation {
    Explanation::new(
        format!("`{id}` is not a task with a {what}"),
        format!("possible tasks: {}", names(tasks)),
    )
}
