//! Revocation of certificates that the cluster's CA issued.
//!
//! A copy of every issued certificate is kept, and the certificate revocation list (CRL) is derived from these copies.
//! A certificate is revoked once no host uses it. That happens when its host leaves the inventory, or when the operator
//! deletes its file to force a new certificate. The dates in the CRL are constant, so the CRL changes only when its
//! entries do.
//!
//! `plan` signs the CRL too, so an entry does not show that any host has it. The certificate of a deleted host is
//! therefore marked as *planned* until a run sends its revocation to a host. Until then, the host can return with it.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;
use openssl::bn::BigNum;
use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::x509::extension::{AuthorityKeyIdentifier, CrlNumber};
use openssl::x509::{X509, X509Crl, X509CrlBuilder, X509Ref, X509RevokedBuilder};

use super::authority::{Authority, Pair};
use super::pem::{read_certificate, to_pem};
use super::{TlsError, certificate};
use crate::drafts::Draft;
use crate::resolve::{Certificate, Cluster, Unsigned};
use model::diagnostic::few;

impl Cluster {
    /// Whether the CRL in `file` can be used in place of the [`Unsigned`] CRL, which this machine cannot sign. The file
    /// must be signed by the CA, list every certificate that has to be revoked, and list no certificate that is in use.
    pub fn accepts_list(&self, file: &[u8]) -> bool {
        let (Some(unsigned), Some(listed)) = (&self.unsigned, serials(file)) else { return false };
        let is_signed = || X509Crl::from_pem(file)?.verify(&*unsigned.authority.public_key()?);
        is_signed().unwrap_or(false)
            && self.revoked_hosts.keys().all(|serial| listed.contains(serial))
            && listed.is_disjoint(&unsigned.used)
    }

    /// Replaces the [`Unsigned`] CRL with a file that passed [`Cluster::accepts_list`].
    pub fn take_list(&mut self, file: &[u8]) {
        // Re-encoding drops anything else that the file contains.
        let pem = X509Crl::from_pem(file).and_then(|list| list.to_pem());
        if let (Ok(pem), Some(list)) = (pem, &mut self.revoked) {
            list.pem = String::from_utf8_lossy(&pem).into_owned();
            self.unsigned = None;
        }
    }
}

/// The directory with copies of the issued certificates.
pub(super) struct Copies(Utf8PathBuf);

impl Copies {
    pub(super) fn new(dir: &Utf8Path) -> Self {
        Self(dir.join("issued"))
    }

    fn path(&self, certificate: &X509Ref) -> Result<Utf8PathBuf, TlsError> {
        Ok(self.0.join(format!("{}.pem", serial(certificate)?)))
    }

    /// Returns a pending write that stores a copy of the certificate, so that it can be revoked later; `None` if the
    /// copy already exists.
    pub(super) fn keep(&self, certificate: &X509) -> Result<Option<Draft>, TlsError> {
        let path = self.path(certificate)?;
        Ok(if path.exists() { None } else { Some(Draft::over(&path, Some(to_pem(certificate)?))) })
    }

    /// Returns pending deletions of the stored copies of these certificates, and of all others for their keys. Without
    /// a copy, a certificate is never revoked and stays valid until it expires.
    pub(super) fn forget(&self, certificates: &[X509]) -> Result<Vec<Draft>, TlsError> {
        let keys = certificates.iter().map(key_of).collect::<Result<BTreeSet<_>, _>>()?;
        let mut drafts = Vec::new();
        for copy in if keys.is_empty() { Vec::new() } else { self.all()? } {
            if keys.contains(&key_of(&copy)?) {
                drafts.push(Draft::over(&self.path(&copy)?, None));
            }
        }
        Ok(drafts)
    }

    /// The empty file that marks a revocation as planned.
    pub(super) fn planned_mark(&self, serial: &str) -> Utf8PathBuf {
        self.0.join(format!("{serial}.planned"))
    }

