//! The action that reverts a setting of the operating system.

use std::fmt;
use std::net::IpAddr;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::manual_step::quoted;
use super::set_system::{self, firewall};
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign};
use config::desired::SystemSetting;
use facts::ACCESS_SET;

/// Reverts a setting that an earlier run applied and that the inventory no longer requires.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct UnsetSystem {
    /// The setting.
    pub setting: SystemSetting,
    /// The host's address, which determines its firewall zone.
    #[serde(skip)]
    pub address: Payload<IpAddr>,
    /// Whether this step closes a port that a service keeps using until the plan restarts that service.
    #[serde(skip)]
    pub is_in_use: bool,
}

impl UnsetSystem {
    /// Whether this step must wait until the host's services have restarted. Such a step is skipped if one of the
    /// restarts fails.
    pub(crate) fn follows_restarts(&self) -> bool {
        self.is_in_use
    }
}

impl fmt::Display for UnsetSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "revert {}", self.setting)
    }
}

impl ActionKind for UnsetSystem {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::System)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        set_system::record(&self.setting, false, *self.address.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let commands = match &self.setting {
            // `apply` does not revert kernel modules or kernel parameters; the next boot resets them.
            SystemSetting::Module { name } => format!("modprobe -r {name}"),
            SystemSetting::Sysctl { key, .. } => format!("sysctl --system  # {key} as the other files say"),
            SystemSetting::Access { .. } => format!("firewall-cmd --permanent --delete-ipset={ACCESS_SET}"),
            SystemSetting::Open { what, from } => firewall("remove", what, *from),
            SystemSetting::Label { path, .. } => {
                let path = quoted(path.as_str());
                format!("semanage fcontext -d {path}'(/.*)?'\nrestorecon -R {path}")
            }
            SystemSetting::Permissive => "setenforce 1".to_owned(),
        };
        ManualStep::new(format!("Revert {}", self.setting), commands)
    }
}
