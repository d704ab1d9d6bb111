//! The output of mistakes: with source lines on a terminal, as plain text elsewhere, or as JSON.

use std::fmt;
use std::io::IsTerminal as _;
use std::sync::Once;

use miette::{Diagnostic, GraphicalReportHandler, GraphicalTheme, LabeledSpan, NamedSource, SourceCode};

use crate::escape::{blank, escape};
use crate::line::Answer;
use crate::report::{Paint as _, eprint, eprintln, json_line, own};
use model::diagnostic::{Mistake, Mistakes, quantity};

/// The number of mistakes with the same place and remedy that are shown: an entry can be wrong for each of thousands of hosts.
const FEW: usize = 5;

/// The number of places that are shown with their source lines. Drawing one reads the whole file.
const DRAWN: usize = 100;

/// Shows mistakes on standard error: with source lines on a terminal, plain elsewhere and with NO_COLOR.
pub(super) fn show(mistakes: &Mistakes) {
    let plain =
        !std::io::stderr().is_terminal() || std::env::var_os("NO_COLOR").is_some_and(|set| !set.is_empty());
    let is_like = |one: &Mistake, other: &Mistake| one.place == other.place && one.help == other.help;
    for (number, alike) in mistakes.iter().as_slice().chunk_by(is_like).enumerate() {
        for mistake in alike.iter().take(FEW) {
            if plain || number >= DRAWN {
                eprintln!("{mistake}");
            } else {
                eprint!("{}", drawn(mistake));
            }
        }
        if let [first, ..] = alike.get(FEW..).unwrap_or_default() {
            eprintln!("{}: and {} more like these", first.place, alike.len() - FEW);
        }
    }
    eprintln!("{} {}; nothing was contacted", "error:".red().bold(), quantity(mistakes.len(), "mistake"));
}

/// Shows on standard error what still works and has a successor. A command that loads its files twice shows it once.
pub(super) fn show_notes<'a>(notes: impl Iterator<Item = &'a Mistake>) {
    static SHOWN: Once = Once::new();
    SHOWN.call_once(|| notes.take(DRAWN).for_each(|note| eprintln!("{} {note}", "note:".cyan())));
}

/// Prints a JSON object for each mistake.
pub(super) fn print_json(mistakes: &Mistakes) {
    for mistake in mistakes.iter() {
        let position = mistake.place.position();
        json_line(Answer::Mistake {
            file: mistake.place.source().name(),
            line: position.line,
            column: position.column,
            message: &mistake.message,
            help: mistake.help.as_deref(),
        });
    }
}

fn drawn(mistake: &Mistake) -> String {
    let mut text = String::new();
    let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode());
    match handler.render_report(&mut text, &Drawn::new(mistake)) {
        Ok(()) => own(&text),
        Err(_) => format!("{mistake}\n"),
    }
}

/// Adapts a mistake to miette's interface.
#[derive(Debug)]
struct Drawn<'a> {
    mistake: &'a Mistake,
    source: NamedSource<String>,
}

impl<'a> Drawn<'a> {
    fn new(mistake: &'a Mistake) -> Self {
        let source = mistake.place.source();
        Self { mistake, source: NamedSource::new(source.name(), blank(source.text()).into_owned()) }
    }
}

impl fmt::Display for Drawn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escape(&self.mistake.message))
    }
}

impl std::error::Error for Drawn<'_> {}

impl Diagnostic for Drawn<'_> {
    fn help<'b>(&'b self) -> Option<Box<dyn fmt::Display + 'b>> {
        let elsewhere = self.mistake.related.iter().filter(|related| !self.is_here(related));
        let mut lines: Vec<String> =
            elsewhere.map(|related| format!("see {}: {}", related.place, related.label)).collect();
        lines.extend(self.mistake.help.clone());
        if lines.is_empty() { None } else { Some(Box::new(escape(&lines.join("\n")).into_owned())) }
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&self.source)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let here = LabeledSpan::new_primary_with_span(
            Some(escape(self.mistake.label.as_deref().unwrap_or("here")).into_owned()),
            self.mistake.place.span(),
        );
        let related = self.mistake.related.iter().filter(|related| self.is_here(related));
        let related = related.map(|related| {
            LabeledSpan::new_with_span(Some(escape(&related.label).into_owned()), related.place.span())
        });
        Some(Box::new(std::iter::once(here).chain(related)))
    }
}

impl Drawn<'_> {
    fn is_here(&self, related: &model::diagnostic::Related) -> bool {
        related.place.source() == self.mistake.place.source()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Source;

    #[test]
    fn a_terminal_sees_the_line_and_every_place_in_it() {
        let source = Source::new("x.toml", "[cluster]\nname = \"a\"\nname = \"b\"\n");
        let mistake = Mistake::new(&source.place(21..25), "`name` is there twice")
            .also(&source.place(10..14), "the first is here")
            .help("remove one");
        let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor());
        let mut text = String::new();
        handler.render_report(&mut text, &Drawn::new(&mistake)).unwrap();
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
