//! Records what a host had before the tool's first run, so that `reset` can restore it.

use super::{files, identity, to_set_aside};
use config::desired::DesiredHost;
use config::receipt::Receipt;
use facts::Facts;

/// Adds the site's own files and units to `receipt`, which already lists the desired ones.
pub(super) fn note(receipt: &mut Receipt, desired: &DesiredHost, facts: &Facts) {
    note_files(receipt, facts);
    receipt.set_aside = facts.receipt.as_ref().map(|before| before.set_aside.clone()).unwrap_or_default();
    receipt.set_aside.extend(to_set_aside(desired, facts));
    receipt.replaced_files.extend(receipt.set_aside.keys().cloned());
    note_units(receipt, facts);
    note_renewed(receipt, desired, facts);
}

fn note_files(receipt: &mut Receipt, facts: &Facts) {
    let before = facts.receipt.as_ref();
    receipt.replaced_files = before.map(|before| before.replaced_files.clone()).unwrap_or_default();
    for (path, digest) in
        receipt.files.iter().filter(|(path, _)| before.is_none_or(|before| !before.wrote(path)))
    {
        let Some(now) = facts.files.get(path) else { continue };
        let list =
            if now.digest == Some(*digest) { &mut receipt.found_files } else { &mut receipt.replaced_files };
        list.insert(path.clone());
    }
}

fn note_units(receipt: &mut Receipt, facts: &Facts) {
    for unit in &receipt.units {
        let (was_running, was_enabled) = match (&facts.receipt, facts.units.get(unit)) {
            (Some(before), _) if facts.is_ours(unit) => {
                (before.found_units.contains(unit), before.was_enabled(unit))
            }
            (_, Some(now)) => (now.is_running(), now.is_enabled()),
            (_, None) => continue,
        };
        if was_running {
            receipt.found_units.insert(unit.clone());
        }
        if was_enabled != was_running {
            receipt.found_enabled.insert(unit.clone(), was_enabled);
        }
    }
}

fn note_renewed(receipt: &mut Receipt, desired: &DesiredHost, facts: &Facts) {
    for unit in desired
        .units
        .iter()
        .filter(|unit| unit.identity.is_some() && receipt.found_units.contains(&unit.name))
    {
        let was_renewed = facts.receipt.iter().any(|before| before.renewed_units.contains(&unit.name));
        let files = files::steps(desired, facts).unwrap_or_default();
        if was_renewed || !identity::changes(unit, desired, facts, &files).is_empty() {
            receipt.renewed_units.insert(unit.name.clone());
        }
    }
}
