//! Completes the plans with their effects on containers and other services.

use std::sync::Arc;
use std::time::Duration;

use super::{HostRun, Mission, Run};
use facts::Answer;
use facts::workload::Workload;
use model::diagnostic::Explain as _;
use planner::plan::{containers, with_outages};

impl Run<'_> {
    pub(super) fn plan_outages(&mut self, mission: &dyn Mission) {
        self.read_containers();
        let (cluster, installs) = (self.options.cluster, mission.switches().installs);
        let drains = self.plans().into_iter().filter(|plan| plan.drains()).count();
        for host in &mut self.hosts {
            let (Some(Ok(plan)), Some(target), Ok(connected)) =
                (&mut host.plan, &host.target, &host.connection)
            else {
                continue;
            };
            with_outages(plan, cluster, &target.desired, &connected.facts, drains);
            if installs && containers::are_affected(plan, &connected.facts) {
                containers::add_steps(plan, &target.desired, &connected.facts);
            }
        }
    }

    /// Queries only the hosts whose plans stop or start containers.
    fn read_containers(&mut self) {
        let is_unread = |host: &HostRun<'_>| {
            let planned = host.steps().zip(host.facts());
            planned.is_some_and(|(plan, facts)| {
                facts.workload.is_none() && containers::are_affected(plan, facts)
            })
        };
        if !self.hosts.iter().any(is_unread) {
            return;
        }
        let names =
            containers::external_servers(self.options.cluster).map(|(_, server)| server.address.as_str());
        let question = [Workload::question(names)];
        let read = |host: &mut HostRun<'_>| {
            if is_unread(host)
                && let Ok(connected) = &mut host.connection
            {
                let answers =
                    connected.host.ask(&question, Duration::ZERO).map_err(|error| error.explanation());
                let workload =
                    answers.and_then(|all| Workload::parse(all.first().unwrap_or(&Answer::Nothing)));
                connected.facts.workload = Some(Arc::new(workload));
            }
        };
        if self.on_all(read).is_err() {
            self.hosts.iter_mut().for_each(read);
        }
    }
}
