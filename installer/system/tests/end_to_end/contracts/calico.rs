//! Calico's node, calicoctl and the plugin for Mesos, on agents without Docker; and what the roles make of
//! their behaviour. Docker's driver and the policy are in `network`.

use serde_json::{Value, json};

use crate::harness::Lab;
use crate::network::PRELUDE;
use testkit::eventually::{LIMIT, eventually, so};

const NODE: &str = "/usr/local/libexec/calico-mesos-install/in-node";

#[test]
fn calico() {
    let mut lab = Lab::up("contract-calico", 1, 2).without_marathon().without_docker();
    lab.set("vars", "ip_pool_nat_outgoing", true);
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(hosts[..2].to_vec());
    lab.apply().exit(0);

    bird_does_not_listen_without_a_neighbour(&lab);
    the_programs_speak_tls_1_0_only(&lab);
    the_programs_take_one_address_of_etcd(&lab);
    calicoctl_asks_docker(&lab);
    felix_ends_without_a_scheme(&lab);
    a_start_writes_the_directories_of_pools_and_missing_defaults(&lab);
    confd_stays_with_the_relay_even_if_it_asks_for_the_members(&lab);
    confd_signals_every_process_with_bird_in_its_name(&mut lab, hosts);
    bird_names_a_peer_by_its_address(&lab);

    let [here, there] = [("agent-1", "here"), ("agent-2", "there")]
        .map(|(agent, name)| on(&lab, agent, &format!("task {name} '[\"one\"]'")));
    an_address_is_in_a_block_a_handle_and_an_endpoint(&lab, &here);
    felix_writes_its_rules_with_legacy_iptables(&lab);
    allowed_connections_meet_the_policy_of_forward(&lab, &there);
    the_node_runs_on_without_felix(&lab);
    felix_and_the_plugin_use_the_kernels_host_name(&lab);
    felix_ends_with_a_loose_rp_filter_and_is_restarted_silently(&lab);
    lab.without_address_cleanup(|| an_address_is_reserved_until_cleanup(&lab, &here));
    the_plugin_leaves_the_loopback_down_and_opens_the_first_address(&lab);

    lab.run("reset", &["--yes"]).exit(0);
    lab.assert_nothing_of_calico("agent-1");
}

#[track_caller]
fn on(lab: &Lab, agent: &str, script: &str) -> String {
    lab.on(agent, &format!("{PRELUDE}\n{script}"))
}

#[track_caller]
fn eventually_on(lab: &Lab, what: &str, script: &str) -> String {
    lab.eventually_on("agent-1", what, &format!("{PRELUDE}\n{script}"))
}

/// Checks that a script fails on the first agent, and says this.
#[track_caller]
fn assert_fails(lab: &Lab, script: &str, wanted: &str) {
    let (status, said) = lab.try_on("agent-1", &format!("{PRELUDE}\n{script}"));
    assert!(status == 1 && said.contains(wanted), "{script}: status {status}: {said}");
}

/// The value of a key below /calico, or of the only key in that folder.
#[track_caller]
fn value(lab: &Lab, key: &str) -> Value {
    let answer: Value = serde_json::from_str(&on(lab, "agent-1", &format!("etcd calico/{key}"))).unwrap();
    let node = answer.pointer("/node/nodes/0").unwrap_or(&answer["node"]);
    serde_json::from_str(node["value"].as_str().unwrap_or("null")).unwrap()
}

fn bird_does_not_listen_without_a_neighbour(lab: &Lab) {
    let said = lab.on("agent-1", &format!("{NODE} birdcl -s /var/run/calico/bird.ctl show status"));
    assert!(said.contains(&format!("Router ID is {}", lab.address(102))), "{said}");
    assert_eq!(lab.on("agent-1", "ss -Hltn sport = 179"), "");
    lab.run("verify", &[]).exit(0);
}

fn the_programs_speak_tls_1_0_only(lab: &Lab) {
    let direct = "cd /etc/calico/tls; export ETCD_AUTHORITY=master-1:2379 ETCD_SCHEME=https \
                  ETCD_CA_CERT_FILE=ca.pem ETCD_CERT_FILE=cert.pem ETCD_KEY_FILE=key.pem";
    let refusals = "journalctl -u etcd | grep -cF 'unsupported versions: [301]' || true";
    for program in ["calicoctl pool show", r#"plugin cleanup '{"hostname":"h","container_id":"c"}'"#] {
        let before = lab.on("master-1", refusals);
        assert_fails(lab, &format!("{direct}; {program}"), "etcd");
        lab.eventually_on("master-1", "etcd's refusal", &format!("[ $({refusals}) -gt {before} ]"));
    }
}

