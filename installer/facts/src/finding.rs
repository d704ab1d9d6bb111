//! Findings: the results of the preflight checks and of `verify`.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use config::roles::requires::Severity;
use model::HostName;
use model::diagnostic::{Explanation, beginning};

/// A check that is built into the tool, as opposed to one that a role's TOML file defines.
#[derive(Debug, Clone, Copy)]
pub struct NamedCheck {
    /// The check's stable name.
    pub name: &'static str,
    /// A one-line description of what the check verifies.
    pub about: &'static str,
}

/// The result of a check for a host or for the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// The check's name, which is stable.
    pub name: String,
    /// The affected host. Null if the finding is about the whole cluster, or if all hosts passed.
    pub host: Option<HostName>,
    /// Whether the check passed. It is also true for a skipped check; `level` distinguishes the two cases.
    pub ok: bool,
    /// The result's level.
    pub level: Level,
    /// What the check observed.
    pub seen: String,
    /// Help text that explains how to fix the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// For `verify --tasks` and `--policy`, the affected test task. If the finding is about a policy rule that was not
    /// tested, this is the rule's location instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<String>,
    /// The connection that was tested. For `verify --tasks`, it is between two tasks. For `verify --policy`, it is
    /// between two groups, on any port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<Edge>,
    /// How long after a change to the cluster this failure may take to clear by itself. It is used only if no such time
    /// is defined for the check as a whole.
    #[serde(skip)]
    pub settles_within: Option<Duration>,
}

/// The level of a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// The check passed.
    Passed,
    /// The check was skipped; `seen` contains the reason.
    Skipped,
    /// The check failed with a warning; the run continues.
    #[serde(alias = "warn")]
    Warned,
    /// The check failed; its host is excluded, and the run continues with the other hosts.
    Excluded,
    /// The check failed; the run is refused before any change.
    #[serde(alias = "fail")]
    Failed,
}

impl From<Severity> for Level {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Refuse => Self::Failed,
            Severity::Exclude => Self::Excluded,
            Severity::Warn => Self::Warned,
        }
    }
}

/// A tested connection between two tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Edge {
    /// The connecting task.
    pub from: String,
    /// The target.
    pub to: String,
    /// Whether the connection must succeed; otherwise it must be blocked.
    pub must_reach: bool,
    /// Whether the connection succeeded; null if unknown.
    pub reaches: Option<bool>,
}

impl Finding {
    /// A finding about a host or the cluster.
    pub fn new(
        name: impl Into<String>,
        host: Option<&HostName>,
        level: Level,
        seen: impl Into<String>,
    ) -> Self {
        Self {
            name: name.into(),
            host: host.cloned(),
            ok: matches!(level, Level::Passed | Level::Skipped),
            level,
            seen: beginning(seen),
            remedy: None,
            task: None,
            edge: None,
            settles_within: None,
        }
    }

    /// A finding that reports `error`, with its help.
    pub fn explained(
        name: impl Into<String>,
        host: Option<&HostName>,
        level: Level,
        error: impl Into<Explanation>,
    ) -> Self {
        let error = error.into();
        Self { remedy: error.all_help(), ..Self::new(name, host, level, error.without_help()) }
    }

    /// The finding as an error, whose message starts with the check's name.
    pub fn explanation(&self) -> Explanation {
        let message = format!("{}: {}", self.name, self.seen);
        Explanation { message, help: self.remedy.clone(), ..Explanation::default() }
    }

    /// A finding that passed or failed.
    pub fn proof(
        name: impl Into<String>,
        host: Option<&HostName>,
        holds: bool,
        seen: impl Into<String>,
    ) -> Self {
        Self::new(name, host, if holds { Level::Passed } else { Level::Failed }, seen)
    }

    /// Whether the finding is worse than a warning.
    pub fn fails(&self) -> bool {
        self.level > Level::Warned
    }

    /// Adds the help text.
    pub fn with_remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    /// Sets the name of the test task that this finding is about.
    pub fn of_task(self, name: &str) -> Self {
        Self { task: Some(name.to_owned()), ..self }
    }

    /// Adds the tested connection.
    pub fn of_edge(self, edge: Edge) -> Self {
        Self { edge: Some(edge), ..self }
    }

    /// The test task or tested connection that this finding is about. It distinguishes several findings that one check
    /// reports for the same host.
    pub fn case(&self) -> Option<String> {
        let pair = |edge: &Edge| format!("{} → {}", edge.from, edge.to);
        self.edge.as_ref().map(pair).or_else(|| self.task.clone())
    }
}
