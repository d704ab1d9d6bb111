//! TLS with the cluster's own authority, and the names that services use for each other.

use crate::harness::Lab;

/// openssl's output for a service's certificate, verified with the authority in the operator's folder.
fn shown(lab: &Lab, host: &str, port: u16) -> String {
    let script = format!(
        "openssl s_client -connect {host}:{port} -CAfile /etc/mesos/tls/ca.pem -cert /etc/mesos/tls/cert.pem \
         -key /etc/mesos/tls/key.pem -verify_return_error </dev/null 2>/dev/null | openssl x509 -noout -fingerprint -sha256"
    );
    lab.on(host, &script)
}

#[test]
fn a_cluster_speaks_tls_and_renews_its_certificates() {
    // It begins without TLS, to switch it on. `rights` replaces certificates under tasks.
    let mut lab = Lab::up("tls", 1, 1).without_docker();
    lab.set("tls", "mode", "off");
    lab.on("agent-1", "echo '10.9.8.7 printer' >>/etc/hosts");
    // TLS is enabled in a running cluster, which keeps its data.
    assert_eq!(lab.apply().exit(0).totals(), [2, 0, 0, 0, 0]);
    lab.on("master-1", "curl -sSf -X PUT http://127.0.0.1:2379/v2/keys/kept -d value=before");
    lab.unset("tls", "mode");
    lab.set("vars", "mesos_tls", true);
    lab.set("tls", "validity", "2h");
    lab.set("tls", "authorities", vec!["ca", "ca_2"]);
    lab.set("tls", "renew_before", "1m");
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [2, 0, 0, 0, 0]);
    let log = run.events.iter().map(ToString::to_string).collect::<String>();
    assert!(log.contains("the certificate of master-1, SHA-256 "), "the plan tells of certificates");
    assert!(!log.contains("PRIVATE KEY"));

    // Every service has a certificate for its name, and etcd refuses clients without a certificate.
    for (host, port) in [("master-1", 2379), ("master-1", 5050), ("agent-1", 5051)] {
        assert!(shown(&lab, host, port).contains("ingerprint="), "{host}:{port}");
    }
    let etcd = "https://master-1:2379/v2/keys";
    assert_ne!(lab.try_on("agent-1", &format!("curl -sS --cacert /etc/calico/tls/ca.pem {etcd}")).0, 0);
    lab.on(
        "master-1",
        &format!("cd /etc/etcd/tls && curl -sSf --cacert ca.pem --cert cert.pem --key key.pem {etcd}/kept | grep -F '\"value\":\"before\"'"),
    );
    // Mesos still accepts clients without TLS.
    assert!(lab.http("master-1", 5050, "/state").contains("\"agent-1\""));
    let keys = lab.on("master-1", "stat -c '%a %U' /etc/etcd/tls/key.pem /etc/mesos/tls/key.pem");
    assert_eq!(keys, "600 etcd\n600 root");
    lab.on(
        "agent-1",
        "grep -qx '10.9.8.7 printer' /etc/hosts && getent hosts master-1 && ! ls /etc/*/tls/ca.key",
    );

    hosts_that_the_inventory_lacks_are_named(&mut lab);

    // The certificates are due for renewal, and the other authority issues them: only the services that use them restart.
    lab.on("agent-1", "cp -r /etc/calico/tls /root/old");
    let before = ["zookeeper", "etcd", "mesos-master"].map(|unit| lab.started("master-1", unit));
    let (old, agent) = (shown(&lab, "master-1", 2379), lab.started("agent-1", "mesos-slave"));
    lab.set("tls", "renew_before", "1h 59m 59s");
    lab.run("status", &[]).exit(0).assert_check(
        "tls-expiry",
        "agent-1",
        &["expires on", "Run `apply` to renew the certificate"],
    );
    lab.set("tls", "authorities", vec!["ca_2", "ca"]);
    assert_eq!(lab.apply().exit(0).totals(), [2, 0, 0, 0, 0]);
    let after = ["zookeeper", "etcd", "mesos-master"].map(|unit| lab.started("master-1", unit));
    assert_eq!(before[0], after[0], "a server alone has nobody to prove itself to");
    assert!(before[1] != after[1] && before[2] != after[2] && agent != lab.started("agent-1", "mesos-slave"));
    assert_ne!(old, shown(&lab, "master-1", 2379));

    // The same certificates as the operator's own files, which nobody renews, and without the first authority.
    lab.inventory.remove("tls");
    for (key, value) in
        [("mode", "files"), ("ca", "tls/ca_2.pem"), ("cert", "tls/{host}.pem"), ("key", "tls/{host}.key")]
    {
        lab.set("tls", key, value);
    }
    lab.apply().exit(0).assert_check("tls-expiry", "master-1", &["certificate expires soon"]);
    assert!(lab.run("validate", &[]).exit(0).stderr.contains("the certificates of 2 hosts expire soon"));
    lab.run("verify", &[]).exit(0);
    assert_eq!(lab.apply().exit(0).totals(), [0, 2, 0, 0, 0]);
    for (directory, is_served) in [("/etc/calico/tls", true), ("/root/old", false)] {
        let script = format!(
            "cd {directory} && curl -sSf --cacert ca.pem --cert cert.pem --key key.pem {etcd}/calico/v1"
        );
        assert_eq!(lab.try_on("agent-1", &script).0 == 0, is_served, "{directory}");
    }
}

