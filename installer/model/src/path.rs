//! Paths and modes on a host.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use camino::Utf8Path;
use serde::{Deserialize, Serialize};

use crate::diagnostic::InvalidValue;

/// An absolute, normalised path on a host, without `.`, `..`, double slashes or control characters.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^/"))]
pub struct HostPath(Arc<str>);

impl HostPath {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The path without its leading slash, for joining to a local directory.
    pub fn relative(&self) -> &Utf8Path {
        Utf8Path::new(self.0.strip_prefix('/').unwrap_or(&self.0))
    }

    pub fn file_name(&self) -> &str {
        self.0.rsplit('/').next().unwrap_or_default()
    }
}

impl Ord for HostPath {
    /// Compares by path components, so that a directory is immediately followed by its contents.
    fn cmp(&self, other: &Self) -> Ordering {
        let (one, other) = (self.0.as_bytes(), other.0.as_bytes());
        let rank = |byte: u8| (byte != b'/', byte);
        // Most paths share a long prefix, so skip eight equal bytes at a time.
        let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
        let equal = 8 * words.take_while(|(one, other)| one == other).count();
        match one[equal..].iter().zip(&other[equal..]).find(|(one, other)| one != other) {
            Some((one, other)) => rank(*one).cmp(&rank(*other)),
            None => one.len().cmp(&other.len()),
        }
    }
}

impl PartialOrd for HostPath {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl FromStr for HostPath {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let parts = text.strip_prefix('/').map(|rest| rest.split('/'));
        let is_named = |part: &str| !["", ".", ".."].contains(&part);
        let normal = text == "/" || parts.is_some_and(|mut parts| parts.all(is_named));
        let normal = normal && !text.chars().any(char::is_control);
        if normal {
            Ok(Self(text.into()))
        } else {
            Err(InvalidValue::new(
                format!("`{text}` is not a valid absolute path"),
                "the path must start with `/` and must not contain `.`, `..`, empty components or control \
                 characters",
            ))
        }
    }
}

crate::stored_as_text!(HostPath);

impl fmt::Display for HostPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Permission bits of a file, `0000` to `7777`, written in octal with four digits.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^[0-7]{3,4}$"))]
pub struct Mode(u32);

impl Mode {
    /// Readable by everyone, writable by the owner.
    pub const PUBLIC: Mode = Mode(0o644);
}

impl FromStr for Mode {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let digits = (3..=4).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
        u32::from_str_radix(text, 8).ok().filter(|_| digits).map(Self).ok_or_else(|| {
            InvalidValue::new(
                format!("`{text}` is not a valid file mode"),
                "use octal digits, for example \"0644\"",
            )
        })
    }
}

crate::stored_as_text!(Mode);

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04o}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_normal_absolute_paths() {
        for good in ["/", "/etc", "/etc/mesos-slave/?no-hostname_lookup", "/a b/c"] {
            assert!(good.parse::<HostPath>().is_ok(), "{good}");
        }
        for bad in ["", "etc", "/etc/", "/etc//x", "/etc/../x", "/./x", "/x/.", "/a\nb"] {
            assert!(bad.parse::<HostPath>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_directory_sorts_directly_before_its_contents() {
        let sorted =
            ["/etc", "/etc/mesos", "/etc/mesos/a", "/etc/mesos/zk", "/etc/mesos-slave", "/var/mesos"];
        let paths = sorted.map(|path| path.parse::<HostPath>().unwrap());
        assert!(paths.is_sorted_by(|one, next| one < next));
    }

    #[test]
    fn modes_are_octal() {
        assert_eq!("644".parse::<Mode>().unwrap().to_string(), "0644");
        for bad in ["", "9", "0888", "77777", "rw-r--r--", "+644"] {
            assert!(bad.parse::<Mode>().is_err(), "{bad}");
        }
    }
}
