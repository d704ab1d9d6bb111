//! Detects plans that cannot affect any service. To verify that such a plan succeeded, it is enough to read back the
//! files that it wrote.

use super::units::{is_unit_file, reads};
use super::{Action, HostPlan};
use config::desired::{DesiredHost, ManagedUnit};
use model::HostPath;

impl HostPlan {
    /// The paths of the plan's files, if it does nothing but write files that no unit reads.
    pub fn inert_files(&self, desired: &DesiredHost) -> Option<Vec<HostPath>> {
        let paths = self.steps.iter().map(|step| match &step.action {
            Action::WriteFile(file) if is_inert(&file.path, desired) => Some(file.path.clone()),
            _ => None,
        });
        paths.collect()
    }
}

/// Whether changing this file cannot affect any service. A service may reread a file, such as a revocation list,
/// without a restart. So this is false for all files of a service's role, and for files that its configuration
/// mentions. It is also false for certificates and passwords, because health checks read them.
fn is_inert(path: &HostPath, desired: &DesiredHost) -> bool {
    let Some(file) = desired.files.get(path) else { return false };
    let may_read = |unit: &ManagedUnit| {
        let mut configuration = unit.reads.iter().filter_map(|read| desired.files.get(read));
        reads(unit, path)
            || file.roles.contains(&unit.role)
            || configuration.any(|read| read.content.contains(path.as_str()))
    };
    !file.secret && file.note.is_none() && !is_unit_file(path) && !desired.units.iter().any(may_read)
}
