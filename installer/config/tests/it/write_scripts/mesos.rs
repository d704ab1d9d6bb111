//! The masters' registry, and Marathon's registration with them.

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root"]
fn the_registry_of_a_single_master_is_kept_when_others_join() {
    let mut host = Host::new("m1", INVENTORY);
    let joining = "[[hosts]]\nname = 'm{2..3}'\naddress = '10.0.0.{2..3}'\nroles = ['master']\n";
    host.configure(&format!("{INVENTORY}{joining}"), |cluster| {
        let ensemble = cluster.ensembles.get_mut("mesos-master").unwrap();
        ensemble.old = vec!["m1".parse().unwrap()];
        ensemble.new = vec!["m2".parse().unwrap(), "m3".parse().unwrap()];
        ensemble.change = "change".to_owned();
    });
    host.file("/etc/mesos-master/quorum", "1\n");
    host.file("/var/lib/mesos/replicated_log/000003.log", "the registry");
    host.file("/var/lib/mesos/meta/boot_id", "of an agent");
    let before = host.records();
    host.write("mesos-master/registry.write").expect_err("the master cannot be stopped");
    assert_eq!(host.records(), before);

    host.program("systemctl", "");
    let backup = "/var/lib/calico-mesos-install/backup/registry-change";
    host.check(
        "mesos-master/registry.write",
        &["file:/var/lib/mesos/replicated_log/", &format!("file:{backup}/")],
    );
    assert_eq!(host.sh(&format!("cat {backup}/replicated_log/000003.log")), "the registry");
}

#[test]
#[ignore = "needs root"]
fn a_master_restarts_once_for_a_new_role_of_marathon() {
    let host = Host::new("m1", &format!("{INVENTORY}marathon_options = {{ mesos_role = 'db' }}"));
    let state = r#"{"frameworks":[{"name":"marathon","active":true,"role":"old","user":"nobody"}]}"#;
    host.program(
        "systemctl",
        r#"[ "$1" = restart ] && sed -i s/old/db/ /run/master/state && echo "$2" >>/var/lib/restarts"#,
    );
    host.file("/run/master/state", &state[..state.len() - 2]);
    host.sh("python3 -m http.server --bind 10.0.0.1 --directory /run/master 5050 >/var/log/master 2>&1 &");
    host.wait_for("curl -fsS 10.0.0.1:5050/state");
    host.write("mesos-master/registration.write").expect_err("the state is truncated");

    host.file("/run/master/state", state);
    host.check("mesos-master/registration.write", &["file:/var/lib/restarts"]);
    assert_eq!(host.sh("cat /var/lib/restarts"), "mesos-master.service");
}
