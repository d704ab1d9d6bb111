//! The CA directory, which also holds the keys and certificates of all hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
use std::sync::Arc;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;
use local::Lock;
use openssl::x509::X509;
use secrecy::SecretString;

use super::authority::{self, Authority, CA_NAME_SUFFIX, Pair};
use super::certificate::{self, Subject};
use super::pem::{key_to_pem, read_certificate, read_key, to_pem};
use super::revoked::{Copies, serial, serials};
use super::{Access, TlsError, addresses, names};
use crate::drafts::Draft;
use crate::inventory::TlsGenerate;
use crate::owners::{self, Kept, Shared};
use crate::resolve::{Certificate, Cluster, ClusterHost, Credentials};
use model::{Format, RoleName};

/// The format version of the directory, stored in its `format.toml`.
const FORMAT: Format = Format(1);

/// Loads the certificates of all hosts from the directory, and issues or renews them if `access` allows it.
pub(super) fn load(
    settings: &TlsGenerate,
    cluster: &mut Cluster,
    access: Access,
    now: Timestamp,
) -> Result<(), TlsError> {
    let dir = &settings.dir;
    if dir.is_dir() && access != Access::Offline {
        local::check_directory(dir).map_err(TlsError::Exposed)?;
    }
    // Take the directory's lock before reading, because a concurrent run may have written a key but not yet its
    // certificate.
    let lock = dir.join("lock");
    let _held = match lock.exists().then(|| Lock::wait(&lock)).transpose() {
        Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => None,
        held => held.map_err(TlsError::file(format!("cannot lock the certificate directory {dir}")))?,
    };
    let mut records = Vec::from_iter(claim(dir, cluster)?);

    let member_names = cluster.roles.iter().filter_map(|role| {
        let name = role.ensemble.as_ref()?.member_certificate.as_ref()?;
        Some((role.name.clone(), name.to_string()))
    });
    let (member_names, copies, drafts) = (member_names.collect(), Copies::new(dir), Vec::new());
    let list_file = dir.join("revoked.crl");
    let kept_list = read_if_text(&list_file).into_bytes();
    // Clusters that share the directory list each other's certificates.
    let is_shared = cluster.shared.iter().any(|shared| matches!(shared.kept, Kept::Certificates));
    let revoked = serials(&kept_list).filter(|_| !is_shared).unwrap_or_default();
    let mut directory = Directory {
        settings,
        now,
        member_names,
        copies,
        drafts,
        revoked,
        of_previous_ca: Vec::new(),
        replaces: false,
    };
    // Collect the CAs in order of their names. The operator selects the issuing CA by reordering `[tls] authorities`,
    // and that must not change the CA bundle on the hosts.
    let mut all = BTreeMap::new();
    for name in &settings.authorities {
        if !all.contains_key(name) {
            all.extend(directory.authority(name, cluster, access)?.map(|authority| (name, authority)));
        }
    }
    let Some(authority) = settings.authorities.first().and_then(|name| all.get(name)) else { return Ok(()) };
    let pem = all.values().map(|it| to_pem(&it.certificate)).collect::<Result<String, _>>()?;
    let others = if all.len() > 1 { "CA bundle that includes " } else { "" };
    let what = format!("{others}the CA certificate of cluster {}", cluster.name);
    let ca = described(&what, pem, &authority.certificate)?;
    let mut used = Vec::new();
    for host in &mut cluster.hosts {
        if let Some(pair) = directory.host(host, authority, access)? {
            let what = format!("the certificate of {}", host.name);
            host.credentials = Some(Credentials {
                ca: ca.clone(),
                certificate: described(&what, to_pem(&pair.certificate)?, &pair.certificate)?,
                key: Arc::new(SecretString::from(key_to_pem(&pair.key)?)),
            });
            if directory.is_only_planned(&serial(&pair.certificate)?) {
                cluster.drafts.returned_hosts.insert(host.name.clone());
            }
            used.push(pair.certificate);
        }
    }
    // These deletions come first, so that an interrupted run cannot leave a copy whose key it has replaced.
    directory.drafts.splice(..0, directory.copies.forget(&directory.of_previous_ca)?);
    used.append(&mut directory.of_previous_ca);
    directory.copies.revoke(cluster, (authority, directory.key_path()), &used, now)?;
    let marks = if is_shared { Vec::new() } else { directory.planned_marks(cluster) };
    let new_marks = marks.iter().filter(|mark| !mark.exists());
    records.extend(new_marks.map(|mark| Draft::over(mark, Some(String::new()))));
    records.extend(signed_list(&list_file, &kept_list, cluster, access));
    if access != Access::Issue {
        return Ok(());
    }
    cluster.drafts.private.push((dir.clone(), "*.key".to_owned()));
    cluster.drafts.on_revocation =
        Some((lock.clone(), marks.iter().map(|mark| Draft::over(mark, None)).collect()));
    cluster.drafts.certificate_dir = Some(dir.clone());
    if !directory.drafts.is_empty() {
        records.append(&mut directory.drafts);
        match directory.replaces {
            true => cluster.drafts.replacements = Some((lock, records)),
            false => cluster.drafts.files.push((lock, records)),
        }
    } else if local::is_own_and_writable(dir) {
        cluster.drafts.optional.push((lock, records));
    }
    Ok(())
}

