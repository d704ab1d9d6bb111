//! The Mesos agent, whose tasks can be drained.

use std::sync::Arc;

use super::Component;
use apps::{Procedure, ServiceOnHost, drain};

pub(super) struct MesosAgent;

impl Component for MesosAgent {
    fn role(&self) -> &'static str {
        "mesos-agent"
    }

    fn move_tasks(
        &self,
        on: &ServiceOnHost<'_>,
        disruption: drain::Disruption,
    ) -> Option<Arc<dyn Procedure>> {
        drain::move_tasks(on, disruption)
    }

    fn vacate(&self, on: &ServiceOnHost<'_>) -> Option<Arc<dyn Procedure>> {
        drain::vacate(on)
    }
}
