//! Parses documents for tests: blocks, links, anchors and the commands that they show.
//!
//! A ```` ```console ```` block shows commands after `$ `, and their output. The comment before the block determines
//! which test runs it:
//!
//! - none: it runs without hosts, in a directory with an `inventory.toml` as `init` prints it
//! - `<!-- lab -->`: it runs on a lab of one master and two agents, after the blocks of the preceding documents
//! - `<!-- run by installer/CRATE/tests/FILE.rs -->`: that test does what the block shows
//! - `<!-- not run: WHY -->`: nothing runs it; its commands are still checked, like those of all documents
//!
//! A command continues after `\` at the end of a line, and on lines that begin with `>`. A first output line `? N` is
//! the exit status, 0 by default. In the output, `...` matches any lines, `[..]` any text within a line, and `1.5 s`
//! any duration. If no output is shown, only the status is checked.

use std::ops::Range;
use std::path::{Path, PathBuf};

use pulldown_cmark::{CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd};

pub fn root() -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).canonicalize().unwrap()
}

#[derive(Debug, Default)]
pub struct Page {
    /// Its path, relative to the repository.
    pub path: PathBuf,
    pub blocks: Vec<Block>,
    /// The line number and target of each link.
    pub links: Vec<(usize, String)>,
    /// The anchors that links can refer to after `#`.
    pub anchors: Vec<String>,
    /// Whether a test generates it.
    pub generated: bool,
    /// Inline code spans, each with its line number.
    pub words: Vec<(usize, String)>,
    headings: Vec<Heading>,
}

#[derive(Debug)]
struct Heading {
    line: usize,
    level: HeadingLevel,
    anchor: String,
}

#[derive(Debug)]
pub struct Block {
    pub line: usize,
    /// The text after the fence; empty for an indented block.
    pub kind: String,
    pub text: String,
    /// The comment right before it.
    pub marker: Option<String>,
}

/// A command that a block shows.
#[derive(Debug, PartialEq, Eq)]
pub struct Shown {
    /// The command for `sh`.
    pub command: String,
    pub status: i32,
    /// The expected output; `None` if the document does not show it.
    pub output: Option<String>,
}

impl Page {
    /// Reads a document of the repository.
    pub fn read(path: &Path) -> Self {
        let text = fs_err::read_to_string(root().join(path)).unwrap();
        Self::parse(path, &text)
    }

    /// The page with only the blocks of one section and its subsections.
    pub fn section(mut self, anchor: &str) -> Self {
        let lines = self.lines_of(anchor);
        self.blocks.retain(|block| lines.contains(&block.line));
        self
    }

    /// The page without the blocks of one section and its subsections.
    pub fn without(mut self, anchor: &str) -> Self {
        let lines = self.lines_of(anchor);
        self.blocks.retain(|block| !lines.contains(&block.line));
        self
    }

    fn lines_of(&self, anchor: &str) -> Range<usize> {
        let mut rest = self.headings.iter().skip_while(|heading| heading.anchor != anchor);
        let first = rest.next().unwrap_or_else(|| panic!("{} has no section {anchor}", self.path.display()));
        let next = rest.find(|heading| heading.level <= first.level);
        first.line..next.map_or(usize::MAX, |heading| heading.line)
    }

    fn parse(path: &Path, text: &str) -> Self {
        let generated = text.starts_with("<!-- Generated");
        let mut page = Self { path: path.to_owned(), generated, ..Self::default() };
        let line = |range: &Range<usize>| text[..range.start].matches('\n').count() + 1;
        let mut marker = None;
        let mut heading: Option<String> = None;
        let mut code: Option<Block> = None;
        for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
            match event {
                Event::Start(Tag::CodeBlock(kind)) => {
                    let kind = match kind {
                        CodeBlockKind::Fenced(kind) => kind.into_string(),
                        CodeBlockKind::Indented => String::new(),
                    };
                    code =
                        Some(Block { line: line(&range), kind, text: String::new(), marker: marker.take() });
                }
                Event::End(TagEnd::CodeBlock) => page.blocks.extend(code.take()),
                Event::Text(said) if code.is_some() => {
                    code.iter_mut().for_each(|block| block.text.push_str(&said));
                }
                Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
                Event::End(TagEnd::Heading(level)) => {
                    let anchor = slug(&heading.take().unwrap_or_default());
                    page.anchors.push(anchor.clone());
                    page.headings.push(Heading { line: line(&range), level, anchor });
                }
                Event::Text(said) | Event::Code(said) if heading.is_some() => {
                    heading.iter_mut().for_each(|title| title.push_str(&said));
                }
                Event::Code(said) => page.words.push((line(&range), said.into_string())),
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push((line(&range), dest_url.into_string()));
                }
                Event::Html(html) | Event::InlineHtml(html) => {
                    let html = html.trim();
                    if let Some(comment) = html.strip_prefix("<!--").and_then(|rest| rest.strip_suffix("-->"))
                    {
                        marker = Some(comment.trim().to_owned());
                    }
                    let id = html.strip_prefix("<a id=\"").and_then(|rest| rest.split('"').next());
                    page.anchors.extend(id.map(str::to_owned));
                }
                Event::Start(Tag::Paragraph | Tag::List(_) | Tag::Table(_)) => marker = None,
                _ => {}
            }
        }
        page
    }
}

