//! Makes the restarts and stops of ensemble members wait for their peers.

use super::{Action, HostPlan, Payload};
use crate::ensemble::Peers;
use config::desired::DesiredHost;
use model::UnitName;

/// Makes the plan's disruptive steps wait until the other ensemble members pass their health checks. This applies to:
/// - restarts and reboots
/// - file writes that are deferred until just before a restart
/// - the health wait that precedes stopping a leaving member
pub fn with_peers(mut plan: HostPlan, desired: &DesiredHost, peers: &Peers) -> HostPlan {
    let before_restart = |name: &UnitName, steps_down: bool| {
        let unit = desired.units.iter().chain(&desired.left).find(|unit| unit.name == *name);
        Payload::new(unit.and_then(|unit| peers.before_restart(&desired.host, unit, steps_down)))
    };
    for step in &mut plan.steps {
        match (step.action.held_by().cloned(), &mut step.action) {
            (_, Action::Restart(restart)) => {
                restart.others = before_restart(&restart.unit, restart.steps_down)
            }
            (_, Action::Reboot(reboot)) => {
                let serving = desired.units.iter().filter(|unit| !plan.unhealthy.contains(&unit.name));
                let others = serving.filter_map(|unit| peers.before_restart(&desired.host, unit, false));
                reboot.others = Payload::new(Vec::from_iter(others));
            }
            (Some(unit), Action::WriteFile(file)) => file.others = before_restart(&unit, false),
            (_, Action::AwaitHealthy(wait)) if desired.units.iter().all(|unit| unit.name != wait.unit) => {
                if let Some(all) = peers.before_leaving(&desired.host, wait.managed.get()) {
                    wait.managed = Payload::new(all);
                }
            }
            _ => {}
        }
    }
    plan
}
