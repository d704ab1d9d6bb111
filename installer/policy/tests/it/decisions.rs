//! The function that decides. `end_to_end/policy/random.rs` compares it with Felix.

use policy::Service::{Ping, Tcp, Udp};
use policy::Verdict::{Allowed, Denied, Depends};
use policy::{Change, Declared, Matrix, Packet, Ports, Service, Verdict};

use crate::declared;

const POLICY: &str = "
netgroup web tag front
netgroup db inbound deny tcp to ports 22; allow tcp from tag front; allow udp from cidr 10.0.0.12/31 to ports 7:9,65535
netgroup db outbound deny to cidr 10.9.0.0/16; deny tcp to ports 25; allow
netgroup open inbound allow
netgroup shut inbound
netgroup shut outbound
netgroup part inbound allow tcp from cidr 192.168.1.0/24; allow udp from ports 53; allow icmp type 8
network client outbound allow to network shop
network shop inbound allow tcp from network client to ports 80; allow udp from cidr fd00::/8
";

/// Asserts the verdict from one party to another. The last field of a row is the reason for it.
#[track_caller]
fn assert_verdicts(declared: &Declared, rows: &[(&str, &str, Service, Verdict, &str)]) {
    for &(from, to, service, verdict, why) in rows {
        let [sender, receiver] = [from, to].map(|name| declared.party(name).unwrap());
        let decision = declared.policy.decide(&sender, &receiver, service.into());
        assert_eq!(decision.verdict(), verdict, "{from} → {to} {service}: {why}");
    }
}

