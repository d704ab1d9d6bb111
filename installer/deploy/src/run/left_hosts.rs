//! Gathers the evidence on agents and nodes that the inventory no longer has, and applies the planner's decision.

use super::Run;
use facts::finding::Finding;
use planner::left_hosts::{Answers, CHECK, LeftHosts};

impl Run<'_> {
    pub(super) fn decide_left_hosts(&mut self) {
        let mut answers = Answers::new();
        let mut hosts = LeftHosts::find(&self.input(), &answers);
        // The first responses can reveal further hosts and ports to probe.
        for _ in 0..2 {
            let questions = hosts.questions(&self.input(), &answers);
            if questions.is_empty() {
                break;
            }
            let asked = self.on_all(|host| {
                let (name, questions) = questions.get_key_value(host.name())?;
                Some((name, questions.iter().cloned().zip(host.answers_to(questions))))
            });
            // A missing response keeps the records.
            for (name, asked) in asked.unwrap_or_default().into_iter().flatten() {
                answers.entry(name.clone()).or_default().extend(asked);
            }
            hosts = LeftHosts::find(&self.input(), &answers);
        }
        self.left_hosts = hosts.decide(&self.input(), &answers, self.skips(CHECK));
        self.plan_deletions();
    }

    /// Updates the deletions in the plans. A host that a check has excluded is not stopped, so it keeps its records.
    pub(super) fn plan_deletions(&mut self) {
        let deletions = &mut self.left_hosts.deletions;
        deletions.retain_stopped(|name| self.hosts.iter().any(|host| host.name() == name && host.is_busy()));
        for host in &mut self.hosts {
            if let (Some(Ok(plan)), Some(target), Ok(connected)) =
                (&mut host.plan, &host.target, &host.connection)
            {
                deletions.apply_to(plan, &target.desired, &connected.facts);
            }
        }
    }

    pub(crate) fn left_host_findings(&self) -> impl Iterator<Item = Finding> {
        self.left_hosts.findings.iter().filter(|_| !self.skips(CHECK)).cloned()
    }
}
