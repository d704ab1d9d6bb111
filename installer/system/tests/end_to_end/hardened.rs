//! The checks of hardened and unusual hosts, each on a host that is made that way.
//!
//! Lab hosts share the machine's kernel. Its settings (FIPS mode, swap, SELinux) are therefore files that are mounted over those of
//! the kernel, and a unit without a program stands for fapolicyd, which would guard the whole machine.

use crate::harness::Lab;

const MASTER: &str = r#"set -e
mkdir -p /run/sys/kernel /run/sys/crypto && cp /proc/sys/kernel/hostname /proc/sys/kernel/osrelease /run/sys/kernel
echo 1 >/run/sys/crypto/fips_enabled && mount --bind /run/sys /proc/sys
printf 'MemTotal: 4000000 kB\nSwapTotal: 4000000 kB\nSwapFree: 0 kB\n' >/run/meminfo && mount --bind /run/meminfo /proc/meminfo
mkdir -p /etc/audit && printf '%s\n' '-f 2' '-a always,exit -F arch=b64 -S chmod' >/etc/audit/audit.rules
mkdir /etc/fapolicyd && systemd-run -q --unit=fapolicyd sleep infinity
mkdir -p /etc/cloud /var/lib/cloud/data && echo ip-10-0-0-1 >/var/lib/cloud/data/previous-hostname"#;

const AGENT: &str = r#"set -e
mount -t tmpfs -o noexec none /tmp && mount -t tmpfs -o noexec none /var/cache
for group in $(findmnt -nlt cgroup -o TARGET | grep -v systemd); do umount -l "$group"; done
mkdir /etc/fapolicyd && systemd-run -q --unit=fapolicyd sleep infinity
modules=/lib/modules/$(uname -r) && mkdir -p "$modules" && echo kernel/xt_set.ko: >"$modules/modules.dep"
mount -o remount,rw /sys && mkdir -p /sys/fs/selinux/booleans && echo '1 1' >/sys/fs/selinux/booleans/secure_mode_insmod
echo '::1 localhost6 # localhost' >/etc/hosts && : >/etc/resolv.conf
echo 1024 65535 >/proc/sys/net/ipv4/ip_local_port_range && echo 8080,30000-31499 >/proc/sys/net/ipv4/ip_local_reserved_ports
echo 'DefaultEnvironment="HTTP_PROXY=http://127.0.0.1:9" no_proxy=localhost' >>/etc/systemd/system.conf
[ ! -d /sys/module ] || mount -t tmpfs none /sys/module"#;

/// A module stream that is not enabled, with the package of [`Lab::foreign_package`].
const MODULE: &str = "---\ndocument: modulemd\nversion: 2\ndata:\n  name: site\n  stream: one\n  version: 1\n  context: a\n  \
                      arch: noarch\n  summary: A test\n  description: A test\n  license: {module: [MIT]}\n  \
                      artifacts: {rpms: ['zookeeper-0:24-1.noarch']}\n...\n";

