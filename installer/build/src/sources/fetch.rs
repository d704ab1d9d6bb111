//! Obtains many sources concurrently.

use std::sync::atomic::AtomicBool;

use super::context::Context;
use super::event::ObtainedFile;
use super::{Obtained, Options, SourceError, SourceEvent, SourceRequest};
use data::Data;

/// Obtains all sources, at most `workers` at once, and sends their events to `observe`. Files without a known digest
/// are accepted. The results are in the order of `wanted`.
///
/// # Errors
/// No threads are available.
pub fn fetch(
    data: &Data,
    wanted: &[SourceRequest<'_>],
    options: &Options,
    workers: usize,
    observe: &(dyn Fn(SourceEvent) + Sync),
) -> Result<Vec<Result<Obtained, SourceError>>, SourceError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(workers).build();
    let pool = pool.map_err(|error| SourceError::io("starting threads", std::io::Error::other(error)))?;
    let mut results: Vec<_> = wanted.iter().map(|_| None).collect();
    pool.scope_fifo(|scope| {
        for (wanted, result) in wanted.iter().zip(&mut results) {
            scope.spawn_fifo(move |_| {
                let cancel = &AtomicBool::new(false);
                let context = Context { wanted, options, strict: false, observe, cancel };
                let obtained = context.obtain(data);
                observe(event(wanted, &obtained));
                *result = Some(obtained);
            });
        }
    });
    Ok(results.into_iter().flatten().collect())
}

fn event(wanted: &SourceRequest<'_>, obtained: &Result<Obtained, SourceError>) -> SourceEvent {
    let source = wanted.name.to_owned();
    match obtained {
        Ok(Obtained { how, files, .. }) => {
            let file = |file: &super::SourceFile| ObtainedFile {
                name: file.name.clone(),
                sha256: file.digest,
                path: file.path().map(camino::Utf8Path::to_owned),
            };
            SourceEvent::SourceObtained { source, how: *how, files: files.iter().map(file).collect() }
        }
        Err(error) => {
            let error = wanted.explain(error);
            SourceEvent::SourceFailed { source, error: error.to_string(), help: error.all_help() }
        }
    }
}
