//! Formats the overview of a takeover.

use std::fmt::Write as _;

use super::screen::{Paint as _, indented};
use super::table::show_table;
use crate::alike::names;
use model::HostName;
use model::diagnostic::{commas, shortened};
use planner::overview::{Overview, SettingChange};

/// The maximum number of characters of a value. `--json` has the whole value.
const LONGEST_VALUE: usize = 48;

pub fn show_takeover(overview: &Overview) -> String {
    let mut text = format!("{}\n", "Changes to running programs".bold());
    let header = ["setting", "running", "planned", "hosts", "to keep the running value"];
    let _ = match overview.settings.is_empty() {
        true => writeln!(text, "  none"),
        false => writeln!(text, "{}", show_table(header, overview.settings.iter().map(row).collect())),
    };
    let tasks = overview.restarted_tasks.iter().map(|(host, tasks)| format!("{host}: {}", commas(tasks)));
    text += &section("Tasks that will restart", tasks.collect());
    let outages = overview.outages.iter().map(|(outage, of)| format!("{}: {outage}", hosts(of)));
    text += &section("Other outages", outages.collect());
    let irreversible = overview.irreversible.iter().map(|(change, of)| format!("{}: {change}", hosts(of)));
    text + &section("Changes that `reset` cannot undo", irreversible.collect()) + "\n"
}

fn hosts(hosts: &[HostName]) -> String {
    names(hosts.iter().map(HostName::as_str))
}

fn row(change: &SettingChange) -> [String; 5] {
    let [running, planned] = [&change.running, &change.planned]
        .map(|value| shortened(commas(value.as_deref().unwrap_or("(default)").lines()), LONGEST_VALUE));
    let setting = format!("{} {}", change.program, commas(change.setting.lines()));
    [setting, running, planned, hosts(&change.hosts), change.keep.join("\n")]
}

fn section(title: &str, lines: Vec<String>) -> String {
    let lines = Vec::from_iter(lines.iter().map(|line| indented(line, 6)));
    format!(
        "\n{}\n  {}\n",
        title.bold(),
        if lines.is_empty() { "none".to_owned() } else { lines.join("\n  ") }
    )
}
