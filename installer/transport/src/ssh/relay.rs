//! An SSH agent inside this process, which creates signatures for libssh2.
//!
//! It works around three problems in libssh2:
//!
//! - libssh2 decodes a private key again for each login.
//! - It cannot use a certificate for a key that an agent holds.
//! - It corrupts an agent's signatures for hardware tokens and for RSA certificates.
//!
//! This agent caches decoded keys and signs with them. It forwards requests for other keys to the operator's agent,
//! converting them as needed.

use std::collections::BTreeMap;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use camino::Utf8PathBuf;
use rustix::fs::{Mode, OFlags};

use super::agent::{self, FAILURE, IDENTITIES, REQUEST_IDENTITIES, SIGN_REQUEST, SIGNATURE};
use super::certificate::SUFFIX;
use super::key_file::KeyFile;
use super::wire::{field, fields, key_type};

/// The SSH agent protocol's flag for each RSA signature algorithm, for use in a signature request.
const RSA_SHA2: [(&str, u32); 2] = [("rsa-sha2-256", 2), ("rsa-sha2-512", 4)];

/// What creates the signatures for a key or certificate: a key file, or the operator's SSH agent.
#[derive(Clone)]
pub(super) enum Signer {
    /// An unencrypted key file.
    File(Arc<KeyFile>),
    /// The operator's SSH agent at `socket`. `public` is the key or certificate that the agent is to sign with.
    Agent { socket: Utf8PathBuf, public: Vec<u8> },
}

type Signers = Mutex<BTreeMap<Vec<u8>, Signer>>;

/// The single in-process SSH agent; `None` until it is first needed.
static RELAY: Mutex<Option<Arc<Relay>>> = Mutex::new(None);

/// The in-process agent. It runs until the process exits.
pub(super) struct Relay {
    /// The agent's socket. Its path is deleted from the file system, so that only this process can connect to it.
    socket: OwnedFd,
    signers: Signers,
    /// The only key or certificate that the agent currently lists. It is set for one login at a time. The agent never
    /// lists more than one key, because libssh2 rejects long key lists.
    listed: Mutex<Vec<u8>>,
    turn: Mutex<()>,
    /// Whether the agent has had to close a client connection because the process had no free file descriptor.
    is_exhausted: AtomicBool,
    /// The error, if the agent could not start a thread to serve a client connection.
    no_thread: OnceLock<local::NoThread>,
}

