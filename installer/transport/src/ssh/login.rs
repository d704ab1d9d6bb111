//! SSH authentication. Credentials are tried in this order: the inventory's key, the keys from `ssh_config`, the SSH
//! agent's keys, the default keys and the password.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use camino::Utf8PathBuf;
use secrecy::{ExposeSecret, SecretString};

use super::descriptors;
use super::endpoint::Endpoint;
use super::keyring::{Identity, Keyring};
use super::link::{Call, Interrupted, Link};
use super::password_trial::PasswordTrial;
use super::relay::Relay;
use super::valve::Valve;
use crate::{Command, TransportError};

mod identities;
mod offer;

use identities::Wanted;

use model::diagnostic::Explanation;

/// The login credentials that all hosts share: the cache of SSH keys, and the optional password.
#[derive(Debug, Default)]
pub(super) struct Credentials {
    pub(super) keyring: Keyring,
    pub(super) password: Option<SecretString>,
    pub(super) trial: PasswordTrial,
}

/// Logs in to `endpoint`.
///
/// # Errors
/// Every method was denied (the message lists the attempts and the server's methods), the connection was lost, or
/// `until` passed.
pub(super) fn login(
    link: &Link,
    endpoint: &Endpoint,
    credentials: &Credentials,
    until: Instant,
) -> Result<(), LoginError> {
    let (tried, locked, wanted, offered) = Default::default();
    Attempts { link, endpoint, credentials, until, tried, locked, wanted, offered }.all()
}

/// Why a login failed.
#[derive(Debug)]
pub(super) enum LoginError {
    TimedOut,
    Failed(TransportError),
}

struct Attempts<'a> {
    link: &'a Link,
    endpoint: &'a Endpoint,
    credentials: &'a Credentials,
    until: Instant,
    /// A description of each login attempt so far and its result, for the error message.
    tried: Vec<String>,
    /// The key files that can be used only through an SSH agent, for example because they need a passphrase.
    locked: Vec<Utf8PathBuf>,
    wanted: Vec<Wanted>,
    /// The keys and certificates already offered to the server, so that none is offered twice.
    offered: BTreeSet<Vec<u8>>,
}

