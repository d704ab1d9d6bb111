//! Keys and signatures in SSH's formats, computed by OpenSSL.

use openssl::bn::{BigNum, BigNumContext, BigNumRef};
use openssl::ec::{EcGroup, EcKey, EcPoint, PointConversionForm};
use openssl::ecdsa::EcdsaSig;
use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::nid::Nid;
use openssl::pkey::{Id, PKey, Private, Public};
use openssl::rsa::Rsa;
use openssl::sign::{Signer, Verifier};

use super::wire::{field, fields, key_type, number};

/// An ECDSA curve: name, OpenSSL NID, digest.
type Curve = (&'static str, Nid, fn() -> MessageDigest);

const CURVES: [Curve; 3] = [
    ("nistp256", Nid::X9_62_PRIME256V1, MessageDigest::sha256),
    ("nistp384", Nid::SECP384R1, MessageDigest::sha384),
    ("nistp521", Nid::SECP521R1, MessageDigest::sha512),
];

/// A private key, decoded once for all logins.
pub(super) struct PrivateKey {
    key: PKey<Private>,
    /// The public key in SSH's format.
    pub(super) public: Vec<u8>,
}

impl PrivateKey {
    /// The key of an unencrypted PEM file.
    pub(super) fn from_pem(text: &str) -> Option<Self> {
        // Without a callback OpenSSL would prompt for a passphrase on the terminal.
        let key = PKey::private_key_from_pem_callback(text.as_bytes(), |_| Ok(0)).ok()?;
        Some(Self { public: public(&key)?, key })
    }

    /// Parses a key from the unencrypted private section of a key file in OpenSSH's format.
    pub(super) fn from_openssh(mut part: &[u8]) -> Option<Self> {
        // The private section starts with two check integers, which are equal unless it was decrypted with the wrong
        // passphrase.
        (number(&mut part)? == number(&mut part)?).then_some(())?;
        let kind = field(&mut part)?;
        let mut next = || field(&mut part);
        let key = match kind {
            b"ssh-ed25519" => {
                let (_public, both) = (next()?, next()?);
                PKey::private_key_from_raw_bytes(both.get(..32)?, Id::ED25519)
            }
            b"ssh-rsa" => {
                let [n, e, d, iqmp, p, q] = [next()?, next()?, next()?, next()?, next()?, next()?];
                rsa([n, e, d, iqmp, p, q])
            }
            _ => ecdsa(next()?, next()?, next()?)?,
        };
        let key = key.ok()?;
        Some(Self { public: public(&key)?, key })
    }

    /// Signs `data` and returns the signature in SSH wire format. `algorithm` selects the signature algorithm for an
    /// RSA key, and is ignored for other key types.
    pub(super) fn sign(&self, algorithm: &str, data: &[u8]) -> Option<Vec<u8>> {
        let kind = key_type(&self.public);
        let name = if kind == "ssh-rsa" { algorithm } else { kind };
        let bytes = match digest(name)? {
            None => Signer::new_without_digest(&self.key).ok()?.sign_oneshot_to_vec(data).ok()?,
            Some(digest) => Signer::new(digest, &self.key).ok()?.sign_oneshot_to_vec(data).ok()?,
        };
        let bytes = match curve(name) {
            None => bytes,
            Some(_) => {
                let pair = EcdsaSig::from_der(&bytes).ok()?;
                fields(&[&positive(pair.r()), &positive(pair.s())])
            }
        };
        Some(fields(&[name.as_bytes(), &bytes]))
    }
}

/// Whether `signature` is a valid signature of `data` for the public `key`.
pub(super) fn verify(key: &[u8], signature: &[u8], data: &[u8]) -> bool {
    let verified = || {
        let mut rest = signature;
        let (name, bytes) = (std::str::from_utf8(field(&mut rest)?).ok()?, field(&mut rest)?);
        // For RSA keys, accept only SHA-2 signatures, because SHA-1 signatures are no longer secure.
        let is_fitting = match key_type(key) {
            "ssh-rsa" => matches!(name, "rsa-sha2-256" | "rsa-sha2-512"),
            kind => kind == name,
        };
        is_fitting.then_some(())?;
        let key = public_key(key)?;
        let der = match curve(name) {
            None => bytes.to_vec(),
            Some(_) => {
                let mut pair = bytes;
                let (r, s) = (field(&mut pair)?, field(&mut pair)?);
                let pair = EcdsaSig::from_private_components(
                    BigNum::from_slice(r).ok()?,
                    BigNum::from_slice(s).ok()?,
                );
                pair.ok()?.to_der().ok()?
            }
        };
        match digest(name)? {
            None => Verifier::new_without_digest(&key).ok()?.verify_oneshot(&der, data).ok(),
            Some(digest) => Verifier::new(digest, &key).ok()?.verify_oneshot(&der, data).ok(),
        }
    };
    verified().unwrap_or(false)
}

/// Returns the hash function of a signature algorithm. Returns `Some(None)` if the algorithm does its own hashing, as
/// Ed25519 does, and `None` if the algorithm is unknown.
fn digest(algorithm: &str) -> Option<Option<MessageDigest>> {
    match algorithm {
        "ssh-ed25519" => Some(None),
        "ssh-rsa" => Some(Some(MessageDigest::sha1())),
        "rsa-sha2-256" => Some(Some(MessageDigest::sha256())),
        "rsa-sha2-512" => Some(Some(MessageDigest::sha512())),
        _ => curve(algorithm).map(|(_, _, digest)| Some(digest())),
    }
}

/// The curve of a type such as `ecdsa-sha2-nistp256`.
fn curve(kind: &str) -> Option<Curve> {
    let name = kind.strip_prefix("ecdsa-sha2-")?;
    CURVES.into_iter().find(|(known, ..)| *known == name)
}

/// Encodes a number as an SSH `mpint`, with a leading zero byte if the high bit is set.
fn positive(number: &BigNumRef) -> Vec<u8> {
    let mut bytes = number.to_vec();
    if bytes.first().is_some_and(|first| first & 0x80 != 0) {
        bytes.insert(0, 0);
    }
    bytes
}

fn public(key: &PKey<Private>) -> Option<Vec<u8>> {
    match key.id() {
        Id::ED25519 => Some(fields(&[b"ssh-ed25519", &key.raw_public_key().ok()?])),
        Id::RSA => {
            let key = key.rsa().ok()?;
            Some(fields(&[b"ssh-rsa", &positive(key.e()), &positive(key.n())]))
        }
        Id::EC => {
            let key = key.ec_key().ok()?;
            let nid = key.group().curve_name()?;
            let (name, ..) = CURVES.into_iter().find(|(_, known, _)| *known == nid)?;
            let mut context = BigNumContext::new().ok()?;
            let point = key
                .public_key()
                .to_bytes(key.group(), PointConversionForm::UNCOMPRESSED, &mut context)
                .ok()?;
            Some(fields(&[format!("ecdsa-sha2-{name}").as_bytes(), name.as_bytes(), &point]))
        }
        _ => None,
    }
}

fn public_key(mut key: &[u8]) -> Option<PKey<Public>> {
    let kind = std::str::from_utf8(field(&mut key)?).ok()?;
    match kind {
        "ssh-ed25519" => PKey::public_key_from_raw_bytes(field(&mut key)?, Id::ED25519).ok(),
        "ssh-rsa" => {
            let (e, n) =
                (BigNum::from_slice(field(&mut key)?).ok()?, BigNum::from_slice(field(&mut key)?).ok()?);
            PKey::from_rsa(Rsa::from_public_components(n, e).ok()?).ok()
        }
        _ => {
            let (_, nid, _) = curve(kind)?;
            let (_name, point) = (field(&mut key)?, field(&mut key)?);
            let group = EcGroup::from_curve_name(nid).ok()?;
            let mut context = BigNumContext::new().ok()?;
            let point = EcPoint::from_bytes(&group, point, &mut context).ok()?;
            PKey::from_ec_key(EcKey::from_public_key(&group, &point).ok()?).ok()
        }
    }
}

fn rsa(numbers: [&[u8]; 6]) -> Result<PKey<Private>, ErrorStack> {
    let [n, e, d, iqmp, p, q] = numbers.map(BigNum::from_slice);
    let (d, p, q, one) = (d?, p?, q?, BigNum::from_u32(1)?);
    let mut context = BigNumContext::new()?;
    let mut exponent = |prime: &BigNum| -> Result<BigNum, ErrorStack> {
        let (mut less, mut rest) = (BigNum::new()?, BigNum::new()?);
        less.checked_sub(prime, &one)?;
        rest.nnmod(&d, &less, &mut context)?;
        Ok(rest)
    };
    let (dmp1, dmq1) = (exponent(&p)?, exponent(&q)?);
    PKey::from_rsa(Rsa::from_private_components(n?, e?, d, p, q, dmp1, dmq1, iqmp?)?)
}

fn ecdsa(name: &[u8], point: &[u8], scalar: &[u8]) -> Option<Result<PKey<Private>, ErrorStack>> {
    let (_, nid, _) = CURVES.into_iter().find(|(known, ..)| known.as_bytes() == name)?;
    let key = || {
        let group = EcGroup::from_curve_name(nid)?;
        let mut context = BigNumContext::new()?;
        let point = EcPoint::from_bytes(&group, point, &mut context)?;
        let scalar = BigNum::from_slice(scalar)?;
        PKey::from_ec_key(EcKey::from_private_components(&group, &scalar, &point)?)
    };
    Some(key())
}
