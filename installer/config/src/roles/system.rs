//! Settings of the operating system that a role requires: kernel modules and parameters, IP protocols, SELinux types.

use schemars::JsonSchema;
use serde::Deserialize;

use super::port::variable;
use model::diagnostic::{InvalidValue, NumberOrText, Spanned};
use model::{HostPath, SystemWord, VarName};

/// A kernel module.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleModule {
    /// Its name.
    #[schemars(extend("examples" = ["xt_set"]))]
    pub name: SystemWord,
    /// A variable of type bool that controls whether the module is loaded. Without this key, the module is always
    /// loaded.
    pub when: Option<Spanned<VarName>>,
}

/// A kernel parameter.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleSysctl {
    /// Its name, separated by dots.
    #[schemars(extend("examples" = ["net.ipv4.ip_forward"]))]
    pub key: SystemWord,
    /// A number, or the name of a variable of type integer.
    #[schemars(extend("examples" = [1]))]
    pub value: Spanned<SysctlValue>,
}

/// The value of a kernel parameter.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "NumberOrText")]
#[schemars(!try_from, untagged)]
pub enum SysctlValue {
    /// A number.
    Number(u32),
    /// The name of a variable of type integer.
    Var(VarName),
}

impl TryFrom<NumberOrText> for SysctlValue {
    type Error = InvalidValue;

    fn try_from(value: NumberOrText) -> Result<Self, InvalidValue> {
        match value {
            NumberOrText::Number(number) => u32::try_from(number).map(Self::Number).map_err(|_| {
                InvalidValue::new(
                    format!("{number} is out of range"),
                    format!("use a number from 0 to {}", u32::MAX),
                )
            }),
            NumberOrText::Text(text) => variable(&text).map(Self::Var),
        }
    }
}

/// An IP protocol other than TCP and UDP.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleProtocol {
    /// Its number, as in /etc/protocols.
    #[schemars(extend("examples" = [4]))]
    pub number: u8,
    /// The purpose, in a few words.
    #[schemars(extend("examples" = ["IP-in-IP tunnels"]))]
    pub description: String,
    /// A variable of type bool that controls whether the firewall accepts the protocol. Without this key, it always
    /// does.
    pub when: Option<Spanned<VarName>>,
}

/// The SELinux type of a path and everything below it.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleLabel {
    /// The path.
    #[schemars(extend("examples" = ["/srv/web"]))]
    pub path: HostPath,
    /// The type.
    #[serde(rename = "type")]
    #[schemars(extend("examples" = ["bin_t"]))]
    pub kind: SystemWord,
}
