//! The action that starts a unit.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("start.sh");

/// Starts a unit that is not running.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Start {
    /// The unit.
    pub unit: UnitName,
    /// If the host is not yet a member of its ensemble, the script for joining it. The script starts the unit by
    /// calling the shell function `start`.
    #[serde(skip)]
    pub first: Payload<Option<String>>,
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "start {}", self.unit)
    }
}

impl ActionKind for Start {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    /// Like a restart, a start needs the unit to be marked on the host when its files change. systemd may already be
    /// starting the unit with the old files. If the run is then interrupted, the mark makes the next run restart it.
    fn must_follow(&self) -> Option<&UnitName> {
        self.first.try_get().is_some_and(Option::is_none).then_some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        invocation(&self.unit, &self.to_string(), self.first.get().as_deref())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let unit = &self.unit;
        let commands = match self.first.get() {
            None => format!("systemctl start {unit}"),
            Some(script) => format!("start() {{ systemctl start {unit}; }}\n{}", script.trim()),
        };
        ManualStep::new(format!("Start `{unit}`"), commands)
    }
}

/// The command that starts or restarts a unit. If `first` contains a shell script, that script runs instead. It must
/// start the unit itself, by calling the shell function `start`.
pub(super) fn invocation<'r>(unit: &UnitName, what: &str, first: Option<&str>) -> Remote<'r> {
    let script = format!("{SCRIPT}\n{}", first.unwrap_or("start"));
    let command = Command::bash(&script, [STATE_DIR, unit.as_str()]);
    Remote::Run(Invocation { starts: Some(unit.clone()), ..Invocation::new(what, command) })
}
