//! Download limits, so that a broken or hostile server can neither fill the disk nor stall the build.

use std::time::Duration;

/// The maximum size of a download in bytes, for files whose size is not recorded in the lock file.
pub(super) const LARGEST: u64 = 4 << 30;

/// The minimum download speed in bytes per second, averaged over [`TIMEOUT`].
pub(super) const SLOWEST: u64 = 10_000;

/// How long a download may stay slower than [`SLOWEST`] before it is aborted.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
