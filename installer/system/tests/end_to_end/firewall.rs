//! The real firewalld and NetworkManager: ports of roles are opened at runtime and permanently, and closed after the
//! roles are removed. Calico's interfaces stay unmanaged.

use std::net::TcpStream;
use std::time::Duration;

use crate::harness::Lab;
use crate::network::PRELUDE;

/// Debian's firewalld and NetworkManager with those dependencies that lab hosts lack, except polkit, which only desktops need.
pub(crate) const PACKAGES: [&str; 21] = [
    "firewalld",
    "gir1.2-glib-2.0",
    "gir1.2-nm-1.0",
    "ipset",
    "libbluetooth3",
    "libgirepository-1.0-1",
    "libipset13",
    "libjansson4",
    "libmm-glib0",
    "libndp0",
    "libnewt0.52",
    "libnftables1",
    "libnm0",
    "libslang2",
    "libteamdctl0",
    "network-manager",
    "nftables",
    "python3-cap-ng",
    "python3-firewall",
    "python3-gi",
    "python3-nftables",
];

/// The cluster's internal ports on each host.
const INNER: [(&str, u8, &[u16]); 2] = [
    ("agent-1", 102, &[53, 179, 5051, 8123]),
    ("master-1", 101, &[53, 2181, 2379, 2380, 2888, 3888, 5050, 5053, 5055, 8080, 8123]),
];

#[test]
fn firewalld_and_network_manager_are_told_what_roles_need() {
    let mut lab = Lab::up("firewall", 1, 1).without_docker();
    // The tool's own table would hide what firewalld admits. `access` has both.
    lab.set("access", "firewall", "host");
    lab.unset("access", "from");
    for (host, ..) in INNER {
        lab.install_debs(host, &PACKAGES);
        lab.on(host, "systemctl start firewalld NetworkManager && firewall-cmd --state");
    }
    // The default behaviour of NetworkManager: it manages the interface.
    add_interface(&lab, "cali0");
    wait_until(&lab, "cali0", "[3-9]?\\ *");

    // Without open ports no service would become healthy, because hosts connect to each
    // other through their firewalls.
    assert_eq!(lab.apply().exit(0).outcome("agent-1"), "changed");
    // firewalld lets the host forward the packets of tasks.
    lab.run("verify", &["--tasks"]).exit(0);
    a_task_reaches_its_agent_from_another_zone(&lab);
    // This machine is not a host of the cluster.
    assert_reached(&lab, false);

    // NetworkManager read its new configuration while running. Once it manages the interface that was added last,
    // it has left out the one before.
    add_interface(&lab, "cali1");
    add_interface(&lab, "other0");
    wait_until(&lab, "other0", "[3-9]?\\ *");
    wait_until(&lab, "cali1", "10\\ *");

    // Ports that were closed manually are opened again; ports that were opened manually stay. A port that an earlier
    // version opened for everyone is closed: only the receipt shows that the tool had opened it.
    lab.on(
        "agent-1",
        "firewall-cmd -q --remove-rich-rule=\"$(firewall-cmd --list-rich-rules | grep 5051 | grep ipset)\" && \
         firewall-cmd -q --permanent --add-port 9/tcp && \
         for when in '' --permanent; do firewall-cmd -q $when --add-port 179/tcp; done && \
         sed -i 's|port 179/tcp for the cluster|port 179/tcp|' /var/lib/calico-mesos-install/receipt.json",
    );
    assert_eq!(open(&lab, "agent-1", "--permanent"), ["9/tcp", "179/tcp"]);
    assert_eq!(lab.apply().exit(0).totals(), [1, 1, 0, 0, 0]);
    lab.on("agent-1", "firewall-cmd -q --reload");
    assert_eq!(open(&lab, "agent-1", ""), ["9/tcp"]);
    assert_reached(&lab, false);

    // Another network must only add an entry: a reload of firewalld would drop the port that is open at runtime only.
    lab.on("agent-1", "firewall-cmd -q --add-port 10/tcp");
    lab.set("access", "from", vec![format!("{}/32", lab.address(1))]);
    assert_eq!(lab.apply().exit(0).totals(), [2, 0, 0, 0, 0]);
    assert_eq!(open(&lab, "agent-1", ""), ["9/tcp", "10/tcp"]);
    assert_reached(&lab, true);

    lab.run("reset", &["--yes"]).exit(0);
    for (host, ..) in INNER {
        assert!(!lab.on(host, "firewall-cmd --get-policies").contains("calico"), "{host}");
        lab.on(host, "firewall-cmd -q --reload");
        let left = lab.on(host, "firewall-cmd --list-rich-rules; firewall-cmd --get-ipsets");
        assert_eq!(left, "", "{host}");
    }
    assert_eq!(open(&lab, "agent-1", ""), ["9/tcp"]);
}

