//! Names of hosts, roles, units, packages and variables. Clones share their text, because many hosts use the same
//! names.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::diagnostic::InvalidValue;

/// Why a text is not a valid name. The message explains what is allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameError {
    kind: &'static str,
    text: String,
    allowed: &'static str,
}

impl From<NameError> for InvalidValue {
    fn from(NameError { kind, text, allowed }: NameError) -> Self {
        Self::new(format!("`{text}` is not a valid {kind}"), allowed)
    }
}

impl fmt::Display for NameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&InvalidValue::from(self.clone()), f)
    }
}

impl std::error::Error for NameError {}

impl NameError {
    /// A description of the allowed characters, phrased as an instruction such as "use letters, digits and `-`".
    pub fn allowed(&self) -> &'static str {
        self.allowed
    }
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident, $kind:literal, $allowed:literal, $valid:expr) => {
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema)]
        $(#[$doc])*
        #[serde(try_from = "String", into = "String")]
        pub struct $type(Arc<str>);

        impl $type {
            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $type {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                let valid: fn(&str) -> bool = $valid;
                if valid(text) {
                    Ok(Self(text.into()))
                } else {
                    Err(NameError { kind: $kind, text: text.to_owned(), allowed: $allowed })
                }
            }
        }

        crate::stored_as_text!($type);


        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl AsRef<str> for $type {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        impl std::borrow::Borrow<str> for $type {
            fn borrow(&self) -> &str {
                &self.0
            }
        }
    };
}

name!(
    /// The name of a run, derived from its start time.
    RunName,
    "run name",
    "use letters, digits and `-`, starting with a letter or digit",
    |text| {
        text.len() <= 64
            && begins_alphanumeric(text)
            && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    }
);

impl RunName {
    /// Returns a key that sorts runs chronologically. Current run names use UTC and contain a `Z`. Names without a `Z`
    /// use local time and come from the oldest release of the tool, so they sort before all others.
    pub fn order(&self) -> (bool, &str) {
        (self.as_str().contains('Z'), self.as_str())
    }
}

name!(
    /// A host's name in the inventory, also its host name (RFC 1123, dots allowed).
    HostName,
    "host name",
    "use ASCII letters, digits and `-`; each dot-separated label must have at most 63 characters, and \
     start and end with a letter or digit",
    |text| text.len() <= 253 && text.split('.').all(is_label)
);

name!(
    /// A cluster's name.
    #[schemars(extend("pattern" = "^[A-Za-z0-9][A-Za-z0-9 ._-]*$"))]
    ClusterName,
    "cluster name",
    "use ASCII letters, digits, spaces and `._-`, starting with a letter or digit",
    |text| begins_alphanumeric(text) && text.chars().all(|c| c.is_ascii_alphanumeric() || " ._-".contains(c))
);

name!(
    /// The name of a host attribute, also used as a file name.
    AttributeName,
    "host attribute name",
    "use ASCII letters, digits and `-_.`, starting with a letter or digit",
    |text| begins_alphanumeric(text) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
);

name!(
    /// A group of hosts in the inventory.
    GroupName,
    "group name",
    "use ASCII letters, digits and `-_.`, starting with a letter or digit",
    |text| begins_alphanumeric(text) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
);

name!(
    /// The SSH login user. The name is barely restricted here, because only the host's user database can tell whether
    /// it is valid.
    UserName,
    "user name",
    "set `user` to the SSH login name, or omit it",
    |text| !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || c.is_control())
);

name!(
    /// A user or group name, for the ownership of files.
    AccountName,
    "user or group name",
    "use a name such as \"root\"",
    |text| {
        text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    }
);

name!(
    /// The path of a URL.
    #[schemars(extend("pattern" = r"^/\S*$"))]
    UrlPath,
    "URL path",
    "start the path with `/`, for example \"/health\"",
    |text| text.starts_with('/') && !text.contains(|c: char| c.is_whitespace() || c.is_control())
);

