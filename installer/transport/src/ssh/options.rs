//! The operator's settings for SSH.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use camino::Utf8PathBuf;
use secrecy::SecretString;

use crate::Command;
use model::HostName;

/// How hosts are reached and logged in to. These settings take precedence over `ssh_config`.
#[derive(Debug, Clone)]
pub struct SshOptions {
    /// The hosts that may be connected to.
    pub targets: BTreeMap<HostName, Target>,
    /// The `known_hosts` files to use. New host keys are appended to the first. If this list is empty, the files from
    /// `ssh_config` are used, which default to `~/.ssh/known_hosts` and `/etc/ssh/ssh_known_hosts`.
    pub known_hosts: Vec<Utf8PathBuf>,
    /// Whether to accept and record the SSH host key of a host that is not in `known_hosts`. A changed host key is
    /// always rejected.
    pub accept_new_host_keys: bool,
    /// The user's `ssh_config`; a missing file counts as empty.
    pub config: Option<Utf8PathBuf>,
    /// The system's `ssh_config`, which is read after the user's.
    pub system_config: Option<Utf8PathBuf>,
    /// The local user's home directory, used to expand `~` in paths.
    pub home: Option<Utf8PathBuf>,
    /// The socket of the operator's SSH agent.
    pub agent: Option<Utf8PathBuf>,
    /// The SSH login password, which is tried if a host accepts none of the keys.
    pub password: Option<SecretString>,
    /// How commands get root privileges.
    pub elevation: Become,
    /// Timeouts and size limits.
    pub limits: Limits,
    /// Whether a `ConnectTimeout` from `ssh_config` is used instead of [`Limits::connect`] when it is longer.
    pub waits_as_configured: bool,
    /// The maximum number of connections to one jump host. When the limit is reached, further hosts share the existing
    /// connections.
    pub connections_per_jump_host: usize,
}

/// The SSH settings of one host. Settings that are not given here are taken from `ssh_config`, then from OpenSSH's
/// defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Target {
    /// An IP address, or a name that resolves on this machine (or on the last jump host).
    pub address: String,
    /// Whether the operator set `address` explicitly as the SSH address. If not, `ssh_config` can override `address`
    /// with a `HostName` line in a block that matches the host's name.
    pub is_fixed: bool,
    /// TCP port, 22 by default.
    pub port: Option<u16>,
    /// The login user; the local user by default.
    pub user: Option<String>,
    /// The private key to be tried first.
    pub identity_file: Option<Utf8PathBuf>,
    /// The jump hosts, starting with the one nearest to this machine. An empty list means a direct connection. If a
    /// jump host has the same name as another target host, it uses that host's settings.
    pub jump: Option<Vec<Target>>,
}

/// The error for text that is not a valid jump host in the notation `[USER@]HOST[:PORT]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid jump host: expected [USER@]HOST[:PORT]")]
pub struct NotAJumpHost;

/// Parses a jump host in the notation of `ProxyJump`: `[USER@]HOST[:PORT]`.
impl FromStr for Target {
    type Err = NotAJumpHost;

    fn from_str(text: &str) -> Result<Self, NotAJumpHost> {
        let text = text.strip_prefix("ssh://").unwrap_or(text).trim_end_matches('/');
        let (user, rest) = match text.rsplit_once('@') {
            Some((user, rest)) => (Some(user.to_owned()), rest),
            None => (None, text),
        };
        let (address, port) = match rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            Some((address, "")) => (address, None),
            Some((address, port)) => (address, Some(port.strip_prefix(':').ok_or(NotAJumpHost)?)),
            None => match rest.split_once(':') {
                // An IPv6 address without brackets.
                Some((_, port)) if port.contains(':') => (rest, None),
                Some((address, port)) => (address, Some(port)),
                None => (rest, None),
            },
        };
        let port = match port.map(str::parse::<u16>) {
            Some(Ok(port)) if port > 0 => Some(port),
            Some(_) => return Err(NotAJumpHost),
            None => None,
        };
        let is_odd = |text: &str| text.is_empty() || text.contains([' ', '\t', ',', '/', '[']);
        if is_odd(address) || user.as_deref().is_some_and(is_odd) {
            return Err(NotAJumpHost);
        }
        Ok(Self { address: address.to_owned(), port, user, ..Self::default() })
    }
}

