//! Paths on the operator's machine.

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use model::diagnostic::{Diagnostic, Document, InvalidValue, Place, Spanned};

/// A path on the operator's machine. A relative path starts at the directory of the file that contains it, and `~` is
/// the operator's home directory.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub(super) struct LocalPath(String);

impl TryFrom<String> for LocalPath {
    type Error = InvalidValue;

    fn try_from(path: String) -> Result<Self, InvalidValue> {
        if path.is_empty() {
            return Err(InvalidValue::new("the path must not be empty", "write a path, or remove the key"));
        }
        if path.split('/').rfind(|name| !name.is_empty()) == Some("-") {
            return Err(InvalidValue::new(
                "`-` is not a valid path: this key does not support standard input",
                "write the path of a file or directory",
            ));
        }
        if path.contains("://") {
            return Err(InvalidValue::new(
                "expected a path, found a URL",
                "write the path of a file or directory on this machine",
            ));
        }
        if path.starts_with('~') && path != "~" && !path.starts_with("~/") {
            return Err(InvalidValue::new(
                "`~` can only refer to your own home directory",
                "write `~/…`, or an absolute path",
            ));
        }
        Ok(Self(path))
    }
}

impl LocalPath {
    /// Parses `text` as a path, and reports errors at `place`.
    pub(super) fn at(text: &str, place: &Place) -> Result<Self, Diagnostic> {
        Self::try_from(text.to_owned()).map_err(|error| Diagnostic::explained(place, error.into()))
    }

    /// Resolves the path relative to the file that contains `place`.
    pub(super) fn resolve(&self, place: &Place, base: &PathBase) -> Result<Utf8PathBuf, Diagnostic> {
        if self.0.starts_with('~') && base.home.is_none() {
            let diagnostic = Diagnostic::new(place, "cannot expand `~`: HOME is not set");
            return Err(diagnostic.help("write an absolute path, or set HOME"));
        }
        Ok(base.resolve_in(place.source().directory().unwrap_or(&base.directory), &self.0))
    }
}

/// Resolves `path` relative to the file that contains it, and reports any error to `document`.
pub(super) fn resolve(
    path: Spanned<LocalPath>,
    base: &PathBase,
    document: &mut Document,
) -> Spanned<Utf8PathBuf> {
    let resolved = path.value.resolve(&path.place, base).unwrap_or_else(|diagnostic| {
        document.push(diagnostic);
        base.resolve(&path.0)
    });
    Spanned::new(resolved, path.place)
}
