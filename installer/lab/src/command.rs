//! `lab down`, `status`, `ssh`, `reboot`, `power-off`, `cut` and `mend`.

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use local::Lock;

use super::files::Layout;
use super::machine::{self, Systemd};
use super::names::LabId;
use super::record::{Host, Record, Role};
use super::tools::{self, Work};
use super::wait::{self, Seen};
use super::{Error, control_group, network, process};

/// Locks the lab against other runs until the lock is dropped. The lab directory must exist.
///
/// # Errors
///
/// [`Error::Locked`], or the lock file cannot be created.
pub(super) fn lock(layout: &Layout) -> Result<Lock, Error> {
    // Retry briefly, because a child process of a killed run may still hold the lock: it inherits the lock and keeps it
    // until it calls exec. After exec, this run can find that child by its command line.
    let taken = wait::until("", "", Duration::from_millis(20), Duration::from_secs(1), || {
        let lock = Lock::try_take(&layout.lock()).map_err(Error::io("locking the lab"))?;
        Ok(lock.map_or(Seen::NotYet(String::new()), Seen::Done))
    });
    match taken {
        Err(Error::TimedOut { .. }) => Err(Error::Locked { dir: layout.dir().to_owned() }),
        other => other,
    }
}

struct Lab {
    layout: Layout,
    record: Record,
}

fn open(dir: &Utf8Path) -> Result<Lab, Error> {
    let layout = Layout::of(dir)?;
    match Record::load(&layout.record())? {
        Some(record) => Ok(Lab { layout, record }),
        None => Err(Error::NoLab { dir: dir.to_owned() }),
    }
}

/// The result of `lab down`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Down {
    /// The names of the removed hosts.
    pub hosts: Vec<String>,
    /// The path to which the inventory was renamed, if the user had edited it. An unedited inventory is deleted.
    pub kept_inventory: Option<Utf8PathBuf>,
}

