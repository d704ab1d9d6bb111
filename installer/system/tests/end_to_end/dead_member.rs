//! An agent of a cluster with three masters and TLS, while one of them is down.

use crate::harness::Lab;

/// The dead master is the one whose etcd the agent's relay tries first. No task may run, since Docker restarts.
pub(crate) fn harms_no_agent(lab: &Lab) {
    lab.on("agent-1", "docker network create --driver calico --ipam-driver calico shop");
    let own = "grep -o 'https://[^:]*' /etc/systemd/system/etcd-relay.service | sed -n '1s|.*/||p'";
    let dead = lab.on("agent-1", own);
    lab.on(&dead, "systemctl stop etcd");
    lab.on("agent-1", "systemctl restart docker");
    lab.eventually_on("agent-1", "Docker's networks", "docker network ls | grep -w shop");

    let verified = lab.run("verify", &["--limit", "agent-1"]);
    let foreign = verified.events.iter().find(|event| event["name"] == "foreign-keys-refused");
    assert!(foreign.is_some_and(|event| event["ok"] == true), "{verified}");

    lab.on(&dead, "systemctl start etcd");
    lab.eventually_on("agent-1", "the removal of the network", "docker network rm shop");
    // It waits until all services are healthy again.
    lab.apply().exit(0);
}
