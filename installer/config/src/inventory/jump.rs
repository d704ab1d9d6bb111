//! Jump hosts: `jump = "ops@bastion.example.org:2222"`, a list of them, or `"none"`.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Deserialize, Deserializer, SeqAccess, Visitor};

use model::diagnostic::{InvalidValue, STRING_OR};

pub use transport::ssh::Target as JumpHost;

/// The SSH jump hosts used to reach a host, starting with the one that the operator's machine connects to.
#[derive(Debug, Clone)]
pub(super) struct Jump(pub(super) Vec<JumpHost>);

/// One entry in a list of jump hosts.
#[derive(serde::Deserialize)]
#[serde(try_from = "String")]
struct Hop(JumpHost);

impl TryFrom<String> for Hop {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        // Keep the part before `@` out of messages, because it may contain a password.
        let shown = text.rsplit('@').next().unwrap_or_default();
        let refused = || {
            InvalidValue::new(
                format!("`{shown}` is not a valid jump host"),
                "write [USER@]HOST[:PORT], or a list for several jump hosts",
            )
        };
        if text == "none" {
            return Err(InvalidValue::new(
                "`none` is not allowed in a list of jump hosts",
                "write `jump = \"none\"`, without a list",
            ));
        }
        if text.starts_with("ssh ") || text.contains("%h") {
            return Err(InvalidValue::new(
                "expected a jump host, found a command",
                "write only [USER@]HOST[:PORT], or set the command as `ProxyCommand` in ~/.ssh/config",
            ));
        }
        let hop: JumpHost = text.parse().map_err(|_| refused())?;
        match hop.user.as_ref().and_then(|user| user.split_once(':')) {
            Some((user, _)) => Err(InvalidValue::new(
                "a jump host cannot have a password",
                format!("write `{user}@{shown}`, and use an SSH key to log in to the jump host"),
            )),
            None => Ok(Self(hop)),
        }
    }
}

impl JsonSchema for Jump {
    fn schema_name() -> Cow<'static, str> {
        "Jump".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let one = json_schema!({"type": "string", "pattern": r"^[^\s,]+$"});
        json_schema!({
            "anyOf": [one, {"type": "array", "items": one}],
            "examples": ["ops@bastion.example.org:2222"],
        })
    }
}

impl<'de> Deserialize<'de> for Jump {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct OneOrMore;

        impl<'de> Visitor<'de> for OneOrMore {
            type Value = Jump;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{STRING_OR} a list of strings")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Jump, E> {
                if text == "none" {
                    return Ok(Jump(Vec::new()));
                }
                Hop::try_from(text.to_owned()).map(|hop| Jump(vec![hop.0])).map_err(E::custom)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Jump, A::Error> {
                let mut hops = Vec::new();
                while let Some(Hop(hop)) = items.next_element()? {
                    hops.push(hop);
                }
                Ok(Jump(hops))
            }
        }

        deserializer.deserialize_any(OneOrMore)
    }
}
