//! Plans the units to enable, start, restart and wait for.

use super::cleanup::stop_with_cleanup;
use super::{
    Action, AwaitHealthy, Enable, PackageChange, Payload, PlanError, ReloadSystemd, Restart, Set, Start,
    Step, Stop, WriteFile,
};
use crate::ensemble::{self, Move};
use config::desired::{DesiredHost, FirstStart, MOUNTS_DROP_IN, ManagedUnit, Setting};
use config::tls;
use facts::{Facts, ImageDigests, SettingFacts, UnitFacts, problems};
use model::diagnostic::commas;
use model::{HostPath, UnitName};
use services::components;

/// The drop-ins that matter only when their unit starts, and so restart nothing.
const FOR_NEXT_START: [&str; 2] = [MOUNTS_DROP_IN, "calico-mesos-install-dependants.conf"];

/// The steps that stop the units which earlier runs installed but no role requires any more. These steps come first in
/// a plan, because a unit cannot be stopped properly once its unit file is removed.
pub(super) fn stops(desired: &DesiredHost, facts: &Facts) -> Vec<Step> {
    // Stop services before their dependencies.
    let left_behind = facts.receipt.iter().flat_map(|receipt| receipt.units.iter().rev());
    let mut steps = Vec::new();
    for unit in left_behind.filter(|unit| !desired.units.iter().any(|wanted| wanted.name == **unit)) {
        let member = desired.left.iter().find(|left| left.name == *unit);
        let Some(now) = facts.units.get(unit).filter(|now| now.may_run()) else {
            // The unit is already stopped, but may have been stopped by hand, without its cleanup script. So run that
            // script now. Skip quorum members: they stay recorded on the host after they stop, so every later run would
            // clean them up again.
            if member.is_some_and(|left| !left.quorum) {
                steps.extend(stop_with_cleanup(unit, desired, facts, "an earlier run started it"));
            }
            continue;
        };
        for (kind, reason) in ensemble::departure(member, now.is_running()) {
            let unit = unit.clone();
            let action = match (kind, member) {
                (Move::Start, _) => Action::Start(Start { unit, first: Payload::new(None) }),
                (Move::HandOver, _) => Action::Restart(Restart { steps_down: true, ..Restart::new(unit) }),
                (Move::AwaitHealthy, Some(member)) => {
                    Action::AwaitHealthy(AwaitHealthy { unit, managed: Payload::new(member.clone()) })
                }
                _ => match stop_with_cleanup(&unit, desired, facts, reason) {
                    Some(step) => {
                        steps.push(step);
                        continue;
                    }
                    None => Action::Stop(Stop::new(unit)),
                },
            };
            steps.push(Step::new(action, *reason));
        }
    }
    steps
}

/// The host's unhealthy units. A unit whose CA the run replaces also counts as unhealthy, because members that have
/// restarted with the new CA could not connect to it.
pub fn unhealthy(desired: &DesiredHost, facts: &Facts) -> Vec<UnitName> {
    let is_other = |path: &HostPath| {
        let there = facts.files.get(path).and_then(|now| now.content.as_deref());
        let wanted = desired.files.get(path).filter(|file| file.note.is_some());
        there.zip(wanted).is_some_and(|(there, file)| tls::is_other_authority(there, file.content.as_bytes()))
    };
    let is_sick = |(unit, problem): &(&ManagedUnit, Option<String>)| {
        problem.is_some() || unit.reads.iter().any(is_other)
    };
    let sick = problems(&desired.units, facts).into_iter().filter(is_sick);
    sick.map(|(unit, _)| unit.name.clone()).collect()
}

/// The steps that bring all units to their desired state, given the plan's changes to packages and files.
pub(super) fn steps(
    desired: &DesiredHost,
    facts: &Facts,
    packages: &[Step],
    files: &[Step],
) -> Result<Vec<Step>, PlanError> {
    let mut steps = Vec::new();
    steps.extend(reload(desired, facts, packages, files));
    for (unit, problem) in problems(&desired.units, facts) {
        steps.extend(of_unit(unit, desired, facts, packages, files, problem)?);
    }
    Ok(steps)
}

