//! The process's limit on open file descriptors. Every connection uses several.

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit of open files to the hard limit. Child processes started later inherit it.
pub fn raise_descriptor_limit() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // Failure is harmless: the old limit stays in force.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
}

/// Whether the process or the machine has run out of file descriptors. The errors that file functions return do not
/// reveal this cause, so callers use this function after opening a file has failed.
pub fn is_out_of_descriptors() -> bool {
    matches!(rustix::io::dup(std::io::stderr()), Err(Errno::MFILE | Errno::NFILE))
}
