//! The threads that work on hosts.

use rayon::{ThreadPoolBuildError, ThreadPoolBuilder};

/// Runs `work` in a pool of at most `forks` threads. The pool has no more threads than `hosts`, because idle threads
/// waste CPU time by spinning before they sleep.
pub(crate) fn in_pool<T: Send>(
    forks: usize,
    hosts: usize,
    work: impl FnOnce() -> T + Send,
) -> Result<T, ThreadPoolBuildError> {
    Ok(ThreadPoolBuilder::new().num_threads(forks.min(hosts).max(1)).build()?.install(work))
}