name!(
    /// A pattern for the keys in a service's key-value store: a single key, or a prefix followed by `*`. `{host}` is
    /// replaced by a host's name.
    #[schemars(extend("pattern" = r"^/([A-Za-z0-9._/-]|\{host\})*\*?$"))]
    KeyPattern,
    "key pattern",
    "start with `/`, and use letters, digits, `._-/` and `{host}`; `*` is allowed only at the end",
    |text| {
        let plain = text.replace("{host}", "h");
        let keys = plain.strip_suffix('*').unwrap_or(&plain);
        keys.starts_with('/') && keys.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c))
    }
);

name!(
    /// The name of a kernel module, kernel parameter or SELinux type.
    SystemWord,
    "name for a kernel module, sysctl or SELinux type",
    "use letters, digits and `._-`",
    |text| {
        !text.is_empty()
            && !text.starts_with(['-', '.'])
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    }
);

name!(
    /// A role's name: the stem of its file in `roles/`.
    RoleName,
    "role name",
    "use lower-case letters, digits and `-`, starting with a letter",
    is_kebab
);

name!(
    /// A containerizer: a word in the inventory's `containerizers`.
    ContainerizerName,
    "containerizer",
    "use lower-case letters, digits and `-`, starting with a letter",
    is_kebab
);

name!(
    /// The name of a setting that a role manages inside a service.
    SettingName,
    "setting name",
    "use lower-case letters, digits and `-`, starting with a letter",
    is_kebab
);

name!(
    /// A variable that a role declares.
    VarName,
    "variable name",
    "use lower-case letters, digits and `_`, starting with a letter",
    is_snake
);

name!(
    /// The name of a fact that a role file defines. A fact is a value that a script prints on the host.
    FactName,
    "fact name",
    "use lower-case letters, digits and `_`, starting with a letter",
    is_snake
);

name!(
    /// The name of a check: either a pre-run check, as passed to `--skip-check`, or a `verify` check.
    CheckName,
    "check name",
    "use lower-case letters, digits and `-`, starting with a letter",
    is_kebab
);

name!(
    /// An RPM package's name.
    PackageName,
    "package name",
    "use letters, digits and `-._+`, starting with a letter or digit",
    |text| begins_alphanumeric(text) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._+".contains(c))
);

name!(
    /// The fingerprint of an OpenPGP key.
    #[schemars(extend("pattern" = "^[0-9a-f]{40,64}$"))]
    KeyFingerprint,
    "key fingerprint",
    "use 40 to 64 lower-case hexadecimal digits",
    |text| (40..=64).contains(&text.len()) && text.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f'))
);

name!(
    /// A systemd unit with its suffix, for example `web.service`.
    UnitName,
    "systemd unit name",
    "use letters, digits and `:-_.@\\` with a suffix such as `.service`",
    |text| {
        text.len() <= 255
            && text.rsplit_once('.').is_some_and(|(stem, suffix)| {
                !stem.is_empty()
                    && ["service", "socket", "target", "timer", "mount", "path"].contains(&suffix)
            })
            && text.chars().all(|c| c.is_ascii_alphanumeric() || ":-_.@\\".contains(c))
    }
);

fn begins_alphanumeric(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
}

fn is_label(label: &str) -> bool {
    (1..=63).contains(&label.len())
        && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        && !label.starts_with('-')
        && !label.ends_with('-')
}

fn is_snake(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_lowercase())
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}

fn is_kebab(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_lowercase())
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_follow_rfc_1123() {
        for good in ["a", "agent-1", "agent-1.example.org", "1a"] {
            assert!(good.parse::<HostName>().is_ok(), "{good}");
        }
        let long = "x".repeat(64);
        for bad in ["", "-a", "a-", "a_b", "a..b", "a b", "ä", long.as_str()] {
            assert!(bad.parse::<HostName>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_refusal_says_what_is_allowed() {
        let error = "Agent One".parse::<RoleName>().unwrap_err();
        insta::assert_snapshot!(error, @"`Agent One` is not a valid role name: use lower-case letters, digits and `-`, starting with a letter");
    }

    #[test]
    fn units_need_their_suffix() {
        assert!("mesos-slave.service".parse::<UnitName>().is_ok());
        assert!("mesos-slave".parse::<UnitName>().is_err());
        assert!("a b.service".parse::<UnitName>().is_err());
    }
}
