//! Formats the check results of `verify` as text, either as a summary or in full.

use std::iter::once;

use super::findings::grouped;
use super::screen::{Paint as _, indented};
use super::table::show_grid;
use crate::alike::{AddressOf, names};
use facts::finding::{Edge, Finding, Level};
use model::diagnostic::{commas, quantity};

/// The name of the check that tests the network policy. This check's table of tested connections is shown even if the
/// check passes, because the table covers the netgroups and networks that the operator declared.
const OF_POLICY: &str = "policy-reach";

/// Without `-v`, `verify` omits a table of tested connections that has more than this many connections. With `-v`, it
/// prints a table for each batch of connection tests.
const MOST_CELLS: usize = 200;

/// Formats the brief output of `verify`: the overall verdict, one line for each check name, and then the details of
/// warnings and failures.
pub fn show_verdict(checks: &[Finding], address_of: AddressOf<'_>) -> String {
    let mut kinds: Vec<(&str, Vec<&Finding>)> = Vec::new();
    for check in checks {
        match kinds.iter_mut().find(|(name, _)| *name == check.name) {
            Some((_, of_kind)) => of_kind.push(check),
            None => kinds.push((&check.name, vec![check])),
        }
    }
    let mut text = format!("{}\n", verdict(checks).bold());
    text.extend(kinds.iter().map(|(name, of_kind)| line_of_kind(name, of_kind)));
    for (name, of_kind) in &kinds {
        let broken: Vec<&Finding> = of_kind.iter().copied().filter(|check| !check.ok).collect();
        if !broken.is_empty() {
            text.push('\n');
            let shared = grouped(broken.iter().copied(), address_of);
            text.extend(shared.into_iter().map(|(check, hosts)| details(check, hosts)));
            text.push_str(&where_to_read(name));
        }
        if (!broken.is_empty() || *name == OF_POLICY) && of_kind.len() <= MOST_CELLS {
            text.push_str(&matrix(of_kind.iter().copied()));
        }
    }
    text
}

fn verdict(checks: &[Finding]) -> String {
    let failed = checks.iter().filter(|check| check.fails()).count();
    let warned = checks.iter().filter(|check| check.level == Level::Warned).count();
    match (failed, warned) {
        (0, 0) => "The cluster passed.".green(),
        (0, _) => format!("The cluster passed, with {}.", quantity(warned, "warning")).yellow(),
        _ => format!("The cluster failed {}.", quantity(failed, "check")).red(),
    }
}

/// Returns the summary line for all results of the check `name`. The line normally shows how many results passed,
/// warned, failed or were skipped. If a single result message applies to the whole cluster, the line shows that message
/// instead.
fn line_of_kind(name: &str, checks: &[&Finding]) -> String {
    let count = |levels: &[Level]| checks.iter().filter(|check| levels.contains(&check.level)).count();
    let failed = count(&[Level::Excluded, Level::Failed]);
    let warned = count(&[Level::Warned]);
    let passed = count(&[Level::Passed]);
    let level = match (failed, warned, passed) {
        (1.., _, _) => Level::Failed,
        (_, 1.., _) => Level::Warned,
        (_, _, 1..) => Level::Passed,
        _ => Level::Skipped,
    };
    let telling = checks.iter().filter(|check| match level {
        Level::Passed => check.level == level && check.edge.is_none(),
        _ => level == Level::Skipped,
    });
    let mut telling = telling.map(|check| (check.host.is_none() || level == Level::Skipped, &check.seen));
    let text = match telling.next() {
        Some(first @ (true, seen)) if telling.all(|other| other == first) => indented(seen, 4),
        Some((_, seen)) if level == Level::Skipped => {
            format!("{}, such as {}", quantity(checks.len(), "check"), indented(seen, 4))
        }
        _ => {
            let counts = [
                (failed, "failed"),
                (warned, "warned"),
                (passed, "passed"),
                (count(&[Level::Skipped]), "skipped"),
            ];
            commas(
                counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")),
            )
        }
    };
    format!("{} {name}: {text}\n", mark(level))
}

