//! Felix and the tool's function agree on random policies. The probes stay while the rules change.

use std::net::Ipv4Addr;
use std::time::Duration;

use apps::Hosts;
use apps::tasks::{Attempt, Running, Task, try_all};
use facts::Question;
use model::Digest;
use policy::{Declared, Service, Verdict};

use super::probes::{Probe, connect, has_connected, with_probes};
use super::{declare, take_back};
use crate::harness::Lab;

const POLICIES: usize = 20;
const TABLES: [&str; 5] =
    ["[netgroups.a]", "[netgroups.b]", "[netgroups.public]", "[networks.x]", "[networks.y]"];
const PROBES: [Probe; 8] = [
    ("a", "agent-1", &["netgroup a"]),
    ("b", "agent-2", &["netgroup b"]),
    ("a-b", "agent-2", &["netgroup a", "netgroup b"]),
    ("b-a", "agent-1", &["netgroup b", "netgroup a"]),
    ("a-public", "agent-2", &["netgroup a", "netgroup public"]),
    ("x-1", "agent-1", &["network x"]),
    ("x-2", "agent-2", &["network x"]),
    ("y", "agent-1", &["network y"]),
];

/// The lab's hosts answer on this port, too.
const SSH: u16 = 22;
const PORTS: [u16; 4] = [SSH, 53, 8000, 8001];
const PORT_LISTS: [&str; 6] =
    ["22", "53,8000", "8001", "54:8000", "1-53", "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,8001"];
const PEERS: [&str; 12] = [
    "netgroup a",
    "tag ng_b",
    "netgroup public",
    "network x",
    "network y",
    "tag shared",
    "tag default_agent-1",
    "hosts agent-1",
    "hosts @agent",
    "cidr 192.168.0.0/26",
    "netgroup a cidr 192.168.0.64/26",
    "cidr 0.0.0.0/0",
];

/// Choices that depend only on the seed.
struct Dice(String);

impl Dice {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = Digest::of(&self.0).to_string();
        choices[usize::from_str_radix(&self.0[..6], 16).unwrap() % choices.len()]
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.pick(&Vec::from_iter(0..count)) == 0
    }

    fn rule(&mut self, is_inbound: bool) -> String {
        let protocol = self.pick(&["", "", "tcp", "tcp", "udp", "udp", "icmp type 8"]);
        let mut words = vec![self.pick(&["allow", "allow", "deny"]), protocol];
        for (keyword, is_peer) in [("from", is_inbound), ("to", !is_inbound)] {
            let mut side = vec![keyword];
            // Most rules name the other end, and few their own.
            if self.one_in(5) != is_peer {
                side.push(self.pick(&PEERS));
            }
            match (protocol, keyword) {
                ("tcp" | "udp", "to") if !self.one_in(4) => side.extend(["ports", self.pick(&PORT_LISTS)]),
                ("tcp" | "udp", "from") if self.one_in(8) => {
                    side.extend(["ports", self.pick(&["53", "1024:65535"])])
                }
                _ => {}
            }
            if side.len() > 1 {
                words.extend(side);
            }
        }
        words.join(" ")
    }

    fn table(&mut self, header: &str) -> String {
        let mut text = format!("{header}\n");
        for direction in ["inbound", "outbound"] {
            let Some(count) = self.pick(&[None, Some(0), Some(2), Some(3), Some(4), Some(6)]) else {
                continue;
            };
            let mut rules: Vec<String> = (0..count).map(|_| self.rule(direction == "inbound")).collect();
            rules.extend(self.one_in(3).then(|| "allow".to_owned()));
            text += &format!("{direction} = {rules:?}\n");
        }
        text + if self.one_in(3) { "tags = ['shared']\n" } else { "" }
    }
}

pub(crate) fn felix_agrees(lab: &Lab) {
    let cluster = declare(lab, &TABLES.join("\n"));
    lab.apply().exit(0);
    let mut results = Vec::new();
    with_probes(lab, &cluster, &PROBES, &PORTS, |hosts, tasks, running| {
        for seed in 0..POLICIES {
            let mut dice = Dice(seed.to_string());
            let tables = TABLES.map(|header| dice.table(header)).concat();
            let declared = declare(lab, &tables).policy;
            lab.run("apply", &["--yes", "--limit", "agent-1"]).exit(0);
            let mut attempts = attempts(&declared, tasks, running);
            try_all(hosts, &mut attempts);
            let described = |it: &Attempt<'_>| {
                format!("{} → {} {}: {}", it.from.name, it.to.name, it.service, it.outcome(&declared))
            };
            let mut wrong: Vec<String> =
                attempts.iter().filter(|attempt| !attempt.agrees()).map(described).collect();
            // These wait for their own timeouts, so only some policies have them.
            if seed % 5 == 0 {
                wrong.extend(wrong_with_hosts(hosts, &declared, tasks, running));
            }
            assert!(wrong.is_empty(), "seed {seed}:\n{tables}\n{}", wrong.join("\n"));
            results.extend(attempts.iter().map(Attempt::must_reach));
        }
    });
    let percent = 100 * results.iter().filter(|is_allowed| **is_allowed).count() / results.len();
    assert!((20..80).contains(&percent), "policies that allow {percent}% of the connections show little");
    take_back(lab);
}

/// The connections between all probes on all ports.
fn attempts<'a>(declared: &Declared, tasks: &'a [Task], running: &Running<'_>) -> Vec<Attempt<'a>> {
    let pairs =
        tasks.iter().flat_map(|from| tasks.iter().map(move |to| (from, to))).filter(|(from, to)| from != to);
    let services = PORTS.map(|port| [Service::Tcp(port), Service::Udp(port)]).concat();
    pairs
        .flat_map(|pair| {
            services.iter().map(move |service| Attempt::new(declared, running, pair, *service).unwrap())
        })
        .collect()
}

/// The connections between probes and agents, their own and the other, that contradict the policy.
fn wrong_with_hosts(
    hosts: &mut dyn Hosts,
    declared: &Declared,
    tasks: &[Task],
    running: &Running<'_>,
) -> Vec<String> {
    let agents: Vec<_> = declared.site.hosts.iter().filter(|(_, host)| host.agent_port.is_some()).collect();
    let machine = |address: &Ipv4Addr| declared.site.machine((*address).into());
    let mut wrong = Vec::new();
    for (own, agent) in &agents {
        let (mut questions, mut ends) = (Vec::new(), Vec::new());
        for task in tasks {
            let (address, host) =
                (running[task.name.as_str()].clone().unwrap(), task.agent.as_ref().unwrap());
            let party = declared.site.task(&task.groups).on(host).at(address);
            questions
                .push(Question::Script(format!("timeout 2 bash -c ': </dev/tcp/{address}/{SSH}'; echo $?")));
            ends.push((machine(own), party.clone()));
            for (target, _) in agents.iter().filter(|_| *host == agent.name) {
                questions.push(connect(address, **target, SSH));
                ends.push((party.clone(), machine(target)));
            }
        }
        for ((from, to), answer) in ends.iter().zip(hosts.answers(&agent.name, &questions, Duration::ZERO)) {
            let reached = if from.is_task() {
                has_connected(&answer).unwrap()
            } else {
                answer.text().unwrap().trim() == "0"
            };
            let contrary = if reached { Verdict::Denied } else { Verdict::Allowed };
            if declared.policy.decide(from, to, Service::Tcp(SSH).into()).verdict() == contrary {
                wrong.push(format!("{from:?} → {to:?} should be {contrary}"));
            }
        }
    }
    wrong
}
