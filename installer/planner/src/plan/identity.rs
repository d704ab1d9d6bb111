//! Plans the deletion of a service's stored identity. Some services, such as the Mesos agent, save part of their
//! configuration (their identity) at their first start. They fail to start if that configuration changes later, unless
//! the saved copy is deleted.

use super::files::removal;
use super::{Action, FileChange, Step};
use crate::takeover::{self, Difference};
use config::desired::{DesiredHost, ManagedUnit};
use facts::Facts;
use model::HostPath;

/// `keep-agent-id` writes this file, and `mesos-init-wrapper` would pass it in addition to the site's resources.
pub(super) const PINNED_RESOURCES: &str = "/run/mesos-agent-resources";

/// The steps that delete a service's stored identity: the configuration that a service such as the Mesos agent saves at
/// its first start. A step is added if the plan's file changes (`files`) alter that configuration.
///
/// Without the deletion, the service would find that its configuration differs from the saved one, and exit. Its role
/// file has the details.
pub(super) fn steps(desired: &DesiredHost, facts: &Facts, files: &[Step]) -> Vec<Step> {
    let mut steps = Vec::new();
    for unit in &desired.units {
        let Some(identity) = &unit.identity else { continue };
        // A service that is not installed yet has never run, so it has no saved state to delete.
        if facts.units.get(&unit.name).is_none_or(|now| now.load == "not-found") {
            continue;
        }
        let changed = changes(unit, desired, facts, files).join(", ");
        if !changed.is_empty() {
            let reason = format!(
                "the service would fail to start after a change to {changed}, so its saved identity is \
                 deleted and it starts as a new instance"
            );
            steps.push(Step::new(removal(&identity.kept_in, false), reason));
        }
    }
    steps
}

/// Returns the changed files and dropped settings that configure the service's identity. The identity is the
/// configuration that a service such as the Mesos agent saves at its first start. After a change to any of them,
/// the service must discard that state and start as a new instance.
pub(super) fn changes(
    unit: &ManagedUnit,
    desired: &DesiredHost,
    facts: &Facts,
    steps: &[Step],
) -> Vec<String> {
    let Some(identity) = &unit.identity else { return Vec::new() };
    let replaced = steps.iter().filter_map(|step| match &step.action {
        Action::WriteFile(file) if !file.keeps_value.unwrap_or(file.change != FileChange::Replace) => {
            Some(file.path.as_str())
        }
        _ => None,
    });
    let replaced = replaced.filter(|path| is_listed(path, &identity.replaced));
    let written = changed(steps, &identity.files).into_iter().chain(replaced).map(str::to_owned);
    let dropped = dropped(unit, desired, facts).into_iter().filter(|difference| {
        let is_identity =
            |path: String| is_listed(&path, &identity.files) || identity.files.contains(&(path + "/"));
        takeover::flag_file(difference).is_some_and(is_identity)
    });
    written.chain(dropped.map(|difference| difference.setting)).collect()
}

/// The settings that the site gave a running service, and for which the plan has no file.
fn dropped(unit: &ManagedUnit, desired: &DesiredHost, facts: &Facts) -> Vec<Difference> {
    // After an interrupted takeover, the service may still run with the site's settings.
    let is_sites = facts.receipt.as_ref().is_none_or(|receipt| {
        !receipt.roles.contains(&unit.role)
            || receipt.renewed_units.contains(&unit.name) && facts.pending.contains(&unit.name)
    });
    let mut dropped = if is_sites { takeover::differences(desired, facts) } else { Vec::new() };
    dropped.retain(|difference| difference.planned.is_none() && !is_implied(difference));
    dropped
}

/// Whether an agent gets the running value without a flag: from Mesos' defaults, or from `keep-agent-id`.
fn is_implied(difference: &Difference) -> bool {
    let value = difference.running.as_deref().unwrap_or_default();
    match difference.setting.as_str() {
        "default_role" => value == "*",
        "resources" => value.ends_with(PINNED_RESOURCES),
        "resources/cpus" | "resources/mem" | "resources/disk" => {
            value.parse::<u64>().is_ok_and(|amount| amount > 0)
        }
        "resources/ports" => value == "[31000-32000]",
        _ => false,
    }
}

/// Returns the paths that `steps` write or remove and that are listed in `files`. A change of only the owner or mode
/// does not count, nor does a value that moves to another file.
pub(super) fn changed<'s, 'f>(
    steps: &'s [Step],
    files: impl IntoIterator<Item = &'f String> + Clone,
) -> Vec<&'s str> {
    let paths = steps.iter().filter_map(|step| match &step.action {
        Action::WriteFile(file) if file.change == FileChange::Attributes => None,
        Action::WriteFile(file) if file.keeps_value == Some(true) => None,
        Action::RemoveFile(file) if file.set_aside => None,
        _ => step.file().map(HostPath::as_str),
    });
    paths.filter(|path| is_listed(path, files.clone())).collect()
}

/// Whether a path is among `files`, in which a trailing `/` matches a whole directory.
pub(super) fn is_listed<'s>(path: &str, files: impl IntoIterator<Item = &'s String>) -> bool {
    files.into_iter().any(|file| path == file || (file.ends_with('/') && path.starts_with(file.as_str())))
}
