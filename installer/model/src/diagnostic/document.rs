//! Deserializes a TOML file and collects all errors in it.

use std::collections::{BTreeSet, HashSet};

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::refusal::{Cause, Refusal};
use super::tree::Node;
use super::{Diagnostic, Diagnostics, Entry, Kind, Place, Source, Table, Value, bounds, schema, spot};

/// A file being read: its value tree and the diagnostics so far.
#[derive(Debug)]
pub struct Document {
    root: Value,
    /// The files that the document's values come from, in merge order.
    files: Vec<Source>,
    diagnostics: Diagnostics,
    /// The lines with a syntax error, as (file index, line number). Further errors on these lines are not reported,
    /// because they follow from the syntax error.
    broken_lines: BTreeSet<(usize, usize)>,
    /// The locations of the errors other than syntax errors, as (file index, byte offset).
    refused: HashSet<(usize, usize)>,
    incomplete: bool,
}

impl Document {
    /// Parses `source`, recording any syntax errors as diagnostics.
    pub fn parse(source: &Source) -> Self {
        let (root, diagnostics) = Table::parse(source);
        Self::of_files(vec![source.clone()], root, diagnostics)
    }

    /// Creates a document from a table that was merged from `files`, in that order. `diagnostics` are the errors that
    /// prevented parts of those files from being read.
    pub fn of_files(files: Vec<Source>, root: Table, diagnostics: Diagnostics) -> Self {
        let line = |diagnostic: &Diagnostic| (number_of(&files, &diagnostic.place), diagnostic.place.line());
        let broken_lines = diagnostics.iter().map(line).collect();
        let root = Value { place: root.place.clone(), kind: Kind::Table(root) };
        Self {
            root,
            files,
            incomplete: !diagnostics.is_empty(),
            diagnostics,
            broken_lines,
            refused: HashSet::new(),
        }
    }

    /// Returns a location as (file index, byte offset).
    fn offset(&self, place: &Place) -> (usize, usize) {
        (number_of(&self.files, place), place.span().start)
    }

    /// Deserializes the file as a `T`, recording each invalid value as a diagnostic. After an invalid value,
    /// deserialization continues without the smallest part that can be left out: the enclosing list item, map entry or
    /// optional key. Returns `None` if nothing usable is left.
    pub fn read<T: DeserializeOwned + JsonSchema + 'static>(&mut self) -> Option<T> {
        let mut found = read(self.root.clone(), "");
        found.diagnostics.drain(..).for_each(|diagnostic| self.push(diagnostic));
        found.missing.drain(..).for_each(|diagnostic| self.push_missing(diagnostic));
        found.value
    }

    /// Deserializes a whole file as a `T`.
    ///
    /// # Errors
    /// All errors in the file.
    pub fn read_whole<T: DeserializeOwned + JsonSchema + 'static>(source: &Source) -> Result<T, Diagnostics> {
        let mut document = Self::parse(source);
        match document.read() {
            Some(value) => document.finish(value),
            None => Err(document.diagnostics.sorted()),
        }
    }

    /// Returns `value` if there are no diagnostics.
    ///
    /// # Errors
    /// All diagnostics.
    pub fn finish<T>(self, value: T) -> Result<T, Diagnostics> {
        self.diagnostics.or(value)
    }

    /// The source text of the document's top-level file.
    pub fn source(&self) -> &Source {
        self.root.place.source()
    }

    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.incomplete = true;
        let (file, offset) = self.offset(&diagnostic.place);
        self.refused.insert((file, offset));
        if !self.broken_lines.contains(&(file, diagnostic.place.line())) {
            self.diagnostics.push(diagnostic);
        }
    }

    /// Records a diagnostic about a missing value. It is dropped if the file has syntax errors, because the value may
    /// be on a line that could not be parsed.
    pub fn push_missing(&mut self, diagnostic: Diagnostic) {
        self.incomplete = true;
        if self.broken_lines.is_empty() {
            self.diagnostics.push(diagnostic);
        }
    }

    /// Whether values may have been dropped because of errors. If so, a value that is absent from the result may still
    /// be written in the file.
    pub fn is_incomplete(&self) -> bool {
        self.incomplete
    }

    /// Returns the source location of the value at `path`. Each element of `path` selects a key in a table, or the item
    /// with that text in a list of strings. If only the beginning of the path exists, returns the location of the
    /// deepest value that was found.
    pub fn place(&self, path: &[&str]) -> &Place {
        let mut at = &self.root;
        for word in path {
            let found = match &at.kind {
                Kind::Table(table) => table.get(word).map(|entry| &entry.value),
                Kind::List(items) => {
                    items.iter().find(|item| matches!(&item.kind, Kind::String(text) if text == word))
                }
                _ => None,
            };
            let Some(value) = found else { break };
            at = value;
        }
        &at.place
    }

    /// Whether one table in a top-level list of tables, such as `[[hosts]]`, has `key`. `list` is the name of the list,
    /// and `place` is the source location of the table.
    ///
    /// A key with an invalid value counts as present. So does a key that was misplaced in a nested table and rejected
    /// there.
    pub fn has_key(&self, list: &str, place: &Place, key: &str) -> bool {
        let Kind::Table(root) = &self.root.kind else { return false };
        let Some(Kind::List(items)) = root.get(list).map(|entry| &entry.value.kind) else { return false };
        let found = items.binary_search_by_key(&self.offset(place), |item| self.offset(&item.place));
        let Ok(Kind::Table(table)) = found.map(|at| &items[at].kind) else { return false };
        let is_refused = |entry: &Entry| self.refused.contains(&self.offset(&entry.key.place));
        let is_misplaced = |entry: &Entry| match &entry.value.kind {
            Kind::Table(below) => below.get(key).is_some_and(is_refused),
            _ => false,
        };
        table.get(key).is_some() || table.entries.iter().any(is_misplaced)
    }

    /// Returns the diagnostics so far.
    pub fn into_diagnostics(self) -> Diagnostics {
        self.diagnostics
    }
}

