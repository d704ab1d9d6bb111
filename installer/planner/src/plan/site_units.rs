//! Plans how `reset` returns the units that predate the tool to their earlier state.

use super::files::removal;
use super::identity::PINNED_RESOURCES;
use super::units::{is_unit_file, reads};
use super::{Action, AwaitHealthy, Disable, Enable, HostPlan, Payload, Restart, Start, Step, tasks};
use config::desired::{DesiredHost, HealthCheck, ManagedUnit, Probe};
use config::receipt::Receipt;
use facts::{Facts, UnitFacts};
use model::HostPath;

/// Whether the site's version of a unit can run after a reset. A quorum member cannot, because its original files may
/// list other members.
pub(super) fn can_return(unit: &ManagedUnit, receipt: &Receipt) -> bool {
    let has_package = unit.packages.first().is_none_or(|name| receipt.found.get(name) == Some(&true));
    !unit.quorum && (has_package || is_replaced(unit, receipt))
}

/// An agent that a reset returns to the site.
#[derive(Debug, Clone, Copy)]
pub struct ReturningAgent {
    /// Whether it keeps its ID, and so its checkpointed tasks outside Docker.
    pub keeps_id: bool,
}

impl ReturningAgent {
    /// Returns `None` unless `plan` resets a host whose agent ran before the tool's first run.
    pub fn of(plan: &HostPlan, desired: &DesiredHost, facts: &Facts) -> Option<Self> {
        let (agent, receipt) = (desired.unit_with_tasks()?, facts.receipt.as_ref()?);
        let is_reset = plan.steps.iter().any(|step| matches!(step.action, Action::Forget(_)));
        (is_reset && receipt.found_units.contains(&agent.name) && can_return(agent, receipt))
            .then(|| Self { keeps_id: !receipt.renewed_units.contains(&agent.name) })
    }
}

/// Whether a unit of the site stays up while its files are restored. If the unit file itself changes, the service must
/// first stop with the commands that belong to it.
pub(super) fn keeps_running(unit: &ManagedUnit, receipt: &Receipt) -> bool {
    receipt.found_units.contains(&unit.name) && can_return(unit, receipt) && !is_replaced(unit, receipt)
}

/// Whether the tool has replaced, overridden or set aside the unit file.
fn is_replaced(unit: &ManagedUnit, receipt: &Receipt) -> bool {
    changed_files(receipt).any(|path| is_unit_file(path) && path.file_name() == unit.name.as_str())
}

fn changed_files(receipt: &Receipt) -> impl Iterator<Item = &HostPath> {
    receipt.files.keys().filter(|path| receipt.wrote(path)).chain(receipt.set_aside.keys())
}

/// The steps that follow the restoration of the site's files.
pub(super) fn steps(desired: &DesiredHost, receipt: &Receipt, facts: &Facts) -> Vec<Step> {
    let mut steps = Vec::new();
    for unit in desired.units.iter().filter(|unit| facts.is_ours(&unit.name) && can_return(unit, receipt)) {
        // The plan has stopped and disabled the other units by now.
        let now = facts.units.get(&unit.name).filter(|_| keeps_running(unit, receipt));
        steps.extend(at_boot(unit, receipt, now.is_some_and(UnitFacts::is_enabled)));
        let is_up = now.is_some_and(UnitFacts::is_up);
        let is_current = is_up && !changed_files(receipt).any(|path| reads(unit, path));
        if receipt.found_units.contains(&unit.name) && !is_current {
            steps.extend(stale_state(unit, receipt));
            steps.push(start(unit, receipt, facts));
            steps.extend(await_agent(unit, receipt));
        }
    }
    steps
}

fn at_boot(unit: &ManagedUnit, receipt: &Receipt, is_enabled: bool) -> Option<Step> {
    let unit = unit.name.clone();
    let action = match (receipt.was_enabled(&unit), is_enabled) {
        (true, false) => Action::Enable(Enable { unit }),
        (false, true) => Action::Disable(Disable { unit }),
        _ => return None,
    };
    Some(Step::new(action, "as before the tool's first run"))
}

/// The steps that delete the state with which a service would reject its original files.
fn stale_state(unit: &ManagedUnit, receipt: &Receipt) -> Vec<Step> {
    let pinned = PINNED_RESOURCES.parse().ok().filter(|_| unit.role.as_str() == "mesos-agent");
    let identity = unit.identity.as_ref().filter(|_| receipt.renewed_units.contains(&unit.name));
    let paths = pinned.iter().chain(identity.map(|identity| &identity.kept_in));
    paths.map(|path| Step::new(removal(path, false), "it does not match the restored files")).collect()
}

fn start(unit: &ManagedUnit, receipt: &Receipt, facts: &Facts) -> Step {
    let name = unit.name.clone();
    let reason = "it was running before the tool's first run";
    // A restart also starts a service that is down, and repairs Docker's socket.
    let with_socket = unit.ends_tasks.is_some();
    let mut step = if keeps_running(unit, receipt) || with_socket {
        let restart = Restart { with_socket, ..Restart::new(name) };
        Step::new(Action::Restart(restart), format!("{reason}, and must load its restored files"))
    } else {
        Step::new(Action::Start(Start { unit: name, first: Payload::new(None) }), reason)
    };
    let own_tasks = unit.tasks.as_ref().filter(|_| receipt.renewed_units.contains(&unit.name));
    if let Some(list) = unit.ends_tasks.as_ref().or(own_tasks.map(|tasks| &tasks.listed_by)) {
        step.reason = format!("{}; this kills tasks: {}", step.reason, tasks::listed(facts, list));
    }
    step
}

/// Waits until an agent listens again, unless its port may have changed. The role's health checks do not apply: they
/// assume the tool's certificates, and running masters.
fn await_agent(unit: &ManagedUnit, receipt: &Receipt) -> Option<Step> {
    unit.tasks.as_ref().filter(|_| !receipt.renewed_units.contains(&unit.name))?;
    let check = unit.health.iter().find(|check| !check.is_script())?;
    let health = vec![HealthCheck { probe: Probe::Tcp, ..check.clone() }];
    let managed = Payload::new(ManagedUnit { health, rejoined: None, ..unit.clone() });
    Some(Step::new(
        Action::AwaitHealthy(AwaitHealthy { unit: unit.name.clone(), managed }),
        "after starting it",
    ))
}
