//! Progress bars for runs on a terminal: one for each active host, and one for all.

use std::collections::BTreeMap;
use std::time::Duration;

use super::screen::Paint as _;
use indicatif::{MultiProgress, ProgressBar};

use super::bars::style;
use super::lines::{phase_line, settling_line};
use super::steps::{Finished, Steps};
use super::{Show, on_terminal, screen};
use crate::alike::MAX_UNGROUPED_HOSTS;
use deploy::event::{Event, Phase};
use model::HostName;
use model::diagnostic::elapsed;

pub(super) struct Progress {
    screen: MultiProgress,
    total: Option<ProgressBar>,
    hosts: BTreeMap<HostName, ProgressBar>,
    /// The total number of steps on all hosts, for the overall progress bar.
    steps: usize,
    /// The number of hosts that take part in the run's current phase.
    count: usize,
    finished: Steps,
}

impl Progress {
    pub(super) fn new(verbosity: u8) -> Self {
        let finished = Steps::new(verbosity);
        Self {
            screen: MultiProgress::new(),
            total: None,
            hosts: BTreeMap::new(),
            steps: 0,
            count: 0,
            finished,
        }
    }

    fn phase(&mut self, phase: Phase, hosts: usize) {
        self.clear();
        self.count = hosts;
        let length = if matches!(phase, Phase::Execute | Phase::Save) { self.steps } else { hosts };
        let bar = self.screen.add(ProgressBar::new(length as u64));
        bar.set_style(style("{spinner} {msg} {wide_bar} {pos}/{len}"));
        bar.set_message(phase_line(phase, hosts));
        bar.enable_steady_tick(Duration::from_millis(120));
        self.total = Some(bar);
    }

    fn clear(&mut self) {
        for bar in std::mem::take(&mut self.hosts).into_values().chain(self.total.take()) {
            bar.finish_and_clear();
        }
    }

    fn line(&self, text: &str) {
        // Errors are ignored: the terminal may be closed.
        let _ = self.screen.println(on_terminal(text));
    }

    fn host(&mut self, host: &HostName) -> &ProgressBar {
        let screen = &self.screen;
        self.hosts.entry(host.clone()).or_insert_with(|| {
            let bar = screen.add(ProgressBar::new_spinner());
            bar.enable_steady_tick(Duration::from_millis(120));
            bar
        })
    }
}

impl Show for Progress {
    fn flush(&mut self) {
        self.clear();
    }

    fn event(&mut self, event: &Event) {
        // With many hosts, print no line for finished steps, because those lines would push the plan off the screen.
        // Failures are still shown at the end of the run, grouped by error.
        if let Some(Finished { text, took }) =
            self.finished.follow(event).filter(|_| self.count <= MAX_UNGROUPED_HOSTS)
        {
            self.line(&match took {
                Some(took) => format!("{} {text} {}", "✓".green(), format!("({})", elapsed(took)).dimmed()),
                None => format!("{} {text}", "✗".red()),
            });
        }
        match event {
            Event::Phase { phase, hosts } => self.phase(*phase, *hosts),
            Event::Facts { .. } => self.total.iter().for_each(|bar| bar.inc(1)),
            Event::StepStarted { host, step, .. } => {
                let bar = self.host(host);
                bar.set_style(style("  {prefix:16!} {spinner} {wide_msg}"));
                bar.unset_length();
                bar.set_prefix(host.to_string());
                bar.set_message(screen(&step.action.to_string()));
            }
            Event::StepProgress { host, sent, total, .. } => {
                let bar = self.host(host);
                if bar.length() != Some(*total) {
                    bar.set_style(style(
                        "  {prefix:16!} {msg} {wide_bar} {bytes}/{total_bytes} {binary_bytes_per_sec}",
                    ));
                    bar.set_length(*total);
                }
                bar.set_position(*sent);
            }
            Event::StepFinished { host, .. } => {
                self.total.iter().for_each(|bar| bar.inc(1));
                if let Some(bar) = self.hosts.remove(host) {
                    bar.finish_and_clear();
                }
            }
            Event::Settling { host, waits_for, reason } => {
                self.line(&settling_line(host.as_ref(), waits_for, reason));
            }
            Event::Plan { plan } => self.steps += plan.steps.len(),
            // These events need no progress output. The command itself prints all check results together.
            Event::Check(_) | Event::Takeover(_) | Event::Run(_) | Event::Host(_) => {}
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.clear();
    }
}
