//! Executes a component's procedure on a host. A procedure, such as a drain, chooses its steps from the responses of
//! services.

use std::sync::Arc;
use std::time::{Duration, Instant};

use apps::{Drains, OnHost, Procedure, Stop};
use facts::{Answer, Question};
use model::HostName;
use planner::plan::Invocation;
use transport::Command;

use super::{Cancel, Connect, Host, HostError, Others, Progress};

/// A function that runs a command on a host of type `H`. The command changes the host, and must succeed.
type Invoke<H> = fn(&mut H, &Invocation) -> Result<(), HostError>;

/// Calls `work` with an `OnHost` through which it can query `host` and the other hosts. Any command that would change
/// `host` fails.
pub(crate) fn with_read_only_host<T>(
    host: &mut dyn Host,
    others: &dyn Connect,
    cancel: &Cancel,
    work: impl FnOnce(&mut dyn OnHost) -> T,
) -> T {
    let refuse = |_: &mut _, _: &Invocation| Err(HostError::Internal);
    let mut silent = |_: Progress<'_>| {};
    let mut on = ProcedureHost::new(host, refuse, Some(others), Arc::default(), cancel.clone(), &mut silent);
    work(&mut on)
}

/// The `OnHost` implementation through which a procedure, such as a drain, queries and changes a host.
pub(super) struct ProcedureHost<'h, H: ?Sized> {
    host: &'h mut H,
    invoke: Invoke<H>,
    drains: Arc<Drains>,
    others: Others<'h>,
    cancel: Cancel,
    progress: &'h mut dyn FnMut(Progress<'_>),
    begun: Instant,
    /// The first error that occurred on the host. The procedure only sees `Stop::Host`, so the actual error is kept
    /// here.
    error: Option<HostError>,
}

impl<'h, H: Host + ?Sized> ProcedureHost<'h, H> {
    pub(super) fn new(
        host: &'h mut H,
        invoke: Invoke<H>,
        others: Option<&'h dyn Connect>,
        drains: Arc<Drains>,
        cancel: Cancel,
        progress: &'h mut dyn FnMut(Progress<'_>),
    ) -> Self {
        Self {
            host,
            invoke,
            drains,
            others: Others::new(others),
            cancel,
            progress,
            begun: Instant::now(),
            error: None,
        }
    }

    /// Runs `procedure` on this host, and converts the reason for an early stop into a `HostError`.
    pub(super) fn complete(mut self, procedure: &dyn Procedure) -> Result<(), HostError> {
        procedure.run(&mut self).map_err(|stop| match stop {
            Stop::Because(why) => HostError::Stopped(why),
            Stop::Host => self.error.unwrap_or(HostError::Internal),
        })
    }

    fn keep<T>(&mut self, result: Result<T, HostError>) -> Result<T, Stop> {
        result.map_err(|error| {
            self.error.get_or_insert(error);
            Stop::Host
        })
    }
}

impl<H: Host + ?Sized> OnHost for ProcedureHost<'_, H> {
    fn ask(&mut self, questions: &[Question], pause: Duration) -> Result<Vec<Answer>, Stop> {
        let answers = match self.cancel.is_cancelled() {
            true => Err(HostError::Interrupted),
            false => self.host.ask(questions, pause),
        };
        self.keep(answers)
    }

    fn ask_other(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Stop> {
        if self.cancel.is_cancelled() {
            return self.keep(Err(HostError::Interrupted));
        }
        if let Some(answers) = self.others.ask(host, questions, pause) {
            return Ok(answers);
        }
        // The pause normally runs on the queried host. That host is unreachable, so sleep on the procedure's own host
        // instead.
        if !pause.is_zero() {
            self.ask(&[Question::Script(":".to_owned())], pause)?;
        }
        Ok(vec![Answer::Nothing; questions.len()])
    }

    fn undo_on_other(&mut self, host: &HostName, request: Question, pause: Duration) -> Option<Answer> {
        self.others.ask(host, &[request], pause)?.pop()
    }

    fn run(&mut self, what: &str, command: Command) -> Result<(), Stop> {
        let done = (self.invoke)(self.host, &Invocation::new(what, command));
        self.keep(done)
    }

    fn waits(&mut self, what: &str, reason: &str) {
        (self.progress)(Progress::Waits(what, reason));
    }

    fn drains(&self) -> Arc<Drains> {
        Arc::clone(&self.drains)
    }

    fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }
}
