//! TCP and UDP ports.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::diagnostic::InvalidValue;

/// A port or an inclusive range of ports, as firewalld writes them: `5050`, `20001-29999`. Port 0 is invalid.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub struct PortRange {
    first: u16,
    last: u16,
}

impl PortRange {
    /// A single port; `None` for 0.
    pub fn one(port: u16) -> Option<Self> {
        (port != 0).then_some(Self { first: port, last: port })
    }

    /// The port, if the range has only one.
    pub fn only(self) -> Option<u16> {
        (self.first == self.last).then_some(self.first)
    }

    pub fn all(self) -> std::ops::RangeInclusive<u16> {
        self.first..=self.last
    }

    pub fn has(self, port: u16) -> bool {
        (self.first..=self.last).contains(&port)
    }

    /// Whether the range contains all ports of the other.
    pub fn covers(self, other: Self) -> bool {
        self.has(other.first) && self.has(other.last)
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl FromStr for PortRange {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        // Rust's parser accepts `+1`; port syntax does not.
        let number = |text: &str| {
            text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse::<u16>().ok()).flatten()
        };
        match (number(first), number(last)) {
            (Some(first), Some(last)) if 0 < first && first <= last => Ok(Self { first, last }),
            _ => Err(InvalidValue::new(
                format!("`{text}` is not a valid port range"),
                "put the lower port first, for example `20001-29999`",
            )),
        }
    }
}

crate::stored_as_text!(PortRange);

impl fmt::Display for PortRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.only() {
            Some(port) => write!(f, "{port}"),
            None => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(text: &str) -> PortRange {
        text.parse().unwrap()
    }

    #[test]
    fn ranges_are_read_and_compared() {
        for (text, shown) in [("5050", "5050"), ("20001-29999", "20001-29999"), ("80-80", "80")] {
            assert_eq!(range(text).to_string(), shown);
        }
        for bad in ["", "0", "0-5", "9-8", "1-65536", "+1", "1-2-3", "1,2", "a-b", "-5", "5-"] {
            assert!(bad.parse::<PortRange>().is_err(), "{bad}");
        }
        assert_eq!((range("7").only(), range("7-8").only(), PortRange::one(0)), (Some(7), None, None));
        assert!(range("5-9").covers(range("6-9")) && !range("5-9").covers(range("8-10")));
        assert!(range("5-9").overlaps(range("9-12")) && range("1-20").overlaps(range("5")));
        assert!(!range("5-9").overlaps(range("10-12")) && !range("10-12").overlaps(range("5-9")));
        assert!(range("5-9").has(5) && range("5-9").has(9) && !range("5-9").has(10));
    }
}
