//! The life of a small cluster: installed, left alone, damaged, repaired, changed.
//!
//! Each test has its own cluster, so that a failure in one does not hide the others.

use crate::cluster::MASTER_UNITS;
use crate::harness::Lab;
use crate::steps::Step;
use crate::{draining, on_call, tasks, volumes};

const AGENT: &str = "mesos-slave.service";
const ISOLATION: &str = "/etc/mesos-slave/isolation";
const RECEIPT: &str = "/var/lib/calico-mesos-install/receipt.json";

/// These units are files of their roles, and in no package.
const UNPACKAGED: &[&str] = &[
    "address-cleanup.service",
    "etcd-relay.service",
    "marathon-watchdog.service",
    "state-copy.service",
    "task-dns.path",
    "volume-gate.service",
];

const INSTALL: Step = ("first apply", |lab| drop(lab.apply().exit(0)));
const DATABASE: Step = ("a database", |lab| volumes::launch(lab));
const VERIFY: Step = ("verify", |lab| drop(lab.run("verify", &[]).exit(0)));

#[test]
fn a_cluster_is_installed_left_alone_and_repaired() {
    booted("life-repairs").take_steps(&[
        ("first apply", |lab| first_apply(lab)),
        ("second apply", |lab| second_apply(lab)),
        ("forged facts", |lab| a_user_without_rights_forges_nothing(lab)),
        ("a file changed by hand", |lab| a_file_changed_by_hand(lab)),
        ("a lost package, unit and receipt", |lab| a_package_a_unit_and_a_receipt_lost(lab)),
        ("a link and lost packages", |lab| a_link_and_lost_packages(lab)),
        VERIFY,
    ]);
}

#[test]
fn settings_are_changed() {
    booted("life-changes").take_steps(&[
        INSTALL,
        ("a changed variable", a_changed_variable),
        ("a flag of agents", a_flag_of_agents),
        ("a saved plan", a_saved_plan),
        ("another cluster's hosts", another_clusters_hosts),
        VERIFY,
    ]);
}

#[test]
fn tasks_run_and_marathon_changes_its_role() {
    booted("life-tasks").take_steps(&[
        INSTALL,
        ("tasks", |lab| tasks::tasks_run_on_agents_until_they_are_removed(lab)),
        ("Marathon's role", volumes::marathon_loses_and_regains_its_role),
    ]);
}

#[test]
fn volumes_outlast_reboots() {
    booted("life-volumes").take_steps(&[INSTALL, DATABASE, ("reboots", volumes::data_outlasts_a_reboot)]);
}

#[test]
fn volumes_are_lost_and_recovered() {
    booted("life-losses").take_steps(&[
        INSTALL,
        DATABASE,
        ("lost volumes", volumes::lost_data_is_named_and_recovered),
    ]);
}

#[test]
fn volumes_are_copied() {
    booted("life-copies").take_steps(&[INSTALL, DATABASE, ("copies", volumes::data_is_copied)]);
}

#[test]
fn a_night_on_call() {
    booted("life-on-call").take_steps(&[
        ("a blocked connection", on_call::a_blocked_connection_is_named_with_its_rule),
        ("exec and run", on_call::commands_run_in_tasks),
        ("a bad deployment", on_call::a_bad_deployment_fails_early_and_is_undone),
        ("tasks that keep dying", on_call::tasks_that_keep_dying_are_reported_with_the_cause),
        ("use and history", on_call::use_and_history_are_reported_even_without_a_host),
        ("a new default", on_call::a_new_default_stops_no_nightly_job),
    ]);
}

#[test]
fn agents_are_drained() {
    let mut lab = booted("life-drains");
    lab.take_steps(&[INSTALL]);
    draining::tasks_run_elsewhere_before_their_agent_gets_other_attributes(lab);
}

/// A master and two agents, on which nothing is installed yet.
fn booted(name: &str) -> Lab {
    // `ensemble` and `rights` restart services under tasks in Docker.
    let mut lab = Lab::up(name, 1, 2).without_docker();
    // A master terminates after this time without ZooKeeper, whose restart takes long on a busy machine.
    lab.set("vars", "mesos_master_flags", toml::toml! { zk_session_timeout = "40secs" });
    lab
}

