//! Links and anchors have existing targets, checked without a network. The book contains every document.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use testkit::page::Page;

#[test]
fn links_and_anchors_lead_somewhere() {
    let pages: BTreeMap<PathBuf, Page> =
        testkit::page::pages().into_iter().map(|page| (page.path.clone(), page)).collect();
    let mut broken = Vec::new();
    for page in pages.values() {
        for (line, link) in page.links.iter().filter(|(_, link)| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => page.path.clone(),
                file => normal(&page.path.parent().unwrap_or(Path::new("")).join(file)),
            };
            let found = match pages.get(&target) {
                Some(page) => anchor.is_empty() || page.anchors.iter().any(|known| known == anchor),
                None => anchor.is_empty() && testkit::page::root().join(&target).exists(),
            };
            if !found {
                broken.push(format!("{}:{line}: {link}", page.path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// A path without `..`.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            std::path::Component::ParentDir => {
                normal.pop();
            }
            component => normal.push(component),
        }
    }
    normal
}

#[test]
fn the_book_has_every_document() {
    let has: BTreeSet<PathBuf> = testkit::page::book().into_iter().map(|page| page.path).collect();
    let there = testkit::page::pages().into_iter().map(|page| page.path);
    let there = there.filter(|path| path.starts_with("docs") && !path.ends_with("SUMMARY.md"));
    let missing: Vec<PathBuf> = there.filter(|path| !has.contains(path)).collect();
    assert!(missing.is_empty(), "write them into docs/SUMMARY.md: {missing:?}");
}

/// A link out of the book's folder works in the repository, but not in the book.
#[test]
fn documents_of_the_book_link_to_each_other_only() {
    let mut out = Vec::new();
    for page in testkit::page::book() {
        for (line, link) in page.links.iter().filter(|(_, link)| !link.contains("://")) {
            let file = link.split('#').next().unwrap_or_default();
            if !normal(&page.path.parent().unwrap_or(Path::new("")).join(file)).starts_with("docs") {
                out.push(format!("{}:{line}: {link}", page.path.display()));
            }
        }
    }
    assert!(out.is_empty(), "write the path as code instead:\n{}", out.join("\n"));
}
