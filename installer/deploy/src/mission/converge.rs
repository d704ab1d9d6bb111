//! The goal of the `apply` command: make the hosts match the inventory.

use std::sync::Arc;

use facts::Facts;
use facts::finding::Finding;
use model::HostName;
use planner::checks::Command;
use repository::{PackageSet, Repository, RepositoryError};

use crate::run::{Members, Mission, Run, RunError, Switches};

/// Brings hosts to the state that the inventory describes, with the packages of a repository.
#[derive(Debug, Clone, Copy)]
pub struct Converge<'a> {
    /// The package repository; `None` if the hosts' own repositories provide all packages.
    pub repository: Option<&'a Repository>,
}

impl Mission for Converge<'_> {
    fn switches(&self) -> Switches {
        Switches {
            leaves_hosts_out: true,
            explains_updates: true,
            can_be_strict: true,
            can_be_taken_back: true,
            finishes_interrupted_runs: true,
            tests_task_paths: true,
            watches_first_runs: true,
            ..Switches::default()
        }
    }

    fn packages(&self, _host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        let packages = self.repository.map(|repository| repository.for_host(&facts.arch, facts.os()));
        Ok(packages.transpose()?.cloned())
    }

    fn members(&self) -> Members {
        Members::Changed
    }

    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        run.await_elections(self)?;
        let mut problems = run.problems(Command::Apply, &[])?;
        if problems.iter().any(|problem| problem.name == "membership") && run.await_members(self)? {
            problems = run.problems(Command::Apply, &[])?;
        }
        run.compare_policy(&mut problems)?;
        problems.extend(run.later_plans()?);
        Ok(problems)
    }
}
