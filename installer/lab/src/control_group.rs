//! Creates and removes cgroups, because each host's systemd needs its own subtree.
//!
//! With `--keep-unit`, systemd-nspawn creates a host's cgroups below the cgroup that systemd-nspawn itself runs in. Two
//! hosts started from the same cgroup would therefore share their cgroups, and stopping a unit on one host would also
//! stop it on the other. The same applies to every cgroup v1 controller in which programs create their own cgroups.
//!
//! So each host gets a separate cgroup in every hierarchy. These cgroups are created below this process's cgroup, so
//! this process's limits also apply to the hosts.

use std::io::ErrorKind;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use walkdir::WalkDir;

use super::Error;
use super::names::LabId;
use super::wait::{self, Seen};

/// A cgroup hierarchy: its mount point, and this process's cgroup in it.
#[derive(Debug, PartialEq, Eq)]
struct Hierarchy {
    mount: Utf8PathBuf,
    own: Utf8PathBuf,
    /// Whether this is a cgroup v1 hierarchy, as opposed to the unified (v2) one.
    is_v1: bool,
}

/// Creates the host's cgroups and returns their paths.
///
/// # Errors
///
/// A cgroup cannot be created.
pub(super) fn make(id: &LabId, host: &str) -> Result<Vec<Utf8PathBuf>, Error> {
    let mut groups = Vec::new();
    for hierarchy in hierarchies()? {
        let group = hierarchy.own.join(id.control_group()).join(host);
        fs_err::create_dir_all(&group).map_err(Error::io("creating a cgroup"))?;
        if hierarchy.is_v1 {
            inherit_cpuset(&hierarchy.own, &group)?;
        }
        groups.push(group);
    }
    Ok(groups)
}

/// Copies the `cpuset` CPUs and memory nodes of the cgroup `from` to each of its descendants down to `to`. In cgroup
/// v1, a new `cpuset` cgroup has no CPUs or memory nodes, and accepts no process until both are set.
fn inherit_cpuset(from: &Utf8Path, to: &Utf8Path) -> Result<(), Error> {
    let all: Vec<&Utf8Path> = to.ancestors().take_while(|group| *group != from).collect();
    for group in all.into_iter().rev() {
        for file in ["cpuset.cpus", "cpuset.mems"] {
            let (path, above) = (group.join(file), group.parent().map(|parent| parent.join(file)));
            let doing = || Error::io("assigning CPUs to a cgroup");
            let is_empty =
                |path: &Utf8Path| fs_err::read_to_string(path).is_ok_and(|text| text.trim().is_empty());
            if let Some(above) = above.filter(|_| is_empty(&path)) {
                let value = fs_err::read_to_string(above).map_err(doing())?;
                fs_err::write(path, value).map_err(doing())?;
            }
        }
    }
    Ok(())
}

/// Removes the lab's cgroups from all hierarchies. Each hierarchy is searched in full, because `lab up` may have
/// created them below a different cgroup than the one this process runs in.
///
/// # Errors
///
/// A cgroup still contains processes.
pub(super) fn remove(id: &LabId) -> Result<(), Error> {
    remove_below(id, "")
}

/// Removes the cgroups of one host.
///
/// # Errors
///
/// Like [`remove`].
pub(super) fn remove_host(id: &LabId, host: &str) -> Result<(), Error> {
    remove_below(id, host)
}

fn remove_below(id: &LabId, below: &str) -> Result<(), Error> {
    for hierarchy in hierarchies()? {
        let tops = WalkDir::new(&hierarchy.mount)
            .into_iter()
            .filter_entry(|entry| entry.file_type().is_dir())
            .flatten()
            .filter(|entry| entry.file_name() == id.control_group())
            .map(|entry| entry.path().join(below));
        for top in tops.collect::<Vec<_>>() {
            let directories = WalkDir::new(&top).contents_first(true).into_iter().flatten();
            for directory in directories.filter(|entry| entry.file_type().is_dir()) {
                remove_when_empty(directory.path())?;
            }
        }
    }
    Ok(())
}

