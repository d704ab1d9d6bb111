//! Sends the requests that a drain makes to its agent, to the Mesos masters and to Marathon.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::Deserialize as _;
use transport::Command;

use super::because;
use crate::drain::procedure::Stop;
use crate::drain::undo::{Undo, Undone};
use crate::hosts::{Hosts, PAUSE};
use crate::marathon::MarathonError;
use crate::marathon::api::{Call, LOCK};
use crate::records::unfinished::{self, Change, Record, Scaled};
use crate::view::{App, Master, STATE, View, is_plain};
use config::desired::{HealthCheck, Probe};
use config::resolve::Cluster;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::Explain as _;

/// The access of a drain to the cluster's Mesos masters and Marathon instances.
pub(super) struct Access {
    pub(super) agent: HostName,
    /// For each Mesos master, the query for its `/state` endpoint.
    pub(super) masters: Vec<Question>,
    /// Records and undoes the drain's temporary changes. It also holds the list of Marathon hosts, to which the drain
    /// sends its requests.
    pub(super) undo: Undo,
}

impl Access {
    /// Creates the queries for the cluster's masters. `health` is the health check of the agent being drained. If that
    /// check uses TLS, so do the queries, because masters use TLS whenever their agents do.
    pub(super) fn new(cluster: &Cluster, agent: &HostName, health: &HealthCheck) -> Self {
        let path = STATE.to_owned();
        let probe = match &health.probe {
            Probe::Https { directory, .. } => {
                Probe::Https { path, contains: None, directory: directory.clone() }
            }
            _ => Probe::Http { path, contains: None },
        };
        let masters = cluster.running("mesos-master");
        let masters = masters.filter_map(|host| Some((host.address, host.port("mesos_master_port")?)));
        let masters: Vec<(IpAddr, u16)> = masters.collect();
        // Also query the master port on the agent's own host, even if the inventory has no master there. This run may
        // be removing the master role from that host. That master is stopped only after the agent, so it may still be
        // the leader.
        let own_master = masters.first().map(|(_, port)| (health.address, *port));
        let own_master = own_master.filter(|own| !masters.contains(own));
        let masters = masters
            .into_iter()
            .chain(own_master)
            .map(|(address, port)| Question::of_health(&HealthCheck { address, port, probe: probe.clone() }));
        Self { agent: agent.clone(), masters: masters.collect(), undo: Undo::new(cluster) }
    }

