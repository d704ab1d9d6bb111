//! Errors that stop a run as a whole.

use facts::finding::Finding;
use model::diagnostic::{Diagnostics, Explain, Explanation};
use planner::archive::ArchiveError;
use planner::omitted::Omissions;
use planner::plan::PlanError;
use repository::RepositoryError;

/// Why a run stopped as a whole. Errors of single hosts are in their reports.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The repository has no packages for a host's distribution.
    #[error(transparent)]
    Repository(RepositoryError),
    /// A package is missing from the repository.
    #[error(transparent)]
    NoPackage(PlanError),
    /// A package differs from what was built.
    #[error(transparent)]
    Packages(RepositoryError),
    /// The hosts' files could not be rendered with the current members of the ensembles.
    #[error("{0}")]
    Render(Diagnostics),
    #[error("checks failed, and nothing was changed")]
    Checks(Vec<Finding>),
    /// Checks failed in a run that needs all of its hosts, and therefore cannot continue by excluding the affected
    /// ones.
    #[error("checks failed, and nothing was changed")]
    Whole(Vec<Finding>),
    /// The file of a backup cannot be written.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// The plans have a dependency cycle. The text lists steps that are part of the cycle or depend on it.
    #[error("cannot execute the plan, because its steps have a dependency cycle: {0}")]
    Cycle(String),
    /// Hosts belong to another cluster, or were installed under another name.
    #[error("{}", .0.without_help())]
    ForeignHost(Explanation),
    /// The defaults of keys that the inventory omits would change a running cluster.
    #[error("{}", .0.explanation.without_help())]
    Omitted(Box<Omissions>),
    /// Other runs hold the locks of all hosts.
    #[error("{}", .0.without_help())]
    Locked(Explanation),
    /// Changes of an interrupted run could not be undone.
    #[error("cannot undo the changes of an interrupted run")]
    Unfinished(Vec<Finding>),
    /// The run undid the changes of an interrupted run and made a new plan, which the operator then rejected.
    #[error(
        "the plan changed during the run, and the new plan was not confirmed or differs from the saved \
         plan"
    )]
    Unconfirmed,
    #[error(transparent)]
    Threads(#[from] rayon::ThreadPoolBuildError),
}

impl Explain for RunError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Repository(inner) => inner.explanation(),
            Self::NoPackage(inner) => inner.explanation(),
            Self::Packages(inner) => inner.explanation(),
            Self::Archive(inner) => inner.explanation(),
            Self::Cycle(..) => error.with_help(format!(
                "{} Include the inventory. If it has several changes, applying them in separate runs may \
                 avoid the cycle.",
                model::project::report_bug()
            )),
            Self::ForeignHost(hosts) => hosts.clone().and("Nothing was changed.".into()),
            Self::Locked(explanation) => explanation.clone(),
            Self::Omitted(omissions) => omissions.explanation.clone(),
            Self::Unconfirmed => error.with_help("Review the plan, and run the command again."),
            Self::Render(..)
            | Self::Checks(..)
            | Self::Whole(..)
            | Self::Unfinished(..)
            | Self::Threads(..) => error,
        }
    }
}
