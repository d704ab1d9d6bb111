//! The drain before `reset` restarts the Docker of a site's agent. It protects the applications that it can, and refuses
//! only a container with a volume, or a Marathon that does not respond.

use std::sync::Arc;

use super::{Departure, Move, because};
use crate::drain::procedure::{Drains, Outage, Procedure, ServiceOnHost, Stop};
use crate::hosts::Hosts;
use crate::view::{Network, View};
use model::HostName;

/// `list` is the script that lists the tasks in Docker.
pub fn before_reset(service: &ServiceOnHost<'_>, list: String) -> Option<Arc<dyn Procedure>> {
    let drain = Move { resets: true, ..Move::new(service, vec![list], Departure::Never)? };
    Some(Arc::new(BeforeReset(drain)))
}

pub(super) struct BeforeReset(pub(super) Move);

impl Procedure for BeforeReset {
    fn host(&self) -> &HostName {
        self.0.host()
    }

    fn run(&self, hosts: &mut dyn Hosts, drains: &Drains) -> Result<(), Stop> {
        // The reset deletes the records of an interrupted drain, so no later run could undo it.
        let undone = self.0.access.undo.finish(self.host(), hosts);
        let help = "Check the applications with `apps list`, and run `reset` again. To accept their downtime, \
             set `drain = \"never\"` in `[rollout]`.";
        undone.map_err(|why| because(&why.message, help))?;
        self.0.run(hosts, drains)
    }

    fn view(&self, hosts: &mut dyn Hosts) -> Result<View, Stop> {
        self.0.view(hosts)
    }

    fn dry_run(&self, hosts: &mut dyn Hosts, view: &View) -> Result<Outage, Stop> {
        self.0.dry_run(hosts, view)
    }

    fn await_return(&self, hosts: &mut dyn Hosts, outage: &Outage) -> Result<(), Stop> {
        self.0.await_return(hosts, outage)
    }
}

/// Keeps the applications that have volumes or can run without Calico.
pub(super) fn protected(mut view: View) -> View {
    view.apps.retain(|app| app.has_volumes() || app.network() != Network::Own);
    // Each agent undoes its interrupted drain when its turn comes.
    view.apps.iter_mut().for_each(|app| app.is_drained = false);
    view
}
