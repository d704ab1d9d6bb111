//! The replicated log of Mesos masters. A master knows no list, only the size of the quorum.

use planner::memory::MemoryHost;

use crate::simulator::models::{Data, Ensemble, Model, Place, Process, file, input};

pub(crate) struct Masters;

const QUORUM: &str = "/etc/mesos-master/quorum";

/// The number of running replicas that can vote.
fn with_log(all: &Ensemble) -> usize {
    all.running().filter(|(at, _)| all.servers[*at].data != Data::Empty).count()
}

impl Model for Masters {
    fn role(&self) -> &'static str {
        "mesos-master"
    }

    fn start(
        &self,
        all: &mut Ensemble,
        at: Place,
        host: &MemoryHost,
        first: Option<&str>,
    ) -> Result<(), String> {
        // Only a new member sets its log aside without asking the records.
        if first.is_some_and(|script| input(script, "JOINS") == "true" && input(script, "QUORUM") != "1") {
            all.servers[at].data = Data::Empty;
        }
        let quorum = file(host, QUORUM).trim().parse().map_err(|_| "it has no quorum")?;
        all.servers[at].process = Some(Process { quorum, ..Process::default() });
        Ok(())
    }

    /// A replica recovers from a quorum of those with a log. A new log begins if all of them run and are empty.
    fn settle(&self, all: &mut Ensemble) {
        let with_log = with_log(all);
        let begins = |own: &Process| with_log == 0 && all.running().count() + 1 == 2 * own.quorum;
        let recovered = all.running().filter(|(_, own)| with_log >= own.quorum || begins(own));
        let recovered: Vec<Place> = recovered.map(|(at, _)| at).collect();
        let best = all.running().map(|(at, _)| all.servers[at].data).max().unwrap_or_default();
        let group: Vec<Place> = all.running().map(|(at, _)| at).filter(|_| !recovered.is_empty()).collect();
        recovered.iter().for_each(|at| all.servers[*at].data = best);
        all.serve_with(&group);
    }

    fn member(&self, all: &Ensemble, at: Place, _host: &MemoryHost, script: &str) -> String {
        let list: Vec<&str> = script.split([' ', '\'']).filter(|word| word.contains("@10.0.0.")).collect();
        match &all.servers[at].process {
            Some(Process { quorum: 1, .. }) => "member leader quorum=1".to_owned(),
            Some(Process { quorum, .. }) => format!("member follower quorum={quorum} {}", list.join(" ")),
            None if all.servers[at].data == Data::Empty => "empty".to_owned(),
            None => "member".to_owned(),
        }
    }

    fn answer(&self, all: &Ensemble, at: Place) -> &'static str {
        match all.state(at) {
            "leader" => "\"master/elected\":1 registrar/registry_size_bytes",
            // ZooKeeper elects a master whether or not it can recover the registry.
            "" if all.running().next().is_some_and(|(first, _)| first == at) => "\"master/elected\":1",
            _ => "\"master/elected\":0",
        }
    }

    /// The setting `mesos-registry` gives up the registry of a single master.
    fn set(
        &self,
        all: &mut Ensemble,
        at: Place,
        host: &mut MemoryHost,
        _name: &str,
        script: &str,
    ) -> Result<(), String> {
        let quorum = script.lines().find_map(|line| line.strip_prefix("quorum=")?.split(' ').next()).unwrap();
        let is_same = file(host, QUORUM).trim() == quorum;
        host.files.get_mut(&QUORUM.parse::<model::HostPath>().unwrap()).unwrap().content =
            format!("{quorum}\n").into();
        all.stop(at);
        (all.servers[at].data, all.has_writes) = (Data::Empty, false);
        if is_same { self.start(all, at, host, None) } else { Ok(()) }
    }

    /// More than 2q − 1 replicas can form two quorums of q.
    fn is_split(&self, all: &Ensemble) -> bool {
        all.running().any(|(_, own)| with_log(all) >= 2 * own.quorum)
    }
}