fn the_programs_take_one_address_of_etcd(lab: &Lab) {
    let script = "ETCD_AUTHORITY=$ETCD_AUTHORITY,$ETCD_AUTHORITY calicoctl pool show";
    assert_fails(lab, script, "Invalid ETCD_AUTHORITY");
}

fn calicoctl_asks_docker(lab: &Lab) {
    assert_fails(lab, "calicoctl status", "Docker is not running");
    let (status, said) = lab.try_on("agent-1", &format!("{PRELUDE}\ncalicoctl profile missing rule show"));
    assert!(status != 0 && said.contains("ConnectionError"), "{said}");
}

fn felix_ends_without_a_scheme(lab: &Lab) {
    let script = format!("unset ETCD_SCHEME; timeout 60 {NODE} /etc/service/felix/run");
    assert_fails(lab, &script, "Invalid protocol scheme");
}

fn a_start_writes_the_directories_of_pools_and_missing_defaults(lab: &Lab) {
    lab.on(
        "master-1",
        "cd /etc/etcd/tls; for key in ipam/v6 config/ReportingIntervalSecs; do curl -sSf -X DELETE --cacert ca.pem \
         --cert cert.pem --key key.pem https://master-1:2379/v2/keys/calico/v1/$key?recursive=true || exit; done",
    );
    lab.on("agent-1", "systemctl restart calico");
    eventually_on(lab, "the default", "etcd calico/v1/config/ReportingIntervalSecs | grep '\"value\":\"0\"'");
    on(lab, "agent-1", "etcd calico/v1/ipam/v6/pool | grep '\"dir\":true'");
}

