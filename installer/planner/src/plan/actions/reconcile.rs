//! The action that reconciles restored data with the state of a host.

use std::fmt;

use model::{HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};

/// Runs a role's script that reconciles restored data with changes on the host since the backup was made.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Reconcile {
    /// The role.
    pub role: RoleName,
    /// What the script does.
    pub does: String,
    /// The script.
    #[serde(skip)]
    pub script: Payload<str>,
}

impl fmt::Display for Reconcile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.does)
    }
}

impl ActionKind for Reconcile {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Run(Invocation::new(&self.does, Command::new("bash").args(["-c", self.script.get()])))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(&self.does, self.script.get().trim_end())
    }
}
