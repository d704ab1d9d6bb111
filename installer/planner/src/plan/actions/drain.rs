//! The action that moves the tasks of a service to other hosts.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, ManualStep, Payload, Remote, Sign};
use apps::Procedure;

/// Moves the tasks of a unit's service to other hosts before a restart or a stop that would kill them.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Drain {
    /// The unit.
    pub unit: UnitName,
    /// Whether the service stays in its cluster, and keeps the tasks that the restart does not kill.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_place: bool,
    /// The service-specific procedure that moves the tasks.
    #[serde(skip)]
    pub procedure: Payload<dyn Procedure>,
}

impl fmt::Display for Drain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.in_place {
            true => write!(f, "ensure that applications in Docker also run on other hosts"),
            false => write!(f, "move the tasks of {} to other hosts", self.unit),
        }
    }
}

impl ActionKind for Drain {
    fn sign(&self) -> Sign {
        Sign::Restart
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Procedure(self.procedure.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        if self.in_place {
            return ManualStep::new("List the tasks in Docker", "docker ps --filter name=mesos-")
                .text("Ensure that their applications also run on other hosts.");
        }
        let unit = &self.unit;
        ManualStep::new(
            format!("Move the tasks of `{unit}` to other hosts"),
            format!("systemctl kill --kill-who=main -s USR1 {unit}"),
        )
        .text("Wait until the tasks run on other hosts.")
    }
}
