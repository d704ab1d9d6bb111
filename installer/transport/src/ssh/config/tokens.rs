//! Expands `%` tokens, environment variables and `~` in `ssh_config` values.

use std::fmt::Write as _;

use camino::{Utf8Path, Utf8PathBuf};
use sha1::{Digest as _, Sha1};

use crate::ssh::options::local_user;

/// The values of the `%` tokens for one host.
#[derive(Debug, Clone, Copy)]
pub(in crate::ssh) struct Tokens<'a> {
    /// `%n`: the host name as it would appear on the `ssh` command line.
    pub(in crate::ssh) given: &'a str,
    /// `%h`: the name or address that is connected to.
    pub(in crate::ssh) host: &'a str,
    /// `%p`: the remote port.
    pub(in crate::ssh) port: u16,
    /// `%r`: the login user.
    pub(in crate::ssh) user: &'a str,
    /// `%k`: the host's `HostKeyAlias`, the name used in `known_hosts`, if one is set.
    pub(in crate::ssh) alias: Option<&'a str>,
    /// `%d`: the local user's home directory.
    pub(in crate::ssh) home: Option<&'a Utf8Path>,
}

impl Tokens<'_> {
    /// Replaces the `%` tokens in `text`. Unknown tokens are left unchanged.
    pub(in crate::ssh) fn expand(&self, text: &str) -> String {
        replace(text, |letter| {
            let here = || rustix::system::uname().nodename().to_string_lossy().into_owned();
            Some(match letter {
                'h' => self.host.to_owned(),
                'n' => self.given.to_owned(),
                'p' => self.port.to_string(),
                'r' => self.user.to_owned(),
                'k' => self.alias.unwrap_or(self.given).to_owned(),
                'u' => local_user().unwrap_or_default(),
                'i' => rustix::process::getuid().as_raw().to_string(),
                'd' => self.home.map(Utf8Path::to_string).unwrap_or_default(),
                'l' => here(),
                'L' => here().split('.').next().unwrap_or_default().to_owned(),
                'C' => {
                    let hash = Sha1::digest(format!("{}{}{}{}", here(), self.host, self.port, self.user));
                    hash.iter().fold(String::new(), |mut hex, byte| {
                        // Writing to a string cannot fail.
                        let _ = write!(hex, "{byte:02x}");
                        hex
                    })
                }
                _ => return None,
            })
        })
    }

    /// Expands `~`, `%` tokens and `${VARIABLE}` in a path.
    ///
    /// # Errors
    /// An environment variable is not set. The error is the variable's name.
    pub(in crate::ssh) fn path(&self, text: &str) -> Result<Utf8PathBuf, String> {
        variables(&self.expand(expand_home(text, self.home).as_str())).map(Utf8PathBuf::from)
    }
}

/// Expands the value of `HostName`. Its only token is `%h`, which is replaced by the `given` host name.
pub(super) fn host_name(text: &str, given: &str) -> String {
    replace(text, |letter| (letter == 'h').then(|| given.to_owned()))
}

fn replace(text: &str, value: impl Fn(char) -> Option<String>) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter != '%' {
            expanded.push(letter);
            continue;
        }
        match letters.next() {
            Some('%') => expanded.push('%'),
            Some(token) => match value(token) {
                Some(value) => expanded.push_str(&value),
                None => expanded.extend(['%', token]),
            },
            None => expanded.push('%'),
        }
    }
    expanded
}

/// Replaces each `${VARIABLE}` with the value of that environment variable. The error is the name of an unset variable.
fn variables(text: &str) -> Result<String, String> {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once("${") {
        let Some((name, after)) = behind.split_once('}') else { break };
        expanded.push_str(before);
        expanded.push_str(&std::env::var(name).map_err(|_| name.to_owned())?);
        rest = after;
    }
    Ok(expanded + rest)
}

/// Replaces a leading `~/` with the home directory.
pub(in crate::ssh) fn expand_home(path: &str, home: Option<&Utf8Path>) -> Utf8PathBuf {
    match (path.strip_prefix('~'), home) {
        (Some(""), Some(home)) => home.to_owned(),
        (Some(rest), Some(home)) if rest.starts_with('/') => home.join(rest.trim_start_matches('/')),
        _ => Utf8PathBuf::from(path),
    }
}
