//! Planning: a pure function from a host's desired state and observed state (its facts) to a list of steps, each with a
//! reason. Execution adds no steps; it only decides when each one runs, or that it is skipped.
//!
//! A dry run shows the same plan that `apply` executes. A second plan after the execution must be empty.

mod actions;
mod admission;
mod cleanup;
pub mod containers;
mod defer;
mod deletion;
mod diff;
mod drift;
mod error;
mod files;
mod firewall;
mod found;
mod guard;
mod hold;
mod identity;
mod inert;
mod interruption;
mod irreversible;
mod keys;
mod outages;
mod packages;
mod peers;
pub(crate) mod policy;
mod preview;
pub mod reboot;
mod reset;
mod revocation;
pub(crate) mod routing;
mod site_files;
mod site_roles;
mod site_units;
mod step;
mod system;
mod tasks;
mod units;
mod unknown;
mod update;

pub use actions::{
    Action, ActionKind, Arm, AwaitHealthy, Batch, CONFIRM_SCRIPT, Confirm, Disable, Drain, Enable,
    FileChange, Forget, Hold, ImportKey, Invocation, Kept, ManualStep, Noting, PackageChange, Packages,
    Payload, Publish, PurgeData, Reboot, Reload, ReloadSystemd, Remote, RemoveBlock, RemoveFile, RemoveKey,
    Restart, RestoreFile, RunCommand, ScriptRecord, Set, SetPolicy, SetSystem, Sign, Start, StartContainers,
    Stop, TestFirewall, Transfer, UnsetSystem, Upload, WriteBlock, WriteFile, cached_name,
};
pub use actions::{LoadData, MarkRestore, Reconcile, RoleData, SaveData, SendData, SetAside};
pub use admission::with_admission;
pub use deletion::{Deletion, DeletionKind};
pub use diff::unified_diff;
pub use drift::drift;
pub use error::PlanError;
pub use guard::with_guard;
pub use irreversible::{irreversible, not_restored};
pub use outages::with_outages;
pub use packages::{verify_packages, with_required};
pub use peers::with_peers;
pub use preview::preview;
pub use reset::{found_data, reset};
pub use revocation::{with_revocation, writes_revocation_list};
pub use site_units::ReturningAgent;
pub use step::{HostPlan, Step};
pub use tasks::{changes_agent, threat, with_drain, with_reset_drain};
pub use units::unhealthy;
pub use unknown::take_unknown;
pub use update::with_update;

pub(crate) use {
    interruption::Interruption, outages::outages, site_files::to_set_aside, step::stops,
    system::owned as owned_settings, tasks::restarts, tasks::stranded,
};

use config::desired::{DesiredHost, ManagedUnit};
use config::receipt::Receipt;
use facts::{Facts, MountState, SettingFacts, UnitFacts};
use model::{Digest, PackageName, UnitName};
use repository::PackageSet;

/// Plans one host.
///
/// `packages` is the host's package set; `None` if no package comes from the repository.
///
/// # Errors
/// The host cannot be brought to the desired state. Nothing was changed.
pub fn plan(
    desired: &DesiredHost,
    facts: &Facts,
    packages: Option<&PackageSet>,
) -> Result<HostPlan, PlanError> {
    check_supported(facts)?;
    site_roles::check(desired, facts)?;
    let desired = &system::applicable(desired, facts);
    let Changes { of_packages, files, units } = Changes::of(desired, facts, packages)?;

    let (mirror_definitions, files) = split(files, packages::defines_mirrors);
    let (files_in_the_way, files) = split(files, |step| site_files::frees_directory(step, desired));
    let (transaction, uploads) = split(of_packages, |step| matches!(step.action, Action::Packages(_)));
    let system_reloads = system::reloads(desired, facts, &files);
    let (system_settings_in_use, system_settings) =
        split(system::steps(desired, facts, &units), |step| step.action.follows_restarts());
    let (settings_after_roles, units) = split(units, |step| step.action.after_role().is_some());
    let (last_values, settings_after_roles) =
        split(settings_after_roles, |step| matches!(&step.action, Action::Set(set) if set.is_last));

    let stages = [
        firewall::steps(desired, facts),
        units::stops(desired, facts),
        keys::steps(desired, facts),
        mirror_definitions,
        uploads,
        files_in_the_way,
        transaction,
        Vec::from_iter(hold::step(desired, facts, packages)),
        files,
        system_reloads,
        system_settings,
        units,
        system_settings_in_use,
        Vec::from_iter(policy::step(desired, facts)),
        settings_after_roles,
        last_values,
    ];
    let steps = stages.into_iter().flatten().collect();
    Ok(HostPlan { unhealthy: units::unhealthy(desired, facts), ..HostPlan::new(desired.host.clone(), steps) })
}

