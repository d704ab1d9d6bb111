//! The action that runs the operator's command before a reboot.

use std::fmt;
use std::time::Duration;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};

const SCRIPT: &str = include_str!("run_command.sh");

/// The command's timeout, which allows for a full system upgrade from a slow mirror.
const LIMIT: Duration = Duration::from_secs(2 * 3600);

/// Runs the operator's command before a reboot.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RunCommand {
    /// The command, for bash.
    pub command: String,
    /// The units whose tasks were moved to other hosts. These units are started again if the command fails.
    #[serde(skip)]
    pub drained: Payload<[UnitName]>,
}

impl fmt::Display for RunCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "run `{}`", self.command)
    }
}

impl ActionKind for RunCommand {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let drained = self.drained.get().iter().map(UnitName::as_str);
        let command = Command::script(SCRIPT, [&self.command]).args(drained).limit(LIMIT);
        // Detach the command from the SSH session, because it may be an upgrade that restarts sshd.
        Remote::Run(Invocation {
            is_detached: true,
            ..Invocation::new(self.command.replace('\n', "; "), command)
        })
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Run the command", &self.command)
    }
}
