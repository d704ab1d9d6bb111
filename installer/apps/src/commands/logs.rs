//! `apps logs`, and the task output after a launch that has failed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::outcome::{AppOutcome, CommandError, Outcome};
use super::session::Session;
use crate::event::{Event, Output};
use crate::inspect::logs::{Lines, Reader, TaskRun, exited_question};
use crate::marathon::MarathonError;
use crate::marathon::api::AppState;
use config::resolve::ClusterHost;
use facts::{Answer, Question};
use model::diagnostic::{Explanation, few, quantity};

/// The maximum number of tasks whose output is shown.
const MOST_TASKS: usize = 20;

/// How many lines of a task's stdout, and how many of its stderr, are shown after a failed launch.
const LINES_AFTER_FAILURE: u32 = 10;

/// The maximum number of apps whose output is shown after a failed launch.
const MOST_FAILURES: usize = 5;

/// With `--follow`, the pause between two polls for new task output.
const PAUSE: Duration = Duration::from_secs(1);

pub struct LogsOptions<'a> {
    /// A unique part of the ID of the only task to show.
    pub task: Option<&'a str>,
    pub lines: u32,
    /// Whether the routine messages of Mesos' fetcher and executors are shown too.
    pub with_mesos: bool,
    /// New output is sent for as long as this returns `true`.
    pub follow_while: Option<&'a dyn Fn() -> bool>,
}

/// Sends the output of an app's tasks as events. There is an outcome only after a failure.
pub fn logs(
    session: &mut Session<'_>,
    id: &str,
    options: &LogsOptions<'_>,
) -> Result<Option<Outcome>, CommandError> {
    let mut runs = match runs(session, id, true, Duration::ZERO) {
        Ok(runs) => runs,
        Err(error) if error.is_not_found() => return Ok(Some(not_an_app(session, id))),
        Err(error) => return Ok(Some(Outcome::failed(id, error))),
    };
    if let Some(part) = options.task {
        select(runs.iter().map(|run| run.task.as_str()), id, part).map_err(CommandError::Usage)?;
        runs.retain(|run| run.task.contains(part));
    }
    if runs.len() > MOST_TASKS {
        let all = runs.len();
        let note = format!("only {MOST_TASKS} of {all} tasks are shown; pass --task to select another one");
        session.hosts.report(Event::Note(note));
        runs.truncate(MOST_TASKS);
    }
    let mut tail = Tail {
        readers: runs.iter().flat_map(Reader::both).collect(),
        lines: options.lines,
        with_mesos: options.with_mesos,
        seen: runs.iter().map(|run| run.task.clone()).collect(),
        ..Tail::default()
    };
    if let Some(is_wanted) = options.follow_while {
        let error = follow(session, id, options.task, tail, is_wanted).err();
        return Ok(error.map(|error| Outcome::failed(id, error)));
    }
    if runs.is_empty() {
        let why = session.with_cause(id, "no running or exited tasks were found for the app");
        return Ok(Some(Outcome::failed(id, why)));
    }
    Ok(Explanation::all(tail.read(session, false)).map(|why| Outcome::failed(id, why)))
}

pub(super) fn not_an_app(session: &mut Session<'_>, id: &str) -> Outcome {
    let members = session.marathon.apps_below(session.hosts, id).unwrap_or_default();
    if members.is_empty() {
        return session.not_found(id);
    }
    let help = format!("pass one of its apps: {}", few(members));
    Outcome::failed(id, Explanation::new("this is a group, and the command needs one app", help))
}

/// The only one of an app's tasks whose ID contains `part`.
pub(super) fn select<'a>(
    tasks: impl Iterator<Item = &'a str>,
    id: &str,
    part: &str,
) -> Result<&'a str, Explanation> {
    let all = BTreeSet::from_iter(tasks);
    match Vec::from_iter(all.iter().filter(|task| task.contains(part)))[..] {
        [task] => Ok(task),
        ref picked => Err(Explanation::new(
            format!(
                "`--task {part}` must match exactly one task, but matches {} of {id}",
                quantity(picked.len(), "task")
            ),
            format!("the app's tasks are: {}", few(&all)),
        )),
    }
}

