//! Connects to a host: TCP with retries, key exchange, host key, login.

use std::hash::{BuildHasher, Hasher};
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::OwnedFd;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags};
use rustix::io::Errno;
use rustix::net::{self, SocketFlags, SocketType};

use super::algorithms;
use super::bounded::bounded;
use super::config::AddressFamily;
use super::descriptors;
use super::endpoint::Endpoint;
use super::host_key;
use super::jump::{Dial, JumpHosts};
use super::known_hosts::KnownHosts;
use super::link::{Call, Interrupted, Link};
use super::login::{self, Credentials, LoginError};
use super::poll::poll;
use super::proxy::ProxyCommand;
use crate::TransportError;
use model::diagnostic::{Explanation, write_duration};

/// The maximum number of connection attempts when the server closes the connection before sending its banner. Such a
/// server is probably busy: above sshd's `MaxStartups`, it drops a third or more of new connections at random. The
/// limit is high because, among thousands of hosts, one is likely to be dropped even eight times in a row.
const MAX_TRIES: u32 = 16;

/// The shortest pause between two attempts.
const FIRST_PAUSE: Duration = Duration::from_millis(60);

/// How long a host may send no TCP acknowledgements before its connection is treated as lost. TCP keepalives make this
/// work even while a command prints nothing.
const DEAD_AFTER: Duration = Duration::from_secs(30);

/// Connects a socket, from the local address `from` if one is given.
fn connect(to: &SocketAddr, from: Option<IpAddr>, limit: Duration) -> std::io::Result<TcpStream> {
    let Some(from) = from else { return TcpStream::connect_timeout(to, limit) };
    let family = if to.is_ipv4() { net::AddressFamily::INET } else { net::AddressFamily::INET6 };
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = net::socket_with(family, SocketType::STREAM, flags, None)?;
    net::bind(&socket, &SocketAddr::new(from, 0))?;
    match net::connect(&socket, to) {
        Ok(()) => {}
        Err(Errno::INPROGRESS) => {
            let mut fds = [PollFd::new(&socket, PollFlags::OUT)];
            if !poll(&mut fds, Some(Instant::now() + limit)) {
                return Err(std::io::ErrorKind::TimedOut.into());
            }
            net::sockopt::socket_error(&socket)??;
        }
        Err(error) => return Err(error.into()),
    }
    let stream = TcpStream::from(socket);
    stream.set_nonblocking(false)?;
    Ok(stream)
}

/// Settings for connections, common to hosts and jump hosts.
#[derive(Debug)]
pub(super) struct Dialer {
    pub(super) credentials: Credentials,
    pub(super) known_hosts: KnownHosts,
    /// The connect timeout.
    pub(super) limit: Duration,
}

impl Dialer {
    /// Connects and logs in to `endpoint` before the deadline `until`. `jumps` lists the jump hosts to go through,
    /// starting with the one nearest to this machine.
    ///
    /// # Errors
    /// The connection failed.
    pub(super) fn dial(
        &self,
        jump_hosts: &JumpHosts,
        jumps: &[Endpoint],
        endpoint: &Endpoint,
        until: Instant,
    ) -> Result<Link, TransportError> {
        let (name, port) = &endpoint.key_name;
        let known =
            self.known_hosts.of(&endpoint.known_hosts, (name, *port), endpoint.other_name.as_deref())?;
        let host_keys = host_key::preferred_algorithms(&known);
        let mut tries = 0;
        let link = loop {
            tries += 1;
            let mut proxy = None;
            let socket = match (jumps, &endpoint.proxy_command) {
                ([], None) => self.tcp(endpoint, until),
                ([], Some(command)) => ProxyCommand::start(command, endpoint).map(|(started, socket)| {
                    proxy = Some(started);
                    socket
                }),
                _ => jump_hosts.tunnel(self, jumps, endpoint, until),
            };
            let socket = match socket {
                Ok(socket) => socket,
                Err(_) if endpoint.is_reconnect && pause(tries, until) => continue,
                Err(error) => return Err(error),
            };
            match self.shake_hands(socket, endpoint, &host_keys, until) {
                Ok(mut link) => {
                    link.keep(proxy);
                    break link;
                }
                Err(HandshakeError::Dropped) => {
                    let is_missing = proxy.as_mut().is_some_and(ProxyCommand::is_missing);
                    if !is_missing && (tries < MAX_TRIES || endpoint.is_reconnect) && pause(tries, until) {
                        continue;
                    }
                    return Err(match &mut proxy {
                        Some(proxy) => proxy.ended(endpoint),
                        None => TransportError::unreachable(Explanation::new(
                            format!(
                                "{} closed the connection before sending an SSH banner ({tries} attempts)",
                                endpoint.place()
                            ),
                            "check that an SSH server is listening on that port; if the server is busy, \
                             raise MaxStartups in its sshd_config",
                        )),
                    });
                }
                Err(HandshakeError::Failed(error)) => return Err(error),
            }
        };
        let through = jumps.last();
        host_key::verify(&link, &known, endpoint, through, until)?;
        match login::login(&link, endpoint, &self.credentials, until) {
            Ok(()) => {
                link.valve().trust();
                Ok(link)
            }
            Err(LoginError::Failed(error)) => Err(error),
            Err(LoginError::TimedOut) => Err(self.timed_out(endpoint, "authentication")),
        }
    }

