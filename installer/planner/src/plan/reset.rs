//! Plans the removal of everything that earlier runs installed on a host, as listed in the receipt that they left
//! there.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::cleanup::stop_with_cleanup;
use super::files::removal;
use super::units::is_unit_file;
use super::{
    Action, Forget, HostPlan, PackageChange, Packages, Payload, PurgeData, ReloadSystemd, RemoveBlock,
    RemoveFile, RestoreFile, Step, Stop, UnsetSystem,
};
use super::{hold, keys, site_units, system};
use camino::Utf8Path;
use config::desired::{DesiredHost, ManagedUnit, SystemSetting};
use config::receipt::{MOST, Receipt};
use facts::Facts;
use model::{HostPath, PackageName, UnitName};

/// Plans the removal of everything listed in a host's receipt. A host without a receipt is left unchanged.
///
/// The `data` directories are deleted as well, unless they have content that predates the tool.
///
/// Files are removed before packages, because rpm keeps copies of changed files when it removes a package. Some
/// programs read every file in a directory as an option, and would read those copies too.
pub fn reset(desired: &DesiredHost, facts: &Facts, data: &[HostPath]) -> HostPlan {
    let mut steps = Vec::new();
    if let Some(receipt) = &facts.receipt {
        let returning = site_units::steps(desired, receipt, facts);
        steps.extend(stops(desired, receipt, facts));
        release_addresses(&mut steps, &returning);
        let files = files(receipt, facts);
        let packages = packages(receipt, facts);
        let concerns_systemd = |step: &Step| match &step.action {
            Action::RemoveFile(RemoveFile { path, .. }) | Action::RestoreFile(RestoreFile { path, .. }) => {
                is_unit_file(path)
            }
            _ => false,
        };
        let reload = packages.is_some() || files.iter().any(concerns_systemd);
        let reloads = system::reloads(desired, facts, &files);
        steps.extend(files);
        steps.extend(of_system(desired.address, receipt, facts));
        steps.extend(reloads);
        steps.extend(packages);
        steps.extend(hold::removal(facts, "an earlier run set it"));
        steps.extend(keys::forget(receipt));
        if reload {
            steps.push(Step::new(Action::ReloadSystemd(ReloadSystemd {}), "units were removed"));
        }
        steps.extend(returning);
        let found = found_data(facts, data);
        let ours = data.iter().filter(|directory| !found.contains(directory));
        let mounts = facts.environment.mounts.values().flat_map(|points| points.keys());
        let mounts = Payload::<str>::new(mounts.map(|point| format!("{point}\n")).collect::<String>());
        steps.extend(ours.map(|directory| {
            let purge = PurgeData { directory: directory.clone(), mounts: mounts.clone() };
            Step::new(Action::PurgeData(purge), "service data is purged as well")
        }));
        steps.push(Step::new(Action::Forget(Forget {}), "everything else was removed"));
    }
    HostPlan::new(desired.host.clone(), steps)
}

/// The `data` directories that `reset` keeps, because their content may not come from services that the tool installed.
pub fn found_data<'a>(facts: &Facts, data: &'a [HostPath]) -> Vec<&'a HostPath> {
    let Some(receipt) = &facts.receipt else { return Vec::new() };
    let found = receipt.data.iter().filter(|(_, found)| **found).map(|(directory, _)| directory);
    let unknown =
        data.iter().filter(|directory| !receipt.data.contains_key(*directory) && facts.has_data(directory));
    let found: Vec<&HostPath> = found.chain(unknown).collect();
    let contains = |directory: &HostPath, other: &HostPath| {
        Utf8Path::new(other.as_str()).starts_with(directory.as_str())
    };
    data.iter().filter(|directory| found.iter().any(|found| contains(directory, found))).collect()
}

/// If Docker's restart is going to kill the containers on Calico networks, stops them before the driver, which can then
/// still release their addresses.
fn release_addresses(stops: &mut [Step], returning: &[Step]) {
    let mut started = returning.iter().filter_map(|step| step.action.kind().restarts());
    if !started.any(|unit| unit.as_str() == "docker.service") {
        return;
    }
    for step in stops {
        if let Action::Stop(stop) = &mut step.action
            && stop.unit.as_str() == "calico-libnetwork.service"
        {
            stop.first =
                "timeout 90 /usr/local/libexec/calico-mesos-install/stop-containers --force".to_owned();
        }
    }
}

