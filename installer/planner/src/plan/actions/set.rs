//! The action that applies a setting stored in a service.

use std::fmt;

use model::{HostName, RoleName, SettingName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use crate::plan::Deletion;

/// Reads the first `$1` bytes of standard input as an argument, and runs the rest as a script with that argument.
const READ_SCRIPT: &str = r#"set -- "$(head -c "$1")" && eval "$(cat)""#;

/// Applies a setting that is stored in a service.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Set {
    /// The unit.
    pub unit: UnitName,
    /// The setting's name.
    pub setting: SettingName,
    /// The value that an earlier run applied, if it differs from the new value.
    pub before: Option<String>,
    /// The new value; empty if the value that earlier runs applied is removed.
    pub to: String,
    /// Whether the values are fingerprints of a secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fingerprint: bool,
    /// What the step deletes. The script gets it in `$deletes`, as words `KIND:NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deletes: Vec<Deletion>,
    /// The script that applies the setting. Its first argument is the value that an earlier run applied, or empty.
    #[serde(skip)]
    pub write: Payload<str>,
    /// If set, the setting is applied only after this role's units have started or restarted on all hosts.
    #[serde(skip)]
    pub after: Option<RoleName>,
    /// Whether the setting also waits for the other settings that wait for that role.
    #[serde(skip)]
    pub is_last: bool,
}

impl Set {
    /// The script, preceded by the assignment of `$deletes` if the step deletes anything.
    fn script(&self) -> String {
        if self.deletes.is_empty() {
            return self.write.get().to_owned();
        }
        let words = self.deletes.iter().map(Deletion::word).collect::<Vec<_>>().join(" ");
        format!("deletes={}\n{}", shlex::try_quote(&words).unwrap_or_default(), self.write.get())
    }

    /// Formats a setting's value for a printed plan. If `is_fingerprint` is set, `value` is the fingerprint of a
    /// secret, and is labelled as such.
    pub(crate) fn shown(value: &str, is_fingerprint: bool) -> String {
        if is_fingerprint {
            format!("the secret with the fingerprint `{value}`")
        } else {
            format!("`{value}`")
        }
    }
}

impl fmt::Display for Set {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.to.is_empty() {
            return write!(f, "unset {}", self.setting);
        }
        write!(f, "set {} to {}", self.setting, Self::shown(&self.to, self.fingerprint))
    }
}

impl ActionKind for Set {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let before = self.before.as_deref().unwrap_or_default();
        // Use standard input: the old value and the script can list all hosts, and exceed the argument size limit.
        let command = Command::bash(READ_SCRIPT, [before.len().to_string()])
            .stdin(format!("{before}{}", self.script()));
        Remote::Run(Invocation::new(format!("set {}", self.setting), command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let Self { setting, to, fingerprint, .. } = self;
        let commands = format!("bash -s -- <<'SETTING'\n{}\nSETTING", self.script().trim_end());
        ManualStep::new(format!("Set `{setting}` to {}", Self::shown(to, *fingerprint)), commands)
    }
}
