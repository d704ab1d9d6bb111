//! Formats plans as text: either in full, with each host's steps, reasons and diffs, or in a brief form.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::screen::{Paint as _, indented};
use crate::alike::{AddressOf, Alike, groups, names};

use config::desired::DesiredHost;
use model::RoleName;
use model::diagnostic::{commas, quantity};
use planner::plan::{Action, HostPlan, PackageChange, Sign, Step};

/// The brief form of a plan lists every change of a host that has at most this many changes. Above that, routine
/// changes such as file writes are only counted.
const LISTED: usize = 12;

/// Whether a plan shows the contents of the files that it creates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewFiles {
    Named,
    Shown,
}

/// Formats the plans. Hosts without changes are omitted. Hosts whose plans differ only in their own names and addresses
/// are grouped, and the first host's plan is shown.
pub fn show_plan(plans: &[&HostPlan], new_files: NewFiles, address_of: AddressOf<'_>) -> String {
    let mut text = String::new();
    let plans = plans.iter().filter(|plan| !plan.steps.is_empty());
    let plans = plans.map(|plan| (plan.host.as_str(), *plan, plan.steps.iter().map(described).collect()));
    for Alike { first: plan, hosts, .. } in groups(plans, address_of) {
        let _ = writeln!(text, "{}", names(hosts).bold());
        for step in &plan.steps {
            let action = step.action.kind();
            text.push_str(&line(step));
            match action.diff() {
                Some(_) if step.creates_file() && new_files == NewFiles::Named => {}
                Some(diff) => text.push_str(&coloured(diff)),
                None if action.keeps_backup() => {
                    let _ = writeln!(text, "      a backup of the current file is kept");
                }
                None => {}
            }
        }
        text.push('\n');
    }
    text
}

/// Formats the plans in brief, leaving out diffs, uploads and waits. A run prints this form when it does not ask for
/// confirmation.
pub fn show_brief_plan(plans: &[&HostPlan], address_of: AddressOf<'_>) -> String {
    let plans =
        plans.iter().map(|plan| (plan.host.as_str(), brief(plan))).filter(|(_, lines)| !lines.is_empty());
    let alike = groups(plans.map(|(host, lines)| (host, lines.concat(), lines)), address_of);
    alike.into_iter().map(|group| format!("{}\n{}\n", names(group.hosts).bold(), group.first)).collect()
}

/// Formats the plans of new hosts in brief, with what each role installs. Hosts with the same roles share an entry.
pub fn show_installations(plans: &[(&HostPlan, &DesiredHost)], address_of: AddressOf<'_>) -> String {
    let texts = plans.iter().map(|(plan, desired)| {
        let lines = [brief(plan), by_role(desired)].concat();
        (plan.host.as_str(), lines.concat(), lines)
    });
    groups(texts, address_of)
        .into_iter()
        .map(|group| format!("{}\n{}\n", names(group.hosts).bold(), group.first))
        .collect()
}

fn by_role(desired: &DesiredHost) -> Vec<String> {
    let line = |role: &RoleName| {
        let packages = desired
            .packages
            .iter()
            .filter(|package| package.roles.first() == Some(role) && !package.optional);
        let files = desired.files.values().filter(|file| file.roles.first() == Some(role)).count();
        let units = desired.units.iter().filter(|unit| unit.role == *role);
        let parts = packages
            .map(|package| format!("package {}", package.name))
            .chain(units.map(|unit| unit.name.to_string()));
        let parts = commas(parts.chain((files > 0).then(|| quantity(files, "file"))));
        (!parts.is_empty()).then(|| format!("    role {role}: {parts}\n"))
    };
    desired.roles.iter().filter_map(line).collect()
}

fn brief(plan: &HostPlan) -> Vec<String> {
    let changes: Vec<&Step> =
        plan.steps.iter().filter(|step| step.action.kind().sign() != Sign::Neutral).collect();
    let mut counts: BTreeMap<Routine, usize> = BTreeMap::new();
    let mut lines = Vec::new();
    for step in &changes {
        match Routine::of(&step.action).filter(|_| changes.len() > LISTED) {
            Some((routine, count)) => *counts.entry(routine).or_default() += count,
            None => lines.push(line(step) + &removed_rules(&step.action)),
        }
    }
    if let Some(first) = counts.keys().next() {
        let sign = if *first == Routine::Remove { Sign::Remove } else { Sign::Add };
        let counted = commas(counts.iter().map(|(routine, count)| routine.text(*count)));
        lines.insert(0, format!("  {} {counted}\n", mark(sign)));
    }
    lines
}

/// A rule that was added by hand is recorded nowhere else, so a plan without diffs lists each one that it removes.
fn removed_rules(action: &Action) -> String {
    let Action::SetPolicy(policy) = action else { return String::new() };
    let rules = policy.removed_rules.try_get().unwrap_or_default().iter();
    rules.map(|rule| format!("  {} remove from {}\n", mark(Sign::Remove), indented(rule, 6))).collect()
}

/// The kinds of change that occur dozens of times in an installation or a reset, and that a brief plan may therefore
/// just count. Restarts, upgrades and changes that lose data are never routine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Routine {
    Install,
    Write,
    Remove,
    Start,
    Other,
}

