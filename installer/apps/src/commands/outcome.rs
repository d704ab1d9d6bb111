//! The results of commands.

use schemars::JsonSchema;
use serde::Serialize;

use crate::marathon::MarathonError;
use crate::marathon::api::AppState;
use model::diagnostic::{Explain as _, Explanation};

/// Why a command stopped as a whole.
#[derive(Debug)]
pub enum CommandError {
    /// The operator's input is invalid.
    Usage(Explanation),
    /// The cluster's state does not allow the command, and nothing was changed.
    Refused(Explanation),
    /// Marathon or a host does not respond.
    Unavailable(Explanation),
}

/// The result of a command for an app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AppOutcome {
    /// All tasks of the app are running.
    Running,
    /// Marathon accepted the request for the app. For `save` and `load`: the copy is done, and the app has no instances.
    Accepted,
    /// Some tasks were not running before the timeout, or kept crashing.
    Waiting,
    /// Marathon rejected the request or did not respond, or one of the app's dependencies is not running.
    Failed,
    /// The app was removed, which stops its tasks.
    Removed,
    /// In a dry run: the app would be created or changed.
    Differs,
    /// In a dry run: the app matches its definition. For `recover`: the app has no lost volume. For
    /// `move`: the data was moved already.
    Unchanged,
    /// Marathon has the app in a group that was launched, but the group's definition file does not list it. The app was
    /// left unchanged.
    Unlisted,
    /// The app's lost or orphaned volumes were released.
    Released,
    /// The new definition did not come to run, and the app is running with its previous one again.
    RolledBack,
    /// Marathon's response was lost, so it may or may not have made the change.
    Unknown,
}

impl std::fmt::Display for AppOutcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Running => "running",
            Self::Accepted => "accepted",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
            Self::Removed => "removed",
            Self::Differs => "differs",
            Self::Unchanged => "unchanged",
            Self::Unlisted => "unlisted",
            Self::Released => "released",
            Self::RolledBack => "rolled-back",
            Self::Unknown => "unknown",
        })
    }
}

#[derive(Debug)]
pub struct Outcome {
    pub kind: AppOutcome,
    pub id: String,
    pub state: Option<AppState>,
    /// The state of the app's tasks, or the error.
    pub text: Explanation,
    /// The changes that the command made, or would make in a dry run, one for each line.
    pub changes: Vec<String>,
}

impl Outcome {
    pub fn new(kind: AppOutcome, id: &str, text: impl Into<Explanation>) -> Self {
        Self { kind, id: id.to_owned(), state: None, text: text.into(), changes: Vec::new() }
    }

    pub(super) fn failed(id: &str, why: impl Into<Explanation>) -> Self {
        Self::new(AppOutcome::Failed, id, why)
    }

    pub(super) fn of_error(id: &str, error: &MarathonError) -> Self {
        let why = error.explanation();
        match error {
            MarathonError::Unconfirmed(_) => Self::new(AppOutcome::Unknown, id, why),
            _ if error.is_locked() => Self::failed(
                id,
                why.with_help("wait for the app's deployment to finish, or pass --force to cancel it"),
            ),
            _ => Self::failed(id, why),
        }
    }

    /// Whether the operator got what was asked for.
    pub fn is_ok(&self) -> bool {
        !matches!(
            self.kind,
            AppOutcome::Failed | AppOutcome::Waiting | AppOutcome::RolledBack | AppOutcome::Unknown
        )
    }
}
