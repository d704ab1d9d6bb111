//! Reboots a host and waits until it is reachable with a new boot ID.

use std::time::{Duration, Instant};

use facts::BOOT_ID;
use model::diagnostic::{Explain as _, write_duration};
use transport::{Command, Output};

use super::connection::Connection;
use super::error::{Tail, command_cause};
use super::guard::pause;
use super::{Attempts, Cancel, HostError, Progress};

/// The timeout for each command that is run during a reboot. It is needed because a host that is shutting down does not
/// always close its connections.
const ANSWER: Duration = Duration::from_secs(30);

/// The seconds before each of the first connection attempts. Common limits, such as `ufw limit`, reject the sixth
/// connection in 30 s.
const FIRST_PAUSES: [u64; 5] = [3, 4, 5, 8, 10];

/// The seconds before the later attempts, in a cycle. Such a limit also counts rejected attempts, so only the long pause
/// lifts it.
const LATER_PAUSES: [u64; 6] = [10, 35, 10, 10, 10, 10];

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
    let mut pauses = pauses();
    loop {
        let seconds = 0..pauses.next().unwrap_or_default();
        for _ in seconds.take_while(|_| !cancel.is_cancelled() && begun.elapsed() < within) {
            pause(Duration::from_secs(1));
        }
        let answer = connection.again()(Attempts::One)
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

fn pauses() -> impl Iterator<Item = u64> {
    FIRST_PAUSES.into_iter().chain(LATER_PAUSES.into_iter().cycle())
}

/// Extracts the boot ID as the last word of the output, because login scripts may print text before it.
fn boot_id(output: &Output) -> Result<String, HostError> {
    let text = String::from_utf8_lossy(&output.stdout);
    let id = text.split_whitespace().next_back().filter(|_| output.success());
    id.map(str::to_owned).ok_or_else(|| HostError::command(format!("cat {BOOT_ID}"), output))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_attempts_stay_below_a_connection_limit_and_let_it_expire() {
        let pauses: Vec<u64> = pauses().take(100).collect();
        assert!(pauses.windows(5).all(|between_six| between_six.iter().sum::<u64>() >= 30));
        assert!(pauses.windows(7).all(|some| some.iter().any(|pause| *pause > 30)));
    }
}
