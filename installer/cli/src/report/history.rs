//! Formats the cluster's history.

use super::screen::Paint as _;
use super::table::show_table;
use crate::alike::names;
use apps::records::history::Entry;
use model::diagnostic::{few, shortened};

/// The maximum number of characters for a run's hosts or applications.
const LONGEST_LIST: usize = 36;

pub(crate) fn show_history(entries: &[Entry]) -> String {
    let row = |entry: &Entry| {
        let subjects = if entry.apps.is_empty() {
            names(entry.hosts.iter().map(String::as_str))
        } else {
            few(&entry.apps)
        };
        let result = match entry.exit {
            Some(0) => "done".green(),
            Some(130) => "interrupted".red(),
            Some(status) => format!("failed ({status})").red(),
            None => "unfinished".yellow(),
        };
        let (began, commit) =
            (format!("{:.0}", entry.began), entry.commit.as_deref().unwrap_or("-").to_owned());
        [began, entry.by.clone(), entry.command.clone(), shortened(subjects, LONGEST_LIST), commit, result]
    };
    match entries {
        [] => "No run has been recorded.\n".to_owned(),
        _ => format!(
            "{}\n",
            show_table(
                ["began", "by", "command", "on", "commit", "result"],
                entries.iter().map(row).collect()
            )
        ),
    }
}
