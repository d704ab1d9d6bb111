//! `[[ports]]`: ports that a role's services listen on, and references to variables.

use std::fmt;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::client::Client;
use model::diagnostic::{InvalidValue, NumberOrText, Spanned, TimeSpan};
use model::{HostPath, PortRange, VarName};

/// A port or range of ports that the role's services listen on.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RolePort {
    /// A port number, a range such as "20001-29999", or the name of a variable of type port or port-range.
    pub port: Spanned<PortRef>,
    /// Its protocol.
    #[serde(default)]
    pub protocol: Protocol,
    /// Whether the service binds only `host.listen`, so that other programs may use this port on other addresses.
    #[serde(default)]
    pub listen_only: bool,
    /// The purpose, in a few words.
    #[schemars(extend("examples" = ["clients"]))]
    pub description: String,
    /// The name of the web interface on this port, if there is one. The first `apply` of a cluster prints the
    /// interface's addresses when it finishes.
    #[serde(default)]
    #[schemars(extend("examples" = ["Dashboard"]))]
    pub web: Option<String>,
    /// Who may connect. With `[access] firewall = "nftables"`, all others are rejected. Without this key, that firewall
    /// does not filter the port.
    #[schemars(extend("examples" = [["dependents", "operators"]]))]
    pub clients: Option<Vec<Spanned<Client>>>,
    /// The clients that firewalld accepts, if it is running.
    #[serde(default)]
    pub audience: Audience,
    /// Variables of type cidr that hold additional networks for firewalld to accept, such as that of the tasks.
    #[serde(default)]
    #[schemars(extend("examples" = [["ip_pool"]]))]
    pub networks: Vec<Spanned<VarName>>,
}

/// The clients of a port.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(extend("default" = "cluster"))]
pub enum Audience {
    /// The cluster's hosts and the networks of `[access]` in the inventory.
    #[default]
    Cluster,
    /// Everyone. Intended for application ports.
    Everyone,
}

/// A port's protocol.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(extend("default" = "tcp"))]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        })
    }
}

/// A port number, or the name of a variable of type port.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "NumberOrText")]
#[schemars(!try_from, untagged, extend("examples" = [8080]))]
pub enum PortRef {
    /// The number.
    Number(#[schemars(range(min = 1))] u16),
    /// A range, which is invalid for health checks.
    Range(PortRange),
    /// The name of a variable.
    Var(VarName),
}

impl TryFrom<NumberOrText> for PortRef {
    type Error = InvalidValue;

    fn try_from(value: NumberOrText) -> Result<Self, InvalidValue> {
        match value {
            NumberOrText::Number(number) => match u16::try_from(number) {
                Ok(number) if number > 0 => Ok(Self::Number(number)),
                _ => Err(InvalidValue::new(
                    format!("{number} is not a valid port"),
                    "use a number from 1 to 65535",
                )),
            },
            NumberOrText::Text(text) if text.starts_with(|c: char| c.is_ascii_digit()) => {
                text.parse().map(Self::Range)
            }
            NumberOrText::Text(text) => variable(&text).map(Self::Var),
        }
    }
}

/// A directory, as a path or as the name of a variable of type path.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub enum PathRef {
    /// The path.
    Path(HostPath),
    /// The name of a variable.
    Var(VarName),
}

impl TryFrom<String> for PathRef {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        match text.strip_prefix('/') {
            Some(_) => text.parse().map(Self::Path),
            None => variable(&text).map(Self::Var),
        }
    }
}

/// A duration, or the name of a variable of type duration.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub enum TimeRef {
    /// The duration.
    Span(TimeSpan),
    /// The variable.
    Var(VarName),
}

impl TryFrom<String> for TimeRef {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        match text.starts_with(|first: char| first.is_ascii_digit()) {
            true => text.try_into().map(Self::Span),
            false => variable(&text).map(Self::Var),
        }
    }
}

/// Parses `text` as a variable name.
pub(super) fn variable(text: &str) -> Result<VarName, InvalidValue> {
    Ok(text.parse::<VarName>()?)
}
