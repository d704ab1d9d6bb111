//! Loads and validates the certificates that the operator provides.

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use jiff::{SignedDuration, Timestamp};
use openssl::pkey::{Id, PKey, Private};
use openssl::x509::{X509, X509PurposeId};
use secrecy::{ExposeSecret as _, SecretSlice, SecretString};

use super::certificate::{self, Subject};
use super::{Access, addresses};
use crate::inventory::{Inventory, TLS_HOST, TlsFiles};
use crate::resolve::{Certificate, Cluster, ClusterHost, Credentials, ExternalCredentials};
use local::{Exposed, read_private};
use model::diagnostic::{Diagnostic, Diagnostics, Source, Spanned, list};
use model::text::decode;

/// Sets the certificates of all hosts, and returns all errors.
pub(super) fn load(files: &TlsFiles, cluster: &mut Cluster, access: Access, now: Timestamp) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let lacks_key = |host: &ClusterHost| is_left_out(&of_host(&files.key, host), access);
    if let Some(host) = cluster.hosts.iter().find(|host| lacks_key(host)) {
        cluster.notes.push(left_out(&files.key, &of_host(&files.key, host)));
    }
    if cluster.hosts.iter().all(lacks_key) {
        return diagnostics;
    }
    let authorities = authorities(&files.ca, &mut diagnostics);
    for host in cluster.hosts.iter_mut().filter(|host| !lacks_key(host)) {
        let mut check =
            Check { files, host, authorities: authorities.as_ref(), now, diagnostics: &mut diagnostics };
        host.credentials = check.run();
    }
    // Sorting also removes duplicates. Hosts can share a file, so the same error may have been reported more than once.
    diagnostics.sorted()
}

fn of_host(path: &Utf8Path, host: &ClusterHost) -> Utf8PathBuf {
    path.as_str().replace(TLS_HOST, host.name.as_str()).into()
}

/// Whether to skip the private key file `key` and its certificate. This applies only to commands that contact no host.
/// They skip a key that is missing on this machine or encrypted.
fn is_left_out(key: &Utf8Path, access: Access) -> bool {
    let is_locked =
        || local::read_limited(key).is_ok_and(|bytes| model::text::if_encrypted(&bytes).is_some());
    access == Access::Offline && (!key.exists() || key.is_file() && is_locked())
}

fn left_out(at: &Spanned<Utf8PathBuf>, key: &Utf8Path) -> Diagnostic {
    Diagnostic::new(&at.place, format!("{key} is missing or encrypted, so its certificate is skipped"))
        .help("only commands that contact hosts need this key")
}

/// Reads the certificates for external services, and returns the errors in their files.
pub(super) fn external(inventory: &Inventory, cluster: &mut Cluster, access: Access) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for (role, external) in &inventory.external {
        let Some(path) = &external.ca else { continue };
        if let Some((_, key)) = external.client.as_ref().filter(|(_, key)| is_left_out(key, access)) {
            cluster.notes.push(left_out(key, key));
            continue;
        }
        let ca = authorities(path, &mut diagnostics);
        let described = |what: String, (stack, pem): &Read| {
            certificate::described(&what, pem.clone(), stack.first()?).ok()
        };
        let client = external.client.as_ref().map(|(cert, key)| {
            let chain = certificates(cert, &cert.value, "certificate", &mut diagnostics);
            let (chain, (private, text)) = (chain?, private_key(key, &key.value, &mut diagnostics)?);
            if let Some(diagnostic) = misplaced(&private, &chain.0, cert, &cert.value) {
                diagnostics.push(diagnostic);
                return None;
            }
            if !chain.0.first().is_some_and(|first| certificate::belongs(&private, first)) {
                let message = format!("the key {} does not match the certificate {}", key.value, cert.value);
                let help = "use the key that the certificate was issued for";
                diagnostics.push(Diagnostic::new(&key.place, message).help(help));
            }
            if !certificate::is_for(chain.0.first()?, X509PurposeId::SSL_CLIENT).unwrap_or(false) {
                let help = format!(
                    "get a certificate with the extended key usage `clientAuth`: the hosts are clients of \
                     `{role}`"
                );
                diagnostics.push(
                    Diagnostic::new(
                        &cert.place,
                        format!("{} cannot be used as a client certificate", cert.value),
                    )
                    .help(help),
                );
            }
            Some((described(format!("the hosts' client certificate for {role}"), &chain)?, Arc::new(text)))
        });
        let ca = ca.as_ref().and_then(|ca| described(format!("the CA certificate for {role}"), ca));
        if let Some(ca) = ca {
            cluster.external.insert(role.clone(), ExternalCredentials { ca, client: client.flatten() });
        }
    }
    diagnostics
}