#[test]
fn settings_of_hardened_hosts_are_found_before_a_change() {
    let mut lab = Lab::up("hardened", 3, 1).without_docker();
    let masters = ["master-1", "master-2", "master-3"];
    masters.iter().for_each(|master| lab.set_roles(master, &["zookeeper", "etcd", "mesos-master"]));
    lab.install_debs("master-2", &["dnf-plugins-core", "python3-dateutil", "python3-six"]);
    lab.on("master-2", "sed -i 's/^enabled.*/enabled = 0/' /etc/dnf/plugins/local.conf");
    lab.on(
        "master-2",
        "dnf -q versionlock add --raw 'zookeeper-0:3.4.6-1.*' 'etcd-0:3.4.*' 'mesos-dns-0:0.1-1.*'",
    );
    let run = lab.run("validate", &["--hosts", "--limit", "master-2"]);
    run.assert_check("transaction", "master-2", &["zookeeper-0:3.4.6", "dnf versionlock"]);
    assert!(!run.to_string().contains("etcd-0:") && !run.to_string().contains("mesos-dns-0:"), "{run}");

    // The stand-ins need neither control groups nor an executable /tmp.
    lab.set("cluster", "release", "0.28");
    lab.set_roles("master-1", &["zookeeper", "etcd", "mesos-master", "marathon"]);
    lab.set("vars", "marathon_options", toml::toml! { mesos_user = "apps" });
    let packages =
        ["calico-mesos", "calicoctl", "etcd", "marathon", "mesos", "mesos-dns", "net-modules", "zookeeper"];
    lab.set("packages", "provided", packages.to_vec());
    let (real, floating) = (lab.address(102), lab.address(202));
    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    hosts[1].as_table_mut().unwrap().extend(toml::toml! { address = floating ssh = { address = real } });
    lab.set_hosts(hosts);
    lab.on("master-1", MASTER);
    lab.on("agent-1", AGENT);
    add_modular_repository(&lab, "master-3");

    let run = lab.apply().exit(4);
    assert_eq!(run.started(), Vec::<String>::new());
    for (check, host, seen) in [
        ("fips", "master-1", "zookeeper_java_options"),
        ("memory", "master-1", "swapped out"),
        ("audit", "master-1", "`-f 2`"),
        ("cloud-init", "master-1", "`ip-10-0-0-1`"),
        ("executables", "master-1", "dir=/usr/local/libexec/calico-mesos-install/"),
        ("address", "master-2", "no interface on the host has the address"),
        ("transaction", "master-3", "dnf module list"),
        ("control-groups", "agent-1", "freezer"),
        ("executables", "agent-1", "/tmp is mounted with `noexec`"),
        ("executables", "agent-1", "/var/cache is mounted with `noexec`"),
        ("executables", "agent-1", "fapolicyd prevents"),
        ("kernel-modules", "agent-1", "secure_mode_insmod"),
        ("localhost", "agent-1", "127.0.0.1 localhost"),
        ("task-user", "agent-1", "`apps`"),
        ("ephemeral-ports", "agent-1", "31500-32000"),
        ("task-proxy", "agent-1", "/etc/systemd/system.conf"),
    ] {
        run.assert_check(check, host, &[seen]);
    }

    lab.on(
        "master-1",
        "sed -i 's/-f 2/-f 1/' /etc/audit/audit.rules; echo 'preserve_hostname: true' >/etc/cloud/cloud.cfg",
    );
    lab.on("master-1", "echo 'allow perm=any all : dir=/usr/local/libexec/calico-mesos-install/' >/etc/fapolicyd/compiled.rules");
    lab.set("vars", "zookeeper_java_options", vec!["-Dcom.redhat.fips=false"]);
    assert_pass(&lab, "master-1", &["fips", "audit", "cloud-init", "executables"]);

    lab.on("agent-1", "echo 127.0.0.1 localhost >>/etc/hosts && useradd apps");
    lab.on("agent-1", "echo 31000-32000 >/proc/sys/net/ipv4/ip_local_reserved_ports");
    lab.set("vars", "mesos_agent_environment", toml::toml! { no_proxy = "localhost,127.0.0.1,.mesos" });
    assert_pass(&lab, "agent-1", &["localhost", "task-user", "ephemeral-ports", "task-proxy"]);
}

fn assert_pass(lab: &Lab, host: &str, checks: &[&str]) {
    let run = lab.run("validate", &["--hosts", "--limit", host]);
    for check in checks {
        assert!(
            run.events.iter().any(|event| event["name"] == *check && event["ok"] == true),
            "{check}: {run}"
        );
    }
}

fn add_modular_repository(lab: &Lab, host: &str) {
    let directory = lab.foreign_package("zookeeper", "");
    fs_err::write(lab.path("modules.yaml"), MODULE).unwrap();
    let modify = format!("modifyrepo_c --mdtype=modules {} repodata", lab.path("modules.yaml"));
    lab.add_repository(host, &directory, &modify);
}
