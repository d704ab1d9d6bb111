//! The goal of the `rollback` command: return hosts to their state after an earlier run, using the run records stored
//! on the hosts.
//!
//! A host's records affect only that host, with three exceptions:
//!
//! - The latest run is determined once for all hosts. A run is a candidate only if more than one host has a record of
//!   it, or if this machine started it.
//! - The records of quorum members determine whether the rollback can wait for restarted units to rejoin their cluster.
//! - The network policy comes from the record of the agent that applied it last.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::desired::DesiredHost;
use config::receipt::Origin;
use facts::Facts;
use facts::finding::Finding;
use facts::history::{EarlierState, RecordError, as_of};
use model::diagnostic::{Explain, Explanation, commas};
use model::{Digest, HostName, RunName};
use planner::checks::Command;
use planner::plan::{self, Action, HostPlan, PlanError};
use repository::{BuiltPackage, Manifest, PackageSet, Repository, RepositoryError};
use schemars::JsonSchema;
use serde::Serialize;

use crate::run::{Histories, Mission, Run, RunError, Switches, Target};

/// Returns hosts to their state after an earlier run. A host that has no record of that run is left unchanged.
#[derive(Debug)]
pub struct Rollback {
    /// The name of the earlier run whose resulting state is restored.
    pub run: RunName,
    targets: BTreeMap<HostName, Result<Target, RecordError>>,
    origins: BTreeMap<HostName, Origin>,
    absent: Vec<HostName>,
    /// The digests of the packages in the repository on this machine. These packages can be uploaded again to a host
    /// that no longer has them.
    local: BTreeSet<Digest>,
}

/// A run that hosts can return to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct EarlierRun {
    /// The run's name, derived from its start time.
    pub name: RunName,
    /// The hosts that it changed.
    pub hosts: Vec<HostName>,
    /// The packages of these hosts after the run, each as name and version.
    pub packages: Vec<String>,
    /// Whether this is the latest run. Only runs for which `counts` is true are considered.
    pub current: bool,
    /// Whether this run can be chosen as the latest run. That is the case if more than one host has a record of it, or
    /// if this machine started it.
    pub counts: bool,
    /// Why a host cannot return to this run, including the help text. Only the first such host is reported.
    pub error: Option<String>,
    /// The help that `error` includes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The cause of `error` in one line, without the help text.
    #[serde(skip)]
    pub cause: Option<String>,
}

/// Why `rollback` cannot find an earlier run to return to.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoTarget {
    /// No host has a record of the run.
    #[error("no host has a record of run `{run}`")]
    Unknown { run: String },
    /// It is unknown whether this run, which only one host has recorded, is among the latest two.
    #[error(
        "cannot tell which run is the latest: run {run} is recorded only on {hosts}, and was not started from this machine; nothing was changed"
    )]
    Doubtful { run: RunName, hosts: String },
    /// No run is recorded before the latest one.
    #[error("there is no earlier run to roll back to; nothing was changed")]
    None,
}

impl Explain for NoTarget {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Unknown { .. } => error.with_help("List the recorded runs with `rollback --list`."),
            Self::Doubtful { .. } => error.with_help("Choose a run from `rollback --list` with `--to RUN`."),
            Self::None => {
                error.with_help("Each host stores the last ten runs; `rollback --list` shows them.")
            }
        }
    }
}

