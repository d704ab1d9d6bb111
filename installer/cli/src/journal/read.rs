//! Parses journals, the files in which runs record their events as JSON lines.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value as Json;

use super::{CheckRun, HostRun, Run, StepRun};
use crate::alike::Addresses;
use deploy::event::{Event, JOURNAL, RunBegun};
use model::diagnostic::{Explain, Explanation};
use model::{HostName, LaterFormat};
use planner::plan::HostPlan;

/// Why a file cannot be read as a run's journal.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The file contains no run.
    #[error("the file is not a recorded run: it has no `run-started` event")]
    NoRun,
    /// The journal was written by a newer version of the tool.
    #[error("the journal {0}")]
    Later(LaterFormat),
}

impl Explain for JournalError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::NoRun => Explanation::of(self).with_help(
                "Specify a recorded run, a file written by `--log-file`, or a file with `--json` output.",
            ),
            Self::Later(later) => later.explanation().with_message(self),
        }
    }
}

#[derive(Deserialize)]
struct Line {
    /// The time of the event. It is `None` if the file was saved from `--json` output, which has no timestamps.
    #[serde(default)]
    time: Option<Timestamp>,
    #[serde(flatten)]
    event: Json,
}

impl Run {
    /// Parses a journal. If the file contains several runs, the last one is returned. Unrecognized lines are skipped.
    /// They may be truncated, or come from a newer version of the tool or from another program.
    ///
    /// # Errors
    /// The file has no `run-started` line, or the last run has a newer format.
    pub fn read(text: &str) -> Result<Self, JournalError> {
        let mut reader: Result<Reader, JournalError> = Err(JournalError::NoRun);
        for line in text.lines().filter_map(|line| serde_json::from_str::<Line>(line).ok()) {
            let time = line.time.or(reader.as_ref().ok().map(|reader| reader.run.at)).unwrap_or_default();
            if line.event["type"] == "run-started" {
                if let Err(later) = JOURNAL.of_json(line.event.to_string().as_bytes()) {
                    reader = Err(JournalError::Later(later));
                } else if let Ok(Event::Run(begun)) = serde_json::from_value(line.event) {
                    reader = Ok(Reader::begin(begun, time));
                }
            } else if let Ok(reader) = &mut reader {
                let after = Duration::try_from(time.duration_since(reader.run.at)).unwrap_or_default();
                reader.run.duration = reader.run.duration.max(after);
                reader.take(line.event, after);
            }
        }
        reader.map(|reader| reader.run)
    }
}

/// The parser state for one run.
struct Reader {
    run: Run,
    /// The index of each host in `run.hosts`, by host name.
    places: BTreeMap<String, usize>,
    /// For each host, the number of steps in the plans that came before the host's current plan. This offset is needed
    /// because each plan numbers its steps from 0. A host can have several plans in a run that adds members to an
    /// ensemble.
    earlier: BTreeMap<HostName, usize>,
}

impl Reader {
    fn begin(begun: RunBegun, at: Timestamp) -> Self {
        let host = |host: &deploy::event::RunHost| HostRun {
            name: host.name.to_string(),
            addresses: Addresses { ip: host.address, ssh: host.ssh_address.clone(), ssh_port: host.ssh_port },
            roles: host.roles.iter().map(ToString::to_string).collect(),
            top_roles: host.top_roles.iter().map(ToString::to_string).collect(),
            os: None,
            steps: Vec::new(),
            outcome: None,
            changes: 0,
            error: None,
        };
        let hosts: Vec<HostRun> = begun.hosts.iter().map(host).collect();
        let places = hosts.iter().enumerate().map(|(place, host)| (host.name.clone(), place)).collect();
        let (duration, checks, apps) = (Duration::ZERO, Vec::new(), Vec::new());
        let run = Run { begun, at, duration, hosts, checks, apps, summary: None, error: None };
        Self { run, places, earlier: BTreeMap::new() }
    }

    fn take(&mut self, line: Json, after: Duration) {
        match line["type"].as_str() {
            Some("summary") => {
                let run = &mut self.run;
                run.summary = serde_json::from_value(line).ok();
                let took = run.summary.as_ref().map(|summary| Duration::from_millis(summary.duration_ms));
                run.duration = run.duration.max(took.unwrap_or_default());
            }
            Some("check") => self.run.checks.extend(serde_json::from_value::<CheckRun>(line).ok()),
            Some("app") => {
                let text = |key: &str| line[key].as_str().unwrap_or_default().to_owned();
                self.run.apps.push((text("id"), text("outcome")));
            }
            Some("error") => self.run.error = line["message"].as_str().map(ToOwned::to_owned),
            _ => {
                if let Ok(event) = serde_json::from_value(line) {
                    self.event(event, after);
                }
            }
        }
    }

    fn event(&mut self, event: Event, after: Duration) {
        match event {
            Event::Facts { host, os } => {
                self.host(host.as_str()).into_iter().for_each(|host| host.os = Some(os.clone()));
            }
            Event::Plan { plan } => {
                let HostPlan { host: name, steps, .. } = plan;
                let Some(host) = self.host(name.as_str()) else { return };
                let earlier = host.steps.len();
                host.changes += steps.iter().filter(|step| step.action.changes_host()).count();
                host.steps.extend(steps.into_iter().map(step));
                self.earlier.insert(name, earlier);
            }
            Event::StepStarted { host, index, step: started } => {
                let index = self.place_of_step(&host, index);
                let Some(host) = self.host(host.as_str()) else { return };
                // If the journal has no plan that contains this step, add the step here so that it is still shown.
                while host.steps.len() <= index && index < 10_000 {
                    host.steps.push(step(started.clone()));
                }
                host.steps.get_mut(index).into_iter().for_each(|step| step.begun = Some(after));
            }
            Event::StepFinished { host, index, duration, error, .. } => {
                let index = self.place_of_step(&host, index);
                let step = self.host(host.as_str()).and_then(|host| host.steps.get_mut(index));
                if let Some(step) = step {
                    step.begun = step.begun.or(Some(after.saturating_sub(duration)));
                    step.duration = Some(duration);
                    step.error = error;
                }
            }
            Event::Host(report) => {
                if let Some(host) = self.host(report.name.as_str()) {
                    host.outcome = Some(report.outcome);
                    host.changes = report.changes;
                    host.error = report.error;
                }
            }
            _ => {}
        }
    }

    fn place_of_step(&self, host: &HostName, index: usize) -> usize {
        index.saturating_add(self.earlier.get(host).copied().unwrap_or(0))
    }

    fn host(&mut self, name: &str) -> Option<&mut HostRun> {
        self.run.hosts.get_mut(*self.places.get(name)?)
    }
}

fn step(step: planner::plan::Step) -> StepRun {
    let text = step.action.to_string();
    let diff = step.action.kind().diff().map(ToOwned::to_owned);
    StepRun { text, reason: step.reason, diff, begun: None, duration: None, error: None }
}
