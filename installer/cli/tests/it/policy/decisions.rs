//! The function that decides. `end_to_end/policy/random.rs` compares it with Felix.

use policy::Service::{Ping, Tcp, Udp};
use policy::Verdict::{Allowed, Denied, Depends};
use policy::{Matrix, Ports};

use crate::policy::declared;

const POLICY: &str = r#"
netgroups.web = { tags = ["front"] }
netgroups.db.inbound = ["deny tcp to ports 22", "allow tcp from tag front", "allow udp from hosts @agent, !a1 to ports 7:9,65535"]
netgroups.db.outbound = ["deny to cidr 10.9.0.0/16", "deny tcp to ports 25", "allow"]
netgroups.open.inbound = ["allow"]
netgroups.shut = { inbound = [], outbound = [] }
netgroups.part.inbound = ["allow tcp from cidr 192.168.1.0/24", "allow udp from ports 53", "allow icmp type 8"]
networks.client.outbound = ["allow to network shop"]
networks.shop.inbound = ["allow tcp from tag client to ports 80", "allow udp from cidr fd00::/8"]
"#;

#[test]
fn decisions_follow_felix_and_the_plugins() {
    let declared = declared(POLICY);
    for (from, to, service, verdict, why) in [
        ("web", "web", Tcp(1), Allowed, "the default accepts the group itself"),
        ("db", "web", Tcp(1), Denied, "and nobody else"),
        ("db", "db", Tcp(1), Denied, "a list replaces the default"),
        ("web", "db", Tcp(23), Allowed, "by a further tag"),
        ("web", "db", Tcp(22), Denied, "the first rule decides"),
        ("shut", "open", Ping, Denied, "the sender must allow it, too"),
        ("web", "db,open", Tcp(22), Denied, "a denial of the first group is final"),
        ("web", "open,db", Tcp(22), Allowed, "so the order of groups matters"),
        ("web", "shut,open", Tcp(22), Allowed, "a group without a match passes on"),
        ("shut,web", "db", Tcp(23), Allowed, "a task has the tags of all its groups"),
        ("web", "db,public", Tcp(22), Allowed, "public comes first"),
        ("a1", "shut@a1", Tcp(1), Allowed, "a host reaches its own tasks"),
        ("a1", "shop@a1", Tcp(1), Allowed, "also in Docker"),
        ("a1", "shut", Tcp(1), Denied, "but not those of others"),
        ("shut@a1", "a1", Tcp(5051), Allowed, "the profile of the host comes first"),
        ("client@a1", "a1", Tcp(5051), Denied, "Docker has no such profile"),
        ("client@a1", "a1", Udp(53), Allowed, "Felix lets DNS through"),
        ("shut@a1", "open@a1", Tcp(1), Denied, "a task on a host is not the host"),
        ("a3", "db", Udp(9), Allowed, "a selected host"),
        ("a1", "db", Udp(9), Denied, "an excluded host"),
        ("client", "shop", Tcp(80), Allowed, "a network's tag is its name, as in calicoctl"),
        ("10.1.1.1", "shop", Udp(1), Allowed, "Felix ignores a CIDR of IPv6"),
        ("db", "10.9.1.1", Ping, Denied, "a CIDR"),
        ("db", "10.0.0.0/8", Ping, Depends, "a part of a CIDR"),
        ("db", "10.0.0.0/8", Tcp(25), Denied, "whichever of two rules matches"),
        ("web", "part", Tcp(1), Depends, "a part of the pool"),
        ("web@192.168.1.7", "part", Tcp(1), Allowed, "an address in it"),
        ("web", "part", Udp(1), Depends, "a source port"),
        ("web", "part", Ping, Allowed, "a type of ICMP"),
    ] {
        let [sender, receiver] = [from, to].map(|name| declared.party(name).unwrap());
        assert_eq!(
            declared.policy.decide(&sender, &receiver, service.into()).verdict(),
            verdict,
            "{from} → {to} {service}: {why}"
        );
    }
}

#[test]
fn the_matrix_agrees_with_single_decisions() {
    let declared = declared(POLICY);
    let matrix = Matrix::new(&declared.policy, &declared.site);
    let parties = || matrix.parties.iter().map(|(_, party)| party);
    for (from, to) in parties().flat_map(|from| parties().map(move |to| (from, to))) {
        let Some(reach) = matrix.reach(from, to) else { continue };
        for port in (1..=81).chain(65534..=65535) {
            for (service, ranges) in [(Tcp(port), &reach.allowed.tcp), (Udp(port), &reach.allowed.udp)] {
                let is_allowed = declared.policy.decide(from, to, service.into()).verdict() == Allowed;
                assert_eq!(
                    ranges.iter().any(|range| range.overlaps(Ports::one(port))),
                    is_allowed,
                    "{from:?} → {to:?} {service}"
                );
            }
        }
    }
    let cells: Vec<String> =
        matrix.cells().map(|(from, to, reach)| format!("{from} → {to}: {reach}")).collect();
    for cell in [
        "db → (elsewhere): all but tcp/25",
        "a2,a3 → db: udp/7:9,65535",
        "web → part: ping; depends: tcp udp",
    ] {
        assert!(cells.iter().any(|found| found == cell), "{cell}: {cells:#?}");
    }
}
