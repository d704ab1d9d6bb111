//! What the models of the three services share: servers with their data, and the rules that must hold at every moment.

use std::collections::BTreeSet;

use planner::memory::MemoryHost;

/// The place of a host: 0 for `m1`.
pub(crate) type Place = usize;

/// The number of hosts. An inventory may have fewer.
pub(crate) const HOSTS: usize = 7;

/// The data of a server. Elections prefer the later variants.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Data {
    /// None, and no vote.
    #[default]
    Empty,
    /// None, but it may vote for a new ensemble.
    Blank,
    /// It lacks the latest write.
    Stale,
    /// It has all writes.
    Latest,
}

/// What a process has read at its start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Process {
    pub(crate) number: usize,
    pub(crate) list: BTreeSet<usize>,
    pub(crate) quorum: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Server {
    pub(crate) data: Data,
    pub(crate) process: Option<Process>,
    /// The leader that it serves with, which may be itself.
    pub(crate) leader: Option<Place>,
}

/// The servers of one service on all hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Ensemble {
    pub(crate) servers: [Server; HOSTS],
    /// The voters, if the service itself stores them.
    pub(crate) voters: BTreeSet<Place>,
    /// Whether a client has written something that must not be lost.
    pub(crate) has_writes: bool,
}

/// The behaviour of a service, and of the scripts of its role.
pub(crate) trait Model: Sync {
    fn role(&self) -> &'static str;

    /// Starts a stopped server. `first` is the rendered script of its first start.
    fn start(
        &self,
        all: &mut Ensemble,
        at: Place,
        host: &MemoryHost,
        first: Option<&str>,
    ) -> Result<(), String>;

    /// Lets elections and transfers of data take their course.
    fn settle(&self, all: &mut Ensemble);

    /// The output of the `member` fact, whose rendered script is given.
    fn member(&self, all: &Ensemble, at: Place, host: &MemoryHost, script: &str) -> String;

    /// The answer of a running server to its health checks.
    fn answer(&self, all: &Ensemble, at: Place) -> &'static str;

    /// Runs the script that writes a setting.
    fn set(
        &self,
        _all: &mut Ensemble,
        _at: Place,
        _host: &mut MemoryHost,
        _name: &str,
        _script: &str,
    ) -> Result<(), String> {
        Ok(())
    }

    /// Whether a second group of servers could decide without the first.
    fn is_split(&self, all: &Ensemble) -> bool {
        all.leaders().count() > 1
    }
}

pub(crate) fn majority(members: usize) -> usize {
    members / 2 + 1
}

/// The content of a file, or nothing.
pub(crate) fn file<'h>(host: &'h MemoryHost, path: &str) -> &'h str {
    host.files.iter().find(|(known, _)| known.as_str() == path).map_or("", |(_, file)| &file.content)
}

/// The value of an input of a rendered plain script.
pub(crate) fn input<'s>(script: &'s str, name: &str) -> &'s str {
    let value =
        script.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix("='")?.strip_suffix('\''));
    value.unwrap_or_else(|| panic!("the script has no input {name}"))
}

impl Ensemble {
    pub(crate) fn running(&self) -> impl Iterator<Item = (Place, &Process)> {
        self.servers.iter().enumerate().filter_map(|(at, server)| Some((at, server.process.as_ref()?)))
    }

    pub(crate) fn leaders(&self) -> impl Iterator<Item = Place> {
        (0..HOSTS).filter(|at| self.servers[*at].leader == Some(*at))
    }

    pub(crate) fn serves(&self) -> bool {
        self.leaders().next().is_some()
    }

    /// `leader`, `follower` or nothing, as in the `member` fact.
    pub(crate) fn state(&self, at: Place) -> &'static str {
        self.servers[at].leader.map_or("", |leader| if leader == at { "leader" } else { "follower" })
    }

    pub(crate) fn stop(&mut self, at: Place) {
        (self.servers[at].process, self.servers[at].leader) = (None, None);
        self.depose(at);
    }

    /// Has the followers of a leader look for another one.
    pub(crate) fn depose(&mut self, leader: Place) {
        self.servers
            .iter_mut()
            .filter(|server| server.leader == Some(leader))
            .for_each(|it| it.leader = None);
    }

    /// Has exactly these servers serve, with the leader that they have, or else with the first that has the best data.
    pub(crate) fn serve_with(&mut self, group: &[Place]) {
        let best = group.iter().rev().copied().max_by_key(|at| self.servers[*at].data);
        let leader = self.leaders().find(|at| group.contains(at)).or(best);
        for (at, server) in self.servers.iter_mut().enumerate() {
            server.leader = leader.filter(|_| group.contains(&at));
        }
    }

    /// A client writes, if a leader serves. Fails if the leader lacks an earlier write, or if no server has it.
    pub(crate) fn write(&mut self) -> Result<(), &'static str> {
        let is_latest = |at: Place| self.servers[at].data == Data::Latest;
        if self.has_writes && !(0..HOSTS).any(is_latest) {
            return Err("the last copy of the data is lost");
        }
        let Some(leader) = self.leaders().next() else { return Ok(()) };
        if self.has_writes && !is_latest(leader) {
            return Err("a leader lacks the latest write");
        }
        self.has_writes = true;
        for server in &mut self.servers {
            server.data = if server.leader.is_some() { Data::Latest } else { server.data.min(Data::Stale) };
        }
        Ok(())
    }
}
