//! Reads certificates: owner, issuer and validity.

use std::net::IpAddr;

use jiff::Timestamp;
use openssl::asn1::{Asn1Time, Asn1TimeRef};
use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::nid::Nid;
use openssl::pkey::{Id, PKey, Private};
use openssl::stack::Stack;
use openssl::x509::store::X509StoreBuilder;
use openssl::x509::verify::{X509VerifyFlags, X509VerifyParam};
use openssl::x509::{X509, X509PurposeId, X509Ref, X509StoreContext, X509StoreContextRef};

use super::{LOCAL_ADDRESS, LOCAL_NAME};
use crate::resolve::Certificate;

/// The subject alternative names of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subject {
    pub(super) names: Vec<String>,
    pub(super) addresses: Vec<IpAddr>,
}

impl Subject {
    /// The names and addresses that a host's certificate must cover: the given ones, plus `localhost` and its address.
    pub(super) fn host(names: Vec<String>, addresses: Vec<IpAddr>) -> Self {
        let local = Some(LOCAL_NAME.to_owned());
        let addresses = addresses.into_iter().chain([LOCAL_ADDRESS]).collect();
        Self { names: names.into_iter().chain(local).collect(), addresses }
    }

    /// The names and addresses that the certificate does not cover.
    pub(super) fn missing(&self, certificate: &X509Ref) -> Vec<String> {
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        for entry in certificate.subject_alt_names().iter().flatten() {
            names.extend(entry.dnsname().map(str::to_ascii_lowercase));
            addresses.extend(entry.ipaddress().and_then(address));
        }
        let is_for = |name: &str| {
            let name = name.to_ascii_lowercase();
            // `*` matches a single label.
            let wild = name.split_once('.').map(|(_, domain)| format!("*.{domain}"));
            names.iter().any(|known| *known == name || Some(known) == wild.as_ref())
        };
        let names = self.names.iter().filter(|name| !is_for(name)).cloned();
        let addresses = self.addresses.iter().filter(|wanted| !addresses.contains(wanted));
        names.chain(addresses.map(ToString::to_string)).collect()
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    match bytes.len() {
        4 => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
        _ => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
    }
}

/// The subject's common name; empty if there is none.
pub(super) fn common_name(certificate: &X509Ref) -> String {
    let entry = certificate.subject_name().entries_by_nid(Nid::COMMONNAME).next();
    entry.and_then(|entry| entry.data().to_string().ok()).unwrap_or_default()
}

/// The time at which the certificate expires.
pub(super) fn end(certificate: &X509Ref) -> Result<Timestamp, ErrorStack> {
    moment(certificate.not_after())
}

/// The time at which the certificate becomes valid.
pub(super) fn beginning(certificate: &X509Ref) -> Result<Timestamp, ErrorStack> {
    moment(certificate.not_before())
}

fn moment(time: &Asn1TimeRef) -> Result<Timestamp, ErrorStack> {
    let since = Asn1Time::from_unix(0)?.diff(time)?;
    let seconds = i64::from(since.days) * 86_400 + i64::from(since.secs);
    Ok(Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX))
}

pub(super) fn belongs(key: &PKey<Private>, certificate: &X509Ref) -> bool {
    certificate.public_key().is_ok_and(|public| public.public_eq(key))
}

/// Whether one of the CAs in `authorities` issued the leaf certificate `chain[0]`, directly or through the intermediate
/// certificates that follow it. If `purpose` is given, the chain must also be valid for that purpose.
///
/// Validity periods are ignored here. They are checked separately, so that an expired certificate gets its own error
/// and help.
pub(super) fn is_issued_by(
    chain: &[X509],
    authorities: &[X509],
    purpose: Option<X509PurposeId>,
) -> Result<bool, ErrorStack> {
    is_trusted(chain, authorities, purpose, X509VerifyFlags::NO_CHECK_TIME)
}

/// Whether a certificate may be used for this purpose, whoever issued it.
pub(super) fn is_for(certificate: &X509, purpose: X509PurposeId) -> Result<bool, ErrorStack> {
    let alone = std::slice::from_ref(certificate);
    is_trusted(alone, alone, Some(purpose), X509VerifyFlags::NO_CHECK_TIME | X509VerifyFlags::PARTIAL_CHAIN)
}

fn is_trusted(
    chain: &[X509],
    authorities: &[X509],
    purpose: Option<X509PurposeId>,
    flags: X509VerifyFlags,
) -> Result<bool, ErrorStack> {
    let mut parameters = X509VerifyParam::new()?;
    parameters.set_flags(flags)?;
    purpose.map(|purpose| parameters.set_purpose(purpose)).transpose()?;
    Ok(verify(chain, authorities, &parameters, X509StoreContextRef::verify_cert)?.unwrap_or(false))
}

