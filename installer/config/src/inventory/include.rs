//! `include`: merges an inventory and its included files into one document, in which each value keeps its source
//! location.

use std::collections::HashMap;

use camino::{Utf8Path, Utf8PathBuf};

use super::path::LocalPath;
use super::{PathBase, hosts, json};
use crate::placeholder;
use model::diagnostic::{Diagnostic, Diagnostics, Document, Kind, Place, Source, Spanned, Table, Value};

/// The maximum nesting depth of included files, not counting the inventory itself. It is enough for any practical way
/// of organizing the files.
const MAX_DEPTH: usize = 8;
/// The maximum number of included files.
const MOST_FILES: usize = 200;
/// The maximum total size of the included files in MiB, which bounds the memory used by their values.
const MOST_MIB: usize = 16;

/// Reads a file, and returns its canonical path and its content.
pub(super) type Read<'a> = &'a dyn Fn(&Utf8Path) -> std::io::Result<(Utf8PathBuf, Vec<u8>)>;

/// An inventory merged with all the files that it includes.
pub(super) struct Merged {
    pub(super) document: Document,
    /// The included files, in the order of merging.
    pub(super) included: Vec<Spanned<Utf8PathBuf>>,
    pub(super) warnings: Diagnostics,
    /// The empty strings in tables of `[vars]` that remove a key of an included file.
    pub(super) removals: Vec<Place>,
}

/// Merges the inventory in `source` with its included files. The parameter `identity` is the canonical path of the
/// inventory file, in the form that `read` returns. It is used to detect include cycles.
pub(super) fn merge(
    source: &Source,
    identity: Utf8PathBuf,
    base: &PathBase,
    read: Read<'_>,
    is_key: json::IsKey,
) -> Merged {
    let mut files = Files {
        base,
        read,
        is_key,
        open: vec![(identity, source.name().to_owned())],
        done: Vec::new(),
        size: 0,
        root: Table { place: source.place(0..0), entries: Vec::new() },
        diagnostics: Diagnostics::new(),
        warnings: Diagnostics::new(),
        removals: Vec::new(),
    };
    let (table, diagnostics) = parse_toml(source);
    files.diagnostics.extend(diagnostics);
    files.add(table);
    let Files { root, done, diagnostics, mut warnings, removals, .. } = files;
    placeholder::warn(&root, &mut warnings);
    let sources = done.iter().map(|file| file.place.source()).chain([source]).cloned().collect();
    Merged { document: Document::of_files(sources, root, diagnostics), included: done, warnings, removals }
}

struct Files<'a> {
    base: &'a PathBase,
    read: Read<'a>,
    is_key: json::IsKey,
    /// The stack of files currently being included, each with its display name.
    open: Vec<(Utf8PathBuf, String)>,
    /// The canonical paths of the files merged so far. Each is paired with a source location that points at the start
    /// of that file.
    done: Vec<Spanned<Utf8PathBuf>>,
    size: usize,
    root: Table,
    diagnostics: Diagnostics,
    warnings: Diagnostics,
    removals: Vec<Place>,
}

impl Files<'_> {
    /// Merges one file into the result: first the files that it includes, then its own keys.
    fn add(&mut self, mut table: Table) {
        if let Some(at) = table.entries.iter().position(|entry| entry.key.value == "include") {
            let names = table.entries.remove(at).value;
            match &names.kind {
                Kind::List(items) => {
                    for item in items {
                        self.include(item).unwrap_or_else(|diagnostic| self.diagnostics.push(diagnostic));
                    }
                }
                _ => self.diagnostics.push(no_list(&names)),
            }
        }
        merge_tables(&mut self.root, table, Level::Top, &mut self.removals);
    }

    fn include(&mut self, item: &Value) -> Result<(), Diagnostic> {
        let Kind::String(written) = &item.kind else { return Err(no_list(item)) };
        let at = &item.place;
        let path = LocalPath::at(written, at)?.resolve(at, self.base)?;
        let name = name_of(written, at.source());
        let (identity, bytes) = (self.read)(&path).map_err(|error| unreadable(at, &name, &error))?;
        self.check_cycle(at, &identity)?;
        // Skip a file that was already merged. Two files may both include it, and its hosts must not be added twice.
        if self.done.iter().any(|file| file.value == identity) {
            return Ok(());
        }
        self.size += bytes.len();
        self.check_limits(at)?;
        let directory = path.parent().unwrap_or(&path).to_owned();
        let source = Source::decode(name.as_str(), &bytes)?.in_directory(directory);
        let (table, diagnostics) = match json::is_json(&source) {
            true => json::parse(&source, self.is_key, &mut self.warnings),
            false => parse_toml(&source),
        };
        self.diagnostics.extend(diagnostics);
        self.open.push((identity.clone(), name.into_string()));
        self.add(table);
        self.open.pop();
        self.done.push(Spanned::new(identity, source.place(0..0)));
        Ok(())
    }

    fn check_cycle(&self, at: &Place, identity: &Utf8Path) -> Result<(), Diagnostic> {
        let Some(first) = self.open.iter().position(|(open, _)| open == identity) else { return Ok(()) };
        let cycle = self.open[first..].iter().chain([&self.open[first]]);
        let names: Vec<&str> = cycle.map(|(_, name)| name.as_str()).collect();
        Err(Diagnostic::new(at, format!("the includes form a cycle: {}", names.join(" → ")))
            .help("remove one of the includes, and move the shared settings to a separate file"))
    }

    fn check_limits(&self, at: &Place) -> Result<(), Diagnostic> {
        let message = if self.open.len() > MAX_DEPTH {
            format!("includes exceed the nesting limit of {MAX_DEPTH} levels")
        } else if self.done.len() + self.open.len() > MOST_FILES {
            format!("the inventory exceeds the limit of {MOST_FILES} included files")
        } else if self.size > MOST_MIB << 20 {
            format!("the included files exceed the total size limit of {MOST_MIB} MiB")
        } else {
            return Ok(());
        };
        Err(Diagnostic::new(at, message).help("include fewer files; see docs/limits.md"))
    }
}

