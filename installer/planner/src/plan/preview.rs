//! Previews the steps of a run's later plans. Members may have to join an ensemble one at a time, each with its own
//! plan, but the operator approves the whole change before the first plan is executed.

use super::Set;
use super::units::reads;
use config::desired::{DesiredHost, Setting};

/// Describes how a host's desired state changes from one plan (`now`) to the `next`. A run that changes ensemble
/// members may need several successive plans. Each difference is worded like a plan step.
pub fn preview(now: &DesiredHost, next: &DesiredHost) -> Vec<String> {
    let changed = || {
        next.files
            .iter()
            .filter(|(path, file)| now.files.get(*path).map(|file| file.digest()) != Some(file.digest()))
    };
    let verb = |path| if now.files.contains_key(path) { "replace" } else { "create" };
    let mut steps: Vec<String> = changed().map(|(path, _)| format!("{} {path}", verb(path))).collect();
    for unit in &next.units {
        let before = now.units.iter().find(|before| before.name == unit.name);
        for Setting { name, wanted, fingerprint, .. } in &unit.settings {
            let set = before.iter().flat_map(|before| &before.settings).find(|set| set.name == *name);
            let is_set = set.map_or(wanted.is_empty(), |set| set.wanted == *wanted);
            steps.extend((!is_set).then(|| format!("set {name} to {}", Set::shown(wanted, *fingerprint))));
        }
        if before.is_none() {
            steps.extend(["enable", "start"].map(|verb| format!("{verb} {}", unit.name)));
        } else if changed().any(|(path, _)| reads(unit, path)) {
            steps.push(format!("restart {}", unit.name));
        }
    }
    steps
}
