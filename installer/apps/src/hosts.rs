//! The crate's only way to hosts, to the clock and to the operator.

use std::io::{self, Read, Write};
use std::time::Duration;

use transport::{Command, Streams};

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

    /// Runs queries on several different hosts, and returns the responses in the same order.
    fn ask_all(&mut self, asked: &[(&HostName, Vec<Question>)]) -> Vec<Result<Vec<Answer>, Explanation>> {
        asked.iter().map(|(host, questions)| self.ask(host, questions, Duration::ZERO)).collect()
    }

    /// Runs a command at most once, with these streams as its own, and returns its exit status. It fails as soon as
    /// `is_wanted` returns `false`, which is called several times a second.
    fn attach(
        &mut self,
        _command: (&HostName, &Command),
        _streams: Streams<'_>,
        _is_wanted: &mut dyn FnMut(&mut dyn Hosts) -> bool,
    ) -> Result<i32, Explanation> {
        Err("these hosts cannot attach to a command".into())
    }

    /// Has a host run queries when its connection closes, even if this run is killed.
    fn defer(&mut self, _host: &HostName, _questions: &[Question]) -> Result<(), Explanation> {
        Err("these hosts cannot defer a query".into())
    }

    /// Runs a command that is repeated if the connection is lost, and returns its output.
    fn run(&mut self, host: &HostName, what: &str, command: &Command) -> Result<Vec<u8>, Explanation>;

    /// Runs a command with input and output of any size. It fails at a lost connection or an interrupt. By default the
    /// data passes through memory, which suits stubs.
    fn stream(
        &mut self,
        (host, command): (&HostName, &Command),
        what: &str,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), Explanation> {
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes).map_err(|error| Explanation::of(&error))?;
        let bytes = self.run(host, what, &command.clone().stdin(bytes))?;
        output.write_all(&bytes).map_err(|error| Explanation::of(&error))
    }

    /// Streams the output of one host's command into another's, like [`Hosts::stream`].
    fn pipe(
        &mut self,
        from: (&HostName, &Command),
        to: (&HostName, &Command),
        what: &str,
    ) -> Result<(), Explanation> {
        let bytes = self.run(from.0, what, from.1)?;
        self.stream(to, what, &mut bytes.as_slice(), &mut io::sink())
    }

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
