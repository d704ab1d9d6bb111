//! The policy's decisions. Tests that need an inventory are in `installer/cli/tests/it/policy/`.

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

mod decisions;

use policy::{Declared, Direction, Group, Kind, Profile, Site, SiteHost, Tag};

/// The policy of a cluster with the hosts `a1` to `a3`. Each line is a kind of group and its name, which may be followed by
/// `inbound RULE; RULE`, `outbound RULE; RULE` or `tag TAG`. What no line names is Calico's default.
fn declared(lines: &str) -> Declared {
    let host = |number: u8| {
        let name = format!("a{number}").parse().unwrap();
        ([10, 0, 0, 10 + number].into(), SiteHost { name, agent_port: Some(5051) })
    };
    let site = Site {
        pool: "192.168.0.0/16".parse().unwrap(),
        has_tunnel: false,
        hosts: (1..=3).map(host).collect(),
    };
    let mut declared = Declared { site, kinds: Kind::ALL.into(), ..Declared::default() };
    for line in lines.trim().lines() {
        let mut words = line.trim().splitn(4, ' ');
        let mut word = || words.next().unwrap_or_default();
        let kind = if word() == "network" { Kind::Network } else { Kind::Netgroup };
        let group = Group::new(kind, word()).unwrap();
        let profile = declared.policy.profiles.entry(group).or_insert_with_key(Profile::initial);
        let part = word();
        let text = word();
        if part == "tag" {
            profile.tags.insert(Tag::new(text).unwrap());
        }
        if let Some(direction) = Direction::ALL.into_iter().find(|direction| direction.to_string() == part) {
            *profile.rules_mut(direction) =
                text.split_terminator(';').map(|rule| rule.parse().unwrap()).collect();
        }
    }
    declared
}
