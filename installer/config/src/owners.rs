//! The clusters that a file of secrets or a folder of certificates belongs to.
//!
//! They stand in a comment, so that earlier releases still read the file, and scripts that take each of its keys for a secret
//! still work.

use camino::Utf8PathBuf;

use model::diagnostic::list;

/// The beginning of the comment.
const MARK: &str = "# belongs to:";

/// What a cluster keeps on the operator's machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kept {
    /// The file of `[access] secrets`.
    Secrets,
    /// The folder of `[tls] dir`.
    Certificates,
}

/// A file or folder of the inventory that other clusters use. Only the hosts can tell whether this cluster uses it too.
#[derive(Debug, Clone)]
pub struct Shared {
    /// What it holds.
    pub kept: Kept,
    /// The file or folder.
    pub path: Utf8PathBuf,
    /// The file with the comment.
    pub marked_in: Utf8PathBuf,
    /// The other clusters.
    pub others: Vec<String>,
    /// Whether it names this cluster as well.
    pub is_own: bool,
}

impl Shared {
    /// The problem and its remedy for a cluster that does not use it yet.
    pub fn as_foreign(&self, cluster: &str) -> (String, String) {
        let seen = format!("{} belongs to the cluster {}, not to `{cluster}`", self.path, list(&self.others));
        let remedy = format!(
            "Give `{cluster}` its own: set `secrets` in `[access]` and `dir` in `[tls]`, or move its inventory to another folder. \
             If it is this cluster's, write `{MARK} {cluster}` in {}.",
            self.marked_in
        );
        (seen, remedy)
    }

    /// The problem and its remedy for a cluster that uses it already.
    pub fn as_common(&self, cluster: &str) -> (String, String) {
        let seen = format!("`{cluster}` shares {} with the cluster {}", self.path, list(&self.others));
        let remedy = format!(
            "Give each a copy with `secrets` in `[access]` and `dir` in `[tls]`, as \"Parting two clusters\" in \
             docs/team.md says. Remove a former name from the line `{MARK}` in {}.",
            self.marked_in
        );
        (seen, remedy)
    }
}

/// The clusters that a text names; none if an earlier release or the operator wrote it.
pub(crate) fn named_in(text: &str) -> Vec<String> {
    let names = text.lines().filter_map(|line| line.strip_prefix(MARK)).flat_map(|names| names.split(','));
    names.map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// The text with a comment that names `cluster` and the `others`.
pub(crate) fn marked(text: &str, others: &[String], cluster: &str) -> String {
    let lines = text.lines().filter(|line| !line.starts_with(MARK));
    let kept: String = lines.flat_map(|line| [line, "\n"]).collect();
    let names: Vec<&str> = others.iter().map(String::as_str).chain([cluster]).collect();
    format!("{kept}{MARK} {}\n", names.join(", "))
}
