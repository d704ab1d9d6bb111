//! `[ssh]`: the settings for connecting to hosts.

use std::time::Duration;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use super::jump::{Jump, JumpHost};
use super::path::{LocalPath, resolve};
use model::UserName;
use model::diagnostic::{Diagnostic, Document, Spanned, TimeSpan};

/// SSH settings. For a field that is `None`, the value from `~/.ssh/config` or SSH's default is used.
#[derive(Debug, Clone)]
pub struct Ssh {
    /// The name or IP address for SSH, if it differs from the address that other hosts use.
    pub address: Option<String>,
    /// The SSH jump hosts, starting with the one that the operator's machine connects to. An empty list means a direct
    /// connection.
    pub jump: Option<Vec<JumpHost>>,
    pub user: Option<String>,
    pub port: Option<u16>,
    /// The private key; by default the keys in `ssh-agent` and `~/.ssh/config`.
    pub identity_file: Option<Spanned<Utf8PathBuf>>,
    /// The `known_hosts` file.
    pub known_hosts: Option<Spanned<Utf8PathBuf>>,
    /// The privilege escalation method; see [`Ssh::becomes`] for the default.
    pub become_method: Option<Become>,
    /// The file whose first line is the password for sudo.
    pub become_password_file: Option<Spanned<Utf8PathBuf>>,
    /// The timeout for connecting and logging in; [`Ssh::CONNECT_TIMEOUT`] by default.
    pub connect_timeout: Option<Duration>,
    /// The timeout for a remote command, including package transactions.
    pub command_timeout: Duration,
    /// The idle timeout: the longest time without data from a host during an operation.
    pub silence_timeout: Duration,
}

/// SSH settings.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-known-as" = {
    "bastion": "jump",
    "gateway": "jump",
    "jump_host": "jump",
    "key": "identity_file",
    "key_file": "identity_file",
    "private_key": "identity_file",
    "proxy_command": "jump",
    "proxy_jump": "jump",
    "proxyjump": "jump",
    "remote_user": "user",
    "username": "user",
}))]
pub(super) struct SshTable {
    /// The login user.
    #[schemars(extend("examples" = ["root"]))]
    user: Option<UserName>,
    /// The SSH server's port.
    #[schemars(range(min = 1))]
    port: Option<u16>,
    /// The jump hosts, as `[USER@]HOST[:PORT]`: one, or a list in order. `"none"` connects directly, regardless of
    /// `~/.ssh/config`.
    jump: Option<Jump>,
    /// The private key; by default the keys in `ssh-agent` and `~/.ssh/config`.
    #[schemars(extend("examples" = ["~/.ssh/id_ed25519"]))]
    identity_file: Option<Spanned<LocalPath>>,
    /// The `known_hosts` file. Unknown and changed host keys are rejected.
    #[schemars(extend("examples" = ["~/.ssh/known_hosts"]))]
    known_hosts: Option<Spanned<LocalPath>>,
    /// How the user gains root privileges; by default `sudo`, unless the user is root.
    #[serde(rename = "become")]
    become_method: Option<Become>,
    /// The file whose first line is the sudo password. It must be accessible only to you.
    #[schemars(extend("examples" = ["~/.sudo-password"]))]
    become_password_file: Option<Spanned<LocalPath>>,
    /// The timeout for connecting and logging in. If this key is not set and `~/.ssh/config` has a `ConnectTimeout`
    /// that is longer than the default, that longer timeout is used.
    #[schemars(extend("default" = "10s"))]
    connect_timeout: Option<Spanned<TimeSpan>>,
    /// The timeout for a remote command, including package transactions.
    #[schemars(extend("default" = "15m"))]
    command_timeout: Option<Spanned<TimeSpan>>,
    /// The idle timeout: the longest time without data from a host during an operation.
    #[schemars(extend("default" = "5m"))]
    silence_timeout: Option<Spanned<TimeSpan>>,
}

/// How the login user gains root privileges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Become {
    /// Through `sudo`.
    Sudo,
    /// No privilege escalation: the user is root.
    None,
}

impl Default for Ssh {
    fn default() -> Self {
        Self {
            address: None,
            jump: None,
            user: None,
            port: None,
            identity_file: None,
            known_hosts: None,
            become_method: None,
            become_password_file: None,
            connect_timeout: None,
            command_timeout: Duration::from_secs(15 * 60),
            silence_timeout: Duration::from_secs(5 * 60),
        }
    }
}

impl Ssh {
    /// The default timeout for connecting and logging in.
    pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

    /// The privilege escalation method for `user`: the configured one, or by default sudo for every user except root.
    pub fn becomes(&self, user: &str) -> Become {
        self.become_method.unwrap_or(if user == "root" { Become::None } else { Become::Sudo })
    }
}

impl SshTable {
    /// Validates the `[ssh]` table and converts it to an `Ssh`, with its file paths resolved.
    pub(super) fn check(self, base: &PathBase, document: &mut Document) -> Ssh {
        let mut path = |path: Option<Spanned<LocalPath>>| path.map(|path| resolve(path, base, document));
        let (identity_file, known_hosts) = (path(self.identity_file), path(self.known_hosts));
        let become_password_file = path(self.become_password_file);
        let default = Ssh::default();
        let mut timeout = |key: &str, given: Option<Spanned<TimeSpan>>| {
            let given = given?;
            let duration = Duration::from(given.value);
            if duration.is_zero() {
                let help = format!("set a timeout, for example `{key} = \"10s\"`");
                document.push(Diagnostic::new(&given.place, format!("`{key}` must not be zero")).help(help));
            }
            Some(duration)
        };
        Ssh {
            address: None,
            jump: self.jump.map(|jump| jump.0),
            user: self.user.map(String::from),
            port: self.port,
            identity_file,
            known_hosts,
            become_method: self.become_method,
            become_password_file,
            connect_timeout: timeout("connect_timeout", self.connect_timeout),
            command_timeout: timeout("command_timeout", self.command_timeout)
                .unwrap_or(default.command_timeout),
            silence_timeout: timeout("silence_timeout", self.silence_timeout)
                .unwrap_or(default.silence_timeout),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_root_needs_no_sudo() {
        let ssh = Ssh::default();
        assert_eq!(ssh.becomes("root"), Become::None);
        assert_eq!(ssh.becomes("vagrant"), Become::Sudo);
        let ssh = Ssh { become_method: Some(Become::None), ..Ssh::default() };
        assert_eq!(ssh.becomes("vagrant"), Become::None);
    }
}