fn first_apply(lab: &Lab) {
    let refused = lab.run("apply", &[]).exit(2);
    assert!(refused.stderr.contains("--yes"), "{refused}");
    lab.run("verify", &[]).exit(1);

    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");

    lab.assert_runs("master-1", &MASTER_UNITS, &["zookeeper", "etcd", "mesos", "marathon", "mesos-dns"]);
    for agent in ["agent-1", "agent-2"] {
        lab.assert_runs(agent, &["mesos-slave"], &["mesos", "net-modules", "calico-mesos"]);
        assert_eq!(lab.on(agent, "systemctl is-enabled mesos-slave"), "enabled");
    }
    assert_eq!(lab.registered_agents(1), ["agent-1", "agent-2"]);
    assert_eq!(lab.zookeeper_state("master-1"), "standalone");
    assert_eq!(lab.etcd("master-1", "/health")["health"], "true");
    assert_eq!(lab.on("agent-1", &format!("stat -c '%U:%G %a' {RECEIPT}")), "root:root 600");
}

fn second_apply(lab: &Lab) {
    let before = lab.started("agent-1", AGENT);
    let run = lab.apply().exit(0);
    assert_eq!((run.totals(), run.started()), ([0, 3, 0, 0, 0], Vec::new()), "{run}");
    assert_eq!(lab.started("agent-1", AGENT), before);

    let status = lab.run("status", &[]).exit(0);
    for (host, count) in [("master-1", 9), ("agent-1", 7), ("agent-2", 7)] {
        let services = status.host(host)["services"].as_array().unwrap();
        assert_eq!(services.len(), count, "{status}");
        for service in services {
            assert_eq!(
                (&service["healthy"], &service["state"]),
                (&true.into(), &"active".into()),
                "{status}"
            );
            let is_file = UNPACKAGED.iter().any(|it| service["name"] == *it);
            assert_eq!(service["version"].is_string(), !is_file, "{status}");
        }
    }
}

/// A user's process with the name and the arguments of a service, both of which contain forged records.
fn a_user_without_rights_forges_nothing(lab: &Lab) {
    let forge = r#"import ctypes, socket, sys, time
names = {"5": sys.argv[2].encode(), "6": b"x\nshow\tId=a.b"}
ctypes.CDLL(None).prctl(15, names[sys.argv[1]], 0, 0, 0)
held = [socket.create_server(("", 7000 + int(sys.argv[1]))), open("/tmp/x\n1 -> socket:[1]", "w")]
time.sleep(1e6)"#;
    let shown = || {
        let mut events = lab.run("plan", &["--detailed-exitcode"]).exit(0).events;
        events.retain(|event| ["check", "plan", "host"].iter().any(|kind| event["type"] == *kind));
        events
    };
    let (before, hosts) = (shown(), [("master-1", "mesos-master"), ("agent-1", "mesos-slave")]);
    let argument = r#"--quorum=9\nreceipt\t=e30=\npending\tsshd.service"#;
    for (host, name) in hosts {
        lab.on(host, &format!("printf '%s\n' '{forge}' >/tmp/forge.py && chmod 0644 /tmp/forge.py"));
        // The ports 7005 and 7006 in the kernel's notation.
        for (number, port) in [("5", "1B5D"), ("6", "1B5E")] {
            let run = format!("systemd-run -q --uid=nobody --unit=forger-{number} python3 /tmp/forge.py");
            lab.on(host, &format!("{run} {number} {name} \"$(printf -- '{argument}')\""));
            lab.eventually_on(host, "the process", &format!("grep -q ':{port} ' /proc/net/tcp"));
        }
    }
    assert_eq!(shown(), before);
    for (host, _) in hosts {
        lab.on(host, "systemctl stop forger-5 forger-6; rm -f /tmp/forge.py /tmp/x*");
    }

    // Root on an agent claims to be the master's machine.
    let [own, other] = ["agent-1", "master-1"].map(|host| lab.on(host, "cat /etc/machine-id"));
    lab.on("agent-1", &format!("echo {other} >/etc/machine-id"));
    assert_eq!(lab.apply().exit(1).totals(), [0, 2, 0, 0, 1]);
    lab.on("agent-1", &format!("echo {own} >/etc/machine-id"));

    // A receipt that other users can write is not trusted.
    lab.on("agent-1", "chmod o+w /var/lib/calico-mesos-install");
    let run = lab.run("plan", &[]).exit(1);
    assert_eq!(run.totals(), [0, 2, 1, 0, 0], "{run}");
    assert!(run.error("agent-1").contains("/var/lib/calico-mesos-install is not owned by root"), "{run}");
    lab.on("agent-1", "chmod o-w /var/lib/calico-mesos-install");
}

