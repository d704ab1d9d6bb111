//! Protects against changes that could lock the operator out: the host rolls them back unless a new connection confirms
//! them.

use std::time::Duration;

use super::{Action, Arm, Confirm, HostPlan, Kept, Payload, Step};
use config::desired::{DesiredHost, SystemSetting};
use model::UnitName;
use model::diagnostic::few;

/// Path prefixes of the files that connections to the host depend on.
const CONNECTIVITY_PATHS: [&str; 17] = [
    "/etc/firewalld/",
    "/etc/hosts.allow",
    "/etc/hosts.deny",
    "/etc/iptables",
    "/etc/netplan/",
    "/etc/network/",
    "/etc/NetworkManager/",
    "/etc/nftables",
    "/etc/pam.d/",
    "/etc/security/",
    "/etc/ssh/",
    "/etc/sudoers",
    "/etc/sysconfig/iptables",
    "/etc/sysconfig/network",
    "/etc/sysconfig/nftables",
    "/etc/sysctl",
    "/etc/systemd/network/",
];

/// Wraps changes that could lock the operator out in an automatic rollback. The host rolls them back unless a new
/// connection confirms them before the timeout `within` expires. The rollback also covers the restarts of units that
/// read the changed files.
#[must_use]
pub fn with_guard(plan: HostPlan, within: Duration, desired: &DesiredHost) -> HostPlan {
    let mut kept: Vec<Kept> = plan.steps.iter().filter_map(|step| replaced(&step.action)).collect();
    let is_guarded =
        |step: &Step| replaced(&step.action).is_some() || matches!(step.action, Action::Reload(_));
    let (first, last) = (plan.steps.iter().position(is_guarded), plan.steps.iter().rposition(is_guarded));
    let (Some(first), Some(mut last), false) = (first, last, kept.is_empty() || within.is_zero()) else {
        return plan;
    };
    let HostPlan { host, steps, unhealthy } = plan;
    kept.sort();
    kept.dedup();
    let names = few(&kept);
    // Select the units whose restart the automatic rollback should cover: those that read a protected file, and that
    // nothing waits for. All other units must keep their place in the restart order across hosts.
    let units = desired.units.iter().filter(|unit| {
        let reads = |kept: &Kept| matches!(kept, Kept::File(path) if unit.reads.contains(path));
        unit.needs.is_empty() && !unit.quorum && unit.tasks.is_none() && kept.iter().any(reads)
    });
    let units: Vec<UnitName> = units.map(|unit| unit.name.clone()).collect();
    let is_theirs = |step: &Step| step.action.starts_unit().is_some_and(|unit| units.contains(unit));
    let (theirs, mut steps): (Vec<Step>, Vec<Step>) = steps.into_iter().partition(is_theirs);
    if !theirs.is_empty() {
        // Insert the steps of the covered units just before the other units start. Everything earlier in the plan,
        // including the waits for leaving ensemble members, must still run first.
        let is_first = |step: &Step| step.action.precedes_units();
        let at = steps.iter().rposition(is_first).map_or(0, |last| last + 1);
        last = at + theirs.len() - 1;
        steps.splice(at..at, theirs);
    }
    let reloaded = kept.iter().filter_map(|kept| match kept {
        Kept::File(path) => desired.files.get(path)?.only_with.clone(),
        _ => None,
    });
    let reloaded: Vec<UnitName> = reloaded.collect();
    kept.extend(units.into_iter().chain(reloaded).map(Kept::Unit));
    kept.sort();
    kept.dedup();
    let arm = Action::Arm(Arm { seconds: within.as_secs().max(1), kept: Payload::new(kept) });
    steps.insert(
        last + 1,
        Step::new(Action::Confirm(Confirm {}), "without confirmation, the host rolls the changes back"),
    );
    steps.insert(first, Step::new(arm, format!("changes to {names} could make the host unreachable")));
    HostPlan { unhealthy, ..HostPlan::new(host, steps) }
}

/// If the action changes something that connections to the host depend on, such as the firewall or the SSH
/// configuration, returns the state to save for a rollback.
fn replaced(action: &Action) -> Option<Kept> {
    let path = match action {
        Action::WriteFile(file) => &file.path,
        Action::RemoveFile(file) => &file.path,
        Action::RestoreFile(file) => &file.path,
        Action::SetSystem(set) => return of_system(&set.setting),
        // This step closes a port only after the host's services have restarted and no longer use it. It therefore
        // needs no automatic rollback.
        Action::UnsetSystem(unset) if unset.follows_restarts() => return None,
        Action::UnsetSystem(unset) => return of_system(&unset.setting),
        Action::WriteBlock(block) => &block.path,
        Action::RemoveBlock(block) => &block.path,
        Action::ImportKey(_)
        | Action::RemoveKey(_)
        | Action::Upload(_)
        | Action::Publish(_)
        | Action::Packages(_)
        | Action::TestFirewall(_)
        | Action::Hold(_)
        | Action::PurgeData(_)
        | Action::SaveData(_)
        | Action::SendData(_)
        | Action::SetAside(_)
        | Action::LoadData(_)
        | Action::Reconcile(_)
        | Action::MarkRestore(_)
        | Action::Forget(_)
        | Action::Arm(_)
        | Action::Confirm(_)
        | Action::Reload(_)
        | Action::ReloadSystemd(_)
        | Action::Set(_)
        | Action::SetPolicy(_)
        | Action::Enable(_)
        | Action::Disable(_)
        | Action::Drain(_)
        | Action::RunCommand(_)
        | Action::Reboot(_)
        | Action::Start(_)
        | Action::Restart(_)
        | Action::Stop(_)
        | Action::StartContainers(_)
        | Action::AwaitHealthy(_) => return None,
    };
    CONNECTIVITY_PATHS.iter().any(|place| path.as_str().starts_with(place)).then(|| Kept::File(path.clone()))
}

fn of_system(setting: &SystemSetting) -> Option<Kept> {
    match setting {
        SystemSetting::Access { .. } | SystemSetting::Open { .. } => Some(Kept::Firewall),
        SystemSetting::Sysctl { key, .. } => Some(Kept::Sysctl(key.clone())),
        SystemSetting::Module { .. } | SystemSetting::Label { .. } | SystemSetting::Permissive => None,
    }
}
