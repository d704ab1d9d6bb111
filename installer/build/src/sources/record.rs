//! Records in the lock file the digests of source files that have no published checksum.

use super::fetch::fetch;
use super::files::is_secure_url;
use super::{Lock, LockOrigin, Locked, Options, Source, SourceError, SourceEvent, SourceRequest, given_file};
use data::Data;
use model::Digest;
use model::diagnostic::Explanation;

/// The result of [`record`].
#[derive(Debug, Default)]
pub struct Recorded {
    /// The number of sources that need a lock file record, because they have no published checksum, or are
    /// supplied files.
    pub sources: usize,
    /// How many of the sources counted in `sources` could not be recorded. A source fails if it cannot be obtained, or
    /// if it would have to be downloaded from another machine without TLS.
    pub failed: usize,
    /// The records that were added to the lock file.
    pub new: Vec<NewRecord>,
}

/// A new record in a lock file.
#[derive(Debug)]
pub struct NewRecord {
    /// The source's name in the release.
    pub source: String,
    /// The URL under which the lock file records the source.
    pub url: String,
    pub digest: Digest,
    /// The digest of the image manifest, if the source is a container image.
    pub manifest: Option<Digest>,
    /// Whether the file was downloaded from upstream or supplied by the operator.
    pub from: LockOrigin,
}

/// Fetches the sources in `wanted` that have no published checksum, at most `workers` at a time. Adds each digest to
/// `lock`, unless `options.lock` already has it.
///
/// All later downloads must match the digest of this first one. The file must therefore come from the operator
/// (`--source`) or from a URL that is protected against tampering. Any other source counts as failed.
///
/// # Errors
/// A file differs from its existing record, or no threads are available.
pub fn record(
    data: &Data,
    wanted: &[SourceRequest<'_>],
    options: &Options,
    workers: usize,
    lock: &mut Lock,
    observe: &(dyn Fn(SourceEvent) + Sync),
) -> Result<Recorded, SourceError> {
    let is_given = |source: &SourceRequest<'_>| options.overrides.contains_key(source.name);
    let (mut trusted, mut recorded) = (Vec::new(), Recorded::default());
    for source in wanted {
        let Some(url) = source.source.lock_key() else {
            // A supplied file needs no record if the release pins it, but it must match.
            if is_given(source) && matches!(source.source, Source::Download { .. }) {
                recorded.sources += 1;
                trusted.push(source.clone());
            }
            continue;
        };
        recorded.sources += 1;
        if is_given(source) || is_secure_url(&url) || matches!(source.source, Source::Image { .. }) {
            trusted.push(source.clone());
            continue;
        }
        recorded.failed += 1;
        let name = source.name.to_owned();
        let error = Explanation::new(
            "the URL does not use TLS, so the download could be modified in transit",
            format!("Download and verify the file yourself, then pass it: --source {name}=FILE"),
        );
        observe(SourceEvent::SourceFailed { source: name, error: error.to_string(), help: error.help });
    }
    for (source, result) in trusted.iter().zip(fetch(data, &trusted, options, workers, observe)?) {
        let Ok(obtained) = result else {
            recorded.failed += 1;
            continue;
        };
        let (Some(url), Some(file)) = (source.source.lock_key(), obtained.files.first()) else { continue };
        let from = if is_given(source) { LockOrigin::Operator } else { LockOrigin::Upstream };
        let seen =
            Locked { sha256: file.digest, size: file.size(), from: Some(from), manifest: obtained.manifest };
        let (url, seen) = given_file(source, options)?.unwrap_or((url, seen));
        // Skip files that the lock file already records. They were checked against that record when they were fetched.
        if options.lock.get(&url).is_some() {
            continue;
        }
        let is_known = lock.get(&url).is_some();
        lock.add(&url, seen)?;
        if !is_known {
            let (source, from) = (source.name.to_owned(), seen.from.unwrap_or(from));
            recorded.new.push(NewRecord { source, url, digest: seen.sha256, manifest: seen.manifest, from });
        }
    }
    Ok(recorded)
}
