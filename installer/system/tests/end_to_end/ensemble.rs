//! Three masters: their ensembles form together, and their members restart one after another.

use serde_json::Value;

use crate::acceptance::{backup, expiry, failures};
use crate::cluster::MASTER_UNITS;
use crate::harness::{Lab, Run};
use crate::operations::reboots;

const MASTERS: [&str; 3] = ["master-1", "master-2", "master-3"];

#[test]
fn three_masters_form_quorums_and_are_restarted_one_at_a_time() {
    let mut lab = Lab::up("ensemble", 3, 2);
    let all_hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    // Only the reboots need a second agent.
    lab.remove_hosts(&["agent-2"]);
    lab.take_steps(&[
        ("an interrupted first apply", |lab| form_quorums(lab)),
        ("the hosts in another order", crate::team::another_order_changes_nothing),
        ("restarts, one member at a time", restart_in_turn),
        ("a restart of ZooKeeper's leader", failures::restart_zookeeper_leader),
        ("all masters erased and restored", backup::restore_all_masters),
        ("one master erased", backup::repair_one_master),
        ("expired certificates", expiry::renew_expired_certificates),
    ]);
    lab.set_hosts(all_hosts);
    lab.take_steps(&[
        ("a second agent", |lab| {
            lab.apply().exit(0);
            lab.load_images();
        }),
        ("reboots of all hosts", reboots::an_application_answers_throughout),
    ]);
    reboots::a_quorum_is_kept_despite_a_limit(&lab);
}

fn form_quorums(lab: &Lab) {
    interrupt_once_etcd_is_healthy(lab);
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [4, 0, 0, 0, 0], "{run}");
    assert_eq!(lab.etcd("master-3", "/v2/keys/early")["node"]["value"], "kept");
    for master in MASTERS {
        lab.assert_runs(master, &MASTER_UNITS, &["zookeeper", "etcd", "mesos"]);
    }
    assert_eq!(lab.registered_agents(3), ["agent-1"]);
    assert_quorums(lab);
    crate::dead_member::harms_no_agent(lab);
    lab.launch_workload();
    lab.assert_asking_changes_nothing(&["master-1", "agent-1"]);
    lab.assert_starts_at_most(&["apply", "--yes"], "master-1", 90, 230);
    lab.assert_starts_at_most(&["apply", "--yes"], "agent-1", 80, 215);
    lab.assert_starts_at_most(&["status"], "master-1", 135, 340);
    lab.assert_starts_at_most(&["status"], "agent-1", 115, 310);
}

fn restart_in_turn(lab: &mut Lab) {
    let tasks = lab.await_tasks(2);
    // What a full disk leaves.
    lab.on("master-2", "runuser -u zookeeper -- touch /var/lib/zookeeper/version-2/log.1ffffffff");
    let leader = MASTERS.into_iter().find(|master| lab.zookeeper_state(master) == "leader");
    let watch = lab.watch_zookeeper("agent-1", MASTERS.len());
    lab.set("vars", "zookeeper_snapshots_kept", 4);
    lab.set("vars", "etcd_snapshot_count", 20_000);
    lab.set("vars", "mesos_open_files", 9_000);
    let run = lab.apply().exit(0);
    let answers = lab.watched("agent-1", &watch);
    assert_eq!(run.totals(), [4, 0, 0, 0, 0], "{run}");

    let [zookeeper, etcd, masters, agents] =
        ["zookeeper", "etcd", "mesos-master", "mesos-slave"].map(|unit| restarts(&run, unit));
    for members in [&zookeeper, &etcd, &masters] {
        // One after another: a restart begins only when the one before it is healthy again.
        assert!(members.len() == 3 && members.windows(2).all(|two| two[0].healthy < two[1].begins), "{run}");
    }
    assert_eq!(zookeeper.last().map(|last| last.host.as_str()), leader, "the leader is the last: {run}");
    assert!(zookeeper[2].healthy < masters[0].begins, "{run}");
    assert!(masters[2].healthy < agents[0].begins, "{run}");
    // A round asks the servers one after another. It can miss two of them if a restart ends and the next one begins
    // in between, but this cannot happen in two rounds in a row.
    let down: Vec<bool> = answers.lines().map(|line| line.matches("imok").count() < 2).collect();
    assert!(down.len() > 3, "the ensemble was watched: {answers}");
    assert!(
        !down.windows(2).any(|two| two[0] && two[1]),
        "two of three servers answered at any time: {answers}"
    );

    for master in MASTERS {
        lab.on(master, "grep -qx autopurge.snapRetainCount=4 /etc/zookeeper/zoo.cfg");
    }
    assert_quorums(lab);
    lab.run("verify", &[]).exit(0);
    assert_eq!(lab.await_tasks(2), tasks);
}

