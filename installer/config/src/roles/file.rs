//! `[[files]]`: files that a role writes.

use std::fmt;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::desired::Pattern;
use data::release::PackageCondition;
use model::diagnostic::{Diagnostic, Document, InvalidValue, Spanned};
use model::{AccountName, ContainerizerName, HostPath, Mode, UnitName, VarName};

/// A file to write.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleFile {
    /// The template, relative to `templates/`. If the template renders to white space only, the file is not installed.
    /// If the file's name ends with `.json`, the output must be valid JSON.
    #[schemars(extend("examples" = ["web/web.conf"]))]
    pub template: Spanned<String>,
    /// The path on the host.
    #[schemars(extend("examples" = ["/etc/web.conf"]))]
    pub path: Spanned<PathPattern>,
    /// Writes a file for each entry of a map: `host.attributes`, `registry_cas`, or `vars.NAME` of type map.
    /// `{{ item.key }}` in the path is replaced by the entry's key.
    pub each: Option<Spanned<Each>>,
    /// The owner.
    #[schemars(extend("default" = "root"))]
    owner: Option<AccountName>,
    /// The group.
    #[schemars(extend("default" = "root"))]
    group: Option<AccountName>,
    /// The permissions.
    #[schemars(extend("default" = "0644"))]
    mode: Option<Mode>,
    /// Whether the content is secret and never shown.
    #[serde(default)]
    pub secret: bool,
    /// With `secret`: the role's variable of type bool that the template depends on. The `update` check accepts the
    /// file's removal if the inventory sets this variable to false.
    #[schemars(extend("examples" = ["web_tls"]))]
    pub enabled_by: Option<Spanned<VarName>>,
    /// Whether the content is only a block of lines in a shared file such as /etc/hosts. The rest of that file is left
    /// unchanged, and a changed block restarts no unit.
    #[schemars(extend("default" = false))]
    block: Option<Spanned<bool>>,
    /// A system unit that must be running for the file to be written. The unit is reloaded when the file changes.
    #[schemars(extend("examples" = ["NetworkManager.service"]))]
    pub only_with: Option<UnitName>,
    /// Whether writing the file is delayed until immediately before the tool restarts the unit that reads it. Otherwise
    /// a unit that restarts by itself could pick up the new content too early. Intended for the member lists of
    /// ensembles.
    #[serde(default)]
    pub waits_for_restart: bool,
    /// Whether changing the file restarts none of the role's units, because the file is for another program. The path
    /// must then contain no placeholders.
    #[serde(default)]
    pub restarts_nothing: bool,
    /// A regular expression for text that running units do not need. If
    /// the old and the new file differ only in whether they contain this text, no unit is restarted.
    pub added_without_restart: Option<Pattern>,
    /// With `each`: turns boolean map entries into options without a value. For an entry that is `true`, this prefix is
    /// added to the key in the file's path. For an entry that is `false`, no file is written.
    #[schemars(extend("examples" = ["?"]))]
    pub switches: Option<String>,
    /// The file is written only on hosts with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// The file is written only if the release has a matching version of this package.
    pub when: Option<PackageCondition>,
}

/// A map; a file is written for each entry, and its template sees the entry as `item.key` and `item.value`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^(host\.attributes|registry_cas|vars\.[a-z][a-z0-9_]*)$"))]
pub enum Each {
    /// `host.attributes`: the host's attributes.
    HostAttributes,
    /// `registry_cas`: the CA certificates of private registries, by registry.
    RegistryCas,
    /// `vars.NAME`: a variable of type map.
    Var(VarName),
}

impl TryFrom<String> for Each {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        if text == "host.attributes" {
            return Ok(Self::HostAttributes);
        }
        if text == "registry_cas" {
            return Ok(Self::RegistryCas);
        }
        let var = text.strip_prefix("vars.").and_then(|name| name.parse().ok());
        var.map(Self::Var).ok_or_else(|| {
            InvalidValue::new(
                format!("`{text}` is not a valid value for `each`"),
                "use `host.attributes`, `registry_cas` or `vars.NAME`",
            )
        })
    }
}

/// Formats the map as in role files: `host.attributes`, `registry_cas` or `vars.NAME`.
impl fmt::Display for Each {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HostAttributes => f.write_str("host.attributes"),
            Self::RegistryCas => f.write_str("registry_cas"),
            Self::Var(name) => write!(f, "vars.{name}"),
        }
    }
}