/// Sends new output until an interrupt, until the app is removed, or until the output is no longer wanted.
fn follow(
    session: &mut Session<'_>,
    id: &str,
    task: Option<&str>,
    mut tail: Tail,
    is_wanted: &dyn Fn() -> bool,
) -> Result<(), MarathonError> {
    // The last failure that Marathon remembers can be older than the exited task that is shown, and is not new.
    let remembered = runs(session, id, false, Duration::ZERO).into_iter().flatten();
    tail.seen.extend(remembered.filter(|run| run.is_over).map(|run| run.task));
    let mut reported = Vec::new();
    loop {
        let problems = tail.read(session, true);
        for problem in problems.iter().filter(|problem| !reported.contains(*problem)) {
            session.hosts.report(Event::Warning(problem.to_string()));
        }
        reported = problems;
        // Tasks that start from now on are shown from their first line.
        tail.lines = u32::MAX;
        if session.hosts.is_cancelled() || !is_wanted() {
            return Ok(());
        }
        match runs(session, id, false, PAUSE) {
            Ok(mut runs) => {
                runs.retain(|run| task.is_none_or(|part| run.task.contains(part)));
                tail.track(&runs);
            }
            Err(error) if error.is_not_found() => {
                tail.read(session, false);
                return Ok(());
            }
            // Marathon may be electing a leader, and the tasks keep running meanwhile.
            Err(MarathonError::Api(_)) => {}
            Err(error) => return Err(error),
        }
    }
}

/// For the apps that have not come to run, sends the latest output of one task each, and their blocked connections.
pub(super) fn show_failing_tasks(session: &mut Session<'_>, outcomes: &[Outcome]) {
    let waiting = Vec::from_iter(outcomes.iter().filter(|it| it.kind == AppOutcome::Waiting));
    if waiting.is_empty() {
        return;
    }
    let view = session.view().unwrap_or_default();
    let has_restarted = |outcome: &Outcome| view.restarts(&outcome.id).count() > 0;
    let is_troubled =
        |it: &&&Outcome| has_restarted(it) || it.state.as_ref().is_some_and(AppState::has_trouble);
    for outcome in waiting.iter().filter(is_troubled).take(MOST_FAILURES) {
        let runs = runs(session, &outcome.id, has_restarted(outcome), Duration::ZERO).unwrap_or_default();
        let has_failed = has_restarted(outcome) || outcome.state.as_ref().is_some_and(AppState::has_failed);
        let tasks = || outcome.state.iter().flat_map(|state| &state.tasks);
        let is_healthy = |id: &str| tasks().any(|task| task.id == id && task.healthy == Some(true));
        let run = runs.iter().filter(|run| run.is_over == has_failed).min_by_key(|run| is_healthy(&run.task));
        let readers = run.into_iter().flat_map(Reader::both).collect();
        Tail { readers, lines: LINES_AFTER_FAILURE, ..Tail::default() }.read(session, false);
    }
    if !session.hosts.is_cancelled() {
        let is_reachable =
            |host: &&ClusterHost| session.unreachable_agents.iter().all(|it| it.hostname != host.agent_name);
        let agents = Vec::from_iter(session.cluster.running("mesos-agent").filter(is_reachable));
        session.report_blocked(&view, &agents, |id| waiting.iter().any(|outcome| outcome.id == id));
    }
}

/// Waits for `pause`, and returns the running and exited tasks of an app. The Mesos masters know about more exited
/// tasks than Marathon does. Their response is large, so they are queried only if `asks_masters` is set.
fn runs(
    session: &mut Session<'_>,
    id: &str,
    asks_masters: bool,
    pause: Duration,
) -> Result<Vec<TaskRun>, MarathonError> {
    let app = session.marathon.app(session.hosts, id, pause)?;
    let mut exited = Vec::new();
    for (host, desired) in session.reachable.iter().filter(|_| asks_masters) {
        if let Some(question) = exited_question(host, desired) {
            exited.extend(session.hosts.answers(&host.name, &[question], Duration::ZERO));
        }
    }
    Ok(crate::inspect::logs::runs(&app, &exited))
}

