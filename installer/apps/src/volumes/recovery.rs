//! Decides what `apps recover` does, and describes that plan for the operator.
//!
//! Marathon cannot be told to use a particular volume. So the old task is taken out of Marathon, and a copy of its data
//! replaces the volumes of another task. No data is deleted. The plan follows from the gate's standings alone, which
//! change with each step, so a killed run is resumed by planning again.

#[cfg(test)]
mod tests;

use super::Holder;
use crate::view::standings::{Entry, Standing, Standings};
use crate::view::{App, View};
use config::resolve::Cluster;
use model::diagnostic::{Explanation, few};

/// The options that the operator has passed to `apps recover`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Choice<'a> {
    /// The task whose data is recovered. By default, the data of all lost tasks is recovered.
    pub from: Option<&'a str>,
    /// The task that receives the data. The default is the task with the newest volume.
    pub into: Option<&'a str>,
    /// Whether to only release the orphaned volumes instead of recovering their data. The application then keeps its
    /// current data.
    pub release: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Forgets a task's data.
    Release(Holder),
    /// Makes a task a replica of an application that waits for the operator's choice.
    Choose(Holder),
    /// Gives a task's data to another. Without a target, that is the task that Marathon launches in its place.
    Copy { source: Holder, target: Option<Holder> },
}

impl Step {
    pub(crate) fn describe(&self, cluster: &Cluster) -> Vec<String> {
        let place = |it: &Holder| format!("the task {} on {}", it.task, it.host);
        let release = |it: &Holder| {
            format!("release the volume of {}; its data stays in {}", place(it), it.paths(cluster))
        };
        match self {
            Self::Release(it) => vec![release(it)],
            Self::Choose(it) => {
                vec![format!("continue with the data of {}, in {}", place(it), it.paths(cluster))]
            }
            Self::Copy { source, target: None } => {
                vec![release(source), "start the task that replaces it with a copy of that data".to_owned()]
            }
            Self::Copy { source, target: Some(it) } => vec![
                release(source),
                format!("stop {}, and set aside its current data (in {})", place(it), it.paths(cluster)),
                format!("restart the stopped task with a copy of the data from the old task {}", source.task),
            ],
        }
    }
}

/// Plans the recovery of an application. There are no steps if it has nothing to recover.
///
/// # Errors
/// The choice is invalid, or it is unclear which task should get the data.
pub(crate) fn plan(
    view: &View,
    app: &App,
    standings: &Standings,
    choice: Choice<'_>,
) -> Result<Vec<Step>, Explanation> {
    let master = view
        .master
        .as_ref()
        .ok_or_else(|| Explanation::new("no elected master responds", "check the masters with `status`"))?;
    if app.is_drained {
        return Err(Explanation::new(
            "an unfinished drain has scaled down the application",
            "run `apply` first",
        ));
    }
    let void = standings.tasks.iter().filter(|it| view.is_void(app, it));
    let mut steps = Vec::from_iter(void.map(|it| Step::Release(it.holder.clone())));
    let sources = sources(view, app, standings, choice)?;
    let deletes = |entry: &&&Entry| {
        let agents = master.agents.iter().filter(|agent| agent.hostname == entry.holder.host);
        agents.filter_map(|agent| agent.version.as_deref()).any(|version| !version.starts_with("0."))
    };
    if let Some(entry) = sources.iter().find(deletes) {
        return Err(Explanation::new(
            format!(
                "the Mesos version on {} deletes a volume's data when the volume is released",
                entry.holder.host
            ),
            "this command needs a Mesos version before 1.0",
        ));
    }
    if choice.release {
        steps.extend(sources.into_iter().map(|entry| Step::Release(entry.holder.clone())));
        return Ok(steps);
    }
    if app.instances == 0 && !sources.is_empty() {
        return Err(Explanation::new(
            "the application has no instance to receive the data",
            "scale the application up first",
        ));
    }
    let can_receive = |it: &&Entry| (it.is_replica() || it.is_replacement()) && !view.is_gone(app, it);
    let targets = Vec::from_iter(standings.tasks.iter().filter(can_receive));
    let is_undecided = standings.tasks.iter().any(|it| it.standing == Standing::Undecided);
    for source in &sources {
        let target = match choice.into {
            Some(id) => Some(find(&targets, id, "a volume in use")?),
            None if source.is_orphaned() && !is_undecided => {
                Some(successor(app, source, &sources, &targets)?)
            }
            None => None,
        };
        let chooses = source.is_orphaned() && !target.is_some_and(Entry::is_replica);
        steps.extend(chooses.then(|| Step::Choose(source.holder.clone())));
        if target.is_some() || view.is_gone(app, source) {
            steps.push(Step::Copy {
                source: source.holder.clone(),
                target: target.map(|it| it.holder.clone()),
            });
        }
    }
    Ok(steps)
}

/// The tasks whose data is recovered or released.
fn sources<'a>(
    view: &View,
    app: &App,
    standings: &'a Standings,
    choice: Choice<'_>,
) -> Result<Vec<&'a Entry>, Explanation> {
    let is_idle = |it: &&Entry| it.is_orphaned() || it.is_replica() && view.is_gone(app, it);
    let idle = Vec::from_iter(standings.tasks.iter().filter(is_idle));
    if let Some(id) = choice.from {
        return Ok(vec![find(&idle, id, "a lost or orphaned volume")?]);
    }
    let such = |wanted: &dyn Fn(&Entry) -> bool| Vec::from_iter(idle.iter().copied().filter(|it| wanted(it)));
    let sources = match such(&Entry::is_replica) {
        _ if choice.release => such(&|it| it.standing != Standing::Undecided),
        awaited if !awaited.is_empty() => awaited,
        _ => such(&|it| it.standing == Standing::Orphaned && app.has_lost(it)),
    };
    let has_void = standings.tasks.iter().any(|it| view.is_void(app, it));
    if sources.is_empty() && !has_void && !idle.is_empty() && app.instances > 0 {
        return Err(Explanation::new(
            format!("no volume is lost, but these tasks have orphaned volumes: {}", names(&idle)),
            "choose one with --from TASK",
        ));
    }
    Ok(sources)
}

/// The replica that has taken the place of an orphaned task: the one with the newest volume.
fn successor<'a>(
    app: &App,
    source: &Entry,
    sources: &[&Entry],
    targets: &[&'a Entry],
) -> Result<&'a Entry, Explanation> {
    let newest = targets.iter().filter(|it| it.is_replica()).max_by_key(|it| it.holder.created());
    // Among several replicas, one with an older volume cannot be a replacement.
    let is_clear = |it: &&&Entry| {
        sources.len() == 1 && (app.instances == 1 || it.holder.created() > source.holder.created())
    };
    newest.filter(is_clear).copied().ok_or_else(|| {
        Explanation::new(
            "cannot determine which task should receive the data of which old task",
            format!(
                "choose with --from (one of {}) and --into (one of {}), or keep none of that data with --release",
                names(sources),
                names(targets)
            ),
        )
    })
}

fn find<'a>(entries: &[&'a Entry], id: &str, what: &str) -> Result<&'a Entry, Explanation> {
    entries.iter().copied().find(|entry| entry.holder.task == id).ok_or_else(|| {
        Explanation::new(
            format!("`{id}` is not a task with {what}"),
            format!("possible tasks: {}", names(entries)),
        )
    })
}

fn names(entries: &[&Entry]) -> String {
    match entries {
        [] => "none".to_owned(),
        _ => few(entries.iter().map(|it| format!("{} on {}", it.holder.task, it.holder.host))),
    }
}
