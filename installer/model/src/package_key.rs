//! The keys with which packages are signed.

use std::sync::Arc;

use crate::{KeyFingerprint, KeyKind};

/// A public key for the signatures of packages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageKey {
    /// The fingerprint of the primary key.
    pub fingerprint: KeyFingerprint,
    /// The key's owner, as stated in the key itself.
    pub owner: String,
    /// The content of the key file.
    pub text: Arc<str>,
    /// The kind of the OpenPGP keys in the key file, which determines the oldest rpm version that can use them. It is
    /// only needed for a check before the key is imported, so stored records omit it.
    pub kind: KeyKind,
}
