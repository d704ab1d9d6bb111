//! The manual in `docs/` and the changelog, embedded in the program.

use std::sync::LazyLock;

use include_dir::{Dir, File, include_dir};
use model::diagnostic::{Explanation, closest, suggestion};

static DOCS: Dir<'static> = include_dir!("$CARGO_MANIFEST_DIR/../../docs");

const CHANGELOG: &str = "CHANGELOG.md";

/// The changelog, with its links adjusted to its place among the pages.
static CHANGES: LazyLock<String> =
    LazyLock::new(|| include_str!("../../../CHANGELOG.md").replace("](docs/", "]("));

/// All pages, examples and images, with their paths in the manual.
pub(crate) fn files() -> Vec<(&'static str, &'static [u8])> {
    let (mut files, mut directories) = (vec![(CHANGELOG, CHANGES.as_bytes())], vec![&DOCS]);
    while let Some(directory) = directories.pop() {
        files.extend(directory.files().filter_map(|file| Some((file.path().to_str()?, file.contents()))));
        directories.extend(directory.dirs());
    }
    files
}

fn text_of(path: &str) -> Option<&'static str> {
    if path.eq_ignore_ascii_case(CHANGELOG) {
        return Some(&CHANGES);
    }
    DOCS.get_file(path).and_then(File::contents_utf8)
}

/// The table of contents, with the name and the title of each page.
pub(crate) fn contents() -> String {
    let entry = |line: &str| {
        if let Some(part) = line.strip_prefix("# ") {
            return Some(format!("\n{part}:\n"));
        }
        let (title, name) = line.split_once('[')?.1.strip_suffix(".md)")?.split_once("](")?;
        Some(format!("  {name:<22} {title}\n"))
    };
    let summary = text_of("SUMMARY.md").unwrap_or_default().lines();
    let entries: String = summary
        .chain(["# Releases", "[Changes, and what an update requires](changelog.md)"])
        .filter_map(entry)
        .collect();
    entries.trim_start().to_owned()
}

/// The page at an address such as `docs/tls.md` or `tls`, or its section if the address has an anchor.
///
/// # Errors
/// The page or the section does not exist.
pub fn text_at(address: &str) -> Result<&'static str, Explanation> {
    // An address that was copied from a message or a link may include what surrounds it.
    let address = address.trim_end_matches(['.', ',', ';', ')']).trim_start_matches("../");
    let (path, anchor) = address.split_once('#').unwrap_or((address, ""));
    let path = path.strip_prefix("docs/").unwrap_or(path);
    let page = text_of(path).or_else(|| text_of(&format!("{path}.md"))).ok_or_else(|| no_page(path))?;
    if anchor.is_empty() {
        return Ok(page);
    }
    section(page, anchor).ok_or_else(|| {
        let anchors = anchors(page);
        let help = suggestion(anchor, "sections", anchors.iter().map(|it| it.name.as_str()));
        Explanation::new(format!("the page `{path}` has no section `{anchor}`"), help)
    })
}

fn no_page(path: &str) -> Explanation {
    let names = files().into_iter().filter_map(|(path, _)| path.strip_suffix(".md"));
    let guess = closest(path.trim_end_matches(".md"), names).map(|name| format!("Did you mean `{name}`? "));
    Explanation::new(
        format!("the manual has no page `{path}`"),
        format!("{}`calico-mesos-install docs` lists the pages.", guess.unwrap_or_default()),
    )
}

/// A heading, or a line `<a id="NAME"></a>`.
struct Anchor {
    name: String,
    /// The byte offset of its line.
    start: usize,
    /// The level of the heading that it is or directly precedes.
    level: Option<usize>,
    /// The byte offset after that heading, or else after its own line.
    end: usize,
}

fn anchors(page: &str) -> Vec<Anchor> {
    let mut anchors: Vec<Anchor> = Vec::new();
    let (mut end, mut is_code) = (0, false);
    // The anchors from this index on have been followed by no text yet.
    let mut pending = 0;
    for line in page.split_inclusive('\n') {
        let start = end;
        end += line.len();
        is_code ^= line.trim_start().starts_with("```");
        if is_code || line.trim().is_empty() {
            continue;
        }
        if let Some((name, _)) = line.strip_prefix("<a id=\"").and_then(|rest| rest.split_once('"')) {
            anchors.push(Anchor { name: name.to_owned(), start, level: None, end });
            continue;
        }
        if let Some((marks, title)) = line.split_once(' ').filter(|_| line.starts_with('#')) {
            anchors.push(Anchor { name: slug(title), start, level: None, end });
            for anchor in &mut anchors[pending..] {
                (anchor.level, anchor.end) = (Some(marks.len()), end);
            }
        }
        pending = anchors.len();
    }
    anchors
}

/// The anchor of a heading, as GitHub and mdBook generate it.
fn slug(title: &str) -> String {
    let title = title.trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|c| c.is_alphanumeric() || ['-', '_'].contains(c)).collect()
}

/// The text from an anchor to the next heading that does not begin one of its subsections.
fn section<'a>(page: &'a str, name: &str) -> Option<&'a str> {
    let anchors = anchors(page);
    let own = anchors.iter().find(|anchor| anchor.name == name)?;
    let is_outside = |level: usize| own.level.is_none_or(|own| level <= own);
    let next = anchors.iter().find(|other| other.start >= own.end && other.level.is_some_and(is_outside));
    Some(&page[own.start..next.map_or(page.len(), |next| next.start)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_has_its_subsections_and_its_code() {
        let (alias, within) = ("<a id=\"old\"></a>\n\n", "<a id=\"within\"></a>\nText.\n");
        let first = format!("## The host's `key`\n```\n# comment\n```\n{within}### Inner\nMore.\n");
        let page = format!("# Title\n{alias}{first}<a id=\"next\"></a>\n## Last\nEnd.\n");
        assert_eq!(section(&page, "the-hosts-key").unwrap(), first);
        assert_eq!(section(&page, "old").unwrap(), format!("{alias}{first}"));
        assert_eq!(section(&page, "within").unwrap(), within);
        assert_eq!(section(&page, "last").unwrap(), "## Last\nEnd.\n");
        assert_eq!(section(&page, "comment"), None);
    }
}
