//! `[[rights]]`: ACLs for the keys that a role's programs use in a store on other hosts, such as etcd.

use model::diagnostic::Spanned;
use model::{KeyPattern, RoleName};
use schemars::JsonSchema;
use serde::Deserialize;

/// The keys that this role's programs use in a store such as etcd. With TLS, a host's certificate grants access only to
/// the keys that the host's roles declare.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleRights {
    /// The role of the service, which has an `[ensemble]`.
    #[schemars(extend("examples" = ["store"]))]
    pub role: Spanned<RoleName>,
    /// Keys to read. A trailing `*` matches any suffix, and `{host}` stands for the host's name.
    #[serde(default)]
    #[schemars(extend("examples" = [["/web/*"]]))]
    pub read: Vec<KeyPattern>,
    /// Keys to create, change and delete, in the same format as `read`.
    #[serde(default)]
    #[schemars(extend("examples" = [["/web/hosts/{host}/*"]]))]
    pub write: Vec<KeyPattern>,
    /// Whether only the first host in the inventory that has this role gets this access. That host applies the
    /// cluster-wide settings.
    #[serde(default)]
    pub first_host: bool,
}
