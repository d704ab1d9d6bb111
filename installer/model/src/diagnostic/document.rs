//! Reads a TOML file as a type and collects all mistakes in it.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::refusal::Cause;
use super::tree::Node;
use super::{Entry, Kind, Mistake, Mistakes, Place, Source, Table, Value, bounds, schema, spot};

/// A file being read: its tree and the mistakes found so far.
#[derive(Debug)]
pub struct Document {
    root: Value,
    mistakes: Mistakes,
    /// Lines with a syntax error; further mistakes on them are consequences and not reported.
    broken_lines: Vec<usize>,
    incomplete: bool,
}

impl Document {
    /// Parses `source`; syntax errors are the first mistakes.
    pub fn parse(source: &Source) -> Self {
        let (root, mistakes) = Table::parse(source);
        let broken_lines: Vec<usize> = mistakes.iter().map(|mistake| mistake.place.position().line).collect();
        let root = Value { place: root.place.clone(), kind: Kind::Table(root) };
        Self { root, incomplete: !broken_lines.is_empty(), mistakes, broken_lines }
    }

    /// A file in another format, with `mistake` as its only mistake.
    pub fn foreign(source: &Source, mistake: Mistake) -> Self {
        let root = Table { place: source.place(0..0), entries: Vec::new() };
        let root = Value { place: root.place.clone(), kind: Kind::Table(root) };
        Self {
            root,
            broken_lines: vec![mistake.place.position().line],
            mistakes: mistake.into(),
            incomplete: true,
        }
    }

    /// Deserializes the file as a `T`. An invalid value is recorded as a mistake and removed together with the
    /// smallest removable unit around it: a list item, a map entry, an optional key. `None` if nothing usable is
    /// left.
    pub fn read<T: DeserializeOwned + JsonSchema + 'static>(&mut self) -> Option<T> {
        let mut found = read(self.root.clone(), "");
        found.mistakes.drain(..).for_each(|mistake| self.push(mistake));
        found.missing.drain(..).for_each(|mistake| self.push_missing(mistake));
        found.value
    }

    /// Deserializes a whole file as a `T`.
    ///
    /// # Errors
    /// All mistakes in the file.
    pub fn read_whole<T: DeserializeOwned + JsonSchema + 'static>(source: &Source) -> Result<T, Mistakes> {
        let mut document = Self::parse(source);
        match document.read() {
            Some(value) => document.finish(value),
            None => Err(document.mistakes.sorted()),
        }
    }

    /// Returns `value` if there are no mistakes.
    ///
    /// # Errors
    /// All mistakes.
    pub fn finish<T>(self, value: T) -> Result<T, Mistakes> {
        self.mistakes.or(value)
    }

    /// The file.
    pub fn source(&self) -> &Source {
        self.root.place.source()
    }

    /// Records a mistake.
    pub fn push(&mut self, mistake: Mistake) {
        self.incomplete = true;
        if !self.broken_lines.contains(&mistake.place.position().line) {
            self.mistakes.push(mistake);
        }
    }

    /// Records a missing value, unless a syntax error may have hidden it.
    pub fn push_missing(&mut self, mistake: Mistake) {
        self.incomplete = true;
        if self.broken_lines.is_empty() {
            self.mistakes.push(mistake);
        }
    }

    /// Whether values may be missing because of mistakes; their absence then proves nothing.
    pub fn is_incomplete(&self) -> bool {
        self.incomplete
    }

    /// The place of a value, found by its keys and, inside a list, by the text of an item. Where the path does not
    /// exist, the place of its last existing part.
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

    /// Whether the table at `place` has the key, even if its value is invalid, or if it was refused in a table below.
    pub fn has_key(&self, place: &Place, key: &str) -> bool {
        fn find<'a>(value: &'a Value, place: &Place) -> Option<&'a Table> {
            match &value.kind {
                Kind::Table(table) if value.place == *place => Some(table),
                Kind::Table(table) => table.entries.iter().find_map(|entry| find(&entry.value, place)),
                Kind::List(items) => items.iter().find_map(|item| find(item, place)),
                _ => None,
            }
        }
        let is_refused = |entry: &Entry| self.mistakes.iter().any(|mistake| mistake.place == entry.key.place);
        let has_strayed = |entry: &Entry| match &entry.value.kind {
            Kind::Table(below) => below.get(key).is_some_and(is_refused),
            _ => false,
        };
        find(&self.root, place)
            .is_some_and(|table| table.get(key).is_some() || table.entries.iter().any(has_strayed))
    }

    /// The mistakes found so far.
    pub fn into_mistakes(self) -> Mistakes {
        self.mistakes
    }
}

/// The result of reading a value.
pub(super) struct Read<T> {
    pub(super) value: Option<T>,
    pub(super) mistakes: Vec<Mistake>,
    /// Mistakes about missing values.
    pub(super) missing: Vec<Mistake>,
}

/// Deserializes `root`, the file's top-level table called `name` in messages, as far as possible.
pub(super) fn read<T: DeserializeOwned + JsonSchema + 'static>(mut root: Value, name: &str) -> Read<T> {
    let schema = schema::known::<T>();
    let (mut mistakes, mut missing, mut unusable) = (Vec::new(), Vec::new(), Vec::new());
    for unfit in bounds::check(&root, &schema, name) {
        match unfit.path {
            Some(path) => {
                mistakes.push(unfit.mistake);
                unusable.push(path);
            }
            None => missing.push(unfit.mistake),
        }
    }
    unusable.sort();
    unusable.iter().rev().for_each(|path| root.remove(path));
    loop {
        let refusal = match T::deserialize(Node::Value(&root)) {
            Ok(value) => return Read { value: Some(value), mistakes, missing },
            Err(refusal) => refusal,
        };
        // Missing keys were reported above, or were removed as invalid.
        let known =
            matches!(refusal.cause, Cause::MissingKey(_)) && !(mistakes.is_empty() && missing.is_empty());
        if !known {
            mistakes.push(spot::mistake(&refusal, &root, &schema, name));
        }
        let path = refusal.unusable();
        if path.is_empty() {
            return Read { value: None, mistakes, missing };
        }
        root.remove(&path);
    }
}

impl Value {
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
