//! Refuses a new Mesos registry that would reject the running agents (`ReadmitSlave` in src/master/master.hpp of 0.28.2).

use crate::ensemble::Refusal;
use config::resolve::{Cluster, ClusterHost};
use model::RoleName;

/// The reason why the members of `role` must not discard their data, if they are masters with `registry_strict`.
pub(crate) fn refuse_new_registry(cluster: &Cluster, role: &RoleName) -> Option<Refusal> {
    let is_strict = |host: &&ClusterHost| {
        let flag = host.vars.get("mesos_master_flags").and_then(|flags| flags["registry_strict"].as_str());
        matches!(flag, Some("true" | "1"))
    };
    let master =
        cluster.with_role("mesos-master").find(is_strict).filter(|_| role.as_str() == "mesos-master")?;
    Some(Refusal {
        host: master.name.clone(),
        seen: "the masters start a new registry, so `registry_strict` would shut down all agents and their tasks".to_owned(),
        remedy: "Remove `registry_strict` from `mesos_master_flags` for this run.".to_owned(),
    })
}
