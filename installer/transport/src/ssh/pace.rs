//! Time budgets that keep one slow host from stalling a run. They cover a host that receives files very slowly, and a
//! host that is slow at each of many steps.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The lowest accepted upload rate, in bytes per second. Once enough uploads have finished, their median rate can raise
/// this minimum.
const SLOWEST: u64 = 8 << 10;

/// How many times slower than the median upload rate an upload may be.
const SLOWER: u64 = 10;

/// The expected duration of a remote command. Only a few commands take longer, such as pulling a container image.
pub(super) const USUAL: Duration = Duration::from_secs(60);

/// Determines each host's overrun budget: the total time by which its commands and uploads may exceed their expected
/// durations. The budget is the larger of two values: this fixed duration, and the command timeout multiplied by this
/// factor.
const OVERRUN_BUDGET: (Duration, u32) = (Duration::from_secs(2 * 3600), 4);

/// Tracks the upload rates of all hosts, and how far each host has exceeded the expected durations of its commands and
/// uploads.
#[derive(Debug, Default)]
pub(super) struct Pace(Mutex<Paces>);

#[derive(Debug, Default)]
struct Paces {
    /// The number of uploads that have started, including those that have finished.
    begun: usize,
    /// The rates of the completed uploads in bytes per second, ascending.
    rates: Vec<u64>,
    /// The total time by which each host has exceeded the expected durations.
    late: BTreeMap<String, Duration>,
}

impl Pace {
    /// Records that an upload has started.
    pub(super) fn begin(&self) {
        self.with(|paces| paces.begun += 1);
    }

    /// Records the transfer rate of a completed upload, which sent `bytes` in `time`.
    pub(super) fn complete(&self, bytes: u64, time: Duration) {
        let rate = (bytes as f64 / time.as_secs_f64().max(0.001)) as u64;
        self.with(|paces| {
            let position = paces.rates.partition_point(|other| *other < rate);
            paces.rates.insert(position, rate);
        });
    }

    /// Returns the time that an upload of `bytes` may take. At first this assumes the rate `SLOWEST`. Once half of the
    /// started uploads have finished, it is based on their median rate.
    pub(super) fn time_for(&self, bytes: u64) -> Duration {
        let rate = self.with(|paces| {
            let median =
                paces.rates.get(paces.rates.len() / 2).filter(|_| paces.rates.len() * 2 >= paces.begun);
            median.map_or(SLOWEST, |median| (median / SLOWER).max(SLOWEST))
        });
        Duration::from_secs(bytes / rate)
    }

    /// Records that a command or upload on `host` took `time`. Any time beyond the expected duration `usual` is charged
    /// to the host's overrun budget.
    pub(super) fn took(&self, host: &str, time: Duration, usual: Duration) {
        if let Some(late) = time.checked_sub(usual).filter(|late| !late.is_zero()) {
            self.with(|paces| *paces.late.entry(host.to_owned()).or_default() += late);
        }
    }

    /// Returns how much longer, in total, the host's commands and uploads may still run beyond their expected
    /// durations. `command` is the timeout of a single command.
    pub(super) fn remaining_budget(&self, host: &str, command: Duration) -> Duration {
        let late = self.with(|paces| paces.late.get(host).copied().unwrap_or_default());
        OVERRUN_BUDGET.0.max(command.saturating_mul(OVERRUN_BUDGET.1)).saturating_sub(late)
    }

    fn with<T>(&self, work: impl FnOnce(&mut Paces) -> T) -> T {
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: u64 = 100 << 20;

    #[test]
    fn the_last_uploads_have_to_keep_up_with_the_others() {
        let pace = Pace::default();
        (0..4).for_each(|_| pace.begin());
        let alone = pace.time_for(FILE);
        assert_eq!(alone, Duration::from_secs(FILE / SLOWEST));
        pace.complete(FILE, Duration::from_secs(10));
        assert_eq!(pace.time_for(FILE), alone, "one fast host says nothing about the others");
        pace.complete(FILE, Duration::from_secs(20));
        assert_eq!(pace.time_for(FILE), Duration::from_secs(100));
    }

    #[test]
    fn a_host_has_a_limited_time_for_all_its_steps() {
        let pace = Pace::default();
        for _ in 0..3 {
            pace.took("slow", USUAL + OVERRUN_BUDGET.0 / 3, USUAL);
            pace.took("quick", USUAL, USUAL);
        }
        assert_eq!(
            (pace.remaining_budget("slow", USUAL), pace.remaining_budget("quick", USUAL)),
            (Duration::ZERO, OVERRUN_BUDGET.0)
        );
        assert_eq!(
            pace.remaining_budget("slow", OVERRUN_BUDGET.0),
            3 * OVERRUN_BUDGET.0,
            "the operator allows long commands"
        );
    }

    #[test]
    fn slow_uplinks_make_no_upload_fail() {
        let pace = Pace::default();
        (0..2).for_each(|_| pace.begin());
        pace.complete(FILE, Duration::from_secs(100 * 3600));
        assert_eq!(pace.time_for(FILE), Duration::from_secs(FILE / SLOWEST));
    }
}
