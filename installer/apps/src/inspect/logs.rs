//! The output of tasks, read from their sandboxes.
//!
//! The files are read directly from disk, not through the agent's `/files/read` endpoint. That endpoint needs a running
//! agent, does not serve the sandboxes of earlier agent IDs, and does not show that a file was rotated.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use transport::Command;

use crate::event::Stream;
use crate::view::{App, STATE, app_of, is_plain, master_question, read};
use config::desired::DesiredHost;
use config::resolve::ClusterHost;
use config::shell::{joined, with_functions};
use facts::{Answer, Question};

/// The maximum number of bytes read from one file at a time.
const MOST_BYTES: usize = 1 << 20;

/// One launch of a Mesos task. The task ID alone does not identify a launch, because a task with persistent volumes
/// keeps its ID when it is launched again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskRun {
    /// The task's ID.
    pub task: String,
    /// The agent that runs or ran the task.
    pub host: String,
    /// Whether this launch of the task has exited.
    pub is_over: bool,
    /// How many newer launches have the same task ID as this one.
    later: usize,
}

/// Builds the query for the completed tasks that the Mesos master on `host` knows. Marathon cannot provide them,
/// because it keeps only an application's last failure.
pub fn exited_question(host: &ClusterHost, desired: &DesiredHost) -> Option<Question> {
    master_question(host, desired, STATE)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    slaves: Vec<Agent>,
    frameworks: Vec<Framework>,
}

#[derive(Deserialize)]
struct Agent {
    id: String,
    hostname: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Framework {
    completed_tasks: Vec<Completed>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Completed {
    id: String,
    slave_id: String,
    state: String,
    statuses: Vec<Status>,
}

#[derive(Deserialize)]
struct Status {
    timestamp: f64,
    healthy: Option<bool>,
}

/// Selects the task launches whose output is shown for an application: the launch that exited most recently, followed
/// by those that are running or starting. A task that was killed on purpose is included only if there is nothing else
/// to show. `exited` are the masters' responses to [`exited_question`].
pub fn runs(app: &App, exited: &[Answer]) -> Vec<TaskRun> {
    let mut dead: Vec<(bool, f64, String, String)> = Vec::new();
    if let Some(failure) = &app.last_task_failure {
        let time =
            failure.timestamp.parse().map_or(0.0, |time: Timestamp| time.as_millisecond() as f64 / 1000.0);
        dead.extend(
            failure.task_id.clone().zip(failure.host.clone()).map(|(task, host)| (true, time, task, host)),
        );
    }
    for state in exited.iter().filter_map(read::<State>) {
        let hosts: BTreeMap<&str, &str> = state.slaves.iter().map(|it| (&*it.id, &*it.hostname)).collect();
        let tasks = state.frameworks.iter().flat_map(|framework| &framework.completed_tasks);
        for task in tasks.filter(|task| app_of(&task.id).as_ref() == Some(&app.id)) {
            let last = task.statuses.last();
            let has_died = task.state != "TASK_KILLED" || last.is_some_and(|it| it.healthy == Some(false));
            let time = last.map_or(0.0, |it| it.timestamp);
            dead.extend(
                hosts.get(&*task.slave_id).map(|host| (has_died, time, task.id.clone(), (*host).to_owned())),
            );
        }
    }
    let last = dead.into_iter().max_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
    let last = last.filter(|(has_died, ..)| *has_died || app.live_tasks().next().is_none()).map(
        |(_, _, task, host)| {
            let is_relaunched = app.has_volumes() && app.live_tasks().any(|live| live.id == task);
            TaskRun { task, host, is_over: true, later: usize::from(is_relaunched) }
        },
    );
    // Marathon's list can be older than the masters'.
    let has_exited = |id: &str| last.as_ref().is_some_and(|run| run.task == id && run.later == 0);
    let live = app.live_tasks().filter(|it| !has_exited(&it.id)).map(|it| TaskRun {
        task: it.id.clone(),
        host: it.host.clone(),
        is_over: false,
        later: 0,
    });
    last.iter().cloned().chain(live).filter(|run| is_plain(&run.task) && !run.task.contains('/')).collect()
}

/// Reads the stdout or stderr file of one task incrementally, remembering the position between reads.
#[derive(Debug, Clone)]
pub struct Reader {
    /// The task launch whose output is read.
    pub run: TaskRun,
    /// Which output of the task is read: stdout or stderr.
    pub stream: Stream,
    /// The read position as `logs.sh` printed it: the sandbox, the file's inode, and the offset in the file.
    position: String,
    /// The start of a line that the task has not finished writing. It is kept until the line's end arrives.
    pending: Vec<u8>,
}

/// The output that a task has written since the last read.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Lines {
    /// The lines of output, without their line terminators.
    pub lines: Vec<String>,
    /// Whether some output before these lines was skipped, because only the last MiB is read.
    pub has_gap: bool,
}

impl Reader {
    /// Creates two readers for a task launch: one for its stdout, and one for its stderr.
    pub fn both(run: &TaskRun) -> [Self; 2] {
        [Stream::Stdout, Stream::Stderr].map(|stream| Self {
            run: run.clone(),
            stream,
            position: String::new(),
            pending: Vec::new(),
        })
    }

