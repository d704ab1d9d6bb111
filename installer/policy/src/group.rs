//! Groups of tasks, and the tags by which rules recognise their members.

use std::fmt;
use std::sync::Arc;

use model::diagnostic::{Explain, Explanation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The netgroup that is open to everyone by default. Its profile has the same name.
const PUBLIC: &str = "public";

/// The prefix that calico-mesos adds to the name of any other netgroup to form its profile name.
const NETGROUP_PREFIX: &str = "ng_";

/// Each host has a profile that all of its tasks share. calico-mesos names that profile by adding this prefix to the
/// host name.
const HOST_PREFIX: &str = "default_";

/// Names that have a special meaning for `docker run --net`.
const RESERVED: [&str; 5] = ["bridge", "container", "default", "host", "none"];

const LONGEST_NAME: usize = 128;

/// The kind of a group of tasks. Each containerizer has its own kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A netgroup of the Mesos containerizer. A task can be in several.
    Netgroup,
    Network,
}

impl Kind {
    pub const ALL: [Self; 2] = [Self::Netgroup, Self::Network];

    /// The keyword for this kind of group in policy rules.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Netgroup => "netgroup",
            Self::Network => "network",
        }
    }

    pub(super) fn of_keyword(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.keyword().eq_ignore_ascii_case(word))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.keyword())
    }
}

/// The error for an invalid group or tag name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{name}` is not a valid {what} name")]
pub struct NameError {
    what: &'static str,
    name: String,
    pub help: String,
}

impl Explain for NameError {
    fn explanation(&self) -> Explanation {
        Explanation::of(self).with_help(&self.help)
    }
}

/// Checks a name against Felix's `VALID_ID_RE`. Felix ignores a whole profile that contains an invalid name.
fn check_name(what: &'static str, name: &str) -> Result<(), NameError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    if (1..=LONGEST_NAME).contains(&name.len()) && name.chars().all(is_allowed) {
        return Ok(());
    }
    let help = format!("use 1 to {LONGEST_NAME} ASCII letters, digits, `_`, `.` and `-`");
    Err(NameError { what, name: name.to_owned(), help })
}

/// A netgroup or a network, written as in rules: `netgroup web`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct Group {
    kind: Kind,
    name: Arc<str>,
}

impl Group {
    /// The group of this kind and name.
    ///
    /// # Errors
    /// Tasks cannot use a group with this name.
    pub fn new(kind: Kind, name: &str) -> Result<Self, NameError> {
        check_name(kind.keyword(), name)?;
        let help = match kind {
            Kind::Network if RESERVED.contains(&name) => {
                "choose another name: Docker reserves this one for a built-in network mode"
            }
            // Reject dots, because Mesos looks up a task's address by a dot-separated path that contains the network
            // name (src/docker/docker.cpp of 0.28).
            Kind::Network if name.contains('.') => {
                "replace the dot with `-` or `_`: the Mesos agent cannot look up task addresses in a \
                 network whose name has a dot"
            }
            Kind::Network if name.starts_with(['_', '-']) => "begin the name with a letter or a digit",
            _ => return Ok(Self { kind, name: name.into() }),
        };
        Err(NameError { what: kind.keyword(), name: name.to_owned(), help: help.to_owned() })
    }

    /// The netgroup `public`.
    pub fn public() -> Self {
        Self { kind: Kind::Netgroup, name: PUBLIC.into() }
    }

    /// Whether this is the netgroup `public`.
    pub fn is_public(&self) -> bool {
        self.kind == Kind::Netgroup && self.name() == PUBLIC
    }

    /// Whether the group is a netgroup or a Docker network.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the group's name. If `others` has a group with the same name but a different kind, the name is prefixed
    /// with the kind, as in `network:web`.
    pub fn label<'a>(&self, others: impl IntoIterator<Item = &'a Self>) -> String {
        match others.into_iter().any(|other| other.name == self.name && other.kind != self.kind) {
            true => self.full_label(),
            false => self.name().to_owned(),
        }
    }

    /// The group's name, prefixed with its kind.
    pub(super) fn full_label(&self) -> String {
        format!("{}:{}", self.kind, self.name)
    }

    /// The header of the group's TOML table in the inventory, such as `[netgroups.web]`.
    pub fn header(&self) -> String {
        let quote = if self.name.contains('.') { "\"" } else { "" };
        format!("[{}s.{quote}{}{quote}]", self.kind, self.name)
    }

    /// Returns the name of a netgroup's Calico profile, which is also the netgroup's tag. Returns `None` for a Docker
    /// network, whose profile and tag are named after a network ID that only the running cluster knows.
    pub(super) fn profile_name(&self) -> Option<String> {
        let prefix = if self.is_public() { "" } else { NETGROUP_PREFIX };
        (self.kind == Kind::Netgroup).then(|| format!("{prefix}{}", self.name))
    }

    /// The netgroup whose profile has this name.
    pub(super) fn of_profile(profile: &str) -> Option<Self> {
        let group =
            Self::new(Kind::Netgroup, profile.strip_prefix(NETGROUP_PREFIX).unwrap_or(profile)).ok()?;
        (group.profile_name()? == profile).then_some(group)
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}

impl From<Group> for String {
    fn from(group: Group) -> Self {
        group.to_string()
    }
}

impl TryFrom<String> for Group {
    type Error = Explanation;

    fn try_from(text: String) -> Result<Self, Explanation> {
        let group =
            text.split_once(' ').and_then(|(kind, name)| Self::new(Kind::of_keyword(kind)?, name).ok());
        group.ok_or_else(|| format!("`{text}` is neither a netgroup nor a network").into())
    }
}

/// A label that a profile attaches to its tasks, and that rules can match.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Tag {
    /// The tag of a group's members.
    Group(Group),
    /// A tag that does not identify a task group.
    Plain(Arc<str>),
}

impl Tag {
    /// Parses a tag name. For example, `ng_web` is the tag of the netgroup `web`.
    ///
    /// # Errors
    /// The name is not valid for a tag.
    pub fn new(name: &str) -> Result<Self, NameError> {
        match Group::of_profile(name) {
            Some(group) => Ok(Self::Group(group)),
            None => check_name("tag", name).map(|()| Self::Plain(name.into())),
        }
    }

    /// The group that this tag identifies, if any.
    pub fn group(&self) -> Option<&Group> {
        match self {
            Self::Group(group) => Some(group),
            Self::Plain(_) => None,
        }
    }

    /// The tag's name in Calico. `None` for a network, whose tag is an ID that is only known in the cluster.
    pub fn name(&self) -> Option<String> {
        match self {
            Self::Group(group) => group.profile_name(),
            Self::Plain(name) => Some(name.to_string()),
        }
    }

    /// Returns the host name if this is a per-host tag. All Mesos containerizer tasks on a host share such a tag.
    pub(super) fn host(&self) -> Option<&str> {
        match self {
            Self::Group(_) => None,
            Self::Plain(name) => name.strip_prefix(HOST_PREFIX),
        }
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Group(group) => group.fmt(f),
            Self::Plain(name) => write!(f, "tag {name}"),
        }
    }
}

impl From<Tag> for String {
    fn from(tag: Tag) -> Self {
        tag.to_string()
    }
}

impl TryFrom<String> for Tag {
    type Error = Explanation;

    fn try_from(text: String) -> Result<Self, Explanation> {
        match text.strip_prefix("tag ") {
            Some(name) => Self::new(name).map_err(Explanation::from),
            None => Group::try_from(text).map(Self::Group),
        }
    }
}
