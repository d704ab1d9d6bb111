//! Gives the tests of `verify --tasks` and `verify --policy` access to Marathon and the hosts, through the run's SSH
//! sessions.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::marathon::{self, Marathon, MarathonError};
use crate::commands::{Exit, Failure};
use crate::support::hosts::Prepared;
use apps::api::Call;
use apps::tasks::{Access, AccessError, Setup};
use config::resolve::ClusterHost;
use deploy::host::{Cancel, Host, HostError};
use deploy::run::{HostRun, Run};
use facts::finding::Finding;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explain as _, with_causes};

/// Keeps two runs of this tool from launching test tasks at the same time, because they would remove each other's
/// tasks.
///
/// If another run has locked a Marathon host, this function fails unless this run has locked a majority of the Marathon
/// hosts. Only one run can have that majority. Locks on hosts without Marathon do not matter, because the test tasks
/// can run on other hosts.
pub(in crate::commands) fn refuse_second_run(run: &Run<'_>) -> Result<(), Failure> {
    let hosts: Vec<&HostRun<'_>> = run.hosts.iter().filter(|host| host.resolved.has("marathon")).collect();
    let held = hosts.iter().filter_map(|host| match &host.connection {
        Err(error @ HostError::Locked { .. }) => Some(format!("{}: {}", host.name(), error.explanation())),
        Ok(_) | Err(_) => None,
    });
    let held: Vec<String> = held.collect();
    let own = hosts.iter().filter(|host| host.connection.is_ok()).count();
    match !held.is_empty() && own * 2 <= hosts.len() {
        true => Err(Failure::new(Exit::Locked, held.join("\n"))),
        false => Ok(()),
    }
}

/// Runs a test that launches tasks on the cluster, and passes the findings of each stage of the test to `show`.
pub(in crate::commands) fn run(
    test: fn(&Setup<'_>, &mut dyn Access),
    prepared: &Prepared,
    run: &mut Run<'_>,
    timeout: Duration,
    show: &mut dyn FnMut(Vec<Finding>),
) {
    let cluster = &prepared.cluster;
    let answering = run.hosts.iter().filter(|host| host.connection.is_ok());
    let hosts: Vec<&HostName> = answering.map(|host| &host.resolved.name).collect();
    let setup = Setup { cluster, hosts, timeout };
    let (on, port) = match Marathon::find(run) {
        Ok(marathon) => (marathon.name().clone(), marathon.port()),
        Err(failure) => {
            show(vec![Finding::proof("task-runs", None, false, failure.message())]);
            return;
        }
    };
    let cancel = &prepared.interrupts.cancel;
    let hosts = run.hosts.iter_mut().map(|host| (host.name().clone(), host)).collect();
    let mut access = OnHosts { hosts, on, port, cancel, begun: Instant::now(), show };
    test(&setup, &mut access);
}

/// Gives a test access to the connected hosts, and to Marathon through the host `on`.
struct OnHosts<'x, 'f> {
    hosts: BTreeMap<HostName, &'x mut HostRun<'f>>,
    on: HostName,
    port: u16,
    cancel: &'x Cancel,
    begun: Instant,
    show: &'x mut dyn FnMut(Vec<Finding>),
}

impl<'f> OnHosts<'_, 'f> {
    fn host(&mut self, name: &HostName) -> Option<(&ClusterHost, &mut (dyn Host + 'f))> {
        let host = self.hosts.get_mut(name)?;
        Some((host.resolved, host.connection.as_mut().ok()?.host.as_mut()))
    }
}

impl Access for OnHosts<'_, '_> {
    fn marathon(&mut self, call: &Call, pause: Duration) -> Result<Value, AccessError> {
        let (on, port) = (self.on.clone(), self.port);
        let gone = || AccessError::Host(format!("{on} no longer responds"));
        let (place, host) = self.host(&on).ok_or_else(gone)?;
        marathon::call(host, place, port, call, pause).map_err(|error| match error {
            MarathonError::Api(error) => AccessError::Api(error),
            MarathonError::Host(error) => AccessError::Host(with_causes(&error)),
        })
    }

    fn ask(&mut self, host: &HostName, questions: &[Question], pause: Duration) -> Vec<Answer> {
        let answers = self.host(host).and_then(|(_, host)| host.ask(questions, pause).ok());
        // If the host cannot be queried, return an empty response for each query. The test's checks then report the
        // missing responses.
        answers.unwrap_or_else(|| vec![Answer::Nothing; questions.len()])
    }

    fn report(&mut self, findings: Vec<Finding>) {
        (self.show)(findings);
    }

    fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    fn is_cancelled(&self) -> bool {
        self.cancel.is_cancelled()
    }
}
