//! Hosts in memory whose services behave as their models say, with the faults that can hit them.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

use config::desired::{HealthCheck, ManagedUnit, Probe};
use facts::{Answer, Facts, FactsQuery, SettingFacts, problems};
use planner::memory::MemoryHost;
use planner::plan::Action;

use crate::simulator::etcd::Etcd;
use crate::simulator::masters::Masters;
use crate::simulator::models::{Data, Ensemble, HOSTS, Model, Place};
use crate::simulator::zookeeper::ZooKeeper;

const MODELS: [&dyn Model; 3] = [&ZooKeeper, &Etcd, &Masters];

/// The client ports of these services.
const PORTS: [u16; 3] = [2181, 2379, 5050];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The host is switched off.
    Lost(Place),
    /// The services of the host stop and lose their data.
    Emptied(Place),
}

/// All that outlasts a run.
#[derive(Debug, Clone)]
pub(crate) struct World {
    hosts: [MemoryHost; HOSTS],
    ensembles: [Ensemble; 3],
    pub(crate) lost: [bool; HOSTS],
}

pub(crate) struct Moment {
    /// The world that a killed run leaves; none in the middle of a command that systemd completes.
    pub(crate) left: Option<World>,
    /// The only host that the moment matters to, which has a new list in its file.
    pub(crate) only: Option<Place>,
}

/// The world during a run.
pub(crate) struct Course {
    pub(crate) world: World,
    /// The fault, and the number of moments before it.
    pub(crate) fault: Option<(usize, Fault)>,
    /// The moments at which a fault can hit: before the run, after its plan, and after each change of a service or its list.
    pub(crate) moments: Vec<Moment>,
    /// The worlds that a run leaves if it is killed before a new ZooKeeper server gets its data.
    pub(crate) unsettled: Vec<World>,
    /// What happened to the services.
    pub(crate) trace: Vec<String>,
    /// The rules that were broken.
    pub(crate) violations: Vec<String>,
    /// The roles whose quorum a step has taken away.
    pub(crate) paused: Vec<&'static str>,
    /// The role of each election.
    pub(crate) elections: Vec<&'static str>,
}

/// The settings that change the members or their data. The others are only stored.
const OF_MEMBERS: [&str; 3] = ["etcd-address", "etcd-members", "mesos-registry"];

/// The place of a unit's model. A unit without one is healthy whenever it runs.
fn model_of(unit: &str) -> Option<usize> {
    MODELS.iter().position(|model| unit.strip_suffix(".service") == Some(model.role()))
}

fn service_of(unit: &str) -> usize {
    model_of(unit).unwrap()
}

pub(crate) fn place_of(address: IpAddr) -> Place {
    let IpAddr::V4(address) = address else { panic!("{address}") };
    usize::from(address.octets()[3]) - 1
}

impl World {
    pub(crate) fn new() -> Self {
        let hosts = std::array::from_fn(|at| MemoryHost::new(format!("m{}", at + 1)));
        Self { hosts, ensembles: Default::default(), lost: [false; HOSTS] }
    }

    /// Makes a host the leader of all ensembles that serve.
    pub(crate) fn led_by(mut self, leader: Place) -> Self {
        let servers = self.ensembles.iter_mut().flat_map(|all| &mut all.servers);
        servers.for_each(|server| server.leader = server.leader.and(Some(leader)));
        self
    }

    /// Stops all running masters but the first, and takes their logs away.
    pub(crate) fn with_one_log(mut self) -> Self {
        let masters = &mut self.ensembles[service_of("mesos-master.service")];
        for at in masters.running().map(|(at, _)| at).skip(1).collect::<Vec<_>>() {
            masters.stop(at);
            masters.servers[at].data = Data::Empty;
            "inactive".clone_into(&mut self.hosts[at].units.get_mut("mesos-master.service").unwrap().active);
        }
        self
    }

    pub(crate) fn host(&mut self, at: Place) -> &mut MemoryHost {
        &mut self.hosts[at]
    }

