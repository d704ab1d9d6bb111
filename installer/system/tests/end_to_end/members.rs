//! Masters are added, replaced and removed without loss of data.

use crate::emergencies::Procedure;
use crate::harness::Lab;

const MASTERS: [&str; 5] = ["master-1", "master-2", "master-3", "master-4", "master-5"];
/// Sets `$a` to the address of the host, and defines clients of the etcd at `$a` for both versions of its API.
const HERE: &str = r#"a=$(hostname -I | cut -d ' ' -f 1); cd /etc/etcd/tls
v2() { ETCDCTL_API=2 etcdctl --no-sync --endpoints=https://$a:2379 --ca-file=ca.pem --cert-file=cert.pem --key-file=key.pem "$@"; }
v3() { ETCDCTL_API=3 etcdctl --endpoints=https://$a:2379 --cacert=ca.pem --cert=cert.pem --key=key.pem "$@"; }"#;
/// Counts to 5 as Calico writes: each value replaces that of a certain index.
const COUNT: &str = r#"v2 set /count 0 && for n in 1 2 3 4 5; do
v2 set --swap-with-index "$(v2 -o extended get /count | sed -n 's/^Modified-Index: //p')" /count $n || exit; done"#;
/// Prints the content of znodes, and writes them first if told to.
const ZNODES: &str = r#"import sys
from kazoo.client import KazooClient
client = KazooClient(hosts=sys.argv[1]); client.start(60)
for path in sys.argv[3:]:
    if sys.argv[2] == "write": client.create(path, b"v")
    client.sync(path); print(client.get(path)[0].decode())
client.stop()"#;

#[test]
fn members_come_and_go_and_all_data_stays() {
    let mut lab = Lab::up("members", 5, 1);
    // Marathon and Mesos-DNS come, go and move with the third master.
    for master in ["master-2", "master-4", "master-5"] {
        lab.set_roles(master, &["zookeeper", "etcd", "mesos-master", "state-copy"]);
    }
    let all = lab.inventory["hosts"].clone();
    lab.set_hosts(Vec::new());
    lab.install_zookeeper_client("master-1");
    lab.keep_masters(&all, 1);
    lab.apply().exit(0);
    lab.write_data("before");
    lab.on("master-1", &format!("{HERE}; {COUNT}"));
    let tasks = lab.launch_workload();

    // The registry has nothing that a new one would lose, so the operator need not agree to that.
    lab.keep_masters(&all, 3);
    let run = lab.apply().exit(0);
    let sets = run.planned("master-1").iter().filter(|step| step.starts_with("set")).count();
    assert_eq!(sets, 4, "two backups, the users of etcd and the old registry: {run}");
    let backup = "/var/lib/calico-mesos-install/backup";
    lab.on("master-1", &format!("ls {backup}/{{etcd,zookeeper,registry}}-with-master-2-with-master-3"));
    the_copy_of_etcd_is_exact(&lab, &format!("{backup}/etcd-with-master-2-with-master-3"));
    lab.assert_data(&["before"], &MASTERS[..3]);
    assert_eq!(lab.apply().exit(0).totals(), [0, 4, 0, 0, 0]);

    assert_eq!(lab.await_tasks(2), tasks);
    lab.write_data("with-three");
    a_new_host_takes_the_place_of_a_dead_one(&mut lab, &all);

    // A stopped master is started before the others get the larger quorum.
    lab.on("master-3", "systemctl stop mesos-master");
    // ZooKeeper adds one server after another, in one run whose first plan shows the second.
    lab.keep_masters(&all, 5);
    let run = lab.apply().exit(0);
    let later = run.events.iter().find(|event| event["name"] == "membership").unwrap();
    let steps = later["remedy"].as_str().unwrap();
    assert!(steps.contains("\nmaster-5: ") && steps.contains("start zookeeper.service"), "{steps}");
    assert!(
        run.position("step-finished", "master-2", "wait for zookeeper.service")
            < run.position("step-finished", "master-5", "start zookeeper.service"),
        "{run}"
    );
    lab.write_data("with-five");
    lab.assert_data(&["before", "with-three", "with-five"], &MASTERS);
    lab.run("verify", &[]).exit(0);

    // Servers that run on hosts unknown to the inventory would keep their list of servers.
    lab.keep_masters(&all, 3);
    let with_all = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(with_all.iter().filter(|host| has_roles(host)).cloned().collect());
    let refused = lab.run("apply", &["--yes", "--skip-check", "quorum"]).exit(4);
    refused.assert_check("left-members", "master-1", &["`roles = []`"]);
    assert_eq!(refused.started(), Vec::<String>::new());
    lab.set_hosts(with_all);
    // A remaining master is between two starts, as a leader is after a lost connection.
    lab.on("master-1", "systemctl kill -s KILL mesos-master");
    // Another one has lost its disk, and gets the data before any member leaves.
    let empty = "rm -rf /var/lib/etcd/* /var/lib/zookeeper/* /var/lib/mesos/*";
    let units = "mesos-master etcd zookeeper";
    lab.on(
        "master-2",
        &format!("systemctl stop {units}; {empty}; systemctl start --no-block etcd zookeeper"),
    );
    // Without their roles they are stopped one after another, so that the last one has all data.
    let run = lab.apply().exit(0);
    let later = run.events.iter().find(|event| event["name"] == "membership").unwrap();
    assert!(later["remedy"].as_str().unwrap().contains("stop and disable zookeeper.service"), "{later}");
    let stop = |host| run.position("step-finished", host, "stop and disable zookeeper.service");
    assert!(
        run.position("step-finished", "master-2", "wait for zookeeper.service") < stop("master-4"),
        "{run}"
    );
    // The last leaving server has a vote while the others restart.
    for master in &MASTERS[..3] {
        let restart = run.position("step-finished", master, "restart zookeeper.service");
        assert!(stop("master-4") < restart && restart < stop("master-5"), "{run}");
    }
    lab.assert_data(&["before", "with-three", "with-five"], &MASTERS[..3]);

    lab.keep_masters(&all, 1);
    lab.apply().exit(0);
    lab.assert_data(&["before", "with-three", "with-five"], &MASTERS[..1]);
    lab.run("verify", &[]).exit(0);

    // The former members have outdated data.
    lab.write_data("alone");
    // A member whose data was restored is listed like this.
    let update = "v3 member update $(v3 member list | cut -d , -f 1) --peer-urls=http://localhost:2380";
    lab.on("master-1", &format!("{HERE}; {update}"));
    lab.keep_masters(&all, 3);
    lab.apply().exit(0);
    lab.assert_data(&["before", "with-three", "with-five", "alone"], &MASTERS[..3]);

    // The only master with a log gets a new registry, although none of its files changes.
    for master in ["master-1", "master-3"] {
        lab.on(master, "systemctl stop mesos-master");
    }
    Procedure::of("a-lost-quorum").finish(&lab);
    lab.on("master-2", &format!("ls {backup}/registry-with-master-1-with-master-3/replicated_log"));
    a_member_moves_with_its_data(&mut lab);
    lab.await_tasks(2);
    the_copies_of_the_last_change_are_restored(&lab);
}

fn the_copies_of_the_last_change_are_restored(lab: &Lab) {
    lab.write_data("newer");
    // No ensemble has a quorum.
    for master in &MASTERS[..2] {
        lab.on(master, "systemctl stop mesos-master etcd zookeeper");
    }
    let file = lab.path("copies.backup");
    let saved = lab.run("backup", &["--from-copies", "--out", file.as_str()]).exit(0);
    let saved = serde_json::Value::from(saved.events).to_string();
    assert!(saved.contains("etcd-moving-master-3") && saved.contains("zookeeper-moving-master-3"), "{saved}");
    lab.run("restore", &[file.as_str(), "--yes"]).exit(0);
    lab.assert_data(&["before", "with-three", "with-five", "alone"], &MASTERS[..3]);
    lab.on("master-1", &format!("{HERE}; ! v2 get /newer && ! python3 -c '{ZNODES}' $a:2181 read /newer"));
    assert_eq!(lab.on("master-1", &format!("{HERE}; v2 get /count")), "5");
}

/// Opens the copy in a network of its own.
fn the_copy_of_etcd_is_exact(lab: &Lab, copy: &str) {
    let read = "cd /etc/etcd/tls; url=https://127.0.0.1:2379; ip link set lo up
        etcd --data-dir=/root/copy --force-new-cluster --enable-v2 --listen-client-urls=$url --advertise-client-urls=$url \
            --client-cert-auth --trusted-ca-file=ca.pem --cert-file=cert.pem --key-file=key.pem \
            --enable-grpc-gateway=false >/root/copy.log 2>&1 &
        curl -sSf --retry 60 --retry-delay 1 --retry-all-errors -m 5 --cacert ca.pem --cert cert.pem --key key.pem \
            $url/v2/keys/count?quorum=true 2>/dev/null";
    let said = lab
        .on("master-1", &format!("cp -a {copy} /root/copy && unshare --net --pid --fork bash -c '{read}'"));
    assert!(said.contains(r#""value":"5""#), "{said}");
}

/// The third master gets another address, and starts again as after a boot.
fn a_member_moves_with_its_data(lab: &mut Lab) {
    let (old, new) = (lab.address(103), lab.address(203));
    let members = format!("{HERE}; v3 member list; grep ^server /etc/zookeeper/zoo.cfg");
    let before = lab.on("master-1", &members);
    let units = "mesos-dns state-copy marathon mesos-master etcd zookeeper";
    let change = format!(
        "systemctl stop {units}; ip address flush eth0; ip address add {new}/24 dev eth0; systemctl start --no-block {units}"
    );
    lab.on("master-3", &format!("systemd-run --on-active=1 --timer-property=AccuracySec=1 sh -c '{change}'"));
    lab.eventually_on("master-1", "the new address", &format!(": </dev/tcp/{new}/22"));
    let known = lab.dir().join("known_hosts");
    fs_err::write(&known, fs_err::read_to_string(&known).unwrap().replace(&old, &new)).unwrap();
    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    hosts[2]["address"] = new.as_str().into();
    lab.set_hosts(hosts);

    lab.apply().exit(0);
    assert_eq!(lab.on("master-1", &members), before.replace(&old, &new), "all keep their ids");
    lab.on("master-1", "ls /var/lib/calico-mesos-install/backup/{etcd,zookeeper}-moving-master-3");
    lab.run("verify", &[]).exit(0);
}

/// The second of three masters is lost with its disk, and the fourth host is named in its place.
fn a_new_host_takes_the_place_of_a_dead_one(lab: &mut Lab, all: &toml::Value) {
    let stay = ["master-1", "master-3"];
    let ids = |lab: &Lab| {
        stay.map(|master| {
            let member = lab.etcd(master, "/v2/stats/self");
            (member["id"].to_string(), lab.on(master, "cat /var/lib/zookeeper/myid"))
        })
    };
    let before = ids(lab);
    let units = "mesos-master etcd zookeeper";
    lab.on(
        "master-2",
        &format!("systemctl stop {units}; rm -rf /var/lib/etcd/* /var/lib/zookeeper/* /var/lib/mesos/*"),
    );
    assert!(lab.lab(&["cut", "master-2"]).status.success());

    lab.keep_masters(all, 4);
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(hosts.into_iter().filter(|host| host["name"].as_str() != Some("master-2")).collect());
    let run = lab.apply().exit(0);
    assert!(run.planned("master-4").contains(&"start zookeeper.service".to_owned()), "{run}");
    assert!(run.planned("master-1").contains(&"restart zookeeper.service".to_owned()), "{run}");
    assert_eq!(ids(lab), before, "the others keep their numbers");
    assert_eq!(lab.on("master-4", "cat /var/lib/zookeeper/myid"), "2", "the free number");
    lab.assert_data(&["before", "with-three"], &["master-1", "master-3", "master-4"]);
    lab.run("verify", &[]).exit(0);
    assert!(lab.lab(&["mend", "master-2"]).status.success());
}

fn has_roles(host: &toml::Value) -> bool {
    host["roles"].get(0).is_some()
}

impl Lab {
    /// Has only the first masters of a list in the inventory, and without a role those that leave now.
    fn keep_masters(&mut self, all: &toml::Value, count: usize) {
        let before = self.inventory["hosts"].as_array().unwrap().clone();
        self.set_hosts(all.as_array().unwrap().clone());
        MASTERS[count..].iter().for_each(|master| self.set_roles(master, &[]));
        let mut hosts = self.inventory["hosts"].as_array().unwrap().clone();
        hosts.retain(|host| {
            has_roles(host) || before.iter().any(|was| was["name"] == host["name"] && has_roles(was))
        });
        self.set_hosts(hosts);
    }

    /// Writes a key of both versions of etcd's API, and a znode.
    fn write_data(&self, name: &str) {
        let write = format!("python3 -c '{ZNODES}' $a:2181 write /{name}");
        self.on("master-1", &format!("{HERE}; v3 put {name} v && v2 set /{name} v && {write}"));
    }

    /// Checks that each of these masters has the written data, and that they are the members of etcd.
    fn assert_data(&self, names: &[&str], masters: &[&str]) {
        let get = |name: &&str| format!("v3 get {name}; v2 get /{name}; ");
        let keys: String = names.iter().map(get).collect();
        let paths: String = names.iter().map(|name| format!(" /{name}")).collect();
        let script =
            format!("{keys} python3 -c '{ZNODES}' $a:2181 read{paths} 2>/dev/null; v3 member list | wc -l");
        let count = masters.len().to_string();
        let expected = names.iter().flat_map(|name| [name, "v", "v"]).chain(names.iter().map(|_| "v"));
        let expected: Vec<&str> = expected.chain([count.as_str()]).collect();
        for master in masters {
            let said = self.on("master-1", &format!("{HERE}; a={master}; {script}"));
            assert_eq!(said.split_whitespace().collect::<Vec<_>>(), expected, "{master}");
        }
    }
}
