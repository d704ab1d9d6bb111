//! `apps logs`: prints the output of an app's tasks. `apps launch` also uses this module, to show task output when a
//! launch times out.
//!
//! Task output may contain secrets, so it is never written to the journal file that records the run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::LogsArgs;
use super::marathon::MarathonError;
use super::session::{Session, with_hosts};
use super::show::Outcome;
use crate::commands::{Common, Exit, Failure};
use crate::line::{Answer, AppOutcome};
use crate::report::{Paint as _, eprintln, json_line, println, show_verbatim};
use apps::api::{AppState, Call};
use apps::logs::{self, Lines, Reader, Stream, TaskRun};
use apps::view::App;
use model::diagnostic::{Explanation, few, quantity, with_causes};

/// The maximum number of tasks whose output is shown.
const MOST_TASKS: usize = 20;

/// How many lines of a task's stdout, and how many of its stderr, are shown after a failed launch.
const LINES_AFTER_FAILURE: u32 = 10;

/// The maximum number of apps whose output is shown after a failed launch.
const MOST_FAILURES: usize = 5;

/// With `--follow`, the pause between two polls for new task output.
const PAUSE: Duration = Duration::from_secs(1);

pub(super) fn run(common: &Common, args: &LogsArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps logs", |session| {
        let id = &args.app;
        let mut runs = match runs(session, id, true, Duration::ZERO) {
            Ok(runs) => runs,
            Err(error) if error.is_unknown() => return Ok(vec![Outcome::unknown(id)]),
            Err(error) => return Ok(vec![Outcome::failed(id, with_causes(&error))]),
        };
        // With `--follow`, mark the last failed task that Marathon remembers as already seen. That task can be older
        // than the exited task that is printed below, and would otherwise be printed later as if it were new.
        let mut seen: BTreeSet<String> = match args.follow {
            true => self::runs(session, id, false, Duration::ZERO)
                .into_iter()
                .flatten()
                .filter(|run| run.is_over)
                .map(|run| run.task)
                .collect(),
            false => BTreeSet::new(),
        };
        if let Some(part) = &args.task {
            let all: BTreeSet<&str> = runs.iter().map(|run| run.task.as_str()).collect();
            let picked = all.iter().filter(|task| task.contains(part.as_str())).count();
            if picked != 1 {
                return Err(Failure::usage(Explanation::new(
                    format!(
                        "`--task {part}` must match exactly one task, but matches {} of {id}",
                        quantity(picked, "task")
                    ),
                    format!("the app's tasks are: {}", few(all)),
                )));
            }
            runs.retain(|run| run.task.contains(part.as_str()));
        }
        if runs.len() > MOST_TASKS {
            eprintln!(
                "note: only {MOST_TASKS} of {} tasks are shown; pass --task to select another one",
                runs.len()
            );
            runs.truncate(MOST_TASKS);
        }
        if runs.is_empty() && !args.follow {
            let cause = session.marathon.cause(id).map(|cause| format!(": {cause}")).unwrap_or_default();
            return Ok(vec![Outcome::failed(
                id,
                format!("no running or exited tasks were found for the app{cause}"),
            )]);
        }
        seen.extend(runs.iter().map(|run| run.task.clone()));
        let mut tail = Tail {
            readers: runs.iter().flat_map(Reader::both).collect(),
            lines: args.lines,
            seen,
            heading: None,
        };
        let problems = tail.read(session, args.follow);
        if args.follow {
            return Ok(Vec::from_iter(follow(session, args, tail, problems)));
        }
        Ok(Vec::from_iter(
            (!problems.is_empty()).then(|| Outcome::failed(id, Vec::from_iter(problems).join("\n"))),
        ))
    })
}

/// Prints new task output until the user presses Ctrl-C, the application is removed, or standard output is closed.
fn follow(
    session: &mut Session<'_, '_>,
    args: &LogsArgs,
    mut tail: Tail,
    mut problems: BTreeSet<String>,
) -> Option<Outcome> {
    problems.iter().for_each(|problem| eprintln!("warning: {problem}"));
    // For tasks that start from now on, show all output instead of only the last lines.
    tail.lines = u32::MAX;
    while !session.is_cancelled() && !is_output_closed() {
        match runs(session, &args.app, false, PAUSE) {
            Ok(mut runs) => {
                runs.retain(|run| args.task.as_ref().is_none_or(|part| run.task.contains(part.as_str())));
                if tail.track(&runs) {
                    session.agents.retry();
                }
            }
            Err(error) if error.is_unknown() => {
                tail.read(session, false);
                return None;
            }
            // Ignore API errors and keep following: Marathon may be electing a leader, and the tasks keep running
            // meanwhile.
            Err(MarathonError::Api(_)) => {}
            Err(error) => return Some(Outcome::failed(&args.app, with_causes(&error))),
        }
        let now = tail.read(session, true);
        now.difference(&problems).for_each(|problem| eprintln!("warning: {problem}"));
        problems = now;
    }
    None
}