    /// Returns the connect timeout for `endpoint`: the tool's timeout, or the `ConnectTimeout` from `ssh_config` if
    /// that is longer.
    pub(super) fn limit(&self, endpoint: &Endpoint) -> Duration {
        endpoint.connect_timeout.map_or(self.limit, |own| own.max(self.limit))
    }

    /// Connects a socket, trying each of the host's addresses in order.
    fn tcp(&self, endpoint: &Endpoint, until: Instant) -> Result<OwnedFd, TransportError> {
        let mut last = None;
        let addresses = self.resolve(endpoint, until)?;
        for (address, rest) in addresses.iter().zip((1..=addresses.len()).rev()) {
            // Each address gets an equal share of the remaining time.
            let share = u32::try_from(rest).unwrap_or(u32::MAX);
            let left = until.saturating_duration_since(Instant::now()) / share;
            if left.is_zero() {
                break;
            }
            match connect(address, endpoint.bind_address, left) {
                Ok(stream) => {
                    tune(&stream);
                    return Ok(stream.into());
                }
                Err(error) => last = Some(error),
            }
        }
        let kind = last.as_ref().map(std::io::Error::kind);
        let Some(error) = last.filter(|_| kind != Some(std::io::ErrorKind::TimedOut)) else {
            return Err(self.timed_out(endpoint, "the TCP connection"));
        };
        let remedy = match kind {
            Some(std::io::ErrorKind::ConnectionRefused) => {
                "nothing is listening on that port: start sshd on the host, or fix the port".to_owned()
            }
            _ => format!("check that the host is up and responds to `ping {}`", endpoint.address),
        };
        let text = Explanation::new(format!("cannot connect to {}", endpoint.place()), remedy);
        Err(descriptors::explain(TransportError::unreachable(text).caused_by(error)))
    }

    fn resolve(&self, endpoint: &Endpoint, until: Instant) -> Result<Vec<SocketAddr>, TransportError> {
        if let Ok(address) = endpoint.address.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, endpoint.port)]);
        }
        let name = (endpoint.address.clone(), endpoint.port);
        let failed = || {
            TransportError::unreachable(Explanation::new(
                format!("cannot resolve the address of {}", endpoint.place()),
                "fix the host name, or use an IP address",
            ))
        };
        let found = bounded(until, move || name.to_socket_addrs().map(|found| found.collect::<Vec<_>>()))?
            .ok_or_else(|| self.timed_out(endpoint, "name resolution"))?
            .map_err(|error| failed().caused_by(error))?;
        let fits = |address: &SocketAddr| match endpoint.address_family {
            AddressFamily::Any => true,
            AddressFamily::V4 => address.is_ipv4(),
            AddressFamily::V6 => address.is_ipv6(),
        };
        let found: Vec<SocketAddr> = found.into_iter().filter(fits).collect();
        if found.is_empty() { Err(failed()) } else { Ok(found) }
    }

    fn shake_hands(
        &self,
        socket: OwnedFd,
        endpoint: &Endpoint,
        host_keys: &str,
        until: Instant,
    ) -> Result<Link, HandshakeError> {
        let failed = |error: Box<dyn std::error::Error + Send + Sync>| {
            let text = Explanation::new(
                format!("the SSH handshake with {} failed", endpoint.place()),
                "check that an SSH server is listening on that port, and try connecting with `ssh -vv`",
            );
            HandshakeError::Failed(TransportError::unreachable(text).caused_by(error))
        };
        let link = Link::new(socket).map_err(|error| match Errno::from_io_error(&error) {
            Some(Errno::MFILE | Errno::NFILE) => {
                HandshakeError::Failed(descriptors::out_of_descriptors().caused_by(error))
            }
            _ => failed(error.into()),
        })?;
        let session = link.session();
        session.method_pref(ssh2::MethodType::HostKey, host_keys).map_err(|error| failed(error.into()))?;
        algorithms::prefer(session, endpoint).map_err(HandshakeError::Failed)?;
        match link.wait(Call::Session, until, || session.clone().handshake()) {
            Ok(()) => Ok(link),
            Err(Interrupted::TimedOut) => {
                Err(HandshakeError::Failed(self.timed_out(endpoint, "the key exchange")))
            }
            Err(Interrupted::Failed(error)) if is_drop(&error) && !link.valve().is_flooded() => {
                Err(HandshakeError::Dropped)
            }
            Err(Interrupted::Failed(error)) => Err(failed(error.into())),
        }
    }

    /// The error for a connection that timed out during `what`.
    pub(super) fn timed_out(&self, endpoint: &Endpoint, what: &str) -> TransportError {
        TransportError::unreachable(Explanation::new(
            format!(
                "cannot connect to {}: {what} timed out after {}",
                endpoint.place(),
                write_duration(self.limit(endpoint))
            ),
            format!("check that the host is up and that no firewall blocks TCP port {}", endpoint.port),
        ))
    }
}