impl Attempts<'_> {
    fn all(mut self) -> Result<(), LoginError> {
        let endpoint = self.endpoint;
        // The inventory's key is usually the right one, so try it before querying the server's methods. That saves a
        // round trip.
        if endpoint.methods.contains(&"publickey")
            && let Some(file) = &endpoint.explicit_key
        {
            let named = self.of_file(file, true)?;
            if self.offer(named)? {
                return Ok(());
            }
        }
        let Some(methods) = self.methods()? else { return Ok(()) };
        let accepts =
            |method: &str| endpoint.methods.contains(&method) && methods.iter().any(|known| known == method);
        if accepts("publickey") && self.keys()? {
            return Ok(());
        }
        if let Some(password) = self.own_password()
            && self.try_password(password, accepts)?
        {
            return Ok(());
        }
        Err(LoginError::Failed(self.refused(&methods)))
    }

    /// Sends the login password by the methods that the server `accepts`, unless another host has rejected it.
    fn try_password(
        &mut self,
        password: SecretString,
        accepts: impl Fn(&str) -> bool,
    ) -> Result<bool, LoginError> {
        let (trial, place, earlier) = (&self.credentials.trial, self.endpoint.place(), self.tried.len());
        let send = || {
            let is_in = accepts("password") && self.password(&password)?
                || accepts("keyboard-interactive") && self.interactive(Some(password))?;
            Ok((is_in, self.tried.len() > earlier))
        };
        let verdict = |result: &Result<(bool, bool), LoginError>| {
            result.as_ref().ok().and_then(|&(is_in, is_denied)| (is_in || is_denied).then_some(is_in))
        };
        match trial.attempt(&place, send, verdict) {
            Ok(result) => Ok(result?.0),
            Err(first) => {
                self.tried.push(format!("password: not sent, since {first} has rejected it"));
                Ok(false)
            }
        }
    }

    /// The password is for the cluster's hosts; a jump host must not learn it.
    fn own_password(&self) -> Option<SecretString> {
        self.credentials.password.clone().filter(|_| !self.endpoint.is_jump_host)
    }

    /// Continues with one of `methods` after the server has accepted the key `label`.
    fn second_step(&mut self, label: &str, methods: &[String]) -> Result<(), LoginError> {
        let (end, password) = (self.endpoint, self.own_password());
        let accepts = |method: &str| end.methods.contains(&method) && methods.iter().any(|it| it == method);
        self.tried = vec![format!("{label}: accepted")];
        if let Some(password) = password.as_ref().filter(|_| accepts("password"))
            && self.password(password)?
        {
            return Ok(());
        }
        // PAM may exempt this user, and then asks nothing.
        if accepts("keyboard-interactive") && self.interactive(password)? {
            return Ok(());
        }
        let cause = format!(
            "cannot log in to {} as user `{}`: the server requires a second step ({}); tried:\n  - {}",
            end.place(),
            end.user,
            methods.join(" or "),
            self.tried.join("\n  - ")
        );
        let help = match end.is_jump_host {
            true => {
                "log in to the jump host with `ssh` and `ControlMaster`, and use `ProxyCommand ssh -W %h:%p JUMP` \
                 in the SSH configuration instead of a jump host"
            }
            false => {
                "if the step is the login password, pass `-k`; otherwise exempt this user from it on the host"
            }
        };
        Err(LoginError::Failed(TransportError::unreachable(Explanation::new(cause, help))))
    }

    /// Queries which authentication methods the server accepts. Returns `None` if the server lets the user in without
    /// authentication.
    fn methods(&mut self) -> Result<Option<Vec<String>>, LoginError> {
        let session = self.link.session();
        let list = self
            .link
            .wait(Call::Session, self.until, || session.auth_methods(&self.endpoint.user).map(str::to_owned));
        match list {
            Ok(list) => Ok(Some(list.split(',').map(str::to_owned).collect())),
            Err(Interrupted::Failed(_)) if session.authenticated() => Ok(None),
            Err(interrupted) => Err(self.interrupted(interrupted)),
        }
    }

    /// Tries the keys from `ssh_config`, then the SSH agent's keys, then the default key files. The order matters,
    /// because the server limits the number of attempts.
    fn keys(&mut self) -> Result<bool, LoginError> {
        let (configured, default) = (&self.endpoint.configured_keys, &self.endpoint.default_keys);
        let configured = self.of_files(configured, true)?;
        let default = self.of_files(default, false)?;
        Ok(self.offer(configured)? || self.agent()? || self.offer(default)?)
    }

    fn of_files(&mut self, files: &[Utf8PathBuf], named: bool) -> Result<Vec<Identity>, LoginError> {
        let mut identities = Vec::new();
        for file in files {
            identities.extend(self.of_file(file, named)?);
        }
        Ok(identities)
    }

    fn agent(&mut self) -> Result<bool, LoginError> {
        let Some(socket) = &self.endpoint.agent else {
            self.tried.push("SSH agent: not running (SSH_AUTH_SOCK is not set)".to_owned());
            return Ok(false);
        };
        let keys = match self.credentials.keyring.agent(socket, self.until).map_err(LoginError::Failed)? {
            None => return Err(LoginError::TimedOut),
            Some(Ok(keys)) => keys,
            Some(Err(error)) => {
                self.tried.push(format!("SSH agent {socket}: does not respond ({error})"));
                return Ok(false);
            }
        };
        let identities = self.of_agent(socket, &keys);
        if identities.is_empty() {
            self.tried.push(match keys.len() {
                0 => format!("SSH agent {socket}: has no keys"),
                others => {
                    format!(
                        "SSH agent {socket}: has none of the configured keys ({others} other keys skipped)"
                    )
                }
            });
            return Ok(false);
        }
        let before = self.tried.len();
        let is_in = self.offer(identities)?;
        let reasons = self.tried.split_off(before);
        if !reasons.is_empty() {
            self.tried.push(format!("SSH agent {socket}: {}", reasons.join(", ")));
        }
        Ok(is_in)
    }

    /// Offers keys and certificates one at a time. Returns whether the server accepted one.
    fn offer(&mut self, mut identities: Vec<Identity>) -> Result<bool, LoginError> {
        identities.retain(|identity| self.offered.insert(identity.public.clone()));
        if identities.is_empty() {
            return Ok(false);
        }
        let failed = |error: std::io::Error| {
            let text = Explanation::new(
                "cannot prepare the SSH keys for authentication",
                "free up space in the temporary directory",
            );
            LoginError::Failed(descriptors::explain(TransportError::unreachable(text).caused_by(error)))
        };
        let relay = Relay::running().map_err(|error| match error.downcast::<local::NoThread>() {
            Ok(denied) => LoginError::Failed(denied.into()),
            Err(error) => failed(error),
        })?;
        identities.iter().for_each(|identity| relay.add(&identity.public, &identity.signer));
        let answer = offer::offer(self.link, &self.endpoint.user, Arc::clone(&relay), identities, self.until);
        if let (Ok(offer::Answer::Unusable(_)), Some(shortage)) = (&answer, relay.shortage()) {
            return Err(LoginError::Failed(shortage));
        }
        match answer {
            Ok(offer::Answer::Accepted) => Ok(true),
            Ok(offer::Answer::Partial { label, methods }) => {
                self.second_step(&label, &methods).map(|()| true)
            }
            Ok(offer::Answer::Refused(reasons)) => {
                self.tried.extend(reasons);
                Ok(false)
            }
            Ok(offer::Answer::NotOffered(error)) => Err(LoginError::Failed(error)),
            Ok(offer::Answer::Unusable(message)) => Err(failed(std::io::Error::other(message))),
            Err(interrupted) => Err(self.interrupted(interrupted)),
        }
    }

    fn password(&mut self, password: &SecretString) -> Result<bool, LoginError> {
        let session = self.link.session();
        let result = self.link.wait(Call::Session, self.until, || {
            session.userauth_password(&self.endpoint.user, password.expose_secret())
        });
        self.outcome(result, "password")
    }

    fn interactive(&mut self, password: Option<SecretString>) -> Result<bool, LoginError> {
        let session = self.link.session();
        let mut answers = Answers { password, valve: Arc::clone(self.link.valve()), unanswered: Vec::new() };
        let result = self.link.wait(Call::Session, self.until, || {
            session.userauth_keyboard_interactive(&self.endpoint.user, &mut answers)
        });
        let what = match answers.unanswered.first() {
            Some(prompt) if answers.password.is_none() => {
                self.tried.push(format!("the prompt `{}`: not answered", prompt.trim().escape_debug()));
                return Ok(false);
            }
            None if answers.password.is_none() => "keyboard-interactive".to_owned(),
            None => "password (keyboard-interactive)".to_owned(),
            Some(prompt) => format!("password (not sent for the prompt `{}`)", prompt.trim().escape_debug()),
        };
        self.outcome(result, &what)
    }

    /// Returns whether the login attempt succeeded. If the server denied it, the reason is recorded for the error
    /// message. A lost connection is returned as an error.
    fn outcome(&mut self, result: Result<(), Interrupted>, what: &str) -> Result<bool, LoginError> {
        match result {
            Ok(()) if self.link.session().authenticated() => Ok(true),
            Ok(()) => {
                self.tried.push(format!("{what}: accepted, but the server requires another method as well"));
                Ok(false)
            }
            Err(Interrupted::Failed(error)) if is_refusal(&error) => {
                self.tried.push(format!("{what}: {}", refusal(&error)));
                Ok(false)
            }
            Err(interrupted) => Err(self.interrupted(interrupted)),
        }
    }

    fn interrupted(&self, interrupted: Interrupted) -> LoginError {
        let Interrupted::Failed(error) = interrupted else { return LoginError::TimedOut };
        let cause = format!(
            "{} closed the connection while user `{}` was logging in; tried: {}",
            self.endpoint.place(),
            self.endpoint.user,
            if self.tried.is_empty() { "nothing yet".to_owned() } else { self.tried.join("; ") }
        );
        let help = "check the sshd log (`journalctl -u ssh -u sshd` on the host); sshd disconnects after too \
             many keys, so set `identity_file` to the right one";
        LoginError::Failed(TransportError::unreachable(Explanation::new(cause, help)).caused_by(error))
    }

    fn refused(&self, methods: &[String]) -> TransportError {
        let end = self.endpoint;
        let mut tried = self.tried.clone();
        match &self.credentials.password {
            None => tried.push("password: not provided".to_owned()),
            Some(_) if end.is_jump_host => tried.push("password: not sent to jump hosts".to_owned()),
            Some(_) => {}
        }
        let remedy = match self.locked.first() {
            Some(file) => format!(
                "add the key to an SSH agent, then try again: eval \"$(ssh-agent)\"; {}",
                Command::new("ssh-add").arg(file.as_str()).to_shell()
            ),
            None if end.is_jump_host => {
                "jump hosts require a key: set IdentityFile in the SSH configuration".to_owned()
            }
            None if !methods.iter().any(|method| method == "publickey") => {
                "this server does not accept public keys: provide a password".to_owned()
            }
            None => {
                let port = end.port.to_string();
                let user = format!("{}@{}", end.user, end.address);
                let copy = Command::new("ssh-copy-id").args(["-p", port.as_str(), user.as_str()]);
                format!(
                    "copy your public key to the host with `{}`, set `identity_file` to the right key, or \
                     provide a password",
                    copy.to_shell()
                )
            }
        };
        TransportError::unreachable(Explanation::new(
            format!(
                "cannot log in to {} as user `{}`; tried:\n  - {}\nthe server accepts: {}",
                end.place(),
                end.user,
                tried.join("\n  - "),
                methods.join(", ")
            ),
            remedy,
        ))
    }
}

