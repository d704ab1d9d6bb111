//! Records which clusters own a secrets file or a certificate directory.
//!
//! The owners are stored in a comment, so that earlier releases can still read the file, and scripts that treat every
//! key as a secret keep working.

use camino::Utf8PathBuf;

use model::diagnostic::list;

/// The prefix of the ownership comment.
const MARK: &str = "# belongs to:";

/// What a cluster keeps on the operator's machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kept {
    /// The secrets file (`[access] secrets`).
    Secrets,
    /// The certificate directory (`[tls] dir`).
    Certificates,
}

/// A secrets file or certificate directory that other clusters use. Only the state of the hosts shows whether this
/// cluster uses it too.
#[derive(Debug, Clone)]
pub struct Shared {
    /// What it holds.
    pub kept: Kept,
    /// The file or directory.
    pub path: Utf8PathBuf,
    /// The file that contains the ownership comment.
    pub marked_in: Utf8PathBuf,
    /// The other clusters.
    pub others: Vec<String>,
    /// Whether the ownership comment also lists this cluster.
    pub is_own: bool,
}

impl Shared {
    /// The message and help for a cluster that does not use the path yet.
    pub fn as_foreign(&self, cluster: &str) -> (String, String) {
        let seen = format!("{} belongs to the cluster {}, not to `{cluster}`", self.path, list(&self.others));
        let remedy = format!(
            "Give `{cluster}` its own secrets and certificates: set `secrets` in `[access]` and `dir` in \
             `[tls]`, or move its inventory to another directory. If the path does belong to this cluster, \
             write `{MARK} {cluster}` in {}.",
            self.marked_in
        );
        (seen, remedy)
    }

    /// The message and help for a cluster that already uses the path.
    pub fn as_common(&self, cluster: &str) -> (String, String) {
        let seen = format!("`{cluster}` shares {} with the cluster {}", self.path, list(&self.others));
        let remedy = format!(
            "Give each cluster its own copy with `secrets` in `[access]` and `dir` in `[tls]`; see \
             \"Parting two clusters\" in docs/team.md. If the cluster was renamed, remove its old name \
             from the line `{MARK}` in {}.",
            self.marked_in
        );
        (seen, remedy)
    }
}

/// The clusters listed in the ownership comment of `text`; empty if an earlier release or the operator wrote the file.
pub(crate) fn named_in(text: &str) -> Vec<String> {
    let names = text.lines().filter_map(|line| line.strip_prefix(MARK)).flat_map(|names| names.split(','));
    names.map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Returns `text` with an ownership comment that lists `others` and `cluster`.
pub(crate) fn marked(text: &str, others: &[String], cluster: &str) -> String {
    let lines = text.lines().filter(|line| !line.starts_with(MARK));
    let kept: String = lines.flat_map(|line| [line, "\n"]).collect();
    let names: Vec<&str> = others.iter().map(String::as_str).chain([cluster]).collect();
    format!("{kept}{MARK} {}\n", names.join(", "))
}
