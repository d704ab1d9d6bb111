//! The certificates of a host, as an input of rendering.

use std::collections::BTreeSet;
use std::sync::Arc;

use camino::Utf8PathBuf;
use jiff::Timestamp;
use openssl::x509::X509;
use secrecy::SecretString;

/// A host's certificate and key, with the authority's certificate.
#[derive(Debug, Clone)]
pub struct Credentials {
    /// The authority's certificate.
    pub ca: Certificate,
    /// The host's certificate.
    pub certificate: Certificate,
    /// The host's private key, in PEM format as PKCS #8.
    pub key: Arc<SecretString>,
}

/// A certificate with its description.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The certificate in PEM format, followed by any intermediate certificates.
    pub pem: String,
    /// Its owner, fingerprint and expiry.
    pub note: String,
    /// The time from which the operator should replace it; `None` if the tool renews it.
    pub replace_from: Option<Timestamp>,
}

/// The certificates for an external service, the same on all hosts.
#[derive(Debug, Clone)]
pub struct ExternalCredentials {
    /// The certificate of the authority that issued the servers'.
    pub ca: Certificate,
    /// The client certificate with its key; `None` if the servers require none.
    pub client: Option<(Certificate, Arc<SecretString>)>,
}

/// A list of revoked certificates that cannot be signed on this machine. One that was signed earlier takes its place if it says the same.
#[derive(Debug, Clone)]
pub struct Unsigned {
    /// The file of the authority's key.
    pub key: Utf8PathBuf,
    pub(crate) authority: X509,
    /// The serial numbers that must not be in the list.
    pub(crate) used: BTreeSet<String>,
}

impl Unsigned {
    /// The content of the list until then. No run writes it to a host.
    pub const STAND_IN: &str = "a list of revoked certificates that is not signed\n";
}
