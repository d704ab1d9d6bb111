//! `ssh = { … }` of hosts and groups: settings that override those of `[ssh]`, with ranges for several hosts.

use std::net::IpAddr;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::external::is_server;
use super::jump::{Jump, JumpHost};
use super::path::{LocalPath, resolve};
use super::{PathBase, Pattern, Ssh};
use model::UserName;
use model::diagnostic::{Diagnostic, Document, InvalidValue, NumberOrText, Place, Spanned, quantity};

/// SSH settings that override `[ssh]`. A range in `address`, `port` or `identity_file` assigns one value to each host.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-known-as" = {
    "bastion": "jump",
    "gateway": "jump",
    "host": "address",
    "hostname": "address",
    "jump_host": "jump",
    "key": "identity_file",
    "key_file": "identity_file",
    "private_key": "identity_file",
    "proxy_command": "jump",
    "proxy_jump": "jump",
    "proxyjump": "jump",
    "remote_user": "user",
    "username": "user",
}))]
pub(super) struct OwnSshTable {
    /// The name or IP address for SSH, if it differs from the address that other hosts use.
    #[schemars(extend("examples" = ["203.0.113.7", "203.0.113.{11..13}"]))]
    address: Option<Spanned<Addresses>>,
    /// The SSH server's port.
    port: Option<Spanned<Ports>>,
    /// The login user.
    #[schemars(extend("examples" = ["root"]))]
    user: Option<UserName>,
    /// The private key.
    #[schemars(extend("examples" = ["keys/admin", "machines/agent-{1..3}/private_key"]))]
    identity_file: Option<Spanned<LocalPath>>,
    /// The jump hosts, as `[USER@]HOST[:PORT]`: one, or a list in order. `"none"` connects directly, regardless of
    /// groups, `[ssh]` and `~/.ssh/config`.
    jump: Option<Jump>,
}

/// The addresses for SSH: one for all hosts, or one for each.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
struct Addresses(Vec<String>);

/// The ports of SSH servers: one for all hosts, or one for each.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "NumberOrText")]
#[schemars(!try_from, untagged)]
enum Ports {
    /// A port.
    One(#[schemars(range(min = 1))] u16),
    /// A range such as `"{2201..2203}"`.
    Each(#[schemars(with = "String", extend("pattern" = r"^[0-9{}.,]+$"))] Vec<u16>),
}

impl TryFrom<String> for Addresses {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let pattern = Pattern::parse(&text)?;
        let address = |text: String| match is_address_or_name(&text) {
            true => Ok(text),
            false if text.contains('@') => Err(InvalidValue::new(
                format!("address `{text}` includes a user name"),
                "write only the address, and set `user` separately",
            )),
            false if text.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() => Err(InvalidValue::new(
                format!("address `{text}` includes brackets"),
                "write only the address, and set `port` separately",
            )),
            false if text.contains(':') => Err(InvalidValue::new(
                format!("address `{text}` includes a port"),
                "write only the address, and set `port` separately",
            )),
            false => Err(InvalidValue::new(
                format!("`{text}` is not a valid host name or IP address"),
                "write an address such as 203.0.113.7",
            )),
        };
        pattern.expand().into_iter().map(address).collect::<Result<_, _>>().map(Self)
    }
}

/// Whether a text is an IP address or a name.
fn is_address_or_name(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || is_server(text)
}

impl TryFrom<NumberOrText> for Ports {
    type Error = InvalidValue;

    fn try_from(value: NumberOrText) -> Result<Self, InvalidValue> {
        let port = |number: Option<u16>, text: &str| match number.filter(|port| *port > 0) {
            Some(port) => Ok(port),
            None => Err(InvalidValue::new(
                format!("`{text}` is not a valid port"),
                "use a number from 1 to 65535, or a range such as \"{2201..2203}\"",
            )),
        };
        match value {
            NumberOrText::Number(number) => {
                port(u16::try_from(number).ok(), &number.to_string()).map(Self::One)
            }
            NumberOrText::Text(text) => {
                let texts = Pattern::parse(&text)?.expand();
                texts
                    .iter()
                    .map(|text| port(text.parse().ok(), text))
                    .collect::<Result<_, _>>()
                    .map(Self::Each)
            }
        }
    }
}

/// The validated SSH settings of a host or group.
#[derive(Debug, Clone, Default)]
pub(super) struct OwnSsh {
    addresses: Option<Spanned<Vec<String>>>,
    ports: Option<Spanned<Vec<u16>>>,
    user: Option<String>,
    identity_files: Option<Spanned<Vec<Spanned<Utf8PathBuf>>>>,
    jump: Option<Vec<JumpHost>>,
}

impl OwnSshTable {
    pub(super) fn check(self, base: &PathBase, document: &mut Document) -> OwnSsh {
        let ports = |ports| match ports {
            Ports::One(port) => vec![port],
            Ports::Each(ports) => ports,
        };
        OwnSsh {
            addresses: self.address.map(|Spanned { value, place }| Spanned::new(value.0, place)),
            ports: self.port.map(|Spanned { value, place }| Spanned::new(ports(value), place)),
            user: self.user.map(String::from),
            identity_files: self.identity_file.map(|path| {
                let resolved = resolve(path, base, document);
                let texts = Pattern::parse(resolved.as_str()).map(|pattern| pattern.expand());
                let texts = texts.unwrap_or_else(|_| vec![resolved.to_string()]);
                let files = texts.into_iter().map(|text| Spanned::new(text.into(), resolved.place.clone()));
                Spanned::new(files.collect(), resolved.place.clone())
            }),
            jump: self.jump.map(|jump| jump.0),
        }
    }
}

impl OwnSsh {
    /// Returns the SSH settings for one host. `index` is the host's position in its `[[hosts]]` table or group, and
    /// selects the host's value from each range. Settings that `self` does not define come from `otherwise`.
    pub(super) fn over(&self, otherwise: Ssh, index: usize) -> Ssh {
        /// Returns the only value if there is just one, and otherwise the value at `index`.
        fn at<T: Clone>(all: Option<&Spanned<Vec<T>>>, index: usize) -> Option<T> {
            all.and_then(|all| if all.len() == 1 { all.first() } else { all.get(index) }).cloned()
        }
        Ssh {
            address: at(self.addresses.as_ref(), index).or(otherwise.address),
            port: at(self.ports.as_ref(), index).or(otherwise.port),
            user: self.user.clone().or(otherwise.user),
            identity_file: at(self.identity_files.as_ref(), index).or(otherwise.identity_file),
            jump: self.jump.clone().or(otherwise.jump),
            ..otherwise
        }
    }

    /// Reports each SSH setting that has a range, such as `{1..3}`, with a different number of values than there are
    /// `hosts`.
    pub(super) fn fits(&self, hosts: usize, document: &mut Document) {
        let mut check = |count: usize, place: &Place, what: &str| {
            if count != 1 && count != hosts {
                let message = format!(
                    "the range does not match the number of hosts: found {count} SSH {what} for {}",
                    quantity(hosts, "host")
                );
                let help = "write one value for all hosts, or a range with one value per host";
                document.push(Diagnostic::new(place, message).help(help));
            }
        };
        self.addresses.iter().for_each(|all| check(all.len(), &all.place, "addresses"));
        self.ports.iter().for_each(|all| check(all.len(), &all.place, "ports"));
        self.identity_files.iter().for_each(|all| check(all.len(), &all.place, "key files"));
    }
}
