//! Creates a backup of the cluster's data. A backup changes nothing on the hosts, so it does not update their records
//! of installed items (receipts) or of earlier runs.

use std::time::Duration;

use model::diagnostic::Explain as _;

use super::host_run::{explain, outcome_of};
use super::{HostRun, Operator, Run, RunError};
use crate::event::{Event, Outcome, Phase};
use crate::execute::execute_step;
use facts::finding::{Finding, Level};
use planner::archive::{Archive, Manifest, Writer};
use planner::backup::{self, BackupPlan, Candidate, Source, copies};
use planner::plan::{HostPlan, Step};

impl Run<'_> {
    /// Saves the data of the cluster's roles to a backup file. Afterwards, the run contains only the hosts that had
    /// something to save.
    ///
    /// If a host fails, returns `None` and writes no file. That host's report gives the reason.
    ///
    /// # Errors
    /// The backup would be incomplete, or its file cannot be written.
    pub fn back_up(
        &mut self,
        mut writer: Writer,
        source: Source,
        operator: &impl Operator,
    ) -> Result<Option<Archive>, RunError> {
        if self.options.cancel.is_cancelled() {
            return Ok(None);
        }
        self.refuse_any_locked()?;
        let view = match source {
            Source::Services => self.view_of_volumes()?,
            Source::Copies(_) => self.ask_all(Duration::ZERO, copies::questions).map(|()| None)?,
        };
        let candidates: Vec<Candidate<'_>> = self.hosts.iter().map(candidate).collect();
        let BackupPlan { manifest, steps, findings } =
            backup::plan(self.options.cluster, &candidates, source, &writer);
        let volumes = view.as_ref().map(|view| view.owners(self.options.cluster));
        let orphaned_volumes = view.map(|view| view.orphaned_volumes()).unwrap_or_default();
        let manifest = Manifest { volumes, orphaned_volumes, ..manifest };
        // If an unfinished run has left temporary changes, the backup will contain them. Report that as a warning, not
        // as a failure.
        let unfinished =
            self.unfinished().into_iter().map(|finding| Finding { level: Level::Warned, ..finding });
        self.all_or_nothing(unfinished.chain(findings).collect(), operator)?;
        self.assign(&manifest, &steps);
        self.announce();
        let is_complete = self.save(&manifest, &mut writer)?;
        for host in self.hosts.iter_mut().filter(|host| host.report.is_none()) {
            host.report(Outcome::Unchanged, 0, None);
        }
        Ok(is_complete.then(|| writer.finish(&manifest)).transpose()?)
    }

    /// Gives each host a plan with the backup steps that run on it, and drops the hosts without steps from the run.
    fn assign(&mut self, manifest: &Manifest, steps: &[Step]) {
        for host in &mut self.hosts {
            let own = manifest.parts.iter().zip(steps).filter(|(part, _)| part.host == *host.name());
            let own = own.map(|(_, step)| step.clone()).collect();
            host.plan = Some(Ok(HostPlan::new(host.name().clone(), own)));
        }
        self.hosts.retain(HostRun::is_busy);
    }

    /// Saves the parts of the backup one at a time, because each part is written directly to the backup file. Returns
    /// whether all parts were saved.
    fn save(&mut self, manifest: &Manifest, writer: &mut Writer) -> Result<bool, RunError> {
        let events = &self.options.events;
        events.send(Event::Phase { phase: Phase::Save, hosts: self.hosts.len() });
        for host in &mut self.hosts {
            let (Some(Ok(plan)), Ok(connected)) = (&host.plan, &mut host.connection) else {
                return Ok(false);
            };
            for (index, part) in
                manifest.parts.iter().filter(|part| part.host == host.resolved.name).enumerate()
            {
                if let Err((step, error)) = execute_step(connected.host.as_mut(), plan, index, events) {
                    host.report(outcome_of(&error), 0, Some(explain(&error).prefixed(format!("{step}: "))));
                    return Ok(false);
                }
                writer.end_part(part)?;
            }
        }
        Ok(true)
    }
}

fn candidate<'h>(host: &'h HostRun<'_>) -> Candidate<'h> {
    let facts = host
        .connection
        .as_ref()
        .map(|connected| &connected.facts)
        .map_err(|error| error.explanation().to_string());
    let answers = host.answers.as_deref().unwrap_or_default();
    Candidate { host: host.resolved, desired: host.desired(), facts, answers }
}