/// A record in the certificate directory; empty if it is missing or unreadable, as in an encrypted checkout.
fn read_if_text(file: &Utf8Path) -> String {
    fs_err::read(file).and_then(|bytes| model::text::decode(file, &bytes)).unwrap_or_default()
}

/// Records in `cluster.shared` which other clusters use the certificate directory. Returns a pending write that adds
/// this cluster to the owners in `format.toml`, or `None` if the file already lists this cluster.
fn claim(dir: &Utf8Path, cluster: &mut Cluster) -> Result<Option<Draft>, TlsError> {
    let file = dir.join("format.toml");
    let text = read_if_text(&file);
    FORMAT.of_toml(&text).map_err(|later| TlsError::Later(dir.to_owned(), later))?;
    let named = owners::named_in(&text);
    let is_named = named.contains(&cluster.name);
    let mut others = if named.is_empty() { owners_from_ca_names(dir, &cluster.name) } else { named };
    let is_own = others.contains(&cluster.name);
    others.retain(|name| *name != cluster.name);
    let marked = owners::marked(&format!("format = {}\n", FORMAT.0), &others, &cluster.name);
    let draft = (!is_named).then(|| Draft::over(&file, Some(marked)));
    if !others.is_empty() {
        let path = dir.to_owned();
        cluster.shared.push(Shared { kept: Kept::Certificates, path, marked_in: file, others, is_own });
    }
    Ok(draft)
}

/// The clusters that the CAs in the directory were created for, according to the CAs' common names. Earlier versions of
/// the tool recorded the owning cluster only in those names.
fn owners_from_ca_names(dir: &Utf8Path, cluster: &str) -> Vec<String> {
    let maker = |path: Utf8PathBuf| {
        let name =
            path.file_name()?.strip_suffix(".pem").filter(|name| *name == "ca" || name.starts_with("ca_"))?;
        let common = certificate::common_name(&*read_certificate(&path).ok()??);
        let rest = common.strip_prefix(&prefix_of(name))?;
        // The tool ends the common names of its CAs with `CA_NAME_SUFFIX`. A common name of the maximum length may have
        // lost that suffix through truncation. A shorter name without the suffix belongs to a CA that the operator
        // supplied, and no cluster owns such a CA.
        let is_cut = common.len() == authority::LONGEST_NAME;
        match rest.strip_suffix(CA_NAME_SUFFIX) {
            None if is_cut && format!("{cluster}{CA_NAME_SUFFIX}").starts_with(rest) => {
                Some(cluster.to_owned())
            }
            whole => whole.or(is_cut.then_some(rest)).map(str::to_owned),
        }
    };
    let files = dir.read_dir_utf8().into_iter().flatten().flatten();
    let names: BTreeSet<String> = files.filter_map(|file| maker(file.into_path())).collect();
    names.into_iter().collect()
}

