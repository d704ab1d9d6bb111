//! `[[facts]]`: values that a role's scripts print, for use in requirements.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::desired::FactKind;
use model::FactName;
use model::diagnostic::Spanned;

/// A fact: a value that a script prints on every host with the role. All facts of a host are gathered together, within
/// ten seconds. The value is one line of at most 1024 bytes. If the script fails or prints nothing, the fact has no
/// value.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleFact {
    /// The fact's name, unique among all roles.
    #[schemars(extend("examples" = ["web_version"]))]
    pub name: Spanned<FactName>,
    /// The template of the shell script, relative to `templates/`.
    #[schemars(extend("examples" = ["web/version"]))]
    pub script: Spanned<String>,
    /// The type of the value; output of another type is ignored.
    #[serde(rename = "type")]
    pub kind: FactKind,
    /// A description, in a sentence.
    #[schemars(extend("examples" = ["The version that the web server reports"]))]
    pub description: String,
}
