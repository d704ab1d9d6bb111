//! Waits for a unit to become healthy, with a timeout.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::error::Tail;
use super::{Cancel, Host, HostError, Progress};
use config::desired::ManagedUnit;
use facts::{Answer, Facts, FactsQuery, Question, problems};
use model::PortRange;

/// The initial and maximum pause between health checks.
const PAUSES: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(1));

/// The maximum pause between health checks on a host that is so busy that the checks themselves are slow.
const BUSY_PAUSE: Duration = Duration::from_secs(3);

/// Whether a service that has crashed `crashes` times during `waited` counts as being in a crash loop. If
/// `gives_up_on_crashes` is false, more crashes and a longer wait are required, because the run may still fix the cause
/// by changing other hosts.
fn keeps_crashing(gives_up_on_crashes: bool, crashes: usize, waited: Duration) -> bool {
    let (enough, seconds) = if gives_up_on_crashes { (2, 10) } else { (8, 90) };
    crashes >= enough && waited >= Duration::from_secs(seconds)
}

/// Limits how often the reason for a long wait is reported: first after 10 s, then every 20 s.
#[derive(Debug)]
pub(crate) struct Reminder(Instant);

impl Default for Reminder {
    fn default() -> Self {
        Self(Instant::now() + Duration::from_secs(10))
    }
}

impl Reminder {
    /// Whether it is time to report the reason for the wait. If so, also schedules the next report.
    pub(crate) fn is_due(&mut self) -> bool {
        let now = Instant::now();
        (now >= self.0).then(|| self.0 = now + Duration::from_secs(20)).is_some()
    }
}

/// Waits until `unit` is active, all its health checks pass, and it has rejoined its cluster.
///
/// # Errors
/// The unit failed or timed out; the error then includes the last lines of the unit's journal. Also fails if the run
/// was interrupted.
pub fn await_healthy(
    host: &mut dyn Host,
    unit: &ManagedUnit,
    cancel: &Cancel,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Result<(), HostError> {
    let started = Instant::now();
    let (mut pause, longest) = PAUSES;
    let mut query =
        FactsQuery { units: vec![unit.name.clone()], probes: unit.health.clone(), ..FactsQuery::default() };
    let mut crashed_starts = BTreeSet::new();
    loop {
        let asked = Instant::now();
        let facts = host.facts(&query)?;
        let (mut verdict, final_) = current_problem(unit, &facts);
        if verdict.is_none() {
            verdict = not_rejoined(host, unit)?;
        }
        let Some(what) = verdict else { return Ok(()) };
        if cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        let crashed = facts.units.get(&unit.name).filter(|now| now.has_crashed());
        crashed_starts.extend(crashed.map(|now| now.started));
        let is_crash_loop = crashed.is_some()
            && keeps_crashing(unit.gives_up_on_crashes, crashed_starts.len(), started.elapsed());
        if final_ || is_crash_loop || started.elapsed() >= unit.timeout {
            let seconds = started.elapsed().as_secs();
            let other = port_occupant(host, unit);
            // `is_displaced` lets the rollout continue when another program has taken the unit's port. Never set it for
            // a quorum member: no other member may restart while this one is down, whatever the reason.
            let is_displaced = other.is_some() && !unit.quorum;
            let what = format!("is not healthy after {seconds} s: {what}{}", other.unwrap_or_default());
            let journal = Tail::of_journal(&host.journal(&unit.name).unwrap_or_default());
            return Err(HostError::Unhealthy { unit: unit.name.clone(), what, journal, is_displaced });
        }
        progress(Progress::Waits(unit.name.as_str(), &what));
        // The host sleeps for `query.pause` before the next health check. A slower check gets a longer pause, so that
        // the checks leave most of the host's CPU time to the starting service.
        let took = asked.elapsed().saturating_sub(query.pause);
        query.pause = pause.max((took * 2).min(BUSY_PAUSE));
        pause = (pause * 2).min(longest);
    }
}

/// Checks whether the unit has rejoined its cluster, by running the unit's `rejoined` script. Returns the reason if it
/// has not rejoined yet. Returns `None` if it has, or if the unit has no such script.
fn not_rejoined(host: &mut dyn Host, unit: &ManagedUnit) -> Result<Option<String>, HostError> {
    let Some(script) = &unit.rejoined else { return Ok(None) };
    Ok(match host.ask(&[Question::Script(script.to_string())], Duration::ZERO)?.pop() {
        None | Some(Answer::Nothing) => None,
        Some(Answer::Bytes(why)) => Some(String::from_utf8_lossy(&why).trim().chars().take(200).collect()),
        Some(failed @ Answer::Failed { .. }) => Some(format!(
            "the script that checks whether the service has rejoined its cluster (`rejoined`) failed: \
                 {}",
            failed.absence_of_script()
        )),
    })
}

/// If another program is listening on one of the unit's ports, returns a description of that program. This can happen
/// because any user can bind the port while the unit restarts.
fn port_occupant(host: &mut dyn Host, unit: &ManagedUnit) -> Option<String> {
    let ports: Vec<PortRange> = unit.health.iter().filter_map(|check| PortRange::one(check.port)).collect();
    let query = FactsQuery { ports, units: vec![unit.name.clone()], ..FactsQuery::default() };
    let facts = host.facts(&query).ok()?;
    let is_running = facts.is_running(&unit.name);
    // A running unit is not hindered by a listener on another address, such as a DNS cache on loopback.
    let listeners =
        facts.environment.listeners.iter().filter(|listener| {
            !is_running || unit.health.iter().any(|check| listener.occupies(check.address))
        });
    let others = listeners.filter_map(|listener| Some((listener.port, listener.process.as_ref()?)));
    // While the unit runs, only a listener in another service or in a login session counts as a conflict. Other
    // listeners may belong to the unit: it may use the port through a container, and tasks can be in the cgroup of the
    // unit that started them.
    let is_foreign =
        |of: &str| of != unit.name.as_str() && (of.ends_with(".service") || of.starts_with("session-"));
    let mut others =
        others.filter(|(_, process)| !is_running || process.unit.as_deref().is_some_and(is_foreign));
    others.next().map(|(port, process)| {
        format!(
            "; another process, `{}` (PID {}), is using the service's port {port}: stop that process",
            process.name, process.id
        )
    })
}

/// Returns the unit's current problem, if any, and whether the failure is permanent.
fn current_problem(unit: &ManagedUnit, facts: &Facts) -> (Option<String>, bool) {
    let problem = problems(std::slice::from_ref(unit), facts).into_iter().find_map(|(_, problem)| problem);
    let now = facts.units.get(&unit.name);
    (problem, now.is_none_or(|now| now.active == "failed" || now.load == "not-found"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_bears_a_few_crashes_and_not_many() {
        let gives_up = |crashes, seconds| keeps_crashing(false, crashes, Duration::from_secs(seconds));
        assert_eq!([gives_up(3, 200), gives_up(20, 30), gives_up(8, 90)], [false, false, true]);
        assert!(keeps_crashing(true, 2, Duration::from_secs(10)));
    }
}