/// The steps that depend on each other: packages and files decide the restarts, which defer some of them in turn.
struct Changes {
    of_packages: Vec<Step>,
    files: Vec<Step>,
    units: Vec<Step>,
}

impl Changes {
    fn of(desired: &DesiredHost, facts: &Facts, packages: Option<&PackageSet>) -> Result<Self, PlanError> {
        let mut of_packages = packages::steps(desired, facts, packages)?;
        let mut written = site_files::steps(desired, facts);
        written.extend(files::steps(desired, facts)?);
        // Some services, such as the Mesos agent, save their configuration and fail to start once it changes. Delete
        // that saved state before writing the changed files. In the opposite order, an interrupted run could leave a
        // service that cannot start.
        let mut files = identity::steps(desired, facts, &written);
        files.extend(written);
        let units = units::steps(desired, facts, &of_packages, &files)?;
        defer::files(&mut files, desired, &units);
        defer::packages(&mut of_packages, &mut files, desired, &units);
        Ok(Self { of_packages, files, units })
    }
}

/// Returns the steps that satisfy `is_first`, and the others. Both keep their order.
fn split(steps: Vec<Step>, is_first: impl Fn(&Step) -> bool) -> (Vec<Step>, Vec<Step>) {
    steps.into_iter().partition(is_first)
}

/// The receipt as it will be after the plan is executed. Writing the receipt is not a plan step, since it does not
/// change the host's services.
pub fn receipt(
    desired: &DesiredHost,
    facts: &Facts,
    packages: Option<&PackageSet>,
    cluster: &str,
) -> Receipt {
    let desired = &system::applicable(desired, facts);
    let mut receipt = Receipt::new(cluster, desired.host.clone());
    receipt.machine = Some(Digest::of(&facts.machine_id));
    receipt.blocks = desired.blocks.keys().cloned().collect();
    receipt.system = system::owned(desired, facts);
    receipt.keys = keys::owned(desired, facts);
    if let Some(policy) = &desired.policy {
        receipt.policy_groups = policy.applied(facts.earlier_groups(), facts.stored_policy().ok());
    }
    receipt.roles = desired.roles.clone();
    receipt.files = desired.files.iter().map(|(path, file)| (path.clone(), file.digest())).collect();
    // If this host has left an ensemble, keep the member's unit in the host's receipt, since the other members may
    // still list it.
    let before = |unit: &&ManagedUnit| unit.quorum && facts.is_ours(&unit.name);
    let units = desired.units.iter().chain(desired.left.iter().filter(before));
    receipt.units = units.map(|unit| unit.name.clone()).collect();
    found::note(&mut receipt, desired, facts);
    for unit in &desired.units {
        // Do not record a setting in the receipt if its service can revert it at any time (`recurs`). A rollback does
        // not apply such settings, so recording them would make the receipt differ after a rollback.
        for setting in unit.settings.iter().filter(|setting| !setting.recurs && !setting.is_unset()) {
            receipt.settings.insert(setting.name.clone(), setting.wanted.clone());
        }
        for path in &unit.reads {
            receipt.readers.entry(path.clone()).or_default().push(unit.name.clone());
        }
    }
    let confirmed = facts.receipt.iter().filter(|before| !before.unconfirmed);
    let earlier = confirmed.flat_map(|before| before.settings.clone());
    receipt.settings.extend(earlier.filter(|(name, _)| desired.kept_settings.contains(name)));
    receipt.data = facts.receipt.as_ref().map(|before| before.data.clone()).unwrap_or_default();
    receipt.secrets = facts.receipt.as_ref().map(|before| before.secrets.clone()).unwrap_or_default();
    receipt.mounts = facts.receipt.as_ref().map(|before| before.mounts.clone()).unwrap_or_default();
    for directory in &desired.data {
        receipt.data.entry(directory.clone()).or_insert_with(|| facts.has_data(directory));
        receipt
            .mounts
            .insert(directory.clone(), facts.mounts(directory, MountState::Disk).cloned().collect());
    }
    receipt.mounts.retain(|_, points| !points.is_empty());
    // Packages that no role requires any more stay installed until `reset`.
    let no_longer = |name: &&PackageName| desired.packages.iter().all(|wanted| wanted.name != **name);
    if let Some(before) = &facts.receipt {
        for name in before.packages.keys().filter(no_longer) {
            let Some(installed) = facts.packages.get(name) else { continue };
            receipt.packages.insert(name.clone(), installed.nevra.clone());
            receipt.found.extend(before.found.get(name).map(|found| (name.clone(), *found)));
        }
    }
    for package in &desired.packages {
        let built = packages.filter(|_| !package.provided).and_then(|set| set.find(&package.name));
        let nevra = built.map(|built| &built.nevra);
        let installed = facts.packages.get(&package.name).map(|installed| &installed.nevra);
        if let Some(nevra) = nevra.or(installed) {
            receipt.packages.insert(package.name.clone(), nevra.clone());
        }
        let before = facts.receipt.as_ref().and_then(|before| before.found.get(&package.name));
        receipt.found.insert(package.name.clone(), before.copied().unwrap_or(installed.is_some()));
    }
    receipt
}

