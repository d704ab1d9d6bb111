//! Upstream versions, compared in rpm's order throughout the tool.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::diagnostic::InvalidValue;

/// An upstream version such as `0.28.2` or `20.10.24+dfsg1`, without epoch and release.
///
/// Versions are ordered as in rpm. Numbers compare by value, and letters alphabetically. `1.0~rc1` comes before `1.0`,
/// and `1.0` before `1.0.0`.
#[derive(Debug, Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^[0-9]", "examples" = ["1.9"]))]
pub struct Version(String);

impl Version {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn evr(&self) -> rpm_version::Evr<'_> {
        rpm_version::Evr::new("", self.as_str(), "")
    }
}

impl FromStr for Version {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let allowed = |c: char| c.is_ascii_alphanumeric() || ".+~^_-".contains(c);
        match text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(allowed) {
            true => Ok(Self(text.to_owned())),
            false => Err(InvalidValue::new(
                format!("`{text}` is not a valid version"),
                "use a version such as \"1.9\" that starts with a digit and has no spaces, epoch or \
                 release",
            )),
        }
    }
}

crate::stored_as_text!(Version);

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.evr().cmp(&other.evr())
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Version {}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        text.parse().unwrap()
    }

    #[test]
    fn versions_are_in_rpms_order() {
        for (older, newer) in [
            ("1.9", "1.10"),
            ("20.10.24+dfsg1", "23"),
            ("0.28.2", "1.0"),
            ("3.8", "3.10.0"),
            ("2.6.23-x", "2.6.24"),
            ("23", "23.0.1"),
            ("1.0~rc1", "1.0"),
            ("5.14.0-362.el9", "6.1"),
        ] {
            assert!(version(older) < version(newer), "{older} {newer}");
        }
        assert_eq!(version("1.01"), version("1.1"));
    }

    #[test]
    fn what_is_no_version_is_refused() {
        for bad in ["", "v1", "1 2", "1:2", "dev"] {
            assert!(bad.parse::<Version>().is_err(), "{bad}");
        }
    }
}
