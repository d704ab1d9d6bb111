//! A host's package mirrors, and the package manager configuration for them.

use model::RoleName;

/// The hosts that serve packages to other hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mirrors {
    /// The role that makes a host a package mirror.
    pub role: RoleName,
    /// The HTTP servers of the mirrors, as `ADDRESS:PORT`, in the order in which they are tried.
    pub servers: Vec<String>,
}

impl Mirrors {
    /// The dnf and yum repository ID of the mirrors.
    pub const REPOSITORY: &str = "calico-mesos-install-mirror";
    /// The path of the `.repo` file that defines the mirrors' package repository on a host.
    pub const REPO_FILE: &str = "/etc/yum.repos.d/calico-mesos-install-mirror.repo";
    /// The file with the trusted signing keys. It is uploaded over SSH and not downloaded from a mirror, because a key
    /// from a mirror could not be used to verify that same mirror.
    pub const KEY_FILE: &str = "/etc/calico-mesos-install/packages.asc";

    /// The content of [`Mirrors::REPO_FILE`].
    pub(super) fn repo_file(&self) -> String {
        let (id, keys) = (Self::REPOSITORY, Self::KEY_FILE);
        let mut urls: Vec<String> = self.servers.iter().map(|server| format!("http://{server}/")).collect();
        // Sort the URLs, so that the file is identical on all hosts and the hosts' plans show the same change.
        urls.sort();
        format!(
            "[{id}]\n\
             name=Mirrors of the cluster's packages\n\
             baseurl={}\n\
             # Enabled by calico-mesos-install for its own downloads: `dnf upgrade` must not replace running services.\n\
             enabled=0\n\
             gpgcheck=1\n\
             repo_gpgcheck=1\n\
             gpgkey=file://{keys}\n\
             metadata_expire=0\n\
             module_hotfixes=1\n\
             skip_if_unavailable=0\n\
             proxy=_none_\n\
             timeout=10\n",
            urls.join(" ")
        )
    }
}