/// Reads the CA certificates of private registries. They do not have to be root certificates, because Docker trusts any
/// certificate that it is given.
pub(super) fn of_registries(inventory: &Inventory, cluster: &mut Cluster) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for (name, registry) in &inventory.registries {
        let Some(path) = &registry.ca else { continue };
        if let Some((_, pem)) = certificates(path, &path.value, "CA certificate", &mut diagnostics) {
            cluster.registry_cas.insert(name.clone(), pem);
        }
    }
    diagnostics
}

/// The certificates parsed from a file, together with their PEM text.
type Read = (Vec<X509>, String);

struct Check<'a> {
    files: &'a TlsFiles,
    host: &'a ClusterHost,
    authorities: Option<&'a Read>,
    now: Timestamp,
    diagnostics: &'a mut Diagnostics,
}

impl Check<'_> {
    fn run(&mut self) -> Option<Credentials> {
        let files = self.files;
        let (cert, key) = (of_host(&files.cert, self.host), of_host(&files.key, self.host));
        let chain = certificates(&files.cert, &cert, "certificate", self.diagnostics);
        let key = private_key(&files.key, &key, self.diagnostics);
        let (chain, pem) = chain?;
        let first = chain.first()?;
        if let Some(diagnostic) = key.as_ref().and_then(|(key, _)| misplaced(key, &chain, &files.cert, &cert))
        {
            self.diagnostics.push(diagnostic);
            return None;
        }
        self.check_subject(&cert, first);
        self.check_validity(&cert, first);
        self.check_issuer(&cert, &chain);
        let (key, text) = key?;
        if !certificate::belongs(&key, first) {
            let message = format!("the key for {} does not match the certificate {cert}", self.host.name);
            self.diagnostic(&files.key, message, "use the key that the certificate was issued for");
        }
        let (authorities, ca) = self.authorities?;
        let described = |what: &str, pem: &str, certificate: &X509| {
            certificate::described(what, pem.to_owned(), certificate).ok()
        };
        let own = described(&format!("the certificate of {}", self.host.name), &pem, first)?;
        Some(Credentials {
            ca: described("the CA certificate", ca, authorities.first()?)?,
            certificate: Certificate { replace_from: replace_from(first), ..own },
            key: Arc::new(text),
        })
    }

    fn diagnostic(&mut self, at: &Spanned<Utf8PathBuf>, message: String, help: &str) {
        self.diagnostics.push(Diagnostic::new(&at.place, message).help(help));
    }

    fn check_subject(&mut self, path: &Utf8Path, certificate: &X509) {
        // Require only the host name and addresses from the inventory, because services use those to connect. The short
        // name and `localhost` are only added to certificates that the tool issues.
        let subject = Subject { names: vec![self.host.name.to_string()], addresses: addresses(self.host) };
        let missing = subject.missing(certificate);
        if !missing.is_empty() {
            let message = format!("{path} is not valid for {}", list(missing));
            let help = "get a certificate whose subjectAltName includes the host's name and all its addresses, \
                 because services use each of them to connect";
            self.diagnostic(&self.files.cert, message, help);
        }
        let (name, host) = (certificate::common_name(certificate), self.host.name.as_str());
        if self.files.host_rights && name != host {
            let message = format!("{path} has the common name `{name}` instead of `{host}`");
            let help = "get a certificate whose common name is the host name, because access is granted by \
                 common name,\nor set `host_rights = false` in [tls] to give every certificate full access";
            self.diagnostic(&self.files.cert, message, help);
        }
    }

    fn check_validity(&mut self, path: &Utf8Path, certificate: &X509) {
        let (Ok(begins), Ok(ends)) = (certificate::beginning(certificate), certificate::end(certificate))
        else {
            let message = format!("cannot read the validity period of {path}");
            return self.diagnostic(&self.files.cert, message, "get a new certificate");
        };
        if ends <= self.now {
            self.diagnostic(&self.files.cert, format!("{path} expired at {ends}"), "get a new certificate");
        } else if begins > self.now {
            let help = "wait until the certificate is valid, or check this machine's clock";
            self.diagnostic(&self.files.cert, format!("{path} is not valid until {begins}"), help);
        }
    }

    fn check_issuer(&mut self, path: &Utf8Path, chain: &[X509]) {
        let Some((authorities, _)) = self.authorities else { return };
        let is_issued = |purpose| certificate::is_issued_by(chain, authorities, purpose).unwrap_or(false);
        if !is_issued(None) {
            let message = format!("{path} was not issued by {}", self.files.ca.value);
            let help = "set `ca` to the certificate of the issuing CA; append any intermediate certificates to \
                 the host's certificate file";
            return self.diagnostic(&self.files.cert, message, help);
        }
        if let Ok(Some((name, cause))) = certificate::weak_link(chain, authorities, self.now) {
            let message =
                format!("the hosts would reject {path} because of the certificate `{name}`: {cause}");
            let help = "get a chain of valid certificates that are signed with SHA-256 or better, and whose RSA keys \
                 have at least 2048 bits";
            self.diagnostic(&self.files.cert, message, help);
        }
        let uses = [("servers", X509PurposeId::SSL_SERVER), ("clients", X509PurposeId::SSL_CLIENT)];
        let refused: Vec<&str> =
            uses.into_iter().filter(|(_, purpose)| !is_issued(Some(*purpose))).map(|(who, _)| who).collect();
        if !refused.is_empty() {
            let message = format!("{path} cannot be used by TLS {}", refused.join(" and "));
            let help = "get a certificate with the extended key usage `serverAuth, clientAuth`: members of \
                 services such as etcd and ZooKeeper are both servers and clients of each other";
            self.diagnostic(&self.files.cert, message, help);
        }
    }
}

