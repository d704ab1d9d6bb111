//! `[netgroups.NAME]` and `[networks.NAME]`: the network policy as it is written. [`crate::resolve`] parses the rules.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::Spanned;

/// The tables of one kind, by the names of their groups.
pub type PolicyTables = BTreeMap<Spanned<String>, PolicyTable>;

/// The rules of a net-group or a network. The first rule that matches decides, and a connection without one is denied.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-known-as" = {
    "egress": "outbound",
    "inbound_rules": "inbound",
    "ingress": "inbound",
    "outbound_rules": "outbound",
}))]
pub struct PolicyTable {
    /// The rules for connections to its tasks. Without the key, only its own tasks may connect, or everyone for the net-group `public`.
    #[schemars(extend("examples" = [["allow tcp from cidr 10.0.0.0/8 to ports 80,443"]]))]
    pub inbound: Option<Spanned<Vec<Spanned<String>>>>,
    /// The rules for connections that its tasks open. Without the key, all are allowed.
    #[schemars(extend("examples" = [["deny to cidr 10.9.0.0/16", "allow"]]))]
    pub outbound: Option<Spanned<Vec<Spanned<String>>>>,
    /// Further tags of its tasks, with which one rule can name several groups.
    #[serde(default)]
    #[schemars(extend("examples" = [["monitored"]]))]
    pub tags: Vec<Spanned<String>>,
}
