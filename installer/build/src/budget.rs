//! Decides how many packages are built concurrently, and how many compiler processes each build may run.

/// The estimated memory use of one compiler process, in bytes. The largest known translation units use protobuf and
/// boost templates, and take about 1.4 GiB with g++ 12 and `-O2`.
const COMPILER: u64 = 3 << 29;

/// The degree of parallelism that a build run may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Budget {
    /// The number of concurrent package builds.
    pub(super) packages: usize,
    /// The number of compiler processes for one package.
    pub(super) make_jobs: usize,
}

impl Budget {
    /// Decides how many builds and compiler processes fit into `cores` CPU cores and `memory` bytes.
    ///
    /// `jobs` is the operator's limit on concurrent builds, and `compiling` is the number of packages that compile
    /// code. Cores are not divided among the builds: two builds that each use all cores take no longer in parallel than
    /// in sequence. Memory is divided among the builds, because the kernel kills compilers when memory runs out.
    pub(super) fn new(jobs: Option<usize>, cores: usize, memory: u64, compiling: usize) -> Self {
        let fit = usize::try_from(memory / COMPILER).unwrap_or(usize::MAX).max(1);
        let packages = jobs.unwrap_or_else(|| cores.min(fit)).max(1);
        let at_once = packages.min(compiling).max(1);
        Self { packages, make_jobs: cores.min(fit / at_once).max(1) }
    }
}

/// Returns the available memory in bytes: `MemAvailable`, or the headroom below this process's cgroup limit if that is
/// less.
pub(super) fn available_memory() -> u64 {
    let text = fs_err::read_to_string("/proc/meminfo").unwrap_or_default();
    let number = |file: &str| fs_err::read_to_string(file).ok()?.trim().parse::<u64>().ok();
    let left = |limit: &str, used: &str| Some(number(limit)?.saturating_sub(number(used)?));
    let v2 = left("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory.current");
    let v1 = "/sys/fs/cgroup/memory/memory";
    let v1 = left(&format!("{v1}.limit_in_bytes"), &format!("{v1}.usage_in_bytes"));
    [mem_available(&text), v2, v1].into_iter().flatten().min().unwrap_or(COMPILER)
}

fn mem_available(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn memory_decides_where_cores_do_not() {
        let budget = |jobs, cores, gib, compiling| {
            let Budget { packages, make_jobs } = Budget::new(jobs, cores, gib * GIB, compiling);
            (packages, make_jobs)
        };
        assert_eq!(budget(None, 2, 24, 2), (2, 2));
        assert_eq!(budget(Some(1), 16, 24, 3), (1, 16));
        assert_eq!(budget(Some(4), 16, 24, 3), (4, 5), "three compile, and share the memory");
        assert_eq!(budget(Some(4), 16, 24, 1), (4, 16), "the one that compiles has all of it");
        assert_eq!(budget(None, 64, 3, 2), (2, 1));
        assert_eq!(budget(None, 8, 0, 1), (1, 1), "something must be built even so");
        assert_eq!(budget(None, 8, 8, 0).1, 5);
    }

    #[test]
    fn what_the_kernel_says_is_read() {
        assert_eq!(mem_available("MemTotal: 9 kB\nMemAvailable:   2048 kB\n"), Some(2 << 20));
        assert_eq!(mem_available("MemTotal: 9 kB\n"), None);
        assert!(available_memory() > 0);
    }
}
