//! Detects downgrades of packages that were not installed by this tool.

use super::{Input, Problem};
use crate::plan::PackageChange;

pub(super) fn downgrade(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let ours = subject.facts.receipt.as_ref().map(|receipt| &receipt.packages);
        for change in subject.changes() {
            let PackageChange::Downgrade { from, to, .. } = change else { continue };
            // A package installed by an earlier run may be downgraded: the inventory has selected an earlier release.
            if ours.and_then(|packages| packages.get(&from.name)) == Some(from) {
                continue;
            }
            // Release numbers of different vendors are unrelated, and the same version reads the same data.
            if from.version == to.version {
                continue;
            }
            let seen = format!(
                "{} {} was not installed by this tool and would be downgraded to {}",
                from.name,
                from.evr(),
                to.evr()
            );
            let remedy = format!(
                "Keep the package with `[packages] provided = [\"{}\"]`, or add a release with its \
                 version. To downgrade it anyway, pass `--skip-check downgrade`.",
                from.name
            );
            problems.push(subject.exclude(seen, remedy));
        }
    }
    problems
}
