//! Checks this machine's limit on inotify instances, which is the first system limit that a large lab reaches.
//!
//! Every host's systemd uses several instances. They all count against one limit, because all hosts run as this
//! machine's root user. A host that exceeds the limit fails to boot without a message, so the limit is checked before
//! booting.

use walkdir::WalkDir;
use walkdir::os::unix::MetadataExt as _;

use super::Error;

/// The inotify instances needed per host: three for systemd, one for logind and one in reserve.
const INSTANCES_PER_HOST: usize = 5;

const LIMIT: &str = "/proc/sys/fs/inotify/max_user_instances";

/// Checks that enough inotify instances are free to boot `hosts` more hosts.
///
/// # Errors
///
/// [`Error::Inotify`], or the limit cannot be read.
pub(super) fn check(hosts: usize) -> Result<(), Error> {
    let text = fs_err::read_to_string(LIMIT).map_err(Error::io("reading this machine's inotify limit"))?;
    let limit = text.trim().parse().unwrap_or(usize::MAX);
    compare(hosts, used(), limit)
}

fn compare(hosts: usize, used: usize, limit: usize) -> Result<(), Error> {
    let needed = used + hosts * INSTANCES_PER_HOST;
    if hosts == 0 || needed <= limit {
        return Ok(());
    }
    // Recommend a limit of twice the needed instances, rounded up.
    Err(Error::Inotify { hosts, used, limit, enough: (2 * needed).next_multiple_of(512) })
}

/// Counts the inotify instances that root's processes have open. Other users' instances are ignored, because the limit
/// applies to each user separately.
fn used() -> usize {
    let files = WalkDir::new("/proc").min_depth(3).max_depth(3).into_iter().filter_entry(|entry| {
        let name = entry.file_name().to_string_lossy();
        match entry.depth() {
            1 => {
                name.bytes().all(|byte| byte.is_ascii_digit())
                    && entry.metadata().is_ok_and(|process| process.uid() == 0)
            }
            2 => name == "fd",
            _ => true,
        }
    });
    let target = |file: &walkdir::DirEntry| fs_err::read_link(file.path()).unwrap_or_default();
    files.flatten().filter(|file| target(file).as_os_str() == "anon_inode:inotify").count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    #[test]
    fn too_many_hosts_are_refused_with_what_helps() {
        assert!(compare(10, 78, 128).is_ok());
        assert!(compare(0, 128, 128).is_ok());
        insta::assert_snapshot!(compare(10, 79, 128).unwrap_err().explanation(), @r"
        10 more hosts would exceed this machine's limit of 128 inotify instances, of which 79 are in use
        raise the limit with `sysctl -w fs.inotify.max_user_instances=512`, or remove another lab first
        ");
    }

    #[test]
    fn instances_are_counted() {
        let before = used();
        // Other programs may close instances in the meantime, so the count is not exact.
        let mine: Vec<_> = (0..20)
            .filter_map(|_| rustix::fs::inotify::init(rustix::fs::inotify::CreateFlags::CLOEXEC).ok())
            .collect();
        assert!(used() + 10 >= before + mine.len());
        assert!(used() >= mine.len());
    }
}
