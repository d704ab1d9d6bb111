//! ZooKeeper 3.8 with static lists and `db.autocreate=false`. Servers know each other by their numbers.

use planner::memory::MemoryHost;

use crate::simulator::models::{Data, Ensemble, HOSTS, Model, Place, Process, file, input, majority};

pub(crate) struct ZooKeeper;

/// The numbers and addresses in zoo.cfg.
fn servers(host: &MemoryHost) -> impl Iterator<Item = (&str, &str)> {
    let lines = file(host, "/etc/zookeeper/zoo.cfg").lines();
    lines.filter_map(|line| line.strip_prefix("server.")?.split(':').next()?.split_once('='))
}

fn number(host: &MemoryHost) -> &str {
    file(host, "/var/lib/zookeeper/myid").trim()
}

/// Whether these servers are a majority of the list that a process has read.
fn is_majority(all: &Ensemble, of: &Process, counts: impl Fn(Place) -> bool) -> bool {
    let listed = all.running().filter(|(at, other)| of.list.contains(&other.number) && counts(*at));
    listed.count() >= of.quorum
}

/// Each server without a leader votes for the best candidate in its own list. One without data takes no part, and a standalone
/// one listens to no other.
fn elect(all: &mut Ensemble) {
    let is_looking = |at: Place| all.servers[at].leader.is_none() && all.servers[at].data != Data::Empty;
    let mut votes = [None; HOSTS];
    for (at, own) in all.running().filter(|(at, _)| is_looking(*at)) {
        let candidates = all.running().filter(|(at, it)| is_looking(*at) && own.list.contains(&it.number));
        let candidates = candidates.filter(|(other, it)| *other == at || it.list.len() > 1);
        votes[at] = candidates.max_by_key(|(at, it)| (all.servers[*at].data, it.number)).map(|(at, _)| at);
    }
    let agreed = all.running().filter(|(at, own)| is_majority(all, own, |other| votes[other] == votes[*at]));
    let agreed: Vec<Place> = agreed.map(|(at, _)| at).filter(|at| votes[*at].is_some()).collect();
    for at in &agreed {
        all.servers[*at].leader =
            votes[*at].filter(|leader| votes[*leader] == votes[*at] && agreed.contains(leader));
    }
}

/// A leader gives up without a majority of its list.
fn give_up(all: &mut Ensemble) {
    let is_alone = |(at, own): &(Place, &Process)| {
        all.state(*at) == "leader" && !is_majority(all, own, |other| all.servers[other].leader == Some(*at))
    };
    let alone: Vec<Place> = all.running().filter(is_alone).map(|(at, _)| at).collect();
    alone.into_iter().for_each(|at| all.depose(at));
}

/// A server joins a leader that is in its own list, once a majority of that list follows it. A standalone server takes no followers.
fn join(all: &mut Ensemble) {
    let next = |all: &Ensemble| {
        all.running().filter(|(at, _)| all.servers[*at].leader.is_none()).find_map(|(at, own)| {
            let (leader, _) = all.running().find(|(leader, of)| {
                of.list.len() > 1
                    && own.list.contains(&of.number)
                    && is_majority(all, own, |other| all.servers[other].leader == Some(*leader))
            })?;
            Some((at, leader))
        })
    };
    while let Some((at, leader)) = next(all) {
        all.servers[at].leader = Some(leader);
    }
}

impl Model for ZooKeeper {
    fn role(&self) -> &'static str {
        "zookeeper"
    }

    fn start(
        &self,
        all: &mut Ensemble,
        at: Place,
        host: &MemoryHost,
        first: Option<&str>,
    ) -> Result<(), String> {
        if let Some(script) = first {
            let votes = match input(script, "OLD_MEMBERS") {
                "0" => input(script, "OTHERS").is_empty() || !all.serves(),
                "1" => input(script, "JOINS_FIRST") == "true",
                _ => false,
            };
            let data = &mut all.servers[at].data;
            if input(script, "JOINS") == "true" || *data == Data::Blank {
                *data = Data::Empty;
            }
            if votes {
                *data = Data::Blank.max(*data);
            }
        }
        let number = number(host).parse().map_err(|_| "it has no myid")?;
        let mut process =
            Process { number, list: servers(host).map(|(id, _)| id.parse().unwrap()).collect(), quorum: 0 };
        if process.list.is_empty() {
            process.list.insert(number);
        }
        process.quorum = majority(process.list.len());
        all.servers[at].process = process.list.contains(&number).then_some(process);
        Ok(())
    }

    fn settle(&self, all: &mut Ensemble) {
        for phase in [give_up, join, elect, give_up, join] {
            phase(all);
        }
    }

    fn member(&self, all: &Ensemble, at: Place, host: &MemoryHost, _script: &str) -> String {
        if all.servers[at].data < Data::Stale {
            return "empty".to_owned();
        }
        let outdated = if host.pending.contains("zookeeper.service") { "outdated" } else { "" };
        let list: Vec<String> = servers(host).map(|(id, address)| format!("{id}@{address}")).collect();
        format!("member {} {outdated} number={} {}", all.state(at), number(host), list.join(" "))
    }

    fn answer(&self, all: &Ensemble, at: Place) -> &'static str {
        match all.state(at) {
            "leader" => "imok Mode: leader",
            "follower" => "imok Mode: follower",
            _ => "imok",
        }
    }
}
