//! `[layout]`: the hosts of a new inventory that get a role. `[[containerizers]]`: the containerizers that an
//! inventory can select.

use schemars::JsonSchema;
use serde::Deserialize;

use model::ContainerizerName;
use model::diagnostic::Spanned;

/// Assigns the role to hosts in the inventories that `init` and `lab up` write.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleLayout {
    /// The kind of hosts: `masters` or `agents`.
    #[schemars(extend("examples" = ["masters"]))]
    pub hosts: HostKind,
}

/// The kind of a host in a new inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HostKind {
    /// Runs the cluster's management services.
    Masters,
    /// Runs tasks.
    Agents,
}

/// A containerizer, which runs the containers of agents and can be selected in the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleContainerizer {
    /// The containerizer's name, as used in the inventory and in the `containerizer` keys of role files.
    #[schemars(extend("examples" = ["jail"]))]
    pub name: Spanned<ContainerizerName>,
    /// A description, in a sentence.
    #[schemars(extend("examples" = ["What it is"]))]
    pub description: String,
}