/// Parses one TOML file of an inventory. If none of it is valid, only the first error is reported.
fn parse_toml(source: &Source) -> (Table, Diagnostics) {
    let only = |error: Diagnostic| (Table { place: source.place(0..0), entries: Vec::new() }, error.into());
    if let Some((at, header)) = source.text().match_indices("\n[[hosts]]").nth(hosts::MOST) {
        return only(hosts::too_many(&source.place(at + 1..at + header.len())));
    }
    let (table, diagnostics) = Table::parse(source);
    let first = diagnostics.iter().next().filter(|_| table.entries.is_empty()).cloned();
    let help = "an inventory is a TOML file, as `calico-mesos-install init` prints it";
    first.map_or((table, diagnostics), |first| only(first.help(help)))
}

fn no_list(value: &Value) -> Diagnostic {
    Diagnostic::new(&value.place, format!("expected a list of files, found {}", value.describe()))
        .help("write a list such as `include = [\"common.toml\"]` above the first table")
}

fn unreadable(at: &Place, name: &Utf8Path, error: &std::io::Error) -> Diagnostic {
    use std::io::ErrorKind::{FileTooLarge, NotFound};
    let (message, help) = match error.kind() {
        NotFound if name.as_str().contains(['*', '?']) => {
            (format!("file {name} does not exist"), "list each file: glob patterns are not expanded")
        }
        NotFound => (
            format!("file {name} does not exist"),
            "relative paths are resolved from the directory of the including file",
        ),
        FileTooLarge => (error.to_string(), "split it into several files"),
        kind => (format!("cannot read {name}: {kind}"), "include a file that you have permission to read"),
    };
    Diagnostic::new(at, message).help(help)
}

/// Returns the path to show in messages for an included file. It is derived from the inventory path as the user typed
/// it. So if the user typed a relative path, the result is also relative to the current directory.
fn name_of(written: &str, including: &Source) -> Utf8PathBuf {
    let is_piped = including.directory().is_none() && super::is_piped(including.name().into());
    let directory =
        Utf8Path::new(including.name()).parent().filter(|_| !is_piped && !written.starts_with('~'));
    let mut name = directory.map(Utf8Path::to_owned).unwrap_or_default();
    for part in Utf8Path::new(written).components() {
        match part.as_str() {
            "." => {}
            ".." if name.file_name().is_some() => _ = name.pop(),
            part => name.push(part),
        }
    }
    name
}

/// The part of the inventory that is being merged. Each part has its own merge rules.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    /// The top level, where host lists are concatenated.
    Top,
    /// The `[vars]` table. Here an empty string removes the value that an earlier file gave the variable. The exception
    /// is an earlier value that is a string: the variable then becomes the empty string.
    Vars,
    /// A variable's table. An empty string stays in it, so that it also removes the key from the role's default.
    Variable,
    /// A table inside a variable's table, where an empty string removes a key.
    InVariable,
    Other,
}

/// Merges the table `later` into `earlier`, key by key. If both have a key and its values are not tables, the value
/// from `later` replaces the one from `earlier`.
fn merge_tables(earlier: &mut Table, later: Table, level: Level, removals: &mut Vec<Place>) {
    earlier.place = later.place;
    let keys = earlier.entries.iter().map(|entry| entry.key.value.clone());
    let positions: HashMap<String, usize> = keys.zip(0..).collect();
    let mut entries: Vec<_> = earlier.entries.drain(..).map(Some).collect();
    for mut entry in later.entries {
        let Some(&at) = positions.get(entry.key.as_str()) else {
            entries.push(Some(entry));
            continue;
        };
        let Some(mut old) = entries[at].take() else { continue };
        let is_text = matches!(old.value.kind, Kind::String(_));
        if entry.value.is_empty_text() && (level == Level::InVariable || level == Level::Vars && !is_text) {
            continue;
        }
        if entry.value.is_empty_text() && level == Level::Variable {
            removals.push(entry.value.place.clone());
        }
        let are_hosts = level == Level::Top && entry.key.value == "hosts";
        let below = match level {
            Level::Top if entry.key.value == "vars" => Level::Vars,
            Level::Vars => Level::Variable,
            Level::Variable | Level::InVariable => Level::InVariable,
            Level::Top | Level::Other => Level::Other,
        };
        match (&mut old.value.kind, &mut entry.value.kind) {
            (Kind::List(old), Kind::List(new)) if are_hosts => drop(new.splice(..0, old.drain(..))),
            (Kind::List(_), _) if are_hosts => {}
            // Keep an earlier `hosts` value that is not a list, so that it is reported instead of silently replaced.
            _ if are_hosts => entry = old,
            (Kind::Table(old), Kind::Table(new)) => {
                std::mem::swap(old, new);
                merge_tables(
                    new,
                    Table { place: old.place.clone(), entries: old.entries.split_off(0) },
                    below,
                    removals,
                );
            }
            _ => {}
        }
        entries[at] = Some(entry);
    }
    earlier.entries = entries.into_iter().flatten().collect();
}
