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
        let running = self.tasks.iter().map(|task| format!("task /runs/1/tasks/{task}\nexecutor\n"));
        let lost = self.lost.iter().filter(|_| !is_before).map(|task| {
            let updates = BASE64_STANDARD.encode(self.ending.get(task).map_or(&[][..], Vec::as_slice));
            format!("task /runs/1/tasks/{task}\nupdates {updates}\n")
        });
        let agent = self.workload.agent_id.as_deref().unwrap_or_default();
        let tasks = String::from_iter(running.chain(lost));
        Some(Answer::Bytes(format!("now {}\nagent {agent}\n{tasks}{END}", UPTIME.as_secs()).into_bytes()))
    }
}
