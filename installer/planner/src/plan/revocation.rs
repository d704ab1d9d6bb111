//! Plans when a new certificate revocation list takes effect.

use super::{Action, HostPlan, Payload};
use config::resolve::Cluster;
use config::tls::Revocation;
use facts::Facts;

/// Defers writing the certificate revocation list to the end of the run, if the list revokes the old certificate of a
/// host that stays in the cluster. Such a host's services use the old certificate until they restart. Revoking it
/// earlier would cut off the agents, which then could not take over each other's tasks.
#[must_use]
pub fn with_revocation(mut plan: HostPlan, cluster: &Cluster, facts: &Facts) -> HostPlan {
    let Some(list) = &cluster.revoked else { return plan };
    for step in &mut plan.steps {
        if let Action::WriteFile(write) = &mut step.action
            && write.file.get().content.trim() == list.pem.trim()
            && let Some(there) = facts.files.get(&write.path).and_then(|now| now.content.as_deref())
            && Revocation::since(there, cluster).is_some_and(|change| !change.replaced.is_empty())
        {
            write.is_last = true;
            // This write happens after all restarts, so it must not mark the units as needing a restart again.
            write.restarts = Payload::new([]);
            step.reason += "; the revocation list is written last, once the hosts use their new certificates";
        }
    }
    plan
}

/// Whether the plan sends the cluster's certificate revocation list to its host.
pub fn writes_revocation_list(plan: &HostPlan, cluster: &Cluster) -> bool {
    let Some(list) = &cluster.revoked else { return false };
    plan.steps.iter().any(|step| {
        matches!(&step.action, Action::WriteFile(write) if write.file.get().content.trim() == list.pem.trim())
    })
}
