//! All lines that `--json` prints, in one enum, from which their schema and reference page are generated. Each kind
//! of line has a unique `type`.

use std::net::IpAddr;
use std::time::Instant;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value as Json};

use apps::commands::{AppOutcome, AppVersion};
use apps::health::Condition;
use apps::inspect::ends::End;
use apps::inspect::usage::{AgentUsage, AppUsage};
use apps::marathon::api::Task;
use apps::records::history::Entry;
use apps::{AppDefinition, Blocked, Stream};
use deploy::event::Totals;
use deploy::mission::EarlierRun;
use planner::archive::Manifest;
use policy::{Reach, Reason, Verdict};

/// A line of `--json`.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(title = "line")]
pub enum Line<'a> {
    /// Runs on hosts
    Run(&'a deploy::event::Event),
    /// Builds
    Build(&'a build::BuildEvent),
    /// Sources
    Sources(&'a build::sources::SourceEvent),
    /// Command results and the final summary
    Answer(Answer<'a>),
}

/// The result of a command.
#[derive(Serialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Answer<'a> {
    /// `rollback --list`: a run that hosts can be rolled back to.
    EarlierRun(&'a EarlierRun),
    /// `apply --resume`: what the last run did not complete on a host.
    Unfinished {
        /// The run.
        run: &'a str,
        /// The host.
        host: &'a str,
        /// The number of completed steps.
        done: usize,
        /// The steps that were not completed.
        left: Vec<&'a str>,
    },
    /// `backup`: the file that was written.
    Backup {
        /// The path of the backup file.
        file: &'a str,
        /// The file's size in bytes.
        size: u64,
        /// The description of the backup's contents.
        #[serde(flatten)]
        manifest: &'a Manifest,
    },
    /// `sources list`: a source of a release.
    Source {
        /// The source's name, as `--source` takes it.
        name: &'a str,
        /// The version of the packages that are built from this source.
        version: &'a str,
        /// The packages that are built from this source.
        packages: Vec<&'a str>,
        /// `git`, `download`, `image`, `given`, `deb`, `folder` or `self`.
        kind: &'a str,
        /// The source's URL, or instructions for creating the source.
        from: &'a str,
        /// The pinned digest or commit; none if nothing is recorded yet.
        pinned: Option<&'a str>,
        /// Whether the source is available on this machine.
        here: bool,
    },
    /// `sources verify`: the result for a source.
    SourceVerified {
        /// The source's name.
        name: &'a str,
        /// Whether the source matches its pinned digest.
        ok: bool,
        /// The error message, including its help text.
        error: Option<&'a str>,
        /// The help that `error` includes.
        #[serde(skip_serializing_if = "Option::is_none")]
        help: Option<String>,
    },
    /// `apps list`, and the `apps` commands that make changes: the current state of an app, with the command's result for it.
    App {
        /// The app ID.
        id: &'a str,
        /// The command's result for the app; none for `list`.
        outcome: Option<AppOutcome>,
        /// The error, if the command failed for this app.
        error: Option<&'a str>,
        /// How to fix the error. It is also part of `error`.
        #[serde(skip_serializing_if = "Option::is_none")]
        help: Option<&'a str>,
        /// A description: the state of the app's tasks, how the app differs from its definition, or the error. For
        /// `list`, the cause of the app's condition.
        text: Option<&'a str>,
        /// The app's tasks, if known.
        tasks: Option<&'a [Task]>,
        /// The requested number of tasks, if known.
        instances: Option<u64>,
        /// The number of running tasks, if known.
        running: Option<u64>,
        /// The number of tasks being started, if known.
        staged: Option<u64>,
        /// Whether a deployment is in progress, if known.
        deploying: Option<bool>,
        /// The failure message of the app's last failed task.
        failure: Option<&'a str>,
        /// The app's condition; only for `list`.
        condition: Option<Condition>,
        /// The changes that the command made, or would make in a dry run, one per line.
        changes: &'a [String],
        /// How many tasks have ended unintentionally in the last hour; only for `list`, and only with an elected master.
        restarts: Option<usize>,
    },
    /// `apps list` of one application or group: a task that has ended.
    TaskEnd(&'a End),
    /// `apps rollback --list`: a definition that Marathon keeps.
    AppVersion(&'a AppVersion),
    /// `apps top`: the resources of an application.
    AppUsage(&'a AppUsage),
    /// `apps top`: the resources of an agent.
    AgentUsage(&'a AgentUsage),
    /// `policy --blocked`, and a failed `apps launch` or `restart`: a connection that gets no response.
    Blocked(&'a Blocked),
    /// `report --inventory`: a run that has changed the cluster.
    History(&'a Entry),
    /// `apps logs`, and a failed `apps launch` or `restart`: output of a task.
    TaskOutput {
        /// The task's ID.
        task: &'a str,
        /// The agent that runs or ran the task.
        host: &'a str,
        /// Whether the task has exited.
        exited: bool,
        /// The output stream.
        stream: Stream,
        /// The lines, without their terminators.
        lines: &'a [String],
        /// Whether output was skipped before these lines, because too much was written since the previous read.
        gap: bool,
    },
    /// `apps render`: the definition of an app.
    Definition {
        /// The sample that the app belongs to.
        sample: &'a str,
        /// The app definition, as it is sent to Marathon.
        #[schemars(with = "Map<String, Json>")]
        app: &'a AppDefinition,
    },
    /// `apps render --names`: a sample that the cluster can run.
    Sample {
        /// The sample's name.
        name: &'a str,
        /// The sample's description.
        description: &'a str,
    },
    /// `apps render --policy`: the commands that allow connections between the parts of a sample.
    Policy {
        /// The sample's name.
        sample: &'a str,
        /// The commands, one per line.
        commands: &'a str,
    },
    /// `policy`: the traffic that the network policy allows from one sender to one receiver.
    Reach {
        /// The sender: a group, hosts, a CIDR, or `(elsewhere)`.
        from: &'a str,
        /// The receiver.
        to: &'a str,
        /// The ports and protocols.
        #[serde(flatten)]
        reach: &'a Reach,
    },
    /// `policy --from --to`: whether a connection is possible.
    Decision {
        /// The sender, as it was given.
        from: &'a str,
        /// The receiver, as it was given.
        to: &'a str,
        /// The protocol and the port, such as `tcp/5432`, or `ping`.
        service: &'a str,
        /// The verdict.
        verdict: Verdict,
        /// The rules that determine the verdict.
        reasons: &'a [Reason],
    },
    /// `policy --import`: the policy of the running cluster.
    PolicyTables {
        /// The policy as TOML tables, to be added to the inventory.
        toml: &'a str,
    },
    /// `lab`: the state of a local host after the command.
    LabHost {
        /// The host's name.
        name: &'a str,
        /// The host's state.
        state: LabState,
        /// Whether the command changed the host's state.
        changed: bool,
        /// The host's IP address, if the host exists.
        address: Option<IpAddr>,
        /// The host's role, if the host exists.
        role: Option<&'a str>,
        /// The system state that systemd reports, if the host is running and was queried.
        systemd: Option<&'a str>,
        /// The failed units of the host.
        failed_units: &'a [String],
    },
    /// `lab image`: the base image of local hosts.
    Image {
        /// The path of the image.
        path: &'a str,
    },
    /// An error in a configuration file.
    #[serde(rename = "mistake")]
    Diagnostic {
        /// The file.
        file: &'a str,
        /// The line, counted from 1.
        line: usize,
        /// The column, counted from 1 in characters.
        column: usize,
        /// The problem.
        message: &'a str,
        /// How to fix it.
        help: Option<&'a str>,
    },
    /// The command failed.
    Error {
        /// The error message: the operation that failed, the cause and the help text.
        message: String,
        /// The help that `message` includes.
        #[serde(skip_serializing_if = "Option::is_none")]
        help: Option<String>,
        /// The exit status.
        exit: u8,
    },
    /// The summary: the last line of every command.
    Summary(&'a Summary),
}

/// The state of a local host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LabState {
    /// Running and connected.
    Running,
    /// Running and disconnected.
    Cut,
    /// Stopped.
    Stopped,
    /// Deleted.
    Gone,
}

impl std::fmt::Display for LabState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Running => "running",
            Self::Cut => "cut",
            Self::Stopped => "stopped",
            Self::Gone => "gone",
        })
    }
}

/// The summary of a command: its last line with `--json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Summary {
    /// The command.
    pub command: String,
    /// Hosts by outcome.
    pub hosts: Totals,
    /// The number of changes that were made. For `plan` and `status`, it counts pending changes instead. For `build`,
    /// it counts built packages, and for `lab`, changed hosts.
    pub changes: usize,
    /// The duration of the command.
    pub duration_ms: u64,
    /// `validate`: the number of errors.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "mistakes")]
    pub diagnostics: Option<usize>,
    /// `render`: the number of written files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<usize>,
    /// `apps render`: the number of samples that the cluster can run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub samples: Option<usize>,
    /// `sources`: the number of selected sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sources: Option<usize>,
    /// `sources fetch`: the number of available sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fetched: Option<usize>,
    /// `sources`: the number of missing or wrong sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<usize>,
    /// `build`: packages by result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packages: Option<PackageTotals>,
    /// `build`: the numbers of rpmlint's findings, if packages were built and it checked them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lint: Option<LintTotals>,
    /// `build`: the repository directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "folder")]
    pub directory: Option<String>,
}

impl Summary {
    /// Creates the summary of a command that started at `begun` and has just finished.
    pub fn new(command: impl Into<String>, hosts: Totals, changes: usize, begun: Instant) -> Self {
        let duration_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        Self { command: command.into(), hosts, changes, duration_ms, ..Self::default() }
    }

    /// The summary of a command that contacts no host.
    pub fn without_hosts(command: &str, begun: Instant) -> Self {
        Self::new(command, Totals::default(), 0, begun)
    }
}

/// Packages of a build by result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PackageTotals {
    /// Built.
    pub built: usize,
    /// Unchanged since an earlier build.
    pub unchanged: usize,
    /// Failed, or skipped because of a failed package.
    pub failed: usize,
    /// With `--verify`: the number of existing files that differ from their rebuilt versions.
    pub different: usize,
}

/// The numbers of rpmlint's findings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LintTotals {
    /// Errors.
    pub errors: usize,
    /// Warnings.
    pub warnings: usize,
}

impl<'a> From<&'a deploy::event::Event> for Line<'a> {
    fn from(event: &'a deploy::event::Event) -> Self {
        Self::Run(event)
    }
}

impl<'a> From<&'a build::BuildEvent> for Line<'a> {
    fn from(event: &'a build::BuildEvent) -> Self {
        Self::Build(event)
    }
}

impl<'a> From<&'a build::sources::SourceEvent> for Line<'a> {
    fn from(event: &'a build::sources::SourceEvent) -> Self {
        Self::Sources(event)
    }
}

impl<'a> From<Answer<'a>> for Line<'a> {
    fn from(answer: Answer<'a>) -> Self {
        Self::Answer(answer)
    }
}

impl<'a> From<&'a Summary> for Line<'a> {
    fn from(summary: &'a Summary) -> Self {
        Self::Answer(Answer::Summary(summary))
    }
}

/// Returns the JSON schema that describes every line of `--json` output.
pub fn schema() -> Json {
    model::diagnostic::schema_of::<Line<'static>>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_line_has_a_type_of_its_own() {
        let schema = schema();
        let lines =
            schema["anyOf"].as_array().unwrap().iter().flat_map(|part| part["oneOf"].as_array().unwrap());
        let mut types: Vec<&str> =
            lines.map(|line| line["properties"]["type"]["const"].as_str().unwrap()).collect();
        assert!(types.len() > 30 && types.contains(&"summary"), "{types:?}");
        let all = types.len();
        types.sort_unstable();
        types.dedup();
        assert_eq!(types.len(), all, "two have one type: {types:?}");
    }
}