    /// Runs queries on the agent.
    pub(super) fn ask(
        &self,
        hosts: &mut dyn Hosts,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Stop> {
        stop_if_cancelled(hosts)?;
        hosts.ask(&self.agent, questions, pause).map_err(Stop::Host)
    }

    /// Runs a command on the agent, even after an interrupt.
    pub(super) fn run(&self, hosts: &mut dyn Hosts, what: &str, command: Command) -> Result<(), Stop> {
        hosts.run_once(&self.agent, what, command).map_err(Stop::Host)
    }

    /// Sleeps on the agent, since the other hosts may be unreachable.
    pub(super) fn pause(&self, hosts: &mut dyn Hosts) -> Result<(), Stop> {
        self.ask(hosts, &[Question::Script(":".to_owned())], PAUSE).map(drop)
    }

    /// Queries the applications and the elected master.
    pub(super) fn view(&self, hosts: &mut dyn Hosts) -> Result<View, Stop> {
        let master = Master::elected(&self.ask(hosts, &self.masters, Duration::ZERO)?)
            .map_err(|why| because(why, "Check the masters with `status`, and run the command again."))?;
        let mut apps = self.apps(hosts)?;
        let records = self.undo.marathon.hosts().find_map(|host| unfinished::on(hosts, host));
        App::mark_drained(&mut apps, &records.unwrap_or_default());
        Ok(View { apps, master: Some(master), ..View::default() })
    }

    /// Queries the applications after a pause.
    pub(super) fn poll(&self, hosts: &mut dyn Hosts) -> Result<Vec<App>, Stop> {
        self.pause(hosts)?;
        self.apps(hosts)
    }

    fn apps(&self, hosts: &mut dyn Hosts) -> Result<Vec<App>, Stop> {
        stop_if_cancelled(hosts)?;
        if self.undo.marathon.hosts().next().is_none() {
            return Ok(Vec::new());
        }
        let listed = self.undo.marathon.call(hosts, &Call::apps());
        if let Err(error @ MarathonError::TooLong) = &listed {
            let help = "Or accept the loss of this agent's tasks with `--no-drain`.";
            return Err(Stop::Because(error.explanation().with_help(help)));
        }
        // The app IDs and host names are embedded in later requests.
        let is_valid = |app: &App| is_plain(&app.id) && app.tasks.iter().all(|task| is_plain(&task.host));
        let apps = listed.ok().and_then(|json| Vec::<App>::deserialize(&json["apps"]).ok());
        let mut apps = apps.filter(|apps| apps.iter().all(is_valid)).ok_or_else(|| {
            because(
                "no Marathon instance responds, so the tasks cannot be launched on other agents",
                "Check Marathon with `status`, and run the command again.",
            )
        })?;
        apps.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(apps)
    }

    /// Sends a change, and repeats it while Marathon briefly has the app locked.
    pub(super) fn change(&self, hosts: &mut dyn Hosts, call: &Call) -> Result<Reply, Stop> {
        stop_if_cancelled(hosts)?;
        let until = hosts.elapsed() + LOCK;
        match self.undo.marathon.change(hosts, call, until) {
            Ok(_) => Ok(Reply::Accepted),
            Err(error) if error.is_invalid() => Ok(Reply::Invalid),
            Err(_) => stop_if_cancelled(hosts).map(|()| Reply::Failed),
        }
    }

    /// Stores the record of a temporary change before the change is made, so that a later run can undo it.
    pub(super) fn record(&self, hosts: &mut dyn Hosts, record: &Record) -> Result<(), Stop> {
        self.undo.record(record, hosts).map_err(|why| {
            let why = why.prefixed("cannot store the drain's undo record on ");
            Stop::Because(why.with_help("Check that host with `status`, and run the command again."))
        })
    }

    /// Runs `work`, which scales `apps` down. Afterwards, restores their instance counts, even if `work` failed or the
    /// run was interrupted.
    pub(super) fn while_scaled(
        &self,
        hosts: &mut dyn Hosts,
        apps: Vec<Scaled>,
        work: impl FnOnce(&mut dyn Hosts) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        if apps.is_empty() {
            return work(hosts);
        }
        let record = Record::new(&self.agent, Change::Scaled { apps: apps.clone() });
        let result = match self.record(hosts, &record) {
            Ok(()) => {
                let worked = work(hosts);
                self.undo.scale_back(&apps, &mut Undone::default(), hosts).map_err(|why| {
                    Stop::Because(why.with_help(
                        "Check Marathon with `status`. The next `apply` or `reboot` tries again to scale \
                         the applications back up.",
                    ))
                })?;
                worked
            }
            unrecorded => unrecorded,
        };
        self.undo.forget(&record, hosts);
        result
    }
}

/// Marathon's response to a request that changes an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    Accepted,
    /// Marathon rejected the change because the application's definition is invalid.
    Invalid,
    Failed,
}

/// Builds the entry that records an application's state before a drain scales it down. `lowered` is the range of
/// instance counts that the application may have afterwards.
pub(super) fn scaled(app: &App, lowered: RangeInclusive<u64>) -> Scaled {
    Scaled { id: app.id.clone(), instances: app.instances, lowered, version: app.version.clone() }
}

fn stop_if_cancelled(hosts: &dyn Hosts) -> Result<(), Stop> {
    if hosts.is_cancelled() { Err(Stop::Interrupted) } else { Ok(()) }
}
