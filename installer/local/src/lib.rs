//! Safe operations on the local machine: atomic replacement of files and directories, file locks, child processes and
//! the open file limit.
//!
//! All persistent files (certificates, source locks, labs, repositories) are written through [`replace()`],
//! [`exchange`] and [`Lock`]: after a crash a file has either its old or its new content, and concurrent runs cannot
//! interfere.

mod descriptors;
mod error;
mod gitignore;
mod limited;
mod lock;
mod output;
mod private;
pub mod program;
mod regular;
mod replace;
mod scratch;
mod thread;
mod unfinished;

pub use descriptors::{is_out_of_descriptors, raise_descriptor_limit};
pub use error::IoError;
pub use gitignore::{git_pattern, ignore_in_git};
pub use limited::{read_limited, read_limited_input};
pub use lock::Lock;
pub use output::{output_directory, save};
pub use private::{Exposed, append_private, check_directory, is_own_and_writable, read_private};
pub use regular::open_regular;
pub use replace::{exchange, replace};
pub use scratch::scratch_file;
pub use thread::{NoThread, spawn};
pub use unfinished::{UNFINISHED_PREFIX, Unfinished};
