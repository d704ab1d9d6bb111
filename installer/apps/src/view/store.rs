//! Reads the state that Calico and Docker store in etcd, one whole directory at a time. Sources:
//! `pycalico/datastore.py` of libcalico, and `MarshalJSON` in network.go of libnetwork.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde::Deserialize;
use serde_json::{Value, json};

use config::desired::{DesiredHost, HealthCheck, Probe};
use config::resolve::{Cluster, ClusterHost};
use facts::Question;
use facts::finding::{Finding, Level, NamedCheck};
use facts::proof::Proof;
use model::diagnostic::{beginning, few};
use policy::Stored;

const HOSTS: &str = "/calico/v1/host";
const PROFILES: &str = "/calico/v1/policy/profile";
const TIERS: &str = "/calico/v1/policy/tier";
const DOCKER: &str = "/docker/network/v1.0/network";

/// An address that Calico routes to a container.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    pub(crate) address: Ipv4Addr,
    /// The name of the container's host.
    pub(crate) host: String,
    /// Whether net-modules has created it, rather than Docker.
    pub(crate) is_of_mesos: bool,
}

/// Builds the query that reads the Calico endpoints of all hosts from etcd. Returns `None` if `host` is not one of the
/// hosts that run this query.
pub(crate) fn endpoints_question(
    cluster: &Cluster,
    host: &ClusterHost,
    desired: &DesiredHost,
) -> Option<Question> {
    question(cluster, host, desired, HOSTS)
}

/// Extracts the Calico endpoints of all hosts from the responses in `proof`. Returns `None` if no host could read them
/// from etcd.
pub(crate) fn endpoints(proof: &Proof<'_>) -> Option<Vec<Endpoint>> {
    values(proof, HOSTS).map(endpoints_among)
}

/// Extracts the Calico endpoints from etcd's response for the directory `/calico/v1/host`. Empty if that directory does
/// not exist.
pub(crate) fn endpoints_in(answer: &str) -> Vec<Endpoint> {
    values_in(answer, HOSTS).map(endpoints_among).unwrap_or_default()
}

fn endpoints_among(values: Vec<(String, String)>) -> Vec<Endpoint> {
    #[derive(Deserialize)]
    struct Networks {
        ipv4_nets: Vec<String>,
    }
    let mut endpoints = Vec::new();
    for (key, value) in values {
        let parts: Vec<&str> = key.split('/').collect();
        let [host, "workload", orchestrator, _, "endpoint", _] = parts[..] else { continue };
        let networks = facts::json_as::<Networks>(&value).into_iter().flat_map(|it| it.ipv4_nets);
        let addresses = networks.filter_map(|network| network.parse::<Ipv4Net>().ok());
        let is_of_mesos = orchestrator == "mesos";
        endpoints.extend(addresses.map(|it| Endpoint {
            address: it.addr(),
            host: host.to_owned(),
            is_of_mesos,
        }));
    }
    endpoints
}

/// The queries that read the network policy from etcd. They work even if the run includes no agent.
pub fn policy_questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    [PROFILES, DOCKER]
        .into_iter()
        .filter_map(|directory| question(cluster, host, desired, directory))
        .collect()
}

/// Extracts the network policy that is stored in etcd from the responses in `proof`. Returns `None` if no host could
/// read it, or if Calico has not stored a policy yet.
pub fn policy(proof: &Proof<'_>) -> Option<Stored> {
    let mut profiles = json!({});
    for (key, value) in values(proof, PROFILES)? {
        if let Some((name, part @ ("rules" | "tags"))) = key.split_once('/') {
            profiles[name][part] = value.into();
        }
    }
    let network = |(_, value): (String, String)| {
        let network: Value = facts::json(&value).filter(|network| network["networkType"] == "calico")?;
        Some((network["id"].as_str()?.to_owned(), network["name"].as_str()?.to_owned()))
    };
    let networks: BTreeMap<String, String> =
        values(proof, DOCKER).into_iter().flatten().filter_map(network).collect();
    Stored::parse(
        &json!({"policy": {"profiles": profiles, "networks": networks, "unusable": {}}}).to_string(),
    )
    .ok()
}

