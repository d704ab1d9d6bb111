//! Upstream sources: downloads with checksums, git commits, images, directories and distribution packages.
//!
//! ```text
//! what a release pins (Source) → override | store | mirror | upstream → SourceFile, verified → rpmbuild's SOURCES
//! ```
//!
//! This module does not depend on specs or on how packages are built.

mod apt;
mod archive;
mod commit;
mod context;
mod download;
mod error;
mod event;
mod fetch;
mod file;
mod files;
mod git;
mod given;
mod image;
mod image_name;
mod layers;
mod limits;
mod lock;
mod obtain;
mod own_program;
mod record;
mod registry;
mod retry;
mod source;
mod store;
mod tree;
mod trust;
mod url;

pub use context::{Mirror, Obtained, Options};
pub use error::SourceError;
pub use event::{ObtainedFile, SourceEvent, SourceLocation};
pub use fetch::fetch;
pub use file::{Origin, SourceFile};
pub use lock::{Changed, Lock, LockError, LockOrigin, Locked};
pub use obtain::{checksum, given_file, is_here, is_pinned, obtain, verify};
pub(crate) use obtain::{programs, replacement, unpinned};
pub use record::{NewRecord, Recorded, record};
pub use retry::Retry;
pub use source::{Source, SourceRequest, is_file_name};
pub use url::{Url, without_credentials};
