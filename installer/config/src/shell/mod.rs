//! Shell functions that several scripts on hosts use.

mod library;

pub use library::Library;
pub use library::called_once;

/// `enter DIRECTORY`: safely changes to a directory, even if other users can write to its parent directories.
pub const ENTER: &str = include_str!("enter.sh");
/// Shell functions for the package hold, which excludes packages from system updates. `read_hold` reads the held
/// packages, and `lift_hold FILE` lets one call of the package manager ignore the hold.
pub const HOLD: &str = include_str!("hold.sh");
/// `listens ADDRESS PORT PATH`: whether only root or the owner of `PATH` listens on the port. This distinguishes the
/// service from another user's process.
pub const LISTENS: &str = include_str!("listens.sh");
/// `has_digest DIGEST FILE`: whether a file has the given digest.
const HAS_DIGEST: &str = include_str!("has_digest.sh");
/// `written_before PATTERN`: prints the matches of a regular expression in the files that earlier runs wrote.
const WRITTEN_BEFORE: &str = include_str!("written_before.sh");

/// Prepends to one of the tool's own scripts the definitions of the built-in shell functions that it calls. Role
/// scripts use the whole [`Library`] instead.
pub fn with_functions(script: &str) -> String {
    Library::new([]).link(script)
}

/// Joins the parts of a script, without their comments.
pub fn joined<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    let lines = parts.into_iter().flat_map(str::lines).filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}
