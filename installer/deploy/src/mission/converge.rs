//! The mission of `apply`: hosts as the inventory describes them.

use std::sync::Arc;

use facts::Facts;
use model::HostName;
use repository::{PackageSet, Repository, RepositoryError};

use super::{Checked, Mission};

/// Brings hosts to the state that the inventory describes, with the packages of a repository.
#[derive(Debug, Clone, Copy)]
pub struct Converge<'a> {
    /// The package repository; `None` if the hosts' own repositories provide all packages.
    pub repository: Option<&'a Repository>,
}

impl Mission for Converge<'_> {
    fn packages(&self, _host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        let packages = self.repository.map(|repository| repository.for_host(&facts.arch, facts.os()));
        Ok(packages.transpose()?.cloned())
    }

    fn checked(&self) -> Checked {
        Checked::All
    }
}
