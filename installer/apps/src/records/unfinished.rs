//! Records of temporary changes, such as an application that a drain scales down. A run stores a record on the cluster
//! before it makes such a change, and removes the record after undoing the change. If the run is killed, any later run
//! can use the record to undo the change. See [`crate::Undo`].

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use transport::Command;

use crate::hosts::Hosts;
pub use crate::records::DONE;
use crate::records::{self, UNFINISHED};
use config::resolve::ClusterHost;
use facts::finding::{Finding, Level, NamedCheck};
use facts::{Answer, Question};
use model::diagnostic::{Explain as _, Explanation, few, quantity};
use model::{Format, HostName, UnitName};
use policy::Group;

/// The check that reports temporary changes that were recorded but not undone.
pub const CHECK: NamedCheck = NamedCheck {
    name: "unfinished-run",
    about: "no interrupted run has left behind a scaled-down application, a stopped agent or running test \
         tasks",
};

const FORMAT: Format = Format(1);

/// The stored record of a temporary change to the cluster. It lets a later run undo the change if this run is killed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    format: u32,
    /// The run that made the change was holding this host's lock. Another run may undo the change only while it holds
    /// the same lock.
    pub host: HostName,
    /// The temporary change that has to be undone.
    #[serde(flatten)]
    pub change: Change,
}

/// A temporary change to the cluster that has to be undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "kebab-case")]
pub enum Change {
    /// A drain has scaled applications down. The record is stored on the agent and on the Marathon hosts.
    Scaled {
        /// The applications that the drain has scaled down.
        apps: Vec<Scaled>,
    },
    /// A drain has stopped the agent. The record is stored on that agent.
    Stopped {
        /// The systemd unit of the stopped agent.
        unit: UnitName,
    },
    /// `verify` has launched test tasks. The record is stored on one Marathon host.
    Probes(Leftovers),
}

/// An application that a drain scales down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scaled {
    pub(crate) id: String,
    /// The application's instance count before the drain scaled it down.
    pub(crate) instances: u64,
    /// The range of instance counts that the application may have after the scale-down. The exact count is not known in
    /// advance: Marathon subtracts the number of tasks that it kills, and one of those tasks may be restarting at that
    /// moment.
    pub(crate) lowered: RangeInclusive<u64>,
    /// The application's `version` in Marathon before the drain, which is the timestamp of its last change.
    pub(crate) version: String,
}

/// What `verify` creates for its test tasks besides their Marathon applications, and must remove afterwards: Docker
/// images, netgroups and networks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftovers {
    /// The agents on which the Docker image for the test tasks was created.
    pub(crate) images: BTreeSet<HostName>,
    /// The temporary netgroups and networks, each with an agent that can remove it.
    pub(crate) groups: BTreeSet<(HostName, Group)>,
}

/// Whether the records of temporary changes on `host` may be trusted when they describe changes to the whole cluster.
/// Only Marathon hosts are trusted. Otherwise, an agent could forge a record, and so have applications changed without
/// knowing Marathon's password.
pub fn is_trusted(host: &ClusterHost) -> bool {
    host.runs("marathon")
}

/// Builds the query that lists all records of temporary changes that are stored on a host.
pub fn list() -> Question {
    UNFINISHED.question(&Command::new("list_records"))
}

/// The valid records in the response to [`list`]; `None` if the host did not respond.
pub fn listed(answer: &Answer) -> Option<Vec<Record>> {
    let text = records::output(answer).ok()?;
    Some(text.lines().filter_map(|line| Record::read(line).ok()).collect())
}

/// The valid records on a host; `None` if it does not respond.
pub(crate) fn on(hosts: &mut dyn Hosts, host: &HostName) -> Option<Vec<Record>> {
    listed(hosts.answers(host, &[list()], Duration::ZERO).first()?)
}

impl Record {
    /// Creates the record of `change`. `host` is the host whose lock the run holds while it makes the change.
    pub fn new(host: &HostName, change: Change) -> Self {
        Self { format: FORMAT.0, host: host.clone(), change }
    }

