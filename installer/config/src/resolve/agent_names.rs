//! The names that agents announce. Mesos and Marathon know a host by that name, and Calico by its inventory name.

use super::{Cluster, ClusterHost};
use model::diagnostic::{Diagnostic, Diagnostics};

const ROLE: &str = "mesos-agent";
const VARIABLE: &str = "mesos_agent_hostname";

impl Cluster {
    /// Looks up a host that Mesos or Marathon lists. Its inventory name counts too, since an agent announces that one
    /// until a run has applied another.
    pub fn agent(&self, name: &str) -> Option<&ClusterHost> {
        self.host(self.agent_names.get(name).map_or(name, |host| host.as_str()))
    }
}

/// Gives the hosts their announced names, and rejects a name that stands for two hosts.
pub(super) fn assign(cluster: &mut Cluster, diagnostics: &mut Diagnostics) {
    // A former agent can still be registered, so other hosts get their names too, unless an agent has taken them.
    let mut order = Vec::from_iter(0..cluster.hosts.len());
    order.sort_by_cached_key(|index| !cluster.hosts[*index].runs(ROLE));
    for index in order {
        let host = &cluster.hosts[index];
        let Some(name) = other_name(host) else { continue };
        match cluster.agent(&name) {
            Some(other) => {
                diagnostics.extend(host.runs(ROLE).then(|| ambiguous(cluster, host, &name, other)))
            }
            None => {
                cluster.agent_names.insert(name.clone(), host.name.clone());
                cluster.hosts[index].agent_name = name;
            }
        }
    }
}

/// The name that the host announces, unless that is its inventory name.
fn other_name(host: &ClusterHost) -> Option<String> {
    let pattern = host.vars.get(VARIABLE)?.as_str()?;
    let name = pattern.replace("{host}", host.name.as_str()).replace("{address}", &host.address.to_string());
    (name != host.name.as_str()).then_some(name)
}

fn ambiguous(cluster: &Cluster, host: &ClusterHost, name: &str, other: &ClusterHost) -> Diagnostic {
    let variable = VARIABLE.parse().ok();
    let written = variable.as_ref().and_then(|variable| host.written(cluster, variable));
    let message = format!("`{name}` already stands for {}, so no other agent can announce it", other.name);
    Diagnostic::new(written.map_or(&host.place, |value| &value.place), message)
        .help(format!("set `{VARIABLE}` for each host, or use `{{host}}` or `{{address}}` in it"))
}
