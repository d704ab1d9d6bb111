//! The action that keeps `dnf upgrade` and `yum update` from replacing packages.

use std::collections::BTreeSet;
use std::fmt;

use model::diagnostic::commas;
use model::{HostName, PackageName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, ON_DISK_SCRIPT, Remote, Sign};
use config::shell::{HOLD, joined};

const SCRIPT: &str = include_str!("hold.sh");

/// Keeps `dnf upgrade` and `yum update` from replacing packages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Hold {
    /// All packages that are excluded from system updates after this step. An empty set removes the exclusion.
    pub packages: BTreeSet<PackageName>,
}

impl Hold {
    fn names(&self) -> Vec<&str> {
        self.packages.iter().map(PackageName::as_str).collect()
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.packages.is_empty() {
            true => f.write_str("remove the hold on packages"),
            false => write!(f, "hold {}", commas(&self.packages)),
        }
    }
}

impl ActionKind for Hold {
    fn sign(&self) -> Sign {
        if self.packages.is_empty() { Sign::Remove } else { Sign::Add }
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::script(&joined([HOLD, ON_DISK_SCRIPT, SCRIPT]), self.names());
        Remote::Run(Invocation::new("change the package manager's list of excluded packages", command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let marked = |names: &str| format!("BEGIN-calico-mesos-install {names} END-calico-mesos-install");
        if self.packages.is_empty() {
            let command = format!("sed -i 's/{}//' /etc/dnf/dnf.conf", marked(".*"));
            return ManualStep::new("Remove the hold on packages", command)
                .text("With yum, the file is /etc/yum.conf.");
        }
        let command = format!(
            r"sed -i '/^\[main\]/a excludepkgs={}' /etc/dnf/dnf.conf",
            marked(&self.names().join(" "))
        );
        ManualStep::new("Exclude the packages from system updates", command).text(
            "With yum, the key is `exclude` in /etc/yum.conf. If the file already has the key, append the \
             values to that line.",
        )
    }
}
