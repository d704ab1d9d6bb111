//! The action that reloads systemd's unit files.

use std::fmt;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};

/// Reloads systemd's unit files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReloadSystemd {}

impl fmt::Display for ReloadSystemd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reload systemd")
    }
}

impl ActionKind for ReloadSystemd {
    fn sign(&self) -> Sign {
        Sign::Restart
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::new("systemctl").arg("daemon-reload");
        Remote::Run(Invocation::new("systemctl daemon-reload", command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Reload systemd's unit files", "systemctl daemon-reload")
    }
}
