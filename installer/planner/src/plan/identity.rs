//! Plans identity changes. Some services, such as the Mesos agent, store an identity and fail to start if their
//! configuration no longer matches it.

use super::files::removal;
use super::{Action, FileChange, Step};
use config::desired::{DesiredHost, Identity};
use facts::Facts;
use model::HostPath;

/// The steps that delete a service's stored identity if the file changes in `files` alter its configured identity.
///
/// Such a service compares its configuration with its stored state and exits if they differ; its role file has the
/// details.
pub(super) fn steps(desired: &DesiredHost, facts: &Facts, files: &[Step]) -> Vec<Step> {
    let mut steps = Vec::new();
    for unit in &desired.units {
        let Some(identity) = &unit.identity else { continue };
        // A service that never ran has no stored identity.
        if facts.units.get(&unit.name).is_none_or(|now| now.load == "not-found") {
            continue;
        }
        let changed = changes(files, identity).join(", ");
        if !changed.is_empty() {
            let reason = format!(
                "the service would fail to start after a change to {changed}, so it gets a new identity"
            );
            steps.push(Step::new(removal(&identity.kept_in, false), reason));
        }
    }
    steps
}

/// The changed paths that give a service a new identity.
pub(super) fn changes<'s>(steps: &'s [Step], identity: &Identity) -> Vec<&'s str> {
    let replaced = steps.iter().filter_map(|step| match &step.action {
        Action::WriteFile(file) if file.change == FileChange::Replace => Some(file.path.as_str()),
        _ => None,
    });
    let replaced = replaced.filter(|path| is_listed(path, &identity.replaced));
    changed(steps, &identity.files).into_iter().chain(replaced).collect()
}

/// The paths among `files` whose contents the steps change.
pub(super) fn changed<'s, 'f>(
    steps: &'s [Step],
    files: impl IntoIterator<Item = &'f String> + Clone,
) -> Vec<&'s str> {
    let paths = steps.iter().filter_map(|step| match &step.action {
        Action::WriteFile(file) if file.change == FileChange::Attributes => None,
        _ => step.file().map(HostPath::as_str),
    });
    paths.filter(|path| is_listed(path, files.clone())).collect()
}

/// Whether a path is among `files`, in which a trailing `/` matches a whole directory.
pub(super) fn is_listed<'s>(path: &str, files: impl IntoIterator<Item = &'s String>) -> bool {
    files.into_iter().any(|file| path == file || (file.ends_with('/') && path.starts_with(file.as_str())))
}
