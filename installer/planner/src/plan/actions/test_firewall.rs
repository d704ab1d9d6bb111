//! The action that tests whether a host can load the firewall's table.

use std::fmt;

use config::desired::Text;
use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};

/// Runs the fact script in `$1`, and fails with its output unless that is `none`.
const SCRIPT: &str =
    r#"obstacle=$(bash -c "$1"); [ "$obstacle" = none ] || { printf '%s\n' "$obstacle" >&2; exit 1; }"#;

/// Has the kernel check a table like the firewall's, and changes nothing.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TestFirewall {
    /// The script that prints why the host cannot load the table, or `none`.
    #[serde(skip)]
    pub obstacle: Payload<Text>,
}

impl fmt::Display for TestFirewall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("test the firewall's table")
    }
}

impl ActionKind for TestFirewall {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn changes_host(&self) -> bool {
        false
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::script(SCRIPT, [self.obstacle.get().to_string()]);
        Remote::Run(Invocation::new("nft -c", command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let command = format!("(\n{}\n) | grep -x none", self.obstacle.get().trim());
        ManualStep::new("Test the firewall's table", command)
    }
}