fn a_file_changed_by_hand(lab: &Lab) {
    let others = (lab.started("agent-2", AGENT), lab.started("master-1", "mesos-master"));
    let good = lab.on("agent-1", &format!("cat {ISOLATION}; echo by-hand > {ISOLATION}"));

    let plan = lab.run("plan", &["--detailed-exitcode"]).exit(3);
    let write = format!("write-file {ISOLATION}");
    assert_eq!(
        plan.planned("agent-1"),
        [write.as_str(), "restart mesos-slave.service", "await-healthy mesos-slave.service"]
    );
    for host in ["agent-2", "master-1"] {
        assert_eq!(plan.planned(host), Vec::<String>::new(), "{host}");
    }
    let plans = plan.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-1");
    let write = &plans.unwrap()["steps"][0];
    let diff = write["diff"].as_str().unwrap();
    assert!(diff.contains("\n-by-hand\n") && diff.contains(&format!("\n+{good}\n")), "{diff}");
    assert!(write["reason"].as_str().unwrap().contains("by hand"), "{write}");
    assert_eq!(lab.on("agent-1", &format!("cat {ISOLATION}")), "by-hand", "a plan changes nothing");

    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [1, 2, 0, 0, 0], "{run}");
    assert_eq!(lab.on("agent-1", &format!("cat {ISOLATION}")), good);
    let kept = lab.on("agent-1", &format!("cat /var/lib/calico-mesos-install/backup/*{ISOLATION}"));
    assert_eq!(kept, "by-hand");
    // Mesos would read every other file in the folder as a flag.
    assert_eq!(lab.on("agent-1", "ls -A /etc/mesos-slave | grep -v '^[a-z_]*$' || true"), "");
    assert_eq!((lab.started("agent-2", AGENT), lab.started("master-1", "mesos-master")), others);
}

fn a_package_a_unit_and_a_receipt_lost(lab: &Lab) {
    lab.on("agent-1", "rpm -e --nodeps net-modules && ! rpm -q net-modules");
    lab.on("agent-2", "systemctl disable --now mesos-slave");
    lab.on("master-1", &format!("rm {RECEIPT}"));
    lab.run("verify", &[]).exit(1);
    let status = lab.run("status", &[]).exit(1);
    let services = status.host("agent-2")["services"].as_array().unwrap();
    let agent = services.iter().find(|service| service["name"] == "mesos-slave.service").unwrap();
    assert_eq!(agent["healthy"], false, "{status}");
    let text = lab.status_text();
    assert!(text.contains("`apply` would: enable mesos-slave.service"), "{text}");

    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [2, 1, 0, 0, 0], "{run}");
    assert_eq!(
        run.planned("agent-1"),
        ["packages", "reload-systemd", "restart mesos-slave.service", "await-healthy mesos-slave.service"],
        "what was uploaded once is not sent again"
    );
    assert_eq!(
        run.planned("agent-2"),
        ["enable mesos-slave.service", "start mesos-slave.service", "await-healthy mesos-slave.service"]
    );
    assert_eq!(run.outcome("master-1"), "unchanged");
    lab.assert_runs("agent-1", &["mesos-slave"], &["net-modules"]);
    lab.on("agent-2", "systemctl is-enabled mesos-slave && systemctl is-active mesos-slave");
    lab.on("master-1", &format!("grep -q /etc/zookeeper/zoo.cfg {RECEIPT}"));
    assert_eq!(lab.registered_agents(1), ["agent-1", "agent-2"]);
}

fn a_changed_variable(lab: &mut Lab) {
    let watched =
        [("master-1", "mesos-master"), ("master-1", "etcd"), ("agent-1", AGENT), ("agent-2", AGENT)];
    let before = watched.map(|(host, unit)| lab.started(host, unit));
    let zookeeper = lab.started("master-1", "zookeeper");
    lab.set("vars", "zookeeper_max_client_connections", 61);

    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [1, 2, 0, 0, 0], "{run}");
    assert_eq!(
        run.started(),
        [
            "master-1 write-file /etc/zookeeper/zoo.cfg",
            "master-1 restart zookeeper.service",
            "master-1 await-healthy zookeeper.service"
        ]
    );
    lab.on("master-1", "grep -qx maxClientCnxns=61 /etc/zookeeper/zoo.cfg");
    assert_ne!(lab.started("master-1", "zookeeper"), zookeeper);
    assert_eq!(watched.map(|(host, unit)| lab.started(host, unit)), before);
}

