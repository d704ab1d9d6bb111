//! The drop-ins that make units wait for the mounts of their data directories.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::desired::{MOUNTS_DROP_IN, ManagedFile};
use crate::resolve::ClusterHost;
use crate::roles::{Role, RoleUnit};
use model::HostPath;

/// The systemd drop-in that makes a unit wait for the mounts of its data directories. These are the data directories of
/// `role` and of the other roles whose files the unit reads. Returns `None` if there are none.
///
/// Without the drop-in, systemd would not wait for a mount that has the `nofail` option before starting the service.
pub(super) fn drop_in(
    host: &ClusterHost,
    on_host: &[&Role],
    role: &Role,
    unit: &RoleUnit,
) -> Option<(HostPath, Arc<ManagedFile>)> {
    let is_read = |other: &&&Role| {
        other.name == role.name || unit.reads_roles.iter().any(|name| name.value == other.name)
    };
    let data = on_host.iter().filter(is_read).flat_map(|role| &role.data);
    let directories: BTreeSet<HostPath> = data.filter_map(|directory| host.directory(directory)).collect();
    directories.first()?;
    let lines = directories.iter().map(|directory| format!("RequiresMountsFor={}\n", word(directory)));
    let content = format!(
        "# Written by calico-mesos-install: change the inventory, not this file.\n[Unit]\n{}",
        lines.collect::<String>()
    );
    let path = format!("/etc/systemd/system/{}.d/{MOUNTS_DROP_IN}", unit.name.value);
    ManagedFile::public(&path, content, vec![role.name.clone()])
}

/// Escapes and quotes a path as a single word in a unit file.
fn word(path: &HostPath) -> String {
    let path = path.as_str().replace('%', "%%");
    match path.contains([' ', '"', '\'', '\\']) {
        true => format!("\"{}\"", path.replace('\\', r"\\").replace('"', "\\\"")),
        false => path,
    }
}
