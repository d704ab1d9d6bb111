//! Plans the site's files to set aside, because they compete with the tool's.

use std::collections::BTreeMap;

use super::{Action, Payload, RemoveFile, Step};
use crate::takeover::competitors;
use config::desired::DesiredHost;
use facts::Facts;
use model::{Digest, HostPath};

/// The files to set aside. The decision of an earlier run holds for as long as the content is the same: that run may
/// have been interrupted, or a package may have brought the file back.
pub(crate) fn to_set_aside(desired: &DesiredHost, facts: &Facts) -> BTreeMap<HostPath, Digest> {
    let digest = |path: &HostPath| facts.files.get(path)?.digest;
    let mut files = facts.receipt.as_ref().map(|receipt| receipt.set_aside.clone()).unwrap_or_default();
    let is_written = |path: &HostPath| {
        desired.files.contains_key(path)
            || facts.receipt.iter().any(|receipt| receipt.files.contains_key(path))
    };
    files.retain(|path, earlier| digest(path) == Some(*earlier) && !is_written(path));
    for file in competitors(desired, facts) {
        if !file.is_overridden && file.lost.is_empty() {
            files.extend(digest(file.path).map(|digest| (file.path.clone(), digest)));
        }
    }
    files
}

pub(super) fn steps(desired: &DesiredHost, facts: &Facts) -> Vec<Step> {
    let step = |path: HostPath| {
        let file =
            RemoveFile { path, backup: true, set_aside: true, held_by: None, restarts: Payload::default() };
        Step::new(Action::RemoveFile(file), "it competes with the tool's files; `reset` restores it")
    };
    to_set_aside(desired, facts).into_keys().map(step).collect()
}

/// Whether the step frees a path at which a package may have a directory, such as `/etc/mesos-slave/resources`.
pub(super) fn frees_directory(step: &Step, desired: &DesiredHost) -> bool {
    matches!(&step.action, Action::RemoveFile(file)
        if file.set_aside && desired.flag_folders.iter().any(|directory| directory.path == file.path))
}