/// Returns an error if the certificate that matches the private key is in `chain`, but not at its start. Programs
/// always use the certificate at the start of the file, so they would use the wrong one.
fn misplaced(
    key: &PKey<Private>,
    chain: &[X509],
    at: &Spanned<Utf8PathBuf>,
    path: &Utf8Path,
) -> Option<Diagnostic> {
    let position =
        chain.iter().position(|one| certificate::belongs(key, one)).filter(|position| *position > 0)?;
    let message =
        format!("the host's own certificate is at position {} in {path}, but must be first", position + 1);
    let help = "move it to the start of the file, followed by the CA certificates";
    Some(Diagnostic::new(&at.place, message).help(help))
}

/// The time from which an expiring certificate should be replaced. The lead time before expiry is a third of the
/// validity period, but at least 7 and at most 30 days.
fn replace_from(certificate: &X509) -> Option<Timestamp> {
    let (begins, ends) = (certificate::beginning(certificate).ok()?, certificate::end(certificate).ok()?);
    let ahead = (begins.duration_until(ends) / 3)
        .clamp(SignedDuration::from_hours(7 * 24), SignedDuration::from_hours(30 * 24));
    ends.checked_sub(ahead).ok()
}

/// The marker that the PEM header of every type of private key contains.
const KEY: &str = "PRIVATE KEY-----";

/// Reads the CA certificates in a file, and reports an error unless one of them is a root certificate. Not all programs
/// trust an intermediate CA without its root.
fn authorities(at: &Spanned<Utf8PathBuf>, diagnostics: &mut Diagnostics) -> Option<Read> {
    let found = certificates(at, &at.value, "CA certificate", diagnostics)?;
    let is_root =
        |one: &X509| certificate::is_issued_by(std::slice::from_ref(one), &found.0, None).unwrap_or(false);
    if found.0.iter().any(is_root) {
        return Some(found);
    }
    let message = format!("{} contains no root CA certificate", at.value);
    let help = "set `ca` to the root CA certificate; put intermediate CA certificates after the host or client \
         certificate, in the same file";
    diagnostics.push(Diagnostic::new(&at.place, message).help(help));
    None
}

