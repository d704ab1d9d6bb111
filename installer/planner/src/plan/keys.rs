//! Plans imports and removals of package keys.

use std::collections::BTreeSet;

use super::{Action, ImportKey, Payload, RemoveKey, Step};
use config::desired::DesiredHost;
use config::receipt::Receipt;
use facts::Facts;
use model::KeyFingerprint;

/// The steps that import missing package signing keys into rpm, and remove keys that the inventory no longer lists. If
/// the inventory has no `[packages] keys`, nothing is removed.
pub(super) fn steps(desired: &DesiredHost, facts: &Facts) -> Vec<Step> {
    let missing = desired.keys.iter().filter(|key| !facts.has_key(&key.fingerprint)).map(|key| {
        let (fingerprint, owner) = (key.fingerprint.clone(), key.owner.clone());
        let action = ImportKey { fingerprint, owner, text: Payload::new(&*key.text) };
        Step::new(Action::ImportKey(action), "missing from rpm's keyring")
    });
    let wanted = |known: &KeyFingerprint| desired.keys.iter().any(|key| key.fingerprint == *known);
    let replaced = facts.receipt.iter().flat_map(|receipt| &receipt.keys);
    let replaced = replaced.filter(|known| !wanted(known) && facts.has_key(known));
    missing.chain(replaced.map(|key| remove(key, "no longer in `[packages] keys`"))).collect()
}

/// The steps that remove all package keys that earlier runs imported.
pub(super) fn forget(receipt: &Receipt) -> impl Iterator<Item = Step> {
    receipt.keys.iter().map(|key| remove(key, "imported by an earlier run"))
}

fn remove(key: &KeyFingerprint, reason: &str) -> Step {
    Step::new(Action::RemoveKey(RemoveKey { fingerprint: key.clone() }), reason)
}

/// The package signing keys to record on the host as belonging to the tool: those that this run or an earlier one
/// imported, and that may still be in rpm's keyring.
pub(super) fn owned(desired: &DesiredHost, facts: &Facts) -> BTreeSet<KeyFingerprint> {
    let before = || facts.receipt.iter().flat_map(|receipt| &receipt.keys);
    let wanted = desired.keys.iter().map(|key| &key.fingerprint);
    let imported = wanted.filter(|key| before().any(|known| known == *key) || !facts.has_key(key));
    let left = before().filter(|known| desired.keys.is_empty() || facts.has_key(known));
    imported.chain(left).cloned().collect()
}
