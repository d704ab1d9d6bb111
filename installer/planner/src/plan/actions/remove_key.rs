//! The action that removes a package key.

use std::fmt;

use model::{HostName, KeyFingerprint};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};

/// Deletes a signing key with `rpmkeys`. Falls back to `rpm -e`, because older versions of rpm store keys as packages.
/// A missing key is not an error.
const SCRIPT: &str = "\
rpmkeys --delete \"$1\" 2>/dev/null && exit
rpm -q --qf '%{VERSION} %{RELEASE}\\n' gpg-pubkey | while read -r version release; do
    case $1 in *\"$version\") rpm -e \"gpg-pubkey-$version-$release\" || exit ;; esac
done";

/// Removes from rpm's keyring a package key that an earlier run imported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RemoveKey {
    /// The key's fingerprint.
    pub fingerprint: KeyFingerprint,
}

impl fmt::Display for RemoveKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "remove the package key {}", self.fingerprint)
    }
}

impl ActionKind for RemoveKey {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::script(SCRIPT, [self.fingerprint.as_str()]);
        Remote::Run(Invocation::new(self.to_string(), command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let short: String = self.fingerprint.as_str().chars().skip(32).take(8).collect();
        ManualStep::new("Remove the package key", format!("rpm -e gpg-pubkey-{short}"))
    }
}
