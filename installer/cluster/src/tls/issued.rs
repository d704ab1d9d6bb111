//! The folder of the certificate authority, with the keys and certificates of all hosts.

use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use jiff::{SignedDuration, Timestamp};
use local::Lock;
use openssl::x509::X509;
use secrecy::SecretString;

use super::authority::{self, Pair};
use super::certificate::{self, Subject};
use super::pem::{key_to_pem, read_certificate, read_key, to_pem, write};
use super::revoked::Copies;
use super::{Access, TlsError, addresses, names};
use crate::inventory::TlsGenerate;
use crate::resolve::{Certificate, Cluster, ClusterHost, Credentials};
use model::{Format, RoleName};

/// The format of the folder, which its file `format.toml` has.
const FORMAT: Format = Format(1);

/// Sets the certificates of all hosts from the files in the folder, and issues or renews them if allowed.
pub(super) fn load(
    settings: &TlsGenerate,
    cluster: &mut Cluster,
    access: Access,
    now: Timestamp,
) -> Result<(), TlsError> {
    let dir = &settings.dir;
    if access == Access::Read && !dir.is_dir() {
        return Ok(());
    }
    if !dir.is_dir() {
        fs_err::create_dir_all(dir)
            .and_then(|()| fs_err::set_permissions(dir, std::fs::Permissions::from_mode(0o700)))
            .map_err(TlsError::file(format!("making the folder {dir} for certificates")))?;
    }
    local::check_folder(dir).map_err(TlsError::Exposed)?;
    // Concurrent runs must not create two authorities.
    let _held =
        Lock::wait(&dir.join("lock")).map_err(TlsError::file(format!("waiting for another run in {dir}")))?;
    let number = dir.join("format.toml");
    let text = fs_err::read_to_string(&number).unwrap_or_default();
    FORMAT.of_toml(&text).map_err(|later| TlsError::Later(dir.clone(), later))?;
    if access == Access::Issue && text.is_empty() {
        write(&number, format!("format = {}\n", FORMAT.0).as_bytes())?;
    }

    let member_names = cluster.roles.iter().filter_map(|role| {
        let name = role.ensemble.as_ref()?.member_certificate.as_ref()?;
        Some((role.name.clone(), name.to_string()))
    });
    let folder = Folder { settings, now, member_names: member_names.collect(), copies: Copies::new(dir) };
    let Some(authority) = folder.authority(&cluster.name, access)? else { return Ok(()) };
    let pem = to_pem(&authority.certificate)?;
    let what = format!("the certificate of {}'s authority", cluster.name);
    let ca = described(&what, pem, &authority.certificate)?;
    let mut used = Vec::new();
    for host in &mut cluster.hosts {
        if let Some(pair) = folder.host(host, &authority, access)? {
            let what = format!("the certificate of {}", host.name);
            host.credentials = Some(Credentials {
                ca: ca.clone(),
                certificate: described(&what, to_pem(&pair.certificate)?, &pair.certificate)?,
                key: Arc::new(SecretString::from(key_to_pem(&pair.key)?)),
            });
            used.push(pair.certificate);
        }
    }
    cluster.revoked = Some(folder.copies.revoked(&authority, &used, now)?);
    Ok(())
}

struct Folder<'a> {
    settings: &'a TlsGenerate,
    now: Timestamp,
    /// The names that only certificates of an ensemble's members contain, by role.
    member_names: Vec<(RoleName, String)>,
    copies: Copies,
}