fn of_unit(
    unit: &ManagedUnit,
    desired: &DesiredHost,
    facts: &Facts,
    packages: &[Step],
    files: &[Step],
    problem: Option<String>,
) -> Result<Vec<Step>, PlanError> {
    let now = facts.units.get(&unit.name);
    if now.is_some_and(|now| now.load == "masked") {
        return Err(PlanError::Masked { unit: unit.name.clone() });
    }
    let mut steps = Vec::new();
    let mut step = |action: Action, reason: String| steps.push(Step::new(action, reason));
    let name = || unit.name.clone();
    let mut later = Vec::new();
    for setting in &unit.settings {
        let Setting { name, wanted, write, stored_by_unit, fingerprint, .. } = setting;
        let is_known = matches!(facts.settings.get(name), Some(SettingFacts::Value(_)));
        let before = facts.receipt.as_ref().and_then(|receipt| receipt.settings.get(name));
        if setting.is_unset() && !is_known && before.is_none() {
            continue;
        }
        let reason = match facts.settings.get(name) {
            Some(SettingFacts::Value(value)) if value == wanted => continue,
            Some(SettingFacts::Value(value)) if value.is_empty() => "it is not set".to_owned(),
            Some(SettingFacts::Value(value)) if value.split(' ').any(|word| word.ends_with('?')) => {
                format!("it is {}, where `?` marks an outdated entry", Set::shown(value, *fingerprint))
            }
            Some(SettingFacts::Value(value)) => format!("it is {}", Set::shown(value, *fingerprint)),
            Some(SettingFacts::Unreadable(_)) => {
                format!(
                    "the current value cannot be read yet: {}",
                    facts.why_unread(name).unwrap_or_default()
                )
            }
            None => "its current value is unknown".to_owned(),
        };
        let before = before.filter(|before| *before != wanted).cloned();
        let script = Payload::new(setting.script(write).as_str());
        let is_last = setting.last_value.as_ref() == Some(wanted);
        let after = if is_last { Some(unit.role.clone()) } else { setting.after.clone() };
        let (setting, to, write) = (name.clone(), wanted.clone(), script);
        let set = Action::Set(Set {
            unit: unit.name.clone(),
            setting,
            before,
            to,
            fingerprint: *fingerprint,
            deletes: super::routing::deletions(name, wanted, facts),
            write,
            after,
            is_last,
        });
        if *stored_by_unit && !is_known {
            later.push(Step::new(set, reason));
        } else {
            step(set, reason);
        }
    }
    if !now.is_some_and(UnitFacts::is_enabled) {
        step(Action::Enable(Enable { unit: name() }), state(now, |now| &now.enabled));
    }
    let first = first_start(unit, facts);
    // A unit that systemd is already starting by itself only needs a start step if it may have read old files.
    let up = now.filter(|now| (now.is_running() || now.is_starting()) && first.is_none());
    let started = match up {
        None => {
            let mut reason = state(now, |now| &now.active);
            if let Some(first) = first.filter(|first| !first.joins.is_empty()) {
                reason = format!("{reason}, and joins the ensemble on {}", commas(&first.joins));
            }
            let first = Payload::new(first.map(|first| first.script_on(facts.is_ours(&unit.name))));
            step(Action::Start(Start { unit: name(), first }), reason);
            true
        }
        Some(now) => {
            let mut reasons = changed_by_plan(unit, facts, packages, files);
            reasons.extend(gone(unit, desired, facts));
            reasons.extend(other_image(unit, facts));
            reasons.extend(unregistered(unit, facts));
            if reasons.is_empty() && facts.pending.contains(&unit.name) {
                reasons.push("an interrupted run did not complete the restart".to_owned());
            }
            let is_changed = !reasons.is_empty();
            if is_changed {
                let reason = reasons.join(", ");
                match now.is_running() {
                    true => step(Action::Restart(Restart::new(name())), with_outage(reason, unit)),
                    false => step(Action::Start(Start { unit: name(), first: Payload::new(None) }), reason),
                }
            }
            is_changed
        }
    };
    // If the last run was interrupted before it verified this host, wait for this quorum member to rejoin its cluster.
    // No other member may restart before that, and the state gathered from the host does not show whether it has
    // rejoined.
    let is_unconfirmed = facts.receipt.as_ref().is_some_and(|receipt| receipt.unconfirmed);
    let doubt = (is_unconfirmed && unit.quorum && unit.rejoined.is_some())
        .then(|| "the last run stopped before it verified this host".to_owned());
    let reason = if started { Some("after starting it".to_owned()) } else { problem.or(doubt) };
    if let Some(reason) = reason {
        // The `rejoined` script tests whether the unit has rejoined its cluster. Run it only after a restart, which
        // only a few hosts do at a time. New units start on all hosts at once, and the script's queries from all of
        // them would overload the service.
        let rejoined = up.and(unit.rejoined.clone());
        let wait =
            AwaitHealthy { unit: name(), managed: Payload::new(ManagedUnit { rejoined, ..unit.clone() }) };
        step(Action::AwaitHealthy(wait), reason);
    }
    steps.extend(later);
    Ok(steps)
}

