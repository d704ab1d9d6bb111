//! `[access]`: access to the services of the cluster by network and by credentials.

use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use super::path::{LocalPath, resolve};
use model::diagnostic::{Document, InvalidValue, Place, Spanned};

/// Access to the services of the cluster: networks and credentials.
#[derive(Debug, Clone, Default)]
pub struct Access {
    /// Networks that may connect to the cluster's ports, in addition to the cluster's own hosts.
    pub from: Vec<Ipv4Net>,
    /// The secrets file. If this is `None`, services require no credentials.
    pub secrets: Option<Utf8PathBuf>,
    /// The location of the `secrets` key in the inventory.
    pub(crate) secrets_place: Option<Place>,
}

/// Access to the services of the cluster: networks and credentials.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AccessTable {
    /// Networks that may connect to the cluster's ports, in addition to the cluster's own hosts. This applies only
    /// where firewalld is running.
    #[serde(default)]
    #[schemars(extend("examples" = [["10.0.0.0/8"]]))]
    from: Vec<Network>,
    /// The file with the roles' secret variables, relative to the inventory. `plan` and `apply` add missing secrets to
    /// the file. Without this key, services require no credentials.
    #[schemars(extend("examples" = ["secrets.toml"]))]
    secrets: Option<Spanned<LocalPath>>,
}

impl AccessTable {
    /// Converts the `[access]` table to an `Access`, and resolves the path of the secrets file.
    pub(super) fn check(self, base: &PathBase, document: &mut Document) -> Access {
        Access {
            from: self.from.into_iter().map(|network| network.0).collect(),
            secrets_place: self.secrets.as_ref().map(|path| path.place.clone()),
            secrets: self.secrets.map(|path| resolve(path, base, document).value),
        }
    }
}

/// A network such as `10.0.0.0/8`, or one IPv4 address.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^[0-9]{1,3}(\.[0-9]{1,3}){3}(/[0-9]{1,2})?$"))]
struct Network(#[schemars(with = "String")] Ipv4Net);

impl TryFrom<String> for Network {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let address = text.parse::<Ipv4Addr>().map(Ipv4Net::from);
        let network = address.or_else(|_| text.parse::<Ipv4Net>()).map_err(|_| {
            InvalidValue::new(
                format!("`{text}` is not a valid IPv4 network"),
                "write a network such as \"10.0.0.0/8\", or a single address",
            )
        })?;
        if network.trunc() != network {
            let help = format!("write \"{}\"", network.trunc());
            return Err(InvalidValue::new(
                format!("`{text}` is not a network address: it has host bits set"),
                help,
            ));
        }
        Ok(Self(network))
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
