//! The exit status and message of a run that stopped before making any change.

use std::collections::BTreeSet;

use super::{Exit, Failure};
use crate::report::show_findings;
use deploy::run::{Run, RunError, Stopped};
use facts::finding::Finding;
use model::HostName;
use model::diagnostic::Explanation;
use planner::archive::ArchiveError;

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        match error {
            RunError::Repository(_) | RunError::NoPackage(_) | RunError::Render(_) => Self::usage(error),
            RunError::Threads(cause) => Self::usage(local::NoThread::new(cause)),
            RunError::Packages(_) | RunError::ForeignHost(_) | RunError::Cycle(_) => {
                Self::new(Exit::Refused, error)
            }
            RunError::Omitted(omissions) => {
                Self::new(Exit::Refused, omissions.explanation).with_omitted(omissions.lines)
            }
            RunError::Checks(failed) => refusal(&failed, None),
            RunError::Whole(ref failed) => {
                failed_checks(&error.to_string(), failed, "Fix the problems and run the command again.")
            }
            RunError::Archive(error) => error.into(),
            RunError::Unfinished(_) | RunError::Unconfirmed => Self::new(Exit::HostFailed, error),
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

/// Converts the reason why a run stopped into the command's exit status and error message.
pub(crate) fn of_run(stopped: Stopped<Failure>, run: &Run<'_>) -> Failure {
    match stopped {
        Stopped::Refused(RunError::Checks(failed)) => refusal(&failed, limit(&failed, run.hosts.len())),
        Stopped::Refused(error) => error.into(),
        Stopped::Operator(failure) => failure,
        Stopped::Incomplete(error) => Failure::new(Exit::HostFailed, error),
    }
}

/// Returns a `--limit` selector that excludes the hosts with failed checks. Returns `None` if no host would remain, or
/// if a failure concerns the whole cluster.
fn limit(failed: &[Finding], hosts: usize) -> Option<String> {
    let concerned: BTreeSet<&HostName> =
        failed.iter().map(|finding| finding.host.as_ref()).collect::<Option<_>>()?;
    let excluded: Vec<String> = concerned.iter().map(|host| format!("!{host}")).collect();
    (excluded.len() < hosts).then(|| excluded.join(","))
}

/// Builds the error for a run that is refused because checks failed. If `limit` is given, the help text suggests it as
/// a `--limit` value that excludes the affected hosts.
fn refusal(failed: &[Finding], limit: Option<String>) -> Failure {
    let opening = match limit {
        None => "To".to_owned(),
        Some(limit) => format!("To continue without these hosts, pass `--limit '{limit}'`; to"),
    };
    let help = format!(
        "Fix the problems and run the command again. {opening} skip a check, pass `--skip-check NAME` to \
         `apply`."
    );
    failed_checks("checks failed, and nothing was changed", failed, &help)
}

/// Builds an error with the exit status `Exit::Refused`. Its message consists of `heading`, the list of failed checks,
/// and `help`.
fn failed_checks(heading: &str, failed: &[Finding], help: &str) -> Failure {
    let cause = format!("{heading}:\n{}", show_findings(failed, &|_| None));
    Failure::new(Exit::Refused, Explanation::new(cause.strip_suffix('\n').unwrap_or(&cause), help))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_advised_only_if_it_helps() {
        let failed = |host: &str| Finding::proof("ports", host.parse().ok().as_ref(), false, "taken");
        assert_eq!(limit(&["b", "a", "b"].map(failed), 3).as_deref(), Some("!a,!b"));
        assert_eq!(limit(&["b", "a"].map(failed), 2), None);
        assert_eq!(limit(&["a", ""].map(failed), 3), None);
    }
}