/// Lists all runs recorded on the hosts, oldest first, with the hosts and packages that they changed. `is_ours` reports
/// whether this machine started the given run on the given host.
pub fn earlier_runs(histories: &Histories, is_ours: impl Fn(&RunName, &HostName) -> bool) -> Vec<EarlierRun> {
    let mut runs: BTreeMap<&RunName, (BTreeSet<&HostName>, BTreeSet<String>)> = BTreeMap::new();
    for (host, records) in histories {
        for record in records {
            let (hosts, packages) = runs.entry(&record.run).or_default();
            hosts.insert(host);
            let built = record.state.iter().flat_map(|state| &state.packages);
            packages.extend(built.map(|built| format!("{} {}", built.nevra.name, built.nevra.evr())));
        }
    }
    // A run that only one host has recorded is normally not trusted. But if no other host has any records, trust all of
    // that host's runs, because wrong records could then affect no other host.
    let is_alone = histories.values().filter(|records| !records.is_empty()).count() == 1;
    let error = |name: &RunName| {
        histories.iter().find_map(|(host, records)| {
            let error = records.iter().find(|record| record.run == *name)?.state.as_ref().err()?;
            Some(error.explanation().prefixed(format!("{host}: ")))
        })
    };
    let run = |(name, (hosts, packages)): (&RunName, (BTreeSet<&HostName>, BTreeSet<String>))| EarlierRun {
        name: name.clone(),
        counts: is_alone || hosts.len() > 1 || hosts.iter().any(|host| is_ours(name, host)),
        hosts: hosts.into_iter().cloned().collect(),
        packages: packages.into_iter().collect(),
        current: false,
        error: error(name).map(|error| error.to_string()),
        help: error(name).and_then(|error| error.all_help()),
        cause: error(name).map(|error| error.headline().to_owned()),
    };
    let mut runs: Vec<EarlierRun> = runs.into_iter().map(run).collect();
    runs.sort_by(|one, other| one.name.order().cmp(&other.name.order()));
    if let Some(last) = runs.iter_mut().rfind(|run| run.counts) {
        last.current = true;
    }
    runs
}

impl Rollback {
    /// Prepares a rollback to the run named `to`. Without `to`, picks the second most recent of `runs`, if the last
    /// two count. `histories` are the run records of the reachable hosts. A package that is
    /// missing on a host is uploaded again if `repository` has the identical build.
    ///
    /// # Errors
    /// There is no such run, or it is unclear which is the latest.
    pub fn new(
        histories: &Histories,
        runs: &[EarlierRun],
        to: Option<&str>,
        repository: Option<&Repository>,
    ) -> Result<Self, NoTarget> {
        let run = match to {
            Some(to) => runs
                .iter()
                .find(|run| run.name.as_str() == to)
                .ok_or_else(|| NoTarget::Unknown { run: to.to_owned() })?,
            None => match runs.iter().rev().take(2).find(|run| !run.counts) {
                Some(it) => {
                    return Err(NoTarget::Doubtful { run: it.name.clone(), hosts: commas(&it.hosts) });
                }
                None => runs.iter().rev().nth(1).ok_or(NoTarget::None)?,
            },
        };
        let run = run.name.clone();
        let local: BTreeMap<Digest, BuiltPackage> = repository.into_iter().flat_map(local_packages).collect();
        // A unit's `rejoined` script checks that the unit is back in its cluster, and uses the ports of the current
        // inventory. It can be used only if the target run is known to have used the same ports.
        let states = histories.values().filter_map(|records| as_of(records, &run)?.state.as_ref().ok());
        let has_same_ports = states.filter_map(|state| state.has_same_ports).min() == Some(true);
        let earlier = histories.values().flatten().filter(|record| record.run.order() <= run.order());
        let policies =
            earlier.filter_map(|record| Some((&record.run, record.state.as_ref().ok()?.policy.as_ref()?)));
        // Use the network policy of the most recent run up to the rollback target. If the hosts' records of that run
        // differ, prefer a non-empty policy. They can differ if that run was itself a rollback: the agents that did not
        // apply the policy then record the inventory's policy, which may be empty.
        let policy =
            policies.max_by_key(|(run, policy)| (run.order(), !policy.is_empty())).map(|(_, policy)| policy);
        let (mut targets, mut origins, mut absent) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for (host, records) in histories {
            match as_of(records, &run) {
                Some(record) => {
                    let target = record.state.clone().map(|mut state| {
                        origins.insert(host.clone(), state.origin.clone());
                        if !has_same_ports {
                            state.desired.units.iter_mut().for_each(|unit| unit.rejoined = None);
                        }
                        // If no run record contains a network policy, leave the cluster's current policy unchanged.
                        let known = state.desired.policy.take().zip(policy);
                        state.desired.policy =
                            known.map(|(now, then)| Arc::new(now.returning_to(then.clone())));
                        target(state, &local)
                    });
                    targets.insert(host.clone(), target);
                }
                None => absent.push(host.clone()),
            }
        }
        Ok(Self { run, targets, origins, absent, local: local.into_keys().collect() })
    }