impl Relay {
    /// Returns the in-process SSH agent, starting it if necessary.
    ///
    /// # Errors
    /// No thread, file descriptor or temporary directory is available.
    pub(super) fn running() -> std::io::Result<Arc<Self>> {
        let mut running = RELAY.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(relay) = &*running {
            return Ok(Arc::clone(relay));
        }
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("agent");
        let listener = UnixListener::bind(&path)?;
        let socket = rustix::fs::open(&path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
        let relay = Arc::new(Self {
            socket,
            signers: Signers::default(),
            listed: Mutex::default(),
            turn: Mutex::default(),
            is_exhausted: AtomicBool::new(false),
            no_thread: OnceLock::new(),
        });
        let shared = Arc::clone(&relay);
        local::spawn("agent", move || shared.listen(&listener)).map_err(std::io::Error::other)?;
        Ok(Arc::clone(running.insert(relay)))
    }

    /// The path for connecting to the agent.
    pub(super) fn path(&self) -> String {
        format!("/proc/self/fd/{}", self.socket.as_raw_fd())
    }

    /// Registers `signer` as the source of signatures for `public`, a key or a certificate.
    pub(super) fn add(&self, public: &[u8], signer: &Signer) {
        self.signers().insert(public.to_vec(), signer.clone());
    }

    /// Makes the agent list `public` as its only key, and calls `list`, which is expected to query the agent's keys.
    /// Other threads cannot change the listed key until `list` returns.
    pub(super) fn listing<T>(&self, public: &[u8], list: impl FnOnce() -> T) -> T {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        *self.listed.lock().unwrap_or_else(PoisonError::into_inner) = public.to_vec();
        list()
    }

    /// Returns an error if the agent has had to close a client connection for lack of a thread or a file descriptor.
    pub(super) fn shortage(&self) -> Option<crate::TransportError> {
        let no_thread = self.no_thread.get().map(|denied| denied.clone().into());
        no_thread
            .or_else(|| self.is_exhausted.load(Ordering::SeqCst).then(super::descriptors::out_of_descriptors))
    }

    fn signers(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, Signer>> {
        self.signers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Serves requests until the connection is closed.
    fn serve(&self, stream: &UnixStream) {
        while let Ok(request) = agent::receive(stream) {
            let answer = self.answer(&request).unwrap_or_else(|| vec![FAILURE]);
            if agent::send(stream, &answer).is_err() {
                return;
            }
        }
    }

    fn answer(&self, request: &[u8]) -> Option<Vec<u8>> {
        let (kind, mut rest) = request.split_first()?;
        match *kind {
            REQUEST_IDENTITIES => {
                let listed = self.listed.lock().unwrap_or_else(PoisonError::into_inner);
                Some([vec![IDENTITIES, 0, 0, 0, 1], fields(&[&listed, b""])].concat())
            }
            SIGN_REQUEST => {
                let (public, data) = (field(&mut rest)?, field(&mut rest)?);
                let signer = self.signers().get(public)?.clone();
                Some([vec![SIGNATURE], fields(&[&sign(&signer, data)?])].concat())
            }
            _ => None,
        }
    }

    fn listen(self: Arc<Self>, listener: &UnixListener) {
        // Reserve a spare file descriptor. If the process runs out of descriptors, the spare is released so that the
        // pending connection can be accepted and closed. Otherwise that connection would stay queued, and the SSH login
        // that made it would hang.
        let mut spare = listener.try_clone().ok();
        loop {
            match listener.accept() {
                Ok((stream, _)) => {
                    let relay = Arc::clone(&self);
                    // Serve each connection in its own thread, so that a request that waits for a hardware token does
                    // not delay other requests. If no thread can be started, the stream is closed and the login fails.
                    // This loop keeps its own `Arc` of the stream, so that the error is recorded before the stream
                    // closes.
                    let stream = Arc::new(stream);
                    let served = Arc::clone(&stream);
                    if let Err(denied) = local::spawn("signer", move || relay.serve(&served)) {
                        self.no_thread.get_or_init(|| denied);
                    }
                }
                Err(_) if spare.is_some() => {
                    self.is_exhausted.store(true, Ordering::SeqCst);
                    spare = None;
                    drop(listener.accept());
                }
                Err(_) => {}
            }
            spare = spare.or_else(|| listener.try_clone().ok());
        }
    }
}

/// Signs `data`, a request for authentication.
fn sign(signer: &Signer, data: &[u8]) -> Option<Vec<u8>> {
    // The fields of `data` are: session ID, message type, user, service, method, a flag for whether a signature
    // follows, and algorithm.
    let mut rest = data;
    let _session = field(&mut rest)?;
    rest = rest.get(1..)?;
    let _names = [field(&mut rest)?, field(&mut rest)?, field(&mut rest)?];
    rest = rest.get(1..)?;
    let algorithm = std::str::from_utf8(field(&mut rest)?).ok()?;
    let algorithm = algorithm.strip_suffix(SUFFIX).unwrap_or(algorithm);
    match signer {
        Signer::File(file) => file.private.as_ref()?.sign(algorithm, data),
        Signer::Agent { socket, public } => {
            let flags = RSA_SHA2.iter().find(|(name, _)| *name == algorithm).map_or(0, |(_, flags)| *flags);
            let signature = agent::sign(socket, public, data, flags).ok()?;
            Some(if key_type(&signature).starts_with("sk-") { for_libssh2(&signature)? } else { signature })
        }
    }
}

/// Repacks a hardware token's signature so that libssh2 sends all of it. After the signature type, libssh2 sends only
/// one field, without that field's length prefix. The three parts (signature, flags and counter) are therefore wrapped
/// in a single field.
fn for_libssh2(signature: &[u8]) -> Option<Vec<u8>> {
    let mut rest = signature;
    let kind = field(&mut rest)?;
    Some(fields(&[kind, rest]))
}
