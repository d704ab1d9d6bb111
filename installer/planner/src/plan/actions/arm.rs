//! The action that arms an automatic rollback: the host undoes the next changes unless a new connection confirms them.

use std::fmt;
use std::time::Duration;

use model::diagnostic::write_duration;
use model::{HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("arm.sh");

/// The rollback script, which is stored on the host and run there.
const UNDO: &str = include_str!("undo.sh");

/// Arms an automatic rollback: the host undoes the next changes unless a new connection confirms them in time.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Arm {
    /// The timeout in seconds.
    pub seconds: u64,
    /// The state to save for the rollback, because the next changes replace it.
    #[serde(skip)]
    pub kept: Payload<[Kept]>,
}

/// State that is saved before a change, so that it can be rolled back.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kept {
    /// A file, or its absence.
    File(HostPath),
    Firewall,
    Sysctl(String),
    /// Whether a unit is running and enabled. The unit is restarted after the files are restored.
    Unit(UnitName),
}

impl fmt::Display for Kept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{path}"),
            Self::Firewall => f.write_str("firewalld"),
            Self::Sysctl(key) => write!(f, "{key}"),
            Self::Unit(unit) => write!(f, "{unit}"),
        }
    }
}

impl Arm {
    fn within(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }
}

impl fmt::Display for Arm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "schedule an automatic rollback of the following changes in {}",
            write_duration(self.within())
        )
    }
}

impl ActionKind for Arm {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn changes_host(&self) -> bool {
        false
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let record = |kept: &Kept| match kept {
            Kept::File(path) => format!("file {path}\n"),
            Kept::Firewall => "firewall\n".to_owned(),
            Kept::Sysctl(key) => format!("sysctl {key}\n"),
            Kept::Unit(unit) => format!("unit {unit}\n"),
        };
        let kept: String = self.kept.get().iter().map(record).collect();
        let command = Command::script(SCRIPT, [STATE_DIR, &self.seconds.to_string(), UNDO]).stdin(kept);
        Remote::Arm { invocation: Invocation::new(self.to_string(), command), within: self.within() }
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Keep a second session open", "").text(
            "The next steps can lock you out of the host. Do not close this session until a new one works.",
        )
    }
}
