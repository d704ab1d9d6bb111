//! Download limits, so that a broken or hostile server can neither fill the disk nor stall the build.

use std::time::Duration;

/// The maximum size of a download in bytes, for files whose size is not recorded in the lock file.
pub(super) const LARGEST: u64 = 4 << 30;

/// The minimum speed in bytes per second, on average over [`TIMEOUT`].
pub(super) const SLOWEST: u64 = 10_000;

/// The timeout for a server that is slower than [`SLOWEST`].
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
