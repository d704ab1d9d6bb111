//! Plans the reboot of a host: drain its tasks, run the operator's command, reboot, and wait for its services to be
//! healthy.

use std::time::Duration;

use super::tasks::listed;
use super::{Action, AwaitHealthy, Drain, HostPlan, Payload, Reboot, RunCommand, Step};
use apps::ServiceOnHost;
use config::desired::{DesiredHost, ManagedUnit};
use config::inventory;
use config::resolve::{Cluster, majority};
use facts::{Facts, leaders, problems};
use model::UnitName;
use model::diagnostic::commas;
use services::components;

/// The operator's options for a reboot.
#[derive(Debug, Clone)]
pub struct RebootOptions {
    /// The operator's command to run on each host after its tasks are moved away, and before it reboots.
    pub command: Option<String>,
    /// The timeout for a host to come back.
    pub within: Duration,
}

/// Plans the reboot of a host: drain its tasks, run the operator's command, reboot, and wait for its services.
pub fn before(cluster: &Cluster, desired: &DesiredHost, facts: &Facts, options: &RebootOptions) -> HostPlan {
    let mut steps: Vec<Step> = installed(desired, facts)
        .filter_map(|unit| drain(&ServiceOnHost { cluster, desired, unit }, facts))
        .collect();
    if let Some(command) = options.command.clone() {
        let drained: Vec<UnitName> =
            steps.iter().filter_map(|step| step.action.starts_unit().cloned()).collect();
        steps.push(Step::new(
            Action::RunCommand(RunCommand { command, drained: Payload::new(drained) }),
            "requested with `--run`",
        ));
    }
    let turn = match commas(leaders(&desired.units, facts).iter().map(|unit| &unit.role)) {
        led if led.is_empty() => "rolling reboot".to_owned(),
        led => format!("this host is the leader of {led}, and leaders reboot last"),
    };
    let reasons: Vec<String> = [turn].into_iter().chain(outages(cluster, desired, facts)).collect();
    let reboot = Reboot { seconds: options.within.as_secs(), others: Payload::default() };
    steps.push(Step::new(Action::Reboot(reboot), reasons.join("; ")));
    steps.extend(installed(desired, facts).map(|unit| wait(unit, "it starts at boot".to_owned())));
    plan_of(desired, facts, steps)
}

/// The plan of a host that has rebooted: empty once its services are healthy.
pub fn after(desired: &DesiredHost, facts: &Facts) -> HostPlan {
    let units =
        problems(&desired.units, facts).into_iter().filter(|(unit, _)| facts.is_installed(&unit.name));
    plan_of(desired, facts, units.filter_map(|(unit, problem)| Some(wait(unit, problem?))).collect())
}

/// An empty plan for a host that is not rebooted. The plan still records the host's unhealthy units, which are needed
/// to decide whether a quorum survives the other reboots.
pub fn bystander(desired: &DesiredHost, facts: &Facts) -> HostPlan {
    plan_of(desired, facts, Vec::new())
}

/// The host's desired units that are already installed. Some may not be, because a host can be rebooted before its
/// first `apply`.
pub(crate) fn installed<'a>(
    desired: &'a DesiredHost,
    facts: &'a Facts,
) -> impl Iterator<Item = &'a ManagedUnit> {
    desired.units.iter().filter(|unit| facts.is_installed(&unit.name))
}

/// Whether a unit's service runs on so few hosts that losing any one of them causes an outage.
pub(crate) fn is_indispensable(cluster: &Cluster, unit: &ManagedUnit) -> bool {
    // Count at most three hosts. Any service with three or more tolerates the loss of one, and a role may have
    // thousands of hosts.
    let hosts = cluster.with_role(unit.role.as_str()).take(3).count();
    hosts == if unit.quorum { majority(hosts) } else { 1 }
}

/// Describes the outages that rebooting this host causes.
pub(crate) fn outages(cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> Vec<String> {
    let mut outages = Vec::new();
    let down = commas(
        installed(desired, facts).filter(|unit| is_indispensable(cluster, unit)).map(|unit| &unit.role),
    );
    if !down.is_empty() {
        outages
            .push(format!("{down} will be down until the host is back, because no other host can take over"));
    }
    let master = installed(desired, facts).find(|unit| unit.role.as_str() == "mesos-master");
    let elects = |unit| is_indispensable(cluster, unit) || leaders(&desired.units, facts).contains(&unit);
    if master.is_some_and(elects) && cluster.has("mesos-dns") && !cluster.has("state-copy") {
        outages
            .push("task names will not resolve for 10 to 30 s after the next master is elected".to_owned());
    }
    for unit in installed(desired, facts) {
        if let Some(tasks) = &unit.tasks
            && drain(&ServiceOnHost { cluster, desired, unit }, facts).is_none()
        {
            outages.push(format!(
                "the host is not drained, so the reboot kills tasks: {}",
                listed(facts, &tasks.listed_by)
            ));
        }
    }
    outages
}

/// The step that moves a service's tasks to other hosts before a reboot. Returns `None` if the inventory disables
/// draining, or if the tasks cannot be moved.
fn drain(place: &ServiceOnHost<'_>, facts: &Facts) -> Option<Step> {
    let ServiceOnHost { cluster, unit, .. } = place;
    let tasks = unit.tasks.as_ref()?;
    if cluster.rollout.drain == inventory::Drain::Never
        || !facts.is_running(&unit.name)
        || is_indispensable(cluster, unit)
    {
        return None;
    }
    let component = components::of_role(&unit.role)?;
    let drain =
        Drain { unit: unit.name.clone(), in_place: false, procedure: Payload::new(component.vacate(place)?) };
    Some(Step::new(
        Action::Drain(drain),
        format!("a reboot kills tasks: {}", listed(facts, &tasks.listed_by)),
    ))
}

fn wait(unit: &ManagedUnit, reason: String) -> Step {
    Step::new(
        Action::AwaitHealthy(AwaitHealthy { unit: unit.name.clone(), managed: Payload::new(unit.clone()) }),
        reason,
    )
}

fn plan_of(desired: &DesiredHost, facts: &Facts, steps: Vec<Step>) -> HostPlan {
    HostPlan { unhealthy: super::unhealthy(desired, facts), ..HostPlan::new(desired.host.clone(), steps) }
}
