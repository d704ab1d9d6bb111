//! Executes the plans of all hosts concurrently, in the order of a dependency graph. Each node of the graph is a group
//! of consecutive steps on one host.
//!
//! This module contains no SSH or terminal code: it only calls [`Host`] and sends events.

mod schedule;
pub(crate) mod watch;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::channel;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use schedule::{NodeOutcome, Schedule};
pub(crate) use schedule::{Simulation, simulate};
pub use watch::Watch;

use crate::event::{Event, Events};
use crate::host::{Cancel, Host, HostError, Progress, Reminder, StepFailed};
use config::receipt::Receipt;
use facts::FactsQuery;
use model::Digest;
use model::diagnostic::{Explain as _, Explanation};
use planner::plan::{Action, HostPlan};
use planner::rollout::{Graph, IfLeader, Node, NodeId};

/// The executor's work for one host: the plan to execute, and the connection to execute it on.
pub struct HostTask<'a> {
    pub plan: &'a HostPlan,
    /// The receipt to store on the host before the plan is executed. It lists everything that may be on the host if the
    /// run is interrupted. `None` if the run installs nothing.
    pub intent: Option<Receipt>,
    /// The digests of the uploaded packages that the host needs, either to install them or to serve them as a mirror.
    pub needed: Vec<Digest>,
    /// Follows the plan's last step, before other hosts take their turn.
    pub last_wait: Option<Wait<'a>>,
    /// The connection to the host and the result so far. Only one group of the host's steps runs at a time, so this
    /// mutex is never contended.
    pub state: Mutex<TaskState<'a>>,
}

pub type Wait<'a> = Box<dyn Fn(&mut dyn Host) -> Result<(), HostError> + Sync + 'a>;

/// The part of a [`HostTask`] that changes during execution.
pub struct TaskState<'a> {
    pub host: &'a mut dyn Host,
    /// The result of the steps that were executed on the host so far.
    pub executed: &'a mut Executed,
    pub watch: &'a mut Watch,
}

