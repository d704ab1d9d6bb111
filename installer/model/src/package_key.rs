//! The keys with which packages are signed.

use std::sync::Arc;

use crate::{KeyFingerprint, KeyKind};

/// A public key for the signatures of packages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageKey {
    /// The fingerprint of the primary key.
    pub fingerprint: KeyFingerprint,
    /// The owner according to the key.
    pub owner: String,
    /// The content of its file.
    pub text: Arc<str>,
    /// What the keys in its file demand of rpm. It is checked before they are imported, so records leave it out.
    pub kind: KeyKind,
}
