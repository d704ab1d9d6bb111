//! `[[conflicts]]`: settings of the inventory that contradict each other.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use super::port::variable;
use data::template::Template;
use model::VarName;
use model::diagnostic::{Diagnostic, InvalidValue, Spanned};

/// Settings that contradict each other, so that a program would not start or could never work.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConflictSection {
    /// The settings involved. Each is a variable name, or a variable and a key in its table, as in `web_flags.port`.
    /// The rule is evaluated if the inventory sets any of these settings, and the error points at the first one that is
    /// set.
    #[schemars(extend("examples" = [["web_flags.port"]]))]
    pub(crate) at: Vec<Spanned<Setting>>,
    /// The template of the error message. If it renders to white space only, there is no conflict. The template can use
    /// `cluster`, `containerizers`, `has_secrets`, `offered` and `ports`. It can also use the variables of this role
    /// and of the roles that this role includes or needs.
    #[schemars(extend("examples" = ["[% if vars.web_flags.key and not vars.web_flags.certificate %]`key` needs `certificate`[% endif %]"]))]
    pub(crate) says: Spanned<String>,
    /// The help text, which explains the fix.
    #[schemars(extend("examples" = ["set both, or neither"]))]
    pub(crate) remedy: String,
}

/// A role's rule that detects inventory settings that contradict each other.
#[derive(Debug, Clone)]
pub struct Conflict {
    /// The settings that the rule is about. The error points at the first of them that the inventory sets.
    pub at: Vec<Spanned<Setting>>,
    /// The template of the error message.
    pub says: Template,
    /// The names that the message template reads from `vars`; `None` if the template uses `vars` as a whole.
    pub vars: Option<BTreeSet<String>>,
    /// Whether the template reads `ports`, the ports of the host's services.
    pub has_ports: bool,
    /// Whether the template reads `offered`, the ports that the agent offers to tasks.
    pub has_offered: bool,
    pub remedy: String,
}

impl Conflict {
    /// Parses the template.
    ///
    /// # Errors
    /// The template has a syntax error.
    pub(super) fn new(section: ConflictSection) -> Result<Self, Diagnostic> {
        let ConflictSection { at, says, remedy } = section;
        let says = Template::parse_in(&says, &says.place)?;
        let reads = |name| says.members(name).is_none_or(|members| !members.is_empty());
        let (has_ports, has_offered) = (reads("ports"), reads("offered"));
        Ok(Self { at, vars: says.members("vars"), has_ports, has_offered, says, remedy })
    }
}

/// A variable, or a key of its table: `web_flags.port`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub struct Setting {
    /// The variable.
    pub var: VarName,
    /// The key.
    pub key: Option<String>,
}

impl TryFrom<String> for Setting {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let (var, key) = text.split_once('.').map_or((text.as_str(), None), |(var, key)| (var, Some(key)));
        Ok(Self { var: variable(var)?, key: key.map(str::to_owned) })
    }
}
