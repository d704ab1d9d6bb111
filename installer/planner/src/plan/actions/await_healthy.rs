//! The action that waits until a unit is healthy.

use std::fmt;

use model::diagnostic::write_duration;
use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::manual_step::quoted;
use super::{ActionKind, ManualStep, Payload, Remote, Sign};
use config::desired::{HealthCheck, ManagedUnit, Probe};

/// Waits until a unit is healthy.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AwaitHealthy {
    /// The unit.
    pub unit: UnitName,
    /// The unit with its health checks and timeout.
    #[serde(skip)]
    pub managed: Payload<ManagedUnit>,
}

impl fmt::Display for AwaitHealthy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "wait for {} to be healthy", self.unit)
    }
}

impl ActionKind for AwaitHealthy {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn changes_host(&self) -> bool {
        false
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::AwaitHealthy(self.managed.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let (unit, managed) = (&self.unit, self.managed.get());
        let timeout = write_duration(managed.timeout);
        ManualStep::new(format!("Wait until `{unit}` is healthy"), until_healthy(managed))
            .text(format!("This can take up to {timeout}. If it takes longer, check `journalctl -u {unit}`."))
    }
}

/// A shell loop that waits like `apply`: until the unit is active and every health check passes.
fn until_healthy(unit: &ManagedUnit) -> String {
    let checks: String = unit.health.iter().map(|check| format!(" &&\n    {}", ask(check, None))).collect();
    format!("until systemctl is-active --quiet {}{checks}\ndo sleep 1; done", unit.name)
}

/// A bash command that performs a health check. `sign` overrides the text that the response must contain.
pub(super) fn ask(HealthCheck { address, port, probe }: &HealthCheck, sign: Option<&str>) -> String {
    match probe {
        Probe::Tcp if sign.is_some() => "false".to_owned(),
        Probe::Tcp => format!("(: </dev/tcp/{address}/{port}) 2>/dev/null"),
        Probe::Http { path, contains } => {
            fetch("", &format!("http://{address}:{port}{path}"), sign.or(contains.as_deref()))
        }
        Probe::Https { path, contains, directory } => {
            let files = format!(
                " --tlsv1.2 --cacert {directory}/ca.pem --cert {directory}/cert.pem --key {directory}/key.pem"
            );
            fetch(&files, &format!("https://{address}:{port}{path}"), sign.or(contains.as_deref()))
        }
        Probe::Line { send, contains } => format!(
            "(exec 3<>/dev/tcp/{address}/{port} && echo {} >&3 && timeout 3 cat <&3) 2>/dev/null | grep -qF {}",
            quoted(send),
            quoted(sign.unwrap_or(contains))
        ),
        Probe::Script { script, contains } => {
            format!("(\n{}\n) 2>/dev/null | grep -qF {}", script.trim(), quoted(sign.unwrap_or(contains)))
        }
    }
}

/// A shell command that sends an HTTP request and checks that the response contains the text.
fn fetch(files: &str, url: &str, contains: Option<&str>) -> String {
    let answer = format!("curl --noproxy '*' -fsS -m 3{files} {}", quoted(url));
    match contains {
        None => format!("{answer} >/dev/null"),
        // Some services escape each `/` inside JSON strings.
        Some(text) if text.contains('/') => {
            format!(r"{answer} | sed 's|\\/|/|g' | grep -qF {}", quoted(text))
        }
        Some(text) => format!("{answer} | grep -qF {}", quoted(text)),
    }
}
