//! `[[rights]]`: the keys that the programs of a role use in a service of other hosts.

use model::diagnostic::Spanned;
use model::{KeyPattern, RoleName};
use schemars::JsonSchema;
use serde::Deserialize;

/// Keys that the programs of this role use in a service. With TLS, a host's certificate allows only the keys of its roles.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleRights {
    /// The role of the service, which has an `[ensemble]`.
    #[schemars(extend("examples" = ["store"]))]
    pub role: Spanned<RoleName>,
    /// Keys to read. `*` at the end stands for all keys that begin so, `{host}` for the host's name.
    #[serde(default)]
    #[schemars(extend("examples" = [["/web/*"]]))]
    pub read: Vec<KeyPattern>,
    /// Keys to create, change and delete, in the same form.
    #[serde(default)]
    #[schemars(extend("examples" = [["/web/hosts/{host}/*"]]))]
    pub write: Vec<KeyPattern>,
    /// Only for the role's first host in the inventory, which applies the settings of the cluster.
    #[serde(default)]
    pub first_host: bool,
}
