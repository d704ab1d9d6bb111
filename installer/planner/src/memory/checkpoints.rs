//! The checkpoints of an in-memory host's agent.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::{MemoryHost, UPTIME};
use facts::checkpoints::Checkpoints;
use facts::workload::END;
use facts::{Answer, Question};

impl MemoryHost {
    /// The host's clock shows its uptime.
    pub(super) fn checkpoints(&self, question: &Question) -> Option<Answer> {
        let is_before = Checkpoints::called_by(question)? == "running";
        // A task may have been lost before, and launched again.
        let directory = |task: &str, lost: &[String]| {
            format!("/runs/{}/tasks/{task}", lost.iter().filter(|other| *other == task).count())
        };
        let running =
            self.tasks.iter().map(|task| format!("task {}\nexecutor\n", directory(task, &self.lost)));
        let lost = self.lost.iter().enumerate().filter(|_| !is_before).map(|(place, task)| {
            let updates = BASE64_STANDARD.encode(self.ending.get(task).map_or(&[][..], Vec::as_slice));
            format!("task {}\nupdates {updates}\n", directory(task, &self.lost[..place]))
        });
        let agent = self.workload.agent_id.as_deref().unwrap_or_default();
        let tasks = String::from_iter(running.chain(lost));
        Some(Answer::Bytes(format!("now {}\nagent {agent}\n{tasks}{END}", UPTIME.as_secs()).into_bytes()))
    }
}
