//! Decides whether the inventory has its own ZooKeeper and etcd, or lists the site's as external.

use std::collections::BTreeSet;

use super::Options;
use super::site::{Site, SiteHost};
use facts::running::{Program, Server};
use model::HostName;
use model::diagnostic::Explanation;

/// More members would only slow etcd down.
const MOST_ETCD_MEMBERS: usize = 5;

#[derive(Default)]
pub(super) struct Ensembles<'a> {
    /// The hosts that get the role `etcd`.
    pub(super) etcd_hosts: BTreeSet<&'a HostName>,
    /// The `endpoints` of `[external.etcd]`.
    pub(super) external_etcd: BTreeSet<String>,
    /// The `servers` of `[external.zookeeper]`.
    pub(super) external_zookeeper: BTreeSet<String>,
}

impl<'a> Ensembles<'a> {
    /// # Errors
    /// Calico needs a new etcd, and every host already runs one.
    pub(super) fn of(site: &'a Site, options: Options<'_>) -> Result<Self, Explanation> {
        let Options { calico_only, replaces_agents, .. } = options;
        let needs_zookeeper = !calico_only || replaces_agents;
        let external_zookeeper =
            if needs_zookeeper { external_zookeeper(site, calico_only) } else { BTreeSet::new() };
        let mut ensembles = Self { external_zookeeper, ..Self::default() };
        let is_unknown = |host: &SiteHost| host.running.calico.is_some() && host.has_obstacle(Program::Etcd);
        if !site.hosts.iter().any(is_unknown) {
            // An etcd that could not be read is an error, unless only Calico is added.
            let is_unread = |host: &SiteHost| !calico_only && !host.running.unread_etcd.is_empty();
            let members = site.hosts.iter().filter(|host| host.runs(Program::Etcd));
            let members = members.filter(|host| serves_calico(site, host) || is_unread(host));
            ensembles.etcd_hosts = members.map(|host| &host.name).collect();
        }
        if ensembles.etcd_hosts.is_empty() {
            ensembles.external_etcd = external_etcd(site, calico_only);
            // Calico must not get a second, empty etcd because its own could not be read.
            if ensembles.external_etcd.is_empty() && !site.runs(Program::CalicoNode) {
                ensembles.etcd_hosts = new_members(site)?;
            }
        }
        Ok(ensembles)
    }
}

/// Whether the host's etcd has Calico's records, or is a member of one that has.
pub(super) fn serves_calico(site: &Site, host: &SiteHost) -> bool {
    let with_records = site.hosts.iter().map(|host| &host.running).filter(|running| running.calico.is_some());
    let mut members = with_records.flat_map(|running| &running.etcd_members);
    host.running.calico.is_some() || members.any(|member| host.is_at(member.address.as_str()))
}

/// A server that the host `from` uses, in a form that every host can use.
fn for_all(site: &Site, from: &SiteHost, Server { host, port }: &Server) -> String {
    match site.locate(from, host.as_str()) {
        Some(host) => format!("{}:{port}", host.address),
        None => format!("{host}:{port}"),
    }
}

/// The masters' servers, unless all of them are taken over.
fn external_zookeeper(site: &Site, calico_only: bool) -> BTreeSet<String> {
    let mut servers = Vec::new();
    for master in &site.hosts {
        servers.extend(master.running.zookeeper_servers().into_iter().map(|server| (master, server)));
    }
    let mut hosts = servers.iter().filter_map(|(master, server)| site.locate(master, server.host.as_str()));
    if !calico_only
        && !hosts.any(|host| host.has_obstacle(Program::ZooKeeper))
        && site.runs(Program::ZooKeeper)
    {
        return BTreeSet::new();
    }
    servers.iter().map(|(master, server)| for_all(site, master, server)).collect()
}

/// The endpoints that Calico and Docker use, or else those of the site's servers that await Calico.
fn external_etcd(site: &Site, calico_only: bool) -> BTreeSet<String> {
    let uses_tls = site.services(Program::CalicoNode).any(|node| node.value("$ETCD_SCHEME") == Some("https"));
    let mut endpoints = BTreeSet::new();
    for host in &site.hosts {
        let store = host.value(Program::Docker, "cluster-store").filter(|url| url.starts_with("etcd://"));
        let urls = host.value(Program::CalicoNode, "$ETCD_AUTHORITY").into_iter().chain(store);
        for server in urls.flat_map(|url| Server::list(url, 2379)) {
            let is_member = |host: &SiteHost| host.runs(Program::Etcd) || host.contains(Program::Etcd);
            // A proxy on the client's own host serves no other.
            let is_proxy = site
                .locate(host, server.host.as_str())
                .is_some_and(|it| it.name == host.name && !is_member(it));
            endpoints.extend((!is_proxy).then(|| match uses_tls {
                true => format!("https://{}:{}", server.host, server.port),
                false => format!("http://{}", for_all(site, host, &server)),
            }));
        }
    }
    if endpoints.is_empty() {
        let endpoint = |host: &SiteHost| {
            let (_, port) = host.running.etcd_endpoint()?;
            (!calico_only || serves_calico(site, host)).then(|| format!("http://{}:{port}", host.address))
        };
        endpoints.extend(site.hosts.iter().filter_map(endpoint));
    }
    endpoints
}

/// An odd number of the masters that run no etcd, or else one other such host.
fn new_members(site: &Site) -> Result<BTreeSet<&HostName>, Explanation> {
    let free = site.hosts.iter().filter(|host| !host.runs(Program::Etcd) && !host.contains(Program::Etcd));
    let masters =
        BTreeSet::from_iter(free.clone().filter(|it| it.runs(Program::MesosMaster)).map(|it| &it.name));
    if !masters.is_empty() {
        let count = masters.len() - (masters.len() + 1) % 2;
        return Ok(masters.into_iter().take(count.min(MOST_ETCD_MEMBERS)).collect());
    }
    let other = free.min_by_key(|host| (host.runs(Program::MesosAgent), &host.name)).ok_or_else(|| {
        Explanation::new(
            "no host is free for Calico's etcd: each already runs an etcd that Calico does not use",
            "Add an agent without etcd to the cluster. Or import without `--calico-only`, which shares that etcd as `[external.etcd]`.",
        )
    })?;
    Ok([&other.name].into())
}
