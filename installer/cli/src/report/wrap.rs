//! Wraps long lines between words. A terminal would break them mid-word and lose the indentation.

use std::os::fd::AsFd;

use textwrap::core::{Word, display_width};
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// The width to assume for a terminal that does not report one, such as a serial console.
pub(super) const COLUMNS: u16 = 80;

/// How many more columns the continuation of a wrapped line is indented than the line's beginning.
const HANGING: usize = 4;

/// Wraps `text` to the width of `stream` if that is a terminal. For a pipe or a file, returns `text` unchanged.
pub(super) fn fitted(text: String, stream: impl AsFd) -> String {
    match rustix::termios::tcgetwinsize(stream).map(|size| size.ws_col) {
        Err(_) => text,
        Ok(0) => wrapped(&text, COLUMNS.into()),
        Ok(columns) => wrapped(&text, columns.into()),
    }
}

fn wrapped(text: &str, columns: usize) -> String {
    let wrap = |line: &str| {
        if display_width(line) <= columns || is_excerpt(line) {
            return line.to_owned();
        }
        let words = line.trim_start_matches(' ');
        let indent = &line[..line.len() - words.len()];
        let hanging = " ".repeat((indent.len() + HANGING).min(columns / 2));
        let options = Options::new(columns)
            .initial_indent(indent)
            .subsequent_indent(&hanging)
            .break_words(false)
            .word_separator(WordSeparator::Custom(unbroken))
            .word_splitter(WordSplitter::NoHyphenation)
            .wrap_algorithm(WrapAlgorithm::FirstFit);
        textwrap::fill(words, options)
    };
    text.split('\n').map(wrap).collect::<Vec<_>>().join("\n")
}

/// Whether a line is part of a diagnostic's source snippet, whose markers must stay aligned with the text.
fn is_excerpt(line: &str) -> bool {
    line.contains(['│', '┬', '▲', '╰'])
}

/// Splits a line into the words between which it may be wrapped. Text in backquotes counts as one word, so that a
/// command stays on one line and can be copied.
fn unbroken(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let mut is_quoted = false;
    let words = line.split_inclusive(move |c: char| {
        is_quoted ^= c == '`';
        c == ' ' && !is_quoted
    });
    Box::new(words.map(Word::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_between_words_and_outside_of_commands() {
        let text = "  \x1b[31mfailed\x1b[39m on agent-1: run `tool apply --yes` again\nContinue? ";
        assert_eq!(
            wrapped(text, 30),
            "  \x1b[31mfailed\x1b[39m on agent-1: run\n      `tool apply --yes` again\nContinue? "
        );
        let excerpt = " 1 │ name = 7\n   ·        ┬";
        assert_eq!(wrapped(excerpt, 8), excerpt);
    }
}
