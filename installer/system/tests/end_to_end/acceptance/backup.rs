//! Masters lose their data, and are brought back as docs/emergencies.md says.

use std::collections::BTreeSet;

use super::keeping_tasks;
use crate::emergencies::Procedure;
use crate::harness::Lab;

const MASTERS: [&str; 3] = ["master-1", "master-2", "master-3"];

/// Erases the data of a master, and its memory of earlier passwords.
const ERASE: &str = "systemctl stop marathon mesos-master etcd zookeeper &&
rm -rf /var/lib/{etcd,zookeeper,mesos} /var/lib/calico-mesos-install/{passwords,runs}";

const CALICOCTL: &str = "ETCD_AUTHORITY=127.0.0.1:379 calicoctl";

const ETCDCTL: &str = "cd /etc/etcd/tls &&
ETCDCTL_API=3 etcdctl --endpoints=https://$(hostname):2379 --cacert=ca.pem --cert=cert.pem --key=key.pem";

/// Prints the addresses that containers really have, whatever Calico and Marathon believe.
const ADDRESSES: &str =
    "find /proc/[0-9]*/ns/net -printf '%l %p\\n' 2>/dev/null | sort -u -k 1,1 | while read -r _ path; do
nsenter --net=$path ip -o -4 address show to 192.168.0.0/16 2>/dev/null; done | awk '{ print $4 }'";

/// After the backup one task ends, others begin, and a secret is replaced. Then all masters lose their data.
pub(crate) fn restore_all_masters(lab: &mut Lab) {
    let file = lab.path("cluster.backup");
    let rule = "rule add inbound allow tcp from tag web to ports 5432";
    lab.on("agent-1", &format!("{CALICOCTL} profile add saved && {CALICOCTL} profile saved {rule}"));
    lab.on("agent-1", "docker network create --driver calico --ipam-driver calico kept");
    lab.on("agent-1", "docker run -d --name ended --net kept busybox");
    lab.on("master-1", &format!("{ETCDCTL} put saved 'by version 3'"));
    let tasks = lab.tasks();
    lab.run("backup", &["--out", file.as_str()]).exit(0);

    // Marathon does not know this container, so only the restore can keep its address from being used twice.
    lab.on("agent-1", "docker run -d --name newer --net kept busybox && docker rm -f ended");
    launch(lab, "newer", 1);
    for master in MASTERS {
        lab.on(master, ERASE);
    }
    let mut secrets: toml::Table = fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
    secrets.remove("mesos_zookeeper_secret").unwrap();
    fs_err::write(lab.path("secrets.toml"), secrets.to_string()).unwrap();

    let refused = lab.run("restore", &[file.as_str(), "--yes", "--limit", "@master"]).exit(4);
    refused.assert_check("restore", "agent-1", &["--powered-off agent-1"]);
    plan_without_an_agent_that_is_off(lab, file.as_str());
    interrupt_a_restore(lab, file.as_str());
    let procedure = Procedure::of("erased-masters").until(lab, "restore");

    lab.on("master-1", "ls /var/lib/calico-mesos-install/backup/before-restore-*/var/lib/etcd/*/member/wal");
    assert_eq!(lab.on("agent-1", "docker inspect -f {{.State.Running}} newer"), "false");
    assert!(lab.on("agent-1", &format!("{CALICOCTL} profile saved rule show")).contains("5432"));
    assert_eq!(lab.on("master-3", &format!("{ETCDCTL} get saved --print-value-only")), "by version 3");
    // Docker refuses that for a network which it does not have, or which has endpoints.
    lab.on("agent-1", "docker network rm kept");
    procedure.finish(lab);
    assert_eq!(lab.await_tasks(tasks.len()), tasks, "the saved tasks have kept running");
    new_tasks_get_addresses_of_their_own(lab);
    lab.await_tasks(tasks.len());
}

