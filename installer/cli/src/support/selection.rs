//! The release and the packages that `build` and `sources` work on, from the command line or from an inventory.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::{Failure, load};
use config::resolve::Cluster;
use data::Data;
use model::diagnostic::{Explanation, list};

/// A release with some or all of its packages.
pub(crate) struct Selection {
    pub(crate) release: String,
    /// The names of the selected packages. An empty list selects all packages of the release.
    pub(crate) packages: Vec<String>,
}

impl Selection {
    /// Creates the selection from the command-line arguments.
    ///
    /// # Errors
    /// Exit status 2: the inventory has errors, specifies a release other than `release`, or uses none of its release's
    /// packages.
    pub(crate) fn new(
        data: &Data,
        inventory: Option<&Utf8Path>,
        release: Option<&str>,
        packages: &[String],
    ) -> Result<Self, Failure> {
        let Some(path) = inventory else {
            let release = release.unwrap_or_default().to_owned();
            return Ok(Self { release, packages: packages.to_vec() });
        };
        let (inventory, cluster) = load::resolved(data, path)?;
        let own = inventory.release.value;
        if let Some(other) = release.filter(|release| *release != own) {
            return Err(Failure::usage(Explanation::new(
                format!("{path} uses release {own}, but --release specifies {other}"),
                "Remove --release.",
            )));
        }
        let packages = used(&cluster).map_err(|problem| {
            Failure::usage(Explanation::new(
                format!("cannot select the packages for {path}: {problem}"),
                format!("Pass --release {own} instead of --inventory, and list the packages that you want."),
            ))
        })?;
        Ok(Self { release: own, packages })
    }
}

/// Returns the release's packages that must be built to provide the RPMs that the hosts install.
fn used(cluster: &Cluster) -> Result<Vec<String>, String> {
    let (mut used, mut unknown) = (BTreeSet::new(), BTreeSet::new());
    for role in cluster.hosts.iter().flat_map(|host| cluster.roles_of(host)) {
        for package in role.all_packages().filter(|package| cluster.selects(role, package)) {
            let name = cluster.in_place_of(&package.value);
            if cluster.provided.contains(name) {
                continue;
            }
            if cluster.packages.contains_key(name.as_str()) {
                used.insert(name.as_str());
            } else if role.packages.iter().any(|required| required.value == package.value) {
                // A subpackage, such as `web-devel`, is built with `web`.
                let is_parent = |known: &&String| name.as_str().starts_with(&format!("{known}-"));
                match cluster.packages.keys().rfind(is_parent) {
                    Some(parent) => used.insert(parent.as_str()),
                    None => unknown.insert(name.as_str()),
                };
            }
        }
    }
    if !unknown.is_empty() {
        return Err(format!("the hosts need {}, which the release does not include", list(&unknown)));
    }
    if used.is_empty() {
        return Err("the hosts use no packages from the release".to_owned());
    }
    Ok(used.into_iter().map(str::to_owned).collect())
}
