//! Planning: a pure function from a host's desired state and observed state (its facts) to a list of steps, each with a
//! reason. Execution adds no steps; it only decides when each one runs, or that it is skipped.
//!
//! A dry run shows the same plan that `apply` executes. A second plan after the execution must be empty.

mod actions;
mod admission;
mod cleanup;
mod deletion;
mod diff;
mod drift;
mod error;
mod files;
mod found;
mod guard;
mod hold;
mod identity;
mod inert;
mod interruption;
mod irreversible;
mod keys;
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
    FileChange, Forget, Hold, ImportKey, Invocation, Kept, ManualStep, PackageChange, Packages, Payload,
    Publish, PurgeData, Reboot, Reload, ReloadSystemd, Remote, RemoveBlock, RemoveFile, RemoveKey, Restart,
    RestoreFile, RunCommand, ScriptRecord, Set, SetPolicy, SetSystem, Sign, Start, Stop, Transfer,
    UnsetSystem, Upload, WriteBlock, WriteFile, cached_name,
};
pub use actions::{LoadData, MarkRestore, Reconcile, RoleData, SaveData, SendData, SetAside};
pub use admission::with_admission;
pub use deletion::{Deletion, DeletionKind};
pub use diff::unified_diff;
pub use drift::drift;
pub use error::PlanError;
pub use guard::with_guard;
pub use irreversible::{irreversible, not_restored};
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
    interruption::Interruption, site_files::to_set_aside, step::stops, system::owned as owned_settings,
    tasks::restarts,
};

use config::desired::{DesiredHost, Identity, ManagedUnit, Rolling, Tasks};
use config::receipt::Receipt;
use facts::{Facts, MountState, SettingFacts, UnitFacts};
use model::{Digest, HostPath, PackageName, UnitName};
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
    let mut changes = packages::steps(desired, facts, packages)?;
    let mut written = site_files::steps(desired, facts);
    written.extend(files::steps(desired, facts)?);
    // Some services, such as the Mesos agent, save their configuration and fail to start once it changes. Delete that
    // saved state before writing the changed files. In the opposite order, an interrupted run could leave a service
    // that cannot start.
    written.splice(0..0, identity::steps(desired, facts, &written));
    let mut restarts = units::steps(desired, facts, &changes, &written)?;
    defer_files(&mut written, desired, &restarts);
    defer_packages(&mut changes, &mut written, desired, &restarts);
    let mut steps = units::stops(desired, facts);
    steps.extend(keys::steps(desired, facts));
    steps.extend(written.extract_if(.., |step| packages::defines_mirrors(step)));
    steps.extend(changes.extract_if(.., |step| !matches!(step.action, Action::Packages(_))));
    steps.extend(written.extract_if(.., |step| site_files::frees_directory(step, desired)));
    steps.extend(changes);
    steps.extend(hold::step(desired, facts, packages));
    let reloads = system::reloads(desired, facts, &written);
    steps.extend(written);
    steps.extend(reloads);
    let mut settings = system::steps(desired, facts, &restarts);
    steps.extend(settings.extract_if(.., |step| !step.action.follows_restarts()));
    steps.extend(restarts.extract_if(.., |step| step.action.after_role().is_none()));
    steps.extend(settings);
    steps.extend(policy::step(desired, facts));
    restarts.sort_by_key(|step| matches!(&step.action, Action::Set(set) if set.is_last));
    steps.extend(restarts);
    Ok(HostPlan { unhealthy: units::unhealthy(desired, facts), ..HostPlan::new(desired.host.clone(), steps) })
}

/// The files that the steps write or remove. Each comes with the step's `held_by` field, which the caller can set to
/// defer the change until that unit restarts. Files that keep a running value are left out: the site's files that gave
/// it are replaced at once.
fn deferrable_files(steps: &mut [Step]) -> impl Iterator<Item = (&HostPath, &mut Option<UnitName>)> {
    steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::WriteFile(file) if file.keeps_value != Some(true) => Some((&file.path, &mut file.held_by)),
        Action::RemoveFile(file) if !file.set_aside => Some((&file.path, &mut file.held_by)),
        _ => None,
    })
}

/// Defers two kinds of file changes until just before the unit that reads the file restarts: changes to ensemble member
/// lists, and changes that make a service lose its tasks. In the second case, the tasks must be moved to other hosts
/// first.
fn defer_files(written: &mut [Step], desired: &DesiredHost, restarts: &[Step]) {
    let is_restarted = |unit: &&ManagedUnit| restarts.iter().any(|step| tasks::restarts(step, &unit.name));
    for (path, held_by) in deferrable_files(written) {
        let waits = desired.files.get(path).is_some_and(|file| file.waits_for_restart);
        let holds = |unit: &&ManagedUnit| {
            let is_identity = |identity: &Identity| {
                identity.kept_in == *path
                    || identity::is_listed(path.as_str(), identity.files.iter().chain(&identity.replaced))
            };
            let ends_tasks = |tasks: &Tasks| identity::is_listed(path.as_str(), &tasks.ended_by);
            waits && unit.reads.contains(path)
                || unit.identity.as_ref().is_some_and(is_identity)
                || unit.tasks.as_ref().is_some_and(ends_tasks)
        };
        if let Some(unit) = desired.units.iter().filter(is_restarted).find(holds) {
            *held_by = Some(unit.name.clone());
        }
    }
}

/// Defers package upgrades until just before a service that runs tasks restarts. Restarts are rolling, so a host may
/// wait a long time for its turn. If it were upgraded earlier, the old running service would launch new tasks with the
/// new version's programs.
fn defer_packages(changes: &mut [Step], written: &mut [Step], desired: &DesiredHost, restarts: &[Step]) {
    let restarted = restarts.iter().filter_map(|step| match &step.action {
        Action::Restart(restart) => desired.units.iter().find(|unit| unit.name == restart.unit),
        _ => None,
    });
    let restarted: Vec<&ManagedUnit> = restarted.collect();
    // Do not defer the package upgrade if the plan also starts a service, which would then start in its old version.
    let is_together = restarted.iter().all(|unit| unit.rolling == Rolling::AgentsAtOnce)
        && !restarts.iter().any(|step| matches!(step.action, Action::Start(_)));
    let first =
        restarted.first().filter(|_| is_together && restarted.iter().any(|unit| unit.tasks.is_some()));
    let Some(first) = first else { return };
    for step in changes {
        if let Action::Packages(packages) = &mut step.action
            // Do not defer a transaction that installs new packages: managed files may need the directories and users
            // that those packages create.
            && packages.changes.iter().all(PackageChange::is_of_installed)
        {
            packages.held_by = Some(first.name.clone());
            defer_flags(written, desired, first);
        }
    }
}

/// Defers changes to flag files, each of which holds one command-line option, until the unit `first` restarts. The
/// package upgrade is deferred to the same restart, and the old version may not know the new version's flags.
fn defer_flags(written: &mut [Step], desired: &DesiredHost, first: &ManagedUnit) {
    let is_flag =
        |path: &HostPath| desired.flag_folders.iter().any(|directory| directory.contains(path.as_str()));
    for (path, held_by) in deferrable_files(written) {
        // Leave a flag file alone if it is already deferred. That applies to flags that the Mesos agent cannot change
        // without registering anew, which wait for the agent's own restart.
        if is_flag(path) && held_by.is_none() {
            *held_by = Some(first.name.clone());
        }
    }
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