/// Removes the lab's processes, namespaces, bridge, cgroups and files. Missing parts are ignored, so this also cleans
/// up after a killed run.
///
/// # Errors
///
/// A part cannot be removed, or another run is working on the lab.
pub fn down(dir: &Utf8Path) -> Result<Down, Error> {
    tools::check(Work::Boot)?;
    let layout = Layout::of(dir)?;
    let held = if layout.dir().is_dir() { Some(lock(&layout)?) } else { None };
    // The lab's resources on this machine are named after the lab's ID. Prefer the ID in the state file, because the
    // lab directory may have been moved. If there is no state file, for example because the directory was deleted,
    // derive the ID from the directory's path.
    let record = Record::load(&layout.record())?;
    let id = record.as_ref().map_or_else(|| LabId::of(layout.dir()), |record| record.id.clone());

    process::kill(|| process::of_lab(&id))?;
    // Removing the cgroups also waits until the kernel has released the resources of the killed processes.
    control_group::remove(&id)?;
    network::tear_down(&id)?;

    let mut kept_inventory = None;
    let mut hosts = Vec::new();
    if let Some(record) = record {
        kept_inventory = layout.remove(&record)?;
        hosts = record.hosts.iter().map(|host| host.name.to_string()).collect();
    }
    if held.is_some() {
        fs_err::remove_file(layout.lock()).map_err(Error::io("removing the lab's lock"))?;
        // This fails, as intended, if the directory contains other files.
        let _ = fs_err::remove_dir(layout.dir());
    }
    Ok(Down { hosts, kept_inventory })
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostStatus {
    pub name: String,
    pub address: Ipv4Addr,
    /// Whether the host is a master or an agent.
    pub role: Role,
    /// The state of the host's systemd; `None` if the host is not running.
    pub systemd: Option<Systemd>,
    /// Whether the host is connected to the lab's network.
    pub connected: bool,
}

/// The status of all hosts of the lab.
///
/// # Errors
///
/// There is no lab, or its state cannot be read.
pub fn status(dir: &Utf8Path) -> Result<Vec<HostStatus>, Error> {
    tools::check(Work::Boot)?;
    let Lab { record, .. } = open(dir)?;
    let look = |host: &Host| {
        Ok(HostStatus {
            name: host.name.to_string(),
            address: host.address,
            role: host.role,
            systemd: machine::systemd(&record, host)?,
            connected: network::is_connected(&record, host)?,
        })
    };
    record.hosts.iter().map(look).collect()
}

/// Reboots a host and waits until it is reachable again; its disk is kept.
///
/// # Errors
///
/// The host does not exist, is not running, or does not come back.
pub fn reboot(dir: &Utf8Path, name: &str) -> Result<Systemd, Error> {
    tools::check(Work::Boot)?;
    let Lab { layout, record } = open(dir)?;
    let host = record.host(name, dir)?;
    let _lock = lock(&layout)?;
    machine::reboot(&layout, &record, host)
}

/// Simulates a power loss on one host or all hosts; only the disks are kept. Returns each host's name and whether it
/// was running.
///
/// # Errors
///
/// The host does not exist, or its processes cannot be killed.
pub fn power_off(dir: &Utf8Path, name: Option<&str>) -> Result<Vec<(String, bool)>, Error> {
    tools::check(Work::Boot)?;
    let Lab { layout, record } = open(dir)?;
    let hosts = match name {
        Some(name) => vec![record.host(name, dir)?],
        None => record.hosts.iter().collect(),
    };
    let _lock = lock(&layout)?;
    let state = |host: &&Host| Ok((host.name.to_string(), machine::is_running(&record, host)?));
    let before = hosts.iter().map(state).collect::<Result<_, Error>>()?;
    // Disconnect the hosts from the network before killing their processes. As in a real power loss, other hosts then
    // do not see the TCP connections close.
    for host in &hosts {
        network::unplug(&record, host)?;
    }
    for host in &hosts {
        process::kill(|| process::of_machine(&record.id.machine(host.name.as_str())))?;
    }
    for host in &hosts {
        control_group::remove_host(&record.id, host.name.as_str())?;
    }
    Ok(before)
}

/// Disconnects a host's network; returns whether it was connected.
///
/// # Errors
///
/// The host does not exist, or its network cannot be changed.
pub fn cut(dir: &Utf8Path, name: &str) -> Result<bool, Error> {
    set_connected(dir, name, false)
}

/// Reconnects a host's network; returns whether it was disconnected.
///
/// # Errors
///
/// The host does not exist, or its network cannot be changed.
pub fn mend(dir: &Utf8Path, name: &str) -> Result<bool, Error> {
    set_connected(dir, name, true)
}

fn set_connected(dir: &Utf8Path, name: &str, connected: bool) -> Result<bool, Error> {
    tools::check(Work::Boot)?;
    let Lab { layout, record } = open(dir)?;
    let host = record.host(name, dir)?;
    let _lock = lock(&layout)?;
    let changed = network::set_connected(&record, host, connected)?;
    // After the link comes up, the kernel needs a moment before it forwards packets again, so wait for that.
    if connected && machine::is_running(&record, host)? {
        machine::wait_until_reachable(host)?;
    }
    Ok(changed)
}

/// The parameters for logging in to a host with OpenSSH.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub address: Ipv4Addr,
    /// The path of the private key.
    pub key: Utf8PathBuf,
    /// The path of the `known_hosts` file.
    pub known_hosts: Utf8PathBuf,
}

/// The parameters for logging in to a host.
///
/// # Errors
///
/// The host does not exist, or `ssh` is not installed.
pub fn login(dir: &Utf8Path, name: &str) -> Result<Login, Error> {
    tools::check(Work::LogIn)?;
    let Lab { layout, record } = open(dir)?;
    let address = record.host(name, dir)?.address;
    Ok(Login { address, key: layout.key(), known_hosts: layout.known_hosts() })
}
