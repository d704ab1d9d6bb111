//! The package keys in rpm's keyring.

use crate::Facts;
use config::desired::{FactKind, HostFact};
use model::{KeyFingerprint, Version};

const NAME: &str = "package_keys";
const RPM: &str = "package_keys_rpm";

/// Prints the IDs of the package signing keys that rpm has imported. An ID is the last eight digits of the key's
/// fingerprint. Later versions of rpm print the whole fingerprint, and also have a separate key store, which `rpmkeys`
/// lists.
const SCRIPT: &str = "\
{ rpm -q --qf '%{VERSION}\\n' gpg-pubkey; rpmkeys --list 2>/dev/null | cut -d' ' -f1; } | sort -u | tr '\\n' ' '";

/// Prints rpm's version, which determines the kinds of signing keys that rpm can use.
const RPM_SCRIPT: &str = "rpm --version | sed 's/.* //'";

/// Returns the scripts that look up rpm's signing keys and rpm's version. They run in the same way as the fact scripts
/// in role files.
pub(super) fn facts() -> impl Iterator<Item = HostFact> {
    [(NAME, SCRIPT), (RPM, RPM_SCRIPT)].into_iter().filter_map(|(name, script)| {
        Some(HostFact { name: name.parse().ok()?, script: script.into(), kind: FactKind::Text })
    })
}

impl Facts {
    /// The version of rpm. It is gathered only on hosts that must have package signing keys installed.
    pub fn rpm_version(&self) -> Option<Version> {
        self.values.get(RPM)?.parse().ok()
    }

    /// Whether rpm's keyring contains this package signing key. The keyring is read only on hosts that must have such
    /// keys installed.
    pub fn has_key(&self, key: &KeyFingerprint) -> bool {
        let known = self.values.get(NAME).map(String::as_str).unwrap_or_default();
        known.split_whitespace().any(|known| known.len() >= 8 && key.as_str().ends_with(known))
    }
}

#[cfg(feature = "test-support")]
impl Facts {
    /// Adds these keys to the facts of an in-memory host.
    pub fn with_keys<'a>(mut self, keys: impl IntoIterator<Item = &'a KeyFingerprint>) -> Self {
        let keys: Vec<&str> = keys.into_iter().map(KeyFingerprint::as_str).collect();
        self.values.extend(NAME.parse().ok().map(|name| (name, keys.join(" "))));
        self
    }
}
