//! Decides which failed downloads are tried again, and when.

use std::time::Duration;

use jiff::Timestamp;

/// The pauses between the attempts at one location, unless its server requests longer ones.
const PAUSES: [u64; 5] = [1, 2, 4, 8, 15];

/// No further attempt is scheduled once the pauses for a source add up to this.
const TOTAL: Duration = Duration::from_secs(30);

/// The longest `Retry-After` that is followed.
const LONGEST: Duration = Duration::from_secs(60);

/// Parts of the messages of git, curl, skopeo and ureq, in lower case, that precede an HTTP status.
const STATUS: [&str; 9] = [
    "returned error: ",
    "rpc failed; http ",
    "http code ",
    "tunnel failed, response ",
    "proxy server responded ",
    "http status: ",
    "statuscode: ",
    "status code from registry ",
    "status code ",
];

/// Causes that another attempt would meet again, although the message may also report a closed connection. A timeout
/// has been waited for already.
const PERMANENT: [&str; 10] = [
    "could not resolve",
    "lookup ",
    "certificate",
    "does not appear to be",
    "permission denied",
    "host key verification",
    "file too large",
    "no space left",
    "too slow",
    "timed out",
];

/// A refused or cut connection, or a busy server whose status is given in words.
const TEMPORARY: [&str; 24] = [
    "connection refused",
    "couldn't connect to server",
    "could not connect to server",
    "connection reset",
    "broken pipe",
    "empty reply",
    "did not respond",
    "transfer closed",
    "still expected",
    "bytes missing",
    " eof",
    "hung up unexpectedly",
    "unexpected disconnect",
    "could not read from remote",
    "not closed cleanly",
    "stream error",
    "non-properly terminated",
    "error in the pull function",
    "ssl_error_syscall",
    "too many requests",
    "toomanyrequests",
    "bad gateway",
    "service unavailable",
    "gateway timeout",
];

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

    /// Classifies the error message of another program or a library.
    pub(super) fn of_message(message: &str) -> Option<Self> {
        let words = message.split_whitespace().filter(|word| !word.contains("://"));
        let text = words.collect::<Vec<_>>().join(" ").to_lowercase();
        let status = STATUS.iter().find_map(|mark| text.split_once(mark)?.1.get(..3)?.parse().ok());
        let has = |marks: &[&str]| marks.iter().any(|mark| text.contains(mark));
        match status {
            Some(status @ 400..) => Self::of_status(status),
            _ => (has(&TEMPORARY) && !has(&PERMANENT)).then(Self::default),
        }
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
    fn messages_are_classified() {
        for temporary in [
            "fatal: unable to access 'http://h/certificate/': The requested URL returned error: 503",
            "Failed to connect to 127.0.0.1 port 1 after 0 ms: Couldn't connect to server",
            "fatal: unable to connect to 127.0.0.1:\n127.0.0.1[0: 127.0.0.1]: errno=Connection refused",
            "transfer closed with 996 bytes remaining to read",
            "CONNECT tunnel failed, response 502",
            "reading manifest 1 in h/n: StatusCode: 429, ",
            "reading manifest 1 in h/n: received unexpected HTTP status: 500 Internal Server Error",
            "Get \"http://h/v2/n/manifests/1\": EOF",
        ] {
            assert!(Retry::of_message(temporary).is_some(), "{temporary}");
        }
        for permanent in [
            "fatal: Authentication failed for 'http://h/n/'",
            "error: RPC failed; HTTP 403 curl 22\nfatal: the remote end hung up unexpectedly",
            "fatal: repository 'http://h/n/' not found",
            "Could not resolve host: x.invalid",
            "fatal: '/n' does not appear to be a git repository\nfatal: Could not read from remote repository.",
            "dial tcp: lookup x.invalid on 127.0.0.1:53: read: connection refused",
            "reading manifest 1 in h/n: StatusCode: 404, ",
            "unauthorized: authentication required",
        ] {
            assert_eq!(Retry::of_message(permanent), None, "{permanent}");
        }
    }

    #[test]
    fn fuzz_failures() {
        let examples: [&[u8]; 2] = [b"returned error: 503 EOF", b"Fri, 01 Jan 2100 00:00:00 GMT"];
        testkit::fuzz::feed("failed downloads", &examples, |input| {
            let text = String::from_utf8_lossy(input);
            Retry::of_message(&text);
            let waited: u64 = attempts(&[Some(&*text)]).iter().map(|(_, pause)| pause).sum();
            assert!(waited <= (TOTAL + LONGEST).as_secs());
        });
    }
}