/// Removes a cgroup once its last process has exited, which takes a moment after a kill.
fn remove_when_empty(group: &std::path::Path) -> Result<(), Error> {
    let what = format!("the last process in {} to exit", group.display());
    let remedy =
        "find the process in the cgroup's cgroup.procs file, and run the command again after it has exited";
    wait::until(
        &what,
        remedy,
        Duration::from_millis(20),
        Duration::from_secs(20),
        || match fs_err::remove_dir(group) {
            Ok(()) => Ok(Seen::Done(())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Seen::Done(())),
            Err(error) if error.kind() == ErrorKind::ResourceBusy => Ok(Seen::NotYet(error.to_string())),
            Err(error) => Err(Error::io("removing a cgroup")(error)),
        },
    )
}

/// Returns all cgroup hierarchies: the unified one and those of v1.
fn hierarchies() -> Result<Vec<Hierarchy>, Error> {
    let read = |path| fs_err::read_to_string(path).map_err(Error::io("listing cgroups"));
    Ok(parse(&read("/proc/self/mountinfo")?, &read("/proc/self/cgroup")?))
}

fn parse(mounts: &str, memberships: &str) -> Vec<Hierarchy> {
    // A line of `mountinfo`: `ID PARENT MAJOR:MINOR ROOT MOUNT OPTIONS [FIELDS…] - TYPE SOURCE SUPER-OPTIONS`.
    let mut found: Vec<Hierarchy> = Vec::new();
    for line in mounts.lines() {
        let Some((place, kind)) = line.split_once(" - ") else { continue };
        let (mut place, mut kind) = (place.split(' ').skip(3), kind.split(' '));
        let (Some(root), Some(mount)) = (place.next(), place.next()) else { continue };
        let (Some(kind), Some(options)) = (kind.next(), kind.nth(1)) else { continue };
        // A line of `/proc/self/cgroup` is `NUMBER:CONTROLLERS:PATH`. For the unified hierarchy, `CONTROLLERS` is
        // empty. For a v1 hierarchy, the same controllers also appear in the mount options.
        let is_this = |controllers: &str| match kind {
            "cgroup2" => controllers.is_empty(),
            "cgroup" => {
                !controllers.is_empty()
                    && controllers.split(',').all(|one| options.split(',').any(|o| o == one))
            }
            _ => false,
        };
        let membership = memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            is_this(controllers).then_some(path)
        });
        let Some(own) = membership.and_then(|path| Utf8Path::new(path).strip_prefix(root).ok()) else {
            continue;
        };
        let mount = Utf8PathBuf::from(mount);
        if found.iter().all(|hierarchy| hierarchy.mount != mount) {
            found.push(Hierarchy { own: mount.join(own), mount, is_v1: kind == "cgroup" });
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn show(mounts: &str, memberships: &str) -> Vec<String> {
        parse(mounts, memberships).iter().map(|h| format!("{} {}", h.mount, h.own)).collect()
    }

    #[test]
    fn version_1_with_a_unified_hierarchy_beside_it() {
        let mounts = "\
36 25 0:30 / /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory
37 25 0:31 / /sys/fs/cgroup/systemd rw,relatime shared:5 - cgroup cgroup rw,name=systemd
38 25 0:32 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw
22 1 254:0 / / rw,relatime - ext4 /dev/vda rw";
        let memberships = "9:name=systemd:/\n4:memory:/jobs/1\n0::/a/b";
        assert_eq!(
            show(mounts, memberships),
            [
                "/sys/fs/cgroup/memory /sys/fs/cgroup/memory/jobs/1",
                "/sys/fs/cgroup/systemd /sys/fs/cgroup/systemd/",
                "/sys/fs/cgroup/unified /sys/fs/cgroup/unified/a/b"
            ]
        );
    }

    #[test]
    fn version_2_alone() {
        let mounts = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
        assert_eq!(
            show(mounts, "0::/user.slice/user-0.slice/session-1.scope"),
            ["/sys/fs/cgroup /sys/fs/cgroup/user.slice/user-0.slice/session-1.scope"]
        );
    }
}
