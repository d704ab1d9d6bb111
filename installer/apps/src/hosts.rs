//! The crate's only way to hosts, to the clock and to the operator.

use std::time::Duration;

use transport::Command;

use crate::event::Event;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::Explanation;

/// The pause between two polls, and before a request is repeated.
pub(crate) const PAUSE: Duration = Duration::from_secs(2);

/// How long the same tasks must stay up before their app counts as running. Tasks that crash often do so within
/// seconds.
pub(crate) const STEADY: Duration = Duration::from_secs(5);

/// The hosts of a cluster. An error names its host.
///
/// Every method keeps working after an interrupt, so that temporary changes can still be undone. Callers check
/// [`Hosts::is_cancelled`] before they start anything else.
pub trait Hosts {
    /// Runs queries on a host, after sleeping there for `pause`.
    fn ask(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Explanation>;

    /// Runs a command that is repeated if the connection is lost, and returns its output.
    fn run(&mut self, host: &HostName, what: &str, command: &Command) -> Result<Vec<u8>, Explanation>;

    /// Runs a command that outlives a lost connection, and keeps other runs off the host until it exits.
    fn run_once(&mut self, host: &HostName, what: &str, command: Command) -> Result<(), Explanation>;

    fn report(&mut self, event: Event<'_>);

    fn elapsed(&self) -> Duration;

    fn is_cancelled(&self) -> bool;

    /// Like [`Hosts::ask`], but an unreachable host gives no responses instead of an error.
    fn answers(&mut self, host: &HostName, questions: &[Question], pause: Duration) -> Vec<Answer> {
        self.ask(host, questions, pause).unwrap_or_else(|_| vec![Answer::Nothing; questions.len()])
    }
}
