//! The packages that a run has verified.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{BuiltPackage, PackageFile, PackageSet, RepositoryError, signature};
use model::Digest;
use model::PackageKey;

/// The result of verifying an RPM.
#[derive(Debug, Clone)]
pub struct VerifiedPackage {
    /// The file's bytes up to the end of its headers; `None` if the file is not an RPM.
    pub header: Option<Arc<[u8]>>,
    /// The verified file, which is kept open.
    pub file: Arc<PackageFile>,
}

/// The RPMs that have been verified, by digest. Each RPM is read only once, however many hosts need it.
#[derive(Debug, Default)]
pub struct VerifiedPackages(BTreeMap<Digest, VerifiedPackage>);

impl VerifiedPackages {
    /// Verifies the digests of `packages` and adds them to this collection. If `keys` is not empty, their signatures
    /// are verified too. Packages that are already in the collection are not read again.
    ///
    /// # Errors
    /// An RPM is missing, differs from its manifest entry or has no accepted signature. Only the first such RPM is
    /// reported.
    pub fn add<'a>(
        &mut self,
        packages: impl IntoIterator<Item = (&'a PackageSet, &'a BuiltPackage)>,
        keys: &[PackageKey],
    ) -> Result<(), RepositoryError> {
        let mut new = BTreeMap::new();
        for (set, built) in packages {
            if !self.0.contains_key(&built.sha256) && !new.contains_key(&built.sha256) {
                new.insert(built.sha256, set.verify(built)?);
            }
        }
        signature::verify_packages(new.values().map(|package| package.file.path()), keys)?;
        self.0.append(&mut new);
        Ok(())
    }

    /// Returns the verified package with this digest, if there is one.
    pub fn get(&self, digest: Digest) -> Option<&VerifiedPackage> {
        self.0.get(&digest)
    }
}
