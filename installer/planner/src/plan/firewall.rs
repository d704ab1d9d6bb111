//! Plans the installation of nftables, without which no check can tell whether a host can load the firewall.

use super::{Action, PackageChange, Packages, Payload, Step, TestFirewall};
use config::desired::firewall::PACKAGE;
use config::desired::{DesiredHost, DesiredPackage, HostFact};
use facts::Facts;

/// The fact that says why the host cannot load the table.
const OBSTACLE: &str = "firewall_obstacle";

/// If this is the firewall's package, returns the fact that tests it. Such a package has a transaction of its own.
pub(super) fn test_of<'a>(desired: &'a DesiredHost, package: &DesiredPackage) -> Option<&'a HostFact> {
    let obstacle = || desired.facts.iter().find(|fact| fact.name.as_str() == OBSTACLE);
    (package.provided && package.name.as_str() == PACKAGE).then(obstacle)?
}

/// The steps that install nftables and test the table. They come first, so that a host whose kernel cannot load the
/// table fails before anything else has changed.
pub(super) fn steps(desired: &DesiredHost, facts: &Facts) -> Vec<Step> {
    let mut missing = desired.packages.iter().filter(|package| !facts.packages.contains_key(&package.name));
    let Some((package, test)) = missing.find_map(|package| Some((package, test_of(desired, package)?)))
    else {
        return Vec::new();
    };
    let install = Packages {
        changes: vec![PackageChange::InstallProvided { name: package.name.clone() }],
        signed: false,
        held_by: None,
        restarts: Payload::default(),
        same_contents: Vec::new(),
    };
    let test = TestFirewall { obstacle: Payload::new(test.script.clone()) };
    vec![
        Step::new(Action::Packages(install), format!("{PACKAGE} is not installed")),
        Step::new(Action::TestFirewall(test), "the kernel may not support it"),
    ]
}
