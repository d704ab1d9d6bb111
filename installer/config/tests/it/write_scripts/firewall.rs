//! The cluster's nftables table.

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root and nft"]
fn the_table_is_replaced_whole_or_not_at_all_and_other_tables_stay() {
    let host = Host::new("m1", &format!("{INVENTORY}[access]\nfirewall = 'nftables'\n"));
    host.program(
        "systemctl",
        r#"[ "$1" = reload-or-restart ] && $(sed -n 's/^ExecReload=//p' "/etc/systemd/system/$2") 2>/run/journal"#,
    );
    host.program("journalctl", "cat /run/journal");
    let of_site = host.sh("nft 'add table inet site; add chain inet site input' && nft list table inet site");
    host.check("cluster-firewall/table.write", &[]);
    assert_eq!(host.sh("nft list table inet site"), of_site);

    let loaded = host.sh("nft list ruleset");
    host.sh("nft flush table inet calico-mesos-install");
    host.check("cluster-firewall/table.write", &[]);
    assert_eq!(host.sh("nft list ruleset"), loaded);

    host.sh("truncate -s -20 /etc/nftables/calico-mesos-install.nft");
    let error = host.write("cluster-firewall/table.write").expect_err("the rules are truncated");
    assert!(error.contains("Error: syntax error"), "{error}");
    assert_eq!(host.sh("nft list ruleset"), loaded);
}

const CONTROL: &str = "/usr/local/libexec/calico-mesos-install/firewall";

/// Starts a process with this name that listens on a port.
fn listen(host: &Host, name: &str, port: u16) {
    host.sh(&format!(
        r#"python3 -c 'import signal, socket
open("/proc/self/comm", "w").write("{name}")
server = socket.create_server(("", {port}))
signal.pause()' >/dev/null 2>&1 & echo $! >/run/{port}.pid"#
    ));
    host.wait_for(&format!("ss -ltn | grep :{port}"));
}

#[test]
#[ignore = "needs root and nft"]
fn only_root_services_and_listed_users_reach_the_private_ports_of_a_master_that_is_an_agent() {
    let inventory = "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        ssh.user = 'ops'
        vars.firewall_users = ['2000', 'later']
        hosts = [{ name = 'm1', address = '10.0.0.1', roles = ['master', 'agent'] }]";
    let host = Host::new("m1", inventory);
    host.program("systemctl", r#"[[ $* != *state-copy.service* ]] || printf 'User=\n\nUser=etcd\n'"#);
    host.sh(&format!("echo ops:x:1000:1000::/:/bin/sh >>/etc/passwd && {CONTROL} load"));
    let reaches = |user: u32, address: &str, port: u16| {
        let as_user = format!("setpriv --reuid={user} --regid={user} --clear-groups");
        host.run(&format!("{as_user} bash -c ': </dev/tcp/{address}/{port}'")).is_ok()
    };
    for port in [2181, 5050, 5053, 5051] {
        listen(&host, "service", port);
        for address in ["127.0.0.1", "10.0.0.1"] {
            let reached = [0, 901, 1000, 2000, 65534].map(|user| reaches(user, address, port));
            assert_eq!(reached, [true, true, true, true, port == 5051], "{address}:{port}");
        }
    }
    host.sh(&format!("echo later:x:3000:3000::/:/bin/sh >>/etc/passwd && {CONTROL} restore"));
    assert!(reaches(3000, "127.0.0.1", 2181));
    host.sh(&format!("nft flush ruleset && {CONTROL} restore"));
    assert!(!reaches(65534, "127.0.0.1", 2181));
    assert_eq!(host.sh(&format!("{CONTROL} restore")), "", "an intact table is left alone");
}

#[test]
#[ignore = "needs root and nft"]
fn only_the_ports_of_running_executors_are_closed() {
    let host = Host::new("a1", INVENTORY);
    host.sh(&format!("{CONTROL} load"));
    listen(&host, "mesos-docker-executor", 45211);
    listen(&host, "site", 45212);
    let closed =
        || host.sh(&format!("{CONTROL} restore && nft list ruleset | grep -o 'dport 452.*' || true"));
    assert_eq!(closed(), "dport 45211 reject with tcp reset");
    assert_eq!(host.read("cluster-firewall/table.write").unwrap(), "loaded");
    host.sh(": </dev/tcp/127.0.0.1/45211 && kill $(cat /run/45211.pid)");
    host.wait_for("! ss -ltn | grep :45211");
    assert_eq!(closed(), "");
}
