//! Durations in files and options: jiff's friendly format, restricted to whole units.

use std::time::Duration;

use jiff::fmt::friendly::{Designator, Spacing, SpanParser, SpanPrinter};
use jiff::{Span, SpanRelativeTo, SpanRound, Unit};

use super::InvalidValue;

/// Returns example durations for an error message. If `text` is a number without a unit, the examples use that number.
fn examples(text: &str) -> String {
    match text.trim().parse::<u64>() {
        Ok(number) => format!("\"{number}s\", \"{number}m\" or \"{number}d\""),
        Err(_) => "\"10s\", \"5m\" or \"1h 30m\"".to_owned(),
    }
}

/// The pattern of a duration in JSON schemas.
pub const DURATION: &str = r"^ *(\d+(ms|s|m|min|h|d) *)+$";

/// A duration: whole numbers with units, for example `10s`, `5m` or `1h 30m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = DURATION, "examples" = ["10s", "5m"]))]
pub struct TimeSpan(Duration);

impl TryFrom<String> for TimeSpan {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        parse_duration(&text).map(Self)
    }
}

impl From<Duration> for TimeSpan {
    fn from(duration: Duration) -> Self {
        Self(duration)
    }
}

impl From<TimeSpan> for Duration {
    fn from(span: TimeSpan) -> Self {
        span.0
    }
}

/// Parses `500ms`, `10s`, `5m`, `1h30m` or `2d`: numbers with units, largest first, with optional spaces. A day has
/// 24 hours.
///
/// # Errors
/// The text is anything else, is negative, has months or years (whose length varies), or overflows.
pub fn parse_duration(text: &str) -> Result<Duration, InvalidValue> {
    let span = SpanParser::new().parse_span(text.trim());
    span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()))
        .and_then(Duration::try_from)
        .map_err(|_| {
            InvalidValue::new(
                format!("`{text}` is not a valid duration"),
                format!("use numbers with units, for example {}", examples(text)),
            )
        })
}

/// Formats a duration as [`parse_duration`] reads it, in whole units, largest first: `1h 30m`.
pub fn write_duration(duration: Duration) -> String {
    let days = SpanRound::new().largest(Unit::Day).smallest(Unit::Millisecond).days_are_24_hours();
    let printer = SpanPrinter::new().designator(Designator::Compact).spacing(Spacing::BetweenUnits);
    match Span::try_from(duration).and_then(|span| span.round(days)) {
        Ok(span) => printer.span_to_string(&span),
        // The duration exceeds jiff's largest span, which is about ten thousand years.
        Err(_) => printer.unsigned_duration_to_string(&duration),
    }
}

/// An elapsed time for messages: `0.2 s`, `12.5 s`, `2 min 5 s`, `1 h 3 min`.
pub fn elapsed(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0..60 => format!("{:.1} s", duration.as_secs_f64()),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_are_told_no_more_digits_than_they_need() {
        let told = [0, 240, 59_900, 125_000, 3_780_000].map(|ms| elapsed(Duration::from_millis(ms)));
        assert_eq!(told, ["0.0 s", "0.2 s", "59.9 s", "2 min 5 s", "1 h 3 min"]);
    }

    #[test]
    fn what_is_written_is_read_again() {
        for milliseconds in [0, 1, 999, 1000, 61_500, 300_000, 5_400_000, 90_061_001] {
            let duration = Duration::from_millis(milliseconds);
            assert_eq!(parse_duration(&write_duration(duration)), Ok(duration));
        }
        let written = [0, 90_000, 5_400_000, 90_061_001, 31_536_000_000];
        let written = written.map(|milliseconds| write_duration(Duration::from_millis(milliseconds)));
        assert_eq!(written, ["0s", "1m 30s", "1h 30m", "1d 1h 1m 1s 1ms", "365d"]);
    }

    #[test]
    fn durations_are_numbers_with_units() {
        for (text, milliseconds) in [
            ("500ms", 500),
            ("10s", 10_000),
            ("5m", 300_000),
            ("1h30m", 5_400_000),
            (" 1m 5s ", 65_000),
            ("2min", 120_000),
            ("365d", 31_536_000_000),
            ("0s", 0),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(milliseconds)), "{text}");
        }
        for bad in ["", "10", "s", "-1s", "1s ago", "5s 1m", "1s1s", "1month", "1y", "PT5M", "9999999999999d"]
        {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }
}
