//! Creates the host reports for a run that stops after it has already changed something. Such a run is never reported
//! as refused, because a refusal means that nothing was changed.

use facts::finding::Finding;
use model::diagnostic::{Explain as _, Explanation};

use super::{HostRun, Run, RunError};
use crate::event::Outcome;

const STOPPED: &str = "the run stopped after it had already made changes";

impl Run<'_> {
    /// Gives every host a report after `error` has stopped the run. At least one host is reported as failed.
    pub(super) fn report_incomplete(&mut self, error: &RunError) {
        let (findings, mut general) = match error {
            RunError::Checks(findings) | RunError::Whole(findings) | RunError::Unfinished(findings) => {
                (findings.as_slice(), Vec::new())
            }
            RunError::ForeignHost(why) => (&[][..], vec![why.clone()]),
            other => (&[][..], vec![other.explanation()]),
        };
        let is_about = |finding: &Finding, host: &HostRun<'_>| finding.host.as_ref() == Some(host.name());
        let is_general = |finding: &&Finding| !self.hosts.iter().any(|host| is_about(finding, host));
        general.extend(findings.iter().filter(is_general).map(Finding::explanation));
        let is_waiting = |host: &HostRun<'_>| host.report.is_none() && host.is_busy();
        let any_waits = self.hosts.iter().any(is_waiting);

        for host in &mut self.hosts {
            let mut reasons: Vec<Explanation> =
                findings.iter().filter(|it| is_about(it, host)).map(Finding::explanation).collect();
            if is_waiting(host) || !any_waits {
                reasons.extend(general.iter().cloned());
            }
            if !reasons.is_empty() {
                let report = host.report.take();
                let changes = report.as_ref().map_or(0, |report| report.changes.saturating_sub(host.earlier));
                let own = report.and(host.error.take()).filter(|own| !reasons.contains(own));
                let why = own.into_iter().chain([format!("{STOPPED}:").into()]).chain(reasons);
                host.report(Outcome::Failed, changes, Explanation::all(why));
            } else if is_waiting(host) {
                host.report(
                    Outcome::Skipped,
                    0,
                    Some(format!("{STOPPED}, because a check failed on another host").into()),
                );
            }
        }
        self.report_rest();
    }
}
