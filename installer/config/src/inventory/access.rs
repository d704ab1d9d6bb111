//! `[access]`: access to the services of the cluster by network and by credentials.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use super::path::LocalPath;
use crate::client::{Client, cover_all_addresses, parse_network};
use model::diagnostic::{Diagnostic, Document, InvalidValue, Kind, Place, Spanned, Value};

/// Access to the services of the cluster: networks and credentials.
#[derive(Debug, Clone, Default)]
pub struct Access {
    pub firewall: Firewall,
    /// The secrets file. If this is `None`, services require no credentials.
    pub secrets: Option<Utf8PathBuf>,
    /// The location of the `secrets` key, or the start of the inventory if the key is omitted.
    pub(crate) secrets_place: Option<Place>,
}

/// The packet filter, and the clients that the inventory admits.
#[derive(Debug, Clone, Default)]
pub struct Firewall {
    pub kind: FirewallKind,
    /// The networks of `from`.
    pub operators: Vec<Ipv4Net>,
    /// The location of the widest network of `from`.
    pub(crate) operators_place: Option<Place>,
    /// Additional clients, by the variable of the port.
    pub clients: BTreeMap<Spanned<String>, Vec<Spanned<Client>>>,
}

impl Firewall {
    /// Returns a warning if `from` covers all addresses and no firewall of the site is declared.
    pub fn open_to_everyone(&self) -> Option<Diagnostic> {
        let is_open =
            self.kind != FirewallKind::External && cover_all_addresses(self.operators.iter().copied());
        let place = self.operators_place.as_ref().filter(|_| is_open)?;
        let message =
            "`from` admits every address, and whoever reaches an agent's port can run commands as root";
        Some(
            Diagnostic::new(place, message).help("list only the operators' own addresses in `[access] from`"),
        )
    }
}

/// What protects the cluster's ports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FirewallKind {
    /// An nftables table that the tool installs. It admits only the clients of each port.
    #[default]
    Nftables,
    /// Only the host's firewalld. `plan` and `verify` warn if it is not running.
    Host,
    /// A firewall that you manage.
    External,
}

/// Access to the services of the cluster: networks and credentials.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AccessTable {
    /// What protects the cluster's ports. With any value, the tool opens them in firewalld if it is running.
    #[schemars(extend("default" = "nftables"))]
    firewall: Option<FirewallKind>,
    /// The addresses or networks of the operators' machines. Whoever is listed controls the cluster: besides the web
    /// interfaces and DNS they reach the agents, where any client can run commands as root. firewalld alone admits them
    /// to all ports.
    #[serde(default)]
    #[schemars(extend("examples" = [["10.1.2.3"]]))]
    from: Vec<Spanned<Network>>,
    /// Additional clients of single ports, by the port's variable: networks, roles, or `tasks`.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "marathon_port": ["10.0.5.0/24", "tasks"] }]))]
    clients: BTreeMap<Spanned<String>, Vec<Spanned<Client>>>,
    /// The file with the roles' secret variables, relative to the inventory. `plan` and `apply` add missing secrets to
    /// the file. With `false`, services require no credentials.
    #[schemars(extend("default" = DEFAULT_SECRETS, "anyOf" = [{ "type": "string" }, { "enum": [false] }]))]
    secrets: Option<Value>,
}

const DEFAULT_SECRETS: &str = "secrets.toml";

impl AccessTable {
    /// The keys without a value whose defaults turn a protection on.
    pub(super) fn omitted(&self) -> impl Iterator<Item = &'static str> + use<> {
        let keys = [("access.firewall", self.firewall.is_none()), ("access.secrets", self.secrets.is_none())];
        keys.into_iter().filter_map(|(key, is_omitted)| is_omitted.then_some(key))
    }

    /// Converts the `[access]` table to an `Access`, and resolves the path of the secrets file. `start` is the start of
    /// the inventory.
    pub(super) fn check(self, start: &Place, base: &PathBase, document: &mut Document) -> Access {
        let widest = self.from.iter().min_by_key(|network| network.value.0.prefix_len());
        let operators_place = widest.map(|network| network.place.clone());
        let operators = self.from.iter().map(|network| network.value.0).collect();
        let kind = self.firewall.unwrap_or_default();
        let default = || Some(base.resolve(DEFAULT_SECRETS));
        let secrets = self.secrets.as_ref().map_or_else(default, |value| {
            secrets_file(value, base).unwrap_or_else(|diagnostic| {
                document.push(diagnostic);
                default()
            })
        });
        Access {
            firewall: Firewall { kind, operators, operators_place, clients: self.clients },
            secrets_place: Some(self.secrets.map_or_else(|| start.clone(), |value| value.place)),
            secrets,
        }
    }
}

fn secrets_file(value: &Value, base: &PathBase) -> Result<Option<Utf8PathBuf>, Diagnostic> {
    match &value.kind {
        Kind::Bool(false) => Ok(None),
        Kind::String(text) if !["false", "true"].contains(&text.as_str()) => {
            LocalPath::at(text, &value.place)?.resolve(&value.place, base).map(Some)
        }
        _ => Err(Diagnostic::new(&value.place, "`secrets` must be the path of a file, or `false`").help(
            format!("remove the key to use {DEFAULT_SECRETS}, or write `secrets = false` to run without credentials"),
        )),
    }
}

/// One IPv4 address, or a network such as `10.1.2.0/28`.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^[0-9]{1,3}(\.[0-9]{1,3}){3}(/[0-9]{1,2})?$"))]
struct Network(#[schemars(with = "String")] Ipv4Net);

impl TryFrom<String> for Network {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        parse_network(&text).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_and_addresses_are_read() {
        let read = |text: &str| Network::try_from(text.to_owned()).map(|network| network.0.to_string());
        assert_eq!(read("10.0.0.0/8").as_deref(), Ok("10.0.0.0/8"));
        assert_eq!(read("10.1.2.3").as_deref(), Ok("10.1.2.3/32"));
        assert_eq!(read("10.1.2.3/8").unwrap_err().help, "write \"10.0.0.0/8\"");
        for bad in ["", "10.0.0.0/33", "fd00::/8", "here"] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }
}