    /// Builds the query that reads more of the task's output on its agent. The first query reads the last `lines`
    /// lines, and later queries read only new output.
    pub fn question(&self, lines: u32, with_mesos: bool) -> Question {
        let numbers = [self.run.later, lines as usize, MOST_BYTES].map(|number| number.to_string());
        let arguments = [self.run.task.as_str(), self.stream.name(), &self.position];
        let script = with_functions(&joined([include_str!("logs.sh")]));
        let filter = if with_mesos { "" } else { include_str!("mesos_lines.sed") };
        Question::Script(Command::bash(&script, arguments).args(numbers).arg(filter).to_shell())
    }

    /// Processes the agent's response to [`Reader::question`], and returns the new complete lines. If `is_last` is set,
    /// an unfinished final line is returned too. Returns `None` if the agent does not have the task's output.
    pub fn take(&mut self, answer: &Answer, is_last: bool) -> Option<Lines> {
        let Answer::Bytes(bytes) = answer else { return None };
        let (head, data) = bytes.split_at(bytes.iter().take(200).position(|byte| *byte == b'\n')?);
        let (gap, position) = std::str::from_utf8(head).ok()?.split_once(' ')?;
        if !position.split(' ').all(is_plain) {
            return None;
        }
        position.clone_into(&mut self.position);
        self.pending.extend(data.iter().skip(1).take(MOST_BYTES));
        let complete = match is_last || self.pending.len() > MOST_BYTES {
            true => self.pending.len(),
            false => self.pending.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1),
        };
        let text: Vec<u8> = self.pending.drain(..complete).collect();
        Some(Lines {
            lines: String::from_utf8_lossy(&text).lines().map(ToOwned::to_owned).collect(),
            has_gap: gap == "gap",
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::view::tests::{http, typed};

    /// The runs of an application with these live tasks, whose task `web.failed` has a volume and failed at second 10.
    fn shown(live: &[&str], completed: &[(&str, &str, f64)]) -> Vec<String> {
        let volumes = |id: &str| Vec::from_iter((id == "web.failed").then(|| json!({"persistenceId": "v"})));
        let task = |id: &&str| json!({"id": id, "host": "a", "stagedAt": "", "localVolumes": volumes(id)});
        let tasks: Vec<Value> = live.iter().map(task).collect();
        let failure = json!({"taskId": "web.failed", "host": "a", "timestamp": "1970-01-01T00:00:10Z"});
        let completed = completed.iter().map(|(id, state, time)| json!({"id": id, "slave_id": "1", "state": state, "statuses": [{"timestamp": time, "healthy": *id != "web.sick"}]}));
        let state = json!({"slaves": [{"id": "1", "hostname": "a"}], "frameworks": [{"completed_tasks": completed.collect::<Vec<_>>()}]});
        let app = typed(json!({"id": "/web", "tasks": tasks, "lastTaskFailure": failure}));
        runs(&app, &[http(&state)]).iter().map(|run| format!("{} {}", run.task, run.later)).collect()
    }

    #[test]
    fn the_last_task_that_died_comes_first() {
        let others = [
            ("web.stopped", "TASK_KILLED", 20.0),
            ("db.1", "TASK_FAILED", 30.0),
            ("web.early", "TASK_FINISHED", 5.0),
        ];
        assert_eq!(shown(&["web.1", "../x"], &others), ["web.failed 0", "web.1 0"]);
        assert_eq!(shown(&["web.1"], &[("web.sick", "TASK_KILLED", 20.0)]), ["web.sick 0", "web.1 0"]);
        assert_eq!(shown(&[], &[("web.done", "TASK_FINISHED", 20.0)]), ["web.done 0"]);
        assert_eq!(
            shown(&["web.failed"], &[]),
            ["web.failed 1", "web.failed 0"],
            "it was launched again on its volume"
        );
    }

    #[test]
    fn a_task_that_marathon_still_lists_is_shown_once_after_it_has_exited() {
        assert_eq!(shown(&["web.1", "web.2"], &[("web.1", "TASK_FAILED", 20.0)]), ["web.1 0", "web.2 0"]);
    }

    #[test]
    fn a_line_is_returned_once_it_is_complete() {
        let run = TaskRun { task: "web.1".to_owned(), host: "a".to_owned(), is_over: false, later: 0 };
        let [mut reader, _] = Reader::both(&run);
        let mut take =
            |bytes: &[u8], is_last| reader.take(&Answer::Bytes(bytes.to_vec()), is_last).map(|it| it.lines);
        assert_eq!(take(b"all run 7 9\none\r\ntw\xc3", false).unwrap(), ["one"]);
        assert_eq!(take(b"all run 7 14\n\xb6\nend", true).unwrap(), ["twö", "end"]);
        assert_eq!(take(b"all $(id) 7 14\n", true), None);
    }
}
