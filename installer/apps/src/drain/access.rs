//! Sends the requests that a drain makes to the Mesos masters and to Marathon.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::{PAUSE, because};
use crate::api::{Call, LOCK};
use crate::undo::{INVALID, request};
use crate::unfinished::{self, Change, Record, Scaled};
use crate::view::{App, Master, STATE, View, is_plain};
use crate::{OnHost, Stop, Undo, Undone};
use config::desired::{HealthCheck, Probe};
use config::resolve::Cluster;
use facts::{Answer, Question, http_answer};
use model::HostName;

/// The access of a drain to the cluster's Mesos masters and Marathon instances.
pub(super) struct Access {
    /// For each Mesos master, the query for its `/state` endpoint.
    pub(super) masters: Vec<Question>,
    /// Records and undoes the drain's temporary changes. It also holds the list of Marathon hosts, to which the drain
    /// sends its requests.
    pub(super) undo: Undo,
}

impl Access {
    /// Creates the queries for the cluster's masters. `agent` is the health check of the agent being drained. If that
    /// check uses TLS, so do the queries, because masters use TLS whenever their agents do.
    pub(super) fn new(cluster: &Cluster, agent: &HealthCheck) -> Self {
        let path = STATE.to_owned();
        let probe = match &agent.probe {
            Probe::Https { directory, .. } => {
                Probe::Https { path, contains: None, directory: directory.clone() }
            }
            _ => Probe::Http { path, contains: None },
        };
        let masters = cluster.with_role("mesos-master");
        let masters = masters.filter_map(|host| Some((host.address, host.port("mesos_master_port")?)));
        let masters: Vec<(IpAddr, u16)> = masters.collect();
        // Also query the master port on the agent's own host, even if the inventory has no master there. This run may
        // be removing the master role from that host. That master is stopped only after the agent, so it may still be
        // the leader.
        let own_master = masters.first().map(|(_, port)| (agent.address, *port));
        let own_master = own_master.filter(|own| !masters.contains(own));
        let masters = masters
            .into_iter()
            .chain(own_master)
            .map(|(address, port)| Question::of_health(&HealthCheck { address, port, probe: probe.clone() }));
        Self { masters: masters.collect(), undo: Undo::new(cluster) }
    }

    /// Queries the applications and the elected master.
    pub(super) fn view(&self, on: &mut dyn OnHost) -> Result<View, Stop> {
        let master = Master::elected(&on.ask(&self.masters, Duration::ZERO)?)
            .map_err(|why| because(why, "Check the masters with `status`, and run the command again."))?;
        Ok(View { apps: self.apps(on, Duration::ZERO)?, master: Some(master), ..View::default() })
    }

    /// Queries Marathon's applications, after sleeping for `pause`. The list is empty if the cluster has no Marathon.
    pub(super) fn apps(&self, on: &mut dyn OnHost, pause: Duration) -> Result<Vec<App>, Stop> {
        for (host, marathon) in &self.undo.marathons {
            let answers =
                on.ask_other(host, &[request(marathon, &Call::apps()), unfinished::list()], pause)?;
            if answers.iter().any(Answer::is_truncated) {
                return Err(because(
                    "Marathon's application list exceeds the limit of 16 MiB",
                    "Remove unused applications, or accept the loss of this agent's tasks with `[rollout] \
                     drain = \"never\"`.",
                ));
            }
            // Validate the app IDs and host names in Marathon's response, because they are embedded in later requests.
            let is_valid = |app: &App| is_plain(&app.id) && app.tasks.iter().all(|task| is_plain(&task.host));
            if let Some(mut apps) =
                answers.first().and_then(App::list).filter(|apps| apps.iter().all(is_valid))
            {
                App::mark_drained(
                    &mut apps,
                    &answers.last().and_then(unfinished::listed).unwrap_or_default(),
                );
                return Ok(apps);
            }
        }
        match self.undo.marathons.is_empty() {
            true => Ok(Vec::new()),
            false => Err(because(
                "no Marathon instance responds, so the tasks cannot be launched on other agents",
                "Check Marathon with `status`, and run the command again.",
            )),
        }
    }

    /// Sends a request that changes an app to Marathon, and retries it while Marathon briefly has the app locked.
    /// Marathon may receive the request twice.
    pub(super) fn change(&self, on: &mut dyn OnHost, call: &Call) -> Result<Reply, Stop> {
        let until = on.elapsed() + LOCK;
        for (host, marathon) in &self.undo.marathons {
            let mut pause = Duration::ZERO;
            while let Some(Answer::Bytes(answer)) =
                on.ask_other(host, &[request(marathon, call)], pause)?.pop()
            {
                let status = http_answer(&String::from_utf8_lossy(&answer)).map(|(status, _)| status);
                match call.read(&answer) {
                    Ok(_) => return Ok(Reply::Accepted),
                    Err(_) if status == Some(INVALID) => return Ok(Reply::Invalid),
                    Err(error) if error.is_locked() && on.elapsed() < until => pause = PAUSE,
                    Err(_) => break,
                }
            }
        }
        Ok(Reply::Failed)
    }

    /// Stores the record of a temporary change before the change is made, so that a later run can undo it.
    pub(super) fn record(&self, on: &mut dyn OnHost, record: &Record) -> Result<(), Stop> {
        self.undo.record(record, &mut undoing(on)).map_err(|why| {
            because(
                &format!("cannot store the drain's undo record on {why}"),
                "Check that host with `status`, and run the command again.",
            )
        })
    }

    /// Removes the record of a change that was undone.
    pub(super) fn forget(&self, on: &mut dyn OnHost, record: &Record) {
        self.undo.forget(record, &mut undoing(on));
    }

    /// Runs `work`, which scales `apps` down. Afterwards, restores their instance counts, even if `work` failed or the
    /// run was interrupted.
    pub(super) fn while_scaled(
        &self,
        on: &mut dyn OnHost,
        agent: &HostName,
        apps: Vec<Scaled>,
        work: impl FnOnce(&mut dyn OnHost) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        if apps.is_empty() {
            return work(on);
        }
        let record = Record::new(agent, Change::Scaled { apps: apps.clone() });
        let result = match self.record(on, &record) {
            Ok(()) => {
                let worked = work(on);
                self.undo.scale_back(&apps, &mut Undone::default(), &mut undoing(on)).map_err(|why| {
                    because(
                        &why,
                        "Check Marathon with `status`. The next `apply` or `reboot` tries again to scale \
                         the applications back up.",
                    )
                })?;
                worked
            }
            unrecorded => unrecorded,
        };
        self.forget(on, &record);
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

fn undoing(on: &mut dyn OnHost) -> impl FnMut(&HostName, Question, Duration) -> Answer {
    move |host, question, pause| on.undo_on_other(host, question, pause).unwrap_or(Answer::Nothing)
}
