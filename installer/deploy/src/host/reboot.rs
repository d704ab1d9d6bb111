//! Reboots a host and waits until it is reachable with a new boot ID.

use std::time::{Duration, Instant};

use facts::BOOT_ID;
use model::diagnostic::{Explain as _, write_duration};
use transport::{Command, Output};

use super::connection::Connection;
use super::error::{Tail, command_cause};
use super::guard::pause;
use super::{Cancel, HostError, Progress};

/// The timeout for each command that is run during a reboot. It is needed because a host that is shutting down does not
/// always close its connections.
const ANSWER: Duration = Duration::from_secs(30);

/// The minimum and maximum pause between connection attempts.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));

/// Reboots the host. On success, `connection` is connected to the rebooted host and holds the lock again.
pub(super) fn reboot(
    connection: &mut Connection<'_>,
    within: Duration,
    cancel: &Cancel,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Result<(), HostError> {
    let ask_boot = Command::new("cat").arg(BOOT_ID).limit(ANSWER);
    let old_boot = boot_id(&connection.run(&ask_boot)?)?;
    // A successful reboot may kill the command or its connection. So treat the reboot as rejected only if `systemctl`
    // exits with an error status (1 to 127).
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
            Ok(_) => "the host has not shut down".to_owned(),
            Err(HostError::Transport(error)) => error.explanation().headline().to_owned(),
            // The reason must fit on one line, so the command's output is left out.
            Err(HostError::Command { command, status, .. }) => {
                command_cause(&command, status, &Tail::default())
            }
            Err(error) => return Err(error),
        };
        if cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        if begun.elapsed() >= within {
            return Err(HostError::NotBack { within: write_duration(within), why });
        }
        progress(Progress::Waits("the host to reboot", &why));
    }
}

/// Extracts the boot ID as the last word of the output, because login scripts may print text before it.
fn boot_id(output: &Output) -> Result<String, HostError> {
    let text = String::from_utf8_lossy(&output.stdout);
    let id = text.split_whitespace().next_back().filter(|_| output.success());
    id.map(str::to_owned).ok_or_else(|| HostError::command(format!("cat {BOOT_ID}"), output))
}
