//! The defaults that follow from other settings, and so cannot be written in a role file.

use std::sync::Arc;

use serde_json::Value as Json;

use super::{ClusterHost, HostVars};

/// The most agents that can each fetch the master's state every second. The limits are extrapolated from
/// `bench/events refresh`.
pub fn agents_at_one_second(has_state_copy: bool) -> usize {
    if has_state_copy { 200 } else { 16 }
}

/// The shortest refresh interval, in seconds, at which Mesos-DNS does not keep the leading master busy. The load is the
/// rate of requests times the size of the state, which grows with the number of agents.
pub fn shortest_dns_refresh(hosts: &[ClusterHost]) -> usize {
    let count = |role: &str| hosts.iter().filter(|host| host.has(role)).count();
    let limit = agents_at_one_second(count("state-copy") > 0);
    (count("mesos-dns") * count("mesos-agent")).div_ceil(limit.pow(2)).max(1)
}

pub(super) fn fill(hosts: &mut [ClusterHost]) {
    let refresh = shortest_dns_refresh(hosts);
    // Hosts that share their values keep sharing them.
    for alike in hosts.chunk_by_mut(|one, other| Arc::ptr_eq(&one.vars, &other.vars)) {
        let mut vars = HostVars::clone(&alike[0].vars);
        let is_1_3 = vars.get("marathon_lb_version").is_some_and(|version| version == "1.3");
        let image = format!("mesosphere/marathon-lb:v{}", if is_1_3 { "1.3.1" } else { "1.15.0" });
        for (name, value) in [("mesos_dns_refresh", Json::from(refresh)), ("marathon_lb_image", image.into())]
        {
            if let (None, Ok(name)) = (vars.get(name), name.parse()) {
                vars.insert(name, value);
            }
        }
        let vars = Arc::new(vars);
        alike.iter_mut().for_each(|host| host.vars = Arc::clone(&vars));
    }
}
