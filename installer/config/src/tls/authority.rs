//! The cluster's own certificate authority, and the certificates that it issues.

use std::time::Duration;

use jiff::Timestamp;
use openssl::asn1::Asn1Time;
use openssl::bn::{BigNum, MsbOption};
use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::nid::Nid;
use openssl::pkey::{PKey, Private};
use openssl::rsa::Rsa;
use openssl::x509::extension::{
    AuthorityKeyIdentifier, BasicConstraints, ExtendedKeyUsage, KeyUsage, SubjectAlternativeName,
    SubjectKeyIdentifier,
};
use openssl::x509::{X509, X509Builder, X509Name, X509NameBuilder};

use super::certificate::Subject;

/// The size in bits of the private keys for host certificates. The keys are RSA, the only algorithm that all programs
/// of the supported releases accept.
const HOST_KEY_BITS: u32 = 2048;
/// The size in bits of the CA key. It is larger than the key of a host certificate, because it stays in use for longer.
/// Tests use a smaller one, because its generation would dominate their run time.
const AUTHORITY_KEY_BITS: u32 = if cfg!(test) { 2048 } else { 3072 };
/// The minimum validity period of a CA certificate. The actual period is this value or four times the validity period
/// of host certificates, whichever is longer.
const AUTHORITY_VALIDITY: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);
/// How far certificates are backdated, to allow for clock skew between hosts.
const CLOCK_SKEW: Duration = Duration::from_secs(10 * 60);

/// A certificate with its private key.
pub(super) struct Pair {
    pub(super) certificate: X509,
    pub(super) key: PKey<Private>,
}

/// A CA certificate, with its private key if that is on this machine.
pub(super) struct Authority {
    pub(super) certificate: X509,
    pub(super) key: Option<PKey<Private>>,
}

impl Authority {
    /// The certificate and key to sign with; `None` if the key is not available.
    pub(super) fn signer(&self) -> Option<Pair> {
        Some(Pair { certificate: self.certificate.clone(), key: self.key.clone()? })
    }
}

/// The maximum length of a common name in bytes.
pub(super) const LONGEST_NAME: usize = 64;
/// The suffix that follows the cluster name in the CA's common name.
pub(super) const CA_NAME_SUFFIX: &str = " authority";

pub(super) fn new_key() -> Result<PKey<Private>, ErrorStack> {
    PKey::from_rsa(Rsa::generate(AUTHORITY_KEY_BITS)?)
}

/// Creates a new CA certificate for `key`. Certificates issued earlier with the same key remain valid.
pub(super) fn authority_certificate(
    cluster: &str,
    key: &PKey<Private>,
    validity: Duration,
    now: Timestamp,
) -> Result<X509, ErrorStack> {
    let name = name(&format!("{cluster}{CA_NAME_SUFFIX}"))?;
    let mut builder = certificate_builder(&name, key, AUTHORITY_VALIDITY.max(validity * 4), now)?;
    builder.set_issuer_name(&name)?;
    builder.append_extension(BasicConstraints::new().critical().ca().pathlen(0).build()?)?;
    builder.append_extension(KeyUsage::new().critical().key_cert_sign().crl_sign().build()?)?;
    let subject_key = SubjectKeyIdentifier::new().build(&builder.x509v3_context(None, None))?;
    builder.append_extension(subject_key)?;
    builder.sign(key, MessageDigest::sha256())?;
    Ok(builder.build())
}

pub(super) fn new_host_key() -> Result<PKey<Private>, ErrorStack> {
    PKey::from_rsa(Rsa::generate(HOST_KEY_BITS)?)
}

/// Creates a certificate for a host's key. The certificate is valid for both server and client use, because members
/// of a service such as etcd are both servers and clients of each other.
pub(super) fn issue(
    authority: &Pair,
    subject: &Subject,
    key: PKey<Private>,
    validity: Duration,
    now: Timestamp,
) -> Result<Pair, ErrorStack> {
    let name = name(subject.names.first().map_or("", String::as_str))?;
    let mut builder = certificate_builder(&name, &key, validity, now)?;
    builder.set_issuer_name(authority.certificate.subject_name())?;
    builder.append_extension(BasicConstraints::new().critical().build()?)?;
    builder.append_extension(KeyUsage::new().critical().digital_signature().key_encipherment().build()?)?;
    builder.append_extension(ExtendedKeyUsage::new().server_auth().client_auth().build()?)?;
    let mut names = SubjectAlternativeName::new();
    for name in &subject.names {
        names.dns(name);
    }
    for address in &subject.addresses {
        names.ip(&address.to_string());
    }
    let context = builder.x509v3_context(Some(&authority.certificate), None);
    let names = names.build(&context)?;
    let subject_key = SubjectKeyIdentifier::new().build(&context)?;
    let authority_key = AuthorityKeyIdentifier::new().keyid(true).build(&context)?;
    for extension in [names, subject_key, authority_key] {
        builder.append_extension(extension)?;
    }
    builder.sign(&authority.key, MessageDigest::sha256())?;
    Ok(Pair { certificate: builder.build(), key })
}

fn certificate_builder(
    name: &X509Name,
    key: &PKey<Private>,
    validity: Duration,
    now: Timestamp,
) -> Result<X509Builder, ErrorStack> {
    let mut builder = X509::builder()?;
    builder.set_version(2)?;
    let mut serial = BigNum::new()?;
    serial.rand(127, MsbOption::MAYBE_ZERO, false)?;
    builder.set_serial_number(&*serial.to_asn1_integer()?)?;
    builder.set_subject_name(name)?;
    builder.set_pubkey(key)?;
    let seconds = |duration: Duration| i64::try_from(duration.as_secs()).unwrap_or(i64::MAX);
    let now = now.as_second();
    builder.set_not_before(&*Asn1Time::from_unix(now - seconds(CLOCK_SKEW))?)?;
    builder.set_not_after(&*Asn1Time::from_unix(now.saturating_add(seconds(validity)))?)?;
    Ok(builder)
}

/// Builds a distinguished name from a common name, which is truncated to its limit of 64 bytes. Truncation is harmless,
/// because a certificate's host is identified by its subject alternative names.
fn name(common: &str) -> Result<X509Name, ErrorStack> {
    let mut name = X509NameBuilder::new()?;
    let short: String = common.chars().take(LONGEST_NAME).collect();
    name.append_entry_by_nid(Nid::COMMONNAME, &short)?;
    Ok(name.build())
}
