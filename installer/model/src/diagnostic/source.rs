//! Source texts and positions in them.

use std::fmt;
use std::ops::{Deref, Range};
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

/// A text with its display name; cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct Source(Arc<Inner>);

#[derive(Clone, PartialEq, Eq)]
struct Inner {
    name: String,
    directory: Option<Utf8PathBuf>,
    text: String,
    /// The byte offsets at which the second and all later lines start. They are precomputed to make line number lookups
    /// fast, because a file can have an error on every line.
    line_starts: Vec<usize>,
}

/// A position: line and column, counted from 1; columns count characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub line: usize,
    pub column: usize,
}

impl Source {
    /// Creates a source from `text`. `name` is what messages call it, usually the file's path as the user typed it.
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Self {
        let text = text.into();
        let line_starts = text.match_indices('\n').map(|(newline, _)| newline + 1).collect();
        Self(Arc::new(Inner { name: name.into(), directory: None, text, line_starts }))
    }

    /// Marks the text as an included file, whose relative paths are resolved against `directory`.
    #[must_use]
    pub fn in_directory(self, directory: Utf8PathBuf) -> Self {
        Self(Arc::new(Inner { directory: Some(directory), ..Arc::unwrap_or_clone(self.0) }))
    }

    /// The directory of an included file; `None` for any other text.
    pub fn directory(&self) -> Option<&Utf8Path> {
        self.0.directory.as_deref()
    }

    /// The display name.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Returns the location of the bytes `span`, clamped to the text and to character boundaries.
    pub fn place(&self, span: Range<usize>) -> Place {
        let inside = |mut offset: usize| {
            offset = offset.min(self.text().len());
            while !self.text().is_char_boundary(offset) {
                offset -= 1;
            }
            offset
        };
        let start = inside(span.start);
        Place { span: start..inside(span.end).max(start), source: self.clone() }
    }

    fn position(&self, offset: usize) -> Position {
        let starts = &self.0.line_starts;
        let before = &starts[..starts.partition_point(|start| *start <= offset)];
        let line = &self.text()[before.last().copied().unwrap_or(0)..offset];
        Position { line: before.len() + 1, column: line.chars().count() + 1 }
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Source({})", self.name())
    }
}

/// A byte range of a [`Source`].
#[derive(Clone, PartialEq, Eq)]
pub struct Place {
    source: Source,
    span: Range<usize>,
}

impl Place {
    /// The source text that contains this location.
    pub fn source(&self) -> &Source {
        &self.source
    }

    /// The byte range.
    pub fn span(&self) -> Range<usize> {
        self.span.clone()
    }

    /// The line of the first byte. This is cheaper than [`Self::position`].
    pub fn line(&self) -> usize {
        self.source.0.line_starts.partition_point(|start| *start <= self.span.start) + 1
    }

    /// The position of the first byte.
    pub fn position(&self) -> Position {
        self.source.position(self.span.start)
    }

    /// Returns the source location of a part of a string literal. `self` must be the location of the literal, `value`
    /// its parsed content, and `range` the part's byte range in `value`.
    ///
    /// If the literal contains escapes, offsets in `value` do not match those in the file. The location of the whole
    /// literal is then returned.
    pub fn part_of_string(&self, value: &str, range: Range<usize>) -> Place {
        let written = &self.source.text()[self.span.clone()];
        match written.find(value).filter(|_| !value.is_empty()) {
            Some(offset) => {
                let base = self.span.start + offset;
                self.source.place(base + range.start..base + range.end)
            }
            None => self.clone(),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { line, column } = self.position();
        write!(f, "{}:{line}:{column}", self.source.name())
    }
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A value with its location. Equality compares values only.
#[derive(Debug, Clone)]
pub struct Spanned<T> {
    pub value: T,
    /// The location of the value.
    pub place: Place,
}

impl<T> Spanned<T> {
    /// `value`, written at `place`.
    pub fn new(value: T, place: Place) -> Self {
        Self { value, place }
    }
}

impl<T: PartialEq> PartialEq for Spanned<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Eq> Eq for Spanned<T> {}

impl<T: fmt::Display> fmt::Display for Spanned<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl<T: PartialOrd> PartialOrd for Spanned<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        self.value.partial_cmp(&other.value)
    }
}

impl<T: Ord> Ord for Spanned<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.value.cmp(&other.value)
    }
}

/// Uses the schema of `T`, because locations are not part of the file format.
impl<T: schemars::JsonSchema> schemars::JsonSchema for Spanned<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        T::json_schema(generator)
    }
}

impl<T> Deref for Spanned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_characters_from_one() {
        let source = Source::new("x.toml", "a = 1\nbä = \"{1..}\"\n");
        assert_eq!(source.place(0..1).position(), Position { line: 1, column: 1 });
        assert_eq!(source.place(12..19).position(), Position { line: 2, column: 6 });
        assert_eq!(source.place(12..19).to_string(), "x.toml:2:6");
        assert_eq!(source.place(500..600).position(), Position { line: 3, column: 1 });
        assert_eq!(source.place(8..8).span(), 7..7, "inside `ä`");
    }

    #[test]
    fn a_part_of_a_string_is_found_behind_its_quotes() {
        let source = Source::new("x.toml", r#"a = "b{1..}c""#);
        let whole = source.place(4..13);
        assert_eq!(whole.part_of_string("b{1..}c", 1..6).span(), 6..11);
        assert_eq!(whole.part_of_string("another", 1..6), whole);
    }
}