/// Formats the full output of `verify`: the check results, one per line, with failures last.
pub fn show_checks(checks: &[Finding], address_of: AddressOf<'_>) -> String {
    let mut text = String::new();
    // Select the results that get a line of their own. Passed connection tests are shown in a table instead, and checks
    // that were skipped for the same reason share a line.
    let single = |check: &&Finding| !check.ok || (check.edge.is_none() && !is_same_skip(checks, check));
    let (held, broken): (Vec<&Finding>, Vec<&Finding>) =
        checks.iter().filter(single).partition(|check| check.ok);
    for (check, hosts) in [held, broken].into_iter().flat_map(|checks| grouped(checks, address_of)) {
        text.push_str(&details(check, hosts));
        if !check.ok {
            text.push_str(&where_to_read(&check.name));
        }
    }
    text.push_str(&skipped_together(checks));
    text.push_str(&matrix(checks));
    text
}

fn mark(level: Level) -> String {
    match level {
        Level::Passed => "✓".green(),
        Level::Warned => "!".yellow(),
        Level::Excluded | Level::Failed => "✗".red(),
        Level::Skipped => "- skipped".yellow(),
    }
}

/// Formats one check result with the hosts that it applies to. For a warning or failure, the help text is added.
fn details(check: &Finding, hosts: Vec<&str>) -> String {
    let hosts = if hosts.is_empty() { String::new() } else { format!(" {}", names(hosts)) };
    let remedy = check.remedy.as_ref().filter(|_| !check.ok);
    let remedy = remedy.map(|remedy| format!("    {}\n", indented(remedy, 4))).unwrap_or_default();
    format!("{} {}{hosts}: {}\n{remedy}", mark(check.level), check.name, indented(&check.seen, 4))
}

/// Many checks have no section, since their remedy says all.
fn where_to_read(check: &str) -> String {
    let address = format!("docs/troubleshooting.md#{check}");
    crate::manual::text_at(&address).map(|_| format!("    See {address}\n")).unwrap_or_default()
}

/// Whether `check` was skipped, and `checks` contains another skipped result with the same check name, host and reason.
fn is_same_skip(checks: &[Finding], check: &Finding) -> bool {
    let same = |other: &&Finding| {
        other.level == Level::Skipped
            && other.name == check.name
            && other.seen == check.seen
            && other.host == check.host
    };
    check.level == Level::Skipped && checks.iter().filter(same).count() > 1
}

/// Returns one line for each combination of check and skip reason, with a count. Only two kinds of skipped checks are
/// included: those that were skipped several times for the same reason, and connection tests between tasks.
fn skipped_together(checks: &[Finding]) -> String {
    let mut counts: Vec<(&str, &str, usize)> = Vec::new();
    let wanted = |check: &&Finding| {
        check.level == Level::Skipped && (check.edge.is_some() || is_same_skip(checks, check))
    };
    for check in checks.iter().filter(wanted) {
        match counts.iter_mut().find(|(name, seen, _)| *name == check.name && *seen == check.seen) {
            Some((_, _, count)) => *count += 1,
            None => counts.push((&check.name, &check.seen, 1)),
        }
    }
    let mark = mark(Level::Skipped);
    counts.iter().map(|(name, seen, count)| format!("{mark} {name} ({count}): {seen}\n")).collect()
}

/// Formats the tested connections between tasks as a table, with a row for each sending task and a column for each
/// receiving task.
fn matrix<'a>(checks: impl IntoIterator<Item = &'a Finding>) -> String {
    let edges: Vec<(&Finding, &Edge)> =
        checks.into_iter().filter_map(|check| Some((check, check.edge.as_ref()?))).collect();
    let mut names: Vec<&str> = Vec::new();
    for name in edges.iter().flat_map(|(_, edge)| [edge.from.as_str(), edge.to.as_str()]) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if !edges.iter().any(|(check, _)| check.level != Level::Skipped) {
        return String::new();
    }
    let cell = |from: &str, to: &str| {
        let Some((check, edge)) = edges.iter().find(|(_, edge)| edge.from == from && edge.to == to) else {
            return String::new();
        };
        let word = match edge.reaches {
            Some(true) => "yes",
            Some(false) => "no",
            None => "?",
        };
        match check.level {
            Level::Passed => word.green(),
            Level::Warned | Level::Excluded | Level::Failed => format!("{word} ✗").red(),
            Level::Skipped => "-".yellow(),
        }
    };
    let row = |from: &&str| once((*from).to_owned()).chain(names.iter().map(|to| cell(from, to))).collect();
    show_grid(once("reaches").chain(names.iter().copied()), names.iter().map(row)) + "\n"
}

#[cfg(test)]
mod tests {
    use super::where_to_read;

    #[test]
    fn only_a_section_that_exists_is_cited() {
        assert_eq!(where_to_read("task-path"), "    See docs/troubleshooting.md#task-path\n");
        assert_eq!(where_to_read("exposure"), "");
    }
}
