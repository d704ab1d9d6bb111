//! The output of the `apps` commands.

use std::collections::BTreeMap;

use crate::line::{Answer, AppOutcome};
use crate::report::{indented, json_line, println};
use apps::api::AppState;
use apps::health::Condition;
use apps::view::View;
use config::resolve::Cluster;
use model::diagnostic::{Explanation, commas, quantity};

/// The result of an `apps` command for one app.
pub(super) struct Outcome {
    /// The kind of result, which is printed as one word such as `running` or `failed`.
    pub(super) word: AppOutcome,
    /// The app ID.
    pub(super) id: String,
    /// The app's current state, if known.
    pub(super) state: Option<AppState>,
    /// A description of the state of the app's tasks, or the error message.
    pub(super) text: String,
    /// Whether the command succeeded for the app.
    pub(super) ok: bool,
    /// The changes to the app that the command made, or would make in a dry run. Each entry is one line of output.
    pub(super) changes: Vec<String>,
}

impl Outcome {
    /// Creates the result for the app `id`, with no task state and no list of changes.
    pub(super) fn new(word: AppOutcome, id: &str, text: impl Into<String>) -> Self {
        let ok = !matches!(word, AppOutcome::Failed | AppOutcome::Waiting);
        Self { word, id: id.to_owned(), state: None, text: text.into(), ok, changes: Vec::new() }
    }

    /// Creates a failed result for the app `id`, with `why` as the error message.
    pub(super) fn failed(id: &str, why: impl Into<Explanation>) -> Self {
        Self::new(AppOutcome::Failed, id, why.into().to_string())
    }

    /// Creates the failed result for an app ID that does not exist in Marathon.
    pub(super) fn unknown(id: &str) -> Self {
        Self::failed(id, Explanation::new("the app does not exist in Marathon", "`apps list` shows all apps"))
    }

    /// Converts the result to the JSON line that is printed with `--json` and written to the run's journal file.
    pub(super) fn line(&self) -> Answer<'_> {
        answer(&self.id, self.state.as_ref(), Some(&self.text), Reported::Outcome(self))
    }
}

/// Prints the result for each app: as a JSON object if `json` is set, and otherwise as text followed by the app's
/// tasks.
pub(super) fn outcomes(json: bool, outcomes: &[Outcome]) {
    for outcome in outcomes {
        let Outcome { word, id, state, text, .. } = outcome;
        if json {
            json_line(outcome.line());
        } else {
            println!("{id}: {word}: {}", indented(text, 4));
            for task in state.iter().flat_map(|state| &state.tasks) {
                let addresses: Vec<String> = task.addresses.iter().map(ToString::to_string).collect();
                let addresses = if addresses.is_empty() { &task.reachable_at } else { &addresses };
                println!("  {} on {} {}", task.id, task.host, addresses.join(" "));
            }
        }
    }
}

/// Shows the changes that are about to be made to an app. With `--json`, they are part of the app's result instead.
pub(super) fn changes(json: bool, id: &str, heading: &str, lines: &[String]) {
    if !json {
        println!(
            "{id}: {heading}{}",
            lines.iter().map(|line| format!("\n    {}", indented(line, 6))).collect::<String>()
        );
    }
}

/// Formats how many apps had each result, for the summary line at the end of the output.
pub(super) fn count(outcomes: &[Outcome]) -> String {
    if outcomes.is_empty() {
        return "done".to_owned();
    }
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for Outcome { word, .. } in outcomes {
        let word = if *word == AppOutcome::Differs { "to change".to_owned() } else { word.to_string() };
        *counts.entry(word).or_default() += 1;
    }
    commas(counts.into_iter().map(|(word, count)| format!("{} {word}", quantity(count, "app"))))
}

/// What a command reports about an app: the result of an operation, or for `apps list`, the app's current condition.
enum Reported<'a> {
    Outcome(&'a Outcome),
    Condition(Condition),
}

fn answer<'a>(
    id: &'a str,
    state: Option<&'a AppState>,
    text: Option<&'a str>,
    told: Reported<'a>,
) -> Answer<'a> {
    let (outcome, error, condition, changes) = match told {
        Reported::Outcome(it) => (Some(it.word), text.filter(|_| !it.ok), None, &*it.changes),
        Reported::Condition(condition) => (None, None, Some(condition), &[][..]),
    };
    Answer::App {
        id,
        outcome,
        error,
        condition,
        text,
        changes,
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
            Reported::Condition(condition),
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
