//! Extra connections to hosts of the cluster. They are separate from the connections that hold the run's locks.

use std::collections::BTreeMap;
use std::time::Duration;

use facts::{Answer, Question};
use model::HostName;

use super::{Connect, Host};

/// A cache of connections. It connects to a host on the first query, and reconnects on the next query after a failure.
pub(crate) struct Others<'c> {
    connect: Option<&'c dyn Connect>,
    open: BTreeMap<HostName, Box<dyn Host + 'c>>,
}

impl<'c> Others<'c> {
    pub(crate) fn new(connect: Option<&'c dyn Connect>) -> Self {
        Self { connect, open: BTreeMap::new() }
    }

    /// Queries a host. Returns `None` if it is unreachable.
    pub(crate) fn ask(
        &mut self,
        name: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Option<Vec<Answer>> {
        let mut host = self.open.remove(name).or_else(|| self.connect?.connect(name).ok())?;
        let answers = host.ask(questions, pause).ok()?;
        self.open.insert(name.clone(), host);
        Some(answers)
    }
}
