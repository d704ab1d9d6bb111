//! A host with an existing Mesos, a rollback, and a reset.

use serde_json::Value;

use crate::disks;
use crate::harness::Lab;

const BY_HAND: &str = "/etc/mesos-slave/isolation";
const FLAG: &str = "/etc/mesos-slave/gc_delay";
/// Everything of a host that a run may change, but for the one parameter that Felix sets until the next boot.
const LISTING: &str = "{ rpm -qa; systemctl list-unit-files --no-legend; nft -s list ruleset
iptables-legacy-save | grep felix; ip6tables-legacy-save | grep felix
systemctl list-units --no-legend 'mesos*' '*docker*'; ip route; ls /sys/class/net
find /etc -xdev ! -name '*-' -printf '%p %M %u %g %l\n'; find /etc -xdev -type f ! -name '*-' -exec sha256sum {} +
sysctl -a --pattern '^net.ipv4.(conf|ip_forward)' | grep -v default.rp_filter; } 2>&1 | sort";
const HOSTS: [&str; 2] = ["master-1", "agent-1"];

#[test]
fn what_is_there_is_adopted_changes_are_taken_back_and_all_of_it_goes_again() {
    let mut lab = Lab::up("taking-back", 1, 1);
    lab.install_by_hand("agent-1", &["mesos-0."]);
    lab.on("agent-1", "iptables -A FORWARD -s 198.51.100.1 -o docker0 -j DROP");
    lab.on("agent-1", &format!("echo by-hand >{BY_HAND}; chmod 0640 {BY_HAND}; echo mine >/etc/mesos/note"));
    let listings = HOSTS.map(|host| lab.on(host, LISTING));
    assert!(listings[1].contains("198.51.100.1"), "filter rules are listed: {}", listings[1]);
    let packages = HOSTS.map(|host| lab.on(host, "rpm -qa | sort"));
    // It begins without three defaults, to roll the steps to them back.
    lab.set("tls", "mode", "off");
    lab.set("vars", "task_dns", false);
    lab.set("vars", "marathon_options", toml::toml! { mesos_user = "root" });
    a_host_with_mesos(&lab);
    lab.run("rollback", &["--yes"]).exit(4);
    steps_to_the_defaults_are_undone_or_refused(&mut lab);
    let tasks = lab.launch_workload();
    there_and_back(&mut lab);
    assert_eq!(lab.tasks(), tasks);
    all_of_it_goes(&lab, &packages);
    for (host, before) in HOSTS.iter().zip(listings) {
        let after = lab.on(host, LISTING);
        let differs = |line: &&str| !before.lines().any(|other| other == *line);
        let new: Vec<&str> = after.lines().filter(differs).collect();
        assert!(new.is_empty() && after.lines().count() == before.lines().count(), "{host}: {new:#?}");
    }
}

fn a_host_with_mesos(lab: &Lab) {
    let plan = lab.run("plan", &["--detailed-exitcode"]).exit(3);
    let plans = plan.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-1");
    let steps = plans.unwrap()["steps"].as_array().unwrap();
    let write = steps.iter().find(|step| step["path"] == BY_HAND).unwrap();
    assert_eq!(write["reason"], "the existing file was not written by this tool");
    assert!(write["diff"].as_str().unwrap().contains("\n-by-hand\n"), "{write}");
    // The first transaction has only the firewall's package.
    let packages = steps.iter().rfind(|step| step["action"] == "packages").unwrap()["changes"].to_string();
    assert!(!packages.contains("mesos-0.28"), "what is the release's already stays as it is: {packages}");

    lab.apply().exit(0);
    lab.on("agent-1", &format!("grep -qx by-hand /var/lib/calico-mesos-install/backup/*{BY_HAND}"));
}