/// Returns a copy of the host's observed state (`facts`), adjusted to reflect that the run has succeeded.
///
/// Files that are no longer desired and no longer exist are dropped from the host's receipt. They need no further
/// action, because the run restarted every unit that had read them. Settings that a service can revert at any time
/// (`recurs`) are treated as applied.
pub fn after_execution(desired: &DesiredHost, facts: &Facts) -> Facts {
    let mut facts = facts.clone();
    if let Some(receipt) = &mut facts.receipt {
        receipt.unconfirmed = false;
        // The run has cleaned up the stopped units, so drop them from the receipt.
        let is_wanted = |name: &UnitName| desired.units.iter().any(|unit| unit.name == *name);
        receipt.units.retain(|name| is_wanted(name) || facts.units.get(name).is_some_and(UnitFacts::may_run));
        let there = &facts.files;
        receipt.files.retain(|path, _| desired.files.contains_key(path) || there.contains_key(path));
    }
    for setting in desired.units.iter().flat_map(|unit| &unit.settings).filter(|setting| setting.recurs) {
        if let Some(SettingFacts::Value(value)) = facts.settings.get_mut(&setting.name) {
            value.clone_from(&setting.wanted);
        }
    }
    facts
}

/// Checks that the tool supports the host.
fn check_supported(facts: &Facts) -> Result<(), PlanError> {
    if facts.init != "systemd" {
        return Err(PlanError::NotSystemd { init: facts.init.clone() });
    }
    if facts.manager.is_none() || !facts.rpm {
        return Err(PlanError::NoPackageManager { os: facts.os_name.clone() });
    }
    match &facts.fault {
        Some(fault) => Err(PlanError::BrokenDatabase { fault: fault.clone() }),
        None => Ok(()),
    }
}

/// Rejects a host that was installed for another cluster or under another name.
///
/// # Errors
/// The receipt belongs to another cluster or host.
pub fn check_ownership(desired: &DesiredHost, facts: &Facts, cluster: &str) -> Result<(), PlanError> {
    match &facts.receipt {
        Some(receipt) if receipt.cluster != cluster || receipt.host != desired.host => {
            Err(PlanError::ForeignHost { cluster: receipt.cluster.clone(), host: receipt.host.clone() })
        }
        _ => Ok(()),
    }
}
