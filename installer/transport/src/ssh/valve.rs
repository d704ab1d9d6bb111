//! A flow-controlled socket that passes received bytes to libssh2 in limited chunks.
//!
//! libssh2 reads until its socket is empty, and buffers packets that nothing is waiting for. A server that sends
//! continuously could therefore keep a call running past every timeout and exhaust memory. To prevent this, libssh2
//! gets one half of a socket pair instead of the real connection. Between libssh2 calls, this module copies a limited
//! number of received bytes into the other half.
//!
//! Received bytes count against the server's allowance, which is the number of bytes that it may still send. The
//! connection is closed when the allowance is used up.

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use rustix::event::{PollFd, PollFlags};
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, Shutdown, recv, send, shutdown};

use super::poll::poll;

/// The maximum number of bytes copied between the sockets in one step.
const CHUNK: usize = 32 * 1024;

/// The number of bytes that a server may send before the login.
const MAX_BEFORE_LOGIN: u64 = 1 << 20;

/// After login, the maximum number of bytes received from the server that the caller has not read from libssh2 yet.
const MAX_UNCONSUMED: u64 = 64 << 20;

/// The size of an SSH packet that carries a single byte. To cover packet overhead, each read from a channel lets the
/// server send this many extra bytes.
const PACKET: u64 = 64;

/// A connection to an SSH server that limits how much received data reaches libssh2.
pub(super) struct Valve {
    line: OwnedFd,
    /// The socket pair: first the half that libssh2 uses, then the half that this type reads and writes.
    pair: (Arc<UnixStream>, UnixStream),
    flow: Mutex<Flow>,
}

struct Flow {
    /// The number of bytes that the server may still send.
    allowed: u64,
    /// The bytes that are waiting for their destination socket to accept them. `received` holds those for libssh2, and
    /// `sent` those for the server.
    received: Vec<u8>,
    sent: Vec<u8>,
    /// Whether the server has sent its last byte.
    ended: bool,
}

/// The result of copying one chunk from a source socket to a target socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moved {
    Some,
    /// The source socket has no data to read.
    Empty,
    /// The target socket cannot accept more data without blocking.
    Full,
    End,
}

impl Valve {
    /// Wraps `line`, a socket that is connected to the server.
    ///
    /// # Errors
    /// No file descriptor is available.
    pub(super) fn new(line: OwnedFd) -> io::Result<Self> {
        let (near, far) = UnixStream::pair()?;
        near.set_nonblocking(true)?;
        let flow = Flow { allowed: MAX_BEFORE_LOGIN, received: Vec::new(), sent: Vec::new(), ended: false };
        Ok(Self { line, pair: (Arc::new(near), far), flow: Mutex::new(flow) })
    }

    /// The socket for libssh2.
    pub(super) fn socket(&self) -> Arc<UnixStream> {
        Arc::clone(&self.pair.0)
    }

    /// Raises the number of bytes that the server may send to `MAX_UNCONSUMED`. Call this after a successful login.
    pub(super) fn trust(&self) {
        self.flow().allowed = MAX_UNCONSUMED;
    }

    /// Records that the caller has read `bytes` bytes from libssh2. libssh2 no longer buffers them, so the server may
    /// send that many more.
    pub(super) fn deliver(&self, bytes: usize) {
        let mut flow = self.flow();
        flow.allowed = flow.allowed.saturating_add(PACKET + bytes as u64).min(MAX_UNCONSUMED);
    }

    /// Whether the server has used up the number of bytes that it may send. The connection is then closed.
    pub(super) fn is_flooded(&self) -> bool {
        self.flow().allowed == 0
    }

    /// Sends libssh2's pending output to the server, as far as that is possible without blocking.
    pub(super) fn flush(&self) {
        self.send(&mut self.flow());
    }

    /// Sends libssh2's pending output to the server, and passes one chunk of received data to libssh2. Returns the
    /// sockets and events to poll next. `interest` holds the events that libssh2 is waiting for.
    pub(super) fn advance(&self, interest: PollFlags) -> [PollFd<'_>; 2] {
        let (near, far) = &self.pair;
        let mut flow = self.flow();
        self.send(&mut flow);
        if !flow.ended {
            let mut count = 0;
            let moved = pass(&self.line, far, &mut flow.received, &mut count);
            flow.allowed = flow.allowed.saturating_sub(count as u64);
            flow.ended = moved == Moved::End || flow.allowed == 0;
            if flow.ended {
                // Shut down the write side, so that libssh2 sees EOF after it has read the last byte.
                let _ = shutdown(far, Shutdown::Write);
            }
        }
        let mut events = PollFlags::empty();
        events.set(PollFlags::IN, flow.received.is_empty() && !flow.ended);
        events.set(PollFlags::OUT, !flow.sent.is_empty());
        [PollFd::new(&**near, interest), PollFd::new(&self.line, events)]
    }

    /// Waits until libssh2's socket is ready for the events in `interest`. Returns `false` once `until` has passed.
    pub(super) fn poll(&self, interest: PollFlags, until: Instant) -> bool {
        loop {
            let mut fds = self.advance(interest);
            if !poll(&mut fds, Some(until)) {
                return false;
            }
            if !fds[0].revents().is_empty() {
                return true;
            }
        }
    }

