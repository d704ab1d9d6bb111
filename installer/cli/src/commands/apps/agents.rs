//! Connections to agents, which are opened when a command first needs them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use deploy::host::{Connect, Host};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::with_causes;

/// Connections to the Mesos agents among the hosts that the command has selected.
pub(super) struct Agents<'c> {
    connect: &'c dyn Connect,
    selected: BTreeSet<HostName>,
    /// The result of each connection attempt so far, by agent. Failures are cached too, so that an unreachable agent
    /// costs only one timeout.
    open: BTreeMap<HostName, Result<Box<dyn Host + 'c>, String>>,
}

impl<'c> Agents<'c> {
    pub(super) fn new(connect: &'c dyn Connect, selected: BTreeSet<HostName>) -> Self {
        Self { connect, selected, open: BTreeMap::new() }
    }

    /// Sends queries to an agent. The error explains why the agent cannot be queried.
    pub(super) fn ask(&mut self, name: &str, questions: &[Question]) -> Result<Vec<Answer>, String> {
        let name = self
            .selected
            .iter()
            .find(|host| host.as_str() == name)
            .ok_or("the agent is not among the selected hosts")?;
        let connect = self.connect;
        let host = self
            .open
            .entry(name.clone())
            .or_insert_with(|| connect.connect(name).map_err(|error| with_causes(&error)));
        let answers = host.as_mut().map_err(|error| error.clone())?.ask(questions, Duration::ZERO);
        answers.map_err(|error| with_causes(&error))
    }

    /// Removes the failed connection attempts from the cache, so that the next query to such an agent connects again.
    pub(super) fn retry(&mut self) {
        self.open.retain(|_, host| host.is_ok());
    }

    /// The names of the Docker networks on an agent; `None` if they are unknown.
    pub(super) fn docker_networks(&mut self, name: &str) -> Option<BTreeSet<String>> {
        let listed =
            self.ask(name, &[Question::Script("docker network ls".to_owned())]).ok()?.first()?.text()?;
        Some(
            listed
                .lines()
                .skip(1)
                .filter_map(|line| line.split_whitespace().nth(1))
                .map(ToOwned::to_owned)
                .collect(),
        )
    }
}