    /// Builds the cluster's certificate revocation list (CRL). It lists every issued certificate whose key is not in use,
    /// unless it has expired. `key` is the path of the CA key. If that key is not available, the CRL is recorded as [`Unsigned`].
    pub(super) fn revoke(
        &self,
        cluster: &mut Cluster,
        (authority, key): (&Authority, Utf8PathBuf),
        used: &[X509],
        now: Timestamp,
    ) -> Result<(), TlsError> {
        let failed = || TlsError::library("cannot create the certificate revocation list");
        // A renewal keeps the key, so all certificates of a key stay valid while it is in use, and are revoked together.
        let keys = used.iter().map(key_of).collect::<Result<BTreeSet<_>, _>>()?;
        let used = used.iter().map(|used| serial(used)).collect::<Result<BTreeSet<String>, _>>()?;
        let mut revoked = Vec::new();
        for certificate in self.all()? {
            let is_over = certificate::end(&certificate).map_err(failed())? <= now;
            if !is_over && !keys.contains(&key_of(&certificate)?) {
                revoked.push(certificate);
            }
        }
        let owner = |revoked: &X509| Ok((serial(revoked)?, certificate::common_name(revoked)));
        let owners = revoked.iter().map(owner).collect::<Result<BTreeMap<_, _>, TlsError>>()?;
        let mut names: Vec<&String> = owners.values().collect();
        names.sort();
        names.dedup();
        let note = match names.as_slice() {
            [] => "an empty certificate revocation list".to_owned(),
            names => format!("the certificate revocation list, with entries for {}", few(names)),
        };
        let pem = match authority.signer() {
            Some(signer) => {
                let pem = list(&signer, &revoked).and_then(|list| list.to_pem()).map_err(failed())?;
                String::from_utf8_lossy(&pem).into_owned()
            }
            None => {
                cluster.unsigned = Some(Unsigned { key, authority: authority.certificate.clone(), used });
                Unsigned::STAND_IN.to_owned()
            }
        };
        cluster.revoked = Some(Certificate { pem, note, replace_from: None, validity: None });
        cluster.revoked_hosts = owners;
        Ok(())
    }

    fn all(&self) -> Result<Vec<X509>, TlsError> {
        if !self.0.is_dir() {
            return Ok(Vec::new());
        }
        let failed = || TlsError::file(format!("cannot read the directory {}", self.0));
        let mut all = Vec::new();
        for entry in self.0.read_dir_utf8().map_err(failed())? {
            let path = entry.map_err(failed())?.into_path();
            if path.extension() == Some("pem") {
                all.extend(read_certificate(&path)?);
            }
        }
        Ok(all)
    }
}

/// The serial numbers in a CRL; `None` if the file is not a CRL.
pub(super) fn serials(file: &[u8]) -> Option<BTreeSet<String>> {
    let is_plain = !String::from_utf8_lossy(file).contains("ENCRYPTED");
    let list = is_plain.then(|| X509Crl::from_pem(file).ok())??;
    let numbers = list.get_revoked().into_iter().flatten().map(|entry| entry.serial_number().to_bn());
    numbers.map(|number| Some(number.ok()?.to_hex_str().ok()?.to_string())).collect()
}

fn key_of(certificate: &X509) -> Result<Vec<u8>, TlsError> {
    let key = certificate.public_key().and_then(|key| key.public_key_to_der());
    key.map_err(TlsError::library("cannot read a certificate"))
}

pub(super) fn serial(certificate: &X509Ref) -> Result<String, TlsError> {
    let text = certificate.serial_number().to_bn().and_then(|number| number.to_hex_str());
    Ok(text.map_err(TlsError::library("cannot read a certificate"))?.to_string())
}

fn list(authority: &Pair, revoked: &[X509]) -> Result<X509Crl, ErrorStack> {
    let issuer = &authority.certificate;
    let mut builder = X509CrlBuilder::new()?;
    builder.set_issuer_name(issuer.subject_name())?;
    builder.set_last_update(issuer.not_before())?;
    builder.set_next_update(issuer.not_after())?;
    for certificate in revoked {
        let mut entry = X509RevokedBuilder::new()?;
        entry.set_serial_number(certificate.serial_number())?;
        entry.set_revocation_date(issuer.not_before())?;
        builder.add_revoked(entry.build())?;
    }
    builder.sort()?;
    let draft = X509::builder()?;
    let key = AuthorityKeyIdentifier::new().keyid(true).build(&draft.x509v3_context(Some(issuer), None))?;
    builder.append_extension(key)?;
    builder.append_extension(CrlNumber::new(BigNum::from_u32(1)?)?.build()?)?;
    builder.sign(&authority.key, MessageDigest::sha256())?;
    builder.build()
}
