//! `[exports.NAME]`: values that a role provides to the templates of all roles.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use super::Scope;
use data::template::Template;
use model::diagnostic::{Diagnostic, Spanned};

/// A string that templates see as `exports.ROLE.NAME`, such as a connection string.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExportSection {
    /// A description, in a few words.
    #[schemars(extend("examples" = ["The client addresses, `address:port,…`"]))]
    pub(crate) description: String,
    /// The template of the value; its output is trimmed. The template can use `cluster` and `ensembles`. From the roles
    /// that this role includes or needs, it can use the exports and variables that have scope `cluster`. If this export
    /// has scope `host`, the template can also use `host` and all variables of those roles.
    #[schemars(extend("examples" = ["{{ ensembles.web.members | length }}"]))]
    pub(crate) value: Spanned<String>,
    /// Whether there is one value for the `cluster`, or one for each `host`.
    #[serde(default = "of_cluster")]
    #[schemars(extend("default" = "cluster"))]
    pub(crate) scope: Scope,
    /// For scope `cluster`: whether the template also sees per-host variables. Their values are taken from the first
    /// host in the inventory that has the role.
    #[serde(default)]
    pub(crate) first_host: bool,
    /// For scope `cluster`: whether the value is a list of package names, separated by spaces. Of the role's `packages`
    /// and `optional_packages`, hosts then get only these.
    #[serde(default)]
    pub(crate) selects_packages: bool,
}

fn of_cluster() -> Scope {
    Scope::Cluster
}

/// A value that a role provides to the templates of all roles, such as a connection string.
#[derive(Debug, Clone)]
pub struct RoleExport {
    /// A description, in a few words.
    pub description: String,
    pub template: Template,
    /// The names that the export's template reads from `vars`; `None` if the template uses `vars` as a whole.
    pub vars: Option<BTreeSet<String>>,
    /// Whether there is one value for the cluster, or one for each host.
    pub scope: Scope,
    /// Whether the template of a cluster-wide export also sees per-host variables. Their values come from the first
    /// host in the inventory that has the role.
    pub first_host: bool,
    /// Whether hosts get only those of the role's packages that the value lists.
    pub selects_packages: bool,
}

impl RoleExport {
    /// Parses the template of an export.
    ///
    /// # Errors
    /// The template has a syntax error, or the keys contradict each other.
    pub(super) fn new(section: ExportSection) -> Result<Self, Diagnostic> {
        let ExportSection { description, value, scope, first_host, selects_packages } = section;
        if selects_packages && scope == Scope::Host {
            let message = "an export with `selects_packages` must have one value for the cluster";
            return Err(Diagnostic::new(&value.place, message).help("remove `scope`"));
        }
        let template = Template::parse_in(&value, &value.place)?;
        let vars = template.members("vars");
        Ok(Self { description, vars, template, scope, first_host, selects_packages })
    }
}