/// Answers prompts for the login password. Other prompts, such as those for one-time passwords, get an empty answer.
struct Answers {
    password: Option<SecretString>,
    valve: Arc<Valve>,
    unanswered: Vec<String>,
}

impl ssh2::KeyboardInteractivePrompt for Answers {
    fn prompt<'a>(&mut self, _: &str, _: &str, prompts: &[ssh2::Prompt<'a>]) -> Vec<String> {
        let mut answer = |prompt: &ssh2::Prompt<'a>| {
            match &self.password {
                Some(password) if !prompt.echo && is_for_password(&prompt.text) => {
                    return password.expose_secret().to_owned();
                }
                Some(_) => {}
                // Hang up, because a wrong answer from each host and run would lock the account.
                None => self.valve.close(),
            }
            self.unanswered.push(prompt.text.to_string());
            String::new()
        };
        prompts.iter().map(&mut answer).collect()
    }
}

/// Whether a prompt asks for the login password: `Password: `, `op@host's password:`, `Passwort: `.
fn is_for_password(prompt: &str) -> bool {
    let prompt = prompt.to_lowercase();
    let other = ["one-time", "one time", "otp", "s/key", "token", "code", "new password"];
    prompt.contains("passw") && !other.iter().any(|word| prompt.contains(word))
}