/// A path on a host. It contains `{{ item.key }}` if a file is written for each entry of a map. It can begin with a
/// directory from a variable of type path: `{{ vars.NAME }}/file`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^(\{\{ vars\.[a-z][a-z0-9_]* \}\})?/"))]
pub struct PathPattern {
    below: Option<VarName>,
    path: HostPath,
}

impl TryFrom<String> for PathPattern {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let directory = text.strip_prefix("{{ vars.").and_then(|rest| rest.split_once(" }}"));
        let (below, path) = match directory.and_then(|(name, path)| Some((name.parse().ok()?, path))) {
            Some((name, path)) => (Some(name), path),
            None => (None, text.as_str()),
        };
        Ok(Self { below, path: path.parse()? })
    }
}

impl PathPattern {
    /// The placeholder for the entry's key.
    pub const KEY: &'static str = "{{ item.key }}";

    /// Builds the actual path. `key` replaces the placeholder `{{ item.key }}`. `directory` is the host's value of the
    /// variable that the path begins with (see [`Self::below`]).
    ///
    /// # Errors
    /// The key or the directory makes the path invalid.
    pub fn on(&self, directory: &str, key: &str) -> Result<HostPath, InvalidValue> {
        if directory.is_empty() && key.is_empty() {
            return Ok(self.path.clone());
        }
        format!("{directory}{}", self.path.as_str().replace(Self::KEY, key)).parse()
    }

    /// The variable `NAME` if the path begins with `{{ vars.NAME }}`. That variable holds a directory.
    pub fn below(&self) -> Option<&VarName> {
        self.below.as_ref()
    }

    /// Whether the path contains the placeholder `{{ item.key }}`.
    pub fn has_key(&self) -> bool {
        self.path.as_str().contains(Self::KEY)
    }

    /// The path, unless it depends on a variable.
    pub fn fixed(&self) -> Option<&HostPath> {
        self.below.is_none().then_some(&self.path)
    }
}

/// The path as written.
impl fmt::Display for PathPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.below {
            Some(name) => write!(f, "{{{{ vars.{name} }}}}{}", self.path),
            None => write!(f, "{}", self.path),
        }
    }
}

impl RoleFile {
    pub fn owner(&self) -> &str {
        self.owner.as_ref().map_or("root", AccountName::as_str)
    }

    pub fn group(&self) -> &str {
        self.group.as_ref().map_or("root", AccountName::as_str)
    }

    pub fn mode(&self) -> Mode {
        self.mode.unwrap_or(Mode::PUBLIC)
    }

    /// Whether the content is only a block of lines in a shared file such as `/etc/hosts`.
    pub fn is_block(&self) -> bool {
        self.block.as_ref().is_some_and(|block| block.value)
    }

    /// Rejects contradictory keys. A block in a shared file cannot have its own owner or mode, be secret, or use
    /// `each`. A file with `each` must have a different path for each map entry.
    pub(super) fn check(&self, document: &mut Document) {
        if let Some(block) = self.block.as_ref().filter(|block| block.value) {
            let given = [
                ("each", self.each.is_some()),
                ("owner", self.owner.is_some()),
                ("group", self.group.is_some()),
                ("mode", self.mode.is_some()),
                ("secret", self.secret),
                ("only_with", self.only_with.is_some()),
            ];
            for (key, _) in given.into_iter().filter(|(_, given)| *given) {
                let message = format!("`block` and `{key}` cannot be used together");
                let help = "remove one of the two keys: with `block`, this tool manages only a section of a \
                     shared file, not the file itself";
                document.push(Diagnostic::new(&block.place, message).help(help));
            }
        }
        let (path, key) = (&self.path, PathPattern::KEY);
        if self.restarts_nothing && (path.has_key() || path.fixed().is_none()) {
            let diagnostic =
                Diagnostic::new(&path.place, "`restarts_nothing` requires a path without placeholders");
            document
                .push(diagnostic.help(
                    "remove `restarts_nothing`, and move the file to a role that has no systemd units",
                ));
        }
        match (path.has_key(), &self.each) {
            (true, None) if !document.is_incomplete() => document.push(
                Diagnostic::new(&path.place, format!("the path contains `{key}`, but `each` is not set"))
                    .help(
                        "set the map to iterate over: `each = \"vars.NAME\"` or `each = \"host.attributes\"`",
                    ),
            ),
            (false, Some(_)) => document.push(
                Diagnostic::new(
                    &path.place,
                    "`each` writes one file per map entry, but all of these files would have the same path",
                )
                .help(format!("add `{key}` to the path")),
            ),
            _ => {}
        }
    }
}
