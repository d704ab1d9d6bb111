//! Reads the programs that a run takes over, and shows what it changes in them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{Operator, Run};
use crate::event::Event;
use crate::host::{Host, HostError};
use config::desired::{DesiredHost, ManagedUnit};
use facts::running::{Program, Running};
use facts::{Facts, FactsQuery};
use planner::overview::Overview;
use planner::takeover::site_files;

/// Whether the site may have started the program. An interrupted takeover has a receipt already.
fn is_foreign(program: Program, facts: &Facts) -> bool {
    facts.receipt.as_ref().is_none_or(|receipt| {
        receipt.roles.iter().all(|role| role.as_str() != program.role())
            || !receipt.has_completed_run()
                && receipt.found_units.iter().any(|unit| unit.as_str() == program.unit())
    })
}

/// Fills [`Facts::running`]. An installed host is not queried.
pub(super) fn read_running(
    host: &mut dyn Host,
    facts: &mut Facts,
    desired: &DesiredHost,
) -> Result<(), HostError> {
    let mut units = desired.units.iter().filter(|unit| facts.is_running(&unit.name));
    let takes_over = units.any(|unit| {
        let program = Program::of_unit(unit.name.as_str());
        program.is_some_and(|program| unit.role.as_str() == program.role() && is_foreign(program, facts))
    });
    // The site's daemon may hold the port from another unit.
    let is_displaced = |unit: &ManagedUnit| {
        let is_held = |port: u16| facts.environment.listeners.iter().any(|it| !it.udp && it.port == port);
        Program::of_unit(unit.name.as_str()).is_some_and(|program| is_foreign(program, facts))
            && !facts.is_running(&unit.name)
            && unit.health.iter().any(|check| is_held(check.port))
    };
    let is_in_use = takes_over || desired.units.iter().any(is_displaced);
    // A daemon that a supervisor runs on another port would get a second instance.
    let is_new = |program: &Program| {
        is_foreign(*program, facts) && desired.roles.iter().any(|role| role.as_str() == program.role())
    };
    if is_in_use || [Program::MesosMaster, Program::MesosAgent, Program::Marathon].iter().any(is_new) {
        let mut running = Running::read(|questions| host.ask(questions, Duration::ZERO))?;
        running.services.retain(|program, _| is_foreign(*program, facts));
        running.strays.retain(|program, _| is_foreign(*program, facts));
        if is_in_use || running.strays.keys().any(is_new) {
            facts.running = Arc::new(running);
        }
    }
    Ok(())
}

/// Adds the files that may compete with the tool's for the programs in [`Facts::running`].
pub(super) fn read_site_files(
    host: &mut dyn Host,
    facts: &mut Facts,
    desired: &DesiredHost,
) -> Result<(), HostError> {
    let mut queried = BTreeSet::new();
    // The first files can refer to further ones.
    for _ in 0..2 {
        let paths = site_files(desired, facts).into_iter().filter(|path| queried.insert(path.clone()));
        let query = FactsQuery { files: paths.map(|path| (path, None)).collect(), ..FactsQuery::default() };
        if !query.files.is_empty() {
            facts.files.extend(host.facts(&query)?.files);
        }
    }
    Ok(())
}

/// Copies what `earlier` knows about the programs that have not restarted since.
pub(super) fn keep_running(facts: &mut Facts, earlier: &Facts) {
    let started = |facts: &Facts, program: &Program| facts.units.get(program.unit()).map(|unit| unit.started);
    let mut running = Running::clone(&earlier.running);
    running.services.retain(|program, _| started(facts, program) == started(earlier, program));
    facts.running = Arc::new(running);
}

impl Run<'_> {
    pub(super) fn show_takeover(&self, operator: &impl Operator) {
        if !self.has_changed
            && let Some(overview) = Overview::of(&self.input())
        {
            operator.show_takeover(&overview);
            self.events().send(Event::Takeover(overview));
        }
    }
}