/// The task output streams that are being read.
#[derive(Default)]
struct Tail {
    readers: Vec<Reader>,
    /// How many of the last lines to show when a task's stdout or stderr is read for the first time.
    lines: u32,
    /// The IDs of the tasks that are already known, so that `--follow` does not show an exited task as new.
    seen: BTreeSet<String>,
    with_mesos: bool,
    /// The agents that could not be queried. Each attempt costs a timeout, so the next one waits for a new task.
    unreachable: BTreeMap<String, Explanation>,
}

impl Tail {
    /// Updates the readers from the latest list of tasks: marks the tasks that have exited, and adds readers for new
    /// tasks. A new task may already have exited, because it can start and exit
    /// between two polls.
    fn track(&mut self, runs: &[TaskRun]) {
        let is_live = |task: &str| runs.iter().any(|run| run.task == task && !run.is_over);
        self.readers.iter_mut().for_each(|reader| reader.run.is_over = !is_live(&reader.run.task));
        for run in runs {
            let is_read = self.readers.iter().any(|reader| reader.run.task == run.task);
            let is_new =
                if run.is_over { !self.seen.contains(&run.task) && !is_live(&run.task) } else { !is_read };
            if is_new && self.readers.len() < 2 * MOST_TASKS {
                self.seen.insert(run.task.clone());
                self.readers.extend(Reader::both(run));
                self.unreachable.clear();
            }
        }
    }

    /// Sends new output, drops the readers of tasks that have exited, and returns the read errors.
    fn read(&mut self, session: &mut Session<'_>, continues: bool) -> Vec<Explanation> {
        let has_live = self.readers.iter().any(|reader| !reader.run.is_over);
        let (mut problems, mut notes) = (Vec::new(), BTreeSet::new());
        for (place, answer) in self.query(session) {
            let reader = &mut self.readers[place];
            let is_last = !continues || reader.run.is_over;
            let taken = answer.and_then(|answer| {
                let lines = reader.take(&answer, is_last);
                lines.ok_or_else(|| format!("the task has no sandbox on {}", reader.run.host).into())
            });
            let TaskRun { task, host, is_over, .. } = &reader.run;
            match taken.map_err(|why| why.prefixed(format!("cannot read the output of {task}: "))) {
                Ok(Lines { lines, .. }) if lines.is_empty() => {}
                Ok(Lines { lines, has_gap }) => {
                    let (has_exited, stream) = (*is_over, reader.stream);
                    let output = Output { task, host, has_exited, stream, lines: &lines, has_gap };
                    session.hosts.report(Event::Output(output));
                }
                // An exited task's output may be long gone, which matters little while other tasks are running.
                Err(why) if *is_over && has_live => _ = notes.insert(why.without_help()),
                Err(why) => problems.push(why),
            }
        }
        notes.into_iter().for_each(|note| session.hosts.report(Event::Note(note)));
        self.readers.retain(|reader| !reader.run.is_over);
        problems.dedup();
        problems
    }

    /// Returns the response for each reader, by its index, with one round trip to each agent.
    fn query(&mut self, session: &mut Session<'_>) -> BTreeMap<usize, Result<Answer, Explanation>> {
        let mut by_host: BTreeMap<&str, (Vec<usize>, Vec<Question>)> = BTreeMap::new();
        for (place, reader) in self.readers.iter().enumerate() {
            let (places, questions) = by_host.entry(&reader.run.host).or_default();
            places.push(place);
            questions.push(reader.question(self.lines, self.with_mesos));
        }
        let mut responses = BTreeMap::new();
        for (host, (places, questions)) in by_host {
            let answers = match self.unreachable.get(host) {
                Some(why) => Err(why.clone()),
                None => {
                    session.host(host).and_then(|host| session.hosts.ask(host, &questions, Duration::ZERO))
                }
            };
            match answers {
                Ok(answers) => responses.extend(places.into_iter().zip(answers.into_iter().map(Ok))),
                Err(why) => {
                    responses.extend(places.into_iter().map(|place| (place, Err(why.clone()))));
                    self.unreachable.insert(host.to_owned(), why);
                }
            }
        }
        responses
    }
}
