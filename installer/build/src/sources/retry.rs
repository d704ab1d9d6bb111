//! Decides which failed downloads are tried again, and when.

use std::time::Duration;

use jiff::Timestamp;

/// The pauses between the attempts at one location, unless its server requests longer ones.
const PAUSES: [u64; 5] = [1, 2, 4, 8, 15];

/// No further attempt is scheduled once the pauses for a source add up to this.
const TOTAL: Duration = Duration::from_secs(30);

/// The longest `Retry-After` that is followed.
const LONGEST: Duration = Duration::from_secs(60);

/// Marks a failure as temporary.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Retry {
    /// The pause that the server requests.
    pub(super) after: Duration,
    /// The pauses that skopeo made by itself during the attempt.
    pub(super) waited: Duration,
}

impl Retry {
    pub(super) fn of_status(status: u16) -> Option<Self> {
        matches!(status, 429 | 500..=599).then(Self::default)
    }

    /// Adds the value of a `Retry-After` header: seconds, or a date.
    pub(super) fn with_header(self, header: Option<&str>) -> Self {
        let until = |date: &str| {
            let time = jiff::fmt::rfc2822::parse(date).ok()?.timestamp();
            Duration::try_from(Timestamp::now().duration_until(time)).ok()
        };
        let after = header.map(str::trim).and_then(|text| match text.parse() {
            Ok(seconds) => Some(Duration::from_secs(seconds)),
            Err(_) => until(text),
        });
        Self { after: after.unwrap_or_default(), ..self }
    }

    /// Help if the server requests a pause that is too long to follow.
    pub(super) fn help(self) -> Option<String> {
        let seconds = self.after.as_secs();
        (self.after > LONGEST).then(|| format!("The server requests a pause of {seconds} s: try again then."))
    }
}

/// The order of the attempts at the locations of one source. Each location is tried once before any pause. Times count
/// only the pauses, so that a long transfer that is cut gets as many attempts as a short one.
pub(super) struct Schedule {
    /// For each location, the number of failures and the time of its next attempt.
    locations: Vec<(usize, Option<Duration>)>,
    waited: Duration,
}

impl Schedule {
    pub(super) fn new(locations: usize) -> Self {
        Self { locations: vec![(0, Some(Duration::ZERO)); locations], waited: Duration::ZERO }
    }

    /// Returns the location to try next, and the pause to make first.
    pub(super) fn next_attempt(&mut self) -> Option<(usize, Duration)> {
        let scheduled = self.locations.iter().enumerate();
        let (due, location) = scheduled.filter_map(|(location, (_, due))| Some(((*due)?, location))).min()?;
        self.locations[location].1 = None;
        let pause = due.saturating_sub(self.waited);
        self.waited += pause;
        Some((location, pause))
    }

    /// Schedules another attempt at `location`, unless it has had enough.
    pub(super) fn failed(&mut self, location: usize, retry: Retry) {
        self.waited = self.waited.saturating_add(retry.waited);
        let (failures, due) = &mut self.locations[location];
        let pause = PAUSES.get(*failures).filter(|_| self.waited < TOTAL && retry.after <= LONGEST);
        *due = pause.map(|pause| self.waited + retry.after.max(Duration::from_secs(*pause)));
        *failures += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The attempts, as location and pause, if each location always fails with this `Retry-After`, or permanently.
    fn attempts(locations: &[Option<&str>]) -> Vec<(usize, u64)> {
        let (mut schedule, mut attempts) = (Schedule::new(locations.len()), Vec::new());
        while let Some((location, pause)) = schedule.next_attempt() {
            attempts.push((location, pause.as_secs()));
            if let Some(header) = locations[location] {
                schedule.failed(location, Retry::default().with_header(Some(header)));
            }
        }
        attempts
    }

    #[test]
    fn pauses_grow_for_half_a_minute() {
        assert_eq!(attempts(&[Some("")]), [(0, 0), (0, 1), (0, 2), (0, 4), (0, 8), (0, 15)]);
        assert_eq!(attempts(&[None]), [(0, 0)]);
    }

    #[test]
    fn retry_after_is_followed_up_to_a_minute() {
        assert_eq!(attempts(&[Some("20")]), [(0, 0), (0, 20), (0, 20)]);
        assert_eq!(attempts(&[Some("60")]), [(0, 0), (0, 60)]);
        for header in ["61", "18446744073709551615", "Fri, 01 Jan 2100 00:00:00 GMT"] {
            assert_eq!(attempts(&[Some(header)]), [(0, 0)], "{header}");
            assert!(Retry::default().with_header(Some(header)).help().is_some());
        }
        assert_eq!(attempts(&[Some("Sat, 01 Jan 2000 00:00:00 GMT")])[1], (0, 1));
    }

    #[test]
    fn no_location_delays_another() {
        let attempts = attempts(&[Some("50"), None, Some("")]);
        assert_eq!(attempts[..4], [(0, 0), (1, 0), (2, 0), (2, 1)]);
        assert_eq!(attempts.last(), Some(&(0, 20)));
    }

    #[test]
    fn the_pauses_of_skopeo_count() {
        let mut schedule = Schedule::new(1);
        schedule.next_attempt();
        schedule.failed(0, Retry { waited: TOTAL, ..Retry::default() });
        assert_eq!(schedule.next_attempt(), None);
    }

    #[test]
    fn fuzz_failures() {
        let examples: [&[u8]; 2] = [b"20", b"Fri, 01 Jan 2100 00:00:00 GMT"];
        testkit::fuzz::feed("failed downloads", &examples, |input| {
            let text = String::from_utf8_lossy(input);
            let waited: u64 = attempts(&[Some(&*text)]).iter().map(|(_, pause)| pause).sum();
            assert!(waited <= (TOTAL + LONGEST).as_secs());
        });
    }
}
