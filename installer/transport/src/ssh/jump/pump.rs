//! The thread that serves one connection to a jump host and all tunnels through it.
//!
//! libssh2 needs a socket for every session, so each tunnel ends in one half of a socket pair. The thread sleeps in
//! poll(2) until a tunnel, the connection or a request for a new tunnel is ready.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use rustix::event::{PollFd, PollFlags};

use super::tunnel::{Slot, State, Tunnel};
use crate::ssh::link::{Call, Link};
use crate::ssh::poll::poll;

/// Why a tunnel was not opened.
#[derive(Debug)]
pub(super) enum OpenError {
    /// The connection to the jump host was lost.
    Dead,
    TimedOut,
    /// The jump host cannot connect to the target, or denies the forwarding.
    Refused(Box<dyn std::error::Error + Send + Sync>),
}

/// A handle on the thread that serves one jump host connection. The thread exits when all handles are dropped and the
/// last tunnel is closed.
#[derive(Debug, Clone)]
pub(super) struct Pump {
    requests: Sender<Request>,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// A socket for waking the serving thread from poll(2), by writing a byte to it.
    waker: UnixStream,
    dead: AtomicBool,
    /// The number of tunnels that are open or being opened.
    load: Arc<AtomicUsize>,
    /// When the connection started opening a new tunnel; `None` if no tunnel is being opened.
    opening: Mutex<Option<Instant>>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        // When the last handle is dropped, the thread sees EOF on its half of the socket pair.
        let _ = self.waker.shutdown(std::net::Shutdown::Both);
    }
}

struct Request {
    host: String,
    port: u16,
    until: Instant,
    answer: Sender<Result<OwnedFd, OpenError>>,
}

impl Pump {
    /// Starts a thread that serves `link`.
    ///
    /// # Errors
    /// No thread or file descriptor is available.
    pub(super) fn start(link: Link) -> std::io::Result<Self> {
        let (waker, wake) = UnixStream::pair()?;
        waker.set_nonblocking(true)?;
        wake.set_nonblocking(true)?;
        let (requests, receiver) = channel();
        let shared = Arc::new(Shared {
            waker,
            dead: AtomicBool::new(false),
            load: Arc::default(),
            opening: Mutex::default(),
        });
        let (weak, load) = (Arc::downgrade(&shared), Arc::clone(&shared.load));
        std::thread::Builder::new().name("jump host".to_owned()).spawn(move || {
            let work = Work {
                link,
                wake,
                requests: receiver,
                waiting: VecDeque::new(),
                tunnels: Vec::new(),
                load,
                next: 1,
            };
            work.serve();
            if let Some(shared) = weak.upgrade() {
                shared.dead.store(true, Ordering::Relaxed);
            }
        })?;
        Ok(Self { requests, shared })
    }

    /// Reserves this connection for opening one new tunnel. The pool does not choose the connection again until that
    /// tunnel is open.
    pub(super) fn reserve(&self) {
        self.shared.load.fetch_add(1, Ordering::Relaxed);
        *self.opening() = Some(Instant::now());
    }

    /// When the connection started opening a new tunnel; `None` if no tunnel is being opened. libssh2 opens only one at
    /// a time.
    pub(super) fn opening_since(&self) -> Option<Instant> {
        *self.opening()
    }

    fn opening(&self) -> MutexGuard<'_, Option<Instant>> {
        self.shared.opening.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The number of tunnels on this connection that are open or being opened.
    pub(super) fn load(&self) -> usize {
        self.shared.load.load(Ordering::Relaxed)
    }

    /// Whether the connection was lost.
    pub(super) fn is_dead(&self) -> bool {
        self.shared.dead.load(Ordering::Relaxed)
    }

    /// Whether `self` and `other` refer to the same jump host connection.
    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// Opens a tunnel to `host`, an address as seen from the jump host. The caller must have called `reserve` first.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub(super) fn open(&self, host: &str, port: u16, until: Instant) -> Result<OwnedFd, OpenError> {
        let (answer, receiver) = channel();
        let request = Request { host: host.to_owned(), port, until, answer };
        if self.requests.send(request).is_err() {
            return Err(OpenError::Dead);
        }
        let _ = (&self.shared.waker).write(&[1]);
        match receiver.recv_timeout(until.saturating_duration_since(Instant::now())) {
            Ok(result) => {
                *self.opening() = None;
                result
            }
            Err(std::sync::mpsc::RecvTimeoutError::Timeout) => Err(OpenError::TimedOut),
            Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => Err(OpenError::Dead),
        }
    }
}

