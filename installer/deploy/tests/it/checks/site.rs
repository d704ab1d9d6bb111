//! What a site or an earlier installation has left in the way: addresses, clocks and units.

use jiff::SignedDuration;

use super::{Bench, INVENTORY, listener};
use config::receipt::Receipt;
use facts::Network;

/// The findings without their reasons and help.
fn seen(bench: &Bench) -> Vec<String> {
    let short =
        |line: &str| line.split(" | ").next().unwrap().split(": ").take(2).collect::<Vec<_>>().join(": ");
    bench.findings().lines().map(short).collect()
}

#[test]
fn dockers_bridge_must_not_lock_the_operator_out() {
    let mut bench = Bench::new();
    bench.facts.values_mut().for_each(|facts| facts.environment.ssh_client = "172.17.5.5".parse().ok());
    let bridge = Network { interface: "docker0".to_owned(), address: "172.18.0.1/16".parse().unwrap() };
    bench.facts("a2").environment.networks.push(bridge.clone());
    bench.skip.insert("address");
    let what = "the source address 172.17.5.5 of this SSH connection is inside the network `docker_bridge_network` (172.17.0.0/16)";
    assert_eq!(seen(&bench), [format!("exclude ip-pool a1: {what}"), format!("warn ip-pool a2: {what}")]);

    let mut moved = Bench::with(&format!("{INVENTORY}vars.docker_bridge_network = '172.20.0.0/16'"));
    moved.facts("a1").environment.ssh_client = "172.20.5.5".parse().ok();
    moved.facts("a1").environment.networks.push(bridge);
    assert!(moved.findings().contains("exclude ip-pool a1: the source address 172.20.5.5"));
}

#[test]
fn addresses_inside_the_pool_are_named() {
    let mut bench = Bench::with(&format!("{INVENTORY}access.from = ['192.168.7.0/24']"));
    bench.facts("a1").environment.ssh_client = "192.168.7.5".parse().ok();
    bench.facts("a1").environment.name_servers =
        ["10.9.9.9", "192.168.1.1"].map(|it| it.parse().unwrap()).into();
    let expected = [
        "a1: the source address 192.168.7.5 of this SSH connection",
        "a1: the host's name server 192.168.1.1",
        "a2: 192.168.7.0/24 of `[access] from`",
    ];
    assert_eq!(
        seen(&bench),
        expected.map(|what| format!("warn ip-pool {what} is inside the network `ip_pool` (192.168.0.0/16)"))
    );
}

#[test]
fn a_wrong_clock_on_this_machine_refuses_only_certificates_that_the_hosts_would_reject() {
    let directory = tempfile::tempdir().unwrap();
    let mut bench = Bench::secured(INVENTORY, directory.path().to_str().unwrap());
    bench.skip.insert("tls-expiry");
    let mut with = |hours: i64, offset: i64| {
        for facts in bench.facts.values_mut() {
            facts.clock = jiff::Timestamp::now() + SignedDuration::from_hours(hours);
            facts.offset = Some(SignedDuration::from_hours(offset));
        }
        seen(&bench).join("\n")
    };
    assert_eq!(with(0, 0), "");
    assert_eq!(with(2, 2), "warn clock the cluster: this machine's clock is 2 h behind the hosts' clocks");
    let refusal = "fail clock the cluster: the certificates of a1, a2";
    let ahead = with(-2, -2);
    assert!(ahead.contains("2 h ahead of the hosts' clocks") && ahead.contains(refusal), "{ahead}");
    assert!(with(-2, 0).starts_with(refusal), "the clock is corrected, but the certificates were kept");
    assert!(with(90_000, 90_000).contains(refusal), "they would have expired");
}

