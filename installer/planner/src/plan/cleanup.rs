//! Decides whether stopping a unit also removes what its service leaves behind.

use super::{Action, Payload, Step, Stop};
use config::desired::{DesiredHost, ManagedUnit};
use config::roles::is_site_role;
use facts::Facts;
use model::UnitName;

/// The step that stops a unit and removes the processes, network interfaces and packet filter rules that it leaves
/// behind. Returns `None` if there is nothing that the tool may remove.
pub(super) fn stop_with_cleanup(
    unit: &UnitName,
    desired: &DesiredHost,
    facts: &Facts,
    reason: &str,
) -> Option<Step> {
    let receipt = facts.receipt.as_ref()?;
    facts.units.get(unit).filter(|now| now.load != "not-found")?;
    let known = || desired.units.iter().chain(&desired.left);
    let is_found = |unit: &ManagedUnit| receipt.found_units.contains(&unit.name);
    // If a service was already running tasks before the tool's first run on this host, skip the cleanup. That keeps
    // those tasks, and the network that they use. An agent that stays the site's uses that network only through Docker.
    let is_taken_over = |unit: &ManagedUnit| is_found(unit) && !is_site_role(&unit.role);
    // Only services leave behind what tasks use.
    let had_tasks = unit.as_str().ends_with(".service")
        && known().any(|unit| unit.tasks.is_some() && is_taken_over(unit));
    let script =
        known().find(|known| known.name == *unit && !is_found(known) && !had_tasks)?.cleanup.clone()?;
    let stop = Stop { cleanup: Payload::new(Some(script)), ..Stop::new(unit.clone()) };
    Some(Step::new(
        Action::Stop(stop),
        format!("{reason}; its leftover processes, network interfaces and rules are removed too"),
    ))
}
