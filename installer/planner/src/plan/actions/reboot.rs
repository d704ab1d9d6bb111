//! The action that reboots a host.

use std::fmt;
use std::time::Duration;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, ManualStep, Payload, Remote, Sign};
use config::desired::ManagedUnit;

/// Reboots the host, and waits until it has booted and is reachable again.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Reboot {
    /// The timeout for the host to come back, in seconds.
    pub seconds: u64,
    /// The host's ensemble members (units), each with the health checks of the members on other hosts. These checks
    /// must pass before the reboot.
    #[serde(skip)]
    pub others: Payload<[ManagedUnit]>,
}

impl fmt::Display for Reboot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reboot")
    }
}

impl ActionKind for Reboot {
    fn sign(&self) -> Sign {
        Sign::Restart
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Reboot { others: self.others.get(), within: Duration::from_secs(self.seconds) }
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Reboot", "systemctl reboot")
    }
}
