//! What the certificate of a host allows in etcd: the host's own part of the data, and nothing once the host left.

use crate::acceptance::{certificates, failures};
use crate::harness::Lab;
use crate::network::PRELUDE;

#[test]
fn a_certificate_allows_what_its_host_needs_until_the_host_leaves() {
    let mut lab = Lab::up("rights", 3, 2);
    ["master-2", "master-3"].iter().for_each(|member| lab.set_roles(member, &["etcd"]));
    let all = lab.inventory["hosts"].as_array().unwrap().clone();
    let with = |names: &[&str]| {
        let is_named = |host: &&toml::Value| names.contains(&host["name"].as_str().unwrap());
        all.iter().filter(is_named).cloned().collect::<Vec<_>>()
    };
    lab.set_hosts(with(&["master-1", "agent-1", "agent-2"]));
    lab.set("networks", "web", toml::toml! { inbound = ["allow tcp to ports 80"] });
    // etcd itself must reject the certificates, without help from the firewall.
    let agent = [lab.address(105)];
    let clients = ["etcd_client_port", "etcd_peer_port"].map(|port| (port.to_owned(), agent.to_vec().into()));
    lab.set("access", "clients", toml::Table::from_iter(clients));
    lab.apply().exit(0);

    for (request, expected) in [
        ("-X GET /v2/keys/calico/bgp/v1/host/agent-1?recursive=true", "200"),
        ("-X PUT /v2/keys/calico/v1/host/agent-2/own", "201"),
        ("-X PUT /v2/keys/calico/v1/host/agent-1/foreign", "401"),
        ("-X DELETE /v2/keys/calico/v1/host/agent-1?recursive=true", "401"),
        ("-X PUT /v2/keys/calico/bgp/v1/global/peer_v4/10.0.0.1", "401"),
        ("-X GET /v2/keys/secret", "401"),
        ("-X PUT /v2/keys/secret", "401"),
        ("-X GET /v2/auth/users", "401"),
        ("-X DELETE /v2/members/1", "401"),
        ("-X POST /v3/kv/range", "404"),
    ] {
        assert_eq!(lab.asked("agent-2", 2379, request), expected, "{request}");
    }
    assert_eq!(lab.asked("agent-2", 2380, "-X GET /version"), "000", "it is no member");
    // The third version of the API, for which agents have no client.
    for name in ["agent-2.pem", "agent-2.key"] {
        let pem = fs_err::read_to_string(lab.path("tls").join(name)).unwrap();
        lab.on("master-1", &format!("cat >/run/{name} <<'END'\n{pem}END"));
    }
    let client = "ETCDCTL_API=3 etcdctl --endpoints=https://master-1:2379 --cacert=/etc/etcd/tls/ca.pem";
    let agent = format!("{client} --cert=/run/agent-2.pem --key=/run/agent-2.key");
    for command in
        ["put a b", "get a", "snapshot save /run/stolen", "member add evil --peer-urls=https://10.0.0.1:1"]
    {
        assert_ne!(lab.try_on("master-1", &format!("{agent} {command}")).0, 0, "{command}");
    }
    lab.on("agent-2", "docker network create --driver calico --ipam-driver calico databases");
    assert!(lab.on("agent-1", "docker network ls").contains("databases"));
    lab.run("verify", &["--tasks"]).exit(0);
    only_root_may_use_the_relay(&lab);
    tasks_get_their_addresses_again(&mut lab);

    // One host leaves, and members come: they need rights before they can join.
    lab.set_hosts(with(&["master-1", "master-2", "master-3", "agent-1"]));
    lab.apply().exit(4).assert_check("left-hosts", "master-1", &["agent-2 still runs"]);
    lab.on("agent-2", "systemctl stop mesos-slave");
    lab.apply().exit(4).assert_check("left-hosts", "master-1", &["BGP session", "connected to etcd"]);
    let run = lab.run("apply", &["--yes", "--skip-check", "left-hosts"]).exit(0);
    assert!(run.planned("master-1").iter().any(|step| step == "set etcd.service"), "{run}");
    assert_eq!(lab.asked("agent-2", 2379, "-X GET /v2/keys/calico/v1/host"), "000");
    assert_eq!(lab.asked("agent-1", 2379, "-X GET /v2/keys/calico/v1/host"), "200");
    let users = lab.asked_by_member("/v2/auth/users");
    assert!(users.contains("master-3") && !users.contains("agent-2"), "{users}");
    let records = lab.asked_by_member("/v2/keys/calico/bgp/v1/host");
    assert!(records.contains("agent-1") && !records.contains("agent-2"), "{records}");
    lab.run("verify", &[]).exit(0);
    assert_eq!(lab.apply().exit(0).totals(), [0, 4, 0, 0, 0]);
    calico_outlives_the_member_that_it_uses(&lab);

    // Members that leave lose their rights, too. etcd lets the first go only after the second, which is down.
    let listed: serde_json::Value = serde_json::from_str(&lab.asked_by_member("/v2/members")).unwrap();
    let leaving = listed["members"].as_array().unwrap().iter().filter(|member| member["name"] != "master-1");
    let second = leaving.max_by_key(|member| member["id"].as_str()).unwrap();
    lab.on(second["name"].as_str().unwrap(), "systemctl stop etcd");
    lab.set_hosts(with(&["master-1", "agent-1"]));
    lab.apply().exit(0);
    assert!(!lab.asked_by_member("/v2/members").contains("master-2"));
    assert!(!lab.asked_by_member("/v2/auth/users").contains("master-2"));

    // The next run corrects this change by others.
    lab.asked_by_member("/v2/auth/enable -X DELETE");
    lab.run("verify", &[]).exit(1).assert_check("foreign-keys-refused", "agent-1", &[]);
    // Users would lock every host out of an etcd that ignores client certificates.
    let require_certificates = |value: bool| {
        let edit = format!("sed -i '/^ETCD_CLIENT_CERT_AUTH=/s/=.*/={value}/' /etc/etcd/etcd.conf");
        lab.on("master-1", &format!("{edit} && systemctl restart etcd"));
    };
    require_certificates(false);
    lab.apply().exit(4).assert_check("etcd-users", "master-1", &["host_rights = false"]);
    require_certificates(true);

    // A certificate that is replaced is worth nothing.
    lab.on("agent-1", "cp -r /etc/calico/tls /root/old");
    fs_err::remove_file(lab.path("tls/agent-1.pem")).unwrap();
    lab.apply().exit(0);
    assert_eq!(lab.asked("agent-1", 2379, "-X GET /v2/keys/calico/v1"), "200");
    lab.on("agent-1", "rm -r /etc/calico/tls && mv /root/old /etc/calico/tls");
    assert_eq!(lab.asked("agent-1", 2379, "-X GET /v2/keys/calico/v1"), "000");
    lab.apply().exit(0);
    lab.run("verify", &[]).exit(0);
}

