//! Certificate errors.

use std::io;

use camino::Utf8PathBuf;
use model::diagnostic::{Explain, Explanation};
use openssl::error::ErrorStack;

/// Why certificates are unavailable, and how to fix it.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A CA file cannot be read or written.
    #[error("{what}")]
    File {
        /// A description of the file operation that failed.
        what: String,
        #[source]
        source: io::Error,
    },
    /// The certificate directory was written by a newer version of the tool.
    #[error("{0} {1}")]
    Later(Utf8PathBuf, model::LaterFormat),
    /// The whole file is encrypted, for example by git-crypt.
    #[error("cannot use {path}")]
    Locked {
        path: Utf8PathBuf,
        /// The program that encrypted the file, and what to do.
        remedy: String,
    },
    /// A PEM file cannot be decoded.
    #[error(transparent)]
    NotText(io::Error),
    #[error("{path} is damaged: it contains no {what}")]
    Damaged {
        path: Utf8PathBuf,
        /// What the file should have contained, such as "certificate" or "private key".
        what: &'static str,
    },
    /// Other users can read a private key.
    #[error(transparent)]
    Exposed(local::Exposed),
    /// A private key is encrypted.
    #[error(
        "{path} is encrypted with a passphrase, and the tool cannot prompt for it when issuing \
         certificates"
    )]
    Encrypted { path: Utf8PathBuf },
    /// The CA's key or certificate is missing, or the two do not match.
    #[error("the CA in {dir} is incomplete: {name}.key and {name}.pem must both exist and match")]
    HalfAnAuthority { dir: Utf8PathBuf, name: String },
    /// A certificate must be issued, but the CA key is not on this machine.
    #[error("{host} needs a new certificate, but the CA key {key} is missing")]
    NoKey {
        /// The path of the CA key.
        key: Utf8PathBuf,
        /// The host that needs the new certificate.
        host: model::HostName,
    },
    /// The cryptographic library reported an error.
    #[error("{what}")]
    Library {
        /// A description of the OpenSSL operation that failed.
        what: String,
        /// The library's message.
        #[source]
        source: ErrorStack,
    },
}

impl Explain for TlsError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::File { .. } => error.with_help(
                "Make sure that you have read and write access to the certificate directory (`[tls] \
                 dir`).",
            ),
            Self::Later(_, later) => later.explanation().with_message(self),
            Self::Locked { remedy, .. } => error.with_help(remedy),
            Self::NotText(..) => error,
            Self::Damaged { .. } => error.with_help(
                "Restore the file from a backup, or delete it if there is no backup.\nIf you delete a \
                 host's certificate or key, the tool issues a new one. If the CA's files are lost, all \
                 hosts get new certificates.",
            ),
            Self::Exposed(inner) => inner.explanation(),
            Self::Encrypted { path } => error.with_help(format!(
                "Remove the passphrase, and keep the key readable only by you: `openssl pkey -in {path} \
                 -out new.key && chmod 600 new.key && mv new.key {path}`; or issue the host certificates \
                 yourself, with `[tls] mode = \"files\"`."
            )),
            Self::HalfAnAuthority { .. } => error.with_help(
                "Restore the missing file from a backup. If there is no backup, rename or move the \
                 directory; all hosts then get new certificates.",
            ),
            Self::NoKey { .. } => error.with_help(
                "Run `plan` on the machine that has the key, or restore the key from a backup. If the key \
                 is lost, see docs/tls.md.",
            ),
            Self::Library { .. } => error.with_help(model::project::report_bug()),
        }
    }
}

impl TlsError {
    /// Returns a function for `map_err` that wraps an I/O error. `what` describes the operation that failed.
    pub(super) fn file(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::File { what, source }
    }

    /// Returns a function for `map_err` that wraps an OpenSSL error. `what` describes the operation that failed.
    pub(super) fn library(what: impl Into<String>) -> impl FnOnce(ErrorStack) -> Self {
        let what = what.into();
        move |source| Self::Library { what, source }
    }
}