/// The steps that stop the units that earlier runs installed, in reverse start order, and clean up after them.
fn stops(desired: &DesiredHost, receipt: &Receipt, facts: &Facts) -> Vec<Step> {
    let kept: Vec<&ManagedUnit> =
        desired.units.iter().filter(|unit| site_units::keeps_running(unit, receipt)).collect();
    let ours = receipt.units.iter().rev().filter(|unit| kept.iter().all(|kept| kept.name != **unit));
    let reason = "an earlier run started it";
    let stop = |unit: &UnitName| {
        let plain = facts
            .units
            .get(unit)?
            .may_run()
            .then(|| Step::new(Action::Stop(Stop::new(unit.clone())), reason));
        stop_with_cleanup(unit, desired, facts, reason).or(plain)
    };
    ours.filter_map(stop).collect()
}

/// The steps that remove the tool's files, and restore those that it replaced.
fn files(receipt: &Receipt, facts: &Facts) -> Vec<Step> {
    let is_edited = |path: &HostPath| {
        let now = facts.files.get(path).and_then(|now| now.digest);
        now.is_none_or(|now| receipt.files.get(path) != Some(&now))
    };
    let remove = |path: &HostPath| {
        let backup = is_edited(path);
        let reason = if backup {
            "an earlier run wrote this file, and it has been modified since"
        } else {
            "an earlier run wrote it"
        };
        Step::new(removal(path, backup), reason)
    };
    let restore = |path: &HostPath| {
        let file = RestoreFile { path: path.clone(), backup: is_edited(path) };
        Step::new(Action::RestoreFile(file), "an earlier run replaced it")
    };
    let is_created = |path: &&HostPath| receipt.wrote(path) && !receipt.replaced_files.contains(*path);
    facts
        .files
        .keys()
        .filter(is_created)
        .map(remove)
        .chain(receipt.replaced_files.iter().map(restore))
        .collect()
}

/// The steps that remove the tool's sections from shared files such as `/etc/hosts`, and revert the operating system
/// settings that it applied.
fn of_system(address: IpAddr, receipt: &Receipt, facts: &Facts) -> Vec<Step> {
    let step = |action: Action| Step::new(action, "an earlier run applied it");
    let block = |path: &HostPath| RemoveBlock { path: path.clone(), restarts: Payload::default() };
    let address = Payload::new(address);
    let unset = |setting: &SystemSetting| UnsetSystem {
        setting: setting.clone(),
        address: address.clone(),
        is_in_use: false,
    };
    let blocks = receipt.blocks.iter().filter(|path| facts.blocks.contains_key(*path));
    let settings = receipt.system.iter().rev().filter(|setting| facts.system.has(setting));
    blocks
        .map(|path| step(Action::RemoveBlock(block(path))))
        .chain(settings.map(|setting| step(Action::UnsetSystem(unset(setting)))))
        .collect()
}

/// The step that removes the packages installed by the tool, with their dependencies. Pre-existing packages stay even
/// if they were upgraded: the tool does not have their earlier version, and removing them would take the host further
/// from its original state.
fn packages(receipt: &Receipt, facts: &Facts) -> Option<Step> {
    let brought = |name: &&PackageName| !receipt.found.get(*name).copied().unwrap_or(false);
    // A pre-existing package stays installed, and its upgraded version may depend on packages that the tool installed.
    // In that case, remove each of the tool's packages only if nothing needs it.
    let any_stays = receipt.found.values().any(|found| *found);
    let ours = receipt.packages.keys().filter(brought).filter_map(|name| {
        let from = facts.packages.get(name)?.nevra.clone();
        Some(match any_stays {
            true => PackageChange::RemoveUnneeded { name: name.clone() },
            false => PackageChange::Remove { from },
        })
    });
    let requirements: BTreeSet<PackageName> =
        facts.requirements.split_whitespace().take(MOST).filter_map(|name| name.parse().ok()).collect();
    let requirements = requirements.into_iter().map(|name| PackageChange::RemoveUnneeded { name });
    let changes: Vec<PackageChange> = ours.chain(requirements).collect();
    let packages = Packages {
        changes,
        signed: false,
        held_by: None,
        restarts: Payload::default(),
        same_contents: Vec::new(),
    };
    let is_any = !packages.changes.is_empty();
    is_any.then(|| Step::new(Action::Packages(packages), "earlier runs installed them"))
}
