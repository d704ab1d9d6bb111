//! The certificates of a host, as an input of rendering.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use camino::Utf8PathBuf;
use jiff::Timestamp;
use openssl::x509::X509;
use secrecy::SecretString;

/// A host's certificate and key, with the CA certificate.
#[derive(Debug, Clone)]
pub struct Credentials {
    pub ca: Certificate,
    pub certificate: Certificate,
    /// The host's private key, in PEM format as PKCS #8.
    pub key: Arc<SecretString>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The certificate in PEM format, followed by any intermediate certificates.
    pub pem: String,
    /// A one-line summary of the certificate: who it was issued to, its fingerprint and its expiry.
    pub note: String,
    /// The time from which the operator should replace the certificate; `None` if the tool renews it automatically.
    pub replace_from: Option<Timestamp>,
    /// `None` for a revocation list.
    pub validity: Option<Range<Timestamp>>,
}

/// The certificates for an external service, the same on all hosts.
#[derive(Debug, Clone)]
pub struct ExternalCredentials {
    /// The certificate of the CA that issued the server certificates.
    pub ca: Certificate,
    /// The client certificate with its key; `None` if the servers require none.
    pub client: Option<(Certificate, Arc<SecretString>)>,
}

/// A certificate revocation list (CRL) that this machine cannot sign, because it does not have the CA key. A CRL that
/// was signed earlier is used instead, provided that it revokes the right certificates.
#[derive(Debug, Clone)]
pub struct Unsigned {
    /// The path of the CA's private key.
    pub key: Utf8PathBuf,
    pub(crate) authority: X509,
    /// The serial numbers of the certificates in use, which must not appear in the CRL.
    pub(crate) used: BTreeSet<String>,
}

impl Unsigned {
    /// The text that takes the place of the certificate revocation list (CRL) until a signed CRL is found. This text is
    /// never written to a host.
    pub const STAND_IN: &str = "a list of revoked certificates that is not signed\n";
}
