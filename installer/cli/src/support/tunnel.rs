//! The SSH tunnels for web interfaces that this machine cannot reach.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use config::inventory::JumpHost;
use config::resolve::{Cluster, ClusterHost};

/// Only a connection can show this, since NAT and other firewalls may be on the way. Behind a jump host, the cluster's
/// addresses may mean something else on this machine, so they are not tried.
pub(crate) fn is_reachable(host: &ClusterHost, port: u16) -> bool {
    host.ssh.jump.as_ref().is_none_or(Vec::is_empty)
        && TcpStream::connect_timeout(&SocketAddr::new(host.address, port), Duration::from_secs(2)).is_ok()
}

/// Formats the commands that forward each unreachable web interface from the first of `hosts` that has it.
pub(crate) fn show_tunnels<'a>(
    cluster: &'a Cluster,
    hosts: impl Iterator<Item = &'a ClusterHost>,
    is_reachable: impl Fn(&ClusterHost, u16) -> bool,
) -> String {
    let (mut seen, mut closed) = (BTreeSet::new(), BTreeMap::new());
    for host in hosts {
        let web = cluster.ports_of(host).filter_map(|(ports, _, it)| it.web.as_ref().zip(ports.only()));
        for (_, port) in web.filter(|(name, port)| seen.insert(*name) && !is_reachable(host, *port)) {
            closed.entry(&host.name).or_insert((host, Vec::new())).1.push(port);
        }
    }
    if closed.is_empty() {
        return String::new();
    }
    let commands: Vec<_> =
        closed.values().map(|(host, ports)| format!("  {}\n", command(host, ports))).collect();
    let has_unknown_user = cluster.has_nftables() && closed.values().any(|(host, _)| host.ssh.user.is_none());
    let who = if has_unknown_user { " as root or one of `firewall_users`" } else { "" };
    format!("To reach them from this machine, forward them to localhost{who}:\n{}", commands.concat())
}

fn command(host: &ClusterHost, ports: &[u16]) -> String {
    let ssh = &host.ssh;
    let hop = |hop: &JumpHost| {
        let port = hop.port.map(|port| format!(":{port}")).unwrap_or_default();
        login(hop.user.as_deref(), &hop.address) + &port
    };
    let hops: Vec<String> = ssh.jump.iter().flatten().map(hop).collect();
    let forwards = ports.iter().map(|port| ("-L", Some(format!("{port}:{}:{port}", host.interface()))));
    let options = forwards.chain([
        ("-J", (!hops.is_empty()).then(|| hops.join(","))),
        ("-p", ssh.port.map(|port| port.to_string())),
        ("-i", ssh.identity_file.as_ref().map(|file| file.value.to_string())),
    ]);
    let mut words: Vec<String> =
        options.filter_map(|(flag, value)| Some([flag.to_owned(), value?])).flatten().collect();
    words.push(login(ssh.user.as_deref(), &ssh.address.clone().unwrap_or_else(|| host.address.to_string())));
    // Quoting fails only for a NUL byte.
    format!("ssh -N {}", shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default())
}

fn login(user: Option<&str>, address: &str) -> String {
    user.map_or_else(|| address.to_owned(), |user| format!("{user}@{address}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unreachable_interfaces_get_a_tunnel() {
        let inventory = "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
            ssh = { user = 'ops', port = 2200, jump = 'me@bastion:2222' }
            hosts = [{ name = 'm{1..3}', address = '10.0.0.{1..3}', roles = ['master'] }]";
        let (cluster, _) = testkit::fixtures::resolve(inventory, &data::Data::built_in());
        assert_eq!(show_tunnels(&cluster, cluster.hosts.iter(), |_, _| true), "");
        let shown = show_tunnels(&cluster, cluster.hosts.iter(), |_, _| false);
        let command =
            "  ssh -N -L 5050:10.0.0.1:5050 -L 8080:10.0.0.1:8080 -J me@bastion:2222 -p 2200 ops@10.0.0.1";
        assert_eq!(Vec::from_iter(shown.lines().skip(1)), [command]);
    }
}
