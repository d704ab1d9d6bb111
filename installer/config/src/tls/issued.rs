//! The folder of the certificate authority, with the keys and certificates of all hosts.

use std::collections::BTreeMap;
use std::sync::Arc;

use camino::Utf8PathBuf;
use jiff::{SignedDuration, Timestamp};
use local::Lock;
use openssl::x509::X509;
use secrecy::SecretString;

use super::authority::{self, Pair};
use super::certificate::{self, Subject};
use super::pem::{key_to_pem, read_certificate, read_key, to_pem};
use super::revoked::Copies;
use super::{Access, TlsError, addresses, names};
use crate::drafts::Draft;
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
    if dir.is_dir() {
        local::check_folder(dir).map_err(TlsError::Exposed)?;
    }
    // Another run may be between a key and its certificate.
    let lock = dir.join("lock");
    let held = lock.exists().then(|| Lock::wait(&lock)).transpose();
    let _held = held.map_err(TlsError::file(format!("waiting for another run in {dir}")))?;
    let number = dir.join("format.toml");
    let text = fs_err::read_to_string(&number).unwrap_or_default();
    FORMAT.of_toml(&text).map_err(|later| TlsError::Later(dir.clone(), later))?;
    let format = text.is_empty().then(|| Draft::over(&number, Some(format!("format = {}\n", FORMAT.0))));

    let member_names = cluster.roles.iter().filter_map(|role| {
        let name = role.ensemble.as_ref()?.member_certificate.as_ref()?;
        Some((role.name.clone(), name.to_string()))
    });
    let (member_names, copies, drafts) = (member_names.collect(), Copies::new(dir), Vec::from_iter(format));
    let mut folder = Folder { settings, now, member_names, copies, drafts, used: Vec::new() };
    // By name, so that the file that hosts trust stays the same when another authority becomes the first.
    let mut all = BTreeMap::new();
    for name in &settings.authorities {
        if !all.contains_key(name) {
            all.extend(folder.authority(name, cluster, access)?.map(|authority| (name, authority)));
        }
    }
    let Some(authority) = settings.authorities.first().and_then(|name| all.get(name)) else { return Ok(()) };
    let pem = all.values().map(|it| to_pem(&it.certificate)).collect::<Result<String, _>>()?;
    let others = if all.len() > 1 { "all authorities, first " } else { "" };
    let what = format!("{others}the certificate of {}'s authority", cluster.name);
    let ca = described(&what, pem, &authority.certificate)?;
    for host in &mut cluster.hosts {
        if let Some(pair) = folder.host(host, authority, access)? {
            let what = format!("the certificate of {}", host.name);
            host.credentials = Some(Credentials {
                ca: ca.clone(),
                certificate: described(&what, to_pem(&pair.certificate)?, &pair.certificate)?,
                key: Arc::new(SecretString::from(key_to_pem(&pair.key)?)),
            });
            folder.used.push(pair.certificate);
        }
    }
    let (list, owners) = folder.copies.revoked(authority, &folder.used, now)?;
    (cluster.revoked, cluster.revoked_hosts) = (Some(list), owners);
    cluster.drafts.files.extend((access == Access::Issue).then_some((lock, folder.drafts)));
    Ok(())
}

struct Folder<'a> {
    settings: &'a TlsGenerate,
    now: Timestamp,
    /// The names that only certificates of an ensemble's members contain, by role.
    member_names: Vec<(RoleName, String)>,
    copies: Copies,
    drafts: Vec<Draft>,
    /// The certificates that services use, also those that they use until they are restarted.
    used: Vec<X509>,
}

