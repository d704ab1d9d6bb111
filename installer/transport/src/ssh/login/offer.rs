//! Public key authentication. It runs in a separate thread with a timeout, because a hardware token may wait for a
//! touch and a forwarded SSH agent may hang.

use std::sync::Arc;
use std::time::Instant;

use camino::Utf8Path;

use super::{is_refusal, refusal};
use crate::TransportError;
use crate::ssh::bounded::bounded;
use crate::ssh::keyring::Identity;
use crate::ssh::link::{Interrupted, Link, wait_on};
use crate::ssh::relay::Relay;
use crate::ssh::valve::Valve;

/// The result of offering keys to the server for authentication.
pub(super) enum Answer {
    Accepted,
    /// The server accepted a key, and now requires one of these other methods.
    Partial {
        label: String,
        methods: Vec<String>,
    },
    /// The server accepted none of the keys. Holds the reason for each key.
    Refused(Vec<String>),
    /// The SSH agent inside this process (`Relay`) does not respond. Holds libssh2's error message.
    Unusable(String),
    /// The keys were not offered, because this machine ran out of resources.
    NotOffered(TransportError),
}

/// Offers `identities` to the server one at a time. `relay`, the SSH agent inside this process, creates the signatures.
///
/// # Errors
/// The connection was lost, or the deadline passed.
pub(super) fn offer(
    link: &Link,
    user: &str,
    relay: Arc<Relay>,
    identities: Vec<Identity>,
    until: Instant,
) -> Result<Answer, Interrupted> {
    let (session, valve, user) = (link.session().clone(), Arc::clone(link.valve()), user.to_owned());
    match bounded(until, move || try_all(&session, &valve, &user, &relay, &identities, until)) {
        Ok(Some(answer)) => answer,
        Ok(None) => {
            link.abandon();
            Err(Interrupted::TimedOut)
        }
        Err(error) => Ok(Answer::NotOffered(error)),
    }
}

fn try_all(
    session: &ssh2::Session,
    valve: &Valve,
    user: &str,
    relay: &Relay,
    identities: &[Identity],
    until: Instant,
) -> Result<Answer, Interrupted> {
    let mut agent = session.agent().map_err(Interrupted::Failed)?;
    let unusable = |error: &ssh2::Error| Ok(Answer::Unusable(error.message().to_owned()));
    let path = relay.path();
    let connected =
        agent.set_identity_path(Utf8Path::new(&path).as_std_path()).and_then(|()| agent.connect());
    if let Err(error) = connected {
        return unusable(&error);
    }
    let mut reasons = Vec::new();
    for identity in identities {
        let listed =
            relay.listing(&identity.public, || agent.list_identities().and_then(|()| agent.identities()));
        let keys = match listed {
            Ok(keys) => keys,
            Err(error) => return unusable(&error),
        };
        let Some(key) = keys.first() else { continue };
        match wait_on(session, valve, until, || agent.userauth(user, key)) {
            Ok(()) => return Ok(Answer::Accepted),
            // libssh2 reports a partial success as a bad signature. Only the remaining methods tell them apart.
            Err(Interrupted::Failed(error)) if is_unverified(&error) => {
                let methods =
                    wait_on(session, valve, until, || session.auth_methods(user).map(str::to_owned))?;
                let methods = Vec::from_iter(methods.split(',').map(str::to_owned));
                if methods.iter().all(|method| method != "publickey") {
                    return Ok(Answer::Partial { label: identity.label.clone(), methods });
                }
                reasons
                    .push(format!("{}: known to the server, but not sufficient to log in", identity.label));
            }
            Err(Interrupted::Failed(error)) if is_refusal(&error) => {
                reasons.push(format!("{}: {}", identity.label, refusal(&error)));
            }
            Err(interrupted) => return Err(interrupted),
        }
    }
    Ok(Answer::Refused(reasons))
}

/// Whether the server knows the key, but has not logged the user in after its signature.
fn is_unverified(error: &ssh2::Error) -> bool {
    error.code() == ssh2::ErrorCode::Session(-19) && error.message().starts_with("Invalid signature")
}
