//! The addresses of pages that messages print lead to their text.

use std::collections::BTreeSet;
use std::path::Path;

use testkit::page::{Page, root};

/// Pages of Mesos' own manual, which comments cite.
const OF_MESOS: [&str; 2] = ["monitoring.md", "operational-guide.md"];

/// The text of the page that an address below `docs/` names, if it has the anchor and the command `docs` finds it.
fn text_at(address: &str) -> Option<String> {
    calico_mesos_install::manual::text_at(&format!("docs/{address}")).ok()?;
    let (file, anchor) = address.split_once('#').unwrap_or((address, ""));
    let path = Path::new("docs").join(file);
    let text = fs_err::read_to_string(root().join(&path)).ok()?;
    let has_anchor = anchor.is_empty() || Page::read(&path).anchors.iter().any(|known| known == anchor);
    has_anchor.then_some(text)
}

/// The addresses of pages in a text, without `docs/`.
fn addresses_in(text: &str) -> impl Iterator<Item = String> {
    let is_part = |c: &char| c.is_ascii_alphanumeric() || "-/.#".contains(*c);
    let words =
        text.split("docs/").skip(1).map(move |rest| rest.chars().take_while(is_part).collect::<String>());
    words.filter(|word| word.contains(".md")).map(|word| word.trim_end_matches('.').to_owned())
}

#[test]
fn the_addresses_in_messages_and_comments_exist() {
    let mut addresses = BTreeSet::new();
    for directory in ["installer", "roles", "templates", "scripts", "docs/ci", "docs/examples"] {
        let files = walkdir::WalkDir::new(root().join(directory)).into_iter();
        for file in files.filter_entry(|entry| entry.file_name() != "tests") {
            let text = fs_err::read_to_string(file.unwrap().path()).unwrap_or_default();
            addresses.extend(addresses_in(&text));
        }
    }
    assert!(addresses.len() > 15, "{addresses:?}");
    // `verify` makes an address from the name of each check.
    let roles = config::roles::Catalogue::load(&data::Data::built_in()).unwrap();
    let checks = services::verify::all(&roles).into_iter();
    addresses.extend(checks.map(|(name, _)| format!("troubleshooting.md#{name}")));
    addresses.retain(|address| text_at(address).is_none() && !OF_MESOS.contains(&address.as_str()));
    assert!(addresses.is_empty(), "these lead nowhere: {addresses:?}");
}
