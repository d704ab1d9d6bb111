//! The tool's own directories on a host.

/// The root-owned directory on a host to which packages are uploaded, named by digest.
pub const CACHE_DIR: &str = "/var/cache/calico-mesos-install";
/// The root-owned directory on a host that holds the tool's lock, its backups and the receipt.
pub const STATE_DIR: &str = "/var/lib/calico-mesos-install";
/// The directory on a host in which a run records temporary changes that it has yet to undo, such as an agent drain.
pub const UNFINISHED_DIR: &str = "/var/lib/calico-mesos-install/unfinished";
/// The file in which Linux exposes the current boot ID.
pub const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// The name of the marker file that exists on a host while a restore is unfinished. It is in the same directory as the
/// marker files of units that await a restart.
pub const RESTORE_MARK: &str = "restore";
