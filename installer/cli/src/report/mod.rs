//! The output of events: progress bars, lines or JSON. Only this module and its children use the terminal library.

mod bars;
mod checks;
mod ending;
mod findings;
pub(crate) mod held;
mod history;
mod json;
mod junit;
mod lines;
mod log;
mod plan;
mod progress;
mod prometheus;
mod screen;
mod steps;
mod table;
mod takeover;
mod transfers;
mod usage;
mod wrap;

pub use bars::Bars;
pub use checks::{show_checks, show_verdict};
pub use ending::{count_checks, count_services, show_addresses};
pub use findings::show_findings;
pub(crate) use history::show_history;
pub use junit::junit;
pub use log::Log;
pub use plan::{NewFiles, show_brief_plan, show_installations, show_plan};
pub(crate) use prometheus::Metrics;
pub use screen::screen;
pub(crate) use screen::{
    Paint, Stderr, Stdout, divert_output, eprint, eprintln, indented, is_output_closed, lost_output,
    on_terminal, own, plain, print, print_stderr, println, release_all, release_warnings, show, show_raw,
    show_verbatim,
};
pub use table::{
    Changes, HostStatus, show_apps, show_earlier_runs, show_grid, show_hosts, show_paragraphs, show_problems,
    show_runs, show_services, show_table,
};
pub use takeover::show_takeover;
pub use transfers::Transfers;
pub(crate) use usage::show_usage;

use std::io::IsTerminal as _;
use std::sync::mpsc::RecvTimeoutError;
use std::thread::JoinHandle;
use std::time::Duration;

use crate::escape::escape_json;
use crate::line::{Line, Summary};
use deploy::event::{Event, Events, Message, Totals};
use model::diagnostic::{commas, elapsed};

/// After this long without any event, a reminder of what the run is waiting for is shown.
const SILENCE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Progress bars on standard error, results on standard output.
    Terminal,
    /// Plain lines on standard error, results on standard output.
    Lines,
    /// JSON events on standard output, one object per line.
    Json,
}

impl Format {
    /// Chooses the format: JSON if requested, progress bars if standard error is a terminal, and plain lines otherwise.
    pub fn detect(json: bool) -> Self {
        match json {
            true => Self::Json,
            false if std::io::stderr().is_terminal() && !held::is_holding() => Self::Terminal,
            false => Self::Lines,
        }
    }
}

/// Prints the events of a run and writes them to the log files, on a separate thread.
pub struct Reporter {
    events: Events,
    format: Format,
    /// The thread that prints the events. It is joined on drop, and exits only when the last event sender is gone. This
    /// field must therefore be dropped after `events`.
    _thread: Joined,
}

/// A thread that is joined on drop.
struct Joined(Option<JoinHandle<()>>);

impl Drop for Joined {
    fn drop(&mut self) {
        // Ignore a panic in the joined thread. It was already printed, and must not cause a second panic here.
        let _ = self.0.take().map(JoinHandle::join);
    }
}

/// Prints the events of a run in one output format: progress bars, plain lines or JSON.
trait Show: Send {
    fn event(&mut self, event: &Event);

    /// Clears progress bars before other code prints.
    fn flush(&mut self) {}

    /// Prints what the run is waiting for. Called after a period without events.
    fn remind(&self) {}
}

impl Reporter {
    /// Starts showing events in `format` and writing them to `logs`. `verbosity` is the number of `-v` options.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn new(format: Format, verbosity: u8, mut logs: Vec<Log>) -> Result<Self, local::NoThread> {
        let (events, messages) = Events::channel();
        let mut show: Box<dyn Show> = match format {
            Format::Terminal => Box::new(progress::Progress::new(verbosity)),
            Format::Lines => Box::new(lines::Lines::new(verbosity)),
            Format::Json => Box::new(json::Json),
        };
        let thread = local::spawn("reporter", move || {
            loop {
                let message = match messages.recv_timeout(SILENCE) {
                    Ok(message) => message,
                    Err(RecvTimeoutError::Disconnected) => break,
                    Err(RecvTimeoutError::Timeout) => {
                        show.remind();
                        continue;
                    }
                };
                match message {
                    Message::Event(event) => {
                        // Progress events are frequent and useless later, so they are not logged.
                        if !matches!(*event, Event::StepProgress { .. }) {
                            logs.iter_mut().for_each(|log| log.line(&event));
                        }
                        show.event(&event);
                    }
                    Message::Record(line) => logs.iter_mut().for_each(|log| log.line(&line)),
                    Message::Flush(shown) => {
                        show.flush();
                        // Ignore a send error, because the thread that requested the flush may have stopped waiting.
                        let _ = shown.send(());
                    }
                }
            }
        })?;
        Ok(Self { events, format, _thread: Joined(Some(thread)) })
    }

    pub fn format(&self) -> Format {
        self.format
    }

    /// Returns a new sender through which a worker thread can report events.
    pub fn events(&self) -> Events {
        self.events.clone()
    }

    pub fn send(&self, event: Event) {
        self.events.send(event);
    }

    /// Writes a line to the log files without printing it. This is for content that the command prints itself, such as
    /// a check result or the summary.
    pub fn record<'a>(&self, line: impl Into<Line<'a>>) {
        self.events.record(&line.into());
    }

    /// Waits until all events are shown, and clears progress bars before other code prints.
    pub fn flush(&self) {
        self.events.flush();
    }

    /// Waits until all events are shown, and joins the reporter's thread. Returns the output format, which the command
    /// uses for whatever it prints afterwards.
    pub fn finish(self) -> Format {
        self.format
    }
}

/// Prints a JSON object as a line on standard output.
pub fn json_line<'a>(line: impl Into<Line<'a>>) {
    // Serialization cannot fail: the values are strings, numbers and maps with string keys.
    show_raw(&format!("{}\n", escape_json(&serde_json::to_string(&line.into()).unwrap_or_default())));
}

/// Shows the totals of a run.
pub fn show_summary(format: Format, summary: &Summary) {
    show_summary_as(format, summary, &count_hosts(summary.hosts, Changes::Made));
}

/// The numbers of hosts by outcome, such as `1 changed, 2 unchanged`.
pub fn count_hosts(t: Totals, changes: Changes) -> String {
    let parts = [
        (t.changed, changes.outcome()),
        (t.unchanged, "unchanged"),
        (t.failed, "failed"),
        (t.unreachable, "unreachable"),
        (t.skipped, "skipped"),
    ];
    commas(parts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")))
}

/// Prints the summary line of a run. With JSON output, the line is `summary` itself. Otherwise, it shows the command,
/// the text `result` and the duration.
pub fn show_summary_as(format: Format, summary: &Summary, result: &str) {
    if format == Format::Json {
        json_line(summary);
    } else {
        println!("{}: {result} in {}", summary.command, elapsed(Duration::from_millis(summary.duration_ms)));
    }
}
