//! Keeps a run from causing an election that Marathon would not survive.

use super::{HostRun, Mission, Run};
use apps::health::marathon_state::{CHECK, obstacle_to_election};
use facts::finding::Finding;
use facts::running::Program;
use model::UnitName;
use model::diagnostic::few;
use planner::plan::Action;

/// Marathon's leader also steps down when it loses its connection to ZooKeeper or to the Mesos master.
const PROGRAMS: [Program; 3] = [Program::Marathon, Program::ZooKeeper, Program::MesosMaster];

impl Run<'_> {
    /// Fails if the plans can cause a Marathon election, and Marathon cannot load its tasks.
    pub(super) fn fatal_election(&mut self, mission: &dyn Mission) -> Vec<Finding> {
        let hosts = few(self.hosts.iter().filter(|host| can_cause_election(host)).map(HostRun::name));
        // A reset or a restore discards the state that Marathon cannot load.
        if hosts.is_empty() || mission.switches().ends_tasks || self.skips(CHECK.name) {
            return Vec::new();
        }
        let cluster = self.options.cluster;
        let marathons = cluster.running("marathon").map(|host| host.name.clone()).collect();
        let obstacle = obstacle_to_election(cluster, &mut self.connections(marathons, &mut |_| {}));
        Vec::from_iter(obstacle.map(|finding| Finding {
            seen: format!("the steps on {hosts} can cause a Marathon election: {}", finding.seen),
            ..finding
        }))
    }
}

fn can_cause_election(host: &HostRun<'_>) -> bool {
    let is_critical =
        |unit: &UnitName| Program::of_unit(unit.as_str()).is_some_and(|it| PROGRAMS.contains(&it));
    host.steps().into_iter().flat_map(|plan| &plan.steps).any(|step| match &step.action {
        Action::Reboot(_) => PROGRAMS.iter().any(|program| host.resolved.runs(program.role())),
        Action::Restart(restart) => is_critical(&restart.unit),
        Action::Stop(stop) => is_critical(&stop.unit),
        _ => false,
    })
}
