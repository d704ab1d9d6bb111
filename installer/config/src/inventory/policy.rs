//! `[netgroups.NAME]` and `[networks.NAME]`: the network policy, with its rules still as strings. [`crate::resolve`]
//! parses the rules.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::Spanned;

/// The `[netgroups]` or `[networks]` tables, by group name.
pub type PolicyTables = BTreeMap<Spanned<String>, PolicyTable>;

/// The policy rules of a netgroup (Mesos containerizer) or a network (Docker containerizer). The first matching rule
/// applies, and a connection that matches no rule is denied.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-known-as" = {
    "egress": "outbound",
    "inbound_rules": "inbound",
    "ingress": "inbound",
    "outbound_rules": "outbound",
}))]
pub struct PolicyTable {
    /// The rules for connections to the group's tasks. By default only the group's own tasks may connect, except that
    /// everyone may connect to the netgroup `public`.
    #[schemars(extend("examples" = [["allow tcp from cidr 10.0.0.0/8 to ports 80,443"]]))]
    pub inbound: Option<Spanned<Vec<Spanned<String>>>>,
    /// The rules for connections that the group's tasks open. By default all are allowed.
    #[schemars(extend("examples" = [["deny to cidr 10.9.0.0/16", "allow"]]))]
    pub outbound: Option<Spanned<Vec<Spanned<String>>>>,
    /// Additional tags for the group's tasks. A tag lets one rule match several groups.
    #[serde(default)]
    #[schemars(extend("examples" = [["monitored"]]))]
    pub tags: Vec<Spanned<String>>,
}
