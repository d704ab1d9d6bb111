//! The action that restarts a running unit.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::manual_step::quoted;
use super::{ActionKind, ManualStep, Noting, Payload, Remote, Sign, await_healthy, start};
use config::desired::ManagedUnit;

/// The maximum number of seconds that a leader stays stopped so that another member can be elected. An election takes
/// about a second. If it fails, the ensemble needs the stopped member back.
const ELECTION_SECONDS: u32 = 15;

/// systemd does not start the socket of a running service, so both restart in one command.
const WITH_SOCKET: &str = r#"socket=${unit%.service}.socket
if systemctl is-active -q -- "$socket"; then start "$socket"; else start; fi"#;

/// Restarts a running unit after a change of a file or package that it uses.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Restart {
    /// The unit.
    pub unit: UnitName,
    /// The unit with the health checks of the other quorum members, which must pass before the restart.
    #[serde(skip)]
    pub others: Payload<Option<ManagedUnit>>,
    /// Whether the unit stays stopped until another member has become the leader. If it restarted at once, it could win
    /// the election again.
    #[serde(skip)]
    pub steps_down: bool,
    /// Whether the service's socket unit restarts too, if it is active. With the tool's command line, Docker deletes
    /// that socket's file when it exits.
    #[serde(skip)]
    pub with_socket: bool,
    /// For Docker: which containers the restart starts again. `None` starts none at all.
    #[serde(skip)]
    pub containers: Option<Noting>,
}

impl Restart {
    /// Creates a restart that does not wait for the other members of an ensemble to be healthy.
    pub fn new(unit: UnitName) -> Self {
        Self { unit, others: Payload::default(), steps_down: false, with_socket: false, containers: None }
    }

    /// The shell commands that wait until another member has become the leader; `None` unless `steps_down` is set.
    fn election(&self) -> Option<String> {
        let others = self.others.try_get()?.as_ref().filter(|_| self.steps_down)?;
        let sign = others.leader.as_deref()?;
        let asks: Vec<String> =
            others.health.iter().map(|check| await_healthy::ask(check, Some(sign))).collect();
        let wait = format!("until {}; do sleep 0.1; done", asks.join(" || "));
        Some(format!("timeout {ELECTION_SECONDS} bash -c {}", quoted(&wait)))
    }
}

impl fmt::Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "restart {}", self.unit)
    }
}

impl ActionKind for Restart {
    fn sign(&self) -> Sign {
        Sign::Restart
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn restarts(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn waits_for(&self) -> Option<&ManagedUnit> {
        self.others.get().as_ref()
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        // Create a marker file before stopping the unit. If this script is killed, the next run finds the file and
        // starts the unit.
        let stop = r#"mkdir -p -- "$state/pending" && : >"$state/pending/$unit" && systemctl stop -- "$unit" || exit"#;
        let script = self.election().map(|pause| format!("{stop}\n{pause}\nstart"));
        let script = script.as_deref().or(self.with_socket.then_some(WITH_SOCKET));
        let with_containers = self.containers.as_ref().map(|it| it.around(script.unwrap_or("start")));
        start::invocation(&self.unit, &self.to_string(), with_containers.as_deref().or(script))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let unit = &self.unit;
        let commands = match self.election() {
            None => format!("systemctl restart {unit}"),
            Some(pause) => format!("systemctl stop {unit}\n{pause}\nsystemctl start {unit}"),
        };
        ManualStep::new(format!("Restart `{unit}`"), commands)
    }
}
