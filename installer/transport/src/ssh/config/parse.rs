//! The parser of `ssh_config`.

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::words::{split, words};
use super::{Criterion, Item, Kind, Place, expand_home, keywords};
use crate::TransportError;
use crate::ssh::pattern::PatternList;
use model::diagnostic::Explanation;

/// OpenSSH's limit for nested `Include`s.
const MAX_DEPTH: usize = 16;

/// The base directory for relative `Include` paths in the system's file.
const SYSTEM: &str = "/etc/ssh";

/// Parses either the user's or the system's `ssh_config`, including the files that it includes.
pub(super) struct Parser<'a> {
    pub(super) home: Option<&'a Utf8Path>,
    /// Whether the files are the user's rather than the system's.
    pub(super) is_own: bool,
    /// Whether a `Match final` was seen.
    pub(super) has_final: bool,
}

impl Parser<'_> {
    /// Parses `file` and, recursively, the files that it includes. `depth` is the current `Include` nesting level.
    pub(super) fn file(&mut self, file: &Utf8Path, depth: usize) -> Result<Vec<Item>, TransportError> {
        if depth > MAX_DEPTH {
            return Err(TransportError::unreachable(Explanation::new(
                format!(
                    "cannot include {file}: Include directives are nested more than {MAX_DEPTH} levels deep"
                ),
                "check for a circular Include",
            )));
        }
        let text = self.read(file)?;
        let path = Arc::new(file.to_owned());
        let mut items = Vec::new();
        for (index, line) in text.lines().enumerate() {
            let Some((keyword, rest)) = split(line) else { continue };
            let place = Place { file: Arc::clone(&path), line: index + 1, is_own: self.is_own };
            let wrong = |problem: &str| {
                TransportError::unreachable(Explanation::new(
                    format!("{place}: `{}`: {problem}", line.trim()),
                    "fix the line; `ssh -G HOST` shows how OpenSSH interprets the file",
                ))
            };
            let words = words(rest).map_err(wrong)?;
            if words.is_empty() {
                return Err(wrong("the value is missing"));
            }
            match keyword.as_str() {
                "host" => items.push(Item::Host(PatternList::new(words.iter().map(String::as_str)))),
                "match" => items.push(Item::Match(self.criteria(&words, &place).map_err(wrong)?)),
                "include" => {
                    let found: Vec<Utf8PathBuf> = words.iter().flat_map(|word| self.included(word)).collect();
                    let files: Result<Vec<_>, _> =
                        found.iter().map(|found| self.file(found, depth + 1)).collect();
                    items.push(Item::Include(files?));
                }
                _ => {
                    let setting = keywords::setting(&keyword, rest, &words).map_err(wrong)?;
                    items.extend(setting.map(|setting| Item::Set(setting, place)));
                }
            }
        }
        Ok(items)
    }

    /// Reads an `ssh_config` file. The file is rejected if other users can write to it, because it can contain commands
    /// to run.
    fn read(&self, file: &Utf8Path) -> Result<String, TransportError> {
        let failed = |error: std::io::Error| {
            TransportError::unreachable(Explanation::new(
                format!("cannot read the SSH configuration {file}"),
                "make the file readable",
            ))
            .caused_by(error)
        };
        let found = fs_err::metadata(file).map_err(failed)?;
        let (user, group) = (rustix::process::getuid().as_raw(), rustix::process::getgid().as_raw());
        let others = if found.gid() == group { 0o002 } else { 0o022 };
        if ![0, user].contains(&found.uid()) || found.mode() & others != 0 {
            return Err(TransportError::unreachable(Explanation::new(
                format!("the SSH configuration {file} is writable by other users"),
                format!("run `chmod go-w {file}`; if another user owns the file, also run `chown`"),
            )));
        }
        fs_err::read(file).and_then(|bytes| model::text::decode(file, &bytes)).map_err(failed)
    }

    /// The files that an `Include` argument matches, in order; matching none is allowed.
    fn included(&self, word: &str) -> Vec<Utf8PathBuf> {
        let path = expand_home(word, self.home);
        let path = match self.home {
            _ if path.is_absolute() => path,
            Some(home) if self.is_own => home.join(".ssh").join(path),
            _ => Utf8Path::new(SYSTEM).join(path),
        };
        let options = glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
        let found = glob::glob_with(path.as_str(), options).into_iter().flatten().flatten();
        found.filter(|file| file.is_file()).filter_map(|file| Utf8PathBuf::from_path_buf(file).ok()).collect()
    }

    /// The criteria of a `Match` line.
    fn criteria(&mut self, words: &[String], place: &Place) -> Result<Vec<Criterion>, &'static str> {
        let mut criteria = Vec::new();
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let (negated, word) = match word.strip_prefix('!') {
                Some(word) => (true, word),
                None => (false, word.as_str()),
            };
            let (name, joined) = match word.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (word, None),
            };
            let name = name.to_ascii_lowercase();
            if name == "all" {
                // Allow one criterion before `all`, because `Match final all` is common.
                if criteria.len() > 1 || words.next().is_some() {
                    return Err("`all` cannot be combined with other criteria");
                }
                if negated {
                    criteria.push(Criterion { kind: Kind::Never, negated: false });
                }
                return Ok(criteria);
            }
            if matches!(name.as_str(), "final" | "canonical") {
                self.has_final |= name == "final" && !negated;
                criteria.push(Criterion { kind: Kind::Final, negated });
                continue;
            }
            let value =
                joined.or_else(|| words.next().cloned()).ok_or("a Match criterion is missing its value")?;
            let list = |text: &str| PatternList::new(text.split(','));
            let kind = match name.as_str() {
                "tagged" => Kind::Tagged((!value.is_empty()).then(|| list(&value))),
                // `Match command ""` never matches, because this program always runs a command.
                "command" if value.is_empty() => Kind::Never,
                _ if value.is_empty() => return Err("a Match criterion is missing its value"),
                "host" => Kind::Host(list(&value.to_ascii_lowercase())),
                "originalhost" => Kind::OriginalHost(list(&value.to_ascii_lowercase())),
                "user" => Kind::User(list(&value)),
                "localuser" => Kind::LocalUser(list(&value)),
                "sessiontype" => Kind::SessionType(list(&value)),
                "exec" => Kind::Exec(value, place.clone()),
                "localnetwork" | "version" | "command" => Kind::Unsupported(name, place.clone()),
                _ => return Err("unknown Match criterion"),
            };
            criteria.push(Criterion { kind, negated });
        }
        Ok(criteria)
    }
}
