//! In-memory hosts that implement the engine's host interface, for tests.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub use planner::memory::{Inputs, MemoryContainer, MemoryFile, MemoryHost};

use super::error::Tail;
use super::{Connect, Host, HostError, StepFailed};
use apps::records::unfinished::{self, Record};
use config::receipt::Receipt;
use facts::history::StoredRecord;
use facts::{Answer, Facts, FactsQuery, Question};
use model::{Digest, HostName, UnitName};
use planner::plan::Action;
use transport::TransportError;

/// In-memory hosts, by name.
#[derive(Debug, Default)]
pub struct MemoryHosts {
    machines: BTreeMap<HostName, Mutex<Machine>>,
    life: Mutex<Life>,
}

/// Simulates killing the tool in the middle of a run: tracks whether and when that happens.
#[derive(Debug, Default, PartialEq, Eq)]
enum Life {
    #[default]
    Endless,
    /// The tool is killed after this many more operations, counted across all hosts. An operation is a step, or writing
    /// a receipt or a run record.
    Left(usize),
    Killed,
}

impl Life {
    fn spend(&mut self) -> Result<(), HostError> {
        *self = match *self {
            Self::Endless => Self::Endless,
            Self::Left(0) | Self::Killed => Self::Killed,
            Self::Left(steps) => Self::Left(steps - 1),
        };
        if *self == Self::Killed { Err(HostError::Interrupted) } else { Ok(()) }
    }
}

/// An in-memory host, with simulated faults and a log of what the run did.
#[derive(Debug, Clone, Default)]
pub struct Machine {
    /// The host's state.
    pub host: MemoryHost,
    /// Whether connections to this host fail.
    pub unreachable: bool,
    /// Whether reading the records of earlier runs fails.
    pub history_fails: bool,
    /// How many more steps the host executes before it simulates a lost connection; `None` for no limit.
    pub steps_left: Option<usize>,
    /// The descriptions of the actions that were executed on this host, in order.
    pub done: Vec<String>,
    /// The queries that the host received.
    pub asked: Vec<Question>,
    /// The shell commands that `Host::test` accepts on this host, each with the result that it returns.
    pub conditions: BTreeMap<String, bool>,
    /// The output of each command that `Host::execute` accepts on this host, by its description.
    pub outputs: BTreeMap<String, String>,
    /// The number of sessions that have been opened with this host.
    pub connections: usize,
    /// How many times facts were gathered.
    pub gathered: usize,
    /// Units that fail during the run, each with the systemd state to report. The failure shows from the second fact
    /// gathering on, and lasts until a run waits for the unit to become healthy.
    pub failing_units: BTreeMap<UnitName, String>,
    /// Whether the host simulates an election: its unresponsive services respond again as soon as a run waits for one
    /// of them.
    pub is_electing: bool,
    /// How many more fact gatherings report the host's settings as unreadable. The very first gathering is not
    /// affected.
    pub unreadable: usize,
    /// The description of the run that holds this host's lock; `None` if the host is not locked.
    pub locked_by: Option<String>,
    /// The result of a command that an earlier run left running when it lost its connection. The next run to lock the
    /// host receives it.
    pub orphan: Option<String>,
}

impl Deref for Machine {
    type Target = MemoryHost;

    fn deref(&self) -> &MemoryHost {
        &self.host
    }
}

impl DerefMut for Machine {
    fn deref_mut(&mut self) -> &mut MemoryHost {
        &mut self.host
    }
}

impl MemoryHosts {
    /// Creates in-memory hosts with these names, on which nothing is installed yet.
    pub fn new(names: impl IntoIterator<Item = HostName>) -> Self {
        let machine = |name: HostName| {
            let machine = Machine { host: MemoryHost::new(name.as_str()), ..Machine::default() };
            (name, Mutex::new(machine))
        };
        Self { machines: names.into_iter().map(machine).collect(), life: Mutex::default() }
    }

    /// Calls `run`, and simulates killing the tool after `steps` steps: from then on, nothing reaches any host. Storing
    /// the list of installed items (the receipt) or a run record also counts as a step. Returns whether the run was cut
    /// short.
    pub fn kill_after(&self, steps: usize, run: impl FnOnce()) -> bool {
        *held(&self.life) = Life::Left(steps);
        run();
        std::mem::take(&mut *held(&self.life)) == Life::Killed
    }

    /// Returns the host called `name`.
    ///
    /// # Panics
    /// There is no such host.
    pub fn host(&self, name: &str) -> MutexGuard<'_, Machine> {
        held(&self.machines[name])
    }

    /// All hosts, by name.
    pub fn all(&self) -> impl Iterator<Item = MutexGuard<'_, Machine>> {
        self.machines.values().map(held)
    }
}

/// Locks a mutex and ignores poisoning, because the thread that panicked has already reported the panic.
fn held<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connect for MemoryHosts {
    fn connect(&self, host: &HostName) -> Result<Box<dyn Host + '_>, HostError> {
        let machine = &self.machines[host];
        let mut known = held(machine);
        if known.unreachable {
            return Err(TransportError::unreachable("no response").into());
        }
        known.connections += 1;
        Ok(Box::new(MemorySession { machine, life: &self.life, holds: false }))
    }
}