fn hosts_that_the_inventory_lacks_are_named(lab: &mut Lab) {
    const FORGET: &str = "/usr/local/libexec/calico-mesos-install/forget-host";
    // An agent that runs.
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(hosts[..1].to_vec());
    let refused = lab.apply().exit(4);
    refused.assert_check("left-hosts", "master-1", &["agent-1 still runs", "roles = []"]);
    refused.assert_check("left-hosts", "master-1", &["has agents that are not in the inventory: agent-1 ("]);
    assert!(lab.try_on("master-1", &format!("{FORGET} agent-1")).1.contains("still runs"));
    lab.set_hosts(hosts.clone());

    // A host that is gone, with two blocks, in one of which the agent has an address; and a former name of the agent.
    let etcd = "cd /etc/etcd/tls; key() { curl -sS --cacert ca.pem --cert cert.pem --key key.pem \"https://master-1:2379/v2/keys/calico/$@\"; }";
    let (gone, agent) = (lab.address(99), lab.address(102));
    let records = format!(
        r#"{etcd}
        key bgp/v1/host/gone/ip_addr_v4 -X PUT -d value={gone} && key bgp/v1/host/former/ip_addr_v4 -X PUT -d value={agent}
        key v1/host/agent-1/config/Borrowed -X PUT -d value=192.168.77.65
        for block in 192.168.77.0 192.168.77.64; do
            key ipam/v2/host/gone/ipv4/block/$block-26 -X PUT -d value=
            key ipam/v2/assignment/ipv4/block/$block-26 -X PUT -d "value={{\"cidr\": \"$block/26\", \"affinity\": \"host:gone\"}}"
        done"#
    );
    lab.on("master-1", &records);
    lab.run("plan", &[]).exit(4).assert_check(
        "left-hosts",
        "master-1",
        &["agent-1 has the address of former"],
    );
    lab.on("master-1", &format!("{FORGET} --force former"));
    lab.run("verify", &[]).exit(0).assert_check(
        "left-hosts",
        "master-1",
        &[&format!(": gone ({gone})"), "roles = []"],
    );
    for command in ["status", "verify"] {
        lab.run(command, &["--strict"]).exit(1).assert_check("left-hosts", "master-1", &[": gone ("]);
        lab.run(command, &["--strict", "--except", "left-hosts"]).exit(0);
    }
    // The host is listed for one run, which leaves it out. A script that also forgets it by hand still works.
    let retired = toml::toml! { name = "gone" address = gone roles = [] };
    lab.set_hosts([&hosts[..], &[retired.into()]].concat());
    lab.run("apply", &["--yes", "--limit", "master-1"]).exit(0);
    lab.set_hosts(hosts);
    assert_eq!(lab.on("master-1", &format!("{FORGET} gone")), "Calico has no records of gone.");
    let left = lab.on("master-1", &format!("{etcd}\nkey '?recursive=true'"));
    assert!(
        left.contains("block/192.168.77.64-26") && !left.contains("192.168.77.0") && !left.contains("/gone"),
        "{left}"
    );
}