/// Whether standard output is a pipe without a reader, as after `| head`.
fn is_output_closed() -> bool {
    let output = std::io::stdout();
    let mut watched = [PollFd::new(&output, PollFlags::empty())];
    poll(&mut watched, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok_and(|ready| ready > 0)
}

/// For each app whose launch timed out with failed or unhealthy tasks, prints the latest output of one of the app's
/// tasks.
pub(super) fn show_failing_tasks(session: &mut Session<'_, '_>, outcomes: &[Outcome]) {
    let is_troubled = |it: &&Outcome| {
        it.word == AppOutcome::Waiting && it.state.as_ref().is_some_and(AppState::has_trouble)
    };
    for outcome in outcomes.iter().filter(is_troubled).take(MOST_FAILURES) {
        let runs = runs(session, &outcome.id, false, Duration::ZERO).unwrap_or_default();
        let has_failed = outcome.state.as_ref().is_some_and(AppState::has_failed);
        let readers =
            runs.iter().find(|run| run.is_over == has_failed).into_iter().flat_map(Reader::both).collect();
        Tail { readers, lines: LINES_AFTER_FAILURE, ..Tail::default() }.read(session, false);
    }
}

/// Waits for `pause`, and returns the running and exited tasks of an app. The Mesos masters know about more exited
/// tasks than Marathon does. Their response is large, so they are queried only if `asks_masters` is set.
fn runs(
    session: &mut Session<'_, '_>,
    id: &str,
    asks_masters: bool,
    pause: Duration,
) -> Result<Vec<TaskRun>, MarathonError> {
    let app = App::read(&session.marathon.call(&Call::app(id), pause)?["app"]).unwrap_or_default();
    let mut exited = Vec::new();
    for host in session.marathon.run.hosts.iter_mut().filter(|_| asks_masters) {
        if let (Some(question), Ok(connected)) =
            (logs::exited_question(host.resolved, host.desired()), &mut host.connection)
        {
            exited.extend(connected.host.ask(&[question], Duration::ZERO).unwrap_or_default());
        }
    }
    Ok(logs::runs(&app, &exited))
}

/// The task output streams that are being read.
#[derive(Default)]
struct Tail {
    readers: Vec<Reader>,
    /// How many of the last lines to show when a task's stdout or stderr is read for the first time.
    lines: u32,
    /// The IDs of the tasks that are already known, so that `--follow` does not show an exited task as new.
    seen: BTreeSet<String>,
    /// The task and the stream (stdout or stderr) of the last heading that was printed. More lines from the same stream
    /// need no new heading.
    heading: Option<(TaskRun, Stream)>,
}

impl Tail {
    /// Updates the readers from the latest list of tasks: marks the tasks that have exited, and adds readers for new
    /// tasks. Returns whether any reader was added. A new task may already have exited, because it can start and exit
    /// between two polls.
    fn track(&mut self, runs: &[TaskRun]) -> bool {
        let is_live = |task: &str| runs.iter().any(|run| run.task == task && !run.is_over);
        self.readers.iter_mut().for_each(|reader| reader.run.is_over = !is_live(&reader.run.task));
        let before = self.readers.len();
        for run in runs {
            let is_read = self.readers.iter().any(|reader| reader.run.task == run.task);
            let is_new =
                if run.is_over { !self.seen.contains(&run.task) && !is_live(&run.task) } else { !is_read };
            if is_new && self.readers.len() < 2 * MOST_TASKS {
                self.seen.insert(run.task.clone());
                self.readers.extend(Reader::both(run));
            }
        }
        self.readers.len() > before
    }

    /// Prints new output, drops the readers of tasks that have exited, and returns the read errors.
    fn read(&mut self, session: &mut Session<'_, '_>, continues: bool) -> BTreeSet<String> {
        let mut problems = BTreeSet::new();
        let mut by_host: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (place, reader) in self.readers.iter().enumerate() {
            by_host.entry(reader.run.host.clone()).or_default().push(place);
        }
        let mut output: BTreeMap<usize, Lines> = BTreeMap::new();
        // The output of an exited task may be gone because its agent was lost or it exited long ago. If other tasks are
        // still running, report the missing output as a note instead of an error.
        let has_live = self.readers.iter().any(|reader| !reader.run.is_over);
        let mut notes = BTreeSet::new();
        for (host, places) in by_host {
            let questions: Vec<_> =
                places.iter().map(|place| self.readers[*place].question(self.lines)).collect();
            let answers = session.agents.ask(&host, &questions);
            for (number, place) in places.into_iter().enumerate() {
                let reader = &mut self.readers[place];
                let is_last = !continues || reader.run.is_over;
                let taken = answers.as_ref().map_err(String::as_str).and_then(|answers| {
                    answers
                        .get(number)
                        .and_then(|answer| reader.take(answer, is_last))
                        .ok_or("the task has no sandbox on that agent")
                });
                match taken {
                    Ok(lines) => _ = output.insert(place, lines),
                    Err(why) => {
                        let kept = if reader.run.is_over && has_live { &mut notes } else { &mut problems };
                        kept.insert(format!(
                            "cannot read the output of {} on {host}: {why}",
                            reader.run.task
                        ));
                    }
                }
            }
        }
        notes.iter().for_each(|note| eprintln!("note: {note}"));
        output.iter().for_each(|(place, lines)| self.show(session.common.json, *place, lines));
        self.readers.retain(|reader| !reader.run.is_over);
        problems
    }

    fn show(&mut self, json: bool, place: usize, Lines { lines, has_gap }: &Lines) {
        let Reader { run, stream, .. } = &self.readers[place];
        let TaskRun { task, host, is_over, .. } = run;
        if lines.is_empty() {
            return;
        }
        if json {
            return json_line(Answer::TaskOutput {
                task,
                host,
                exited: *is_over,
                stream: *stream,
                lines,
                gap: *has_gap,
            });
        }
        let heading = Some((run.clone(), *stream));
        if self.heading != heading || *has_gap {
            let remarks = [(*is_over, ", exited"), (*has_gap, ", some output skipped")];
            let remarks: String =
                remarks.iter().filter(|(applies, _)| *applies).map(|(_, remark)| *remark).collect();
            println!("{}", format!("==> {} of {task} on {host}{remarks} <==", stream.name()).bold());
            self.heading = heading;
        }
        show_verbatim(&format!("{}\n", lines.join("\n")));
    }
}
