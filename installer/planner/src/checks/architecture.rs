//! Refuses to install a package beside its namesake for another architecture, which dnf does not replace.

use super::{Input, Problem};
use crate::plan::PackageChange;
use facts::finding::Level;
use model::Nevra;

pub(super) fn other_architectures(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let facts = subject.facts;
        for to in subject.changes().filter_map(PackageChange::to) {
            let stays = |other: &&Nevra| {
                other.name == to.name
                    && other.arch != to.arch
                    && [other, to].iter().all(|package| package.arch.as_str() != "noarch")
            };
            let latest = facts.packages.get(&to.name).map(|package| &package.nevra);
            problems.extend(latest.into_iter().chain(&facts.other_architectures).find(stays).map(|other| {
                let package = format!("{}.{}", other.name, other.arch);
                let help = format!(
                    "On the host, list its files with `rpm -ql {package}`, and run `rpm -e --justdb --nodeps --noscripts \
                     {package}`. Running programs keep the files, and those that the run does not overwrite stay."
                );
                subject.problem(Level::Failed, format!("{other} would stay installed beside {to}"), help)
            }));
        }
    }
    problems
}