fn confd_stays_with_the_relay_even_if_it_asks_for_the_members(lab: &Lab) {
    let (file, restart) = ("/etc/calico-confd/confd.toml", format!("{NODE} sv kill /etc/service/confd"));
    let tried = format!("grep -F {}:2379 /var/log/calico/confd/current", lab.address(101));
    let members = lab.on("agent-1", "curl -sSf http://127.0.0.1:379/v2/members");
    assert!(members.ends_with(r#""clientURLs": ["http://127.0.0.1:379"]}]}"#), "{members}");
    lab.on("agent-1", &format!("mv {file} /root/ && {restart}"));
    let has_run = format!("{NODE} sv status /etc/service/confd | grep -E '^run.* ([3-9]|[0-9][0-9]+)s(;|$)'");
    lab.eventually_on("agent-1", "confd", &has_run);
    lab.on("agent-1", &format!("! {tried}"));
    lab.on("agent-1", &format!("mv /root/confd.toml {file} && {restart}"));
}

/// A second agent, which may write less in etcd than the first, changes BIRD's configuration.
fn confd_signals_every_process_with_bird_in_its_name(lab: &mut Lab, hosts: Vec<toml::Value>) {
    for (unit, within) in [("inside", NODE), ("outside", "")] {
        let program =
            r##"printf "#!/bin/sh\nwhile sleep 1; do :; done\n" >/mockingbird; chmod 755 /mockingbird"##;
        lab.on(
            "agent-1",
            &format!("{within} sh -c '{program}' && systemd-run -u {unit} {within} /mockingbird"),
        );
    }
    lab.eventually_on("agent-1", "both processes", "[ $(pgrep -xc mockingbird) = 2 ]");
    lab.set_hosts(hosts);
    lab.apply().exit(0);
    lab.eventually_on("agent-1", "the end of the process in the node", "! systemctl is-active inside");
    lab.on("agent-1", "systemctl is-active outside && systemctl stop outside");
}

fn bird_names_a_peer_by_its_address(lab: &Lab) {
    let peer = lab.address(103).replace('.', "_");
    let shown = format!("{NODE} birdcl -s /var/run/calico/bird.ctl show protocols");
    lab.eventually_on("agent-1", "the session", &format!("{shown} | grep '^Mesh_{peer} .* Established'"));
    assert_ne!(lab.on("agent-1", "ss -Hltn sport = 179"), "");
}

fn an_address_is_in_a_block_a_handle_and_an_endpoint(lab: &Lab, address: &str) {
    let cidr = format!("{address}/26");
    assert_eq!(value(lab, "ipam/v2/handle/here"), json!({"id": "here", "block": {&cidr: 1}}));
    let block = value(lab, &format!("ipam/v2/assignment/ipv4/block/{address}-26"));
    assert_eq!((&block["affinity"], &block["allocations"][0]), (&json!("host:agent-1"), &json!(0)));
    assert_eq!(block["attributes"], json!([{"handle_id": "here", "secondary": {}}]));
    let directory = "v1/host/agent-1/workload/mesos/here/endpoint";
    let endpoint = value(lab, directory);
    assert_eq!(endpoint["ipv4_nets"], json!([format!("{address}/32")]));
    assert_eq!(endpoint["profile_ids"], json!(["default_agent-1", "ng_one"]));
    let interface = endpoint["name"].as_str().unwrap();
    let id = interface.strip_prefix("cali").filter(|id| id.len() == 11).unwrap();
    on(lab, "agent-1", &format!("ip link show {interface}; etcd calico/{directory} | grep /endpoint/{id}"));
    eventually_on(lab, "the block's route", &format!("ip route show proto bird | grep 'blackhole {cidr}'"));
}

fn felix_writes_its_rules_with_legacy_iptables(lab: &Lab) {
    for tool in ["iptables", "ip6tables"] {
        let rules = lab.on("agent-1", &format!("{tool}-legacy-save"));
        for chain in ["INPUT", "FORWARD"] {
            assert!(rules.contains(&format!("-A {chain} -j felix-{chain}")), "{rules}");
        }
    }
    lab.on("agent-1", "iptables-legacy -t nat -S POSTROUTING | grep 'felix-masq-ipam-pools .* MASQUERADE'");
    lab.on("agent-1", &format!("{NODE} ipset list -name | grep -x felix-all-ipam-pools"));
    let foreign = "nft list ruleset | sed '/^table inet calico-mesos-install /,/^}/d'";
    lab.on("agent-1", &format!("! {foreign} | grep -e felix -e cali"));
}

fn allowed_connections_meet_the_policy_of_forward(lab: &Lab, other: &str) {
    let ask = format!("nsenter -t $(cat /run/tasks/here) -n curl -sSf -m 2 -o /dev/null http://{other}:8000");
    for tool in ["iptables-legacy", "iptables-nft"] {
        lab.eventually_on("agent-1", "the other task", &ask);
        lab.on("agent-1", &format!("{tool} -P FORWARD DROP && ! {ask}"));
        lab.run("verify", &[]).exit(1).assert_check("packets-forwarded", "agent-1", &["DROP"]);
        lab.run("plan", &[]).assert_check("forwarding", "agent-1", &["DROP"]);
        lab.on("agent-1", &format!("{tool} -P FORWARD ACCEPT"));
    }
}

fn the_node_runs_on_without_felix(lab: &Lab) {
    lab.on("agent-1", &format!("{NODE} sv -w 60 down /etc/service/felix && systemctl is-active calico"));
    let plan = lab.run("plan", &[]).exit(0);
    assert!(Value::from(plan.events.clone()).to_string().contains("Felix is not running"), "{plan}");
    lab.on("agent-1", &format!("{NODE} sv -w 60 up /etc/service/felix"));
}

fn felix_and_the_plugin_use_the_kernels_host_name(lab: &Lab) {
    let rename =
        |name: &str| lab.on("agent-1", &format!("hostname {name} && {NODE} sv kill /etc/service/felix"));
    let known = "iptables-legacy -S felix-TO-ENDPOINT | grep cali";
    rename("agent-1.example.test");
    lab.eventually_on("agent-1", "Felix to know no endpoint", &format!("! {known}"));
    let args = r#"{"hostname":"agent-1","container_id":"c","pid":'$(cat /run/tasks/here)',"ipv4_addrs":["192.168.9.9"]}"#;
    let isolate = format!("export HOSTNAME=agent-1; plugin isolate '{args}'");
    assert_fails(lab, &isolate, "BGP configuration for host agent-1.example.test not found");
    rename("agent-1");
    lab.eventually_on("agent-1", "Felix to know the endpoint", known);
}

fn felix_ends_with_a_loose_rp_filter_and_is_restarted_silently(lab: &Lab) {
    let unit = lab.started("agent-1", "calico");
    lab.on("agent-1", &format!("sysctl net.ipv4.conf.all.rp_filter=2 && {NODE} sv kill /etc/service/felix"));
    let ends = "[ $(grep -c \"^BadKernelConfig.*set to 'loose'\" /var/log/calico/felix/current) -ge 2 ]";
    lab.eventually_on("agent-1", "several ends of Felix", ends);
    lab.on("agent-1", "systemctl is-active calico && iptables-legacy -C FORWARD -j felix-FORWARD");

    let status = lab.run("status", &[]);
    let named = |event: &Value| event.to_string().contains("Felix");
    assert!(status.status != 0 && status.events.iter().any(named), "{status}");
    // `verify` gives a node that was just started all of its time limit.
    let data = lab.with_timeout("calico-node", "5m", "1s");
    let verified = lab.run("verify", &["--data", data.as_str()]).exit(1);
    verified.assert_check("services-healthy", "agent-1", &["Felix"]);
    lab.run("validate", &["--hosts"]).assert_check("rp-filter", "agent-1", &[]);

    lab.on("agent-1", "sysctl net.ipv4.conf.all.rp_filter=0");
    eventually("a healthy node", LIMIT, || {
        let status = lab.run("status", &[]);
        so(status.status == 0, status.to_string())
    });
    assert_eq!(lab.started("agent-1", "calico"), unit);
}

/// net-modules does not call `cleanup` for a task that is older than the agent's process.
fn an_address_is_reserved_until_cleanup(lab: &Lab, running: &str) {
    let leaked = on(lab, "agent-1", "task ended '[]'; kill -9 $(cat /run/tasks/ended)");
    lab.eventually_on("agent-1", "the end of its interface", "[ $(ip -o link | grep -c ': cali') = 1 ]");
    assert_eq!(value(lab, "ipam/v2/handle/ended")["id"], "ended");
    lab.run("verify", &[]).exit(1).assert_check(
        "no-drift",
        "agent-1",
        &["leaked-addresses", "still reserved"],
    );
    let plan = Value::from(lab.run("plan", &[]).exit(0).events).to_string();
    assert!(plan.contains(&format!("it is `{leaked}, still reserved")), "{plan}");

    assert_eq!(lab.apply().exit(0).totals(), [1, 2, 0, 0, 0]);
    for key in ["ipam/v2/handle/ended", "v1/host/agent-1/workload/mesos/ended/endpoint"] {
        assert_eq!(value(lab, key), Value::Null, "{key}");
    }
    an_address_is_in_a_block_a_handle_and_an_endpoint(lab, running);
    // The plug-in cannot release the addresses of a container by its id.
    assert_fails(lab, r#"plugin release '{"uid":"here"}'"#, "AssertionError");
    assert_fails(
        lab,
        r#"plugin cleanup '{"hostname":"agent-1","container_id":"ended"}'"#,
        "No endpoint found",
    );
    lab.run("verify", &[]).exit(0);
}

/// The program that net-modules calls in its place makes up for both.
fn the_plugin_leaves_the_loopback_down_and_opens_the_first_address(lab: &Lab) {
    let (own, first) = (format!("{}/32", lab.address(102)), "198.51.100.1/32");
    // Addresses of a narrower scope are listed first.
    lab.on("agent-1", &format!("ip address add {first} dev eth0 scope link"));
    let profile = "v1/policy/profile/default_agent-1";
    on(
        lab,
        "agent-1",
        &format!("curl -sSf -X DELETE http://$ETCD_AUTHORITY/v2/keys/calico/{profile}?recursive=true"),
    );
    let has_loopback = |task: &str| {
        let script = format!("nsenter -t $(cat /run/tasks/{task}) -n ip link show up dev lo");
        !lab.on("agent-1", &script).is_empty()
    };
    let opened = || value(lab, &format!("{profile}/rules"))["outbound_rules"].clone();
    let allow = |network: &str| json!({"action": "allow", "dst_net": network});

    on(lab, "agent-1", "isolator=/calico/calico_mesos; task bare '[]'");
    assert_eq!((has_loopback("bare"), opened()), (false, json!([allow(first)])));
    on(lab, "agent-1", "task whole '[]'");
    assert_eq!((has_loopback("whole"), opened()), (true, json!([allow(first), allow(&own)])));
    lab.on("agent-1", &format!("ip address delete {first} dev eth0"));
}
