//! Adds replicas with volumes one at a time.
//!
//! Constraints consider only the launched tasks of the current definition, and no reservation (ResourceMatcher.scala of
//! Marathon 1.1.5). Volumes that are created together, or during a restart, can therefore share an agent for good.

use crate::AppDefinition;
use crate::view::App;

/// The instance count to request first, if requesting all instances at once could break a constraint.
pub(super) fn first_count(wanted: &AppDefinition, current: &App, restarts: bool) -> Option<u64> {
    let is_constrained = wanted.has_volume() && wanted.json()["constraints"][0].is_array();
    let next = current.instances.saturating_add(u64::from(!restarts && can_add(current)));
    // Each existing volume gets its task back at once.
    let first = next.max(current.tasks.len() as u64).max(1);
    (is_constrained && first < wanted.instances()).then_some(first)
}

/// Whether the constraints consider all replicas. They need not be healthy, which may take a quorum.
pub(super) fn can_add(app: &App) -> bool {
    // A cancelled deployment stops its readiness checks for good (ReadinessBehavior.scala).
    let is_ready = app.readiness_checks.is_empty() || !app.is_deploying();
    is_ready && app.tasks_running >= app.instances && app.outdated_tasks().next().is_none()
}