/// Adds what clients notice to the reason for a restart.
fn with_outage(reason: String, unit: &ManagedUnit) -> String {
    let component = components::ALL.iter().find(|component| component.role() == unit.role.as_str());
    match component.and_then(|component| component.restart_outage()) {
        Some(outage) => format!("{reason}; {outage}"),
        None => reason,
    }
}

/// Returns the special start procedure that the unit needs if its host has yet to join the ensemble. Returns `None` if
/// the host is already a member. A host that did not report its membership is assumed to be a member as long as the
/// unit is installed.
fn first_start<'a>(unit: &'a ManagedUnit, facts: &Facts) -> Option<&'a FirstStart> {
    let first = unit.first_start.as_ref()?;
    let is_member = match facts.values.get(&first.fact) {
        Some(said) => ensemble::has_joined(said, first.anew),
        None => facts.units.get(&unit.name).is_some_and(|now| now.load != "not-found"),
    };
    (!is_member).then_some(first)
}

/// The reasons to restart the unit: one for each file or package that it uses and that the plan changes.
fn changed_by_plan(unit: &ManagedUnit, facts: &Facts, packages: &[Step], files: &[Step]) -> Vec<String> {
    let mut reasons = Vec::new();
    for step in packages {
        let Action::Packages(transaction) = &step.action else { continue };
        let concerned =
            transaction.changes.iter().map(PackageChange::name).filter(|name| unit.packages.contains(name));
        // A package can be replaced by a build with identical files. Do not restart the unit for that if its restart
        // kills tasks. Other units are restarted anyway, which proves that they can still start.
        let concerned =
            concerned.filter(|name| unit.ends_tasks.is_none() || !transaction.same_contents.contains(name));
        reasons.extend(concerned.map(|name| format!("package {name} changes")));
    }
    for step in files {
        match &step.action {
            Action::WriteFile(file) if reads(unit, &file.path) && outdates(file, facts) => {
                reasons.push(format!("{} changes", file.path))
            }
            Action::RemoveFile(file) if reads(unit, &file.path) || has_read(unit, facts, &file.path) => {
                reasons.push(format!("{} is removed", file.path));
            }
            _ => {}
        }
    }
    reasons
}

/// Whether this write requires a restart of the units that have read the file's current content.
fn outdates(write: &WriteFile, facts: &Facts) -> bool {
    let old = facts.files.get(&write.path).and_then(|now| now.content.as_deref());
    old.is_none_or(|old| write.file.get().outdates(old))
}

