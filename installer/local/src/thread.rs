//! Thread creation, which can fail under a memory or process limit.

use std::thread::{Builder, JoinHandle};

/// The operating system could not create a thread. The message includes help.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{}\n{}", self.cause(), Self::HELP)]
pub struct NoThread(String);

impl NoThread {
    /// How to fix the error.
    pub const HELP: &str = "raise the virtual memory limit (`ulimit -v`) or the process limit \
        (`ulimit -u`, or the container's limit), or lower --forks";

    /// The message without [`Self::HELP`].
    pub fn cause(&self) -> String {
        format!("cannot start another thread on this machine: {}", self.0)
    }

    /// Creates the error from its cause.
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