impl<'a> HostTask<'a> {
    /// Locks the task's mutable state. A poisoned mutex is ignored, because the host's remaining steps are skipped
    /// after a panic.
    fn state(&self) -> MutexGuard<'_, TaskState<'a>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The result of executing one host's plan.
#[derive(Debug, Default)]
pub struct Executed {
    /// The number of completed steps that changed the host.
    pub changes: usize,
    /// If a step failed, the description of that step and its error.
    pub failed: Option<(String, HostError)>,
    /// Why the host's remaining steps were skipped. It is set only if none of the host's own steps failed.
    pub skipped: Option<String>,
}

impl Executed {
    /// Whether all steps were completed.
    pub fn is_done(&self) -> bool {
        self.failed.is_none() && self.skipped.is_none()
    }
}

/// Executes the plans of `tasks` in the order of `graph`, on at most `forks` hosts at once.
///
/// `tasks` is indexed like the hosts of the graph, with `None` for a host without a plan. A failed step aborts its
/// host's plan and skips everything that depends on it; all other hosts continue.
pub fn execute(
    graph: &Graph,
    tasks: &[Option<HostTask<'_>>],
    forks: usize,
    cancel: &Cancel,
    events: &Events,
) -> Result<(), rayon::ThreadPoolBuildError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(forks.clamp(1, tasks.len().max(1))).build()?;
    // Workers send the outcome of each graph node over this channel. An outcome of `None` means that the node was
    // postponed, because it would restart the current leader of an ensemble.
    let (over, turns) = channel::<(NodeId, Option<NodeOutcome>)>();
    // This lookup always finds a task, because every graph node belongs to a host with a plan, and each such host has a
    // task.
    let task_of = |node: NodeId| tasks[graph.nodes[node].host].as_ref();
    // The scheduler runs on the calling thread, so that all threads of the pool can work on hosts.
    pool.in_place_scope_fifo(|scope| {
        let mut schedule = Schedule::new(graph);
        let mut turn = schedule.start();
        loop {
            for (node, mut why) in turn.skip.drain(..) {
                if cancel.is_cancelled() {
                    "interrupted before this step".clone_into(&mut why);
                }
                // A host's graph nodes run one at a time, so locking the host's state cannot block here.
                let Some(mut state) = task_of(node).map(HostTask::state) else { continue };
                if state.executed.is_done() {
                    state.executed.skipped = Some(why);
                }
            }
            for node in turn.begin.drain(..) {
                let (over, events) = (over.clone(), events.clone());
                let may_lead = schedule.may_lead(node);
                scope.spawn_fifo(move |_| {
                    let ended = task_of(node).map_or(Some(NodeOutcome::Failed), |task| {
                        let node = &graph.nodes[node];
                        let work = || {
                            let is_postponed = may_lead && !cancel.is_cancelled() && leads(node, task);
                            (!is_postponed).then(|| run(node, task, cancel, &events))
                        };
                        // The scheduler waits for the outcome of every graph node, so catch a panic and report it as a
                        // failure of the host.
                        let result = catch_unwind(AssertUnwindSafe(work))
                            .unwrap_or_else(|_| Some(NodeResult::internal()))?;
                        let ended = match &result.failed {
                            None => NodeOutcome::Done,
                            Some((_, HostError::Unhealthy { is_displaced: true, .. })) => {
                                NodeOutcome::Displaced
                            }
                            Some((_, HostError::Harmed(_))) => NodeOutcome::Harmed,
                            Some(_) => NodeOutcome::Failed,
                        };
                        let mut state = task.state();
                        state.executed.changes += result.changes;
                        state.executed.failed = result.failed.or(state.executed.failed.take());
                        Some(ended)
                    });
                    // Sending cannot fail, because the receiver outlives all workers.
                    let _ = over.send((node, ended));
                });
            }
            if schedule.finished() {
                break;
            }
            let Ok((node, ended)) = turns.recv() else { break };
            turn = match ended {
                Some(ended) => schedule.over(node, ended),
                None => schedule.postpone(node),
            };
        }
    });
    Ok(())
}

struct NodeResult {
    changes: usize,
    failed: Option<(String, HostError)>,
}

impl NodeResult {
    fn internal() -> Self {
        Self { changes: 0, failed: Some(("an internal step".to_owned(), HostError::Internal)) }
    }
}

/// Whether the steps of `node` would restart the current leader of an ensemble. A connection error is ignored here,
/// because the node's first step reports it.
fn leads(node: &Node, task: &HostTask<'_>) -> bool {
    node.if_leader.as_deref().is_some_and(|IfLeader { units, .. }| {
        let probes = units.iter().flat_map(|unit| unit.health.clone()).collect();
        let query = FactsQuery { probes, ..FactsQuery::default() };
        task.state().host.facts(&query).is_ok_and(|facts| !facts::leaders(units, &facts).is_empty())
    })
}

/// Executes the steps of one graph node on its host, in order, and stops at the first failure.
fn run(node: &Node, task: &HostTask<'_>, cancel: &Cancel, events: &Events) -> NodeResult {
    let Node { steps, after, .. } = node;
    let mut state = task.state();
    let TaskState { host, watch, .. } = &mut *state;
    let host = &mut **host;
    let interrupted = |step: usize| (task.plan.steps[step].action.to_string(), HostError::Interrupted);
    if let Some(first) = steps.first().filter(|step| cancel.is_cancelled() && !task.plan.is_guarded(**step)) {
        return NodeResult { changes: 0, failed: Some(interrupted(*first)) };
    }
    // Store the receipt before the host's first change. If this run is interrupted, a later run then knows what it may
    // have left behind.
    if after.is_none()
        && let Err(error) = prepare(host, task, watch)
    {
        return NodeResult { changes: 0, failed: Some(("prepare the host".to_owned(), error)) };
    }
    let mut changes = 0;
    let mut do_steps = |host: &mut dyn Host| {
        for batch in batches(steps, task.plan) {
            // After an interrupt, stop here unless the step is guarded. A guarded step makes a change that can lock the
            // operator out, and the host reverts that change unless a later step confirms it. Guarded steps therefore
            // continue up to that confirmation.
            if cancel.is_cancelled() && !task.plan.is_guarded(batch[0]) {
                return Err(interrupted(batch[0]));
            }
            let done = do_batch(host, batch, task.plan, events);
            changes += done.changes;
            if let Some((step, error)) = done.failed {
                let is_harm = matches!(task.plan.steps[batch[0]].action, Action::StartContainers(_))
                    && watch.compared().is_some();
                return Err((step, if is_harm { HostError::Harmed(error.explanation()) } else { error }));
            }
        }
        Ok(())
    };
    // The host keeps its place in the window during the comparison, so that harm stops the next restart.
    let done = if node.window.is_some() { watch.restart(host, cancel, do_steps) } else { do_steps(host) };
    let wait = task.last_wait.as_ref().filter(|_| steps.iter().any(|step| step + 1 == task.plan.steps.len()));
    let waited = done.and_then(|()| {
        wait.map_or(Ok(()), |wait| wait(host))
            .map_err(|error| ("wait for the host's tasks".to_owned(), error))
    });
    NodeResult { changes, failed: waited.err() }
}

/// Prepares a host for its first change. Stores the receipt, which lists everything that the run may install on the
/// host. If the plan uploads files, also deletes the earlier uploads that are no longer needed.
fn prepare(host: &mut dyn Host, task: &HostTask<'_>, watch: &mut Watch) -> Result<(), HostError> {
    let Some(intent) = task.intent.as_ref().filter(|_| task.plan.changes() > 0) else { return Ok(()) };
    watch.first_run.as_mut().map_or(Ok(()), |first_run| first_run.note(host))?;
    host.keep_with_next_change(intent)?;
    if task.plan.steps.iter().any(|step| matches!(step.action, Action::Upload(_))) {
        host.prune(&task.needed)?;
    }
    Ok(())
}

/// Executes one read-only step. An error is returned together with the step's description.
pub(crate) fn execute_step(
    host: &mut dyn Host,
    plan: &HostPlan,
    index: usize,
    events: &Events,
) -> Result<(), (String, HostError)> {
    do_batch(host, &[index], plan, events).failed.map_or(Ok(()), Err)
}

/// Executes the steps of `plan` whose indexes are in `batch`, and stops at the first failure.
fn do_batch(host: &mut dyn Host, batch: &[usize], plan: &HostPlan, events: &Events) -> NodeResult {
    let name = &plan.host;
    let actions: Vec<&Action> = batch.iter().map(|index| &plan.steps[*index].action).collect();
    for index in batch {
        let (host, step) = (name.clone(), plan.steps[*index].clone());
        events.send(Event::StepStarted { host, index: *index, step });
    }
    let begun = Instant::now();
    let mut reminder = Reminder::default();
    let result = host.perform(&actions, &mut |progress| match progress {
        Progress::Sent(position, sent) => {
            if let Action::Upload(upload) = actions[position] {
                let (host, index) = (name.clone(), batch[position]);
                events.send(Event::StepProgress { host, index, sent, total: upload.size });
            }
        }
        Progress::Copied(sent, total) => {
            events.send(Event::StepProgress { host: name.clone(), index: batch[0], sent, total });
        }
        Progress::Waits(what, reason) if reminder.is_due() => {
            let (host, waits_for) = (Some(name.clone()), what.to_owned());
            events.send(Event::Settling { host, waits_for, reason: model::diagnostic::beginning(reason) });
        }
        Progress::Waits(..) => {}
    });
    let finished = |position: usize, error: Option<&Explanation>| {
        let (index, step) = (batch[position], actions[position].to_string());
        events.send(Event::StepFinished {
            host: name.clone(),
            index,
            step,
            duration: begun.elapsed(),
            error: error.map(Explanation::to_string),
            help: error.and_then(Explanation::all_help),
        });
    };
    let done = result.as_ref().map_or_else(|failed| failed.done.min(batch.len() - 1), |()| batch.len());
    (0..done).for_each(|position| finished(position, None));
    let failed = result.err().map(|StepFailed { error, .. }| {
        finished(done, Some(&error.explanation()));
        (actions[done].to_string(), error)
    });
    NodeResult { changes: actions[..done].iter().filter(|action| action.changes_host()).count(), failed }
}

/// Groups `steps` into batches, each of which takes one round trip to the host. Consecutive steps share a batch if
/// `batch()` returns the same value for their actions. A step for which it returns `None` runs alone.
fn batches<'a>(steps: &'a [usize], plan: &'a HostPlan) -> impl Iterator<Item = &'a [usize]> {
    let batch = |index: &usize| plan.steps[*index].action.kind().batch();
    steps.chunk_by(move |a, b| batch(a).is_some() && batch(a) == batch(b))
}
