//! Creates the SSH connector from the inventory's `[ssh]` and the command line's options.

use std::collections::BTreeMap;

use camino::Utf8Path;
use secrecy::SecretString;

use super::host_args::HostArgs;
use super::{Failure, ask_secret};
use config::inventory::{self, Ssh};
use config::resolve::{Cluster, ClusterHost};
use model::diagnostic::Explanation;
use transport::ssh::{Become, Limits, SshConnector, SshOptions, Target};

/// The environment variable for the sudo password.
const BECOME_PASSWORD: &str = "CALICO_MESOS_INSTALL_BECOME_PASSWORD";
/// The environment variable for the login password.
const LOGIN_PASSWORD: &str = "CALICO_MESOS_INSTALL_SSH_PASSWORD";

/// Creates a connector for all hosts of the cluster, without contacting any.
pub(crate) fn connector(cluster: &Cluster, ssh: &Ssh, args: &HostArgs) -> Result<SshConnector, Failure> {
    let target = |host: &ClusterHost| Target {
        address: host.ssh.address.clone().unwrap_or_else(|| host.address.to_string()),
        is_fixed: host.ssh.address.is_some(),
        port: host.ssh.port,
        user: host.ssh.user.clone(),
        identity_file: host.ssh.identity_file.as_ref().map(|file| file.value.clone()),
        jump: host.ssh.jump.clone(),
    };
    let targets: BTreeMap<_, _> =
        cluster.hosts.iter().map(|host| (host.name.clone(), target(host))).collect();
    let login = Login {
        accept_new_host_keys: args.accept_new_host_keys,
        ask_become_password: args.ask_become_password,
        ask_password: args.ask_password,
    };
    SshConnector::new(options(targets, ssh, login)?).map_err(Failure::usage)
}

/// The command line's options for logging in.
#[derive(Clone, Copy)]
pub(crate) struct Login {
    pub(crate) accept_new_host_keys: bool,
    pub(crate) ask_become_password: bool,
    pub(crate) ask_password: bool,
}

/// Collects the settings of connections, and prompts for the requested passwords.
pub(crate) fn options(
    targets: BTreeMap<model::HostName, Target>,
    ssh: &Ssh,
    args: Login,
) -> Result<SshOptions, Failure> {
    Ok(SshOptions {
        known_hosts: ssh.known_hosts.iter().map(|file| file.value.clone()).collect(),
        accept_new_host_keys: args.accept_new_host_keys,
        password: login_password(args)?,
        elevation: match ssh.become_method {
            Some(inventory::Become::None) => Become::None,
            _ => Become::Sudo { password: become_password(ssh, args)? },
        },
        limits: Limits {
            connect: ssh.connect_timeout.unwrap_or(Ssh::CONNECT_TIMEOUT),
            command: ssh.command_timeout,
            silence: ssh.silence_timeout,
            ..Limits::default()
        },
        waits_as_configured: ssh.connect_timeout.is_none(),
        ..SshOptions::of_this_user(targets)
    })
}

fn login_password(args: Login) -> Result<Option<SecretString>, Failure> {
    match args.ask_password {
        true => ask_secret("SSH password: ").map(Some),
        false => Ok(from_environment(LOGIN_PASSWORD)),
    }
}

/// Returns the sudo password from a prompt, the environment or the inventory's password file, in that order.
fn become_password(ssh: &Ssh, args: Login) -> Result<Option<SecretString>, Failure> {
    if args.ask_become_password {
        return ask_secret("sudo password: ").map(Some);
    }
    match (from_environment(BECOME_PASSWORD), &ssh.become_password_file) {
        (Some(password), _) => Ok(Some(password)),
        (None, Some(file)) if file.exists() => first_line(&file.value).map(Some),
        (None, _) => Ok(None),
    }
}

fn from_environment(name: &str) -> Option<SecretString> {
    std::env::var(name).ok().filter(|value| !value.is_empty()).map(SecretString::from)
}

fn first_line(file: &Utf8Path) -> Result<SecretString, Failure> {
    let bytes = local::read_private(file).map_err(Failure::usage)?;
    let text = model::text::decode(file, &bytes).map_err(Failure::usage)?;
    match text.lines().next() {
        Some(line) if !line.is_empty() => Ok(SecretString::from(line)),
        _ => Err(Failure::usage(Explanation::new(
            format!("{file} contains no password: its first line is empty"),
            "Put the sudo password on the first line, and keep the file readable only by you.",
        ))),
    }
}
