//! Lists what `reset` cannot restore on a host that was in use before the tool's first run.

use super::site_units::can_return;
use super::{HostPlan, PackageChange};
use config::desired::DesiredHost;
use config::receipt::Receipt;
use facts::Facts;
use model::PackageName;
use model::diagnostic::commas;

/// What a later `reset` cannot undo of a host's first plan.
pub fn irreversible(desired: &DesiredHost, facts: &Facts, plan: &HostPlan) -> Vec<String> {
    let replaced = plan.package_changes().filter(|change| change.is_of_installed()).map(PackageChange::name);
    describe(desired, &super::receipt(desired, facts, None, ""), replaced)
}

/// What a `reset` of this host leaves different from the time before the first run.
pub fn not_restored(desired: &DesiredHost, receipt: &Receipt) -> Vec<String> {
    let built = desired.packages.iter().filter(|package| !package.provided).map(|package| &package.name);
    describe(desired, receipt, built.filter(|name| receipt.found.get(*name) == Some(&true)))
}

fn describe<'a>(
    desired: &DesiredHost,
    receipt: &Receipt,
    replaced: impl Iterator<Item = &'a PackageName>,
) -> Vec<String> {
    let mut lines = Vec::new();
    let replaced = commas(replaced);
    if !replaced.is_empty() {
        lines.push(format!("these packages stay in the release's build: {replaced}"));
    }
    for unit in desired.units.iter().filter(|unit| receipt.found_units.contains(&unit.name)) {
        let name = &unit.name;
        if !can_return(unit, receipt) {
            let mut line = format!("{name} is left stopped and disabled");
            if unit.packages.first().is_some_and(|package| receipt.found.get(package) != Some(&true)) {
                line.push_str(", without its earlier package");
            }
            if unit.quorum {
                line.push_str(", and changes to its data remain, such as members and access rules");
            }
            lines.push(line);
        } else if receipt.renewed_units.contains(name) {
            lines.push(format!("{name} does not get its earlier ID back, and its tasks restart"));
        }
    }
    lines
}