/// Whether the server denied the attempt or the key was unusable, as opposed to a lost connection.
fn is_refusal(error: &ssh2::Error) -> bool {
    // libssh2 uses an authentication error code when the connection closes in the middle of an attempt. Recognise that
    // case by its message.
    if error.message().starts_with("Waiting for") {
        return false;
    }
    // The codes are libssh2's FILE, AUTHENTICATION_FAILED, PUBLICKEY_UNVERIFIED, METHOD_NOT_SUPPORTED,
    // PASSWORD_EXPIRED, AGENT_PROTOCOL, KEYFILE_AUTH_FAILED, ALGO_UNSUPPORTED and PUBLICKEY_PROTOCOL.
    [-16, -18, -19, -33, -15, -42, -48, -51, -36].map(ssh2::ErrorCode::Session).contains(&error.code())
}

fn refusal(error: &ssh2::Error) -> String {
    match error.code() {
        _ if error.message().starts_with("Callback") => {
            "the SSH agent failed to sign with this key".to_owned()
        }
        ssh2::ErrorCode::Session(-18 | -19) => "rejected by the server".to_owned(),
        _ => format!("cannot be used ({})", error.message()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_time_passwords_are_not_answered_with_the_login_password() {
        for prompt in ["Password: ", "op@agent-1's password:", "(op@agent-1) Password: ", "Passwort: "] {
            assert!(is_for_password(prompt), "{prompt}");
        }
        for prompt in [
            "Verification code: ",
            "One-time password (OATH) for `op': ",
            "otp-md5 99 ab1234 ext, S/Key Password: ",
            "Password & verification code: ",
            "New password: ",
            "Favourite colour: ",
        ] {
            assert!(!is_for_password(prompt), "{prompt}");
        }
    }
}
