//! The output of the `apps` commands.

use std::collections::BTreeMap;

use crate::line::{Answer, AppOutcome};
use crate::report::{indented, json_line, print, println, show_apps};
use model::diagnostic::{commas, quantity};
use services::apps::api::AppState;
use services::apps::health::Condition;
use services::apps::view::View;

/// The result for one app.
pub(super) struct Outcome {
    /// The result in a word.
    pub(super) word: AppOutcome,
    /// The app's id.
    pub(super) id: String,
    /// The app's current state, if known.
    pub(super) state: Option<AppState>,
    /// The state of its tasks, or the error.
    pub(super) text: String,
    /// Whether the command succeeded for the app.
    pub(super) ok: bool,
}

impl Outcome {
    /// A failure, with its reason.
    pub(super) fn failed(id: String, text: String) -> Self {
        Self { word: AppOutcome::Failed, id, state: None, text, ok: false }
    }

    /// The result as a line of `--json` and of journals.
    pub(super) fn line(&self) -> Answer<'_> {
        answer(&self.id, self.state.as_ref(), Some(&self.text), Told::Outcome(self.word, self.ok))
    }
}

/// Shows results, as a JSON object or a line each.
pub(super) fn outcomes(json: bool, outcomes: &[Outcome]) {
    for outcome in outcomes {
        let Outcome { word, id, state, text, .. } = outcome;
        if json {
            json_line(outcome.line());
        } else {
            println!("{id}: {word}: {}", indented(text, 4));
            for task in state.iter().flat_map(|state| &state.tasks) {
                let addresses: Vec<String> = task.addresses.iter().map(ToString::to_string).collect();
                println!("  {} on {} {}", task.id, task.host, addresses.join(" "));
            }
        }
    }
}

/// The number of apps with each result, for the last line.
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

/// What a command tells of an app.
enum Told {
    /// Its result, and whether that is a success.
    Outcome(AppOutcome, bool),
    Condition(Condition),
}

fn answer<'a>(id: &'a str, state: Option<&'a AppState>, text: Option<&'a str>, told: Told) -> Answer<'a> {
    let (outcome, error, condition) = match told {
        Told::Outcome(word, ok) => (Some(word), text.filter(|_| !ok), None),
        Told::Condition(condition) => (None, None, Some(condition)),
    };
    Answer::App {
        id,
        outcome,
        error,
        condition,
        text,
        tasks: state.map(|state| &*state.tasks),
        instances: state.map(|state| state.instances),
        running: state.map(|state| state.running),
        staged: state.map(|state| state.staged),
        deploying: state.map(|state| state.deploying),
        failure: state.and_then(|state| state.failure.as_deref()),
    }
}

/// Shows all apps.
pub(super) fn list(json: bool, view: &View) {
    if !json {
        print!("{}", show_apps(view));
        return;
    }
    for app in &view.apps {
        let (condition, cause) = view.condition(app);
        json_line(answer(&app.id, Some(&app.into()), cause.as_deref(), Told::Condition(condition)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_line_counts_apps() {
        let outcome =
            |word| Outcome { word, id: "/web".to_owned(), state: None, text: String::new(), ok: true };
        let outcomes = [AppOutcome::Running, AppOutcome::Failed, AppOutcome::Running].map(outcome);
        assert_eq!(count(&outcomes), "1 app failed, 2 apps running");
    }
}