/// An agent's rights suffice to release addresses, and last while its certificate is replaced.
fn tasks_get_their_addresses_again(lab: &mut Lab) {
    lab.launch_workload();
    failures::crash_docker(lab);
    failures::restart_docker(lab);
    failures::reboot_agent(lab);
    certificates::replace_with_one_master(lab);
    // The rest of the test cuts one agent off and restarts Docker on the other, so tasks would have no place.
    lab.apps("remove", &["address-mesos", "address-docker"]).exit(0);
    lab.await_tasks(0);
}

/// The relay adds the host's certificate to requests, and with it the host's rights and no more.
fn only_root_may_use_the_relay(lab: &Lab) {
    for (user, owner, expected) in
        [("root", "agent-2", "201"), ("root", "agent-1", "401"), ("nobody", "agent-2", "403")]
    {
        let script = format!(
            "runuser -u {user} -- curl -s -o /dev/null -w '%{{http_code}}' -X PUT -d value=1 \
             http://127.0.0.1:379/v2/keys/calico/v1/host/{owner}/by-{user}"
        );
        assert_eq!(lab.on("agent-2", &script), expected, "{user} writes a key of {owner}");
    }
}

/// A member that is stopped by a signal keeps its connections open, like one whose host has lost power.
fn calico_outlives_the_member_that_it_uses(lab: &Lab) {
    let asked = "curl -sSf http://127.0.0.1:379/v2/stats/self | grep -o 'master-[0-9]' | head -n 1";
    let member = lab.on("agent-1", asked);
    lab.on(&member, "systemctl kill -s STOP etcd");
    let write = format!(
        "{PRELUDE}\ncurl -sSf -m 5 -X PUT -d value=1 http://$ETCD_AUTHORITY/v2/keys/calico/v1/host/agent-1/own"
    );
    lab.eventually_on("agent-1", "another member", &write);
    // The plugin writes, Felix makes the route to the task, and confd the one of its block.
    let script = "calicoctl pool add 10.77.0.0/24; task late '[]'";
    let address = lab.on("agent-1", &format!("{PRELUDE}\n{script}"));
    let args = r#"{"hostname":"agent-1","uid":"block","ipv4_addrs":["10.77.0.1"]}"#;
    lab.on("agent-1", &format!("{PRELUDE}\nplugin reserve '{args}'"));
    lab.eventually_on("agent-1", "Felix's route", &format!("ip route | grep '^{address} dev cali'"));
    lab.eventually_on("agent-1", "BIRD's route", "ip route | grep '^blackhole 10.77.0.0/26'");
    lab.on(&member, "systemctl kill -s CONT etcd");
    lab.eventually_on(&member, "the member's return", "cd /etc/etcd/tls; curl -sSf -m 5 --cacert ca.pem --cert cert.pem --key key.pem https://$(hostname):2379/health");
}

impl Lab {
    /// The status of the first master's answer to a request with a host's certificate; 000 if it refuses the connection.
    fn asked(&self, host: &str, port: u16, request: &str) -> String {
        let (options, path) = request.rsplit_once(' ').unwrap();
        let script = format!(
            "cd /etc/calico/tls; curl -s -o /dev/null -w '%{{http_code}}' --http1.1 {options} -d value=1 --cacert ca.pem \
             --cert cert.pem --key key.pem 'https://master-1:{port}{path}'"
        );
        self.try_on(host, &script).1
    }

    /// The first master's answer to a request with its own certificate.
    fn asked_by_member(&self, request: &str) -> String {
        let script = format!(
            "cd /etc/etcd/tls; curl -sSf --cacert ca.pem --cert cert.pem --key key.pem https://master-1:2379{request}"
        );
        self.on("master-1", &script)
    }
}