#[test]
fn decisions_follow_felix_and_the_plugins() {
    let rows = [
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
        ("a3", "db", Udp(9), Allowed, "a host in a CIDR"),
        ("a1", "db", Udp(9), Denied, "a host outside of it"),
        ("client", "shop", Tcp(80), Allowed, "a network"),
        ("10.1.1.1", "shop", Udp(1), Allowed, "Felix ignores a CIDR of IPv6"),
        ("db", "10.9.1.1", Ping, Denied, "a CIDR"),
        ("db", "10.0.0.0/8", Ping, Depends, "a part of a CIDR"),
        ("db", "10.0.0.0/8", Tcp(25), Denied, "whichever of two rules matches"),
        ("web", "part", Tcp(1), Depends, "a part of the pool"),
        ("web@192.168.1.7", "part", Tcp(1), Allowed, "an address in it"),
        ("web", "part", Udp(1), Depends, "a source port"),
        ("web", "part", Ping, Allowed, "a type of ICMP"),
    ];
    assert_verdicts(&declared(POLICY), &rows);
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

#[test]
fn a_host_is_only_the_host_of_its_own_tasks() {
    assert_verdicts(
        &declared(POLICY),
        &[
            ("a2", "shut@a1", Tcp(1), Denied, "another host"),
            ("shut@a1", "a2", Tcp(1), Denied, "nor in the other direction"),
            ("10.9.0.1", "shut", Tcp(1), Denied, "a machine outside of the cluster is the host of no task"),
            ("10.0.0.12/31", "shut@a2", Tcp(1), Denied, "a CIDR is not the host at its first address"),
        ],
    );
}

#[test]
fn only_requests_of_dns_and_dhcp_reach_the_host_of_a_container() {
    let declared = declared(POLICY);
    let [container, host] = ["client@a1", "a1"].map(|name| declared.party(name).unwrap());
    for (source, service, verdict) in [
        (68, Udp(67), Allowed),
        (69, Udp(67), Denied),
        (68, Udp(66), Denied),
        (68, Tcp(67), Denied),
        (68, Tcp(53), Denied),
    ] {
        let packet = Packet { service, source_ports: Ports::one(source) };
        assert_eq!(
            declared.policy.decide(&container, &host, packet).verdict(),
            verdict,
            "{source} → {service}"
        );
    }
}

#[test]
fn a_task_in_a_netgroup_has_the_tag_of_its_host() {
    assert_verdicts(
        &declared("netgroup db inbound allow from tag default_a1\nnetgroup web\nnetwork shop"),
        &[
            ("web@a1", "db", Ping, Allowed, "on that host"),
            ("web@a2", "db", Ping, Denied, "on another"),
            ("web", "db", Ping, Depends, "on an unknown one"),
            ("shop@a1", "db", Ping, Denied, "Docker has no profile for the host"),
        ],
    );
}

#[test]
fn addresses_are_those_that_the_receiver_sees() {
    let mut declared = declared(
        "netgroup web outbound allow to cidr 192.168.1.0/24
         netgroup db inbound allow from cidr 10.0.0.0/8; allow from netgroup web",
    );
    assert_verdicts(
        &declared,
        &[
            ("web", "db@192.168.1.7", Ping, Allowed, "a task's address"),
            ("a1", "db", Ping, Allowed, "a host's"),
        ],
    );
    declared.site.has_tunnel = true;
    assert_verdicts(
        &declared,
        &[
            ("a1", "db", Ping, Denied, "a host sends from its end of the tunnel"),
            ("10.9.0.1", "db", Ping, Allowed, "other machines have no tunnel"),
        ],
    );
}

#[test]
fn source_ports_match_surely_only_without_a_gap() {
    assert_verdicts(
        &declared(
            "netgroup all inbound allow tcp from ports 1:1023,1024:65535
             netgroup gap inbound allow tcp from ports 1:1023,1025:65535",
        ),
        &[
            ("all", "all", Tcp(1), Allowed, "two ranges that touch"),
            ("all", "gap", Tcp(1), Depends, "but for 1024"),
        ],
    );
}

#[test]
fn a_change_is_reported_only_for_the_traffic_whose_rules_differ() {
    let old = declared("netgroup db inbound allow tcp from ports 1 to ports 80; allow udp from ports 53");
    let new = declared("netgroup db inbound allow tcp from ports 2 to ports 80; allow udp from ports 53");
    let change = Change { written: new.policy.profiles.into_iter().collect(), removed: Vec::new() };
    let effects = Vec::from_iter(change.effects(&old.policy, &old.site).iter().map(ToString::to_string));
    assert_eq!(effects, ["db → db tcp/80: depends → depends", "(elsewhere) → db tcp/80: depends → depends"]);
}

#[test]
fn a_policy_has_the_groups_that_its_rules_name() {
    let policy =
        declared("netgroup db inbound allow from netgroup web\nnetgroup db outbound allow to network shop")
            .policy;
    assert_eq!(Vec::from_iter(policy.groups().iter().map(|group| group.name())).join(" "), "db web shop");
    assert!(!policy.is_empty() && declared("").policy.is_empty());
}

#[test]
fn ports_that_touch_are_one_range_in_the_matrix() {
    let declared = declared("netgroup db inbound allow tcp to ports 80; allow tcp to ports 81:90,92");
    let task = declared.party("db").unwrap();
    let reach = Matrix::new(&declared.policy, &declared.site).reach(&task, &task).unwrap();
    assert_eq!(reach.to_string(), "tcp/80:90,92");
}

#[test]
fn the_open_cells_are_found_without_trying_all_pairs() {
    let chain = |count: usize| {
        let line = |n: usize| {
            format!("netgroup g{n} inbound allow tcp from netgroup g{}; allow from cidr 10.0.0.0/8\n", n + 1)
        };
        declared(&((0..count).map(line).collect::<String>() + OPEN_IN_OTHER_WAYS))
    };
    let small = chain(10);
    let matrix = Matrix::new(&small.policy, &small.site);
    let open = matrix.cells().filter(|(.., reach)| !reach.is_empty());
    assert_eq!(Vec::from_iter(matrix.open_cells()), Vec::from_iter(open));
    let work = |count| {
        let declared = chain(count);
        Matrix::new(&declared.policy, &declared.site).candidates().len()
    };
    assert!(work(1000) < 11 * work(100));
}

const OPEN_IN_OTHER_WAYS: &str = "netgroup all inbound deny from netgroup g1; allow udp
netgroup pool inbound allow from cidr 192.168.0.0/24
netgroup wide inbound allow from cidr 192.0.0.0/8
netgroup near inbound allow from tag default_a1
network near inbound allow from tag shared
netgroup g2 tag shared
netgroup g3 tag shared";
