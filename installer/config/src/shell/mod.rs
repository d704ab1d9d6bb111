//! Shell functions that several scripts on hosts use.

mod library;
mod origin;

pub use library::Library;
pub use library::called_once;
pub use origin::template_of;
pub(crate) use origin::with_origin;

/// The start of the line that names the shell which a built-in script shares with others.
pub const RUNS_IN: &str = "# runs-in: ";

/// `enter DIRECTORY`: safely changes to a directory, even if other users can write to its parent directories.
pub const ENTER: &str = include_str!("enter.sh");
/// `block_lines`: reads the tool's block in a shared file, or adapts it to the file's other lines.
pub const BLOCK: &str = include_str!("block.sh");
/// Shell functions for the package "hold", the configuration that excludes the cluster's packages from system updates.
/// `read_hold` reads which packages are excluded. `lift_hold FILE` lets one call of the package manager ignore the
/// exclusions.
pub const HOLD: &str = include_str!("hold.sh");
/// The shell function `listens ADDRESS PORT PATH`. It tests whether every process that listens on the port belongs to
/// root or to the owner of `PATH`. This distinguishes the real service from another user's process on that port.
pub const LISTENS: &str = include_str!("listens.sh");
/// Shell functions that read the flags of a running Mesos process.
const MESOS_FLAGS: &str = include_str!("mesos_flags.sh");
/// Shell functions that tell the processes of tasks from others.
const PROCESSES: &str = include_str!("processes.sh");
/// `has_digest DIGEST FILE`: whether a file has the given digest.
const HAS_DIGEST: &str = include_str!("has_digest.sh");
/// The shell function `written_before PATTERN`. It searches the files that earlier runs of the tool wrote on the host,
/// and prints the matches of the regular expression.
const WRITTEN_BEFORE: &str = include_str!("written_before.sh");

/// Takes a script that is part of the tool, and prepends the definitions of the built-in shell functions that the
/// script calls. Scripts from roles are linked with a [`Library`] instead, which also has the functions in
/// `templates/lib/`.
pub fn with_functions(script: &str) -> String {
    Library::new([]).link(script)
}

/// Joins the parts of a script, without their comments.
pub fn joined<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    let lines = parts.into_iter().flat_map(str::lines).filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}
