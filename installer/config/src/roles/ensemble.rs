//! `[ensemble]`: hosts with a role that run one service together.

use model::diagnostic::Spanned;
use model::{FactName, VarName};
use schemars::JsonSchema;
use serde::Deserialize;

use super::PortRef;
use crate::inventory::Written;

/// Defines that the hosts with this role run one service together; templates see them as `ensembles.ROLE`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleEnsemble {
    /// The port that clients connect to: a number, or the name of a variable of type port.
    #[schemars(extend("examples" = ["web_port"]))]
    pub port: Spanned<PortRef>,
    /// A variable of type integer with the member's number; 0 stands for the member's position in the inventory.
    /// Without it, the position is always used.
    #[schemars(extend("examples" = ["web_number"]))]
    pub number: Option<Spanned<VarName>>,
    /// The key for the servers in `[external.ROLE]`. Without it the role cannot be an external service.
    pub external: Option<Written>,
    /// The fact of the type text with a host's membership. Its first word is `empty`, `joining` or `member`: whether
    /// the host has data of the ensemble. Optional words: `follower` or `leader` if it serves, `cluster=ID`,
    /// `number=NUMBER` for its own number, and `ID@ADDRESS` for each member in its list, with `ID:NAME` if it knows its name.
    #[schemars(extend("examples" = ["web_member"]))]
    pub member: Option<Spanned<FactName>>,
    /// A name that only the certificates of its members contain, besides the names of the host. Members can thereby refuse
    /// other hosts. It is no possible host name, so it contains a `_`.
    #[schemars(extend("examples" = ["web_member"]))]
    pub member_certificate: Option<VarName>,
    /// Whether a member must be stopped before it is removed from the lists of the others.
    #[serde(default)]
    pub leaves_stopped: bool,
    /// Whether an ensemble of two or more changes by one member at a time. The next one joins after all lists have been
    /// updated. With `leaves_stopped`, the last leaving member runs until the remaining ones have restarted with their new list.
    #[serde(default)]
    pub changes_by_one: bool,
    /// Whether the members decide by majority. An even number of members is then refused, since it tolerates no more
    /// failures than one member less.
    #[serde(default = "by_majority")]
    pub majority: bool,
}

fn by_majority() -> bool {
    true
}
