//! A libssh2 session on a socket, driven without blocking.
//!
//! libssh2 has one lock for a whole session, so a blocking call on one channel would stall all other channels. Every
//! call here is therefore non-blocking. When a call reports that it would block, the socket is polled with a timeout.
//!
//! A full socket buffer can leave a packet half sent. libssh2 then cannot send anything else until the same call is
//! repeated. [`Link::attempt`] therefore remembers that call, and postpones all other calls until the packet is sent.

use std::cell::Cell;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags};
use ssh2::BlockDirections;

use super::proxy::ProxyCommand;
use super::valve::Valve;

/// libssh2's code for "would block".
const AGAIN: ssh2::ErrorCode = ssh2::ErrorCode::Session(-37);

/// Why a libssh2 call did not succeed.
#[derive(Debug)]
pub(super) enum Interrupted {
    /// The deadline passed.
    TimedOut,
    /// libssh2 reported an error, or the connection was lost.
    Failed(ssh2::Error),
}

/// The kinds of libssh2 calls that can send packets. They identify which call must be repeated when a packet is half
/// sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Call {
    /// Opening a channel, and all calls on the session itself.
    Session,
    /// Reading standard output or standard error. Both count as one kind of call, because both send the same SSH window
    /// adjustments.
    Read(u64),
    Write(u64),
    /// Sending EOF on a channel, or closing the channel.
    Close(u64),
}

/// A libssh2 session together with its connection. This type polls the connection, and closes it on drop.
pub(super) struct Link {
    session: ssh2::Session,
    valve: Arc<Valve>,
    half_sent: Cell<Option<Call>>,
    /// Whether a thread that timed out may still be inside a libssh2 call, holding the session's lock.
    abandoned: Cell<bool>,
    /// The `ProxyCommand` at the other end of the socket. It is killed when the link is dropped.
    proxy: Option<ProxyCommand>,
    /// The channel of the last finished command, kept open until the next one starts.
    pub(super) last: Cell<Option<ssh2::Channel>>,
    /// Whether a long-running command, such as one that holds a lock, is occupying a channel. Every other command then
    /// needs a second channel.
    pub(super) holds: Cell<bool>,
}

impl Link {
    /// A session over a connected `socket`, before the handshake.
    ///
    /// # Errors
    /// Out of memory or file descriptors.
    pub(super) fn new(socket: OwnedFd) -> Result<Self, std::io::Error> {
        let mut session = ssh2::Session::new()?;
        let valve = Arc::new(Valve::new(socket)?);
        session.set_tcp_stream(valve.socket());
        session.set_blocking(false);
        let (half_sent, abandoned, last, holds) = Default::default();
        Ok(Self { session, valve, half_sent, abandoned, proxy: None, last, holds })
    }

    /// Takes ownership of the `ProxyCommand` process, if there is one, so that it runs for as long as this link exists.
    pub(super) fn keep(&mut self, proxy: Option<ProxyCommand>) {
        self.proxy = proxy;
    }

    /// The libssh2 session, for calls that send no packets and for use in other threads.
    pub(super) fn session(&self) -> &ssh2::Session {
        &self.session
    }

    /// The underlying connection. Callers use it from other threads, and to manage its limit on received bytes.
    pub(super) fn valve(&self) -> &Arc<Valve> {
        &self.valve
    }

    /// The poll events to wait for before retrying a call.
    pub(super) fn events(&self) -> [PollFd<'_>; 2] {
        self.valve.advance(interest(&self.session))
    }

    /// Marks the session as still locked by another thread, so that dropping this link does not call into the session.
    pub(super) fn abandon(&self) {
        self.abandoned.set(true);
    }

    /// The kind of libssh2 call that left a packet half sent and must be repeated; `None` if there is no such packet.
    pub(super) fn half_sent(&self) -> Option<Call> {
        self.half_sent.get()
    }

