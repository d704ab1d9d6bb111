//! The file of a backup. It is a tar archive, so that it can be examined without the tool:
//!
//! ```text
//! ROLE@HOST.tar.gz   a part: what a role has saved on a host
//! backup.json        the manifest, with the number of the format
//! SHA256SUMS         the digests of all other entries
//! ```
//!
//! No part is ever in memory as a whole. An [`Archive`] exists only for a file of which every byte was verified.

mod error;
mod manifest;
mod paths;
mod read;
mod section;
mod write;

pub use error::{ArchiveError, Flaw};
pub use manifest::{Manifest, Part};
pub use read::Archive;
pub use section::Section;
pub use write::{Sink, Writer};
