//! Prints diagnostics: with source snippets on a terminal, as plain text elsewhere, or as JSON.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::io::IsTerminal as _;
use std::sync::Once;

use miette::{GraphicalReportHandler, GraphicalTheme, LabeledSpan, NamedSource, SourceCode};

use crate::escape::{blank, escape};
use crate::line::Answer;
use crate::report::{Paint as _, eprint, eprintln, json_line, own};
use model::diagnostic::{Diagnostic, Diagnostics, quantity};

/// Up to this many similar diagnostics are printed individually. If there are more, only the first is printed, followed
/// by the number of the others.
const FEW: usize = 3;

/// Diagnostics whose messages differ only in quoted values are printed as one group if there are more than this many
/// different messages.
const VALUES: usize = 20;

/// The maximum number of diagnostics that are shown with a source snippet. Rendering a snippet reads the whole file.
const DRAWN: usize = 100;

/// Prints diagnostics to standard error: with source snippets on a terminal, and as plain text elsewhere or with
/// `NO_COLOR`.
pub(crate) fn show(diagnostics: &Diagnostics) {
    let plain =
        !std::io::stderr().is_terminal() || std::env::var_os("NO_COLOR").is_some_and(|set| !set.is_empty());
    for (number, (diagnostic, others)) in grouped(diagnostics).into_iter().enumerate() {
        if plain || number >= DRAWN || has_credentials(diagnostic.place.source().text()) {
            eprintln!("{diagnostic}");
        } else {
            eprint!("{}", drawn(diagnostic));
        }
        if let Some(last) = others.last() {
            eprintln!("  and {} more like this, the last at {}", others.len(), last.place);
        }
    }
    eprintln!(
        "{} found {}; no host was contacted",
        "error:".red().bold(),
        quantity(diagnostics.len(), "error")
    );
}

/// Whether a snippet of `text` could show the credentials of a URL.
fn has_credentials(text: &str) -> bool {
    build::sources::without_credentials(text) != text
}

/// Groups similar diagnostics. Returns each diagnostic that is to be printed, paired with the similar ones that are
/// only counted.
///
/// Diagnostics are similar if their messages differ only in numbers. Messages that differ only in quoted values also
/// count as similar, once there are more than `VALUES` such messages.
fn grouped(diagnostics: &Diagnostics) -> Vec<(&Diagnostic, Vec<&Diagnostic>)> {
    let keys = |diagnostic: &Diagnostic| {
        let text = format!("{}\n{}", diagnostic.message, diagnostic.help.as_deref().unwrap_or_default());
        let mut text = text.into_bytes();
        text.retain(|byte| !byte.is_ascii_digit());
        (text.split(|byte| b"`\"".contains(byte)).step_by(2).collect::<Vec<_>>().concat(), text)
    };
    let mut kinds: HashMap<_, HashMap<_, Vec<(usize, &Diagnostic)>>> = HashMap::new();
    for (number, diagnostic) in diagnostics.iter().enumerate() {
        let (kind, text) = keys(diagnostic);
        kinds.entry(kind).or_default().entry(text).or_default().push((number, diagnostic));
    }
    let mut shown = BTreeMap::new();
    for texts in kinds.into_values() {
        let groups: Vec<_> = texts.into_values().collect();
        for mut group in if groups.len() > VALUES { vec![groups.concat()] } else { groups } {
            group.sort_by_key(|(number, _)| *number);
            for alike in group.chunks(if group.len() > FEW { group.len() } else { 1 }) {
                shown.insert(alike[0].0, (alike[0].1, alike[1..].iter().map(|(_, other)| *other).collect()));
            }
        }
    }
    shown.into_values().collect()
}

/// Prints notes to standard error. They appear only once, even if a command loads its files
/// twice.
pub(crate) fn show_notes<'a>(notes: impl Iterator<Item = &'a Diagnostic>) {
    static SHOWN: Once = Once::new();
    SHOWN.call_once(|| notes.take(DRAWN).for_each(|note| eprintln!("{} {note}", "note:".cyan())));
}