fn certificates(
    at: &Spanned<Utf8PathBuf>,
    path: &Utf8Path,
    what: &str,
    diagnostics: &mut Diagnostics,
) -> Option<Read> {
    let bytes = read(at, path, what, local::read_limited(path).map_err(Exposed::from), diagnostics)?;
    let der = X509::from_der(&bytes).and_then(|one| one.to_pem());
    let text = Source::decode(path.as_str(), &der.unwrap_or(bytes)).map_err(|error| {
        let message = format!("{path} is not in DER format, and {}", error.message);
        diagnostics
            .push(Diagnostic::new(&at.place, message).help("use a file in PEM (as UTF-8) or DER format"));
    });
    let text = text.ok()?.text().to_owned();
    if text.contains(KEY) {
        let message =
            format!("{path} contains a private key, which would be readable by all users on the hosts");
        diagnostics.push(
            Diagnostic::new(&at.place, message)
                .help("put the certificate in a separate file, without the key"),
        );
        return None;
    }
    let stack = X509::stack_from_pem(text.as_bytes()).ok().filter(|stack| !stack.is_empty());
    let found = stack.map(|stack| (stack, text));
    if found.is_none() {
        let message = format!("{path} contains no certificate");
        diagnostics.push(Diagnostic::new(&at.place, message).help("use a file in PEM or DER format"));
    }
    found
}

fn private_key(
    at: &Spanned<Utf8PathBuf>,
    path: &Utf8Path,
    diagnostics: &mut Diagnostics,
) -> Option<(PKey<Private>, SecretString)> {
    let bytes = read(at, path, "key", read_private(path), diagnostics)?;
    // DER is not text.
    let bytes = SecretSlice::from(decode(path, &bytes).map_or(bytes, String::into_bytes));
    let bytes = bytes.expose_secret();
    let mut diagnostic = |message: String, help: &str| {
        diagnostics.push(Diagnostic::new(&at.place, message).help(help));
    };
    // Without the callback, OpenSSL would prompt for a passphrase.
    let key =
        PKey::private_key_from_pem_callback(bytes, |_| Ok(0)).or_else(|_| PKey::private_key_from_der(bytes));
    let Ok(key) = key else {
        diagnostic(
            format!("{path} contains no unencrypted private key"),
            "use an unencrypted key in PEM (as UTF-8) or DER format; to extract one from a PKCS #12 file (`.p12`, \
             `.pfx`), run `openssl pkcs12 -nodes`",
        );
        return None;
    };
    // Java programs only read PKCS #8, and only RSA and EC keys.
    let is_read = [Id::RSA, Id::EC].contains(&key.id());
    match key.private_key_to_pem_pkcs8().map(String::from_utf8) {
        Ok(Ok(pem)) if is_read => Some((key, SecretString::from(pem))),
        _ => {
            diagnostic(
                format!("{path} contains a type of key that not all services support"),
                "use an RSA or EC key",
            );
            None
        }
    }
}

/// Returns the bytes that were read, or reports why reading failed.
fn read(
    at: &Spanned<Utf8PathBuf>,
    path: &Utf8Path,
    what: &str,
    bytes: Result<Vec<u8>, Exposed>,
    diagnostics: &mut Diagnostics,
) -> Option<Vec<u8>> {
    match bytes {
        Ok(text) => Some(text),
        Err(Exposed::Open { path, mode, remedy }) => {
            let message = format!("other users of this machine can read or replace {path} (mode {mode:04o})");
            diagnostics
                .push(Diagnostic::new(&at.place, message).help(format!("run `chmod {remedy} {path}`")));
            None
        }
        Err(Exposed::Planted { path }) => {
            let message = format!("{path} is owned by another user and is in a world-writable directory");
            diagnostics.push(Diagnostic::new(&at.place, message).help("move it to a directory that you own"));
            None
        }
        Err(Exposed::Io(error)) if error.kind() == std::io::ErrorKind::NotFound => {
            let message = format!("{what} {path} does not exist");
            diagnostics
                .push(Diagnostic::new(&at.place, message).help("create the file, or correct the path"));
            None
        }
        Err(Exposed::Io(error)) => {
            let message = format!("cannot read the {what} {path}: {}", error.kind());
            diagnostics.push(
                Diagnostic::new(&at.place, message).help("make sure that it is a file and readable by you"),
            );
            None
        }
    }
}
