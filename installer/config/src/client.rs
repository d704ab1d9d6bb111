//! The clients of a port, as role files and the inventory list them.

use std::fmt;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::{InvalidValue, list};
use model::{RoleName, VarName};

/// Who may connect to a port: the hosts with a role; `dependents`, the hosts with a role that needs or calls the port's
/// role; all `hosts`; `local-tasks`, those of the port's own host; the `tasks` and local users of all agents;
/// `operators`, the networks in `[access] from`; `everyone`; a network; or `vars.NAME`, a variable that is a network or a
/// table with addresses as keys.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub enum Client {
    Role(RoleName),
    Dependents,
    Hosts,
    LocalTasks,
    Tasks,
    Operators,
    Everyone,
    Network(#[schemars(with = "String")] Ipv4Net),
    Var(VarName),
}

static KEYWORDS: [(&str, Client); 6] = [
    ("dependents", Client::Dependents),
    ("hosts", Client::Hosts),
    ("local-tasks", Client::LocalTasks),
    ("tasks", Client::Tasks),
    ("operators", Client::Operators),
    ("everyone", Client::Everyone),
];

impl Client {
    pub fn network(&self) -> Option<Ipv4Net> {
        match self {
            Self::Network(network) => Some(*network),
            _ => None,
        }
    }

    pub(crate) fn keywords<'a>() -> impl Iterator<Item = &'a str> {
        KEYWORDS.iter().map(|(word, _)| *word)
    }
}

impl TryFrom<String> for Client {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        if let Some((_, client)) = KEYWORDS.iter().find(|(word, _)| *word == text) {
            return Ok(client.clone());
        }
        if let Some(name) = text.strip_prefix("vars.") {
            return Ok(Self::Var(name.parse()?));
        }
        if text.contains(['.', ':', '/']) {
            return parse_network(&text).map(Self::Network);
        }
        text.parse().map(Self::Role).map_err(|_| {
            InvalidValue::new(
                format!("`{text}` is not a valid client"),
                format!("write a network, a role, or one of {}", list(Self::keywords())),
            )
        })
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Role(role) => write!(f, "{role}"),
            Self::Network(network) => write!(f, "{network}"),
            Self::Var(name) => write!(f, "vars.{name}"),
            _ => f.write_str(KEYWORDS.iter().find(|(_, client)| client == self).map_or("", |(word, _)| word)),
        }
    }
}

/// Parses a network such as `10.0.0.0/8`, or one IPv4 address.
pub(crate) fn parse_network(text: &str) -> Result<Ipv4Net, InvalidValue> {
    let address = text.parse::<Ipv4Addr>().map(Ipv4Net::from);
    let network = address.or_else(|_| text.parse::<Ipv4Net>()).map_err(|_| {
        InvalidValue::new(
            format!("`{text}` is not a valid IPv4 network"),
            "write a single address, or a network such as \"10.1.2.0/28\"",
        )
    })?;
    if network.trunc() != network {
        let help = format!("write \"{}\"", network.trunc());
        return Err(InvalidValue::new(
            format!("`{text}` is not a network address: it has host bits set"),
            help,
        ));
    }
    Ok(network)
}

pub(crate) fn cover_all_addresses(networks: impl Iterator<Item = Ipv4Net>) -> bool {
    Ipv4Net::aggregate(&networks.collect()).iter().any(|network| network.prefix_len() == 0)
}