impl Routine {
    /// Returns the kind of a routine action and the number of items that it changes, such as packages. Returns `None`
    /// if the action is not routine.
    fn of(action: &Action) -> Option<(Self, usize)> {
        let is_new = |change: &PackageChange| {
            matches!(change, PackageChange::Install { .. } | PackageChange::InstallProvided { .. })
        };
        Some(match action {
            _ if !action.deletes().is_empty() => return None,
            Action::Packages(packages) if packages.changes.iter().all(is_new) => {
                (Self::Install, packages.changes.len())
            }
            Action::WriteFile(_) | Action::WriteBlock(_) => (Self::Write, 1),
            Action::RemoveFile(file) if file.set_aside => return None,
            Action::RemoveFile(_) | Action::RemoveBlock(_) => (Self::Remove, 1),
            Action::Start(_) => (Self::Start, 1),
            Action::Hold(_) | Action::Enable(_) | Action::ReloadSystemd(_) | Action::RestoreFile(_) => {
                (Self::Other, 1)
            }
            Action::Set(_) | Action::SetSystem(_) | Action::UnsetSystem(_) | Action::TestFirewall(_) => {
                (Self::Other, 1)
            }
            _ => return None,
        })
    }

    fn text(self, count: usize) -> String {
        match self {
            Self::Install => format!("install {}", quantity(count, "package")),
            Self::Write => format!("write {}", quantity(count, "file")),
            Self::Remove => format!("remove {}", quantity(count, "file")),
            Self::Start => format!("start {}", quantity(count, "service")),
            Self::Other => quantity(count, "other change"),
        }
    }
}

/// Formats a step as one line of a plan: a symbol such as `+` or `-`, the action, and the reason for it. Each
/// deletion follows on a line of its own.
fn line(step: &Step) -> String {
    let said = format!("{} {}", step.action, format!("({})", step.reason).dimmed());
    let mut text = format!("  {} {}\n", mark(step.action.kind().sign()), indented(&said, 6));
    for deletion in step.action.deletes() {
        let _ = writeln!(text, "  {} {}", mark(Sign::Remove), indented(&deletion.to_string(), 6));
    }
    text
}

fn mark(sign: Sign) -> String {
    match sign {
        Sign::Add => "+".green(),
        Sign::Remove => "-".red(),
        Sign::Restart => "↻".yellow(),
        Sign::Neutral => "·".dimmed(),
    }
}

/// Returns all displayed text of a step, for comparing plans.
fn described(step: &Step) -> String {
    let diff = step.action.kind().diff().unwrap_or_default();
    format!("{} {} {diff}{}", step.action, step.reason, commas(step.action.deletes()))
}

fn coloured(diff: &str) -> String {
    let mut text = String::new();
    for line in diff.lines() {
        let line = match line.as_bytes().first() {
            Some(b'+') => line.green(),
            Some(b'-') => line.red(),
            Some(b'@') => line.cyan(),
            _ => line.to_owned(),
        };
        let _ = writeln!(text, "      {line}");
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::plain;
    use super::*;

    #[test]
    fn every_form_of_a_plan_lists_a_deletion() {
        let deletes = json!([{ "kind": "node", "name": "b", "holds": ["2 endpoints", "1 address block"] }]);
        let mut steps = vec![json!({ "action": "start", "unit": "a.service", "reason": "why" }); LISTED];
        steps.push(json!({
            "action": "set", "unit": "a.service", "setting": "s", "to": "none", "deletes": deletes, "reason": "why"
        }));
        let plan: HostPlan = serde_json::from_value(json!({ "host": "a", "steps": steps })).unwrap();
        for text in [show_plan(&[&plan], NewFiles::Named, &|_| None), show_brief_plan(&[&plan], &|_| None)] {
            let expected = "\n  - delete Calico's records of b: 2 endpoints, 1 address block\n";
            assert!(plain(&text).contains(expected), "{text}");
        }
        assert_eq!(json!(plan)["steps"][LISTED]["deletes"], deletes);
    }

    #[test]
    fn a_brief_plan_lists_each_removed_rule() {
        let step = json!({
            "action": "set-policy", "written": [], "removed": [], "diff": "", "effects": [], "reason": "why"
        });
        let mut plan: HostPlan = serde_json::from_value(json!({ "host": "a", "steps": [step] })).unwrap();
        let Action::SetPolicy(policy) = &mut plan.steps[0].action else { panic!("{plan:?}") };
        policy.removed_rules = planner::plan::Payload::new(vec!["netgroup db: inbound allow".to_owned()]);
        let text = plain(&show_brief_plan(&[&plan], &|_| None));
        assert!(text.contains("\n  - remove from netgroup db: inbound allow\n"), "{text}");
    }

    #[test]
    fn a_brief_plan_counts_only_routine_changes_and_only_if_there_are_many() {
        let plan = |(host, starts): (&str, usize)| -> HostPlan {
            let actions = [vec!["start"; starts], vec!["restart", "enable", "await-healthy"]].concat();
            let steps = actions
                .iter()
                .map(|action| json!({ "action": action, "unit": "a.service", "reason": "why" }));
            serde_json::from_value(json!({ "host": host, "steps": steps.collect::<Vec<_>>() })).unwrap()
        };
        let plans = [("a", LISTED), ("b", LISTED), ("c", 1)].map(plan);
        insta::assert_snapshot!(plain(&show_brief_plan(&plans.each_ref(), &|_| None)), @"
        a, b
          + start 12 services, 1 other change
          ↻ restart a.service (why)

        c
          + start a.service (why)
          ↻ restart a.service (why)
          + enable a.service (why)
        ");
    }
}
