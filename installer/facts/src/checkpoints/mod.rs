//! An agent's records of its tasks, which show whether they still run, and why they have ended.

mod cause;
mod updates;

pub use cause::Cause;
#[cfg(feature = "test-support")]
pub use updates::encoded;

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;

use self::cause::Evidence;
use crate::workload::END;
use crate::{Answer, Question};
use config::shell::{joined, with_functions};
use model::diagnostic::Explanation;

const SCRIPT: &str = include_str!("read.sh");

/// The maximum number of tasks in a response.
const MOST: usize = 5000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checkpoints {
    /// The host's time.
    pub now: Timestamp,
    /// Empty if the agent has not registered.
    pub agent_id: String,
    pub tasks: Vec<Checkpoint>,
}

/// One launch of a task. A task with volumes has the same ID at each launch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checkpoint {
    pub id: String,
    pub directory: String,
    pub has_executor: bool,
    /// When it began to run. Unknown to [`Checkpoints::running`].
    pub started: Option<Timestamp>,
    /// When the agent learnt of its end.
    pub ended: Option<Timestamp>,
    /// `None` unless there is evidence that it has ended.
    pub cause: Option<Cause>,
}

impl Checkpoints {
    /// The query for the running tasks.
    pub fn running() -> Question {
        question(["running"])
    }

    /// The query for those of these tasks that may have ended since.
    pub fn changed(&self) -> Question {
        let since = self.now.as_second().to_string();
        question(["changed", &since].into_iter().chain(self.tasks.iter().map(|task| task.directory.as_str())))
    }

    /// The query for the latest tasks that have ended, among those whose IDs start with `prefix`.
    pub fn ended(prefix: &str, count: usize) -> Question {
        question(["ended", prefix, &count.to_string()])
    }

    /// The name of the function that a query of this type calls.
    #[cfg(feature = "test-support")]
    pub fn called_by(question: &Question) -> Option<&str> {
        let Question::Script(script) = question else { return None };
        script.split_once(&joined([SCRIPT]))?.1.split_whitespace().next()
    }

    /// # Errors
    /// The response is incomplete or invalid.
    pub fn parse(answer: &Answer) -> Result<Self, Explanation> {
        let text = answer.text().ok_or_else(|| answer.absence_of_script())?;
        text.trim_end().strip_suffix(END).and_then(Self::of_lines).ok_or_else(|| "an invalid response".into())
    }

    fn of_lines(text: &str) -> Option<Self> {
        let (mut all, mut tasks) = (Self::default(), Vec::<(&str, bool, Evidence<'_>)>::new());
        let mut out_of_memory = BTreeSet::new();
        for line in text.lines() {
            match (line.split_once(' ').unwrap_or((line, "")), tasks.last_mut()) {
                (("now", seconds), _) => all.now = Timestamp::from_second(seconds.parse().ok()?).ok()?,
                (("agent", id), _) => all.agent_id = format!("{id:.100}"),
                (("out-of-memory", container), _) => drop(out_of_memory.insert(container)),
                (("task", directory), _) => tasks.push((directory, false, Evidence::default())),
                (("executor", _), Some((_, has_executor, _))) => *has_executor = true,
                (("updates", encoded), Some((.., evidence))) => {
                    evidence.statuses = updates::statuses(&BASE64_STANDARD.decode(encoded).ok()?);
                }
                (("output", line), Some((.., evidence))) => evidence.output = Some(line),
                (("container", state), Some((.., evidence))) => {
                    let (status, is_out_of_memory) = state.split_once(' ')?;
                    evidence.container_status = status.parse().ok();
                    evidence.is_out_of_memory = is_out_of_memory == "true";
                }
                _ => {}
            }
        }
        for (directory, has_executor, mut evidence) in tasks.into_iter().take(MOST) {
            let (run, id) = directory.rsplit_once("/tasks/")?;
            evidence.is_out_of_memory |= out_of_memory.contains(run.rsplit('/').next()?);
            all.tasks.push(Checkpoint {
                id: format!("{id:.255}"),
                directory: directory.to_owned(),
                has_executor,
                started: evidence.started(),
                ended: evidence.ended(),
                cause: evidence.cause(has_executor),
            });
        }
        Some(all)
    }
}

fn question<'a>(call: impl IntoIterator<Item = &'a str>) -> Question {
    let call = shlex::try_join(call).unwrap_or_default();
    Question::Script(format!("{}{call}\necho {END}", with_functions(&joined([SCRIPT]))))
}

#[cfg(test)]
mod tests;