/// The interfaces of tasks are in the default zone, and that of the host's address may be in another one.
fn a_task_reaches_its_agent_from_another_zone(lab: &Lab) {
    lab.on(
        "agent-1",
        &format!("{PRELUDE}\ntask zoned '[]'; firewall-cmd -q --zone=work --add-interface=cali+"),
    );
    let ask = format!(
        "nsenter -t $(cat /run/tasks/zoned) -n curl -sSf -m 2 http://{}:5051/health",
        lab.address(102)
    );
    lab.eventually_on("agent-1", "the agent's answer to a task", &ask);
    lab.on("agent-1", "firewall-cmd -q --zone=work --remove-interface=cali+");
}

/// Whether this machine reaches the cluster's internal ports. It always reaches sshd.
#[track_caller]
fn assert_reached(lab: &Lab, wanted: bool) {
    let reaches = |place: u8, port: u16| {
        let address = format!("{}:{port}", lab.address(place)).parse().unwrap();
        match TcpStream::connect_timeout(&address, Duration::from_secs(5)) {
            Ok(_) => true,
            // BIRD does not listen without a peer. firewalld rejects with another error.
            Err(error) => port == 179 && error.kind() == std::io::ErrorKind::ConnectionRefused,
        }
    };
    for (host, place, ports) in INNER {
        assert!(reaches(place, 22), "{host}: sshd");
        // A single ZooKeeper server does not listen on the ports for other servers.
        for port in ports.iter().filter(|port| !wanted || ![2888, 3888].contains(*port)) {
            assert_eq!(reaches(place, *port), wanted, "{host}: {port}");
        }
    }
}

/// Creates an interface on the agent, connected by a veth pair.
fn add_interface(lab: &Lab, name: &str) {
    lab.on(
        "agent-1",
        &format!(
            "ip link add {name} type veth peer name {name}x && ip link set {name} up && ip link set {name}x up"
        ),
    );
}

/// Waits until NetworkManager's state of an interface on the agent matches the pattern. State 10 is unmanaged,
/// states from 30 on are managed.
fn wait_until(lab: &Lab, interface: &str, pattern: &str) {
    let state = format!("nmcli -t -g GENERAL.STATE device show {interface} 2>/dev/null");
    let script = format!("state=$({state}); echo \"$state\"; case $state in {pattern}) ;; *) exit 1 ;; esac");
    lab.eventually_on("agent-1", &format!("{interface} in a state {pattern}"), &script);
}

/// The ports that are open for everyone in the host's firewall: at runtime, or with `--permanent` after a restart.
fn open(lab: &Lab, host: &str, option: &str) -> Vec<String> {
    let listed = lab.on(host, &format!("firewall-cmd {option} --list-ports"));
    let mut ports: Vec<String> = listed.split_whitespace().map(str::to_owned).collect();
    ports.sort_by_key(|port| port.split('/').next().and_then(|number| number.parse::<u16>().ok()));
    ports
}
