//! The action that imports a package key.

use std::fmt;

use model::{HostName, KeyFingerprint};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};

/// Writes the key to a temporary file first, because rpm imports keys only from regular files.
const SCRIPT: &str = "\
file=$(mktemp) || exit
trap 'rm -f \"$file\"' EXIT
cat >\"$file\" && rpm --import \"$file\"";

/// Imports a package key into rpm's keyring.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ImportKey {
    /// The key's fingerprint.
    pub fingerprint: KeyFingerprint,
    /// The key's owner, as stated in the key itself.
    pub owner: String,
    /// The public key.
    #[serde(skip)]
    pub text: Payload<str>,
}

impl fmt::Display for ImportKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "import the package key {} of {}", self.fingerprint, self.owner)
    }
}

impl ActionKind for ImportKey {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::script(SCRIPT, [""; 0]).stdin(self.text.get());
        Remote::Run(Invocation::new(self.to_string(), command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let text = self.text.get().trim_end();
        let commands =
            format!("cat >/root/packages.asc <<'KEY'\n{text}\nKEY\nrpm --import /root/packages.asc");
        ManualStep::new("Import the package key", commands)
    }
}
