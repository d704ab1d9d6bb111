//! Certificates and keys in PEM files of the operator's machine.

use std::cell::Cell;

use camino::Utf8Path;
use local::Exposed;
use openssl::pkey::{PKey, Private};
use openssl::x509::X509;

use super::TlsError;

pub(super) fn to_pem(certificate: &X509) -> Result<String, TlsError> {
    let pem = certificate.to_pem().map_err(TlsError::library("cannot encode a certificate"))?;
    Ok(String::from_utf8_lossy(&pem).into_owned())
}

pub(super) fn key_to_pem(key: &PKey<Private>) -> Result<String, TlsError> {
    let pem = key.private_key_to_pem_pkcs8().map_err(TlsError::library("cannot encode a key"))?;
    Ok(String::from_utf8_lossy(&pem).into_owned())
}

pub(super) fn read_key(path: &Utf8Path) -> Result<Option<PKey<Private>>, TlsError> {
    // Without a callback, OpenSSL would prompt for a passphrase in the middle of a run.
    let asked = Cell::new(false);
    let read = |bytes: &[u8]| {
        let refuse = |_: &mut [u8]| {
            asked.set(true);
            Ok(0)
        };
        PKey::private_key_from_pem_callback(bytes, refuse).ok()
    };
    match read_as(path, "private key", local::read_private, read) {
        Err(TlsError::Damaged { path, .. }) if asked.get() => Err(TlsError::Encrypted { path }),
        other => other,
    }
}

pub(super) fn read_certificate(path: &Utf8Path) -> Result<Option<X509>, TlsError> {
    let load = |path: &Utf8Path| Ok(fs_err::read(path)?);
    read_as(path, "certificate", load, |bytes| X509::from_pem(bytes).ok())
}

fn read_as<T>(
    path: &Utf8Path,
    what: &'static str,
    load: impl Fn(&Utf8Path) -> Result<Vec<u8>, Exposed>,
    read: impl Fn(&[u8]) -> Option<T>,
) -> Result<Option<T>, TlsError> {
    match load(path) {
        Ok(bytes) => {
            if let Some(remedy) = model::text::if_encrypted(&bytes) {
                return Err(TlsError::Locked { path: path.to_owned(), remedy });
            }
            let text = model::text::decode(path, &bytes).map_err(TlsError::NotText)?;
            read(text.as_bytes()).map(Some).ok_or_else(|| TlsError::Damaged { path: path.to_owned(), what })
        }
        Err(Exposed::Io(error)) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(Exposed::Io(error)) => Err(TlsError::file(format!("cannot read {path}"))(error)),
        // The file's permissions are too open. If the file is encrypted, report the encryption instead, because git
        // checks out encrypted files with ordinary permissions.
        Err(error) => {
            Err(match local::read_limited(path).ok().and_then(|it| model::text::if_encrypted(&it)) {
                Some(remedy) => TlsError::Locked { path: path.to_owned(), remedy },
                None => TlsError::Exposed(error),
            })
        }
    }
}