/// The only master is replaced by another host while it still runs, and then takes its place again.
pub(super) fn restore_on_another_master(lab: &mut Lab) {
    let (file, tasks) = (lab.path("cluster.backup"), lab.tasks().len());
    for (old, new) in [("master-1", "master-2"), ("master-2", "master-1")] {
        lab.run("backup", &["--out", file.as_str()]).exit(0);
        lab.set_roles(old, &[]);
        lab.set_roles(new, &["master"]);
        let refused = lab.run("restore", &[file.as_str(), "--yes", "--limit", "@master,@agent"]).exit(4);
        assert!(refused.to_string().contains("etcd is still running at"), "{refused}");
        lab.run("restore", &[file.as_str(), "--yes"]).exit(0);
        lab.on(old, "! systemctl is-active etcd zookeeper mesos-master marathon");
        lab.run("verify", &[]).exit(0);
    }
    lab.await_tasks(tasks);
    new_tasks_get_addresses_of_their_own(lab);
}

/// An agent that does not answer holds up a restore, unless the operator says that it is switched off.
fn plan_without_an_agent_that_is_off(lab: &mut Lab, file: &str) {
    let (mut hosts, address) = (lab.inventory["hosts"].as_array().unwrap().clone(), lab.address(150));
    hosts.push(toml::toml! { name = "off" address = address roles = ["agent"] }.into());
    lab.set_hosts(hosts);
    lab.run("restore", &[file, "--dry-run"]).exit(4).assert_check("restore", "off", &["--powered-off off"]);
    lab.run("restore", &[file, "--dry-run", "--powered-off", "off", "--abandon-volumes"]).exit(0);
    lab.remove_hosts(&["off"]);
}

/// Kills the tool when the services are stopped, and some data is in place.
fn interrupt_a_restore(lab: &Lab, file: &str) {
    let mut restore = lab.begin_command("restore", &[file, "--yes"]);
    assert!(restore.until(|event| event["step"] == "load the etcd data"), "{}", restore.end());
    restore.kill();
    lab.apply().exit(4).assert_check("unfinished-restore", "agent-1", &["Run `restore` again"]);
}

fn new_tasks_get_addresses_of_their_own(lab: &Lab) {
    launch(lab, "afterwards", 3);
    let said: Vec<String> = lab.agents().iter().map(|agent| lab.on(agent, ADDRESSES)).collect();
    let addresses: Vec<&str> = said.iter().flat_map(|said| said.lines()).collect();
    assert!(
        addresses.len() >= 4 && BTreeSet::from_iter(&addresses).len() == addresses.len(),
        "{addresses:?}"
    );
    lab.apps("remove", &["/afterwards"]).exit(0);
}

/// Launches tasks that have addresses of their own.
fn launch(lab: &Lab, id: &str, instances: usize) {
    let app = serde_json::json!({
        "id": format!("/{id}"), "cmd": "sleep 86400", "cpus": 0.01, "mem": 32, "instances": instances,
        "ipAddress": { "groups": [id] },
    });
    fs_err::write(lab.path("app.json"), app.to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("app.json").as_str()]).exit(0);
}

/// One master of three returns with an empty disk. That takes no restore, and prevents no backup.
pub(crate) fn repair_one_master(lab: &mut Lab) {
    keeping_tasks(lab, || {
        lab.on(
            "master-1",
            &format!("{ERASE} && systemctl start --no-block zookeeper etcd mesos-master marathon"),
        );
        lab.eventually_on("master-2", "etcd has a leader", &format!("{ETCDCTL} get saved"));
        let mode = "exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && timeout 5 grep Mode: <&3";
        lab.eventually_on("master-2", "ZooKeeper has a leader", mode);
        let saved = lab.run("backup", &["--out", lab.path("cluster.backup").as_str()]).exit(0);
        saved.assert_check("backup", "master-1", &["etcd.service is not healthy", "the backup is complete"]);
        lab.apply().exit(0);
    });
}
