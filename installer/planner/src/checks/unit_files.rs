//! Checks for files in `/etc/systemd/system` that the tool did not write, and that override a packaged unit.

use super::{Input, Problem, Subject};
use config::desired::ManagedUnit;
use facts::finding::Level;

pub(super) fn foreign(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for path in &subject.facts.environment.foreign_unit_files {
            problems.extend(subject.desired.units.iter().find_map(|unit| problem(subject, unit, path)));
        }
    }
    problems
}

fn problem(subject: &Subject<'_>, unit: &ManagedUnit, path: &str) -> Option<Problem> {
    let name = &unit.name;
    let suffix = path.strip_prefix("/etc/systemd/system/")?.strip_prefix(name.as_str())?;
    // A role without packages may manage a unit that the site has installed there.
    let package = subject.desired.packages.iter().find(|package| package.roles.contains(&unit.role))?;
    let is_new = !subject.facts.is_ours(name);
    if suffix.is_empty() {
        return Some(subject.problem(
            if is_new && !package.provided { Level::Excluded } else { Level::Warned },
            format!("{path} overrides the packaged {name}, so the service may ignore the inventory"),
            format!(
                "Run `systemctl disable --now {name}`, move the file away, and run `systemctl daemon-reload`. \
                 To keep the old service's data, set the role's data directory to it."
            ),
        ));
    }
    // Drop-ins are the usual way to tune a service, so they are reported only when the tool takes it over.
    (is_new && suffix.starts_with(".d/") && suffix.ends_with(".conf")).then(|| {
        subject.warn(
            format!("{name} will start with the existing drop-in {path}"),
            "Remove the file if it is left over from an earlier installation.",
        )
    })
}
