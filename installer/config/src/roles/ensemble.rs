//! `[ensemble]`: hosts with a role that run one service together.

use model::diagnostic::Spanned;
use model::{FactName, VarName};
use schemars::JsonSchema;
use serde::Deserialize;

use super::PortRef;
use crate::inventory::Written;

/// Declares that the hosts with this role form an ensemble: they run one service together. Templates see the ensemble
/// as `ensembles.ROLE`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleEnsemble {
    /// The port that clients connect to: a number, or the name of a variable of type port.
    #[schemars(extend("examples" = ["web_port"]))]
    pub port: Spanned<PortRef>,
    /// A variable of type integer that holds the member number; 0 stands for the member's position in the inventory.
    /// Without this key, the position is always used.
    #[schemars(extend("examples" = ["web_number"]))]
    pub number: Option<Spanned<VarName>>,
    /// The inventory key (`servers` or `endpoints`) that lists the servers in `[external.ROLE]`. If `external` is not
    /// set, the role cannot be an external service.
    pub external: Option<Written>,
    /// The name of a fact of type text that reports a host's membership. The fact's first word is `empty`, `joining` or
    /// `member`, depending on whether the host has ensemble data. Optional words follow: `follower` or `leader` if the
    /// host is serving; `cluster=ID`; `number=NUMBER` for the host's own member number; `ID@ADDRESS` for each member in
    /// the host's member list; and `ID:NAME` for each member whose name is known.
    #[schemars(extend("examples" = ["web_member"]))]
    pub member: Option<Spanned<FactName>>,
    /// An extra DNS name that appears only in the certificates of ensemble members, so that members can reject other
    /// hosts. The name contains a `_`, so that it cannot be a host name.
    #[schemars(extend("examples" = ["web_member"]))]
    pub member_certificate: Option<VarName>,
    /// Whether a member must be stopped before it is removed from the other members' lists.
    #[serde(default)]
    pub leaves_stopped: bool,
    /// Whether an ensemble of two or more members changes by only one member at a time. The next member joins after all
    /// member lists have been updated. If `leaves_stopped` is also set, the last member to leave keeps running until
    /// the remaining members have restarted with the new list.
    #[serde(default)]
    pub changes_by_one: bool,
    /// Whether the members decide by majority. If so, an even number of members is rejected: for example, four members
    /// tolerate no more failures than three.
    #[serde(default = "by_majority")]
    pub majority: bool,
}

fn by_majority() -> bool {
    true
}
