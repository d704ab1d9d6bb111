//! Sessions over SSH, with libssh2.
//!
//! The inventory and `ssh_config` determine a route of jump hosts and a target. For each hop, the connector connects,
//! verifies the host key and logs in; on the target the user then becomes root. All waiting happens in poll(2) with a
//! timeout.

mod agent;
mod algorithms;
mod base64;
mod bounded;
mod certificate;
mod config;
mod descriptors;
mod dial;
mod endpoint;
mod exchange;
#[cfg(test)]
mod fuzz;
mod host_key;
mod jump;
mod key_file;
mod keyring;
mod keys;
mod known_hosts;
mod link;
mod login;
mod notices;
mod options;
mod pace;
mod password_trial;
mod pattern;
mod poll;
mod proxy;
mod relay;
mod route;
mod session;
mod shell;
mod sudo;
mod valve;
mod wire;

use std::sync::Arc;
use std::time::{Duration, Instant};

use secrecy::ExposeSecret;

pub use key_file::key_defect;
pub use options::{Become, Limits, SshOptions, Target};

use self::config::{Source, SshConfig};
use self::dial::Dialer;
use self::endpoint::Endpoint;
use self::exchange::{ExchangeError, Timeouts};
use self::jump::JumpHosts;
use self::known_hosts::KnownHosts;
use self::link::Link;
use self::login::Credentials;
use self::options::after;
use self::pace::Pace;
use self::password_trial::PasswordTrial;
use self::route::Route;
use self::session::SshSession;
use self::sudo::{Elevation, SudoError};
use super::{Connector, Session, TransportError, log};
use model::HostName;
use model::diagnostic::Explanation;

/// How long to wait for the SSH server to come back after a lost connection.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Opens sessions over SSH. Connections to jump hosts are shared by all sessions of a connector.
pub struct SshConnector {
    options: SshOptions,
    config: SshConfig,
    dialer: Dialer,
    jump_hosts: JumpHosts,
    pace: Arc<Pace>,
    sudo_password: PasswordTrial,
}

impl SshConnector {
    /// Creates a connector for the hosts in `options`. This reads `ssh_config` but contacts no host. It also raises the
    /// process's limit of open files, because every session uses three file descriptors.
    ///
    /// # Errors
    /// The `ssh_config` cannot be read or is invalid.
    pub fn new(options: SshOptions) -> Result<Self, TransportError> {
        let own = options.config.iter().map(|file| Source { file, is_own: true });
        let system = options.system_config.iter().map(|file| Source { file, is_own: false });
        let sources: Vec<Source<'_>> = own.chain(system).collect();
        let config = SshConfig::load(&sources, options.home.as_deref())?;
        let dialer = Dialer {
            credentials: Credentials { password: options.password.clone(), ..Credentials::default() },
            known_hosts: KnownHosts::default(),
            limit: options.limits.connect,
        };
        let jump_hosts = JumpHosts::new(options.connections_per_jump_host);
        local::raise_descriptor_limit();
        Ok(Self {
            options,
            config,
            dialer,
            jump_hosts,
            pace: Arc::default(),
            sudo_password: PasswordTrial::default(),
        })
    }