    /// Parses a stored record.
    ///
    /// # Errors
    /// The record is damaged, or has a newer format. The error's cause, such as "is damaged", is a fragment to be
    /// appended to the file's name.
    pub fn read(text: &str) -> Result<Self, Explanation> {
        FORMAT.of_json(text.as_bytes()).map_err(|later| later.explanation())?;
        facts::json_as(text).ok_or_else(|| {
            Explanation::new(
                "is damaged",
                "Compare the instance counts in `apps list` with your app definitions, then delete the file.",
            )
        })
    }

    /// Serializes the record as one line of JSON, the form in which hosts store it.
    pub fn to_text(&self) -> String {
        // Serialization cannot fail: all keys are strings.
        serde_json::to_string(self).unwrap_or_default()
    }

    fn file(&self) -> String {
        let kind = match self.change {
            Change::Scaled { .. } => "scaled",
            Change::Stopped { .. } => "stopped",
            Change::Probes(_) => "probes",
        };
        format!("{kind}-{}.json", self.host)
    }

    /// The query that stores this record.
    pub(crate) fn store(&self) -> Question {
        UNFINISHED.store(&self.file(), &self.to_text())
    }

    /// Builds the query that removes this record from a host. If the record says that a unit was stopped, the query
    /// removes it only once that unit is running again.
    pub fn remove(&self) -> Question {
        match &self.change {
            Change::Stopped { unit } => {
                UNFINISHED.question(&Command::new("remove_if_started").args([&self.file(), unit.as_str()]))
            }
            Change::Scaled { .. } | Change::Probes(_) => UNFINISHED.remove(&self.file()),
        }
    }

    /// Whether this record is about a drain that could have scaled the application `id` down to `instances`.
    pub(crate) fn explains(&self, id: &str, instances: u64) -> bool {
        let Change::Scaled { apps } = &self.change else { return false };
        apps.iter().any(|app| app.id == id && app.lowered.contains(&instances))
    }

    /// Builds the check result that reports this record's change as not undone. The result is a failure, unless
    /// `is_running` says that the run which made the change is still in progress. It is then only a warning.
    pub fn finding(&self, is_running: bool) -> Finding {
        let seen = match &self.change {
            Change::Scaled { apps } => {
                let app = |app: &Scaled| {
                    let instances = usize::try_from(app.instances).unwrap_or(usize::MAX);
                    format!("{} (from {})", app.id, quantity(instances, "instance"))
                };
                format!("an unfinished drain has scaled down {}", few(apps.iter().map(app)))
            }
            Change::Stopped { unit } => format!("an unfinished drain has stopped {unit}"),
            Change::Probes(_) => "an unfinished `verify` has left test tasks behind".to_owned(),
        };
        let (level, fix) = match is_running {
            true => (Level::Warned, "Wait for the run that holds the host's lock to finish."),
            false => (
                Level::Failed,
                "Run `apply` or `reboot` from any machine to undo the interrupted run's change. Do not \
                 remove any task or volume.",
            ),
        };
        Finding::new(CHECK.name, Some(&self.host), level, seen).with_remedy(fix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_format_1_are_read_and_later_ones_rejected() {
        for text in [
            r#"{"format":1,"host":"a","change":"scaled","apps":[{"id":"/db","instances":2,"lowered":{"start":1,"end":1},"version":"2030-01-01T00:00:00.000Z"}]}"#,
            r#"{"format":1,"host":"a","change":"stopped","unit":"mesos-slave.service"}"#,
            r#"{"format":1,"host":"m","change":"probes","images":["a"],"groups":[["a","network one"]]}"#,
        ] {
            assert_eq!(Record::read(text).unwrap().to_text(), text);
        }
        assert!(Record::read(r#"{"format":2}"#).unwrap_err().help.unwrap().ends_with("upgrade the tool."));
        let script =
            r#"{"format":1,"host":"m","change":"probes","images":[],"groups":[["a","network x;id"]]}"#;
        assert!(Record::read(script).unwrap_err().message.starts_with("is damaged"));
    }
}
