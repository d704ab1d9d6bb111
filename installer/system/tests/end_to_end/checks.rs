//! The checks before a run: many problems at once are reported by one run, which changes nothing on the hosts.

use crate::harness::{Lab, Run};
use crate::refusals;

const HOSTS: [&str; 3] = ["master-1", "agent-1", "agent-2"];

const EARLIER_INSTALLATION: &str = r"set -e
printf '[Service]\nExecStart=/opt/zookeeper/bin/start\n' >/etc/systemd/system/zookeeper.service
printf '[Service]\nEnvironmentFile=-/etc/sysconfig/marathon\nExecStart=/bin/true\n' >/usr/lib/systemd/system/marathon.service
mkdir -p /etc/sysconfig && echo MARATHON_HTTP_CREDENTIALS=admin:hunter2 >/etc/sysconfig/marathon";

#[test]
fn everything_that_is_broken_is_said_at_once_and_no_host_is_changed() {
    let mut lab = Lab::up("checks", 1, 2).without_docker();
    refusals::what_is_wrong_with_keys_and_packages_is_found_before_any_host_is_changed(&mut lab);
    let run = lab.run("validate", &["--hosts"]).exit(0);
    assert!(run.events.iter().any(|event| event["type"] == "check" && event["ok"] == true), "{run}");
    assert_eq!(run.totals(), [0, 3, 0, 0, 0], "{run}");

    the_operator_is_not_locked_out(&mut lab);

    lab.on("master-1", "systemd-run -q --unit=squatter python3 -m http.server 5050");
    lab.on("agent-1", "hostname agent-2");
    let clock = r#"printf '#!/bin/sh\nexec /usr/bin/date -d "+2 hours" "$@"\n' >/usr/local/bin/date"#;
    lab.on("agent-1", &format!("{clock} && chmod 0755 /usr/local/bin/date"));
    lab.on("agent-2", "mkdir -p /etc/mesos-slave && echo x >'/etc/mesos-slave/isolation~'");
    lab.on("agent-2", "mount -t tmpfs -o size=256k none /var/log");
    lab.on("agent-2", &format!("ip route add unreachable {}", lab.address(101)));
    lab.on("agent-2", &format!("echo '{} master-1' >>/etc/hosts", lab.address(199)));
    lab.install_module_for("agent-1", "0.28.1");
    lab.on("master-1", EARLIER_INSTALLATION);

    let before = HOSTS.map(|host| lab.digest(host));
    assert_all_found(&lab.apply().exit(4));
    assert_all_found(&lab.run("plan", &[]).exit(4));
    assert_all_found(&lab.run("validate", &["--hosts"]).exit(4));
    let unknown = lab.run("apply", &["--yes", "--skip-check", "stray-flag"]).exit(2);
    assert!(unknown.stderr.contains("did you mean `stray-flags`?"), "{unknown}");
    let skipped = lab.run("plan", &["--skip-check", "ports", "--skip-check", "clock"]).exit(4);
    for name in ["ports", "clock"] {
        assert!(skipped.events.iter().all(|event| event["name"] != name), "{name} was skipped");
    }
    assert_eq!(HOSTS.map(|host| lab.digest(host)), before, "no host was changed");
}

/// An agent sees this machine at an address in the network of Docker's bridge, as it would see an office behind a router.
fn the_operator_is_not_locked_out(lab: &mut Lab) {
    let (inventory, gateway) = (lab.inventory.clone(), lab.address(1));
    lab.set("cluster", "containerizers", vec!["docker"]);
    let chain = "chain input { type nat hook input priority 100; tcp dport 22 snat to 172.17.5.5; }";
    lab.on(
        "agent-1",
        &format!("ip route add 172.17.5.5 via {gateway} && with-debian nft 'table ip office {{ {chain}; }}'"),
    );
    // sudo hides `SSH_CONNECTION`.
    for user in ["root", "deploy"] {
        lab.set("ssh", "user", user);
        let run = lab.run("validate", &["--hosts"]);
        run.assert_check(
            "ip-pool",
            "agent-1",
            &["172.17.5.5 of this SSH connection", "docker_bridge_network"],
        );
    }
    lab.on("agent-1", "with-debian nft delete table ip office");
    lab.inventory = inventory;
    lab.set("ssh", "user", "root");
}

#[track_caller]
fn assert_all_found(run: &Run) {
    assert_eq!(run.started(), Vec::<String>::new());
    run.assert_check("ports", "master-1", &["5050", "python3", "systemctl disable --now squatter.service"]);
    run.assert_check("unit-files", "master-1", &["/etc/systemd/system/zookeeper.service overrides"]);
    run.assert_check("unit-files", "master-1", &["/etc/sysconfig/marathon", "MARATHON_HTTP_CREDENTIALS"]);
    assert!(!run.to_string().contains("hunter2"), "{run}");
    run.assert_check("hostname", "agent-1", &["agent-2", "hostnamectl set-hostname agent-1"]);
    run.assert_check("clock", "agent-1", &["ahead", "ntpd"]);
    run.assert_check("stray-flags", "agent-2", &["/etc/mesos-slave/isolation~", "Delete"]);
    run.assert_check("disk-space", "agent-2", &["/var/log", "Free some space"]);
    run.assert_check("names", "agent-2", &["master-1", ".199", "/etc/hosts"]);
    run.assert_check("reachability", "agent-2", &["master-1", "5050", "2181", "firewalls"]);
    run.assert_check("module-version", "agent-1", &["0.28.1", "rpm -e net-modules"]);
}

impl Lab {
    /// The digest of everything on a host that an installation would change.
    fn digest(&self, host: &str) -> String {
        self.on(
            host,
            "{ find /etc /calico /usr /var/cache/calico-mesos-install /var/lib/zookeeper -xdev -type f -printf '%p %s %C@\n' \
             2>/dev/null | sort; rpm -qa | sort; systemctl list-unit-files --no-legend; \
             ls -A /var/lib/calico-mesos-install 2>/dev/null | grep -vx -e lock -e holder -e work.lock; } | sha256sum",
        )
    }

    /// Installs a package `net-modules` that was built for another version of Mesos, ignoring its requirements.
    fn install_module_for(&self, host: &str, mesos: &str) {
        let tags = format!("Version: 0.2.0\nRelease: 9\nRequires: mesos = {mesos}");
        self.in_copy(host, &self.build_package("net-modules", &tags, "%files"), "rpm -i --nodeps *.rpm");
    }
}
