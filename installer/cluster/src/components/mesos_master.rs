//! The changes of masters that the replicated log of Mesos allows.
//!
//! Source: docs/operational-guide.md at 0.28.2. All running masters get a larger `--quorum` before new ones start. A single
//! master is no obstacle, because three masters start a new log.

use super::Component;
use crate::membership::Membership;
use crate::resolve::majority;

pub(super) struct MesosMaster;

impl Component for MesosMaster {
    fn role(&self) -> &'static str {
        "mesos-master"
    }

    fn refuses(&self, ensemble: &Membership<'_>) -> Option<String> {
        let (with_log, ill) = (ensemble.views().count(), ensemble.ill());
        let quorum = majority(ensemble.wanted.members.len());
        let is_raised = with_log > 1 && majority(with_log) < quorum;
        // The run starts a stopped master first, and leaves the others running unless it comes back.
        let serving = ensemble.views().filter(|(_, view)| view.serves).count();
        let is_repairable =
            with_log >= quorum && serving >= majority(with_log) && ensemble.unasked().is_empty();
        (is_raised && !ill.is_empty() && !is_repairable).then(|| {
            format!(
                "Repair {} first: all running masters get the larger quorum before new ones start.",
                ill.join(", ")
            )
        })
    }
}
