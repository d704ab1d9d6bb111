//! Shared code for the actions of `backup` and `restore`: the location of a role's data on a host, and the shell script
//! that saves and loads that data.

use std::time::Duration;

use model::{HostPath, RoleName};
use transport::Command;

use super::Invocation;
use config::resolve::{Cluster, ClusterHost};
use config::roles::{PathRef, Role};
use config::shell::{ENTER, joined};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("role_data.sh");

/// The timeout of an operation, which may copy many gigabytes.
const LIMIT: Duration = Duration::from_secs(4 * 3600);

/// The data of a role on a host.
#[derive(Debug, Clone)]
pub struct RoleData {
    role: RoleName,
    /// The data directories, each with the name that it has inside a backup. If a variable sets the directory's path,
    /// the variable's name is used, so the backup can also be restored on a host with a different path.
    directories: Vec<(String, HostPath)>,
    /// The entries of these directories that hold the data. Empty means all entries.
    entries: Vec<String>,
}

impl RoleData {
    /// The data of `role` on `host`.
    pub fn new(cluster: &Cluster, host: &ClusterHost, role: &Role) -> Self {
        let allowed = cluster.data_directories(host);
        let directories = role.data.iter().filter_map(|directory| {
            let name = match &directory.value {
                PathRef::Var(name) => name.to_string(),
                PathRef::Path(path) => path.relative().as_str().replace('/', "%"),
            };
            Some((name, host.directory(directory).filter(|path| allowed.contains(path))?))
        });
        let entries = role.backup.iter().flat_map(|backup| &backup.entries).map(|entry| entry.value.clone());
        Self { role: role.name.clone(), directories: directories.collect(), entries: entries.collect() }
    }

    /// The paths that hold the data. Some of them may not exist.
    pub fn paths(&self) -> Vec<String> {
        self.by_directory().flat_map(|(_, paths)| paths).collect()
    }

    /// Each data directory with its share of [`Self::paths`].
    pub(crate) fn by_directory(&self) -> impl Iterator<Item = (&HostPath, Vec<String>)> {
        self.directories.iter().map(|(_, directory)| match self.entries.is_empty() {
            true => (directory, vec![directory.to_string()]),
            false => (directory, self.entries.iter().map(|entry| format!("{directory}/{entry}")).collect()),
        })
    }

    /// The temporary archive on the host through which data is transferred to or from a backup.
    pub(super) fn archive(&self) -> String {
        format!("{}/part.tar.gz", self.working_directory())
    }

    fn working_directory(&self) -> String {
        format!("{STATE_DIR}/transfer/{}", self.role)
    }

    /// Builds the command that runs one `operation` of `role_data.sh`, such as `save` or `load`, on this role's data.
    /// `what` describes the operation in messages.
    pub(super) fn call(&self, what: impl ToString, operation: &str, argument: &str) -> Invocation {
        let command = Command::new("bash")
            .args(["-c", &joined([ENTER, SCRIPT]), "bash"])
            .args([&self.working_directory(), operation, argument, &self.entries.join("/")])
            .args(self.directories.iter().flat_map(|(name, path)| [name.as_str(), path.as_str()]));
        Invocation::new(what.to_string(), command.limit(LIMIT))
    }
}