    /// Warnings about the `ssh_config` for `hosts`: settings that apply to them but are not supported, and `HostName`
    /// lines that override the inventory's address.
    ///
    /// # Errors
    /// A `Match exec` command cannot be run.
    pub fn notices<'a>(
        &self,
        hosts: impl IntoIterator<Item = &'a HostName>,
    ) -> Result<Vec<String>, TransportError> {
        notices::notices(&self.options, &self.config, hosts)
    }

    /// Determines how the login user gets root privileges on the host: without sudo, with passwordless sudo, or with
    /// sudo and a password.
    fn elevation(
        &self,
        link: &Link,
        endpoint: &Endpoint,
        until: Instant,
    ) -> Result<Elevation, TransportError> {
        let Become::Sudo { password } = &self.options.elevation else { return Ok(Elevation::None) };
        if endpoint.user == "root" {
            return Ok(Elevation::None);
        }
        let denied = |denied: &SudoError| {
            TransportError::unreachable(denied.explanation(&endpoint.user, &endpoint.place()))
        };
        let first = self.probe(link, endpoint, &Elevation::Free, until)?;
        match (first, password) {
            (Ok(()), _) => Ok(Elevation::Free),
            (Err(SudoError::PasswordNeeded), Some(password)) => {
                let elevation = Elevation::Password(password.clone());
                let send = || self.probe(link, endpoint, &elevation, until);
                let tried = self.sudo_password.attempt(&endpoint.place(), send, |result| match result {
                    Ok(Ok(())) => Some(true),
                    Ok(Err(SudoError::WrongPassword)) => Some(false),
                    _ => None,
                });
                match tried.unwrap_or_else(|first| Ok(Err(SudoError::Withheld(first))))? {
                    Ok(()) => Ok(elevation),
                    Err(reason) => Err(denied(&reason)),
                }
            }
            (Err(reason), _) => Err(denied(&reason)),
        }
    }

    fn probe(
        &self,
        link: &Link,
        endpoint: &Endpoint,
        elevation: &Elevation,
        until: Instant,
    ) -> Result<Result<(), SudoError>, TransportError> {
        let with_password = matches!(elevation, Elevation::Password(_));
        let line = sudo::probe_line(elevation);
        let input = elevation.probe_input();
        let left = until.saturating_duration_since(Instant::now());
        let timeout = Timeouts { limit: &|| left, silence: left, answer: self.options.limits.answer };
        let mut stdout = Vec::new();
        let finished =
            exchange::run(link, &line, &mut input.expose_secret().as_bytes(), (&mut stdout, None), timeout)
                .map_err(|broken| match broken {
                ExchangeError::Limit | ExchangeError::Silence(_) => {
                    self.dialer.timed_out(endpoint, "sudo or a login script")
                }
                ExchangeError::TooMuch | ExchangeError::Abandoned => no_commands(endpoint),
                ExchangeError::Full => TransportError::unreachable(session::one_channel(endpoint)),
                ExchangeError::Lost(error) => no_commands(endpoint).caused_by(error),
                ExchangeError::Refused(error) => no_commands(endpoint).caused_by(error),
                ExchangeError::Input(error) | ExchangeError::Output(error) => {
                    no_commands(endpoint).caused_by(error)
                }
            })?;
        if !finished.has_begun {
            return Err(TransportError::unreachable(session::not_started(endpoint, &finished, &stdout)));
        }
        shell::drop_to_mark(&mut stdout, 0);
        shell::drop_from_mark(&mut stdout);
        Ok(sudo::judge(finished.status, &stdout, &finished.stderr, with_password))
    }
}

impl Connector for SshConnector {
    fn connect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError> {
        let route = route::route(&self.options, &self.config, host)?;
        let until = after(Instant::now(), self.dialer.limit(&route.target));
        self.open(host, route, until)
    }

    fn reconnect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError> {
        let mut route = route::route(&self.options, &self.config, host)?;
        route.target.is_reconnect = true;
        let until = after(Instant::now(), self.dialer.limit(&route.target).max(RECONNECT_TIMEOUT));
        self.open(host, route, until)
    }
}

impl SshConnector {
    fn open(
        &self,
        host: &HostName,
        route: Route,
        until: Instant,
    ) -> Result<Box<dyn Session>, TransportError> {
        let link = self.dialer.dial(&self.jump_hosts, &route.jumps, &route.target, until)?;
        let elevation = self.elevation(&link, &route.target, until)?;
        let session =
            SshSession::new(link, route.target, elevation, self.options.limits, Arc::clone(&self.pace));
        Ok(log::if_enabled(Box::new(session), host))
    }
}

/// The error for a user who may log in but cannot run commands.
fn no_commands(endpoint: &Endpoint) -> TransportError {
    TransportError::unreachable(Explanation::new(
        format!("logged in to {} as user `{}`, but cannot run commands", endpoint.place(), endpoint.user),
        "check for a ForceCommand or a shell that denies logins, and check the sshd log",
    ))
}
