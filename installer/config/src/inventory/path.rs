//! Paths on the operator's machine.

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use model::diagnostic::{Document, Mistake, Spanned};

/// A path on the operator's machine. Relative paths start at the inventory's folder, and `~` is the operator's home
/// folder.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub(super) struct LocalPath(String);

impl TryFrom<String> for LocalPath {
    type Error = &'static str;

    fn try_from(path: String) -> Result<Self, &'static str> {
        if path.is_empty() {
            return Err("the path is empty: write a path, or leave the key out");
        }
        if path.contains("://") {
            return Err("this is a URL: write the path of a file or folder on this machine");
        }
        if path.starts_with('~') && path != "~" && !path.starts_with("~/") {
            return Err("`~` can only stand for your own home: write `~/…`, or the whole path");
        }
        Ok(Self(path))
    }
}

/// The resolved path.
pub(super) fn resolve(
    path: Spanned<LocalPath>,
    base: &PathBase,
    document: &mut Document,
) -> Spanned<Utf8PathBuf> {
    if path.0.starts_with('~') && base.home.is_none() {
        let mistake = Mistake::new(&path.place, "`~` stands for nothing: HOME is not set");
        document.push(mistake.help("write the whole path, or set HOME"));
    }
    Spanned::new(base.resolve(&path.0), path.place)
}
