//! The action that confirms changes over a new connection.

use std::fmt;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, ManualStep, NoPayload, Remote, Sign};
#[cfg(feature = "test-support")]
use crate::memory::{MemoryError, MemoryHost};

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

    fn remote(&self, _run: &str) -> Result<Remote<'_>, NoPayload> {
        Ok(Remote::Confirm)
    }

    fn manual_step(&self, host: &HostName) -> Result<ManualStep, NoPayload> {
        Ok(ManualStep::new("Check that the host is still reachable", format!("ssh {host} true")).text(
            "Run this on another machine, not on the host. If it fails, undo the last steps in the open \
             session.",
        ))
    }

    #[cfg(feature = "test-support")]
    fn in_memory(&self, host: &mut MemoryHost) -> Result<(), MemoryError> {
        let before = host.before.take();
        match before.filter(|_| host.is_cut_off()) {
            Some(before) => {
                *host = *before;
                Err("it could not be reached, and has undone its last changes".into())
            }
            None => Ok(()),
        }
    }
}
