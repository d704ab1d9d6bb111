//! The output of the `apps` commands.

use std::collections::BTreeMap;

use crate::line::Answer;
use crate::report::{Paint as _, Reporter, eprintln, indented, json_line, println, show_verbatim};
use apps::commands::{AppOutcome, Outcome};
use apps::health::Condition;
use apps::marathon::api::AppState;
use apps::view::View;
use apps::{Blocked, Event, Output};
use config::resolve::Cluster;
use facts::redact::Redactor;
use model::diagnostic::{commas, quantity};
use policy::Verdict;

/// Shows the events of a command.
pub(super) struct Printer {
    json: bool,
    /// The source of the last task output. More lines from it need no new heading.
    source: String,
    /// A task may print its own secrets.
    redactor: Redactor,
}

impl Printer {
    pub(super) fn new(json: bool, redactor: Redactor) -> Self {
        Self { json, source: String::new(), redactor }
    }

    pub(super) fn show(&mut self, event: Event<'_>) {
        match event {
            Event::Progress(text) => eprintln!("{text}"),
            Event::Note(text) => eprintln!("note: {text}"),
            Event::Warning(text) => eprintln!("warning: {text}"),
            // In JSON, the changes are part of the app's result.
            Event::Changes { .. } if self.json => {}
            Event::Changes { app, heading, lines } => {
                let lines: String = lines.iter().map(|line| format!("\n    {}", indented(line, 6))).collect();
                println!("{app}: {heading}{lines}");
            }
            Event::Output(output) => {
                let lines = Vec::from_iter(output.lines.iter().map(|line| self.redactor.redact_known(line)));
                self.output(Output { lines: &lines, ..output });
            }
            Event::Blocked(connection) if self.json => json_line(Answer::Blocked(connection)),
            Event::Blocked(connection) => blocked(connection),
            // Only drains and `verify` send these.
            Event::Waits { .. } | Event::Findings(_) => {}
        }
    }

    fn output(&mut self, Output { task, host, has_exited, stream, lines, has_gap }: Output<'_>) {
        if self.json {
            return json_line(Answer::TaskOutput {
                task,
                host,
                exited: has_exited,
                stream,
                lines,
                gap: has_gap,
            });
        }
        let exited = if has_exited { ", exited" } else { "" };
        let source = format!("{} of {task} on {host}{exited}", stream.name());
        if self.source != source || has_gap {
            let gap = if has_gap { ", some output skipped" } else { "" };
            println!("{}", format!("==> {source}{gap} <==").bold());
            self.source = source;
        }
        show_verbatim(&format!("{}\n", lines.join("\n")));
    }
}

fn blocked(Blocked { from, to, address, port, verdict, reasons, help }: &Blocked) {
    let to = to.as_ref().map_or_else(|| address.to_string(), |name| format!("{name} ({address})"));
    let verdict = match verdict {
        Some(Verdict::Denied) => "denied by the policy".red(),
        Some(Verdict::Allowed) => "no response, although the policy allows it".yellow(),
        Some(Verdict::Depends) | None => "no response".yellow(),
    };
    let reasons: String = reasons.iter().map(|reason| format!("  {reason}\n")).collect();
    println!("{from} → {to} tcp/{port}: {verdict}\n{reasons}  {help}");
}

/// Prints the result for an app, and writes it to the run's journal.
pub(super) fn outcome(json: bool, reporter: &Reporter, outcome: &Outcome) {
    let Outcome { kind, id, state, .. } = outcome;
    let (text, help) = (outcome.text.to_string(), outcome.text.all_help());
    let line = || answer(id, state.as_ref(), Some(&text), Reported::Outcome(outcome, help.as_deref()));
    reporter.record(line());
    if json {
        return json_line(line());
    }
    println!("{id}: {kind}: {}", indented(&text, 4));
    for task in state.iter().flat_map(|state| &state.tasks) {
        let addresses: Vec<String> = task.addresses.iter().map(ToString::to_string).collect();
        let addresses = if addresses.is_empty() { &task.reachable_at } else { &addresses };
        println!("  {} on {} {}", task.id, task.host, addresses.join(" "));
    }
}

/// Formats how many apps had each result, for the summary line at the end of the output.
pub(super) fn count(outcomes: &[Outcome]) -> String {
    if outcomes.is_empty() {
        return "done".to_owned();
    }
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for Outcome { kind, .. } in outcomes {
        let word = if *kind == AppOutcome::Differs { "to change".to_owned() } else { kind.to_string() };
        *counts.entry(word).or_default() += 1;
    }
    commas(counts.into_iter().map(|(word, count)| format!("{} {word}", quantity(count, "app"))))
}

/// What a command reports about an app: the result of an operation, or for `apps list`, the app's current condition.
enum Reported<'a> {
    /// With its help.
    Outcome(&'a Outcome, Option<&'a str>),
    /// With its restarts.
    Condition(Condition, Option<usize>),
}

fn answer<'a>(
    id: &'a str,
    state: Option<&'a AppState>,
    text: Option<&'a str>,
    told: Reported<'a>,
) -> Answer<'a> {
    let (outcome, error, help, condition, changes, restarts) = match told {
        Reported::Outcome(it, help) => {
            (Some(it.kind), text.filter(|_| !it.is_ok()), help, None, &*it.changes, None)
        }
        Reported::Condition(condition, restarts) => (None, None, None, Some(condition), &[][..], restarts),
    };
    Answer::App {
        id,
        outcome,
        error,
        help,
        condition,
        text,
        changes,
        restarts,
        tasks: state.map(|state| &*state.tasks),
        instances: state.map(|state| state.instances),
        running: state.map(|state| state.running),
        staged: state.map(|state| state.staged),
        deploying: state.map(|state| state.deploying),
        failure: state.and_then(|state| state.failure.as_deref()),
    }
}

/// Prints a JSON line for each app.
pub(super) fn list_as_json(view: &View, cluster: &Cluster) {
    for app in &view.apps {
        let (condition, cause) = view.condition(app);
        json_line(answer(
            &app.id,
            Some(&AppState::from(app).located(cluster)),
            cause.as_deref(),
            Reported::Condition(condition, view.master.as_ref().map(|_| view.restarts(&app.id).count())),
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_line_counts_apps() {
        let outcome = |word| Outcome::new(word, "/web", "");
        let outcomes = [AppOutcome::Running, AppOutcome::Failed, AppOutcome::Running].map(outcome);
        assert_eq!(count(&outcomes), "1 app failed, 2 apps running");
    }
}
