//! Peers, AS numbers and the mesh.

use super::{AGENTS, CALICOCTL, command_on, launch, reached_from_office};
use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const ROUTERS: [&str; 2] = ["'10.0.1.1' = 65001", "'10.0.2.1' = 65001"];
const ROUTER_SESSIONS: [&str; 2] = ["Node_10_0_1_1", "Node_10_0_2_1"];

fn set_peers(lab: &mut Lab, peers: [&str; 2]) {
    for (rack, peers) in ["rack_a", "rack_b"].into_iter().zip(peers) {
        let group =
            if peers.is_empty() { String::new() } else { format!("vars.calico_bgp_peers = {{ {peers} }}") };
        lab.set("groups", rack, group.parse::<toml::Table>().unwrap());
    }
}

/// Waits until each agent's BIRD has exactly this session, and it is established.
#[track_caller]
fn await_sessions(lab: &Lab, expected: [&str; 2]) {
    let script =
        "/usr/local/libexec/calico-mesos-install/in-node birdcl -s /var/run/calico/bird.ctl show protocols |
        awk '$2 == \"BGP\" { print (/Established/ ? $1 : $0) }'";
    eventually("the BGP sessions", LIMIT * 3, || {
        let sessions = AGENTS.map(|agent| lab.on(agent, script));
        so(sessions == expected, sessions)
    });
}

fn mesh(lab: &Lab) -> String {
    lab.on("agent-1", &format!("{CALICOCTL} bgp node-mesh 2>/dev/null"))
}

pub(super) fn the_racks_peer_with_their_router(lab: &mut Lab) {
    set_peers(lab, ["", ""]);
    lab.run("plan", &[]).exit(0).assert_check("subnets", "agent-2", &["agent-1", "router 10.0.2.1"]);

    set_peers(lab, ROUTERS);
    lab.set("vars", "calico_bgp_as", 64512);
    lab.set("vars", "calico_bgp_mesh", false);
    let run = lab.apply().exit(0);
    assert!(run.problems("subnets").is_empty(), "{run}");
    await_sessions(lab, ROUTER_SESSIONS);
    lab.run("verify", &["--tasks"]).exit(0);
    launch(lab, "/web", &[]).exit(0);
    reached_from_office(lab, 2);
}

pub(super) fn a_session_that_is_down_is_reported(lab: &mut Lab) {
    let router = |verb| {
        let output =
            command_on(lab, "router", &["birdcl", "-s", "router.ctl", verb, "agent2"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    router("disable");
    for (command, status) in [("verify", 1), ("status", 0)] {
        let run = lab.run(command, &[]).exit(status);
        run.assert_check("bgp-established", "agent-2", &["10.0.2.1 (peer, AS 65001): start "]);
        let [problem] = run.problems("bgp-established")[..] else { panic!("{run}") };
        assert!(problem.contains("Received: ") || problem.contains("Socket: "), "{problem}");
    }
    router("enable");
    await_sessions(lab, ROUTER_SESSIONS);
}

pub(super) fn a_reflector_replaces_the_router_until_a_rollback(lab: &mut Lab) {
    let tasks = lab.tasks();
    set_peers(lab, ["'10.0.9.2' = 4200000000"; 2]);
    lab.set("vars", "calico_bgp_as", 4_200_000_000_i64);
    let run = lab.apply().exit(0);
    let mut plans = run.events.iter().filter(|event| event["type"] == "plan");
    assert!(plans.any(|plan| plan.to_string().contains("a new AS number resets the sessions")), "{run}");
    await_sessions(lab, ["Node_10_0_9_2"; 2]);
    lab.eventually_on("agent-1", "the other rack's block", "ip route show proto bird | grep '/26 via'");
    reached_from_office(lab, 2);

    lab.run("rollback", &["--yes"]).exit(0);
    await_sessions(lab, ROUTER_SESSIONS);
    assert_eq!(lab.tasks(), tasks);
    set_peers(lab, ROUTERS);
    lab.set("vars", "calico_bgp_as", 64512);
}

pub(super) fn the_mesh_stays_on_until_the_peers_are_established(lab: &mut Lab) {
    let return_to_mesh = |lab: &mut Lab| {
        set_peers(lab, ["", ""]);
        lab.unset("vars", "calico_bgp_mesh");
        lab.apply().exit(0);
        await_sessions(lab, ["Mesh_10_0_2_12", "Mesh_10_0_1_11"]);
    };
    set_peers(lab, [ROUTERS[0], "'10.0.2.1' = 65002"]);
    lab.apply().exit(4).assert_check("bgp-peers", "agent-2", &["10.0.2.1 is established with AS 65001"]);
    set_peers(lab, ["", ""]);
    lab.unset("vars", "calico_bgp_mesh");
    let run = lab.run("apply", &["--yes", "--limit", "agent-2"]).exit(1);
    assert!(run.error("agent-2").contains("the mesh is off"), "{run}");
    await_sessions(lab, ROUTER_SESSIONS);
    lab.set("vars", "calico_bgp_mesh", false);
    return_to_mesh(lab);

    set_peers(lab, ROUTERS);
    let wrong =
        toml::toml! { vars = { calico_bgp_peers = { "10.0.2.1" = 65002 }, calico_bgp_timeout = "5s" } };
    lab.set("groups", "rack_b", wrong);
    lab.set("vars", "calico_bgp_mesh", false);
    let run = lab.apply().exit(1);
    assert!(run.error("agent-2").contains("10.0.2.1 (peer, AS 65002)"), "{run}");
    assert_eq!(run.outcome("agent-1"), "skipped", "{run}");
    let run = lab.run("apply", &["--yes", "--limit", "!agent-2"]).exit(1);
    assert!(run.error("agent-1").contains("with their peers: agent-2"), "{run}");
    assert_eq!(mesh(lab), "on");
    return_to_mesh(lab);
}

pub(super) fn what_was_set_by_hand_is_kept(lab: &mut Lab) {
    lab.on(
        "agent-1",
        &format!("{CALICOCTL} node bgp peer add 10.0.1.1 as 65001 && {CALICOCTL} bgp node-mesh off"),
    );
    set_peers(lab, ROUTERS);
    lab.apply().exit(0);
    set_peers(lab, ["", ROUTERS[1]]);
    lab.apply().exit(0);
    await_sessions(lab, ROUTER_SESSIONS);
    assert_eq!(mesh(lab), "off");
    lab.run("verify", &[]).exit(0);
}
