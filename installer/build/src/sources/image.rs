//! Container images as sources: either an archive of the whole image, or one file from the image.
//!
//! The lock file pins the digest of the image manifest. It also records the digest of the resulting file, which is used
//! to look the file up in the download cache and in mirrors. An archive that the operator saved is not byte-identical
//! to the one that skopeo writes, so it is treated like any other operator-supplied file.

use camino::{Utf8Path, Utf8PathBuf};

use super::context::Context;
use super::event::SourceLocation;
use super::file::digest_of;
use super::files::WantedFile;
use super::given::{self, given_key, given_path};
use super::image_name::Image;
use super::layers::ImageArchive;
use super::store::{Store, StoredFile, describe};
use super::{Obtained, Options, SourceError, SourceRequest, registry};
use model::Digest;
use model::diagnostic::{Explanation, commas};

impl Image<'_> {
    /// Returns the path of an image archive that the operator supplied, if it should be used instead of the image from
    /// the registry.
    ///
    /// If the lock file pins the registry's image, it is not enough that an archive exists in a mirror directory. The
    /// archive must then be passed with `--source`, or have its own record in the lock file.
    pub(super) fn given(&self, wanted: &SourceRequest<'_>, options: &Options) -> Option<Utf8PathBuf> {
        let path = given_path(wanted, &self.file, options).filter(|_| self.path.is_none())?;
        let Some(locked) = options.lock.get(&self.key) else { return Some(path) };
        let digest = digest_of(&path).ok();
        let is_recorded =
            options.lock.get(&given_key(&self.file)).is_some_and(|own| Some(own.sha256) == digest);
        let is_chosen = options.overrides.contains_key(wanted.name);
        (digest != Some(locked.sha256) && (is_chosen || is_recorded)).then_some(path)
    }

    /// Fails if the supplied archive `path` contains another image. The registry and the namespace may differ.
    pub(super) fn check_name(&self, wanted: &SourceRequest<'_>, path: &Utf8Path) -> Result<(), SourceError> {
        let names = ImageArchive::open(path).ok().flatten().map(|archive| archive.names).unwrap_or_default();
        if names.is_empty()
            || names.iter().any(|name| name.rsplit('/').next() == self.name.rsplit('/').next())
        {
            return Ok(());
        }
        Err(wanted.unavailable(Explanation::new(
            format!("{path} contains {}, not {}", commas(&names), self.name),
            format!("Pass the output of `docker save {}`.", self.name),
        )))
    }

    /// Returns the digests under which the download cache may hold this source. One is the digest in the lock file. The
    /// other is the digest of the archive that this machine's skopeo wrote for the same image manifest.
    pub(super) fn stored(&self, options: &Options) -> impl Iterator<Item = Digest> {
        let locked = options.lock.get(&self.key);
        let own = locked.and_then(|locked| Store::new(&options.store).seen(&self.uri(locked.manifest?)));
        [locked.map(|locked| locked.sha256), own].into_iter().flatten()
    }

    pub(super) fn obtain(&self, context: &Context<'_>) -> Result<Obtained, SourceError> {
        let Context { wanted, options, .. } = context;
        if let Some(path) = self.given(wanted, options) {
            self.check_name(wanted, &path)?;
            return given::obtain(context, &self.file, "");
        }
        let pinned = options.lock.get(&self.key).and_then(|locked| locked.manifest);
        let file = WantedFile::new(context, &self.key, None, &self.file);
        let mut obtained = match options.overrides.get(wanted.name) {
            Some(path) => self.replaced(context, &file, path)?,
            None => self.found(context, &file, pinned)?,
        };
        obtained.manifest = obtained.manifest.or(pinned);
        if let Some(manifest) = obtained.manifest {
            obtained.files.iter_mut().for_each(|file| file.origin.uri = self.uri(manifest));
        }
        Ok(obtained)
    }

    /// Obtains the file from the path that the operator passed with `--source`. The path is either the file itself, or
    /// an image archive that contains the file.
    fn replaced(
        &self,
        context: &Context<'_>,
        file: &WantedFile<'_>,
        path: &Utf8Path,
    ) -> Result<Obtained, SourceError> {
        let scratch = file.scratch()?;
        let inner = if path.is_file() { self.inner(context, path, path.as_str(), &scratch.1)? } else { None };
        match inner {
            Some(inner) => file.store_extracted(inner, &format!("{} in {path}", self.file)),
            None => file.given(path),
        }
    }

    /// Obtains the file from the download cache, a mirror or the registry.
    fn found(
        &self,
        context: &Context<'_>,
        file: &WantedFile<'_>,
        pinned: Option<Digest>,
    ) -> Result<Obtained, SourceError> {
        file.require_pin()?;
        let store = Store::new(&context.options.store);
        let stored =
            || self.stored(context.options).find_map(|digest| store.find(digest).transpose()).transpose();
        file.fetch(stored, || {
            context.started(self.name);
            let (_scratch, directory) = file.scratch()?;
            let archive = directory.join("image.tar");
            let manifest = registry::pull(context, self.name, pinned, &archive)?;
            let result = match self.inner(context, &archive, self.name, &directory)? {
                Some(inner) => inner,
                None => describe(&archive).map_err(|error| file.io(error))?,
            };
            // Verify the checksum, unless this is a whole image and the lock file pins its manifest. In that case the
            // checksum may differ legitimately, because different skopeo versions write different archives for the same
            // manifest.
            if pinned.is_none() || self.path.is_some() {
                file.check(&result, self.name, SourceLocation::Upstream)?;
            }
            let kept = store.keep(result).map_err(|error| file.io(error))?;
            store.remember(&self.uri(manifest), kept.digest).map_err(|error| file.io(error))?;
            Ok(Obtained {
                manifest: Some(manifest),
                ..file.obtained(SourceLocation::Upstream, kept.path, kept.digest)
            })
        })
    }

    /// Extracts the requested file into `directory`. Returns `None` if the whole image is requested, or if `archive` is
    /// not an image.
    fn inner(
        &self,
        context: &Context<'_>,
        archive: &Utf8Path,
        shown: &str,
        directory: &Utf8Path,
    ) -> Result<Option<StoredFile>, SourceError> {
        let Some(path) = self.path else { return Ok(None) };
        let target = directory.join("inner");
        let extract = || {
            let Some(image) = ImageArchive::open(archive)? else { return Ok(None) };
            image.extract(path, context.wanted.version, &target)?;
            describe(&target).map(Some)
        };
        extract()
            .map_err(|error: std::io::Error| context.wanted.unavailable(format!("reading {shown}: {error}")))
    }
}
