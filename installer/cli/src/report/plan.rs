//! Plans as text: each host with its steps, reasons and diffs.

use std::fmt::Write as _;

use super::screen::{Paint as _, indented};
use crate::alike::{AddressOf, Alike, groups, names};

use planner::plan::{HostPlan, Sign, Step};

/// The plans as text. Hosts without changes are left out, and hosts whose plans differ in their own names and addresses only
/// are grouped: the plan of the first one is shown.
pub fn show_plan(plans: &[&HostPlan], address_of: AddressOf<'_>) -> String {
    let mut text = String::new();
    let plans = plans.iter().filter(|plan| !plan.steps.is_empty());
    let plans = plans.map(|plan| (plan.host.as_str(), *plan, plan.steps.iter().map(described).collect()));
    for Alike { first: plan, hosts, .. } in groups(plans, address_of) {
        let _ = writeln!(text, "{}", names(hosts).bold());
        for step in &plan.steps {
            let action = step.action.kind();
            let sign = match action.sign() {
                Sign::Add => "+".green(),
                Sign::Remove => "-".red(),
                Sign::Restart => "↻".yellow(),
                Sign::Neutral => "·".dimmed(),
            };
            let said = format!("{} {}", step.action, format!("({})", step.reason).dimmed());
            let _ = writeln!(text, "  {sign} {}", indented(&said, 6));
            match action.diff() {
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

/// A step as it is shown.
fn described(step: &Step) -> String {
    format!("{} {} {}", step.action, step.reason, step.action.kind().diff().unwrap_or_default())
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