    /// Tries a libssh2 call once. Returns its result, or `None` if the call must be repeated after [`Link::poll`].
    ///
    /// # Errors
    /// libssh2 reported an error other than "would block".
    pub(super) fn attempt<T>(
        &self,
        call: Call,
        action: impl FnOnce() -> Result<T, ssh2::Error>,
    ) -> Result<Option<T>, ssh2::Error> {
        if self.half_sent.get().is_some_and(|other| other != call) {
            return Ok(None);
        }
        let result = action();
        self.valve.flush();
        let blocked = matches!(&result, Err(error) if error.code() == AGAIN);
        self.half_sent.set((blocked && self.wants_to_send()).then_some(call));
        match result {
            Ok(value) => Ok(Some(value)),
            Err(_) if blocked => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// [`Link::attempt`] for calls of the standard library's `Read` and `Write`.
    pub(super) fn attempt_io(
        &self,
        call: Call,
        action: impl FnOnce() -> std::io::Result<usize>,
    ) -> Result<Option<usize>, std::io::Error> {
        if self.half_sent.get().is_some_and(|other| other != call) {
            return Ok(None);
        }
        let result = action();
        self.valve.flush();
        let blocked = matches!(&result, Err(error) if error.kind() == std::io::ErrorKind::WouldBlock);
        self.half_sent.set((blocked && self.wants_to_send()).then_some(call));
        match result {
            Ok(count) => {
                if matches!(call, Call::Read(_)) {
                    self.valve.deliver(count);
                }
                Ok(Some(count))
            }
            Err(_) if blocked => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Repeats a call until it succeeds, fails or `until` has passed.
    ///
    /// # Errors
    /// See [`Interrupted`].
    pub(super) fn wait<T>(
        &self,
        call: Call,
        until: Instant,
        mut action: impl FnMut() -> Result<T, ssh2::Error>,
    ) -> Result<T, Interrupted> {
        loop {
            if let Some(value) = self.attempt(call, &mut action).map_err(Interrupted::Failed)? {
                return Ok(value);
            }
            if !self.poll(until) {
                return Err(Interrupted::TimedOut);
            }
        }
    }

    /// Waits until the socket is ready for libssh2; `false` once `until` has passed.
    pub(super) fn poll(&self, until: Instant) -> bool {
        self.valve.poll(interest(&self.session), until)
    }

    /// Waits until the connection or `input` may be ready, or until `until`.
    pub(super) fn poll_with(&self, input: Option<BorrowedFd<'_>>, until: Instant) {
        self.valve.poll_with(interest(&self.session), input, until);
    }

    fn wants_to_send(&self) -> bool {
        matches!(self.session.block_directions(), BlockDirections::Outbound | BlockDirections::Both)
    }
}

impl Drop for Link {
    /// Sends a disconnect message if that does not block, and closes the connection. Never blocks.
    fn drop(&mut self) {
        drop(self.last.take());
        if !self.abandoned.get() {
            let _ = self.attempt(Call::Session, || self.session.disconnect(None, "done", None));
        }
        // Close the connection so that no libssh2 call stays pending. libssh2 frees its memory only if no call is
        // pending.
        self.valve.close();
    }
}

fn interest(session: &ssh2::Session) -> PollFlags {
    match session.block_directions() {
        BlockDirections::Outbound => PollFlags::OUT,
        BlockDirections::Both => PollFlags::IN | PollFlags::OUT,
        BlockDirections::Inbound | BlockDirections::None => PollFlags::IN,
    }
}

/// Repeats the libssh2 call `action` until it succeeds, fails or `until` has passed. This is for other threads, which
/// have the session but not its [`Link`].
///
/// # Errors
/// See [`Interrupted`].
pub(super) fn wait_on<T>(
    session: &ssh2::Session,
    valve: &Valve,
    until: Instant,
    mut action: impl FnMut() -> Result<T, ssh2::Error>,
) -> Result<T, Interrupted> {
    loop {
        let result = action();
        valve.flush();
        match result {
            Err(error) if error.code() == AGAIN => {
                if !valve.poll(interest(session), until) {
                    return Err(Interrupted::TimedOut);
                }
            }
            other => return other.map_err(Interrupted::Failed),
        }
    }
}
