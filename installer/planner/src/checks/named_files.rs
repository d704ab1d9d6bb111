//! Checks that every path in a JSON configuration file will exist on the host, because either a package or the tool
//! itself installs it.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::{Subject, at};
use config::desired::firewall;
use config::roles::requires::NamedFiles;

/// Returns the paths that the JSON file refers to but that neither a package nor the tool is known to install. Each
/// path comes with a flag that is true if it is certainly missing. That is certain only if the file lists of all the
/// host's packages are known.
pub(super) fn missing(subject: &Subject<'_>, named: &NamedFiles) -> Vec<(String, bool)> {
    let file = subject.desired.files.get(&named.file);
    let json = file.and_then(|file| serde_json::from_str::<Json>(&file.content).ok());
    let values = json.iter().flat_map(|json| named.at.iter().flat_map(|pointer| find(json, pointer)));
    let paths: BTreeSet<&str> =
        values.filter_map(Json::as_str).filter(|text| text.starts_with('/')).collect();
    paths
        .into_iter()
        .filter_map(|path| Some((path.to_owned(), is_certainly_missing(subject, path)?)))
        .collect()
}

/// The values at a JSON pointer, in which `*` matches every array element.
fn find<'j>(json: &'j Json, pointer: &str) -> Vec<&'j Json> {
    let words = pointer.split('/').skip(1);
    words.fold(vec![json], |found, word| {
        let below = found.into_iter().flat_map(|json| match (word, json) {
            ("*", Json::Array(items)) => items.iter().collect(),
            _ => json.pointer(&format!("/{word}")).into_iter().collect::<Vec<_>>(),
        });
        below.collect()
    })
}

/// Returns `None` if a package or the tool installs `path`. Otherwise returns `Some(true)` if the path is certainly
/// missing, and `Some(false)` if a package whose file list is unknown might contain it.
fn is_certainly_missing(subject: &Subject<'_>, path: &str) -> Option<bool> {
    if at(&subject.desired.files, path).is_some() {
        return None;
    }
    let mut certain = true;
    // The firewall's package comes from the distribution, and has nothing that a role's configuration refers to.
    for package in
        subject.desired.packages.iter().filter(|package| package.name.as_str() != firewall::PACKAGE)
    {
        let built = subject.packages.filter(|_| !package.provided).and_then(|set| set.find(&package.name));
        match built.map(|built| built.programs.as_slice()) {
            Some(programs) if programs.iter().any(|program| program.as_str() == path) => return None,
            // Earlier versions of the tool did not record file lists.
            None | Some([]) if package.provided || has_no_file_lists(subject) => certain = false,
            _ => {}
        }
    }
    Some(certain)
}

/// Whether the repository records no file list for any of the host's packages.
fn has_no_file_lists(subject: &Subject<'_>) -> bool {
    subject.packages.is_none_or(|set| set.manifest.packages.iter().all(|built| built.programs.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pointer_leads_to_every_entry_of_a_list() {
        let json = serde_json::json!({"a": [{"b": "/x", "c": [{"d": 1}, {"d": "/y"}]}, {"b": "/z"}]});
        let found = |pointer: &str| find(&json, pointer).into_iter().cloned().collect::<Vec<_>>();
        assert_eq!(found("/a/*/b"), ["/x", "/z"]);
        assert_eq!(found("/a/*/c/*/d"), [serde_json::json!(1), "/y".into()]);
        assert_eq!(found("/a/1/b"), ["/z"]);
        assert!(found("/a/b").is_empty() && found("/nothing/*").is_empty());
    }
}
