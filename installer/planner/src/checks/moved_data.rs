//! Checks that a rollback leaves each ensemble member with the data directories that it uses.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Input, Problem, Subject};
use config::roles::Role;
use facts::finding::Level;
use model::HostPath;
use model::diagnostic::few;

const HELP: &str = "Run `apply` with the inventory from that run, updated to the current data directories. If you \
     have stopped the service and moved its data back, pass `--skip-check membership`.";

/// Compares the recorded files with those on the host. Neither the inventory nor the latest record shows what the host
/// uses: the first may have been reverted, and a failed run leaves no record.
pub(super) fn moved(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in input.hosts.iter().filter(|subject| subject.plan.is_ok()) {
        let ensembles = input.cluster.roles_of(subject.host).filter(|role| role.ensemble.is_some());
        problems.extend(ensembles.filter_map(|role| of_member(subject, role)));
    }
    problems
}

fn of_member(subject: &Subject<'_>, role: &Role) -> Option<Problem> {
    // A record is accepted only if its directories are those of the inventory.
    let recorded: Vec<HostPath> = role.data.iter().filter_map(|it| subject.host.directory(it)).collect();
    let ever_used = subject.facts.receipt.as_ref()?.data.keys();
    let known: BTreeSet<&str> = ever_used.chain(&recorded).map(HostPath::as_str).collect();
    // A unit's drop-ins also list the directories of other roles, such as those for logs.
    let mut files =
        subject.desired.files.iter().filter(|(path, _)| !path.as_str().starts_with("/etc/systemd/"));
    files.find_map(|(path, file)| {
        let current = String::from_utf8_lossy(subject.facts.files.get(path)?.content.as_deref()?);
        let (now, then) = (configured(&current, &known), configured(&file.content, &known));
        let is_of_role = recorded.iter().any(|directory| then.contains(directory.as_str()));
        (is_of_role && !now.is_empty() && now != then).then(|| {
            let (role, now, then) = (&role.name, few(&now), few(&then));
            let seen = format!("{role} keeps its data in {now}, but the rollback would start it with {then}");
            subject.problem(Level::Failed, seen, HELP)
        })
    })
}

/// The `known` directories that contain the paths in lines of the form `KEY=PATH` or `PATH`.
fn configured<'k>(text: &str, known: &BTreeSet<&'k str>) -> BTreeSet<&'k str> {
    let values = text.lines().map(|line| line.split_once('=').map_or(line, |(_, value)| value));
    let innermost = |value: &str| {
        let path = Path::new(value.trim_matches([' ', '"']));
        known.iter().copied().rfind(|directory| path.starts_with(directory))
    };
    values.filter_map(innermost).collect()
}
