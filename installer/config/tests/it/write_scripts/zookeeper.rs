//! The ACLs of the masters' and Marathon's znodes, and ZooKeeper's backup.

use super::harness::{Host, INVENTORY};

const PROTECTED: &str = r#"marathon_zk_protected = true
[access]
secrets = "secrets.toml"
[packages]
provided = ["marathon"]
"#;

const PASSWORDS: &str = "file:/var/lib/calico-mesos-install/passwords/";

/// A server that closes each connection in the middle of its first response.
const TRUNCATING: &str = r#"
import socket
server = socket.create_server(("", 2181))
while True:
    with server.accept()[0] as client:
        client.recv(100)
        client.send(bytes([0, 0, 0, 37, 0]))
"#;

fn set_password(host: &mut Host, password: &str) {
    host.configure(&format!("{INVENTORY}{PROTECTED}"), |cluster| {
        cluster.secrets.insert("mesos_zookeeper_secret".parse().unwrap(), password.into());
    });
}

/// Runs Python statements with a client `zk` that has the masters' current login.
fn as_master(host: &Host, statements: &[&str]) {
    let connect = r#"
from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
login = open("/etc/mesos/zk-masters").read().split("@")[0].removeprefix("zk://")
zk = KazooClient("127.0.0.1:2181", auth_data=[("digest", login)])
zk.start()
"#;
    host.file("/tmp/client.py", &format!("{connect}{}", statements.join("\n")));
    host.sh("python3 /tmp/client.py");
}

#[test]
#[ignore = "needs root and ZooKeeper"]
fn znodes_are_protected_and_follow_a_new_password() {
    let mut host = Host::new("m1", INVENTORY);
    set_password(&mut host, "the-first-password");
    let server = host.sh(&format!("python3 -c '{TRUNCATING}' >/var/log/truncating 2>&1 & echo $!"));
    host.wait_for("ss -ltn | grep :2181");
    for template in ["mesos-master/acl.write", "mesos-master/password.write", "marathon/password.write"] {
        let error = host.write(template).unwrap_err();
        assert!(error.contains("cut off"), "{template}: {error}");
        assert_eq!(host.read(template).unwrap_or_default(), "", "{template}");
    }
    host.sh(&format!("kill {server}"));
    host.wait_for("! ss -ltn | grep :2181");

    host.start_zookeeper();
    as_master(
        &host,
        &[
            "zk.create('/mesos/log_replicas', b'replicas', makepath=True)",
            "zk.create('/open', b'of others')",
            "for path in '/marathon', '/marathon/state', '/site': zk.create(path, b'data', CREATOR_ALL_ACL)",
        ],
    );
    host.check("mesos-master/acl.write", &["zookeeper:/mesos"]);
    let replicas = &host.records()["zookeeper:/mesos/log_replicas"];
    assert!(replicas.starts_with("b'replicas' anyone=1 "), "{replicas}");

    set_password(&mut host, "the-second-password");
    host.check("mesos-master/password.write", &["zookeeper:/mesos", PASSWORDS]);
    host.check("marathon/password.write", &["zookeeper:/marathon", PASSWORDS]);
    as_master(
        &host,
        &["zk.set('/mesos/log_replicas', b'')", "assert zk.get('/marathon/state')[0] == b'data'"],
    );
}

#[test]
#[ignore = "needs root and ZooKeeper"]
fn the_backup_of_a_membership_change_has_zookeepers_data() {
    let mut host = Host::new("m1", INVENTORY);
    host.configure(INVENTORY, |cluster| {
        let ensemble = cluster.ensembles.get_mut("zookeeper").unwrap();
        ensemble.old = vec!["m1".parse().unwrap()];
        ensemble.change = "change".to_owned();
    });
    let backup = "/var/lib/calico-mesos-install/backup/zookeeper-change";
    host.file(&format!("{backup}/old"), "of the same change, last week");
    host.sh(&format!("touch -d 'last week' {backup}"));
    let before = host.records();
    host.write("zookeeper/backup.write").expect_err("there is no data to copy");
    assert_eq!(host.records(), before);

    host.start_zookeeper();
    host.check("zookeeper/backup.write", &[&format!("file:{backup}/")]);
    host.sh(&format!(
        "cmp {{{backup}/data,/var/lib/zookeeper}}/version-2/snapshot.0 && [ ! -e {backup}/old ]"
    ));
}

#[test]
#[ignore = "needs root and ZooKeeper"]
fn a_server_without_a_snapshot_or_a_user_is_saved_if_its_logs_are_complete() {
    let host = Host::new("m1", INVENTORY);
    let run = |name: &str| host.run(&format!("cd /tmp/copy\n{}", host.desired().scripts[name]));
    host.sh("mkdir /tmp/copy && sed -i.all /^zookeeper/d /etc/passwd");
    host.file("/var/lib/zookeeper/version-2/log.5f", "later");
    assert!(run("zookeeper/save").unwrap_err().contains("has no ZooKeeper data"));
    host.file("/var/lib/zookeeper/version-2/log.1", "first");
    host.sh("chown -R root: /var/lib/zookeeper");
    run("zookeeper/save").unwrap();

    host.sh("mv /etc/passwd.all /etc/passwd && rm -r /var/lib/zookeeper");
    run("zookeeper/load").unwrap();
    assert_eq!(host.sh("cd /var/lib/zookeeper && cat no-snapshot-yet version-2/*"), "firstlater");
}
