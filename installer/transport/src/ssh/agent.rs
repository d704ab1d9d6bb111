//! Requests to the operator's SSH agent. A request blocks until the agent responds, which may take until the operator
//! touches a hardware token.

use std::io::{Error, ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;

use camino::Utf8Path;

use super::wire::{field, fields, number, put};

/// The maximum message size of OpenSSH's agent.
const LARGEST: usize = 256 * 1024;

// Message types, from draft-ietf-sshm-ssh-agent.
pub(super) const FAILURE: u8 = 5;
pub(super) const REQUEST_IDENTITIES: u8 = 11;
pub(super) const IDENTITIES: u8 = 12;
pub(super) const SIGN_REQUEST: u8 = 13;
pub(super) const SIGNATURE: u8 = 14;

/// A public key or certificate that an SSH agent holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct AgentKey {
    pub(super) public: Vec<u8>,
    pub(super) comment: String,
}

/// The keys of the agent at `socket`.
///
/// # Errors
/// The agent cannot be reached, or its response is invalid.
pub(super) fn keys(socket: &Utf8Path) -> std::io::Result<Vec<AgentKey>> {
    let answer = ask(socket, &[REQUEST_IDENTITIES])?;
    let keys = || {
        let mut rest = answer.strip_prefix(&[IDENTITIES])?;
        let count = number(&mut rest)?;
        let mut key = || {
            let (public, comment) = (field(&mut rest)?.to_vec(), field(&mut rest)?);
            Some(AgentKey { public, comment: String::from_utf8_lossy(comment).into_owned() })
        };
        (0..count).map(|_| key()).collect::<Option<Vec<AgentKey>>>()
    };
    keys().ok_or_else(invalid)
}

/// Requests a signature of `data` with the key or certificate `public`, and returns it in SSH wire format.
///
/// # Errors
/// The agent cannot be reached, or denies the request.
pub(super) fn sign(socket: &Utf8Path, public: &[u8], data: &[u8], flags: u32) -> std::io::Result<Vec<u8>> {
    let mut request = vec![SIGN_REQUEST];
    request.extend(fields(&[public, data]));
    request.extend(flags.to_be_bytes());
    let answer = ask(socket, &request)?;
    let mut rest = answer.strip_prefix(&[SIGNATURE]).ok_or_else(invalid)?;
    field(&mut rest).map(<[u8]>::to_vec).ok_or_else(invalid)
}

fn ask(socket: &Utf8Path, request: &[u8]) -> std::io::Result<Vec<u8>> {
    let stream = UnixStream::connect(socket)?;
    send(&stream, request)?;
    receive(&stream)
}

/// Sends one length-prefixed message of the SSH agent protocol.
pub(super) fn send(mut stream: &UnixStream, message: &[u8]) -> std::io::Result<()> {
    let mut bytes = Vec::with_capacity(message.len() + 4);
    put(&mut bytes, message);
    stream.write_all(&bytes)
}

/// Receives one length-prefixed message of the SSH agent protocol.
pub(super) fn receive(mut stream: &UnixStream) -> std::io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > LARGEST {
        return Err(invalid());
    }
    let mut message = vec![0; length];
    stream.read_exact(&mut message)?;
    Ok(message)
}

fn invalid() -> Error {
    Error::new(ErrorKind::InvalidData, "invalid response from the SSH agent")
}
