//! The action that removes the tool's own files from a host.

use std::fmt;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};
use facts::{CACHE_DIR, STATE_DIR};

const SCRIPT: &str = include_str!("forget.sh");

/// Removes the tool's own files: receipt, records of runs, uploads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Forget {}

impl fmt::Display for Forget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("remove the receipt, the run records and the uploads")
    }
}

impl ActionKind for Forget {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::script(SCRIPT, [STATE_DIR, CACHE_DIR]);
        Remote::Run(Invocation::new("remove the tool's own files", command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let state = ["pending", "runs", "original", "requirements", "receipt.json", "holder"]
            .map(|name| format!("{STATE_DIR}/{name}"));
        let commands = format!("rm -rf {} {CACHE_DIR}", state.join(" "));
        ManualStep::new("Remove the tool's own files", commands)
            .text("Backups are kept, because they contain files that the tool did not write.")
    }
}
