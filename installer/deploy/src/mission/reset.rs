//! The goal of the `reset` command: remove what earlier runs installed, and nothing else.

use std::collections::BTreeSet;
use std::sync::Arc;

use apps::drain::reset;
use config::desired::DesiredHost;
use config::inventory::{Drain, Rollout};
use config::receipt::Receipt;
use facts::finding::{Finding, Level};
use facts::{Facts, MountState};
use model::diagnostic::commas;
use model::{HostName, HostPath};
use planner::checks::Command;
use planner::plan::{self, Action, HostPlan, PlanError, ReturningAgent};
use planner::rollout::{self, Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

use crate::run::{HostRun, Mission, Run, RunError, Switches, Target};

/// Removes everything that earlier runs installed. Each host lists those items in a file called its receipt.
#[derive(Debug, Clone, Default)]
pub struct Reset {
    /// Data directories to delete as well. Each is deleted on the hosts whose services use it or once used it. A
    /// directory directly below `/` is never deleted.
    pub purge: BTreeSet<HostPath>,
}

impl Reset {
    /// Returns the directories in `self.purge` that apply to this host: the data directories of its current roles, and
    /// of roles that it had earlier. The earlier roles' directories are known only from the host's receipt.
    fn requested(&self, desired: &DesiredHost, facts: &Facts) -> Vec<HostPath> {
        let was_used =
            |directory| facts.receipt.as_ref().is_some_and(|receipt| receipt.data.contains_key(directory));
        self.purge
            .iter()
            .filter(|directory| desired.data.contains(directory) || was_used(*directory))
            .cloned()
            .collect()
    }

    /// Returns the data directories to delete on this host. Of those that the operator requested, top-level directories
    /// and directories whose disk is not mounted are left out.
    fn data(&self, desired: &DesiredHost, facts: &Facts) -> Vec<HostPath> {
        let mut data = self.requested(desired, facts);
        data.retain(|directory| !is_top_level(directory) && !is_unmounted(desired, facts, directory));
        data
    }

    /// Warns about data directories that are kept although the operator requested their deletion.
    fn kept_data(&self, host: &HostRun<'_>) -> Option<Finding> {
        let (desired, facts) = (host.desired(), host.facts()?);
        let (requested, data) = (self.requested(desired, facts), self.data(desired, facts));
        let below = data.iter().flat_map(|directory| facts.mounts(directory, MountState::Below));
        let kept = [
            (
                commas(plan::found_data(facts, &data)),
                "the directory already contained data before this tool started using it",
            ),
            (
                commas(requested.iter().filter(|directory| is_top_level(directory))),
                "a top-level directory may be shared with other software",
            ),
            (
                commas(requested.iter().filter(|directory| is_unmounted(desired, facts, directory))),
                "the directory's disk is not mounted",
            ),
            (
                commas(below.filter(|point| !data.contains(point))),
                "a separate file system is mounted there, inside a data directory",
            ),
        ];
        let kept = kept.into_iter().filter(|(directories, _)| !directories.is_empty());
        let kept: Vec<String> =
            kept.map(|(directories, why)| format!("data is kept in {directories}: {why}")).collect();
        (!kept.is_empty()).then(|| {
            Finding::new("kept-data", Some(host.name()), Level::Warned, kept.join("; "))
                .with_remedy("If the data belongs to this cluster, delete it on the host after the run.")
        })
    }
}

/// Whether a directory is directly below the root, like `/data`. These are often shared with other software.
fn is_top_level(directory: &HostPath) -> bool {
    directory.relative().components().count() <= 1
}

/// Whether the disk that should hold a data directory is not mounted. Deleting the directory would then remove only the
/// mount point, not the data.
fn is_unmounted(desired: &DesiredHost, facts: &Facts, directory: &HostPath) -> bool {
    // Check for missing mounts only if the directory belongs to one of the host's current roles. No mount information
    // is gathered for the directories of roles that the host no longer has.
    desired.data.contains(directory) && !facts.missing_mounts(directory).is_empty()
}

/// Warns about the parts of an earlier installation that do not return.
fn not_restored(host: &HostRun<'_>) -> Option<Finding> {
    let lines = plan::not_restored(host.desired(), host.facts()?.receipt.as_ref()?);
    (!lines.is_empty()).then(|| {
        Finding::new("not-restored", Some(host.name()), Level::Warned, lines.join("; ")).with_remedy(
            "If you need them as they were, reinstall the earlier packages after the run, and restore \
             their data from a backup.",
        )
    })
}

/// Builds the warning that lists the persistent volumes on an agent that is about to be reset.
fn volumes(host: &mut HostRun<'_>) -> Option<Finding> {
    let (unit, facts) = (host.desired().unit_with_tasks()?, host.facts()?);
    let plan = host.steps().filter(|_| facts.is_ours(&unit.name))?;
    let purged = plan.steps.iter().filter_map(|step| match &step.action {
        Action::PurgeData(purge) => Some(purge.directory.clone()),
        _ => None,
    });
    let purged: Vec<HostPath> = purged.collect();
    let spared: Vec<HostPath> =
        purged.iter().flat_map(|directory| facts.mounts(directory, MountState::Below)).cloned().collect();
    let is_in = |directories: &[HostPath], path: &str| {
        directories
            .iter()
            .any(|directory| path.strip_prefix(directory.as_str()).is_some_and(|rest| rest.starts_with('/')))
    };
    let stays_in_use = ReturningAgent::of(plan, host.desired(), facts).is_some_and(|agent| agent.keeps_id);
    let answers = host.answers_to(&[reset::question()]);
    let is_deleted = |path: &str| is_in(&purged, path) && !is_in(&spared, path);
    reset::finding(host.name(), answers.first()?, stays_in_use, is_deleted)
}

/// Reports the tasks with volumes that the reset kills on an agent that returns to its site.
fn killed_residents(host: &mut HostRun<'_>, may_drain: bool, is_accepted: bool) -> Option<Finding> {
    let (desired, facts, plan) = (host.desired(), host.facts()?, host.steps()?);
    let list = match ReturningAgent::of(plan, desired, facts)?.keeps_id {
        false => &desired.unit_with_tasks()?.tasks.as_ref()?.listed_by,
        // As in `apply`, a drain has its own guard, and `drain = "never"` accepts the risk.
        true if !may_drain || plan.steps.iter().any(|step| matches!(step.action, Action::Drain(_))) => {
            return None;
        }
        true => {
            let restarted =
                desired.units.iter().filter(|unit| plan.restarts().any(|name| *name == unit.name));
            restarted.filter(|unit| facts.is_running(&unit.name)).find_map(|unit| unit.ends_tasks.as_ref())?
        }
    };
    let questions =
        reset::resident_questions(desired.facts.iter().find(|fact| fact.name == *list)?.script.to_string());
    let answers = host.answers_to(&questions);
    reset::killed_residents(host.name(), &answers, is_accepted)
}

impl Mission for Reset {
    fn switches(&self) -> Switches {
        Switches { ends_tasks: true, can_be_strict: true, ..Switches::default() }
    }

    fn packages(&self, _host: &HostName, _facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        Ok(None)
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        Ok(plan::reset(&target.desired, facts, &self.data(&target.desired, facts)))
    }

    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        run.refuse_foreign_hosts()?;
        let may_drain = run.input().cluster.rollout.drain != Drain::Never;
        let is_accepted = run.skips(apps::volumes::CHECK);
        let findings = run.on_all(|host| {
            [
                self.kept_data(host),
                not_restored(host),
                volumes(host),
                killed_residents(host, may_drain, is_accepted),
            ]
        })?;
        Ok(findings.into_iter().flatten().flatten().chain(run.problems_in_facts(Command::Reset)).collect())
    }

    fn order(&self, hosts: &[PlannedHost<'_>], _rollout: Rollout) -> Graph {
        rollout::teardown(hosts)
    }

    fn receipt(&self, _cluster: &str, _target: &Target, _facts: &Facts) -> Option<Receipt> {
        None
    }
}