impl Folder<'_> {
    fn path(&self, name: &str) -> Utf8PathBuf {
        self.settings.dir.join(name)
    }

    /// The authority, created if missing, with a new certificate if its own expires before that of a host.
    fn authority(&self, cluster: &str, access: Access) -> Result<Option<Pair>, TlsError> {
        let (key, pem) = (self.path("ca.key"), self.path("ca.pem"));
        let settings = self.settings;
        let failed = || TlsError::library("making the cluster's authority");
        let authority = match (read_key(&key)?, read_certificate(&pem)?) {
            (None, None) if access == Access::Read => return Ok(None),
            (None, None) => {
                let made = authority::new_authority(cluster, settings.validity, self.now).map_err(failed())?;
                self.keep(&key, &pem, &made)?;
                made
            }
            (Some(key), Some(certificate)) if certificate::belongs(&key, &certificate) => {
                Pair { certificate, key }
            }
            // A run that was interrupted between both files left a new key without any certificates, or the key of an
            // existing authority, whose certificates stay valid under a new certificate with the same name and key.
            (Some(_), None) if access == Access::Read => return Ok(None),
            (Some(key), None) => {
                let certificate =
                    authority::authority_certificate(cluster, &key, settings.validity, self.now)
                        .map_err(failed())?;
                write(&pem, to_pem(&certificate)?.as_bytes())?;
                Pair { certificate, key }
            }
            _ => return Err(TlsError::HalfAnAuthority { dir: settings.dir.clone() }),
        };
        let end = certificate::end(&authority.certificate).map_err(failed())?;
        if access == Access::Read || end >= self.later(settings.validity * 2) {
            return Ok(Some(authority));
        }
        let renewed = authority::authority_certificate(cluster, &authority.key, settings.validity, self.now)
            .map_err(failed())?;
        write(&pem, to_pem(&renewed)?.as_bytes())?;
        Ok(Some(Pair { certificate: renewed, key: authority.key }))
    }

    /// The host's certificate and key, issued or renewed if allowed.
    fn host(&self, host: &ClusterHost, authority: &Pair, access: Access) -> Result<Option<Pair>, TlsError> {
        let (key, pem) = (self.path(&format!("{}.key", host.name)), self.path(&format!("{}.pem", host.name)));
        let (own, others) =
            self.member_names.iter().partition::<Vec<_>, _>(|(role, _)| host.has(role.as_str()));
        let own = own.into_iter().map(|(_, name)| name.clone());
        let subject = Subject::host(names(host).into_iter().chain(own).collect(), addresses(host));
        let others = others.into_iter().map(|(_, name)| name.clone()).collect();
        let others = Subject { names: others, addresses: Vec::new() };
        let found = match (read_key(&key)?, read_certificate(&pem)?) {
            (Some(key), Some(certificate)) => Some(Pair { certificate, key }),
            _ => None,
        };
        let pair = match found {
            Some(pair) if access == Access::Read => pair,
            None if access == Access::Read => return Ok(None),
            Some(pair) if self.is_valid(&pair, &subject, &others, authority)? => pair,
            old => {
                // Services use a certificate that is due until they are restarted.
                if let Some(old) = old.filter(|old| self.is_due(&old.certificate).unwrap_or(false)) {
                    self.copies.forget(&old.certificate)?;
                }
                let issued = authority::issue(authority, &subject, self.settings.validity, self.now)
                    .map_err(TlsError::library(format!("issuing the certificate of {}", host.name)))?;
                self.keep(&key, &pem, &issued)?;
                issued
            }
        };
        if access == Access::Issue {
            self.copies.keep(&pair.certificate)?;
        }
        Ok(Some(pair))
    }

    /// Whether a certificate must be renewed because of its end.
    fn is_due(&self, certificate: &X509) -> Result<bool, TlsError> {
        let end = certificate::end(certificate).map_err(TlsError::library("reading a certificate"))?;
        Ok(end <= self.later(self.settings.renew_before))
    }

    /// Whether a certificate can be kept: issued by this authority, valid for all names of the host and for none of `others`,
    /// and not due for renewal.
    fn is_valid(
        &self,
        pair: &Pair,
        subject: &Subject,
        others: &Subject,
        authority: &Pair,
    ) -> Result<bool, TlsError> {
        let chain = std::slice::from_ref(&pair.certificate);
        let authority = std::slice::from_ref(&authority.certificate);
        Ok(!self.is_due(&pair.certificate)?
            && certificate::belongs(&pair.key, &pair.certificate)
            && subject.missing(&pair.certificate).is_empty()
            && others.missing(&pair.certificate).len() == others.names.len()
            && certificate::is_issued_by(chain, authority, None)
                .map_err(TlsError::library("reading a certificate"))?)
    }

    fn later(&self, by: std::time::Duration) -> Timestamp {
        let by = SignedDuration::try_from(by).unwrap_or(SignedDuration::MAX);
        self.now.checked_add(by).unwrap_or(Timestamp::MAX)
    }

    /// The key is written first; a certificate without a key is issued again.
    fn keep(&self, key: &Utf8Path, pem: &Utf8Path, pair: &Pair) -> Result<(), TlsError> {
        write(key, key_to_pem(&pair.key)?.as_bytes())?;
        write(pem, to_pem(&pair.certificate)?.as_bytes())
    }
}

fn described(what: &str, pem: String, certificate: &X509) -> Result<Certificate, TlsError> {
    certificate::described(what, pem, certificate).map_err(TlsError::library("reading a certificate"))
}
