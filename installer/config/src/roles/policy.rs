//! `[policy]`: how the network policy of an inventory is applied.

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::Spanned;
use model::{ContainerizerName, RoleName, VarName};
use policy::Kind;

/// How the inventory's network policy (`[netgroups]` and `[networks]`) is applied. One host applies the policy for the
/// whole cluster. This is a host with the `networks` plugin or, if the cluster has no such host, a host with the
/// `netgroups` plugin.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RolePolicy {
    /// The template of the Python program that reads and writes the stored policy.
    #[schemars(extend("examples" = ["web/policy.py"]))]
    pub program: Spanned<String>,
    /// The plugin that assigns tasks to netgroups.
    pub netgroups: PolicyPlugin,
    /// The plugin that assigns tasks to networks.
    pub networks: PolicyPlugin,
    /// The variable that holds the IP pool for tasks.
    pub pool: VarName,
    /// The variable that controls whether hosts reach tasks through a tunnel.
    pub tunnel: VarName,
    /// The variable that lists additional Calico profiles, which exist although the inventory has no `[netgroups]` or
    /// `[networks]` table for them.
    pub other_profiles: VarName,
    /// The variable that holds the port at which executors reach their agent.
    pub agent_port: VarName,
}

/// The plugin that assigns tasks to netgroups or to networks.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyPlugin {
    /// The role of the plugin.
    pub role: RoleName,
    /// The containerizer that an agent must use to get the plugin's role.
    pub containerizer: ContainerizerName,
}

impl RolePolicy {
    /// The plugin for netgroups or for networks, according to `kind`.
    pub fn plugin(&self, kind: Kind) -> &PolicyPlugin {
        match kind {
            Kind::Netgroup => &self.netgroups,
            Kind::Network => &self.networks,
        }
    }
}
