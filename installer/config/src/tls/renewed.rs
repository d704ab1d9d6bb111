//! Certificates that a run with another copy of the CA directory has renewed.
//!
//! A renewal keeps the host's key, and every other replacement changes it. A certificate of the CA for the key in this
//! directory therefore differs from the directory's own only in its dates, and the host can keep it.

use jiff::Timestamp;
use openssl::x509::X509;

use super::certificate::{self, all_in};
use super::pem::to_pem;
use super::revoked::{Copies, serial};
use crate::drafts::Draft;
use crate::resolve::{Certificate, Cluster};
use model::HostName;

/// A host's installed certificate, to be used in place of the one in the directory.
#[derive(Debug)]
pub struct Renewed {
    host: HostName,
    certificate: Certificate,
    /// The changes that bring the directory up to date.
    drafts: Vec<Draft>,
}

impl Cluster {
    /// Returns the certificate in `file`, which is installed on `host`, if the host can keep it.
    pub fn renewed(&self, host: &HostName, file: &[u8], now: Timestamp) -> Option<Renewed> {
        let own = self.host(host.as_str())?.credentials.as_ref().filter(|_| self.issues_certificates)?;
        let first = |file: &[u8]| all_in(file).into_iter().next();
        let (ours, theirs): (X509, X509) = (first(own.certificate.pem.as_bytes())?, first(file)?);
        let end = certificate::end(&theirs).ok()?;
        let lasts = end > now.checked_add(self.tls_notice).ok()? || end > certificate::end(&ours).ok()?;
        let is_renewal = ours != theirs
            && ours.public_key().ok()?.public_eq(&*theirs.public_key().ok()?)
            && certificate::trusts(own.ca.pem.as_bytes(), file)?
            && !self.revoked_hosts.contains_key(&serial(&theirs).ok()?);
        if !lasts || !is_renewal {
            return None;
        }
        let pem = to_pem(&theirs).ok()?;
        let mut drafts = Vec::new();
        if let Some(dir) = &self.drafts.certificate_dir {
            let copies = Copies::new(dir);
            drafts.extend(copies.keep(&theirs).ok()?);
            drafts.push(Draft::over(&dir.join(format!("{host}.pem")), Some(pem.clone())));
        }
        let certificate = certificate::described(&format!("the certificate of {host}"), pem, &theirs).ok()?;
        Some(Renewed { host: host.clone(), certificate, drafts })
    }

    /// Uses a certificate that [`Cluster::renewed`] has accepted.
    pub fn take_renewed(&mut self, Renewed { host, certificate, drafts }: Renewed) {
        let own = self.hosts.iter_mut().find(|it| it.name == host).and_then(|it| it.credentials.as_mut());
        if let Some(own) = own {
            own.certificate = certificate;
            self.drafts.renewed.extend(drafts);
        }
    }
}
