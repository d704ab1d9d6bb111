//! The action that confirms changes over a new connection.

use std::fmt;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, ManualStep, Remote, Sign};

/// Confirms the changes since [`Arm`](super::Arm) over a new connection, so that the host keeps them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Confirm {}

impl fmt::Display for Confirm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("confirm these changes over a new connection")
    }
}

impl ActionKind for Confirm {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn changes_host(&self) -> bool {
        false
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Confirm
    }

    fn manual_step(&self, host: &HostName) -> ManualStep {
        ManualStep::new("Check that the host is still reachable", format!("ssh {host} true")).text(
            "Run this on another machine, not on the host. If it fails, undo the last steps in the open \
             session.",
        )
    }
}
