//! `listen`: the address that a host's services listen on, if it differs from the address that other hosts connect to.

use std::net::{IpAddr, Ipv4Addr};

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::InvalidValue;

/// The wildcard address, which stands for all interfaces.
const EVERYWHERE: &str = "0.0.0.0";

/// The value `"0.0.0.0"` (all interfaces), which is the only `listen` address that several hosts can share.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("enum" = ["0.0.0.0"]))]
pub(super) struct Everywhere(#[schemars(with = "String")] ());

impl TryFrom<String> for Everywhere {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        match text.as_str() {
            EVERYWHERE => Ok(Self(())),
            _ if text.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback()) => {
                Err(InvalidValue::new(
                    format!("`{text}` is a loopback address, which other hosts cannot reach"),
                    format!("write \"{EVERYWHERE}\" for all interfaces"),
                ))
            }
            _ if text.parse::<Ipv4Addr>().is_err() => Err(InvalidValue::new(
                format!("`{text}` is not a valid IPv4 address"),
                format!("write \"{EVERYWHERE}\" for all interfaces"),
            )),
            _ => Err(InvalidValue::new(
                format!("several hosts cannot listen on the same address `{text}`"),
                format!(
                    "set `listen` for each host in `[[hosts]]`, or write \"{EVERYWHERE}\" for all \
                     interfaces"
                ),
            )),
        }
    }
}

impl From<Everywhere> for IpAddr {
    fn from(_: Everywhere) -> Self {
        Self::V4(Ipv4Addr::UNSPECIFIED)
    }
}
