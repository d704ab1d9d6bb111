//! A pool of two blocks, in each of which `/web` has a task.

use super::{AGENTS, CALICOCTL, launch, reached_from_office};
use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

/// Takes addresses as tasks would.
fn allocate(lab: &Lab, count: usize) {
    let arguments =
        serde_json::json!({"hostname": "agent-1", "uid": "filler", "num_ipv4": count, "num_ipv6": 0});
    let request = serde_json::json!({"command": "allocate", "args": arguments});
    lab.on("agent-1", &format!("echo '{request}' | ETCD_AUTHORITY=127.0.0.1:379 /calico/calico_mesos"));
}

/// A script that succeeds if etcd returns a directory of Calico's, and `text` is not in it.
fn is_absent_from(directory: &str, text: &str) -> String {
    let query = format!("curl -fsS '127.0.0.1:379/v2/keys/calico/{directory}?recursive=true'");
    format!(r#"stored=$({query}) && ! echo "$stored" | grep -F {text}"#)
}

/// Version 0.5.0 ran this command with permissions that did not cover the other hosts' blocks.
pub(super) fn the_damage_of_a_removal_is_repaired(lab: &mut Lab) {
    let (status, output) = lab.try_on("agent-2", &format!("{CALICOCTL} pool remove 192.168.0.0/25"));
    assert_ne!(status, 0, "{output}");
    lab.run("verify", &[]).exit(1).assert_check(
        "no-drift",
        "agent-1",
        &["disabled", "inconsistent address blocks"],
    );
    lab.apply().exit(0);
    launch(lab, "/second", &[]).exit(0);
    reached_from_office(lab, 4);
}

pub(super) fn a_full_pool_is_reported_and_enlarged(lab: &mut Lab) {
    let tasks = lab.tasks();
    assert!(lab.run("status", &[]).exit(0).problems("pool-space").is_empty());
    allocate(lab, 120);
    lab.run("status", &[]).exit(0).assert_check("pool-space", "agent-1", &["4 of 128"]);
    allocate(lab, 4);
    launch(lab, "/third", &["--timeout", "1s"]).exit(1);
    let run = eventually("a failed launch", LIMIT, || {
        let run = lab.run("status", &[]);
        so(run.status == 1, run.to_string()).map(|()| run)
    });
    assert!(
        run.problems("applications").concat().contains("/third is stuck: the address pool is full"),
        "{run}"
    );

    lab.set("vars", "ip_pool", "192.168.0.0/24");
    lab.apply().exit(0);
    reached_from_office(lab, 6);
    assert!(lab.tasks().is_superset(&tasks));
    lab.run("rollback", &["--yes"]).exit(4).assert_check(
        "ip-pool",
        "agent-1",
        &["192.168.0.0/24 is still used"],
    );
}

pub(super) fn a_pool_is_replaced_only_while_unused(lab: &mut Lab) {
    lab.set("vars", "ip_pool", "10.200.0.0/24");
    lab.run("apply", &["--yes", "--limit", "agent-2"]).exit(4).assert_check(
        "ip-pool",
        "agent-2",
        &["on agent-1"],
    );
    lab.apps("remove", &["/web", "/second", "/third"]).exit(0);
    for agent in AGENTS {
        lab.eventually_on(agent, "no endpoints", &is_absent_from(&format!("v1/host/{agent}"), "ipv4_nets"));
    }
    lab.on(
        "agent-2",
        "docker network create --driver calico --ipam-driver calico --subnet 192.168.0.0/24 fixed",
    );
    lab.apply().exit(4).assert_check("ip-pool", "agent-1", &["used by the Docker network fixed"]);
    lab.on("agent-2", "docker network rm fixed");

    lab.apply().exit(0);
    launch(lab, "/web", &[]).exit(0);
    let addresses = reached_from_office(lab, 2);
    assert!(addresses.iter().all(|address| address.starts_with("10.200.0.")), "{addresses:?}");
    lab.on("agent-1", &is_absent_from("ipam", "192.168."));
}
