//! etcd 3.4 with its strict check of changes. The list of voters is part of the data.

use planner::memory::MemoryHost;

use crate::simulator::models::{Data, Ensemble, Model, Place, Process, file, input, majority};

pub(crate) struct Etcd;

/// The voters that run.
fn active(all: &Ensemble) -> Vec<Place> {
    all.running().map(|(at, _)| at).filter(|at| all.voters.contains(at)).collect()
}

/// Removes a voter, which ends its process. The others must keep a majority.
fn remove(all: &mut Ensemble, at: Place) -> Result<(), String> {
    let rest = active(all).into_iter().filter(|other| *other != at).count();
    if !all.serves() || rest < majority(all.voters.len() - 1) {
        return Err("etcdserver: unhealthy cluster".to_owned());
    }
    all.voters.remove(&at);
    all.stop(at);
    Etcd.settle(all);
    Ok(())
}

/// Adds a learner and promotes it, while all voters are connected. A voter without data is removed first.
fn join(all: &mut Ensemble, at: Place) -> Result<(), String> {
    if all.voters.contains(&at) && all.servers[at].data != Data::Empty {
        return Ok(());
    }
    if all.voters.contains(&at) {
        remove(all, at)?;
    }
    if !all.serves() || active(all).len() < all.voters.len() {
        return Err("etcdserver: unhealthy cluster".to_owned());
    }
    all.voters.insert(at);
    all.servers[at].data = Data::Latest;
    Ok(())
}

/// The hosts whose address is in a text.
fn named(text: &str) -> impl Iterator<Item = Place> {
    text.split("10.0.0.").skip(1).map(|rest| rest[..1].parse::<usize>().unwrap() - 1)
}

impl Model for Etcd {
    fn role(&self) -> &'static str {
        "etcd"
    }

    fn start(
        &self,
        all: &mut Ensemble,
        at: Place,
        host: &MemoryHost,
        first: Option<&str>,
    ) -> Result<(), String> {
        match first {
            Some(script) if input(script, "FOUNDS") == "true" => {
                all.voters = named(input(script, "INITIAL_CLUSTER")).collect();
                all.servers[at].data = Data::Blank;
            }
            Some(_) => join(all, at)?,
            // A restarted member campaigns after two missed heartbeats (`adjustTicks`), and its higher term deposes the leader.
            None if !file(host, "/etc/etcd/etcd.conf").contains("\nETCD_PRE_VOTE=true") => {
                all.servers.iter_mut().for_each(|server| server.leader = None);
            }
            None => {}
        }
        let can_run = all.voters.contains(&at) && all.servers[at].data != Data::Empty;
        all.servers[at].process = can_run.then(Process::default);
        Ok(())
    }

    fn settle(&self, all: &mut Ensemble) {
        let active = active(all);
        all.serve_with(if active.len() >= majority(all.voters.len()) { &active } else { &[] });
    }

    fn member(&self, all: &Ensemble, at: Place, _host: &MemoryHost, _script: &str) -> String {
        let entry = |at: &Place| format!("{0}@10.0.0.{0} {0}:m{0}", at + 1);
        let list: Vec<String> = all.voters.iter().map(entry).collect();
        match &all.servers[at] {
            server if server.data < Data::Stale => "empty".to_owned(),
            server if server.process.is_none() => "member".to_owned(),
            _ => format!("member {} cluster=7 id={} {}", all.state(at), at + 1, list.join(" ")),
        }
    }

    fn answer(&self, all: &Ensemble, at: Place) -> &'static str {
        match all.state(at) {
            "leader" => "true StateLeader",
            "follower" => "true StateFollower",
            _ => "false StateCandidate",
        }
    }

    fn set(
        &self,
        all: &mut Ensemble,
        _at: Place,
        _host: &mut MemoryHost,
        name: &str,
        script: &str,
    ) -> Result<(), String> {
        let wanted = script.lines().next().filter(|_| name == "etcd-members").unwrap_or_default();
        let mut attempt = |at| if all.voters.contains(&at) { remove(all, at) } else { Ok(()) };
        // The script comes back to a member whose removal was refused.
        let refused: Vec<Place> = named(wanted).filter(|at| attempt(*at).is_err()).collect();
        refused.into_iter().try_for_each(attempt)
    }
}
