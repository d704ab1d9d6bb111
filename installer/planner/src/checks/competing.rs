//! Reports the site's files that compete with the tool's for a running program.

use std::collections::BTreeSet;

use super::{Problem, Subject};
use crate::plan::to_set_aside;
use crate::takeover::{Competitor, competitors};
use model::diagnostic::commas;

const HELP: &str = "Add the lines that keep these values to the inventory: `plan` lists them, and `init --import` \
     writes them. You can change them after the first run. Skipping this check leaves the file in effect.";

/// The problems of either the flag files or the other files.
pub(super) fn problems(subject: &Subject<'_>, of_flags: bool) -> Vec<Problem> {
    let files = competitors(subject.desired, subject.facts);
    files.iter().filter(|file| file.is_flag == of_flags).filter_map(|file| problem(subject, file)).collect()
}

/// The paths that need no other report.
pub(super) fn covered(subject: &Subject<'_>) -> BTreeSet<String> {
    let Subject { desired, facts, .. } = subject;
    let compared = competitors(desired, facts).into_iter().map(|file| file.path.to_string());
    compared.chain(to_set_aside(desired, facts).keys().map(ToString::to_string)).collect()
}

fn problem(subject: &Subject<'_>, file: &Competitor<'_>) -> Option<Problem> {
    let Competitor { path, lost, dropped, .. } = file;
    if !lost.is_empty() {
        return Some(
            subject.exclude(format!("the inventory does not reproduce {path}: {}", commas(lost)), HELP),
        );
    }
    let fate = if file.is_overridden { "overridden" } else { "set aside" };
    (!dropped.is_empty()).then(|| {
        subject.warn(
            format!("{path} is {fate}, so these directives no longer apply: {}", commas(dropped)),
            "Copy those that you need to a drop-in without `ExecStart`, which stays in effect.",
        )
    })
}