/// Kills the first run, writes a key, and stops the members one after another. None of them may count as empty.
fn interrupt_once_etcd_is_healthy(lab: &Lab) {
    let (mut run, mut healthy) = (lab.begin(), 0);
    let all_healthy = run.until(|event| {
        let step = event["step"].as_str().filter(|_| event["type"] == "step-finished");
        healthy += usize::from(step.is_some_and(|step| step.starts_with("wait for etcd.service")));
        healthy == MASTERS.len()
    });
    assert!(all_healthy, "{}", run.end());
    run.kill();
    let curl = "cd /etc/etcd/tls && curl -fsS --cacert ca.pem --cert cert.pem --key key.pem";
    lab.on("master-1", &format!("{curl} -X PUT -d value=kept https://master-1:2379/v2/keys/early"));
    lab.assert_asking_changes_nothing(&MASTERS);
    for master in MASTERS {
        lab.on(master, "systemctl stop etcd");
        let plan = lab.run("plan", &[]).exit(0);
        let steps = plan.events.iter().filter_map(|event| event["steps"].as_array()).flatten();
        let mut starts =
            steps.filter(|step| step["action"] == "start" && step["unit"] == "etcd.service").peekable();
        assert!(starts.peek().is_some() && starts.all(|step| step["reason"] == "it is inactive"), "{plan}");
    }
}

/// The restart of a unit on one host, with the positions of its events in the run.
#[derive(Debug)]
struct Restart {
    host: String,
    begins: usize,
    healthy: usize,
}

/// The restarts of a unit, in the order in which they began.
fn restarts(run: &Run, unit: &str) -> Vec<Restart> {
    let unit = format!("{unit}.service");
    let begun = run.events.iter().enumerate().filter(|(_, event)| {
        event["type"] == "step-started" && event["action"] == "restart" && event["unit"] == unit.as_str()
    });
    let restart = |(begins, event): (usize, &Value)| {
        let host = event["host"].as_str().unwrap().to_owned();
        let healthy = run.position("step-finished", &host, &format!("wait for {unit}"));
        Restart { host, begins, healthy }
    };
    begun.map(restart).collect()
}

fn assert_quorums(lab: &Lab) {
    let mut states = MASTERS.map(|master| lab.zookeeper_state(master));
    states.sort();
    assert_eq!(states, ["follower", "follower", "leader"]);
    for master in MASTERS {
        assert_eq!(lab.etcd(master, "/health")["health"], "true", "etcd on {master}");
        let members = lab.etcd(master, "/v2/members");
        assert_eq!(members["members"].as_array().unwrap().len(), 3, "{members}");
    }
}

impl Lab {
    /// Lets a host query all ZooKeeper servers repeatedly, until [`Lab::watched`].
    fn watch_zookeeper(&self, host: &str, servers: usize) -> String {
        let addresses: Vec<String> = (0..servers).map(|i| self.address(101 + i as u8)).collect();
        let unit = "watch-zookeeper";
        let script = format!(
            "while :; do for a in {}; do (exec 3<>/dev/tcp/$a/2181 && echo ruok >&3 && read -t 2 -n 4 <&3 && echo -n $REPLY); \
             done; echo; sleep 0.2; done 2>/dev/null >> /root/watched",
            addresses.join(" ")
        );
        let quoted = script.replace('\'', r"'\''").replace('$', "$$");
        self.on(host, &format!("systemd-run -q --unit={unit} bash -c '{quoted}'"));
        unit.to_owned()
    }

    /// The answers of the servers, one round a line.
    fn watched(&self, host: &str, unit: &str) -> String {
        self.on(host, &format!("systemctl stop {unit}; sed 's/imok/imok /g' /root/watched | sed '$d'"))
    }
}
