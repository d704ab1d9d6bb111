//! By default, only the declared clients reach the cluster. This machine is the operator.

mod sockets;

use std::net::TcpStream;

use serde_json::json;

use crate::firewall::PACKAGES;
use crate::harness::Lab;

/// A host that has no roles.
const STRANGER: &str = "agent-3";
const TABLE: &str = "table inet calico-mesos-install";
const PASSWORD: &str = "password-of-an-application";
const TASKS: usize = 4;

#[test]
fn a_new_cluster_is_closed_to_strangers() {
    let masters = if system::packages::release() == "lab" { 1 } else { 3 };
    let mut lab = Lab::up("access", masters, 3);
    lab.set_roles(STRANGER, &[]);
    lab.set_roles("agent-2", &["agent", "marathon-lb"]);
    lab.take_steps(&[
        ("install", install),
        ("all sockets", sockets::match_the_table),
        ("the masters' endpoints", endpoints_need_a_credential),
        ("secrets in files", no_user_reads_secrets),
        ("secrets in arguments", no_user_reads_a_docker_tasks_environment),
        ("users of a master", only_root_reaches_the_masters_services),
        ("executors", only_executors_are_closed),
        ("a lost table", a_lost_table_returns),
        ("a host joins and leaves", a_host_joins_and_leaves),
        ("off and on", switching_disturbs_nothing),
        ("firewalld and a reboot", add_firewalld_and_reboot),
        ("all sockets again", sockets::match_the_table),
    ]);
    lab.run("reset", &["--yes", "--limit", "agent-1"]).exit(0);
    assert!(!has_table(&lab, "agent-1"));
}

fn has_table(lab: &Lab, host: &str) -> bool {
    lab.on(host, "nft list tables").contains(TABLE)
}

fn install(lab: &mut Lab) {
    assert_eq!(lab.apply().exit(0).problems("exposure"), [""; 0]);
    lab.launch_workload();
    let app = |id| json!({"id": id, "cmd": "sleep 360000; true", "cpus": 0.1, "mem": 64, "env": {"PASSWORD": PASSWORD}});
    let mut bridge = app("/bridge");
    bridge["container"] = json!({"type": "DOCKER", "docker": {"image": "busybox", "network": "BRIDGE"}});
    fs_err::write(lab.path("apps.json"), json!([app("/host"), bridge]).to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("apps.json").as_str()]).exit(0);
    lab.await_tasks(TASKS);
    lab.run("verify", &[]).exit(0);
}

fn secret(lab: &Lab, name: &str) -> String {
    let secrets: toml::Table = fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
    secrets[name].as_str().unwrap().to_owned()
}

fn endpoints_need_a_credential(lab: &mut Lab) {
    let status = |path: &str, options: &str| {
        lab.on(
            "master-1",
            &format!("curl -s -o /dev/null -w '%{{http_code}}' {options} {}:5050/{path}", lab.address(101)),
        )
    };
    for path in ["teardown", "reserve", "unreserve", "create-volumes", "destroy-volumes", "quota"] {
        assert_eq!(status(path, "-d ''"), "401", "{path}");
    }
    for path in ["machine/down", "master/machine/up", "maintenance/schedule", "observe", "logging/toggle"] {
        assert_eq!(status(path, "-d ''"), "403", "{path}");
    }
    // The stub has neither quotas nor ACLs.
    if system::packages::release() != "lab" {
        let cpus = json!({"name": "cpus", "type": "SCALAR", "scalar": {"value": 1000}});
        let quota = json!({"role": "batch", "guarantee": [cpus]});
        for (principal, expected) in [("agent", "403"), ("framework", "409")] {
            let password = secret(lab, &format!("mesos_{principal}_secret"));
            assert_eq!(status("quota", &format!("-u {principal}:{password} -d '{quota}'")), expected);
        }
    }
    // Growing from one master reads these two.
    assert_eq!(status("quota", &format!("-u framework:{}", secret(lab, "mesos_framework_secret"))), "200");
    assert_eq!(status("maintenance/status", ""), "200");
}

fn no_user_reads_secrets(lab: &mut Lab) {
    // Unlike Mesos, its stub runs each task as a transient unit, whose file has the environment.
    let search = format!(
        "grep -rlsF -D skip --exclude='mesos-????????-*.service' -e {PASSWORD} -e {} \
         /etc /run /tmp /var/log /var/lib/{{mesos,zookeeper,calico}}*",
        secret(lab, "mesos_zookeeper_secret")
    );
    assert_ne!(lab.try_on("master-1", &search).1, "");
    for host in ["master-1", "agent-1", "agent-2"] {
        assert_eq!(lab.try_on(host, &format!("runuser -u deploy -- {search}")).1, "", "{host}");
    }
}

fn a_lost_table_returns(lab: &mut Lab) {
    for verb in ["start", "reload", "restart", "stop"] {
        lab.on("master-1", &format!("systemctl {verb} nftables"));
        assert!(has_table(lab, "master-1"), "{verb}");
    }
    let signal = |name: &str| {
        for host in ["master-1", "agent-1"] {
            lab.on(host, &format!("systemctl kill -s {name} cluster-firewall"));
        }
    };
    signal("STOP");
    lab.on("master-1", "nft flush ruleset");
    lab.on("agent-1", "nft flush chain inet calico-mesos-install output");
    let run = lab.run("verify", &[]).exit(1);
    run.assert_check("firewall", "agent-2", &["master-1:2380 is open to this host"]);
    run.assert_check("firewall", "agent-1", &["master-1:2181 is open to this host's users"]);
    signal("CONT");
    let is_restored = "nft list chain inet calico-mesos-install output | grep local_users";
    lab.eventually_on("master-1", "the table", is_restored);
    lab.eventually_on("agent-1", "the table", is_restored);
    lab.on("agent-1", "nft flush chain inet calico-mesos-install output");
    lab.eventually_on("agent-1", "the table after the same damage", is_restored);
}