    /// The hosts that have no record of the run to return to. The rollback leaves them unchanged.
    pub fn absent(&self) -> &[HostName] {
        &self.absent
    }
}

/// All packages of the repository, with the full paths of their files.
fn local_packages(repository: &Repository) -> impl Iterator<Item = (Digest, BuiltPackage)> {
    repository.sets().iter().flat_map(|set| {
        let with_path = |built: &BuiltPackage| BuiltPackage { file: set.path(built), ..built.clone() };
        set.manifest.packages.iter().map(move |built| (built.sha256, with_path(built)))
    })
}

/// Converts a host's recorded state into the target of the rollback. The file paths and sizes of packages are taken
/// only from the `local` repository, never from the record.
fn target(state: EarlierState, local: &BTreeMap<Digest, BuiltPackage>) -> Target {
    let packages = state.packages.into_iter().map(|built| match local.get(&built.sha256) {
        Some(BuiltPackage { file, size, .. }) => BuiltPackage { file: file.clone(), size: *size, ..built },
        None => built,
    });
    let manifest = Manifest { packages: packages.collect(), ..Manifest::default() };
    let packages = PackageSet { manifest, directory: "".into() };
    Target { desired: Arc::new(state.desired), packages: Some(Arc::new(packages)) }
}

impl Mission for Rollback {
    fn switches(&self) -> Switches {
        Switches {
            can_be_strict: true,
            finishes_interrupted_runs: true,
            takes_uploaded: true,
            ..Switches::default()
        }
    }

    fn desired(&self, inventory: &Arc<DesiredHost>) -> Option<Arc<DesiredHost>> {
        match self.targets.get(&inventory.host)? {
            Ok(target) => Some(Arc::clone(&target.desired)),
            // The host's run record is unusable. Return the inventory's state as a placeholder; `plan` reports the
            // error.
            Err(_) => Some(Arc::clone(inventory)),
        }
    }

    fn packages(&self, host: &HostName, _facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        let target = self.targets.get(host).and_then(|target| target.as_ref().ok());
        Ok(target.and_then(|target| target.packages.clone()))
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        let record_error = |error| PlanError::Record { run: self.run.clone(), error: Box::new(error) };
        if let Some(Err(error)) = self.targets.get(&target.desired.host) {
            return Err(record_error(error.clone()));
        }
        let plan = plan::plan(&target.desired, facts, target.packages.as_deref())?;
        let gone = plan.steps.iter().find_map(|step| match &step.action {
            Action::Upload(upload) if !self.local.contains(&upload.digest) => Some(upload.package.clone()),
            _ => None,
        });
        match gone {
            Some(package) => Err(record_error(RecordError::Package { package })),
            None => Ok(plan),
        }
    }

    fn origin(&self, host: &HostName) -> Option<&Origin> {
        self.origins.get(host)
    }

    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        run.refuse_foreign_hosts()?;
        let mut problems = run.problems_in_facts(Command::Rollback);
        problems.extend(run.left_host_findings().filter(Finding::fails));
        Ok(problems)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_undoes_one_run_or_is_refused() {
        let target = |counts: [bool; 3]| {
            let run = |(counts, day)| EarlierRun {
                name: format!("2027010{day}T120000Z-1").parse().unwrap(),
                counts,
                hosts: Vec::new(),
                packages: Vec::new(),
                current: false,
                error: None,
                help: None,
                cause: None,
            };
            let runs = Vec::from_iter(counts.into_iter().zip(1..).map(run));
            Rollback::new(&Histories::new(), &runs, None, None).ok().map(|rollback| rollback.run.to_string())
        };
        assert_eq!(target([false, true, true]).as_deref(), Some("20270102T120000Z-1"));
        assert_eq!([[true, true, false], [true, false, true]].map(target), [None, None]);
    }
}
