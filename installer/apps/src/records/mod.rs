//! The store for unfinished work: one file for each record, in a directory on the hosts. A record is durable before the
//! change that it describes is made, so that a run from any machine can finish or undo that change.

pub mod history;
pub mod unfinished;

use std::time::Duration;

use transport::Command;

use crate::hosts::Hosts;
use config::shell::joined;
use facts::{Answer, Question, STATE_DIR};
use model::HostName;
use model::diagnostic::{Explanation, shortened};

/// The line that the store's scripts print last if they have succeeded.
pub const DONE: &str = "succeeded";

/// A directory of records, below the tool's state directory.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Records(&'static str);

/// Temporary changes, which the next run undoes.
pub(crate) const UNFINISHED: Records = Records("unfinished");

/// Launches that have not been seen to succeed, which the next launch of their app takes into account.
pub(crate) const LAUNCHES: Records = Records("launches");

/// The runs that have changed the cluster.
pub(crate) const HISTORY: Records = Records("history");

impl Records {
    pub(crate) fn directory(self) -> String {
        format!("{STATE_DIR}/{}", self.0)
    }

    /// The query that runs `command`, which may be a function of `records.sh`.
    pub(crate) fn question(self, command: &Command) -> Question {
        let start = format!("exec 2>&1\nrecords={}", self.directory());
        let functions = joined([start.as_str(), include_str!("records.sh")]);
        Question::Script(format!("{functions}{} && echo {DONE}", command.to_shell()))
    }

    /// Prints nothing if there is no such record.
    pub(crate) fn load(self, file: &str) -> Question {
        self.question(&Command::new("load_record").arg(file))
    }

    pub(crate) fn store(self, file: &str, text: &str) -> Question {
        self.question(&Command::new("store_record").args([file, text]))
    }

    pub(crate) fn remove(self, file: &str) -> Question {
        self.question(&Command::new("remove_record").arg(file))
    }
}

/// Runs one of the store's queries, and returns its output.
pub(crate) fn execute(
    hosts: &mut dyn Hosts,
    host: &HostName,
    question: Question,
) -> Result<String, Explanation> {
    let answer = hosts.ask(host, &[question], Duration::ZERO)?.pop().unwrap_or(Answer::Nothing);
    output(&answer).map_err(|why| why.prefixed(format!("{host}: ")))
}

/// The output of one of the store's queries. If that has failed, the error is its last line.
pub(crate) fn output(answer: &Answer) -> Result<String, Explanation> {
    let text = answer.text().unwrap_or_else(|| answer.absence_of_script());
    let text = text.trim_end();
    match text.rsplit_once('\n').unwrap_or(("", text)) {
        (output, DONE) => Ok(output.to_owned()),
        (_, last) => Err(shortened(last.to_owned(), 300).into()),
    }
}
