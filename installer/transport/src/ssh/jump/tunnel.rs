//! A tunnel through a jump host: copies bytes between a local socket and an SSH channel.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rustix::event::PollFlags;

use crate::ssh::link::{Call, Link};

/// The size of a tunnel's buffer for each direction, which holds a few libssh2 packets.
const BUFFER: usize = 64 * 1024;

/// Counts one tunnel towards the load of its jump host connection. The count is decremented on drop.
pub(super) struct Slot(pub(super) Arc<AtomicUsize>);

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The state of a tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Open,
    /// One end was closed; the channel is being closed.
    Closing,
    Closed,
}

/// The bytes that are waiting to be copied in one direction of a tunnel.
struct Buffer {
    bytes: Vec<u8>,
    begin: usize,
    end: usize,
}

impl Buffer {
    fn new() -> Self {
        Self { bytes: vec![0; BUFFER], begin: 0, end: 0 }
    }

    /// The unsent bytes.
    fn rest(&self) -> &[u8] {
        self.bytes.get(self.begin..self.end).unwrap_or_default()
    }

    fn is_empty(&self) -> bool {
        self.begin == self.end
    }

    /// Fills the empty buffer with `read`. Returns the number of bytes, or `None` if it would block.
    fn fill<E>(
        &mut self,
        read: impl FnOnce(&mut [u8]) -> Result<Option<usize>, E>,
    ) -> Result<Option<usize>, E> {
        let count = read(&mut self.bytes)?;
        (self.begin, self.end) = (0, count.unwrap_or(0));
        Ok(count)
    }
}

/// A channel of the jump host's session with its local socket.
pub(super) struct Tunnel {
    number: u64,
    channel: ssh2::Channel,
    socket: UnixStream,
    outward: Buffer,
    inward: Buffer,
    state: State,
    _place: Slot,
}

impl Tunnel {
    /// A tunnel between `channel` and `socket`.
    ///
    /// # Errors
    /// The socket cannot be made non-blocking.
    pub(super) fn new(
        number: u64,
        channel: ssh2::Channel,
        socket: UnixStream,
        place: Slot,
    ) -> std::io::Result<Self> {
        socket.set_nonblocking(true)?;
        let (outward, inward) = (Buffer::new(), Buffer::new());
        Ok(Self { number, channel, socket, outward, inward, state: State::Open, _place: place })
    }

    pub(super) fn state(&self) -> State {
        self.state
    }

    pub(super) fn socket(&self) -> &UnixStream {
        &self.socket
    }

    /// The events to poll for on the local socket; `None` if the tunnel is waiting only for the jump host.
    pub(super) fn interest(&self) -> Option<PollFlags> {
        let mut interest = PollFlags::empty();
        if self.outward.is_empty() {
            interest |= PollFlags::IN;
        }
        if !self.inward.is_empty() {
            interest |= PollFlags::OUT;
        }
        (self.state == State::Open && !interest.is_empty()).then_some(interest)
    }

    /// Whether libssh2 has already buffered received bytes for this tunnel. poll(2) does not report such bytes.
    pub(super) fn has_queued(&self) -> bool {
        self.state == State::Open && self.inward.is_empty() && self.channel.read_window().available > 0
    }

    /// Copies as much as possible without blocking. Returns whether there was progress.
    ///
    /// # Errors
    /// The connection to the jump host was lost, for all tunnels.
    pub(super) fn advance(&mut self, link: &Link) -> std::io::Result<bool> {
        let mut moved = false;
        if self.state == State::Open {
            moved |= self.outward(link)?;
        }
        if self.state == State::Open {
            moved |= self.inward(link)?;
        }
        if self.state == State::Closing {
            moved |= self.close(link)?;
        }
        Ok(moved)
    }

    /// Copies from the socket to the channel.
    fn outward(&mut self, link: &Link) -> std::io::Result<bool> {
        let mut moved = false;
        if self.outward.is_empty() {
            let mut socket = &self.socket;
            match self.outward.fill(|buffer| unless_would_block(socket.read(buffer))) {
                Ok(None) => {}
                Ok(Some(1..)) => moved = true,
                Ok(Some(0)) | Err(_) => self.state = State::Closing,
            }
        }
        while !self.outward.is_empty() {
            match self.write(link)? {
                Some(count @ 1..) => {
                    self.outward.begin += count;
                    moved = true;
                }
                _ => break,
            }
        }
        Ok(moved)
    }

    fn write(&mut self, link: &Link) -> std::io::Result<Option<usize>> {
        let (channel, rest) = (&mut self.channel, self.outward.rest());
        link.attempt_io(Call::Write(self.number), || channel.write(rest))
    }

    /// Copies from the channel to the socket.
    fn inward(&mut self, link: &Link) -> std::io::Result<bool> {
        let mut moved = false;
        loop {
            if self.inward.is_empty() {
                if self.channel.eof() {
                    self.state = State::Closing;
                    return Ok(true);
                }
                let channel = &mut self.channel;
                let read = self
                    .inward
                    .fill(|buffer| link.attempt_io(Call::Read(self.number), || channel.read(buffer)))?;
                if read.unwrap_or(0) == 0 {
                    return Ok(moved || self.channel.eof());
                }
                moved = true;
            }
            let mut socket = &self.socket;
            match unless_would_block(socket.write(self.inward.rest())) {
                Ok(Some(count)) => {
                    self.inward.begin += count;
                    moved = true;
                }
                Ok(None) => return Ok(moved),
                Err(_) => {
                    self.state = State::Closing;
                    return Ok(true);
                }
            }
        }
    }

    /// Closes the channel. First finishes sending any partly sent packet of this tunnel, because such a packet blocks
    /// all other tunnels on the connection.
    fn close(&mut self, link: &Link) -> std::io::Result<bool> {
        let _ = self.socket.shutdown(std::net::Shutdown::Both);
        match link.half_sent() {
            Some(Call::Write(number)) if number == self.number => {
                self.write(link)?;
            }
            Some(Call::Read(number)) if number == self.number => {
                let channel = &mut self.channel;
                link.attempt(Call::Read(number), || channel.adjust_receive_window(0, false))?;
            }
            _ => {}
        }
        let channel = &mut self.channel;
        if link.attempt(Call::Close(self.number), || channel.close())?.is_some() {
            self.state = State::Closed;
        }
        Ok(self.state == State::Closed)
    }
}

/// Converts the result of a non-blocking read or write, returning `Ok(None)` if the call would have blocked or was
/// interrupted.
fn unless_would_block(result: std::io::Result<usize>) -> std::io::Result<Option<usize>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(None),
        other => other.map(Some),
    }
}
