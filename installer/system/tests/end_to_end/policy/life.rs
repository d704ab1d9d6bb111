//! A policy that was made by hand is imported, changed, rolled back and removed, while tasks use it.

use std::time::Duration;

use super::probes::{Probe, connect, has_connected, with_probes};
use super::{by_hand, declare, take_back};
use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const MADE_BY_HAND: &str = "
for network in shop theirs; do docker network create --driver calico --ipam-driver calico $network; done
calicoctl profile shop rule add inbound allow tcp to ports 80
calicoctl profile shop rule add inbound allow icmp type 8 from tag theirs
calicoctl profile add ng_theirs
calicoctl profile ng_theirs rule add outbound --at=1 deny udp to ports 53 cidr 10.0.0.0/8";

const PROBES: [Probe; 2] =
    [("buyer", "agent-1", &["netgroup buyer"]), ("shop", "agent-2", &["network shop"])];

/// Two policies with no rule in common, which both let the buyer reach the shop.
const FIRST: &str = "networks.shop.inbound = ['allow tcp from netgroup buyer to ports 80']\nnetgroups.buyer.outbound = ['allow tcp']";
const SECOND: &str = "networks.shop.inbound = ['deny udp', 'allow tcp to ports 70:90']\nnetgroups.buyer.outbound = ['allow to network shop']";

fn imported(lab: &Lab) -> toml::Table {
    let run = lab.run("policy", &["--import"]).exit(0);
    run.events.iter().find_map(|event| event["toml"].as_str()).unwrap().parse().unwrap()
}

fn apply(lab: &Lab, tables: &toml::Table) {
    declare(lab, &tables.to_string());
    assert_eq!(lab.apply().exit(0).started(), ["agent-1 set-policy"], "nothing restarts");
}

/// The addresses and ports of the BGP session between the agents. They change if the session is reset.
fn bgp_session(lab: &Lab) -> String {
    let list = "ss -Htn state established '( sport = 179 or dport = 179 )' | awk '{ print $3, $4 }' | grep .";
    lab.on("agent-1", list)
}

/// The inventory has the cluster's rules at first.
fn a_run_without_agents_is_refused_if_rules_differ(lab: &Lab) {
    lab.run("plan", &["--limit", "master-1"]).exit(0);
    declare(lab, &FIRST.parse::<toml::Table>().unwrap().to_string());
    let refused = lab.run("plan", &["--limit", "master-1"]).exit(4).to_string();
    assert!(refused.contains("network shop"), "{refused}");
    lab.run("plan", &["--limit", "agent-2", "--detailed-exitcode"]).exit(3);
}

pub(crate) fn import_to_removal(lab: &Lab) {
    by_hand(lab, MADE_BY_HAND);
    let [first, second] = [FIRST, SECOND].map(|tables| tables.parse().unwrap());
    let mut found = toml::Table::new();
    with_probes(lab, &declare(lab, ""), &PROBES, &[80], |hosts, _, running| {
        let [buyer, shop] = ["buyer", "shop"].map(|name| running[name].clone().unwrap());
        let mut connects = || {
            has_connected(
                &hosts.answers(&"agent-1".parse().unwrap(), &[connect(buyer, shop, 80)], Duration::ZERO)[0],
            )
        };
        eventually("the first connection", LIMIT, || so(connects() == Some(true), "none"));
        let session = bgp_session(lab);
        found = imported(lab);
        assert_eq!(
            found["networks"]["shop"]["inbound"][2].as_str(),
            Some("allow icmp type 8 from network theirs")
        );
        declare(lab, &found.to_string());
        lab.run("plan", &["--detailed-exitcode"]).exit(0);
        a_run_without_agents_is_refused_if_rules_differ(lab);

        apply(lab, &first);
        lab.run("rollback", &["--yes"]).exit(0);
        assert_eq!(imported(lab), found, "groups get back the rules from before their tables");

        apply(lab, &first);
        let before = imported(lab);
        std::thread::scope(|scope| {
            let change = scope.spawn(|| apply(lab, &second));
            while !change.is_finished() {
                assert_eq!(connects(), Some(true), "it is allowed before and after");
            }
        });
        assert_ne!(imported(lab), before);
        lab.run("rollback", &["--yes"]).exit(0);
        assert_eq!(bgp_session(lab), session, "a reset of the session withdraws the routes to tasks");

        declare(lab, "");
        let refused = lab.apply().exit(4);
        refused.assert_check("policy", "agent-1", &["netgroup buyer", &format!("{buyer} on agent-1")]);
        refused.assert_check("policy", "agent-1", &["network shop", &format!("{shop} on agent-2")]);
        assert_eq!(imported(lab), before);
    });
    take_back(lab);
    for (kind, name) in [("networks", "shop"), ("netgroups", "buyer")] {
        found[kind].as_table_mut().unwrap().remove(name).unwrap();
    }
    assert_eq!(imported(lab), found, "what was never declared is left alone");
    by_hand(
        lab,
        "docker network rm theirs; calicoctl profile remove ng_theirs; ! docker network inspect shop",
    );
}
