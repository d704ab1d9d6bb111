//! Reboots a host, and waits until it answers from a new boot.

use std::time::{Duration, Instant};

use facts::BOOT_ID;
use model::diagnostic::{with_causes, write_duration};
use transport::{Command, Output};

use super::connection::Connection;
use super::guard::pause;
use super::{Cancel, HostError, Progress};

/// The time limit of a command. A host that goes down does not always close its connections.
const ANSWER: Duration = Duration::from_secs(30);

/// The first and the longest pause between two attempts to connect.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));

/// Reboots the host. Afterwards `connection` leads to its new boot, and holds its lock again.
pub(super) fn reboot(
    connection: &mut Connection<'_>,
    within: Duration,
    cancel: &Cancel,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Result<(), HostError> {
    let ask_boot = Command::new("cat").arg(BOOT_ID).limit(ANSWER);
    let old_boot = boot_id(&connection.run(&ask_boot)?)?;
    // The reboot may end the command or its connection, so only an ordinary failure shows that it was refused.
    if let Ok(output) = connection.run_once(&Command::new("systemctl").arg("reboot").limit(ANSWER))
        && (1..128).contains(&output.status)
    {
        return Err(HostError::command("systemctl reboot", &output));
    }
    let begun = Instant::now();
    loop {
        pause((begun.elapsed() / 10).clamp(PAUSES.0, PAUSES.1));
        let answer = connection.again()()
            .map_err(HostError::from)
            .and_then(|mut session| Ok((boot_id(&session.run(&ask_boot)?)?, session)));
        let why = match answer {
            Ok((boot, session)) if boot != old_boot => return connection.resume(session),
            Ok(_) => "it has not shut down".to_owned(),
            Err(error) => with_causes(&error).lines().next().unwrap_or_default().to_owned(),
        };
        if cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        if begun.elapsed() >= within {
            return Err(HostError::NotBack { within: write_duration(within), why });
        }
        progress(Progress::Waits("a new boot", &why));
    }
}

/// The last word of the answer: scripts of the login may print before it.
fn boot_id(output: &Output) -> Result<String, HostError> {
    let text = String::from_utf8_lossy(&output.stdout);
    let id = text.split_whitespace().next_back().filter(|_| output.success());
    id.map(str::to_owned).ok_or_else(|| HostError::command(format!("cat {BOOT_ID}"), output))
}