/// The certificate for whose sake the hosts' programs would reject a chain at the time `now`, with the cause. The
/// validity period of `chain[0]` is left to the caller.
pub(super) fn weak_link(
    chain: &[X509],
    authorities: &[X509],
    now: Timestamp,
) -> Result<Option<(String, &'static str)>, ErrorStack> {
    let mut parameters = X509VerifyParam::new()?;
    // The default of Enterprise Linux and Debian: no SHA-1, and RSA keys of at least 2048 bits.
    parameters.set_auth_level(2);
    parameters.set_time(now.as_second());
    let found = verify(chain, authorities, &parameters, |context| {
        if context.verify_cert()? {
            let other = context.chain().into_iter().flatten().find(|link| has_other_curve(link));
            return Ok(
                other.map(|link| (common_name(link), "etcd supports only the curves P-256, P-384 and P-521"))
            );
        }
        let cause = context.error().error_string();
        let is_own_period =
            context.error_depth() == 0 && (cause.contains("expired") || cause.contains("not yet valid"));
        Ok((!is_own_period).then(|| (context.current_cert().map(common_name).unwrap_or_default(), cause)))
    });
    Ok(found?.flatten())
}

fn has_other_curve(certificate: &X509Ref) -> bool {
    let curves = [Nid::X9_62_PRIME256V1, Nid::SECP384R1, Nid::SECP521R1].map(Some);
    certificate
        .public_key()
        .and_then(|key| key.ec_key())
        .is_ok_and(|key| !curves.contains(&key.group().curve_name()))
}

/// Returns `None` for an empty chain.
fn verify<T>(
    chain: &[X509],
    authorities: &[X509],
    parameters: &X509VerifyParam,
    judge: impl FnOnce(&mut X509StoreContextRef) -> Result<T, ErrorStack>,
) -> Result<Option<T>, ErrorStack> {
    let Some((first, others)) = chain.split_first() else { return Ok(None) };
    let mut store = X509StoreBuilder::new()?;
    for authority in authorities {
        store.add_cert(authority.clone())?;
    }
    store.set_param(parameters)?;
    let mut between = Stack::new()?;
    for certificate in others {
        between.push(certificate.clone())?;
    }
    X509StoreContext::new()?.init(&store.build(), first, &between, judge).map(Some)
}

/// Pairs the text `pem` with a one-line summary of the certificate: `what`, followed by the fingerprint and the expiry.
pub(super) fn described(what: &str, pem: String, certificate: &X509Ref) -> Result<Certificate, ErrorStack> {
    let fingerprint = certificate.digest(MessageDigest::sha256())?;
    let pairs: Vec<String> = fingerprint.iter().map(|byte| format!("{byte:02X}")).collect();
    let validity = beginning(certificate)?..end(certificate)?;
    let until = validity.end.strftime("%Y-%m-%d %H:%M UTC");
    let note = format!("{what}, SHA-256 {}, valid until {until}", pairs.join(":"));
    Ok(Certificate { pem, note, replace_from: None, validity: Some(validity) })
}

/// Parses the certificates in a file from a host. Encrypted files are skipped, because OpenSSL would prompt for a
/// passphrase.
pub(super) fn all_in(file: &[u8]) -> Vec<X509> {
    let is_plain = !String::from_utf8_lossy(file).contains("ENCRYPTED");
    is_plain.then(|| X509::stack_from_pem(file).ok()).flatten().unwrap_or_default()
}

fn is_authority(certificate: &X509) -> bool {
    certificate.subject_name().try_cmp(certificate.issuer_name()).is_ok_and(std::cmp::Ordering::is_eq)
}

/// The time at which a certificate file becomes unusable. For a chain, this is the earliest expiry, because every
/// certificate in it is needed. For a CA bundle, it is the latest expiry, because one valid CA is enough.
pub fn end_of(file: &[u8]) -> Option<Timestamp> {
    let all = all_in(file);
    let ends = all.iter().filter_map(|certificate| end(certificate).ok());
    if is_authority(all.first()?) { ends.max() } else { ends.min() }
}

/// Whether one of the CAs in `authorities` issued the certificate in `chain`; `None` if either file contains no
/// certificate.
pub fn trusts(authorities: &[u8], chain: &[u8]) -> Option<bool> {
    let (authorities, chain) = (all_in(authorities), all_in(chain));
    authorities.first().and(chain.first())?;
    is_issued_by(&chain, &authorities, None).ok()
}

/// Whether the first certificate in `chain` has an EC key.
pub fn has_ec_key(chain: &[u8]) -> bool {
    all_in(chain).first().and_then(|first| first.public_key().ok()).is_some_and(|key| key.id() == Id::EC)
}

/// Whether two CA bundle files have no CA in common. If so, a host that trusts one bundle rejects all certificates
/// issued under the other. CAs are compared by public key, so a CA certificate that was renewed with the same key
/// counts as the same CA.
pub fn is_other_authority(one: &[u8], another: &[u8]) -> bool {
    let keys = |file: &[u8]| {
        let all = all_in(file);
        let authorities = all.iter().take_while(|certificate| is_authority(certificate));
        authorities.filter_map(|certificate| certificate.public_key().ok()).collect::<Vec<_>>()
    };
    let (one, another) = (keys(one), keys(another));
    !one.is_empty()
        && !another.is_empty()
        && !one.iter().any(|key| another.iter().any(|other| key.public_eq(other)))
}
