//! Hosts that others have set up: every obstacle is found before anything is changed, and its remedy works.

use crate::harness::Lab;
use crate::mesosphere;

/// What a site did to its agent: hardening, a cloud's host name, a proxy, and a Docker of its own.
const AGENT: &str = r#"
printf 'localpkg_gpgcheck=1\n' >>/etc/dnf/dnf.conf
echo ip-10-0-0-2 >/etc/hostname
ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime
mkdir -p /var/lib/mesos && mount -t tmpfs -o noexec none /var/lib/mesos
cp /etc/docker/daemon.json /root/daemon.json
sed -i 's/^{/{"cluster-advertise": "eth1:2376", "bip": "10.9.0.1\/24", /' /etc/docker/daemon.json
mkdir -p /etc/systemd/system/docker.service.d
printf '[Service]\nEnvironment=HTTP_PROXY=http://127.0.0.1:9\n' >/etc/systemd/system/docker.service.d/http-proxy.conf
printf 'http_proxy=http://127.0.0.1:9\nhttps_proxy=http://127.0.0.1:9\n' >>/etc/environment
"#;

#[test]
fn obstacles_on_the_hosts_of_others_are_found_before_a_change_and_their_remedies_work() {
    let mut lab = Lab::up("site-hosts", 1, 1);
    lab.set("cluster", "containerizers", vec!["docker".to_owned()]);
    lab.in_copy("agent-1", &lab.foreign_package("docker-ce-cli", "/usr/bin/docker"), "rpm -i *.rpm");
    lab.on("agent-1", AGENT);
    mesosphere::install(&lab);
    lab.on("master-1", "echo 'exclude=zoo* kernel*' >>/etc/dnf/dnf.conf");
    protections_must_be_chosen_for_a_running_service(&mut lab);

    let run = lab.apply().exit(4);
    assert_eq!(run.started(), Vec::<String>::new());
    run.assert_check("transaction", "master-1", &["zookeeper is excluded", "/etc/dnf/dnf.conf"]);
    run.assert_check("transaction", "agent-1", &["/usr/bin/docker belongs to docker-ce-cli", "dnf remove"]);
    run.assert_check("hostname", "agent-1", &["`ip-10-0-0-2` after the next reboot", "set-hostname agent-1"]);
    run.assert_check("time-zone", "agent-1", &["UTC+0900", "timedatectl"]);
    run.assert_check("executables", "agent-1", &["noexec", "mesos_agent_work_dir"]);
    run.assert_check("transaction", "agent-1", &["the host accepts only signed packages"]);
    run.assert_check("docker-config", "agent-1", &["daemon.json has these keys: cluster-advertise"]);

    // A repository that is gone hides everything else that the package manager would say.
    lab.on(
        "master-1",
        "sed -i '/^exclude/d' /etc/dnf/dnf.conf; printf '[gone]\nname=gone\nbaseurl=http://127.0.0.1:9/\ngpgcheck=0\n\
         skip_if_unavailable=0\n' >/etc/yum.repos.d/gone.repo",
    );
    let run = lab.run("plan", &[]).exit(4);
    run.assert_check("repositories", "master-1", &["`gone` does not respond", "`enabled=0` under `[gone]`"]);

    // The remedies, as the findings say them.
    lab.on("master-1", "echo enabled=0 >>/etc/yum.repos.d/gone.repo");
    lab.on(
        "agent-1",
            "dnf -y remove docker-ce-cli && sed -i '/^localpkg/d' /etc/dnf/dnf.conf && hostnamectl set-hostname agent-1 && \
             timedatectl set-timezone UTC && mount -o remount,exec /var/lib/mesos && cp /root/daemon.json /etc/docker/daemon.json",
    );
    let run = lab.apply().exit(0);
    let proxies = lab.on("agent-1", "docker info -f '{{.HTTPProxy}} {{.NoProxy}}'");
    assert_eq!(proxies.trim(), "http://127.0.0.1:9", "the relay on loopback needs no exception");
    assert_eq!(run.totals(), [2, 0, 0, 0, 0], "{run}");
    run.assert_check("unit-files", "agent-1", &["existing drop-in", "http-proxy.conf"]);
    let own = |event: &&serde_json::Value| {
        event["type"] == "check" && event["name"] != "kernel-modules" && event["name"] != "generated"
    };
    assert_eq!(run.events.iter().filter(own).count(), 1, "no other finding is left: {run}");
    mesosphere::assert_replaced(&lab);
    lab.on("agent-1", "docker network create --driver calico --ipam-driver calico databases");
    lab.run("verify", &[]).exit(0);
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
}

/// The site's ZooKeeper runs, so an omitted key may not turn a protection on.
fn protections_must_be_chosen_for_a_running_service(lab: &mut Lab) {
    let refused = lab.apply().exit(4);
    assert_eq!(refused.started(), Vec::<String>::new());
    for line in ["secrets = false", "firewall = \"host\"", "mesos_hardening = false"] {
        assert!(refused.stderr.contains(line), "{line}: {refused}");
    }
    lab.set("access", "secrets", "secrets.toml");
    lab.set("access", "firewall", "nftables");
    lab.set("tls", "mode", "generate");
    lab.set("vars", "marathon_options", toml::toml! { mesos_user = "nobody" });
    lab.set("vars", "mesos_hardening", true);
    lab.set("vars", "state_copy", true);
}
