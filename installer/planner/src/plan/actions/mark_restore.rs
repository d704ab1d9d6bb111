//! The action that marks a restore as unfinished on a host.

use std::fmt;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};
use facts::{RESTORE_MARK, STATE_DIR};

/// Creates or removes the marker file that keeps other commands from starting services in the middle of a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MarkRestore {
    /// True to create the marker file, false to remove it.
    pub unfinished: bool,
}

impl MarkRestore {
    fn command(&self) -> Command {
        let script = if self.unfinished { r#"mkdir -p "${1%/*}" && touch "$1""# } else { r#"rm -f "$1""# };
        Command::script(script, [format!("{STATE_DIR}/pending/{RESTORE_MARK}")])
    }
}

impl fmt::Display for MarkRestore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "mark the data as {}", if self.unfinished { "being restored" } else { "restored" })
    }
}

impl ActionKind for MarkRestore {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Run(Invocation::new(self.to_string(), self.command()))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(self.to_string(), self.command().to_shell())
    }
}