    /// Like [`Valve::poll`], but also returns once `input` is readable.
    pub(super) fn poll_with(&self, interest: PollFlags, input: Option<BorrowedFd<'_>>, until: Instant) {
        let input = input.map(|input| PollFd::from_borrowed_fd(input, PollFlags::IN));
        poll(&mut Vec::from_iter(self.advance(interest).into_iter().chain(input)), Some(until));
    }

    /// Closes the connection in both directions, even if another thread is still using it.
    pub(super) fn close(&self) {
        self.flush();
        let _ = shutdown(&self.line, Shutdown::Both);
        let _ = shutdown(&self.pair.1, Shutdown::Both);
    }

    fn send(&self, flow: &mut Flow) {
        let far = &self.pair.1;
        loop {
            match pass(far, &self.line, &mut flow.sent, &mut 0) {
                Moved::Some => {}
                Moved::Empty | Moved::Full => return,
                Moved::End => {
                    // The connection is gone, so shut down libssh2's socket too. Otherwise libssh2 would wait forever
                    // for it to become writable.
                    let _ = shutdown(far, Shutdown::Both);
                    return;
                }
            }
        }
    }

    fn flow(&self) -> MutexGuard<'_, Flow> {
        self.flow.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Moves at most one chunk from `source` to `target` without blocking. `left` keeps what `target` did not accept.
fn pass(
    source: impl std::os::fd::AsFd,
    target: impl std::os::fd::AsFd,
    left: &mut Vec<u8>,
    count: &mut usize,
) -> Moved {
    let give = |bytes: &[u8]| match send(&target, bytes, SendFlags::DONTWAIT | SendFlags::NOSIGNAL) {
        Err(Errno::AGAIN | Errno::INTR) => Ok(0),
        sent => sent,
    };
    if !left.is_empty() {
        match give(left) {
            Ok(sent) => drop(left.drain(..sent)),
            Err(_) => return Moved::End,
        }
        if !left.is_empty() {
            return Moved::Full;
        }
    }
    let mut portion = [0; CHUNK];
    *count = match recv(source, &mut portion, RecvFlags::DONTWAIT) {
        Err(Errno::AGAIN | Errno::INTR) => return Moved::Empty,
        Err(_) | Ok((0, _)) => return Moved::End,
        Ok((count, _)) => count,
    };
    let portion = portion.get(..*count).unwrap_or_default();
    match give(portion) {
        Ok(sent) => left.extend_from_slice(portion.get(sent..).unwrap_or_default()),
        Err(_) => return Moved::End,
    }
    Moved::Some
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::time::Duration;

    use super::*;

    fn valve() -> (Valve, UnixStream, Arc<UnixStream>) {
        let (line, server) = UnixStream::pair().unwrap();
        server.set_nonblocking(true).unwrap();
        let valve = Valve::new(line.into()).unwrap();
        let near = valve.socket();
        (valve, server, near)
    }

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }

    #[test]
    fn a_server_that_never_pauses_is_read_in_portions_and_then_closed() {
        let (valve, mut server, near) = valve();
        valve.flow().allowed = 3 * CHUNK as u64;
        let mut read = 0;
        while !valve.is_flooded() {
            while server.write(&[7; CHUNK]).is_ok() {}
            assert!(valve.poll(PollFlags::IN, soon()));
            let mut bytes = vec![0; 1 << 20];
            let count = (&*near).read(&mut bytes).unwrap();
            assert!((1..=CHUNK).contains(&count), "{count}");
            read += count;
        }
        assert_eq!(read, 3 * CHUNK);
        assert_eq!((&*near).read(&mut [0; 9]).unwrap(), 0);
    }

    #[test]
    fn everything_arrives_in_both_directions_and_the_end_after_it() {
        let (valve, mut server, near) = valve();
        let text: Vec<u8> = (0..3_000_000_u32).flat_map(u32::to_le_bytes).collect();
        let (mut there, mut back, mut chunk) = (Vec::new(), Vec::new(), vec![0; 100_000]);
        valve.flow().allowed = u64::MAX;
        let (mut written, mut answered) = (0, 0);
        while back.len() < text.len() {
            written += (&*near).write(&text[written..]).unwrap_or(0);
            valve.flush();
            if let Ok(count) = server.read(&mut chunk) {
                there.extend_from_slice(&chunk[..count]);
            }
            answered += server.write(&there[answered..]).unwrap_or(0);
            assert!(valve.poll(PollFlags::IN | PollFlags::OUT, soon()) || written == text.len());
            if let Ok(count) = (&*near).read(&mut chunk) {
                back.extend_from_slice(&chunk[..count]);
            }
        }
        assert!(there == text && back == text);
        drop(server);
        assert!(valve.poll(PollFlags::IN, soon()));
        assert_eq!((&*near).read(&mut chunk).unwrap(), 0);
    }

    #[test]
    fn a_lost_connection_ends_a_wait_to_send() {
        let (valve, server, near) = valve();
        while (&*near).write(&chunk()).is_ok() {
            valve.flush();
        }
        drop(server);
        assert!(valve.poll(PollFlags::OUT, soon()));
        assert!((&*near).write(&chunk()).is_err());
    }

    fn chunk() -> Vec<u8> {
        vec![0; CHUNK]
    }
}
