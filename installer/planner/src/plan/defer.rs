//! Defers changes of files and packages until just before the restart that needs them.

use super::{Action, PackageChange, Step, identity, tasks};
use config::desired::{DesiredHost, Identity, ManagedUnit, Rolling, Tasks};
use model::{HostPath, UnitName};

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
pub(super) fn files(written: &mut [Step], desired: &DesiredHost, restarts: &[Step]) {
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
pub(super) fn packages(changes: &mut [Step], written: &mut [Step], desired: &DesiredHost, restarts: &[Step]) {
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
            flags(written, desired, first);
        }
    }
}

/// Defers changes to flag files, each of which holds one command-line option, until the unit `first` restarts. The
/// package upgrade is deferred to the same restart, and the old version may not know the new version's flags.
fn flags(written: &mut [Step], desired: &DesiredHost, first: &ManagedUnit) {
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