impl Dial for Dialer {
    fn dial_jump(
        &self,
        jump_hosts: &JumpHosts,
        before: &[Endpoint],
        jump: &Endpoint,
        until: Instant,
    ) -> Result<Link, TransportError> {
        self.dial(jump_hosts, before, jump, until)
    }

    fn timed_out(&self, endpoint: &Endpoint, what: &str) -> TransportError {
        self.timed_out(endpoint, what)
    }
}

/// Why the key exchange failed.
enum HandshakeError {
    Dropped,
    Failed(TransportError),
}

/// Whether the error means that the server closed the connection. The codes are libssh2's `BANNER_RECV`, `SOCKET_SEND`,
/// `SOCKET_DISCONNECT` and `SOCKET_RECV`.
fn is_drop(error: &ssh2::Error) -> bool {
    [-2, -7, -13, -43].map(ssh2::ErrorCode::Session).contains(&error.code())
}

/// Disables Nagle's algorithm and enables the kernel's detection of dead peers.
fn tune(stream: &TcpStream) {
    use rustix::net::sockopt;
    // These options are only optimisations, so errors are ignored.
    let _ = stream.set_nodelay(true);
    let _ = sockopt::set_socket_keepalive(stream, true);
    let _ = sockopt::set_tcp_keepidle(stream, DEAD_AFTER / 2);
    let _ = sockopt::set_tcp_keepintvl(stream, DEAD_AFTER / 6);
    let _ = sockopt::set_tcp_keepcnt(stream, 3);
    let _ = sockopt::set_tcp_user_timeout(stream, u32::try_from(DEAD_AFTER.as_millis()).unwrap_or(0));
}

/// Sleeps before the next connection attempt, with exponential backoff and random jitter. Returns `false` without
/// sleeping if the pause would pass the deadline `until`.
#[expect(clippy::disallowed_methods, reason = "a busy server gives no sign of when it is less busy")]
fn pause(tries: u32, until: Instant) -> bool {
    let longest = FIRST_PAUSE * 2_u32.saturating_pow(tries).min(16);
    let random = std::collections::hash_map::RandomState::new().build_hasher().finish();
    let share = f64::from(u32::try_from(random % 1000).unwrap_or(0)) / 1000.0;
    let pause = FIRST_PAUSE + longest.mul_f64(share);
    let fits = Instant::now() + pause < until;
    if fits {
        std::thread::sleep(pause);
    }
    fits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_comes_from_the_address_that_is_asked_for() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (to, limit) = (server.local_addr().unwrap(), Duration::from_secs(30));
        for from in [None, Some(IpAddr::from([127, 0, 0, 9]))] {
            let stream = connect(&to, from, limit).unwrap();
            let (_, peer) = server.accept().unwrap();
            assert_eq!(peer, stream.local_addr().unwrap());
            assert_eq!(peer.ip(), from.unwrap_or(to.ip()));
        }
        drop(server);
        let refused = connect(&to, Some([127, 0, 0, 9].into()), limit).unwrap_err();
        assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
        // This machine has no address in TEST-NET-1.
        assert!(connect(&to, Some([192, 0, 2, 1].into()), limit).is_err());
    }
}
