//! `[policy]`: how the network policy of an inventory is applied.

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::Spanned;
use model::{ContainerizerName, RoleName, VarName};
use policy::Kind;

/// How `[netgroups]` and `[networks]` of the inventory are applied. One host of the run does it for the whole cluster: one with the
/// plugin for networks, or in a cluster without that plugin one with that for net-groups.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RolePolicy {
    /// The template of the Python program that reads and writes the stored policy.
    #[schemars(extend("examples" = ["web/policy.py"]))]
    pub program: Spanned<String>,
    /// What puts tasks into net-groups.
    pub netgroups: PolicyPlugin,
    /// What puts tasks into networks.
    pub networks: PolicyPlugin,
    /// The variable with the address pool of tasks.
    pub pool: VarName,
    /// The variable that says whether hosts reach tasks through a tunnel.
    pub tunnel: VarName,
    /// The variable with the names of profiles that exist without a table.
    pub other_profiles: VarName,
    /// The variable with the port at which executors reach their agent.
    pub agent_port: VarName,
}

/// What puts tasks into groups of one kind.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyPlugin {
    /// The role of the plugin.
    pub role: RoleName,
    /// The containerizer with which agents get that role.
    pub containerizer: ContainerizerName,
}

impl RolePolicy {
    /// The plugin for a kind of groups.
    pub fn plugin(&self, kind: Kind) -> &PolicyPlugin {
        match kind {
            Kind::Netgroup => &self.netgroups,
            Kind::Network => &self.networks,
        }
    }
}
