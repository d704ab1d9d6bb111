//! Checks for files that the tool did not write, and that override a packaged unit.

use super::{Input, Problem, Subject, at, competing};
use crate::takeover::kills_children;
use config::desired::{DesiredPackage, ManagedUnit};
use facts::finding::Level;

/// The packaged units whose roles have no package of their own, each with the package that contains it.
const IN_SHARED_PACKAGES: [(&str, &str); 2] =
    [("mesos-master.service", "mesos"), ("mesos-slave.service", "mesos")];

pub(super) fn foreign(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        problems.extend(competing::problems(subject, false));
        let covered = competing::covered(subject);
        for path in
            subject.facts.environment.foreign_unit_files.iter().filter(|path| !covered.contains(*path))
        {
            problems.extend(subject.desired.units.iter().find_map(|unit| problem(subject, unit, path)));
        }
    }
    problems
}

fn problem(subject: &Subject<'_>, unit: &ManagedUnit, path: &str) -> Option<Problem> {
    let name = &unit.name;
    let (_, file) = path.split_once("/systemd/system/")?;
    let suffix = file.strip_prefix(name.as_str())?;
    let package = package_of(subject, unit)?;
    let is_new = !subject.facts.is_ours(name);
    // A file that the tool writes to /etc takes precedence over its namesakes in the other directories.
    if at(&subject.desired.files, &format!("/etc/systemd/system/{file}")).is_some() {
        return None;
    }
    if suffix.is_empty() && !(package.provided && sets_command(subject, unit)) {
        return Some(subject.problem(
            if is_new && !package.provided { Level::Excluded } else { Level::Warned },
            format!("{path} overrides the packaged {name}, so the service may ignore the inventory"),
            match subject.facts.is_running(name) && is_new {
                true => "Do not change how the running service starts. See docs/existing-clusters.md#layouts.",
                false => {
                    "Move the file away, and run `systemctl daemon-reload`. To keep the service's data, set the role's \
                     data directory to it."
                }
            },
        ));
    }
    let content = at(&subject.facts.files, path).and_then(|file| file.content.as_deref());
    if is_new && unit.tasks.is_some() && subject.facts.is_running(name) && content.is_some_and(kills_children)
    {
        return Some(subject.exclude(
            format!("{path} has a `KillMode` with which the restart of {name} would kill its tasks"),
            "Delete that line, and run `systemctl daemon-reload`. Leave the agent running.",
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

/// Whether one of the tool's drop-ins has the unit's command line, which then applies to any unit file.
fn sets_command(subject: &Subject<'_>, unit: &ManagedUnit) -> bool {
    let directory = format!("/etc/systemd/system/{}.d/", unit.name);
    let mut drop_ins = subject.desired.files.iter().filter(|(path, _)| path.as_str().starts_with(&directory));
    drop_ins.any(|(_, file)| file.content.contains("\nExecStart="))
}

/// The package of a unit's program. A role without one may manage a unit that the site has installed.
fn package_of<'a>(subject: &Subject<'a>, unit: &ManagedUnit) -> Option<&'a DesiredPackage> {
    subject.desired.packages.iter().find(|package| {
        package.roles.contains(&unit.role)
            || IN_SHARED_PACKAGES.contains(&(unit.name.as_str(), package.name.as_str()))
    })
}