pub const TIERS_CHECK: NamedCheck = NamedCheck {
    name: "policy-tiers",
    about: "no Calico tier overrides the rules of netgroups and networks",
};

/// The query for [`tiers`].
pub fn tiers_question(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Option<Question> {
    question(cluster, host, desired, TIERS)
}

/// Fails if a tier has policies. Felix applies them before any profile (`_build_to_or_from_chain` in fiptgenerator.py).
pub fn tiers(proof: &Proof<'_>) -> Option<Finding> {
    let values = values(proof, TIERS)?;
    let policies = values.iter().filter_map(|(key, _)| key.split_once("/policy/"));
    let policies = few(policies.map(|(tier, policy)| format!("`{policy}` in the tier `{tier}`")));
    let seen =
        beginning(format!("policies that the tool cannot evaluate override the groups' rules: {policies}"));
    let help =
        format!("Express them as rules in the inventory, run `apply`, and then delete {TIERS} in etcd.");
    (!policies.is_empty())
        .then(|| Finding::new(TIERS_CHECK.name, None, Level::Failed, seen).with_remedy(help))
}

/// Builds the query that reads all keys below an etcd directory. Returns `None` if `host` should not run it.
///
/// Normally, every host with an etcd member runs the query. If etcd is external to the cluster, only the first Calico
/// node runs it, through the local relay that forwards to etcd.
fn question(
    cluster: &Cluster,
    host: &ClusterHost,
    desired: &DesiredHost,
    directory: &str,
) -> Option<Question> {
    let is_first_node =
        || cluster.with_role("calico-node").next().is_some_and(|first| first.name == host.name);
    let (address, port) = if host.has("etcd") {
        (host.interface(), host.port("etcd_client_port")?)
    } else if cluster.ensemble("etcd")?.external && is_first_node() {
        (Ipv4Addr::LOCALHOST.into(), host.port("etcd_relay_port")?)
    } else {
        return None;
    };
    // Use a quorum read, so that a partitioned member cannot respond with stale data.
    let path = format!("/v2/keys{directory}?recursive=true&quorum=true");
    let probe = Probe::Http { path, contains: None };
    Some(Question::of_health(&desired.secured(HealthCheck { address, port, probe })))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Node {
    key: String,
    value: Option<String>,
    nodes: Vec<Node>,
}

/// Returns the values below an etcd directory, each with its key relative to that directory. They come from the first
/// host in `proof` that could read the directory.
fn values(proof: &Proof<'_>, directory: &str) -> Option<Vec<(String, String)>> {
    proof.hosts.iter().find_map(|asked| {
        let answer = asked.answer(&question(proof.cluster, asked.host, asked.desired, directory)?);
        values_in(&answer.body().ok()?, directory)
    })
}

fn values_in(answer: &str, directory: &str) -> Option<Vec<(String, String)>> {
    #[derive(Deserialize)]
    struct Tree {
        node: Node,
    }
    let mut open = vec![facts::json_as::<Tree>(answer)?.node];
    let mut values = Vec::new();
    while let Some(Node { key, value, nodes }) = open.pop() {
        let path = key.strip_prefix(directory).map(|path| path.trim_start_matches('/').to_owned());
        values.extend(path.zip(value));
        open.extend(nodes);
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::SITE;
    use crate::view::tests::http;
    use facts::proof::Asked;

    #[test]
    fn a_tier_fails_once_it_has_a_policy() {
        let (cluster, desired) = &*SITE;
        let host = cluster.with_role("etcd").next().unwrap();
        let desired = desired.iter().find(|desired| desired.host == host.name).unwrap();
        let finding = |key: &str| {
            let tree = json!({"node": {"nodes": [{"key": format!("{TIERS}/site/{key}"), "value": "{}"}]}});
            let answers = [(tiers_question(cluster, host, desired).unwrap(), http(&tree))];
            let asked =
                Asked { host, desired, packages: &BTreeMap::new(), answers: answers.into_iter().collect() };
            tiers(&Proof { cluster, hosts: vec![asked] })
        };
        assert!(finding("metadata").is_none());
        let found = finding("policy/open").unwrap();
        assert!(found.fails() && found.seen.ends_with("`open` in the tier `site`"), "{found:?}");
    }
}
