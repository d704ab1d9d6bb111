//! The keys and certificates for a login, in the order in which they are offered.

use std::sync::Arc;

use camino::Utf8Path;

use super::{Attempts, LoginError};
use crate::TransportError;
use crate::ssh::agent::AgentKey;
use crate::ssh::certificate::{Certificate, is_certificate};
use crate::ssh::descriptors;
use crate::ssh::key_file::{KeyFile, read_public};
use crate::ssh::keyring::Identity;
use crate::ssh::relay::Signer;

/// A key from a key file that this tool cannot sign with itself, and so must look for in the SSH agent.
pub(super) struct Wanted {
    public: Vec<u8>,
    /// The certificates that were issued for this key.
    certificates: Vec<Vec<u8>>,
}

impl Attempts<'_> {
    /// Returns the identities to offer for a key file: its certificates, then the key itself. `named` is false for a
    /// default key file, which may be missing without being reported. A key that is usable only through an SSH agent is
    /// added to `self.wanted` instead, to be looked up in the agent later.
    pub(super) fn of_file(&mut self, file: &Utf8Path, named: bool) -> Result<Vec<Identity>, LoginError> {
        let key = match self.credentials.keyring.file(file) {
            Ok(key) => key,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                if named {
                    self.tried.push(format!("key file {file}: does not exist"));
                }
                return Ok(Vec::new());
            }
            Err(error) if local::is_out_of_descriptors() => {
                let text = format!("cannot read the key file {file}");
                let error = TransportError::unreachable(text).caused_by(error);
                return Err(LoginError::Failed(descriptors::explain(error)));
            }
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                self.tried.push(format!("key file {error}"));
                return Ok(Vec::new());
            }
            Err(error) => {
                self.tried.push(format!("key file {file}: cannot be read ({})", error.kind()));
                return Ok(Vec::new());
            }
        };
        if let Some((cause, remedy)) = key.defect(file) {
            self.tried.push(format!("key file {file}: skipped because {cause}; {remedy}"));
            return Ok(Vec::new());
        }
        let certificates = self.certificates(&key);
        if let Some(reason) = key.locked {
            self.wanted.extend(key.public.clone().map(|public| Wanted { public, certificates }));
            self.tried.push(format!("key file {file}: {reason}"));
            self.locked.push(file.to_owned());
            return Ok(Vec::new());
        }
        let Some(private) = &key.private else { return Ok(Vec::new()) };
        let identity = |public: &[u8], what: &str| Identity {
            public: public.to_vec(),
            label: format!("{what} {file}"),
            signer: Signer::File(Arc::clone(&key)),
        };
        let mut identities: Vec<Identity> =
            certificates.iter().map(|certificate| identity(certificate, "certificate for")).collect();
        identities.push(identity(&private.public, "key file"));
        Ok(identities)
    }

    /// Returns the certificates issued for `key`. They come from the `CertificateFile` settings or, if there are none,
    /// from the `-cert.pub` file beside the key file.
    fn certificates(&self, key: &KeyFile) -> Vec<Vec<u8>> {
        let named = self.endpoint.certificates.iter().filter_map(|file| read_public(file));
        let fits = |certificate: &Vec<u8>| {
            Certificate::parse(certificate).is_some_and(|parsed| Some(&parsed.key) == key.public.as_ref())
        };
        let beside = key.certificate.clone().filter(|_| self.endpoint.certificates.is_empty());
        named.chain(beside).filter(fits).collect()
    }

    /// Returns the identities to offer from an SSH agent's `keys`. The keys that correspond to configured key files
    /// come first, with their certificates. The agent's other keys follow, unless `IdentitiesOnly` is set.
    pub(super) fn of_agent(&self, socket: &Utf8Path, keys: &[AgentKey]) -> Vec<Identity> {
        let identity = |key: &AgentKey, offered: &[u8], label: String| Identity {
            public: offered.to_vec(),
            label,
            signer: Signer::Agent { socket: socket.to_owned(), public: key.public.clone() },
        };
        let mut identities: Vec<Identity> = Vec::new();
        for Wanted { public, certificates } in &self.wanted {
            // First offer the certificates for this key that are loaded in the SSH agent.
            let held = keys.iter().filter(|key| {
                is_certificate(&key.public)
                    && Certificate::parse(&key.public).is_some_and(|parsed| parsed.key == *public)
            });
            identities
                .extend(held.map(|key| identity(key, &key.public, format!("certificate {}", key.comment))));
            let Some(key) = keys.iter().find(|key| key.public == *public) else { continue };
            let others = certificates.iter().filter(|other| keys.iter().all(|key| key.public != **other));
            identities
                .extend(others.map(|other| identity(key, other, format!("certificate for {}", key.comment))));
            identities.push(identity(key, public, key.comment.clone()));
        }
        if !self.endpoint.identities_only {
            let others = keys.iter().filter(|key| identities.iter().all(|known| known.public != key.public));
            let others: Vec<Identity> =
                others.map(|key| identity(key, &key.public, key.comment.clone())).collect();
            identities.extend(others);
        }
        identities
    }
}
