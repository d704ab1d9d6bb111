//! `[[flag_folders]]`: directories in which a program reads every file as an option.

use schemars::JsonSchema;
use serde::Deserialize;

use super::Each;
use model::HostPath;
use model::diagnostic::Spanned;

/// A directory in which a program reads every file as an option, so that any additional file changes the program's
/// behaviour.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleFlagDirectory {
    /// The directory. Subdirectories must be listed separately.
    #[schemars(extend("pattern" = "^/", "examples" = ["/etc/web.d"]))]
    pub path: HostPath,
    /// The program.
    #[schemars(extend("examples" = ["web-server"]))]
    pub program: String,
    /// The inventory map from which additional option files are written. The syntax is that of `each` in `[[files]]`.
    #[schemars(extend("examples" = ["vars.web_flags"]))]
    pub each: Spanned<Each>,
}
