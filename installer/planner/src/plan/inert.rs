//! Detects plans that cannot affect any service. To verify that such a plan succeeded, it is enough to read back the
//! files that it wrote.

use super::units::{is_unit_file, reads};
use super::{Action, HostPlan};
use config::desired::{DesiredHost, ManagedUnit};
use model::HostPath;

impl HostPlan {
    /// If the plan does nothing except write files that no service reads, returns the paths of those files. Otherwise
    /// returns `None`.
    pub fn inert_files(&self, desired: &DesiredHost) -> Option<Vec<HostPath>> {
        let paths = self.steps.iter().map(|step| match &step.action {
            Action::WriteFile(file) if is_inert(&file.path, desired) => Some(file.path.clone()),
            _ => None,
        });
        paths.collect()
    }
}

/// Whether changing this file cannot affect any service.
///
/// A service may reread a file, such as a revocation list, without a restart. So a file is assumed to affect a service
/// if it belongs to the service's role, or if the service's configuration mentions it. Certificates and passwords are
/// never inert either, because health checks read them.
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
