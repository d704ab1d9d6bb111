//! The exit status and message of a run that ended before any change.

use super::{Exit, Failure};
use crate::report::show_findings;
use deploy::run::{RunError, Stopped};
use facts::finding::Finding;
use planner::archive::ArchiveError;

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        match error {
            RunError::Repository(_) | RunError::NoPackage(_) | RunError::Render(_) => Self::usage(error),
            RunError::Threads(cause) => Self::usage(local::NoThread::new(cause)),
            RunError::Packages(_) | RunError::ForeignHost(_) | RunError::Cycle(_) => {
                Self::new(Exit::Refused, error)
            }
            RunError::Checks(failed) => refusal(&failed),
            RunError::Whole(ref failed) => Self::new(
                Exit::Refused,
                format!("{error}:\n{}Fix this and run again.", show_findings(failed, &|_| None)),
            ),
            RunError::Archive(error) => error.into(),
            RunError::Locked(_) => Self::new(Exit::Locked, error),
        }
    }
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Open(_) | ArchiveError::Write(..) | ArchiveError::Scratch(_) => Self::usage(error),
            ArchiveError::Refused(..) => Self::new(Exit::Refused, error),
        }
    }
}

impl From<Stopped<Self>> for Failure {
    fn from(stopped: Stopped<Self>) -> Self {
        match stopped {
            Stopped::Refused(error) => error.into(),
            Stopped::Operator(failure) => failure,
        }
    }
}

/// The failure of a run with failed checks.
fn refusal(failed: &[Finding]) -> Failure {
    let mut hosts: Vec<&str> = failed.iter().filter_map(|f| Some(f.host.as_ref()?.as_str())).collect();
    hosts.sort_unstable();
    hosts.dedup();
    let one_by_one = hosts.iter().map(|host| format!("!{host}")).collect::<Vec<_>>().join(",");
    // A problem of the whole cluster stays with any limit.
    let opening = match hosts.is_empty() {
        true => "To".to_owned(),
        false => format!("To continue without these hosts, add `--limit '{one_by_one}'`; to"),
    };
    Failure::new(
        Exit::Refused,
        format!(
            "checks failed, and nothing was changed:\n{}\
             Fix this and run again. {opening} continue without a check, `apply` has `--skip-check NAME`.",
            show_findings(failed, &|_| None)
        ),
    )
}