fn no_user_reads_a_docker_tasks_environment(lab: &mut Lab) {
    let on_agents = |script: &str| ["agent-1", "agent-2"].map(|agent| lab.on(agent, script)).concat();
    assert!(on_agents("docker ps -q | xargs docker inspect -f '{{.Config.Env}}'").contains(PASSWORD));
    let commands = on_agents("ps -eww -o args");
    assert!(commands.contains("--name mesos-") && !commands.contains(PASSWORD), "{commands}");
}

fn only_root_reaches_the_masters_services(lab: &mut Lab) {
    let own = lab.address(101);
    for (address, port) in
        [("127.0.0.1", 2181), (&own, 2181), (&own, 5050), (&own, 5053), (&lab.address(102), 5051)]
    {
        let reaches = |user| {
            lab.try_on("master-1", &format!("runuser -u {user} -- bash -c ': </dev/tcp/{address}/{port}'")).0
                == 0
        };
        assert_eq!(["root", "nobody"].map(reaches), [true, false], "{address}:{port}");
    }
}

/// Mesos' stub has no executors, so a process takes the name of one.
fn only_executors_are_closed(lab: &mut Lab) {
    for (name, port) in [("site", 20001), ("mesos-executor", 20002)] {
        let program = format!(
            r#"import signal, socket; open("/proc/self/comm", "w").write("{name}"); s = socket.create_server(("", {port})); signal.pause()"#
        );
        lab.on("agent-1", &format!("systemd-run -q --unit=listener-{port} python3 -c '{program}'"));
        lab.eventually_on("agent-1", "the listener", &format!(": </dev/tcp/{}/{port}", lab.address(102)));
    }
    let connect = |port: &str| format!(": </dev/tcp/{}/{port}", lab.address(102));
    let ports = lab.on(
        "agent-1",
        r#"ss -Hltnp | awk '/"mesos-(executor|docker-ex)"/ { sub(".*:", "", $4); print $4 }'"#,
    );
    assert!(ports.contains("20002"), "{ports}");
    for port in ports.lines() {
        lab.eventually_on(STRANGER, "a closed port", &format!("! bash -c '{}'", connect(port)));
    }
    lab.on(STRANGER, &connect("20001"));
    lab.on("agent-1", "systemctl stop listener-20001 listener-20002");
}

fn a_host_joins_and_leaves(lab: &mut Lab) {
    let request = format!("curl -sSf -m 5 {}:5050/health", lab.address(101));
    lab.set_roles(STRANGER, &["mesos-dns"]);
    lab.run("apply", &["--yes", "--limit", STRANGER]).exit(4).assert_check(
        "admission",
        STRANGER,
        &["Add `master-1"],
    );
    lab.apply().exit(0);
    lab.on(STRANGER, &request);
    lab.set_roles(STRANGER, &[]);
    lab.apply().exit(0);
    assert_ne!(lab.try_on(STRANGER, &request).0, 0);
    assert!(!has_table(lab, STRANGER));
}

fn switching_disturbs_nothing(lab: &mut Lab) {
    let (tasks, balancer) = (lab.tasks(), lab.on("agent-2", "hostname -I | cut -d ' ' -f 1"));
    for (firewall, is_on) in [("host", false), ("nftables", true)] {
        lab.set("access", "firewall", firewall);
        lab.set("vars", "mesos_hardening", is_on);
        let mut running = lab.begin();
        assert!(
            !running.until(|_| TcpStream::connect((balancer.as_str(), 9090)).is_err()),
            "a connection failed"
        );
        assert_eq!(running.end().exit(0).problems("exposure").len(), usize::from(!is_on));
        assert_eq!(has_table(lab, "agent-1"), is_on);
        assert_eq!(lab.await_tasks(TASKS), tasks);
    }
}

fn add_firewalld_and_reboot(lab: &mut Lab) {
    let packages: Vec<&str> = PACKAGES.into_iter().filter(|name| *name != "network-manager").collect();
    for host in ["master-1", "agent-1", "agent-2"] {
        lab.install_debs(host, &packages);
        // The start of firewalld deletes Docker's rules.
        lab.on(host, "systemctl enable --now firewalld && firewall-cmd --state");
        lab.on(host, "! command -v docker || systemctl restart docker");
        lab.run("apply", &["--yes", "--limit", &format!("@master,{host}")]).exit(0);
    }
    lab.lose_power(None);
    let started = |unit: &str| -> u64 {
        lab.on("master-1", &format!("systemctl show --value -p ActiveEnterTimestampMonotonic {unit}"))
            .parse()
            .unwrap()
    };
    lab.await_tasks(TASKS);
    assert!((1..started("zookeeper")).contains(&started("cluster-firewall")));
    lab.run("verify", &[]).exit(0);
}
