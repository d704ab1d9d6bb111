//! The operator's `ssh_config`, with the rules of OpenSSH 9.
//!
//! Files are parsed once and evaluated for each host, because a `Match` block can depend on the settings before it. The
//! first value of a keyword wins; `IdentityFile` and `CertificateFile` accumulate; `Include` takes effect at its
//! position. Settings that are irrelevant to remote commands are ignored. Unsupported settings that would change how a
//! host is reached are reported with their line ([`HostSettings::unsupported`]).

mod exec;
mod keywords;
mod lookup;
#[cfg(test)]
mod openssh;
mod parse;
mod tokens;
mod words;

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::pattern::PatternList;
use crate::TransportError;
use exec::Commands;

pub(super) use exec::shell;
pub(super) use keywords::{AddressFamily, Algorithms, Proxy, Strictness};
pub(super) use lookup::{HostQuery, HostSettings};
pub(super) use tokens::{Tokens, expand_home};

/// The parsed `ssh_config` files, together with all files that they include.
#[derive(Debug, Default)]
pub(super) struct SshConfig {
    /// The lines of each top-level file: the user's `ssh_config` first, then the system's.
    files: Vec<Vec<Item>>,
    home: Option<Utf8PathBuf>,
    /// Whether any file has a `Match final` line, which requires evaluating the files a second time.
    has_final: bool,
    commands: Commands,
}

/// A configuration file to load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) file: &'a Utf8Path,
    /// Whether this is the user's file rather than the system's.
    pub(super) is_own: bool,
}

/// The location of a line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    file: Arc<Utf8PathBuf>,
    /// The line number, from 1.
    line: usize,
    /// Whether the file is the user's, and not the system's.
    is_own: bool,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// One parsed line of `ssh_config`. An `Include` line holds the parsed lines of the included files.
#[derive(Debug)]
enum Item {
    Host(PatternList),
    Match(Vec<Criterion>),
    Include(Vec<Vec<Item>>),
    Set(keywords::Setting, Place),
}

/// One criterion of a `Match` line. The block applies only if all of the line's criteria match.
#[derive(Debug)]
struct Criterion {
    kind: Kind,
    negated: bool,
}

/// The kinds of `Match` criteria. There is no variant for `Match all`, which is stored as a line without criteria.
#[derive(Debug)]
enum Kind {
    Host(PatternList),
    OriginalHost(PatternList),
    User(PatternList),
    LocalUser(PatternList),
    /// `Match tagged`, with the tag patterns. `None` matches hosts that have no tag.
    Tagged(Option<PatternList>),
    /// `Match sessiontype`. This tool only runs remote commands, so its session type is always `exec`.
    SessionType(PatternList),
    Exec(String, Place),
    /// `Match final` or `Match canonical`. Both match only in the second pass over the files.
    Final,
    Never,
    /// A criterion that some OpenSSH versions have but this tool does not support. It never matches.
    Unsupported(String, Place),
}

impl SshConfig {
    /// Parses `sources` and all files that they include. Missing files count as empty.
    ///
    /// # Errors
    /// A file cannot be read or is writable by others, or a line is invalid. The error includes the location.
    pub(super) fn load(sources: &[Source<'_>], home: Option<&Utf8Path>) -> Result<Self, TransportError> {
        let mut config = Self { home: home.map(Utf8Path::to_owned), ..Self::default() };
        for source in sources.iter().filter(|source| source.file.exists()) {
            let mut parser = parse::Parser { home, is_own: source.is_own, has_final: false };
            config.files.push(parser.file(source.file, 0)?);
            config.has_final |= parser.has_final;
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests;
