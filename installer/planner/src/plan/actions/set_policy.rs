//! The action that changes the network policy of the cluster.

use std::fmt;

use model::HostName;
use model::diagnostic::few;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use policy::{Effect, Group, Obstacle};

/// Changes the network policy of the cluster.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SetPolicy {
    /// The groups that are created or whose rules change, in order.
    pub written: Vec<Group>,
    /// The groups that are removed.
    pub removed: Vec<Group>,
    /// The unified diff of the rules, followed by the first `effects` as text.
    pub diff: String,
    /// The connections that the change blocks or allows.
    pub effects: Vec<Effect>,
    /// The rules that `diff` removes, for the form of a plan that has no diffs.
    #[serde(skip)]
    pub removed_rules: Payload<[String]>,
    /// The conflicts that prevent the change. The `policy` check reports them.
    #[serde(skip)]
    pub obstacles: Payload<[Obstacle]>,
    /// The script that makes the change.
    #[serde(skip)]
    pub script: Payload<str>,
}

impl fmt::Display for SetPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [("set the rules of", &self.written), ("remove", &self.removed)];
        let parts = parts.into_iter().filter(|(_, groups)| !groups.is_empty());
        f.write_str(
            &parts.map(|(verb, groups)| format!("{verb} {}", few(groups))).collect::<Vec<_>>().join("; "),
        )
    }
}

impl ActionKind for SetPolicy {
    fn sign(&self) -> Sign {
        if self.written.is_empty() { Sign::Remove } else { Sign::Add }
    }

    fn diff(&self) -> Option<&str> {
        Some(&self.diff)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        // Use standard input, because the rules can exceed the argument size limit.
        let command = Command::new("sh").stdin(self.script.get());
        Remote::Run(Invocation::new("change the network policy", command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Set the network policy".to_owned(), self.script.get().trim_end().to_owned())
    }
}
