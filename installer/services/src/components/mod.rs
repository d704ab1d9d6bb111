//! Logic for individual components, with one file per component. It covers `verify` checks that a role file's rules
//! cannot express, and procedures such as drains, whose steps depend on the responses of services.

mod marathon_lb;
mod mesos_agent;

use std::sync::Arc;

use apps::drain::Disruption;
use apps::{Procedure, ServiceOnHost};
use config::resolve::{Cluster, ClusterHost};
use config::roles::service_of;
use facts::Question;
use facts::finding::{Finding, NamedCheck};
use facts::proof::Proof;
use model::RoleName;

/// A component, such as the Mesos agent, that needs custom code in addition to its role file.
pub trait Component: Sync {
    /// The name of the role that installs this component, such as `mesos-agent`.
    fn role(&self) -> &'static str;

    /// The names and descriptions of the `verify` checks that this component implements.
    fn proofs(&self) -> &'static [NamedCheck] {
        &[]
    }

    /// Returns the queries that this component's `verify` checks need from a host.
    fn questions(&self, _cluster: &Cluster, _host: &ClusterHost) -> Vec<Question> {
        Vec::new()
    }

    /// Evaluates the responses to the component's queries, and returns the results of its checks.
    fn prove(&self, _proof: &Proof<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// What clients notice while the service restarts, for the plan.
    fn restart_outage(&self) -> Option<&'static str> {
        None
    }

    /// Returns the procedure that moves the service's tasks to other hosts.
    fn move_tasks(&self, _on: &ServiceOnHost<'_>, _disruption: Disruption) -> Option<Arc<dyn Procedure>> {
        None
    }

    /// Returns the procedure that moves all of the service's tasks to other hosts and leaves the service stopped, so
    /// that it gets no new tasks before a reboot.
    fn vacate(&self, _on: &ServiceOnHost<'_>) -> Option<Arc<dyn Procedure>> {
        None
    }
}

/// All components that have custom code.
pub const ALL: &[&dyn Component] = &[&marathon_lb::MarathonLb, &mesos_agent::MesosAgent];

/// The component of a role's service.
pub fn of_role(role: &RoleName) -> Option<&'static dyn Component> {
    ALL.iter().copied().find(|component| component.role() == service_of(role))
}

/// The components whose role is present in the cluster.
pub fn of(cluster: &Cluster) -> impl Iterator<Item = &'static dyn Component> {
    ALL.iter().copied().filter(|component| cluster.has(component.role()))
}

/// Returns the display name of a role's service if that service is etcd, ZooKeeper or Mesos, and `None` otherwise.
///
/// The tool assumes limits on how the members of an ensemble can change. These three services are known to have those
/// limits. Other ensembles may be less restricted.
pub fn with_known_limits(role: &RoleName) -> Option<&'static str> {
    let known = [("etcd", "etcd"), ("zookeeper", "ZooKeeper"), ("mesos-master", "Mesos")];
    known.into_iter().find(|(name, _)| *name == role.as_str()).map(|(_, service)| service)
}