impl Folder<'_> {
    fn path(&self, name: &str) -> Utf8PathBuf {
        self.settings.dir.join(name)
    }

    /// An authority, created if missing, with a new certificate if its own expires before that of a host.
    fn authority(
        &mut self,
        name: &str,
        cluster: &mut Cluster,
        access: Access,
    ) -> Result<Option<Pair>, TlsError> {
        let (key_path, pem) = (self.path(&format!("{name}.key")), self.path(&format!("{name}.pem")));
        let (TlsGenerate { validity, dir, authorities, .. }, now) = (self.settings, self.now);
        // ZooKeeper trusts only one of several authorities with the same name.
        let owner =
            name.strip_prefix("ca_").map_or_else(String::new, |own| format!("{own} ")) + &cluster.name;
        let failed = || TlsError::library("making the cluster's authority");
        let key = match (read_key(&key_path)?, read_certificate(&pem)?) {
            (_, None) if access == Access::Read => return Ok(None),
            (None, None) => {
                let key = authority::new_key().map_err(failed())?;
                self.drafts.push(Draft::new(&key_path, b"", Some(key_to_pem(&key)?)));
                cluster
                    .drafts
                    .lines
                    .push(format!("generate a certificate authority ({key_path} is missing)"));
                cluster
                    .drafts
                    .begun
                    .extend(authorities.iter().take(1).any(|first| first == name).then_some(key_path));
                key
            }
            (Some(key), Some(certificate)) if certificate::belongs(&key, &certificate) => {
                let end = certificate::end(&certificate).map_err(failed())?;
                if access == Access::Read || end >= self.later(*validity * 2) {
                    return Ok(Some(Pair { certificate, key }));
                }
                key
            }
            // A run that was interrupted between both files left a new key without any certificates, or the key of an
            // existing authority, whose certificates stay valid under a new certificate with the same name and key.
            (Some(key), None) => key,
            _ => return Err(TlsError::HalfAnAuthority { dir: dir.clone(), name: name.to_owned() }),
        };
        let certificate = authority::authority_certificate(&owner, &key, *validity, now).map_err(failed())?;
        self.drafts.push(Draft::over(&pem, Some(to_pem(&certificate)?)));
        Ok(Some(Pair { certificate, key }))
    }

    /// The host's certificate and key, issued or renewed if allowed.
    fn host(
        &mut self,
        host: &ClusterHost,
        authority: &Pair,
        access: Access,
    ) -> Result<Option<Pair>, TlsError> {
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
                // Services use a certificate that is due, or of the authority before, until they are restarted.
                if let Some(old) = old
                    && (self.is_due(&old.certificate)? || !is_of(&old, authority)?)
                {
                    self.drafts.push(self.copies.forget(&old.certificate)?);
                    self.used.push(old.certificate);
                }
                let issued = authority::issue(authority, &subject, self.settings.validity, self.now)
                    .map_err(TlsError::library(format!("issuing the certificate of {}", host.name)))?;
                // The key is written first; a certificate without its key is issued again.
                self.drafts.push(Draft::over(&key, Some(key_to_pem(&issued.key)?)));
                self.drafts.push(Draft::over(&pem, Some(to_pem(&issued.certificate)?)));
                issued
            }
        };
        if access == Access::Issue {
            self.drafts.extend(self.copies.keep(&pair.certificate)?);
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
        Ok(!self.is_due(&pair.certificate)?
            && certificate::belongs(&pair.key, &pair.certificate)
            && subject.missing(&pair.certificate).is_empty()
            && others.missing(&pair.certificate).len() == others.names.len()
            && is_of(pair, authority)?)
    }

    fn later(&self, by: std::time::Duration) -> Timestamp {
        let by = SignedDuration::try_from(by).unwrap_or(SignedDuration::MAX);
        self.now.checked_add(by).unwrap_or(Timestamp::MAX)
    }
}

/// Whether the authority issued the certificate.
fn is_of(pair: &Pair, authority: &Pair) -> Result<bool, TlsError> {
    let [chain, authority] = [pair, authority].map(|pair| std::slice::from_ref(&pair.certificate));
    certificate::is_issued_by(chain, authority, None).map_err(TlsError::library("reading a certificate"))
}

fn described(what: &str, pem: String, certificate: &X509) -> Result<Certificate, TlsError> {
    certificate::described(what, pem, certificate).map_err(TlsError::library("reading a certificate"))
}