    /// A digest of all that the next run can depend on.
    pub(crate) fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.ensembles, self.lost).hash(&mut hasher);
        for host in &self.hosts {
            host.files.values().for_each(|file| file.content.hash(&mut hasher));
            host.units.values().for_each(|unit| (&unit.active, &unit.enabled).hash(&mut hasher));
            let receipt = host.receipt.as_ref().map(|receipt| (&receipt.units, receipt.unconfirmed));
            (&host.pending, &host.settings, receipt).hash(&mut hasher);
        }
        hasher.finish()
    }

    /// The hosts on which each service with data serves, and those on which it runs.
    pub(crate) fn members(&self) -> impl Iterator<Item = [Vec<Place>; 2]> {
        self.ensembles.iter().filter(|all| all.has_writes).map(|all| {
            let serving = (0..HOSTS).filter(|at| all.servers[*at].leader.is_some());
            [serving.collect(), all.running().map(|(at, _)| at).collect()]
        })
    }

    /// The answer of the service on a port; `None` if none listens.
    pub(crate) fn answer(&self, at: Place, port: u16) -> Option<&'static str> {
        let service = PORTS.iter().position(|known| *known == port)?;
        let all = &self.ensembles[service];
        all.servers[at].process.as_ref().map(|_| MODELS[service].answer(all, at))
    }

    fn probe(&self, HealthCheck { address, port, probe }: &HealthCheck) -> Answer {
        let head = if matches!(probe, Probe::Http { .. } | Probe::Https { .. }) {
            "HTTP/1.0 200 OK\r\n\r\n"
        } else {
            ""
        };
        let answer = self.answer(place_of(*address), *port);
        answer.map_or(Answer::Nothing, |text| Answer::Bytes(format!("{head}{text}").into_bytes()))
    }

    pub(crate) fn facts(&self, at: Place, query: &FactsQuery) -> Facts {
        let host = &self.hosts[at];
        let mut facts = host.facts(query);
        for (check, answer) in query.probes.iter().zip(&mut facts.answers) {
            if PORTS.contains(&check.port) {
                *answer = self.probe(check);
            }
        }
        if let Some(users) = facts.settings.get_mut("etcd-users").filter(|_| !self.serves(at, "etcd.service"))
        {
            *users = SettingFacts::Unreadable(7);
        }
        for fact in &query.facts {
            let value = match fact.name.as_str() {
                "mesos_master_kept" => Some("nothing".to_owned()),
                "mesos_master_quorum" => {
                    self.ensembles[2].servers[at].process.as_ref().map(|own| own.quorum.to_string())
                }
                name => name.strip_suffix("_member").map(|role| {
                    let service = service_of(&format!("{}.service", role.replace('_', "-")));
                    MODELS[service].member(&self.ensembles[service], at, host, &fact.script)
                }),
            };
            facts.values.extend(value.map(|value| (fact.name.clone(), value)));
        }
        facts
    }

    fn serves(&self, at: Place, unit: &str) -> bool {
        self.ensembles[service_of(unit)].servers[at].leader.is_some()
    }

    /// The result of a wait. Everything that can happen without another step has happened.
    fn await_healthy(&self, at: Place, unit: &ManagedUnit) -> Result<(), String> {
        let answers = unit.health.iter().map(|check| self.probe(check)).collect();
        let facts = Facts { units: self.hosts[at].units.clone(), answers, ..Facts::of_bare_host() };
        let has_leader = self.serves(at, unit.name.as_str());
        match problems(std::slice::from_ref(unit), &facts).remove(0).1 {
            None if unit.rejoined.is_some() && !has_leader => Err("it follows no leader".to_owned()),
            problem => problem.map_or(Ok(()), Err),
        }
    }
}

impl Course {
    pub(crate) fn new(world: World, fault: Option<(usize, Fault)>) -> Self {
        let (moments, unsettled, trace, violations, paused, elections) = Default::default();
        let mut course = Self { world, fault, moments, unsettled, trace, violations, paused, elections };
        course.moment(None);
        course
    }

    /// Lets the services react to an event, and checks the rules.
    fn settle(&mut self, event: String) {
        self.trace.push(event);
        for (model, all) in MODELS.iter().zip(&mut self.world.ensembles) {
            let before = all.leaders().next();
            model.settle(all);
            let is_elected = all.leaders().any(|leader| Some(leader) != before);
            self.elections.extend(is_elected.then(|| model.role()));
            let broken = if model.is_split(all) { Err("there can be two majorities") } else { all.write() };
            self.violations.extend(broken.err().map(|rule| format!("{}: {rule}", model.role())));
            for (host, server) in self.world.hosts.iter_mut().zip(&all.servers) {
                let unit = host.units.get_mut(format!("{}.service", model.role()).as_str());
                let active = if server.process.is_some() { "active" } else { "inactive" };
                unit.into_iter().for_each(|unit| active.clone_into(&mut unit.active));
            }
        }
    }

    fn moment(&mut self, only: Option<Place>) {
        if let Some((_, fault)) = self.fault.filter(|(after, _)| *after == self.moments.len()) {
            self.hit(fault);
        }
        self.moments.push(Moment { left: self.fault.is_none().then(|| self.world.clone()), only });
    }

