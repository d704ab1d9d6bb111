//! The operator's own CAs, which downloads, git and skopeo trust in addition to the system's.

use camino::Utf8PathBuf;

/// The environment variable with the path of a PEM file. skopeo reads it itself.
pub(super) const VARIABLE: &str = "SSL_CERT_FILE";

/// The system's CAs on Debian, and on Enterprise Linux and Fedora.
const SYSTEM: [&str; 2] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"];

/// The absolute path of the operator's file.
pub(super) fn file() -> Option<Utf8PathBuf> {
    camino::absolute_utf8(std::env::var(VARIABLE).ok()?).ok()
}

/// The operator's CAs and the system's, because curl and OpenSSL take a file as a replacement for the system's. `None`
/// if the operator has no readable file.
pub(super) fn bundle() -> Option<Vec<u8>> {
    let system = SYSTEM.iter().find_map(|path| fs_err::read(path).ok());
    Some([fs_err::read(file()?).ok()?, system.unwrap_or_default()].join(&b'\n'))
}

/// Help for a failed download, if `message` reports a rejected certificate.
pub(super) fn help(message: &str) -> Option<String> {
    if !message.to_lowercase().split(' ').any(|word| word.contains("certificate") && !word.contains('/')) {
        return None;
    }
    Some(match file().map(|file| (fs_err::read(&file), file)) {
        None => format!(
            "If the server or your proxy has a certificate from your company's CA, set {VARIABLE} to a PEM \
             file with that CA."
        ),
        Some((Ok(_), file)) => {
            format!("Check that {VARIABLE} ({file}) contains the CA of the server or of your proxy, as PEM.")
        }
        Some((Err(error), _)) => format!("Correct {VARIABLE}: {error}"),
    })
}
