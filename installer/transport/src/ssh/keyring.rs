//! Caches the SSH keys that a run logs in with. Each key file is decoded once and each SSH agent is queried once,
//! however many hosts there are.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use camino::{Utf8Path, Utf8PathBuf};

use super::agent::{self, AgentKey};
use super::bounded::bounded;
use super::key_file::KeyFile;
use super::relay::Signer;

/// A key or certificate that can be offered to a server.
#[derive(Clone)]
pub(super) struct Identity {
    /// The key or certificate in SSH's format.
    pub(super) public: Vec<u8>,
    /// How messages refer to this key or certificate.
    pub(super) label: String,
    pub(super) signer: Signer,
}

/// A cache of the SSH key files and SSH agent keys that a run logs in with.
#[derive(Default)]
pub(super) struct Keyring {
    files: Mutex<BTreeMap<Utf8PathBuf, Arc<KeyFile>>>,
    agents: Mutex<BTreeMap<Utf8PathBuf, Arc<Vec<AgentKey>>>>,
}

impl Keyring {
    /// The key in `file`.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(super) fn file(&self, file: &Utf8Path) -> std::io::Result<Arc<KeyFile>> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = files.get(file) {
            return Ok(Arc::clone(known));
        }
        let key = Arc::new(KeyFile::read(file)?);
        files.insert(file.to_owned(), Arc::clone(&key));
        Ok(key)
    }

    /// The keys of the agent at `socket`; `None` if it does not respond before `until`.
    ///
    /// # Errors
    /// The agent cannot be reached, or its response is invalid.
    pub(super) fn agent(
        &self,
        socket: &Utf8Path,
        until: Instant,
    ) -> Result<Option<std::io::Result<Arc<Vec<AgentKey>>>>, crate::TransportError> {
        let known = || self.agents.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(keys) = known().get(socket) {
            return Ok(Some(Ok(Arc::clone(keys))));
        }
        let path = socket.to_owned();
        let Some(keys) = bounded(until, move || agent::keys(&path))? else { return Ok(None) };
        Ok(Some(keys.map(|keys| Arc::clone(known().entry(socket.to_owned()).or_insert(Arc::new(keys))))))
    }
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Keyring")
    }
}