/// The prefix before the cluster name in a CA's common name. The prefix gives each CA of a cluster a different common
/// name. This is necessary because ZooKeeper trusts only one of several CAs with the same name.
fn prefix_of(authority: &str) -> String {
    authority.strip_prefix("ca_").map_or_else(String::new, |own| format!("{own} "))
}

/// Uses `file` as a cache of the signed certificate revocation list (CRL). A machine without the CA key cannot sign the
/// CRL, so it reads the CRL from this file. Returns a pending write if the file is out of date.
fn signed_list(file: &Utf8Path, kept: &[u8], cluster: &mut Cluster, access: Access) -> Option<Draft> {
    if cluster.accepts_list(kept) {
        cluster.take_list(kept);
    } else if access == Access::Offline && cluster.unsigned.is_some() {
        cluster.revoked = None;
    }
    let list = cluster.revoked.as_ref().filter(|_| cluster.unsigned.is_none())?;
    (list.pem.as_bytes() != kept).then(|| Draft::over(file, Some(list.pem.clone())))
}

struct Directory<'a> {
    settings: &'a TlsGenerate,
    now: Timestamp,
    /// For each ensemble role such as etcd, the extra DNS name that appears only in the certificates of its members.
    member_names: Vec<(RoleName, String)>,
    copies: Copies,
    drafts: Vec<Draft>,
    /// The serial numbers in the CRL that an earlier run signed.
    revoked: BTreeSet<String>,
    /// The certificates that this run replaces because another CA has issued them.
    of_previous_ca: Vec<X509>,
    /// Whether one of the drafts replaces a certificate.
    replaces: bool,
}

