//! Thread creation, which can fail under a memory or process limit.

use std::thread::{Builder, JoinHandle};

use model::diagnostic::{Explain, Explanation};

/// The operating system could not create a thread.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot start another thread on this machine: {0}")]
pub struct NoThread(String);

impl Explain for NoThread {
    fn explanation(&self) -> Explanation {
        Explanation::of(self).with_help(
            "raise the virtual memory limit (`ulimit -v`) or the process limit (`ulimit -u`, or the \
             container's limit), or lower --forks",
        )
    }
}

impl NoThread {
    pub fn new(cause: impl ToString) -> Self {
        Self(cause.to_string())
    }
}

/// Runs `work` in a new thread.
///
/// # Errors
/// The operating system cannot create the thread.
pub fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, NoThread> {
    Builder::new().name(name.to_owned()).spawn(work).map_err(NoThread::new)
}