fn a_flag_of_agents(lab: &mut Lab) {
    let master = lab.started("master-1", "mesos-master");
    for (flags, step) in [
        (toml::toml! { gc_delay = "2days" }, "write-file /etc/mesos-slave/gc_delay"),
        (toml::Table::new(), "remove-file /etc/mesos-slave/gc_delay"),
    ] {
        let wanted = !flags.is_empty();
        lab.set("vars", "mesos_agent_flags", flags);
        let run = lab.apply().exit(0);
        assert_eq!(run.totals(), [2, 1, 0, 0, 0], "{run}");
        for agent in ["agent-1", "agent-2"] {
            let steps = [step, "restart mesos-slave.service", "await-healthy mesos-slave.service"];
            assert_eq!(run.planned(agent), steps);
            let flags = lab
                .on(agent, "tr '\\0' '\\n' < /proc/$(systemctl show --value -p MainPID mesos-slave)/cmdline");
            assert_eq!(flags.contains("--gc_delay=2days"), wanted, "{flags}");
        }
        // 20% of two agents is one agent, so the second one restarts only after the first one is healthy.
        let began = run.position("step-started", "agent-2", "restart");
        let other = run.position("step-started", "agent-1", "restart");
        let (first, later) = if other < began { ("agent-1", began) } else { ("agent-2", other) };
        assert!(run.position("step-finished", first, "wait for mesos-slave.service") < later, "{run}");
    }
    assert_eq!(lab.started("master-1", "mesos-master"), master);
}

fn a_saved_plan(lab: &mut Lab) {
    lab.set("vars", "mesos_open_files", 9000);
    let plan = lab.path("plan.json");
    lab.run("plan", &["--out", plan.as_str()]).exit(0);

    lab.on("agent-2", &format!("echo by-hand > {ISOLATION}"));
    let before = ["agent-1", "agent-2"].map(|agent| lab.started(agent, AGENT));
    let refused = lab.run("apply", &["--yes", "--plan", plan.as_str()]).exit(4);
    assert!(refused.stderr.contains("agent-2") && !refused.stderr.contains("agent-1"), "{refused}");
    assert_eq!(refused.started(), Vec::<String>::new());
    assert_eq!(["agent-1", "agent-2"].map(|agent| lab.started(agent, AGENT)), before);
    lab.on("master-1", "! grep 9000 /etc/default/mesos");

    lab.run("plan", &["--out", plan.as_str()]).exit(0);
    let run = lab.run("apply", &["--yes", "--plan", plan.as_str()]).exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");
    lab.on("master-1", "grep 9000 /etc/default/mesos");
    let spent = lab.run("apply", &["--yes", "--plan", plan.as_str()]).exit(4);
    assert_eq!(spent.started(), Vec::<String>::new(), "a plan that was executed no longer fits");
}

/// A link is replaced without changing its target, and missing packages are reinstalled together.
fn a_link_and_lost_packages(lab: &Lab) {
    lab.on("agent-1", "install -m 0600 /etc/mesos/zk /root/real && ln -sf /root/real /etc/mesos/zk");
    lab.on("agent-1", "rpm -e --nodeps net-modules && rpm -e --justdb --nodeps calico-mesos");
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [1, 2, 0, 0, 0], "{run}");
    assert_eq!(lab.on("agent-1", "stat -c '%F %a' /root/real"), "regular file 600");
    assert_eq!(lab.on("agent-1", "stat -c '%F %a' /etc/mesos/zk"), "regular file 644");
    lab.on("agent-1", "rpm -q net-modules calico-mesos");
}

fn another_clusters_hosts(lab: &mut Lab) {
    lab.set("cluster", "name", "another");
    let before = lab.started("master-1", "mesos-master");
    let refused = lab.apply().exit(4);
    assert!(refused.stderr.contains("--adopt"), "{refused}");
    assert_eq!(refused.started(), Vec::<String>::new());
    assert_eq!(lab.started("master-1", "mesos-master"), before);
    lab.run("apply", &["--yes", "--adopt"]).exit(0);
    assert_eq!(lab.apply().exit(0).totals(), [0, 3, 0, 0, 0]);
}
