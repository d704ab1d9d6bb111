//! A volume ID with a dot disables Marathon at its next start, and the tool prevents and repairs that.

use serde_json::{Value, json};

use super::marathon::{ask, put};
use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const VOLUMES: &str = "/var/lib/mesos/volumes/roles/marathon";

fn database(id: &str, path: &str) -> Value {
    let volume = json!({"containerPath": path, "mode": "RW", "persistent": {"size": 10}});
    json!({"id": id, "cmd": format!("[ -f {path}/born ] || date +%s.%N >{path}/born; exec sleep 360007"), "cpus": 0.1,
        "mem": 32, "residency": {}, "upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0},
        "container": {"type": "MESOS", "volumes": [volume]}})
}

fn restart_marathon(lab: &Lab) {
    lab.on("master-1", "systemctl restart marathon");
    eventually("a leader", LIMIT, || {
        let (status, said) = ask(lab, "master-1", "/v2/groups/apps", "");
        so(status == 200, said)
    });
}

#[test]
fn a_dot_in_a_volume_id() {
    let lab = Lab::up("contract-marathon-state", 1, 1).without_docker();
    lab.apply().exit(0);
    crate::app_secrets::reach_only_their_task(&lab);

    let dotted = database("/db.example.org", "db.d");
    lab.launch_file(&dotted).exit(2);

    let (status, said) = put(&lab, "/v2/apps/db.example.org", &dotted);
    assert!(status < 300, "{said}");
    let born = lab.eventually_on("agent-1", "the data", &format!("grep . {VOLUMES}/db.example.org#*/born"));
    let process = lab.eventually_on("agent-1", "the task", "pgrep -xf 'sleep 360007'");
    assert!(lab.run("status", &[]).exit(1).problems("marathon-state")[0].contains("/db.example.org"));
    lab.run("reboot", &["--yes", "--limit", "master-1"]).exit(4);

    restart_marathon(&lab);
    assert!(lab.run("status", &[]).exit(1).problems("marathon-state")[0].contains("cannot list its tasks"));
    lab.apps("repair", &[]).exit(0);
    assert_eq!(lab.on("agent-1", "pgrep -xf 'sleep 360007'"), process);

    lab.launch_file(&database("/db", "data")).exit(0);
    lab.apps("move", &["/db.example.org", "/db", "--yes"]).exit(0);
    lab.apps("remove", &["/db.example.org"]).exit(0);
    assert_eq!(lab.on("agent-1", &format!("cat {VOLUMES}/db#*/born")), born);
    restart_marathon(&lab);
    lab.run("status", &[]).exit(0);
}