/// Returns a reason to restart the unit for each obsolete file that it has read and that has already been deleted. The
/// plan has no step to remove such a file, but the running unit may still be using its content.
fn gone(unit: &ManagedUnit, desired: &DesiredHost, facts: &Facts) -> Vec<String> {
    let written = facts.receipt.iter().flat_map(|receipt| receipt.files.keys());
    written
        .filter(|path| !desired.files.contains_key(*path) && !facts.files.contains_key(*path))
        .filter(|path| reads(unit, path) || has_read(unit, facts, path))
        .map(|path| format!("{path} no longer exists"))
        .collect()
}

/// The restart reason if the unit runs a different image from the desired one. Its next start replaces the image.
fn other_image(unit: &ManagedUnit, facts: &Facts) -> Option<String> {
    let image = unit.image.as_ref()?;
    let ImageDigests { current, wanted } = ImageDigests::of(image, facts)?;
    let name = image.name.split('@').next().unwrap_or_default();
    (current != wanted).then(|| format!("its image {name} changes from {current} to {wanted}"))
}

/// The restart reason of a Calico node whose record is missing. A node registers only when it starts.
fn unregistered(unit: &ManagedUnit, facts: &Facts) -> Option<String> {
    let is_missing =
        unit.name.as_str() == "calico.service" && facts.values.get("calico_node_registered")? == "no";
    is_missing.then(|| "its record is missing in etcd".to_owned())
}

/// The step that reloads systemd's unit files before units are changed, if needed.
fn reload(desired: &DesiredHost, facts: &Facts, packages: &[Step], files: &[Step]) -> Option<Step> {
    let unit_file = files.iter().filter_map(Step::file).find(|path| is_unit_file(path));
    let waiting = |unit: &&ManagedUnit| facts.units.get(&unit.name).is_some_and(|now| now.needs_reload);
    let reason = if let Some(path) = unit_file {
        format!("{path} changes")
    } else if packages.iter().any(|step| matches!(step.action, Action::Packages(_))) {
        "the changed packages may contain unit files".to_owned()
    } else {
        let unit = desired.units.iter().find(waiting)?;
        format!("systemd has not loaded the current unit file for {}", unit.name)
    };
    Some(Step::new(Action::ReloadSystemd(ReloadSystemd {}), reason))
}

pub(super) fn is_unit_file(path: &HostPath) -> bool {
    ["/etc/systemd/", "/usr/lib/systemd/", "/lib/systemd/"]
        .iter()
        .any(|directory| path.as_str().starts_with(directory))
}

/// Whether the unit depends on `path`: it reads the file, or the file defines the unit.
pub(super) fn reads(unit: &ManagedUnit, path: &HostPath) -> bool {
    unit.reads.contains(path) || defines(path, &unit.name)
}

/// Whether earlier runs recorded that the unit reads `path`. This is used for files that an earlier run wrote but that
/// the inventory no longer requires.
fn has_read(unit: &ManagedUnit, facts: &Facts, path: &HostPath) -> bool {
    let readers = facts.receipt.as_ref().and_then(|receipt| receipt.readers.get(path));
    readers.is_some_and(|readers| readers.contains(&unit.name))
}

fn defines(path: &HostPath, unit: &UnitName) -> bool {
    is_unit_file(path)
        && !FOR_NEXT_START.contains(&path.file_name())
        && path
            .as_str()
            .split('/')
            .any(|part| part == unit.as_str() || part.strip_suffix(".d") == Some(unit.as_str()))
}

/// Formats a systemd state of a unit as the reason for a step.
fn state(now: Option<&UnitFacts>, word: fn(&UnitFacts) -> &str) -> String {
    match now.filter(|now| now.load != "not-found").map(word) {
        None => "it is new".to_owned(),
        Some("") => "it is not known to systemd".to_owned(),
        Some(word) => format!("it is {word}"),
    }
}