#[test]
fn a_foreign_unit_excludes_only_a_host_that_does_not_run_it_for_us_yet() {
    let mut bench = Bench::new();
    let files =
        ["zookeeper.service", "etcd.service.d/old.conf", "etcd.service.d/old.conf.bak", "other.service"];
    bench.facts("m1").environment.foreign_unit_files =
        files.map(|it| format!("/etc/systemd/system/{it}")).into();
    let unit = "unit-files m1: /etc/systemd/system/zookeeper.service overrides the packaged zookeeper.service, so the service may ignore the inventory";
    let drop_in = "unit-files m1: etcd.service will start with the existing drop-in /etc/systemd/system/etcd.service.d/old.conf";
    assert_eq!(seen(&bench), [format!("exclude {unit}"), format!("warn {drop_in}")]);

    let mut receipt = Receipt::new("t", "m1".parse().unwrap());
    receipt.units = ["zookeeper.service", "etcd.service"].map(|name| name.parse().unwrap()).into();
    bench.facts("m1").receipt = Some(receipt);
    assert_eq!(seen(&bench), [format!("warn {unit}")]);
}

#[test]
fn every_packaged_unit_is_guarded_in_every_directory_that_overrides_it() {
    let mut bench = Bench::new();
    for (host, file, level) in [
        ("m1", "/etc/systemd/system/mesos-master.service", "exclude"),
        ("a1", "/etc/systemd/system/mesos-slave.service", "exclude"),
        ("a1", "/etc/systemd/system/mesos-slave.service.d/old.conf", "warn"),
        ("m1", "/usr/local/lib/systemd/system/etcd.service", "exclude"),
        ("m1", "/run/systemd/system/marathon.service", "exclude"),
        ("m1", "/etc/systemd/system/mesos-dns.service", "exclude"),
        ("a1", "/etc/systemd/system/docker.service", "exclude"),
        ("a1", "/usr/local/lib/systemd/system/calico.service", ""),
    ] {
        bench.facts(host).environment.foreign_unit_files.push(file.to_owned());
        assert_eq!(bench.findings().split(" unit-files ").next(), Some(level), "{file}");
        bench.facts(host).environment.foreign_unit_files.clear();
    }
}

#[test]
fn clients_and_peers_behind_dockers_bridge_are_reported() {
    for line in
        ["access.clients.marathon_port = ['172.17.0.7']", "vars.calico_bgp_peers = { '172.17.0.7' = 65001 }"]
    {
        let found = Bench::with(&format!("{INVENTORY}{line}")).findings();
        assert!(found.contains("warn ip-pool a1: the client or peer 172.17.0.7/32 is inside"), "{found}");
    }
    let tasks = Bench::with(&format!("{INVENTORY}access.clients.marathon_port = ['192.168.7.0/24']"));
    assert_eq!(tasks.findings(), "");
}

#[test]
fn a_local_dns_cache_can_stay_on_loopback() {
    let mut bench = Bench::with(&INVENTORY.replace(r#"["agent"]"#, r#"["agent", "task-dns"]"#));
    bench.facts("a1").environment.listeners = vec![listener(53, Some("dnsmasq.service"))];
    let found = bench.findings();
    assert!(found.contains("`bind-interfaces`") && !found.contains("another port"), "{found}");
}

#[test]
fn admitting_every_address_is_a_warning_until_the_cluster_is_installed() {
    let mut bench =
        Bench::with(&format!("{INVENTORY}access = {{ firewall = 'nftables', from = ['0.0.0.0/0'] }}"));
    bench.skip.remove("exposure");
    assert!(bench.findings().starts_with("warn exposure the cluster: `from` admits every address"));
    for host in ["m1", "a1", "a2"] {
        bench.facts(host).receipt = Some(Receipt::new("t", host.parse().unwrap()));
    }
    assert_eq!(bench.findings(), "");
}

#[test]
fn more_clients_than_a_receipt_holds_exclude_a_host_with_firewalld() {
    let clients = Vec::from_iter((0..500).map(|n| format!("10.9.{}.{}", n / 250, n % 250)));
    let mut bench = Bench::with(&format!("{INVENTORY}access.clients.marathon_port = {clients:?}"));
    assert!(bench.findings().starts_with("warn firewalld m1: the host has 5"));
    bench.facts("m1").system.firewall = Some(facts::Firewall::default());
    assert!(bench.findings().starts_with("exclude firewalld m1: the host has 5"));
    // The receipt omits the site's own rules.
    let now = clients.iter().map(|client| format!("8080/tcp@{client}/32")).collect();
    bench.facts("m1").system.firewall = Some(facts::Firewall { permanent: Clone::clone(&now), now });
    assert!(bench.findings().starts_with("warn firewalld m1: the host has 5"), "{}", bench.findings());
}