fn steps_to_the_defaults_are_undone_or_refused(lab: &mut Lab) {
    let in_force = |lab: &Lab| {
        let state: Value = serde_json::from_str(&lab.http("master-1", 5050, "/state")).unwrap();
        (state["frameworks"][0]["user"].clone(), lab.on("agent-1", "cat /etc/resolv.conf"))
    };
    let before = in_force(lab);
    lab.unset("vars", "task_dns");
    lab.unset("vars", "marathon_options");
    lab.apply().exit(0);
    let after = in_force(lab);
    assert!(after.0 == "nobody" && after.1 != before.1, "{after:?}");
    lab.run("rollback", &["--yes"]).exit(0);
    assert_eq!(in_force(lab), before);

    lab.unset("tls", "mode");
    lab.apply().exit(0);
    lab.run("rollback", &["--yes"]).exit(4).assert_check("undo", "master-1", &["disable TLS"]);
}

fn there_and_back(lab: &mut Lab) {
    lab.set("vars", "mesos_agent_flags", toml::toml! { gc_delay = "2days" });
    lab.apply().exit(0);
    lab.on("agent-1", &format!("grep -qx 2days {FLAG}"));

    let list = lab.run("rollback", &["--list"]).exit(0);
    let runs: Vec<&Value> = list.events.iter().filter(|event| event["type"] == "earlier-run").collect();
    assert_eq!(runs.len(), 5, "{list}");
    let runs = &runs[3..];
    assert_eq!((&runs[0]["hosts"].as_array().unwrap().len(), &runs[1]["hosts"][0]), (&2, &"agent-1".into()));
    assert!(runs[0]["packages"].to_string().contains("mesos 0.28"), "{list}");

    let master = lab.started("master-1", "mesos-master");
    let run = lab.run("rollback", &["--yes"]).exit(0);
    assert_eq!(run.totals(), [1, 1, 0, 0, 0], "{run}");
    lab.on("agent-1", &format!("! test -e {FLAG}"));
    assert_eq!(lab.started("master-1", "mesos-master"), master);
    lab.run("verify", &[]).exit(1);
    // Forward again, to a run given by its name.
    let name = runs[1]["name"].as_str().unwrap();
    lab.run("rollback", &["--yes", "--to", name]).exit(0);
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
}

fn all_of_it_goes(lab: &Lab, before: &[String; 2]) {
    let refused = lab.run("reset", &[]).exit(2);
    assert!(refused.stderr.contains("--yes"), "{refused}");
    let run = lab.run("reset", &["--yes"]).exit(0);
    assert_eq!(run.totals(), [2, 0, 0, 0, 0], "{run}");
    assert_eq!(Vec::from_iter(lab.tasks()), [""; 0]);
    let stopped =
        |host: &str, unit: &str| run.position("step-finished", host, &format!("stop and disable {unit}"));
    assert!(stopped("agent-1", "mesos-slave.service") < stopped("master-1", "mesos-master.service"), "{run}");
    assert!(stopped("master-1", "mesos-master.service") < stopped("master-1", "zookeeper.service"), "{run}");
    assert_eq!(&HOSTS.map(|host| lab.on(host, "rpm -qa | sort")), before);
    lab.on("master-1", "! systemctl list-unit-files --no-legend | grep -E 'mesos|zookeeper|etcd'");
    lab.on("master-1", "! ls /usr/sbin/mesos-* /etc/mesos-master/[a-z]* 2>/dev/null | grep .");
    // The existing Mesos and the operator's file stay, but Mesos is stopped.
    lab.on("agent-1", "! systemctl is-active mesos-slave && ! ls /calico/* 2>/dev/null");
    for host in HOSTS {
        assert_eq!(lab.on(host, "ls -A /var/cache | grep calico-mesos-install || true"), "");
    }
    lab.on("agent-1", "grep -qx mine /etc/mesos/note && ls /var/lib/mesos");
    lab.on("master-1", "test -d /var/lib/zookeeper");
    assert_eq!(lab.run("reset", &["--yes"]).exit(0).totals(), [0, 2, 0, 0, 0]);

    disks::add(lab);
    let again = lab.apply().exit(0);
    assert_eq!(again.totals(), [2, 0, 0, 0, 0], "{again}");
    disks::a_missing_mount_is_not_taken_for_lost_data(lab);
    docker_restarts_after_a_flush_while_etcd_is_down(lab);
    lab.run("verify", &[]).exit(0);
    // They have processes, interfaces, routes and filter rules, which all outlive the agent.
    lab.apps("launch", &["address-mesos", "address-docker"]).exit(0);
    lab.await_tasks(2);
    lab.run("reset", &["--yes", "--purge-data"]).exit(0);
    assert_eq!(Vec::from_iter(lab.tasks()), [""; 0]);
    lab.on("agent-1", "! test -e /var/lib/mesos");
    lab.on("master-1", "! test -e /var/lib/zookeeper && ! test -e /var/lib/etcd/default.etcd");
    disks::remove_after_purge(lab);
}