    pub(crate) fn hit(&mut self, fault: Fault) {
        let (Fault::Lost(at) | Fault::Emptied(at)) = fault;
        let has_copy = |all: &Ensemble| {
            !all.has_writes || (0..HOSTS).any(|other| other != at && all.servers[other].data == Data::Latest)
        };
        // No tool can repair the loss of the only copy.
        if fault == Fault::Emptied(at) && !self.world.ensembles.iter().all(has_copy) {
            return;
        }
        for all in &mut self.world.ensembles {
            all.stop(at);
            if fault == Fault::Emptied(at) {
                all.servers[at].data = Data::Empty;
            }
        }
        self.world.lost[at] |= fault == Fault::Lost(at);
        let what = if fault == Fault::Lost(at) { "is lost" } else { "loses its data" };
        self.settle(format!("m{} {what}", at + 1));
    }

    /// Boots a lost host, which starts its enabled units.
    pub(crate) fn boot(&mut self, at: Place) {
        self.world.lost[at] = false;
        let host = &self.world.hosts[at];
        for name in host.units.iter().filter(|(_, unit)| unit.is_enabled()).map(|(name, _)| name.as_str()) {
            let Some(service) = model_of(name) else { continue };
            // A service without its files does not start.
            MODELS[service].start(&mut self.world.ensembles[service], at, host, None).unwrap_or_default();
        }
        self.settle(format!("m{} boots", at + 1));
    }

    /// Executes a step as a host would.
    pub(crate) fn perform(&mut self, at: Place, action: &Action) -> Result<(), String> {
        if self.moments.len() == 1 {
            self.moment(None);
            if self.world.lost[at] {
                return Err("the connection was lost".to_owned());
            }
        }
        let unit = if let Action::Stop(stop) = action { Some(&stop.unit) } else { action.starts_unit() };
        if unit.is_some_and(|unit| model_of(unit.as_str()).is_none()) {
            return self.world.host(at).perform(action).map_err(|error| error.to_string());
        }
        if let Some(others) = action.waits_for().filter(|it| model_of(it.name.as_str()).is_some()) {
            self.world.await_healthy(at, others)?;
        }
        let (unit, first) = match action {
            Action::AwaitHealthy(wait) => return self.world.await_healthy(at, wait.managed.get()),
            Action::Start(start) => (&start.unit, start.first.get().as_deref()),
            Action::Restart(restart) => {
                self.world.host(at).pending.extend(restart.steps_down.then(|| restart.unit.clone()));
                self.change(at, restart.unit.as_str(), "goes down", |_, all, _| {
                    all.stop(at);
                    Ok(())
                })?;
                self.moments.last_mut().unwrap().left.take_if(|_| !restart.steps_down);
                (&restart.unit, None)
            }
            Action::Stop(stop) => {
                return self.change(at, stop.unit.as_str(), "is stopped", |_, all, host| {
                    all.stop(at);
                    host.perform(action).map_err(|error| error.to_string())
                });
            }
            Action::Set(set)
                if set.setting.as_str() == "etcd-users" && !self.world.serves(at, "etcd.service") =>
            {
                return Err("etcdserver: no leader".to_owned());
            }
            Action::Set(set) if OF_MEMBERS.contains(&set.setting.as_str()) => {
                return self.change(
                    at,
                    set.unit.as_str(),
                    &format!("gets `{}`", set.to),
                    |model, all, host| {
                        model.set(all, at, host, set.setting.as_str(), set.write.get())?;
                        host.perform(action).map_err(|error| error.to_string())
                    },
                );
            }
            _ => {
                self.world.host(at).perform(action).map_err(|error| error.to_string())?;
                if action.held_by().is_some() {
                    self.moment(Some(at));
                }
                return Ok(());
            }
        };
        self.change(at, unit.as_str(), "starts", |model, all, host| {
            all.stop(at);
            model.start(all, at, host, first)?;
            host.perform(action).map_err(|error| error.to_string())
        })
    }

    /// Changes a service on a host, unless that is lost.
    fn change(
        &mut self,
        at: Place,
        unit: &str,
        what: &str,
        change: impl FnOnce(&dyn Model, &mut Ensemble, &mut MemoryHost) -> Result<(), String>,
    ) -> Result<(), String> {
        if self.world.lost[at] {
            return Err("the connection was lost".to_owned());
        }
        let service = service_of(unit);
        let (role, all) = (MODELS[service].role(), &mut self.world.ensembles[service]);
        let (served, state) = (all.serves(), if all.state(at) == "leader" { ", the leader," } else { "" });
        let changed = change(MODELS[service], all, &mut self.world.hosts[at]);
        let server = &all.servers[at];
        if self.fault.is_none()
            && role == "zookeeper"
            && server.process.is_some()
            && server.data == Data::Empty
        {
            self.unsettled.push(self.world.clone());
        }
        let failed = if changed.is_err() { ", which fails" } else { "" };
        self.settle(format!("{role} on m{}{state} {what}{failed}", at + 1));
        if served && !self.world.ensembles[service].serves() {
            self.paused.push(role);
            self.trace.push(format!("{role} pauses"));
        }
        self.moment(None);
        changed
    }
}
