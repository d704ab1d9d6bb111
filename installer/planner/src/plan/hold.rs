//! Plans the package hold, which keeps `dnf upgrade` and `yum update` from replacing the packages that the tool
//! installs from its repository. The list of held packages is derived from the desired packages on every run, so it is
//! not stored in the host's receipt or in run records.

use std::collections::BTreeSet;

use super::{Action, Hold, Step};
use config::desired::DesiredHost;
use facts::Facts;
use model::PackageName;
use repository::PackageSet;

/// The step that stops system updates from replacing the packages that come from the tool's repository. Packages from
/// the host's own repositories are not affected, so they get updates along with the rest of the host.
pub(super) fn step(desired: &DesiredHost, facts: &Facts, set: Option<&PackageSet>) -> Option<Step> {
    if !desired.holds_packages {
        return removal(facts, "`[packages] hold` is false");
    }
    let own = desired.packages.iter().filter(|package| !package.provided).map(|package| &package.name);
    let packages: BTreeSet<PackageName> =
        own.filter(|name| set.is_some_and(|set| set.find(name).is_some())).cloned().collect();
    if packages.is_empty() {
        return removal(facts, "the host needs no package from the release");
    }
    (facts.held.as_ref() != Some(&packages))
        .then(|| Step::new(Action::Hold(Hold { packages }), "system updates must not replace these packages"))
}

/// The step that allows system updates of the tool's packages again, if the host currently excludes any.
pub(super) fn removal(facts: &Facts, reason: &str) -> Option<Step> {
    facts.held.is_some().then(|| Step::new(Action::Hold(Hold { packages: BTreeSet::new() }), reason))
}