/// How commands get root privileges. Ignored for the user `root`.
#[derive(Debug, Clone, Default)]
pub enum Become {
    /// Commands run as the login user.
    #[default]
    None,
    /// Commands run as root through `sudo`.
    Sudo {
        /// The user's password, if sudo asks for one.
        password: Option<SecretString>,
    },
}

/// Timeouts and size limits for SSH sessions. When a host exceeds one, only that host fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The connect timeout. It covers everything from the first packet to a usable session, including jump hosts and
    /// retries.
    pub connect: Duration,
    /// The timeout for a command that sets none of its own.
    pub command: Duration,
    /// The base timeout for an upload. The time that the file would take at the lowest accepted transfer rate is added
    /// to it. That rate is derived from the speed of the run's other uploads.
    pub upload: Duration,
    /// The inactivity timeout: the longest time that a command may go without sending or receiving a byte.
    pub silence: Duration,
    /// The maximum size of standard output in bytes. Only the tail of standard error is kept.
    pub answer: u64,
    /// The maximum size of standard output for commands with [`Command::long_answer`].
    pub long_answer: u64,
}

impl Limits {
    /// The default output size limits for normal commands and for commands with long output. No legitimate response
    /// reaches them. The limits bound memory use, because the responses of many hosts are in memory at the same time.
    pub const ANSWERS: (u64, u64) = (4 << 20, 64 << 20);

    /// The timeout and the output size limit of a command.
    pub(super) fn of(&self, command: &Command) -> (Duration, u64) {
        let answer = if command.has_long_answer() { self.long_answer } else { self.answer };
        (command.time_limit().unwrap_or(self.command), answer)
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(15),
            command: Duration::from_secs(30 * 60),
            upload: Duration::from_secs(30 * 60),
            silence: Duration::from_secs(5 * 60),
            answer: Self::ANSWERS.0,
            long_answer: Self::ANSWERS.1,
        }
    }
}

impl SshOptions {
    /// Returns options for `targets` that behave like the current user's `ssh` command. They use the same configuration
    /// files, and the SSH agent at `SSH_AUTH_SOCK`.
    pub fn of_this_user(targets: BTreeMap<HostName, Target>) -> Self {
        let home = std::env::home_dir().and_then(|home| Utf8PathBuf::from_path_buf(home).ok());
        Self {
            targets,
            known_hosts: Vec::new(),
            accept_new_host_keys: false,
            config: home.as_ref().map(|home| home.join(".ssh/config")),
            system_config: Some("/etc/ssh/ssh_config".into()),
            home,
            agent: std::env::var("SSH_AUTH_SOCK").ok().filter(|path| !path.is_empty()).map(Utf8PathBuf::from),
            password: None,
            elevation: Become::None,
            limits: Limits::default(),
            waits_as_configured: true,
            connections_per_jump_host: 8,
        }
    }
}

/// The local user's name, from the user database or else the environment.
pub(super) fn local_user() -> Option<String> {
    static USER: LazyLock<Option<String>> = LazyLock::new(|| {
        let environment = ["USER", "LOGNAME"].into_iter().filter_map(|name| std::env::var(name).ok());
        whoami::username().ok().into_iter().chain(environment).find(|name| !name.is_empty())
    });
    USER.clone()
}

/// `moment` plus `duration`, or a time in the far future on overflow.
pub(super) fn after(moment: Instant, duration: Duration) -> Instant {
    moment.checked_add(duration).unwrap_or_else(|| moment + Duration::from_secs(10 * 365 * 86_400))
}
