//! Reads etcd's members, and the records that Calico and Docker have there.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde::Deserialize;
use serde_json::json;

use super::mesos::{Peer, host_of};
use super::{Program, Reader, Running, Service};
use crate::{Answer, http_answer};
use policy::Stored;

/// Profiles refer to networks, so those come first.
pub(super) const ETCD: &[(&str, Reader)] = &[
    ("/version", read_version),
    ("/v2/members", read_members),
    ("/v2/keys/calico/v1/ipam/v4/pool?sorted=true", read_pools),
    ("/v2/keys/calico/bgp/v1/host?recursive=true", read_nodes),
    ("/v2/keys/calico/bgp/v1/global?recursive=true", read_global_routing),
    ("/v2/keys/docker/network/v1.0/network", read_networks),
    ("/v2/keys/calico/v1/policy/profile?recursive=true", read_profiles),
];

/// The maximum number of pools or members that are read.
const MOST: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Calico {
    /// The pools that tasks get addresses from.
    pub pools: Vec<Pool>,
    /// The pools that are only routed.
    pub disabled_pools: Vec<Pool>,
    /// Whether the site has BGP peers or its own AS numbers, or has turned the mesh off.
    pub has_own_routing: bool,
    /// The names of Calico's Docker networks, by ID.
    pub networks: BTreeMap<String, String>,
    pub policy: Stored,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pool {
    pub network: Ipv4Net,
    pub ipip: bool,
    pub nat_outgoing: bool,
}

impl fmt::Display for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ipip = if self.ipip { " ipip" } else { "" };
        write!(f, "{}{ipip}{}", self.network, if self.nat_outgoing { " nat-outgoing" } else { "" })
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Key {
    key: String,
    value: String,
    nodes: Vec<Key>,
}

impl Key {
    fn name(&self) -> &str {
        self.key.rsplit('/').next().unwrap_or_default()
    }

    fn child(&self, name: &str) -> &str {
        self.nodes.iter().find(|child| child.name() == name).map_or("", |child| &child.value)
    }
}

pub(super) fn endpoint(etcd: &Service) -> (Option<Ipv4Addr>, u16) {
    let urls = etcd.value("ETCD_LISTEN_CLIENT_URLS").unwrap_or_default();
    let url = urls.split(',').min_by_key(|url| url.starts_with("https")).unwrap_or_default();
    (host_of(url).parse().ok(), url.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or(2379))
}

/// A proxy is no member, and has no data.
pub(super) fn is_proxy(etcd: &Service) -> bool {
    etcd.value("ETCD_PROXY").is_some_and(|mode| mode != "off")
}

/// etcd also responds with 404 if its v2 API is disabled, but without this code.
pub(super) fn is_missing_key(answer: &Answer) -> bool {
    let text = answer.text().unwrap_or_default();
    matches!(http_answer(&text), Some((404, body)) if body.contains("\"errorCode\":100"))
}

fn children(body: &str) -> Option<Vec<Key>> {
    #[derive(Deserialize)]
    struct Response {
        #[serde(default)]
        node: Key,
    }
    crate::json_as(body).map(|response: Response| response.node.nodes)
}

/// Before 2.1, the response is plain text.
fn read_version(running: &mut Running, body: &str) -> Option<()> {
    let json = crate::json(body).unwrap_or_default();
    let version = json["etcdserver"].as_str().or_else(|| body.trim().strip_prefix("etcd "))?;
    if let Some(etcd) = running.services.get_mut(&Program::Etcd) {
        etcd.version = Some(format!("{version:.50}").parse().ok()?);
    }
    Some(())
}

fn read_members(running: &mut Running, body: &str) -> Option<()> {
    let list = crate::json(body)?;
    let members = list["members"].as_array()?.iter().take(MOST);
    running.etcd_members.extend(members.filter_map(|member| Peer::new(member["peerURLs"][0].as_str()?, "")));
    Some(())
}

/// The keys are those of `IPPool.to_json` in pycalico/datastore_datatypes.py.
fn read_pools(running: &mut Running, body: &str) -> Option<()> {
    for key in children(body)?.iter().take(MOST) {
        let pool = crate::json(&key.value)?;
        let calico = running.calico.get_or_insert_default();
        let is_disabled = pool["disabled"] == true || pool["ipam"] == false;
        let pools = if is_disabled { &mut calico.disabled_pools } else { &mut calico.pools };
        pools.push(Pool {
            network: pool["cidr"].as_str()?.parse().ok()?,
            ipip: pool["ipip"].is_string(),
            nat_outgoing: pool["masquerade"] == true,
        });
    }
    Some(())
}

fn read_nodes(running: &mut Running, body: &str) -> Option<()> {
    let nodes = children(body)?;
    running.peers.extend(nodes.iter().filter_map(|node| Peer::new(node.child("ip_addr_v4"), node.name())));
    nodes.iter().for_each(|node| note_own_routing(running, &node.nodes));
    Some(())
}

fn read_global_routing(running: &mut Running, body: &str) -> Option<()> {
    note_own_routing(running, &children(body)?);
    Some(())
}

fn note_own_routing(running: &mut Running, settings: &[Key]) {
    const DEFAULT_AS_NUMBER: &str = "64511";
    let is_own = |setting: &Key| match setting.name() {
        "as_num" => setting.value != DEFAULT_AS_NUMBER,
        "node_mesh" => crate::json(&setting.value).is_some_and(|mesh| mesh["enabled"] == false),
        "peer_v4" => !setting.nodes.is_empty(),
        _ => false,
    };
    if settings.iter().any(is_own) {
        running.calico.get_or_insert_default().has_own_routing = true;
    }
}

/// The keys are those of `network.MarshalJSON` in libnetwork.
fn read_networks(running: &mut Running, body: &str) -> Option<()> {
    for network in children(body)?.iter().filter_map(|key| crate::json(&key.value)) {
        if network["networkType"] == "calico" && network["inDelete"] != true {
            let (id, name) = (network["id"].as_str()?, network["name"].as_str()?);
            running.calico.get_or_insert_default().networks.insert(id.to_owned(), name.to_owned());
        }
    }
    Some(())
}

fn read_profiles(running: &mut Running, body: &str) -> Option<()> {
    let keys = children(body)?;
    if keys.is_empty() && running.calico.is_none() {
        return Some(());
    }
    let profiles = BTreeMap::from_iter(
        keys.iter().map(|key| (key.name(), json!({"rules": key.child("rules"), "tags": key.child("tags")}))),
    );
    let calico = running.calico.get_or_insert_default();
    let policy = json!({"policy": {"profiles": profiles, "networks": calico.networks, "unusable": {}}});
    calico.policy = Stored::parse(&policy.to_string()).ok()?;
    Some(())
}
