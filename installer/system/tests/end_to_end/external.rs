//! A cluster whose ZooKeeper and etcd are run by others, etcd with TLS and client certificates.

use crate::harness::Lab;

#[test]
fn a_cluster_uses_the_services_of_others() {
    let mut lab = Lab::up("external", 1, 1).without_docker();
    lab.set_roles("master-1", &["zookeeper", "etcd"]);
    lab.set_roles("agent-1", &["mesos-master", "marathon", "agent"]);
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(hosts[..1].to_vec());
    // The others have a CA of their own, and admit the cluster's host to their ports.
    lab.set("tls", "dir", "theirs");
    let admit = |port: &str| (port.to_owned(), vec![lab.address(102)].into());
    let clients = toml::Table::from_iter(["zookeeper_client_port", "etcd_client_port"].map(admit));
    lab.set("access", "clients", clients);
    lab.apply().exit(0);

    lab.unset("tls", "dir");
    lab.unset("access", "clients");
    lab.set_hosts(hosts[1..].to_vec());
    lab.set("cluster", "listen", "0.0.0.0");
    lab.set("external", "zookeeper", toml::toml! { servers = ["master-1:2181"] });
    let etcd = toml::toml! {
        endpoints = ["https://master-1:2379"]
        ca = "theirs/ca.pem"
        cert = "theirs/master-1.pem"
        key = "theirs/master-1.key"
    };
    lab.set("external", "etcd", etcd);
    lab.set("netgroups", "web", toml::toml! { inbound = ["allow tcp to ports 80"] });
    lab.on("agent-1", &format!("echo '{} master-1' >>/etc/hosts", lab.address(101)));
    assert_eq!(lab.apply().exit(0).totals(), [1, 0, 0, 0, 0]);
    lab.on("agent-1", "! rpm -q zookeeper && ! rpm -q etcd");
    lab.run("verify", &["--policy"]).exit(0);
    assert_eq!(lab.apply().exit(0).totals(), [0, 1, 0, 0, 0]);
}
