//! Parses JSON into the same tree of located values as TOML.

use std::collections::HashSet;

use serde_json::Value as Json;

use super::{Diagnostic, Diagnostics, Entry, Kind, Source, Spanned, Table, Value};

impl Value {
    /// Parses a JSON document. A key with the value `null` counts as omitted, because TOML has no such value.
    ///
    /// # Errors
    /// The first syntax error, or all duplicate keys and all `null` items in lists.
    pub fn parse_json(source: &Source) -> Result<Self, Diagnostics> {
        // serde_json does not record locations. Let it check the syntax and nesting depth first, so that the reader
        // below can stay simple.
        serde_json::from_str::<Json>(source.text()).map_err(|error| syntax_diagnostic(source, &error))?;
        let mut reader = Reader { source, at: 0, diagnostics: Diagnostics::new() };
        match reader.value() {
            Some(value) => reader.diagnostics.or(value),
            None => Err(Diagnostic::new(&source.place(0..0), "the file contains only `null`")
                .help("replace `null` with an object or a list")
                .into()),
        }
    }
}

fn syntax_diagnostic(source: &Source, error: &serde_json::Error) -> Diagnostic {
    let lines_before = source.text().split_inclusive('\n').take(error.line().saturating_sub(1));
    let at = lines_before.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
    let text = error.to_string();
    let cause = match text.split(" at line ").next().unwrap_or_default() {
        _ if source.text().trim().is_empty() => "the file is empty",
        "recursion limit exceeded" => "lists or objects are nested more than 127 levels deep",
        _ if error.is_eof() => "unexpected end of file",
        cause => cause,
    };
    Diagnostic::new(&source.place(at..at), format!("invalid JSON: {cause}"))
        .help("fix the syntax; if a program generates the file, check whether that program failed")
}

/// Walks through a text that is known to be JSON.
struct Reader<'a> {
    source: &'a Source,
    at: usize,
    diagnostics: Diagnostics,
}

impl Reader<'_> {
    /// Skips whitespace and separators, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        let rest = self.source.text().as_bytes().get(self.at..)?;
        let skipped = rest.iter().position(|byte| !b" \t\r\n,:".contains(byte))?;
        self.at += skipped;
        Some(rest[skipped])
    }

    /// Whether the JSON list or object that is being read has another item. If not, moves past its closing bracket.
    fn has_member(&mut self) -> bool {
        let is_end = matches!(self.peek(), Some(b']' | b'}') | None);
        self.at += usize::from(is_end);
        !is_end
    }

    /// The next value; `None` for `null`.
    fn value(&mut self) -> Option<Value> {
        let first = self.peek()?;
        let start = self.at;
        let kind = match first {
            b'[' => self.list(),
            b'{' => self.object(),
            _ => self.scalar()?,
        };
        Some(Value { place: self.source.place(start..self.at), kind })
    }

    fn list(&mut self) -> Kind {
        self.at += 1;
        let mut items = Vec::new();
        while self.has_member() {
            let start = self.at;
            match self.value() {
                Some(item) => items.push(item),
                None => self.diagnostics.push(
                    Diagnostic::new(&self.source.place(start..self.at), "a list must not contain `null`")
                        .help("replace `null` with a value, or remove it"),
                ),
            }
        }
        Kind::List(items)
    }

    fn object(&mut self) -> Kind {
        let place = self.source.place(self.at..self.at + 1);
        self.at += 1;
        let mut entries = Vec::new();
        let mut keys = HashSet::new();
        while self.has_member() {
            let Some(Value { place, kind: Kind::String(key) }) = self.value() else { break };
            if !keys.insert(key.clone()) {
                let diagnostic = Diagnostic::new(&place, format!("duplicate key `{key}`"));
                self.diagnostics.push(diagnostic.help("set each key only once"));
            }
            entries.extend(self.value().map(|value| Entry { key: Spanned::new(key, place), value }));
        }
        Kind::Table(Table { place, entries })
    }

    fn scalar(&mut self) -> Option<Kind> {
        let mut values =
            serde_json::Deserializer::from_str(&self.source.text()[self.at..]).into_iter::<Json>();
        let value = values.next();
        self.at += values.byte_offset().max(1);
        match value?.ok()? {
            Json::String(text) => Some(Kind::String(text)),
            Json::Bool(flag) => Some(Kind::Bool(flag)),
            Json::Number(number) if number.is_f64() => number.as_f64().map(Kind::Float),
            Json::Number(number) => Some(Kind::Integer(number.as_i64())),
            Json::Null | Json::Array(_) | Json::Object(_) => None,
        }
    }
}
