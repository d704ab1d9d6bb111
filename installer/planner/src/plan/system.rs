//! Plans the settings of the operating system to apply and to revert.

use camino::Utf8Path;

use super::{Action, Payload, Reload, SetSystem, Step, UnsetSystem, restarts};
use config::desired::{DesiredHost, MODULES_FILE, ManagedUnit, Opening, SystemSetting};
use facts::{Effect, Facts};
use model::HostPath;

/// Returns the desired state without the files that this host does not need. Some files are needed only on hosts where
/// a certain unit runs. If that unit is stopped but its file already exists, the file is kept, because the unit needs
/// it at its next start.
pub(super) fn applicable(desired: &DesiredHost, facts: &Facts) -> DesiredHost {
    let mut desired = desired.clone();
    desired.files.retain(|path, file| {
        let loads_modules = path.as_str() != MODULES_FILE || !facts.system.container;
        let is_used = |unit| facts.is_running(unit) || facts.files.contains_key(path);
        loads_modules && file.only_with.as_ref().is_none_or(is_used)
    });
    desired
}

/// The units of the operating system that must be reloaded because of a changed file.
pub(super) fn reloads(desired: &DesiredHost, facts: &Facts, files: &[Step]) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for (path, file) in &desired.files {
        let Some(unit) = file.only_with.as_ref().filter(|unit| facts.is_running(unit)) else { continue };
        let written = files.iter().any(|step| step.file() == Some(path));
        let reason = match (written, facts.pending.contains(unit)) {
            (true, _) => format!("{path} changes"),
            (false, true) => "an interrupted run did not complete the reload".to_owned(),
            (false, false) => continue,
        };
        let action = Action::Reload(Reload { unit: unit.clone() });
        if !steps.iter().any(|step| step.action == action) {
            steps.push(Step::new(action, reason));
        }
    }
    steps
}

/// The steps that apply missing operating system settings, such as sysctls and firewall rules. Also reverts the
/// settings that earlier runs applied but that are no longer required. `of_units` are the plan's steps for systemd
/// units.
pub(super) fn steps(desired: &DesiredHost, facts: &Facts, of_units: &[Step]) -> Vec<Step> {
    let possible = desired.system.iter().filter(|setting| !labels_missing_path(setting, desired, facts));
    let set = possible.filter_map(|setting| match facts.system.effect(setting) {
        Effect::Missing(reason) => {
            let (setting, address) = (setting.clone(), Payload::new(desired.address));
            Some(Step::new(Action::SetSystem(SetSystem { setting, address }), reason))
        }
        Effect::InEffect | Effect::NotHere => None,
    });
    let unset = left_behind(desired, facts).map(|setting| {
        let action = Action::UnsetSystem(UnsetSystem {
            setting: setting.clone(),
            address: Payload::new(desired.address),
            is_in_use: is_in_use(setting, desired, facts, of_units),
        });
        Step::new(action, "no role of this host requires this setting any more")
    });
    set.chain(unset).collect()
}

/// Whether `setting` opens a firewall port that a service keeps using until the plan restarts that service. This is
/// assumed if the run removes the port number from one of the service's configuration files.
fn is_in_use(setting: &SystemSetting, desired: &DesiredHost, facts: &Facts, of_units: &[Step]) -> bool {
    let SystemSetting::Open { what: Opening::Port { ports, .. }, .. } = setting else { return false };
    let Some(port) = ports.only().map(|port| port.to_string()) else { return false };
    let names_port =
        |text: &[u8]| text.split(|byte| !byte.is_ascii_digit()).any(|number| number == port.as_bytes());
    let loses_port = |path: &HostPath| {
        let old = facts.files.get(path).and_then(|now| now.content.as_deref());
        let new = desired.files.get(path).map(|file| file.content.as_bytes());
        old.is_some_and(names_port) && !new.is_some_and(names_port)
    };
    let is_restarted = |unit: &&ManagedUnit| of_units.iter().any(|step| restarts(step, &unit.name));
    desired.units.iter().filter(is_restarted).flat_map(|unit| &unit.reads).any(loses_port)
}

/// Whether `setting` is an SELinux label for a path that will not exist. That is the case if the path is missing now,
/// and neither a file that the tool writes nor a newly installed package could create it.
fn labels_missing_path(setting: &SystemSetting, desired: &DesiredHost, facts: &Facts) -> bool {
    let SystemSetting::Label { path, .. } = setting else { return false };
    let is_below = |file: &HostPath| Utf8Path::new(file.as_str()).starts_with(path.as_str());
    !facts.system.labels.contains_key(path)
        && !desired.files.keys().any(is_below)
        && desired.packages.iter().all(|wanted| wanted.optional || facts.packages.contains_key(&wanted.name))
}

/// The operating system settings to revert. Of the settings that earlier runs applied, these are the ones that the
/// inventory no longer requires. A setting is skipped if no part of it is still in effect.
fn left_behind<'a>(desired: &'a DesiredHost, facts: &'a Facts) -> impl Iterator<Item = &'a SystemSetting> {
    let ours = facts.receipt.iter().flat_map(|receipt| &receipt.system);
    let is_left = |setting: &&SystemSetting| {
        setting.is_taken_back() && !is_wanted(desired, setting) && facts.system.has(setting)
    };
    // Revert the settings in reverse order, because the firewalld ipset must exist as long as firewall rules refer to
    // it.
    ours.rev().filter(is_left)
}

fn is_wanted(desired: &DesiredHost, setting: &SystemSetting) -> bool {
    desired.system.iter().any(|wanted| has_same_subject(wanted, setting))
}

/// Whether two settings configure the same thing, possibly with different values.
fn has_same_subject(one: &SystemSetting, other: &SystemSetting) -> bool {
    match (one, other) {
        (SystemSetting::Label { path, .. }, SystemSetting::Label { path: other, .. }) => path == other,
        (SystemSetting::Access { .. }, SystemSetting::Access { .. }) => true,
        _ => one == other,
    }
}

/// The operating system settings to record on the host as applied by the tool, so that they can be reverted later.
/// Settings that predate the tool are not recorded. A setting that is no longer required stays recorded as long as it
/// cannot be reverted, for example while firewalld is stopped.
pub(crate) fn owned(desired: &DesiredHost, facts: &Facts) -> Vec<SystemSetting> {
    let before = || facts.receipt.iter().flat_map(|receipt| &receipt.system);
    let known = |setting: &SystemSetting| before().any(|known| has_same_subject(known, setting));
    let missing = |setting: &SystemSetting| matches!(facts.system.effect(setting), Effect::Missing(_));
    let wanted = desired.system.iter().filter(|setting| setting.is_taken_back());
    let left = before()
        .filter(|setting| !is_wanted(desired, setting) && facts.system.effect(setting) == Effect::NotHere);
    wanted
        .filter(|setting| setting.is_named_ours() || known(setting) || missing(setting))
        .chain(left)
        .map(SystemSetting::for_receipt)
        .collect()
}