/// The state of the thread that serves one jump host connection.
struct Work {
    link: Link,
    wake: UnixStream,
    requests: Receiver<Request>,
    /// The queued requests for new tunnels. They are handled in order, because libssh2 opens one channel at a time.
    waiting: VecDeque<(Request, Slot)>,
    tunnels: Vec<Tunnel>,
    load: Arc<AtomicUsize>,
    /// The number for the next tunnel. It identifies which tunnel a pending libssh2 call belongs to.
    next: u64,
}

impl Work {
    fn serve(mut self) {
        loop {
            let wanted = self.take_requests();
            let mut moved = match self.open_next() {
                Ok(moved) => moved,
                // The connection was lost. The tunnels' sockets close when this function returns.
                Err(_) => return,
            };
            for tunnel in &mut self.tunnels {
                match tunnel.advance(&self.link) {
                    Ok(any) => moved |= any,
                    Err(_) => return,
                }
            }
            self.tunnels.retain(|tunnel| tunnel.state() != State::Closed);
            if !wanted && self.tunnels.is_empty() && self.nobody_waits() {
                return;
            }
            let queued = self.link.half_sent().is_none() && self.tunnels.iter().any(Tunnel::has_queued);
            if !moved && !queued {
                self.sleep(wanted);
            }
        }
    }

    fn nobody_waits(&self) -> bool {
        let now = Instant::now();
        self.waiting.iter().all(|(request, _)| request.until <= now)
    }

    /// Moves newly arrived tunnel requests to the queue. Returns `false` if all handles have been dropped, so that no
    /// more requests can arrive.
    fn take_requests(&mut self) -> bool {
        let mut rings = [0; 64];
        while matches!(self.wake.read(&mut rings), Ok(1..)) {}
        loop {
            match self.requests.try_recv() {
                Ok(request) => self.waiting.push_back((request, Slot(Arc::clone(&self.load)))),
                Err(TryRecvError::Empty) => return true,
                Err(TryRecvError::Disconnected) => return false,
            }
        }
    }

    /// Continues opening the SSH channel for the oldest queued tunnel request. Returns whether there was progress.
    fn open_next(&mut self) -> Result<bool, ssh2::Error> {
        let Some((request, _)) = self.waiting.front() else { return Ok(false) };
        let session = self.link.session();
        let opened = self
            .link
            .attempt(Call::Session, || session.channel_direct_tcpip(&request.host, request.port, None));
        let result = match opened {
            Ok(None) => return Ok(false),
            Ok(Some(channel)) => Ok(channel),
            // The code is `LIBSSH2_ERROR_CHANNEL_FAILURE`: only this tunnel failed, not the whole connection.
            Err(error) if error.code() == ssh2::ErrorCode::Session(-21) => Err(error),
            Err(error) => return Err(error),
        };
        let Some((request, place)) = self.waiting.pop_front() else { return Ok(false) };
        let answer = match result {
            Err(error) => Err(OpenError::Refused(error.into())),
            Ok(channel) => match UnixStream::pair() {
                Err(error) => Err(OpenError::Refused(error.into())),
                Ok((near, far)) => {
                    let tunnel = Tunnel::new(self.next, channel, near, place);
                    self.next += 1;
                    tunnel
                        .map(|tunnel| self.tunnels.push(tunnel))
                        .map_err(|error| OpenError::Refused(error.into()))
                        .map(|()| far.into())
                }
            },
        };
        // The requester may have timed out. Its half of the socket pair is then dropped here, which closes the tunnel.
        let _ = request.answer.send(answer);
        Ok(true)
    }

    fn sleep(&self, wanted: bool) {
        // Do not poll a jump host connection that has no tunnels, because nothing would read its data. If the
        // connection is lost meanwhile, opening the next tunnel detects that.
        let is_idle = self.tunnels.is_empty() && self.waiting.is_empty();
        let mut fds = if is_idle { Vec::new() } else { Vec::from(self.link.events()) };
        if wanted {
            fds.push(PollFd::from_borrowed_fd(self.wake.as_fd(), PollFlags::IN));
        }
        for tunnel in &self.tunnels {
            if let Some(interest) = tunnel.interest() {
                fds.push(PollFd::from_borrowed_fd(tunnel.socket().as_fd(), interest));
            }
        }
        poll(&mut fds, None);
    }
}
