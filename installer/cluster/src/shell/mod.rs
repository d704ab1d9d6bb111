//! Shell functions that several scripts on hosts use.

/// `enter FOLDER`: changes to a folder whose parents other users can write to.
pub const ENTER: &str = include_str!("enter.sh");
/// `listens ADDRESS PORT PATH`: whether a service listens on its port, and not another user.
pub const LISTENS: &str = include_str!("listens.sh");
/// `main_process UNIT` and `arguments_of UNIT`.
const MAIN_PROCESS: &str = include_str!("main_process.sh");
/// `has_digest DIGEST FILE`.
const HAS_DIGEST: &str = include_str!("has_digest.sh");
/// `http_get ADDRESS:PORT PATH [FOLDER]`.
const HTTP_GET: &str = include_str!("http_get.sh");
/// `remove_chains CHAINS [RULES]`.
const REMOVE_CHAINS: &str = include_str!("remove_chains.sh");

/// The functions by the words with which scripts call them.
const FUNCTIONS: [(&[&str], &str); 6] = [
    (&["enter "], ENTER),
    (&["has_digest "], HAS_DIGEST),
    (&["http_get "], HTTP_GET),
    (&["listens "], LISTENS),
    (&["main_process ", "arguments_of "], MAIN_PROCESS),
    (&["remove_chains "], REMOVE_CHAINS),
];

/// Puts the functions that the script of a role calls before it.
pub fn with_functions(script: &str) -> String {
    let called = |(words, _): &&(&[&str], &str)| words.iter().any(|word| script.contains(word));
    joined(FUNCTIONS.iter().filter(called).map(|(_, text)| *text)) + script
}

/// Joins the parts of a script, without their comments.
pub(crate) fn joined<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    let lines = parts.into_iter().flat_map(str::lines).filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}