/// Prints warnings about valid but probably unintended input to standard error, only once per process.
pub(crate) fn show_warnings<'a>(warnings: impl Iterator<Item = &'a Diagnostic>) {
    static SHOWN: Once = Once::new();
    SHOWN.call_once(|| {
        warnings.take(DRAWN).for_each(|warning| eprintln!("{} {warning}", "warning:".yellow()))
    });
}

/// Prints a JSON object for each diagnostic.
pub(crate) fn print_json(diagnostics: &Diagnostics) {
    for diagnostic in diagnostics.iter() {
        let position = diagnostic.place.position();
        json_line(Answer::Diagnostic {
            file: diagnostic.place.source().name(),
            line: position.line,
            column: position.column,
            message: &diagnostic.message,
            help: diagnostic.help.as_deref(),
        });
    }
}

fn drawn(diagnostic: &Diagnostic) -> String {
    let mut text = String::new();
    let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode());
    match handler.render_report(&mut text, &Drawn::new(diagnostic)) {
        Ok(()) => own(&text),
        Err(_) => format!("{diagnostic}\n"),
    }
}

/// Adapts a diagnostic to miette's interface.
#[derive(Debug)]
struct Drawn<'a> {
    diagnostic: &'a Diagnostic,
    source: NamedSource<String>,
}

impl<'a> Drawn<'a> {
    fn new(diagnostic: &'a Diagnostic) -> Self {
        let source = diagnostic.place.source();
        Self { diagnostic, source: NamedSource::new(source.name(), blank(source.text()).into_owned()) }
    }
}

impl fmt::Display for Drawn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escape(&self.diagnostic.message))
    }
}

impl std::error::Error for Drawn<'_> {}

impl miette::Diagnostic for Drawn<'_> {
    fn help<'b>(&'b self) -> Option<Box<dyn fmt::Display + 'b>> {
        let elsewhere = self.diagnostic.related.iter().filter(|related| !self.is_here(related));
        let mut lines: Vec<String> =
            elsewhere.map(|related| format!("see {}: {}", related.place, related.label)).collect();
        lines.extend(self.diagnostic.help.clone());
        if lines.is_empty() { None } else { Some(Box::new(escape(&lines.join("\n")).into_owned())) }
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&self.source)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let here = LabeledSpan::new_primary_with_span(
            Some(escape(self.diagnostic.label.as_deref().unwrap_or("here")).into_owned()),
            self.diagnostic.place.span(),
        );
        let related = self.diagnostic.related.iter().filter(|related| self.is_here(related));
        let related = related.map(|related| {
            LabeledSpan::new_with_span(Some(escape(&related.label).into_owned()), related.place.span())
        });
        Some(Box::new(std::iter::once(here).chain(related)))
    }
}

impl Drawn<'_> {
    fn is_here(&self, related: &model::diagnostic::Related) -> bool {
        related.place.source() == self.diagnostic.place.source()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Source;

    #[test]
    fn a_terminal_sees_the_line_and_every_place_in_it() {
        let source = Source::new("x.toml", "[cluster]\nname = \"a\"\nname = \"b\"\n");
        let diagnostic = Diagnostic::new(&source.place(21..25), "`name` is there twice")
            .also(&source.place(10..14), "the first is here")
            .help("remove one");
        let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor());
        let mut text = String::new();
        handler.render_report(&mut text, &Drawn::new(&diagnostic)).unwrap();
        insta::assert_snapshot!(text, @r#"
         × `name` is there twice
          ╭─[x.toml:3:1]
        1 │ [cluster]
        2 │ name = "a"
          · ──┬─
          ·   ╰── the first is here
        3 │ name = "b"
          · ──┬─
          ·   ╰── here
          ╰────
         help: remove one
        "#);
    }
}
