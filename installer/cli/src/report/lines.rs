//! Prints events as plain lines on standard error, for logs and pipes.

use std::collections::BTreeMap;

use super::steps::{Finished, Steps};
use super::{Show, eprintln};
use deploy::event::{Event, Phase};
use model::HostName;
use model::diagnostic::{elapsed, few, quantity};

pub(super) struct Lines {
    verbosity: u8,
    finished: Steps,
    /// The description of the run's current phase, such as `changing 3 hosts`.
    phase: Option<String>,
    /// The descriptions of the steps in progress, by host and step index.
    steps: BTreeMap<(HostName, usize), String>,
}

impl Lines {
    pub(super) fn new(verbosity: u8) -> Self {
        Self { verbosity, finished: Steps::new(verbosity), phase: None, steps: BTreeMap::new() }
    }
}

impl Show for Lines {
    fn flush(&mut self) {
        self.phase = None;
    }

    fn remind(&self) {
        let steps: Vec<&String> = self.steps.values().collect();
        if let Some(phase) = &self.phase {
            eprintln!("still {phase}{}{}", if steps.is_empty() { "" } else { "; waiting for " }, few(&steps));
        }
    }

    fn event(&mut self, event: &Event) {
        match event {
            Event::Phase { phase, hosts } => {
                self.phase = Some(phase_line(*phase, *hosts));
                self.steps.clear();
            }
            Event::StepStarted { host, index, step } => {
                self.steps.insert((host.clone(), *index), format!("{host}: {}", step.action));
            }
            // If a step fails, forget all steps of that host, because the steps after a failed one never finish.
            Event::StepFinished { host, index, error, .. } => {
                self.steps.retain(|(other, at), _| other != host || at != index && error.is_none());
            }
            _ => {}
        }
        match event {
            Event::Phase { phase, hosts } => eprintln!("{}", phase_line(*phase, *hosts)),
            Event::Facts { host, os } if self.verbosity > 1 => eprintln!("{host}: {os}"),
            Event::StepStarted { host, step, .. } if self.verbosity > 1 => {
                eprintln!("{host}: {} ({}) …", step.action, step.reason);
            }
            Event::Settling { host, waits_for, reason } => {
                eprintln!("{}", settling_line(host.as_ref(), waits_for, reason));
            }
            _ => {}
        }
        match self.finished.follow(event) {
            Some(Finished { text, took: Some(took) }) => eprintln!("{text} ({})", elapsed(took)),
            Some(Finished { text, took: None }) => eprintln!("{text}: failed"),
            None => {}
        }
    }
}

/// Formats the line that is shown while the run waits for a service or a check to recover from a temporary problem.
pub(super) fn settling_line(host: Option<&HostName>, waits_for: &str, reason: &str) -> String {
    let host = host.map(|host| format!("{host}: ")).unwrap_or_default();
    format!("{host}waiting for {waits_for} ({reason})")
}

/// Describes a phase of the run in one line, such as `gathering facts from 3 hosts`.
pub(super) fn phase_line(phase: Phase, hosts: usize) -> String {
    let hosts = quantity(hosts, "host");
    match phase {
        Phase::Facts => format!("gathering facts from {hosts}"),
        Phase::Survey => format!("testing connectivity from {hosts}"),
        Phase::Execute => format!("changing {hosts}"),
        Phase::Logs => format!("collecting logs from {hosts}"),
        Phase::Save => format!("saving data from {hosts}"),
        Phase::Confirm => format!("confirming the state of {hosts}"),
    }
}
