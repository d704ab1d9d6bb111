//! The containers, ports and agent ID of an in-memory host.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;

use crate::baseline::Baseline;
use facts::workload::{END, Workload};
use facts::{Answer, Question};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryWorkload {
    /// By name.
    pub containers: BTreeMap<String, MemoryContainer>,
    /// The containers that a restart of Docker has noted, and that no run has seen running since.
    pub stopped: BTreeSet<String>,
    pub has_live_restore: bool,
    /// The number of Docker's restarts, while the host has containers.
    pub restarts: i64,
    pub agent_id: Option<String>,
    /// The ID with which the agent comes back from its next restart.
    pub next_agent_id: Option<String>,
    /// The lines `PORT PROGRAM`. A restart of Docker closes these ports.
    pub listeners: String,
    pub baseline: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryContainer {
    pub is_stopped: bool,
    pub removes_itself: bool,
    pub has_restart_policy: bool,
    pub port: Option<u16>,
    /// Whether `docker start` fails.
    pub does_not_start: bool,
    /// Whether it exits right after `docker start`.
    pub crashes: bool,
}

impl MemoryWorkload {
    /// Responds to a query about the workload, or one that stores or removes its baseline.
    pub fn answer(&mut self, question: &Question) -> Option<Answer> {
        let Question::Script(script) = question else { return None };
        if let Some(json) = script.lines().find(|line| line.contains(r#""docker_started":"#)) {
            self.baseline = Some(json.to_owned());
        } else if *question == Baseline::remove() {
            self.baseline = None;
        } else {
            return Workload::is_question(script).then(|| Answer::Bytes((self.items() + END).into_bytes()));
        }
        Some(Answer::Bytes(END.into()))
    }

    fn items(&self) -> String {
        let inspected = self.containers.iter().map(|(name, it)| {
            let state = json!({"Running": !it.is_stopped, "Restarting": false, "ExitCode": 137, "StartedAt": "0", "FinishedAt": "0"});
            let policy = if it.has_restart_policy { "always" } else { "no" };
            let config = json!({"AutoRemove": it.removes_itself, "RestartPolicy": {"Name": policy}});
            let networks = json!({"Ports": {"1/tcp": it.port.map(|port| [json!({"HostPort": port.to_string()})])}});
            let all = json!({"Id": name, "Name": name, "Image": "", "State": state, "HostConfig": config, "NetworkSettings": networks});
            format!("{all}\n")
        });
        // A container that has run since it was noted has another start time.
        let has_run = |name: &String| self.containers.get(name).is_some_and(|it| it.crashes);
        let noted = |name: &String| format!("{name} {} {name} image\n", u8::from(has_run(name)));
        let items = [
            ("docker", Some(format!("0\n{}", self.restarts))),
            ("containers", Some(inspected.collect())),
            ("live-restore", self.has_live_restore.then(|| "enabled".to_owned())),
            ("stopped", Some(self.stopped.iter().map(noted).collect())),
            ("listeners", Some(self.listeners.clone())),
            ("agent", self.agent_id.clone()),
            ("baseline", self.baseline.clone()),
            ("crashed", self.baseline.as_ref().map(|_| String::new())),
        ];
        let line = |(kind, value): (&str, Option<String>)| {
            Some(format!("{kind} {}\n", BASE64_STANDARD.encode(value?)))
        };
        items.into_iter().filter_map(line).collect()
    }

    /// Restarts Docker. With `left`, starts all other containers again.
    pub(super) fn restart_docker(&mut self, left: Option<&BTreeSet<String>>) {
        self.listeners.clear();
        if self.containers.is_empty() || self.has_live_restore {
            return;
        }
        self.restarts += 1;
        self.containers.retain(|_, container| !container.removes_itself);
        for (name, container) in self.containers.iter_mut().filter(|(_, it)| !it.is_stopped) {
            container.is_stopped = !container.has_restart_policy;
            self.stopped.extend(left.filter(|left| !left.contains(name)).map(|_| name.clone()));
        }
        self.start_containers();
    }

    fn start_containers(&mut self) {
        for (_, container) in self.containers.iter_mut().filter(|(name, _)| self.stopped.contains(*name)) {
            container.is_stopped &= container.does_not_start || container.crashes;
        }
    }

    /// Returns whether all noted containers run.
    pub(super) fn await_containers(&mut self) -> bool {
        self.start_containers();
        let all_exist = self.stopped.iter().all(|name| self.containers.contains_key(name));
        self.stopped.retain(|name| self.containers.get(name).is_some_and(|it| it.is_stopped));
        all_exist && self.stopped.is_empty()
    }
}