impl Directory<'_> {
    fn path(&self, name: &str) -> Utf8PathBuf {
        self.settings.dir.join(name)
    }

    fn is_only_planned(&self, serial: &str) -> bool {
        self.copies.planned_mark(serial).exists()
    }

    /// Whether a run may have sent the certificate's revocation to a host.
    fn is_revoked(&self, serial: &str) -> bool {
        self.revoked.contains(serial) && !self.is_only_planned(serial)
    }

    /// The marks for the deleted hosts' revocations that no run has sent to a host.
    fn planned_marks(&self, cluster: &Cluster) -> Vec<Utf8PathBuf> {
        let planned = cluster.revoked_hosts.iter().filter(|(serial, host)| {
            self.is_only_planned(serial) || (!self.revoked.contains(*serial) && cluster.host(host).is_none())
        });
        planned.map(|(serial, _)| self.copies.planned_mark(serial)).collect()
    }

    /// The key file of the CA that issues the certificates.
    fn key_path(&self) -> Utf8PathBuf {
        self.path(&format!("{}.key", self.settings.authorities.first().map_or("ca", String::as_str)))
    }

    /// Loads the CA `name`, or creates it if it is missing. The CA certificate is renewed like those of hosts.
    fn authority(
        &mut self,
        name: &str,
        cluster: &mut Cluster,
        access: Access,
    ) -> Result<Option<Authority>, TlsError> {
        let (key_path, pem) = (self.path(&format!("{name}.key")), self.path(&format!("{name}.pem")));
        let (TlsGenerate { validity, dir, authorities, .. }, now) = (self.settings, self.now);
        let owner = prefix_of(name) + &cluster.name;
        let failed = || TlsError::library("cannot create the cluster's CA");
        let certificate = read_certificate(&pem)?;
        let key = match read_key(&key_path) {
            Err(TlsError::Locked { .. } | TlsError::Encrypted { .. }) if certificate.is_some() => None,
            key => key?,
        };
        let key = match (key, certificate) {
            (_, None) if access != Access::Issue => return Ok(None),
            (None, Some(certificate)) => return Ok(Some(Authority { certificate, key: None })),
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
                if access != Access::Issue || !self.ends_within(self.settings.renew_before, &certificate)? {
                    return Ok(Some(Authority { certificate, key: Some(key) }));
                }
                self.replaces = true;
                key
            }
            // The CA key exists without its certificate, because a run was interrupted between writing the two files.
            // It is safe to create a new CA certificate for the key. If the key is new, it has not signed anything yet.
            // If it is older, the certificates that it signed stay valid, because the CA keeps its name and key.
            (Some(key), None) => key,
            _ => return Err(TlsError::HalfAnAuthority { dir: dir.clone(), name: name.to_owned() }),
        };
        let certificate = authority::authority_certificate(&owner, &key, *validity, now).map_err(failed())?;
        self.drafts.push(Draft::over(&pem, Some(to_pem(&certificate)?)));
        Ok(Some(Authority { certificate, key: Some(key) }))
    }

    /// Loads the host's certificate and key. With `Access::Issue`, a missing, invalid or expiring certificate is issued
    /// again.
    fn host(
        &mut self,
        host: &ClusterHost,
        authority: &Authority,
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
            // A host that is added again may have been removed because its key leaked.
            (_, Some(old)) if access == Access::Issue && self.is_revoked(&serial(&old)?) => None,
            (Some(key), Some(certificate)) => Some(Pair { certificate, key }),
            _ => None,
        };
        let fits = found.as_ref().map_or(Ok(false), |pair| fits(pair, &subject, &others, authority))?;
        // A machine without the CA key leaves a renewal to one that has it, until the certificate expires.
        let margin = if authority.key.is_some() { self.settings.renew_before } else { Duration::ZERO };
        let pair = match found {
            Some(pair) if access != Access::Issue => pair,
            None if access != Access::Issue => return Ok(None),
            Some(pair) if fits && !self.ends_within(margin, &pair.certificate)? => pair,
            old => {
                let Some(signer) = authority.signer() else {
                    // The CA key may be unavailable because it is encrypted. Read it again to fail with that more
                    // specific error.
                    read_key(&self.key_path())?;
                    return Err(TlsError::NoKey { key: self.key_path(), host: host.name.clone() });
                };
                // Do not revoke a certificate of the previous CA, because services keep using it until they restart.
                if let Some(old) = &old
                    && !is_of(old, authority)?
                {
                    self.of_previous_ca.push(old.certificate.clone());
                }
                self.replaces |= pem.exists();
                // A renewal keeps the key, so that other copies of the directory can take the certificate from the host.
                let issued = old
                    .filter(|_| fits)
                    .map_or_else(authority::new_host_key, |old| Ok(old.key))
                    .and_then(|key| {
                        authority::issue(&signer, &subject, key, self.settings.validity, self.now)
                    })
                    .map_err(TlsError::library(format!("cannot issue the certificate for {}", host.name)))?;
                // Write the key before the certificate. If a run is interrupted in between, the certificate does not
                // match the key and is issued again.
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

    fn ends_within(&self, margin: Duration, certificate: &X509) -> Result<bool, TlsError> {
        let end = certificate::end(certificate).map_err(TlsError::library("cannot read a certificate"))?;
        Ok(self.now.checked_add(margin).ok().is_none_or(|limit| end <= limit))
    }
}

/// Whether a certificate is right for a host, apart from its dates: `authority` issued it for the key, and it covers all
/// names in `subject` and none in `others`. Those mark the members of services, such as etcd, that the host does not run.
fn fits(pair: &Pair, subject: &Subject, others: &Subject, authority: &Authority) -> Result<bool, TlsError> {
    Ok(certificate::belongs(&pair.key, &pair.certificate)
        && subject.missing(&pair.certificate).is_empty()
        && others.missing(&pair.certificate).len() == others.names.len()
        && is_of(pair, authority)?)
}

/// Whether the CA issued the certificate.
fn is_of(pair: &Pair, authority: &Authority) -> Result<bool, TlsError> {
    let [chain, authority] = [&pair.certificate, &authority.certificate].map(std::slice::from_ref);
    certificate::is_issued_by(chain, authority, None).map_err(TlsError::library("cannot read a certificate"))
}

fn described(what: &str, pem: String, certificate: &X509) -> Result<Certificate, TlsError> {
    certificate::described(what, pem, certificate).map_err(TlsError::library("cannot read a certificate"))
}