/// Returns the index of the file that contains `place`.
fn number_of(files: &[Source], place: &Place) -> usize {
    files.iter().position(|file| file == place.source()).unwrap_or(files.len())
}

/// The result of deserializing a value: whatever could be deserialized, and the errors.
pub(super) struct Read<T> {
    pub(super) value: Option<T>,
    pub(super) diagnostics: Vec<Diagnostic>,
    /// The diagnostics about missing values.
    pub(super) missing: Vec<Diagnostic>,
}

/// Deserializes as much of `root` as possible. `name` is what messages call this top-level table.
pub(super) fn read<T: DeserializeOwned + JsonSchema + 'static>(mut root: Value, name: &str) -> Read<T> {
    let schema = schema::known::<T>();
    let (mut diagnostics, mut missing, mut unusable) = (Vec::new(), Vec::new(), Vec::new());
    for violation in bounds::check(&root, &schema, name) {
        match violation.path {
            Some(path) => {
                diagnostics.push(violation.diagnostic);
                unusable.push(path);
            }
            None => missing.push(violation.diagnostic),
        }
    }
    unusable.sort();
    unusable.iter().rev().for_each(|path| root.remove(path));
    let mut record = |refusal: &Refusal, root: &Value| {
        // Report serde's "missing key" error only if there are no other errors. If there are, the key either was
        // already reported as missing by the schema check above, or was removed because its value is invalid.
        if !matches!(refusal.cause, Cause::MissingKey(_)) || diagnostics.is_empty() && missing.is_empty() {
            diagnostics.push(spot::diagnostic(refusal, root, &schema, name));
        }
    };
    // Every error restarts deserialization from the beginning, which is slow for long lists and tables. To avoid the
    // restarts, deserialize each item of a long list or table separately beforehand, and remove the invalid ones.
    let is_long = |entry: &Entry| entry.value.length() > LONG;
    let place = root.place.clone();
    if let Kind::Table(table) = &mut root.kind {
        for Entry { key, value } in table.entries.iter_mut().filter(|entry| is_long(entry)) {
            for member in value.take_members() {
                let entries = vec![Entry { key: key.clone(), value: member }];
                let mut alone = Value {
                    place: place.clone(),
                    kind: Kind::Table(Table { place: place.clone(), entries }),
                };
                deserialize_pruning::<T>(&mut alone, 2, &mut record);
                if let Kind::Table(alone) = alone.kind {
                    alone.entries.into_iter().for_each(|entry| value.add_members(entry.value));
                }
            }
        }
    }
    let value = deserialize_pruning(&mut root, 0, &mut record);
    Read { value, diagnostics, missing }
}

/// The length above which the items of a list, or the entries of a table, are deserialized one at a time.
const LONG: usize = 100;

/// The number of errors after which the attempt to deserialize a value is abandoned.
const MOST_REFUSALS: usize = 200;

/// Deserializes `root`. After each error, removes the rejected value and tries again. Only values that are nested at
/// least `depth` levels below `root` may be removed; for an error higher up, the result is `None`.
fn deserialize_pruning<T: DeserializeOwned>(
    root: &mut Value,
    depth: usize,
    record: &mut impl FnMut(&Refusal, &Value),
) -> Option<T> {
    for _ in 0..MOST_REFUSALS {
        let refusal = match T::deserialize(Node::Value(root)) {
            Ok(value) => return Some(value),
            Err(refusal) => refusal,
        };
        let path = refusal.unusable();
        if path.len() >= depth {
            record(&refusal, root);
        }
        if path.len() < depth.max(1) {
            break;
        }
        root.remove(&path);
    }
    None
}

impl Value {
    /// The number of items or entries.
    fn length(&self) -> usize {
        match &self.kind {
            Kind::List(items) => items.len(),
            Kind::Table(table) => table.entries.len(),
            _ => 0,
        }
    }

    /// Removes all items or entries, and returns each wrapped in its own list or table.
    fn take_members(&mut self) -> Vec<Self> {
        let alone = |kind| Self { place: self.place.clone(), kind };
        match &mut self.kind {
            Kind::List(items) => items.drain(..).map(|item| alone(Kind::List(vec![item]))).collect(),
            Kind::Table(Table { place, entries }) => {
                let table = |entry| Kind::Table(Table { place: place.clone(), entries: vec![entry] });
                entries.drain(..).map(table).map(alone).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Appends the items or entries of another value.
    fn add_members(&mut self, other: Self) {
        match (&mut self.kind, other.kind) {
            (Kind::List(items), Kind::List(more)) => items.extend(more),
            (Kind::Table(table), Kind::Table(more)) => table.entries.extend(more.entries),
            _ => {}
        }
    }

    /// Removes the entry or item at a path of indices.
    fn remove(&mut self, path: &[usize]) {
        let [first, rest @ ..] = path else { return };
        match (&mut self.kind, rest) {
            (Kind::Table(table), []) if *first < table.entries.len() => drop(table.entries.remove(*first)),
            (Kind::List(items), []) if *first < items.len() => drop(items.remove(*first)),
            (Kind::Table(table), rest) => {
                if let Some(entry) = table.entries.get_mut(*first) {
                    entry.value.remove(rest);
                }
            }
            (Kind::List(items), rest) => {
                if let Some(item) = items.get_mut(*first) {
                    item.remove(rest);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