impl Block {
    /// The commands of a `console` block with their outputs.
    pub fn shown(&self) -> Vec<Shown> {
        let mut shown: Vec<Shown> = Vec::new();
        let mut lines = self.text.lines().peekable();
        while let Some(line) = lines.next() {
            if let Some(first) = line.strip_prefix("$ ") {
                let mut command = first.to_owned();
                while command.ends_with('\\') {
                    command.push('\n');
                    command.push_str(lines.next().unwrap_or_default());
                }
                while let Some(next) = lines.next_if(|next| next.starts_with('>')) {
                    command.push('\n');
                    command.push_str(next.strip_prefix("> ").unwrap_or(&next[1..]));
                }
                let status = lines.next_if(|next| next.starts_with("? ")).map_or(0, |next| {
                    next[2..].trim().parse().unwrap_or_else(|_| panic!("{next:?} is not a valid exit status"))
                });
                shown.push(Shown { command, status, output: None });
            } else {
                let last = shown.last_mut().unwrap_or_else(|| panic!("{line:?} is not a command"));
                let output = last.output.get_or_insert_default();
                output.push_str(line);
                output.push('\n');
            }
        }
        shown
    }
}

impl Shown {
    /// The same command and output for a lab in a non-default network.
    pub fn in_network(&self, prefix: &str) -> Self {
        let there = |text: &str| text.replace("172.24.197.", &format!("{prefix}."));
        Self { command: there(&self.command), status: self.status, output: self.output.as_deref().map(there) }
    }
}

/// Replaces durations in seconds, which differ from run to run, with wildcards.
fn any_times(text: &str) -> String {
    let mut words: Vec<String> = text.split(' ').map(str::to_owned).collect();
    for index in 1..words.len() {
        let end_of_line = words[index].lines().next().unwrap_or_default();
        let is_unit = end_of_line.trim_end_matches([')', ';', ',']) == "s";
        let number = words[index - 1].trim_start_matches('(').to_owned();
        if is_unit && number.contains('.') && number.parse::<f64>().is_ok() {
            words[index - 1] = words[index - 1].replace(&number, "[..]");
        }
    }
    words.join(" ")
}

/// The anchor of a heading, as generated by GitHub and mdBook.
fn slug(title: &str) -> String {
    let kept = title.trim().to_lowercase();
    kept.chars()
        .filter_map(|c| match c {
            ' ' => Some('-'),
            '-' | '_' => Some(c),
            _ => c.is_alphanumeric().then_some(c),
        })
        .collect()
}

/// Every document of the repository.
pub fn pages() -> Vec<Page> {
    let mut found: Vec<Page> = walkdir::WalkDir::new(root())
        .into_iter()
        .filter_entry(|entry| {
            let name = entry.file_name().to_string_lossy();
            name != "target" && name != "dist" && (entry.depth() == 0 || !name.starts_with('.'))
        })
        .map(|entry| entry.unwrap().into_path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        .map(|path| Page::read(path.strip_prefix(root()).unwrap()))
        .collect();
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}

/// The documents in the order of the book.
pub fn book() -> Vec<Page> {
    let summary = Page::read(Path::new("docs/SUMMARY.md"));
    let paths = summary.links.iter().map(|(_, link)| Path::new("docs").join(link));
    paths.map(|path| Page::read(&path)).collect()
}

/// Runs a document's command in a directory, with the tool in the search path, and compares its output.
#[track_caller]
pub fn run(page: &Page, block: &Block, shown: &Shown, directory: &Path, tool: &Path) {
    let path = format!("{}:{}", tool.display(), std::env::var("PATH").unwrap_or_default());
    let output = std::process::Command::new("sh")
        .args(["-c", &format!("exec 2>&1\n{}", shown.command)])
        .current_dir(directory)
        .env("PATH", path)
        .env("NO_COLOR", "1")
        .env("COLUMNS", "100")
        .stdin(std::process::Stdio::null())
        .output()
        .unwrap();
    let place = format!("{}:{}: {}", page.path.display(), block.line, shown.command);
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(shown.status), "{place}\n{said}");
    if let Some(expected) = &shown.output {
        let said: String = said.lines().map(|line| format!("{}\n", line.trim_end())).collect();
        let expected = snapbox::Data::text(any_times(expected));
        if let Err(difference) = snapbox::Assert::new().try_eq(None, said.into(), expected) {
            panic!("{place}\n{difference}");
        }
    }
}
