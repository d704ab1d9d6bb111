//! The connection setup and the final reporting that all `apps` commands share when they contact a cluster.

use std::collections::BTreeSet;
use std::time::Instant;

use super::show::{self, Printer};
use super::{rendered, version_of_release};
use crate::commands::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::show_summary_as;
use crate::support::history::History;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::{finish, lock_owner};
use apps::commands::{AppOutcome, CommandError, Outcome, Session};
use apps::{AppDefinition, Catalogue, Event, Hosts};
use config::resolve::ClusterHost;
use deploy::event::Totals;
use deploy::run::Run;
use facts::redact::Redactor;

/// What a command does to the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Only reads, and leaves no journal.
    Inspect,
    /// Sends changes to Marathon, or shows them.
    Request,
    /// Also changes agents, and therefore takes the hosts' locks.
    ChangeHosts,
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Usage(why) => Self::usage(why),
            CommandError::Refused(why) => Self::new(Exit::Refused, why),
            CommandError::Unavailable(why) => Self::new(Exit::HostFailed, why),
        }
    }
}

/// Renders samples for the Marathon version that is running, or else for that of the inventory's release.
pub(super) fn samples(
    common: &Common,
    prepared: &Prepared,
    session: &Session<'_>,
    catalogue: &Catalogue,
    names: &[String],
) -> Result<Vec<AppDefinition>, Failure> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let version = match session.info.kind.clone() {
        Some(version) => version,
        None => version_of_release(&common.data()?, &prepared.inventory.release)?,
    };
    let samples = rendered(catalogue, session.cluster, names, &version)?;
    Ok(samples.into_iter().flat_map(|sample| sample.apps).collect())
}

/// Connects to the cluster and calls `work`. Then prints and records its outcomes, and returns the exit status.
pub(super) fn with_hosts(
    common: &Common,
    args: &HostArgs,
    command: &'static str,
    kind: Kind,
    work: impl FnOnce(&mut Session<'_>, &Prepared) -> Result<Vec<Outcome>, Failure>,
) -> Result<Exit, Failure> {
    with_prepared(common, Prepared::load_for_inspection(common, args)?, command, kind, work)
}

/// Like [`with_hosts`], for a command that has loaded the inventory itself.
pub(super) fn with_prepared(
    common: &Common,
    prepared: Prepared,
    command: &'static str,
    kind: Kind,
    work: impl FnOnce(&mut Session<'_>, &Prepared) -> Result<Vec<Outcome>, Failure>,
) -> Result<Exit, Failure> {
    with_history(common, prepared, command, kind, |session, prepared, _| work(session, prepared))
}

/// Like [`with_prepared`], for a command that adds to its entry in the cluster's history.
pub(super) fn with_history(
    common: &Common,
    mut prepared: Prepared,
    command: &'static str,
    kind: Kind,
    work: impl FnOnce(&mut Session<'_>, &Prepared, &History<'_>) -> Result<Vec<Outcome>, Failure>,
) -> Result<Exit, Failure> {
    let locks = kind == Kind::ChangeHosts;
    // Other hosts are connected to only when they are needed.
    let is_needed = |host: &ClusterHost| locks || host.runs("marathon") || host.runs("mesos-master");
    prepared.desired.retain(|host| prepared.cluster.host(host.host.as_str()).is_some_and(is_needed));
    let begun = Instant::now();
    let reporter = match kind {
        Kind::Inspect => common.reporter()?,
        Kind::Request | Kind::ChangeHosts => prepared.reporter(common, command)?,
    };
    let outcomes = {
        let holder = locks.then(lock_owner);
        let mut run =
            Run::gather(prepared.options(&reporter, holder.as_deref(), BTreeSet::new()), &prepared.desired)?;
        reporter.flush();
        // Another run could be draining an agent, and scale the same application.
        run.refuse_any_locked()?;
        let unreachable = run.hosts.iter().filter(|host| host.connection.is_err());
        let unreachable = unreachable.map(|host| host.name().clone()).collect();
        let mut printer = Printer::new(common.json, Redactor::for_apps(&prepared.cluster));
        let mut report = |event: Event<'_>| printer.show(event);
        let history = History::new(&prepared, &run, command, locks);
        let record = |hosts: &mut dyn Hosts, apps: &[&str]| history.add(hosts, &[], apps);
        let mut hosts = run
            .connections(prepared.selected.iter().cloned().chain(history.keepers()).collect(), &mut report);
        let mut session = Session::open(&prepared.cluster, &prepared.desired, &unreachable, &mut hosts)?;
        session.on_change = Some(&record);
        let result = work(&mut session, &prepared, &history);
        let status =
            |outcomes: &Vec<Outcome>| finish::exit(&prepared, outcomes.iter().all(Outcome::is_ok)).status();
        history.end(&mut hosts, result.as_ref().map_or_else(Failure::status, status));
        result?
    };
    for outcome in &outcomes {
        show::outcome(common.json, &reporter, outcome);
    }
    let is_change =
        |it: &&Outcome| it.is_ok() && !matches!(it.kind, AppOutcome::Unchanged | AppOutcome::Unlisted);
    let changes = outcomes.iter().filter(is_change).count();
    let failures = outcomes.iter().filter(|it| !it.is_ok()).count();
    let totals = match (failures, changes) {
        (0, 0) => Totals { unchanged: 1, ..Totals::default() },
        (0, _) => Totals { changed: 1, ..Totals::default() },
        _ => Totals { failed: 1, ..Totals::default() },
    };
    let summary = Summary::new(command, totals, changes, begun);
    reporter.record(&summary);
    let format = reporter.finish();
    show_summary_as(format, &summary, &show::count(&outcomes));
    Ok(finish::exit(&prepared, failures == 0))
}