/// A session with a host in memory.
struct MemorySession<'a> {
    machine: &'a Mutex<Machine>,
    life: &'a Mutex<Life>,
    /// Whether this session holds the host's lock, which is released when the session is dropped.
    holds: bool,
}

impl Drop for MemorySession<'_> {
    fn drop(&mut self) {
        if self.holds {
            held(self.machine).locked_by = None;
        }
    }
}

impl Host for MemorySession<'_> {
    fn lock(&mut self, holder: &str, query: &FactsQuery) -> Result<(Facts, Option<String>), HostError> {
        let mut machine = held(self.machine);
        if let Some(holder) = &machine.locked_by {
            return Err(HostError::Locked { holder: holder.clone() });
        }
        machine.locked_by = Some(holder.to_owned());
        machine.before = None;
        self.holds = true;
        let orphan = machine.orphan.take();
        drop(machine);
        Ok((self.facts(query)?, orphan))
    }

    fn facts(&mut self, query: &FactsQuery) -> Result<Facts, HostError> {
        let mut machine = held(self.machine);
        let mut facts = machine.facts(query);
        machine.gathered += 1;
        if machine.gathered > 1 {
            for (unit, state) in &machine.failing_units {
                facts.units.entry(unit.clone()).and_modify(|unit| unit.active.clone_from(state));
            }
            if machine.unreadable > 0 && !facts.settings.is_empty() {
                machine.unreadable -= 1;
                facts.settings.values_mut().for_each(|it| *it = facts::SettingFacts::Unreadable(1));
            }
        }
        Ok(facts)
    }

    fn ask(&mut self, questions: &[Question], _pause: Duration) -> Result<Vec<Answer>, HostError> {
        let mut machine = held(self.machine);
        if machine.unreachable {
            return Err(TransportError::broken("connection lost").into());
        }
        machine.asked.extend_from_slice(questions);
        if let [question] = questions
            && let Some(answer) = machine.workload.answer(question)
        {
            return Ok(vec![answer]);
        }
        let is_removed =
            |text: &String| Record::read(text).is_ok_and(|record| questions.contains(&record.remove()));
        machine.unfinished.retain(|text| !is_removed(text));
        if questions == [unfinished::list()] {
            let lines = [&*machine.unfinished, &[unfinished::DONE.to_owned()]].concat();
            return Ok(vec![Answer::Bytes(lines.join("\n").into_bytes())]);
        }
        Ok(machine.ask(questions))
    }

    fn test(&mut self, condition: &str) -> Result<bool, HostError> {
        let answer = held(self.machine).conditions.get(condition).copied();
        answer.ok_or_else(|| HostError::Stopped("exited with status 127".into()))
    }

    fn execute(&mut self, what: &str, _command: &transport::Command) -> Result<Vec<u8>, HostError> {
        held(self.machine).outputs.get(what).cloned().map(String::into_bytes).ok_or(HostError::Internal)
    }

    fn perform(
        &mut self,
        actions: &[&Action],
        _progress: &mut dyn FnMut(super::Progress<'_>),
    ) -> Result<(), StepFailed> {
        let mut machine = held(self.machine);
        for (done, action) in actions.iter().enumerate() {
            held(self.life).spend().map_err(|error| StepFailed { done, error })?;
            match &mut machine.steps_left {
                Some(0) => return Err(StepFailed { done, error: HostError::Interrupted }),
                Some(left) => *left -= 1,
                None => {}
            }
            machine.done.push(action.to_string());
            if let Action::AwaitHealthy(wait) = action {
                machine.failing_units.remove(&wait.unit);
                machine.deaf &= !std::mem::take(&mut machine.is_electing);
            }
            machine.host.perform(action).map_err(|error| {
                let output = Tail::of("output", error.to_string());
                StepFailed {
                    done,
                    error: HostError::Command { command: action.to_string(), status: 1, output },
                }
            })?;
        }
        Ok(())
    }

    fn prune(&mut self, needed: &[Digest]) -> Result<(), HostError> {
        let mut machine = held(self.machine);
        let recorded: String = machine.records.iter().map(|record| record.text.as_str()).collect();
        let is_needed = |name: &str| {
            let digest = name.split('.').next().unwrap_or_default();
            needed.iter().any(|needed| needed.to_string() == digest) || recorded.contains(digest)
        };
        machine.cache.retain(|name, _| is_needed(name));
        Ok(())
    }

    fn keep(&mut self, receipt: &Receipt) -> Result<(), HostError> {
        held(self.life).spend()?;
        let mut machine = held(self.machine);
        machine.receipt = Some(receipt.clone());
        machine.damaged_receipt = false;
        Ok(())
    }

    fn remember(&mut self, record: &StoredRecord) -> Result<(), HostError> {
        held(self.life).spend()?;
        held(self.machine).records.push(record.clone());
        Ok(())
    }

    fn history(&mut self) -> Result<Vec<StoredRecord>, HostError> {
        let machine = held(self.machine);
        match machine.history_fails {
            true => Err(TransportError::broken("connection lost").into()),
            false => Ok(machine.records.clone()),
        }
    }

    fn journal(&mut self, _unit: &UnitName) -> Option<String> {
        None
    }
}
