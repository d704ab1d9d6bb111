//! The connection setup and the final reporting that all `apps` commands share when they contact a cluster.

use std::collections::BTreeSet;
use std::time::Instant;

use super::agents::Agents;
use super::marathon::Marathon;
use super::show::{self, Outcome};
use super::{rendered, version_of_release};
use crate::commands::{Common, Exit, Failure};
use crate::line::{AppOutcome, Summary};
use crate::report::show_summary_as;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::{finish, lock_owner};
use apps::view::View;
use apps::{AppDefinition, Catalogue};
use config::resolve::{Cluster, ClusterHost};
use deploy::event::Totals;
use deploy::run::Run;
use model::diagnostic::Explanation;

/// The only `apps` command that changes hosts. It connects to all agents and takes the host locks.
pub(super) const RECOVER: &str = "apps recover";

/// Everything that an `apps` command works with: its options, the cluster, and the connections to Marathon and the
/// agents.
pub(super) struct Session<'s, 'h> {
    pub(super) common: &'s Common,
    pub(super) prepared: &'s Prepared,
    pub(super) cluster: &'s Cluster,
    pub(super) marathon: Marathon<'s, 'h>,
    pub(super) agents: Agents<'s>,
}

impl Session<'_, '_> {
    /// Whether the operator has interrupted the command.
    pub(super) fn is_cancelled(&self) -> bool {
        self.prepared.interrupts.cancel.is_cancelled()
    }

    /// Fetches the current state of all applications from the cluster.
    pub(super) fn view(&mut self) -> Result<View, Failure> {
        let silent = Explanation::new(
            format!("cannot get the list of applications from Marathon on {}", self.marathon.name()),
            "run `status` to check the services",
        );
        self.marathon.run.view()?.ok_or_else(|| Failure::new(Exit::HostFailed, silent))
    }

    /// Returns the failed outcome for an app that cannot be changed for the reason `obstacle`.
    ///
    /// If an unfinished agent drain has scaled the app down, the drain is reported instead of `obstacle`. The volumes
    /// of the stopped tasks then look orphaned (no longer needed by any instance), although they are needed again after
    /// the drain.
    pub(super) fn blocked(&mut self, id: &str, obstacle: Explanation) -> Outcome {
        match self.view().is_ok_and(|view| view.app(id).is_some_and(|app| app.is_drained)) {
            true => Outcome::failed(
                id,
                Explanation::new(
                    "the app is still scaled down, because draining an agent did not finish",
                    "run `apply` first",
                ),
            ),
            false => Outcome::failed(id, obstacle),
        }
    }

    /// Renders the app definitions of the sample applications in `names`, for the Marathon version that is running. If
    /// Marathon reports no version, uses the Marathon version of the inventory's release.
    pub(super) fn samples(
        &self,
        catalogue: &Catalogue,
        names: &[String],
    ) -> Result<Vec<AppDefinition>, Failure> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let version = match self.marathon.info.kind.clone() {
            Some(version) => version,
            None => version_of_release(&self.common.data()?, &self.prepared.inventory.release)?,
        };
        Ok(rendered(catalogue, self.cluster, names, &version)?
            .into_iter()
            .flat_map(|sample| sample.apps)
            .collect())
    }
}

/// Runs an `apps` command that contacts the cluster. Connects to the Marathon and master hosts and calls `work`, which
/// returns an outcome for each app. Then prints and records those outcomes, and returns the exit status.
pub(super) fn with_hosts(
    common: &Common,
    args: &HostArgs,
    command: &'static str,
    work: impl FnOnce(&mut Session<'_, '_>) -> Result<Vec<Outcome>, Failure>,
) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let mut prepared = Prepared::load_for_inspection(common, args)?;
    let selected = prepared.desired.iter().map(|host| host.host.clone()).collect();
    let cluster = &prepared.cluster;
    let is_asked = |host: &ClusterHost| {
        host.has("marathon")
            || host.has("mesos-master")
            || command.starts_with(RECOVER) && host.has("mesos-agent")
    };
    prepared.desired.retain(|host| cluster.host(host.host.as_str()).is_some_and(is_asked));
    let reporter = match command {
        "apps list" | "apps logs" => common.reporter()?,
        _ => prepared.reporter(common, command)?,
    };
    let holder = (command == RECOVER).then(lock_owner);
    let options = prepared.options(&reporter, holder.as_deref(), BTreeSet::new());
    let agents = Agents::new(options.connect, selected);
    let mut run = Run::gather(options, &prepared.desired)?;
    reporter.flush();
    let marathon = Marathon::find(&mut run)?;
    let outcomes =
        work(&mut Session { common, prepared: &prepared, cluster: &prepared.cluster, marathon, agents })?;
    drop(run);
    show::outcomes(common.json, &outcomes);
    outcomes.iter().for_each(|outcome| reporter.record(outcome.line()));
    let is_change = |it: &&Outcome| it.ok && !matches!(it.word, AppOutcome::Unchanged | AppOutcome::Unlisted);
    let changes = outcomes.iter().filter(is_change).count();
    let failures = outcomes.iter().filter(|it| !it.ok).count();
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
