//! Shell functions that several scripts on hosts use.

mod library;

pub use library::Library;
pub use library::called_once;

/// `enter FOLDER`: changes to a folder whose parents other users can write to.
pub const ENTER: &str = include_str!("enter.sh");
/// `read_hold` and `lift_hold FILE`: the hold on packages.
pub const HOLD: &str = include_str!("hold.sh");
/// `listens ADDRESS PORT PATH`: whether a service listens on its port, and not another user.
pub const LISTENS: &str = include_str!("listens.sh");
/// `has_digest DIGEST FILE`.
const HAS_DIGEST: &str = include_str!("has_digest.sh");
/// `written_before PATTERN`: texts in the files of earlier runs.
const WRITTEN_BEFORE: &str = include_str!("written_before.sh");

/// Puts those of these functions before a script of the tool that it calls. Scripts of roles have the whole [`Library`].
pub fn with_functions(script: &str) -> String {
    Library::new([]).link(script)
}

/// Joins the parts of a script, without their comments.
pub fn joined<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    let lines = parts.into_iter().flat_map(str::lines).filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}