/// Docker then cannot delete the endpoints of the containers that it stops.
fn docker_restarts_after_a_flush_while_etcd_is_down(lab: &Lab) {
    lab.on(
        "agent-1",
        "docker network create --driver calico --ipam-driver calico stale && \
         docker run -d --init --net stale --entrypoint sleep \"$(docker inspect -f '{{.Image}}' calico-node)\" 3600 && \
         iptables -t nat -F PREROUTING",
    );
    let status = lab.run("status", &[]).exit(1);
    assert!(status.to_string().contains("its iptables rules were flushed"), "{status}");
    lab.on("master-1", "systemctl stop etcd");
    lab.on("agent-1", "systemctl restart docker && systemctl start calico-libnetwork");
    lab.on("master-1", "systemctl start etcd");
    lab.apply().exit(0);
    lab.on("agent-1", "docker network rm stale");
}

/// The lab has one bare host.
pub(crate) fn requirements_go_with_their_packages_unless_others_need_them(lab: &mut Lab) {
    for (name, requires) in [
        ("top", "ring-a, shared, earlier"),
        ("ring-a", "ring-b"),
        ("ring-b", "ring-a"),
        ("shared", "below"),
        ("below", "bash"),
        ("earlier", "bash"),
        ("mine", "shared"),
        ("library", "bash"),
    ] {
        let directory =
            lab.build_package(name, &format!("Version: 1\nRelease: 1\nRequires: {requires}"), "%files");
        fs_err::create_dir_all(lab.path("site")).unwrap();
        let file = format!("{name}-1-1.noarch.rpm");
        fs_err::copy(directory.join(&file), lab.path("site").join(file)).unwrap();
    }
    lab.add_repository("master-1", &lab.path("site"), "true");
    lab.on("master-1", "dnf -y install earlier");

    let roles = lab.path("roles");
    fs_err::create_dir_all(&roles).unwrap();
    fs_err::write(
        roles.join("top.toml"),
        "description = \"A package\"\npackages = [\"top\", \"earlier\", \"library\"]",
    )
    .unwrap();
    lab.set_roles("master-1", &["top"]);
    lab.set("packages", "provided", vec!["top", "earlier", "library"]);
    lab.run("apply", &["--roles", roles.as_str(), "--yes"]).exit(0);
    lab.on("master-1", "rpm -q ring-b && dnf -y install mine");
    // The new version of a package from before the first run needs one that a run has installed.
    let directory = lab.build_package("earlier", "Version: 2\nRelease: 1\nRequires: library", "%files");
    lab.in_copy("master-1", &directory, "rpm -U earlier-2-1.noarch.rpm");
    lab.run("reset", &["--roles", roles.as_str(), "--yes"]).exit(0);
    let left = lab.on("master-1", "rpm -qa --qf '%{NAME}\\n' | sort | xargs");
    assert_eq!(left, "below earlier lab-host-provides library mine shared");
    lab.unset("packages", "provided");
}
