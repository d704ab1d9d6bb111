//! `explain`: prints the installation of one host as manual steps.

use std::sync::Arc;

use crate::report::{eprintln, println, show_verbatim};
use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::support::load;
use config::desired::DesiredHost;
use config::inventory::Inventory;
use config::resolve::Cluster;
use model::diagnostic::{Explain as _, Explanation, suggestion};
use repository::{PackageSet, Repository, signature};

/// Arguments of `explain`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install explain inventory.toml --host master-1
  calico-mesos-install explain inventory.toml --host agent-1 > agent-1.md
  calico-mesos-install explain inventory.toml --host agent-1 --var ip_pool

The output lists every package, file, command and wait that `apply` uses for a
fresh host, in the same order. Secrets are omitted.")]
pub struct Args {
    /// The inventory file, or `-` for standard input.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    inventory: Utf8PathBuf,
    /// The host to explain.
    #[arg(long, value_name = "NAME")]
    host: String,
    /// Show only this variable's value on the host, and where the value comes from.
    #[arg(long, value_name = "VARIABLE", conflicts_with = "distro")]
    var: Option<String>,
    /// The distribution profile to take packages from, if the repository has several.
    #[arg(long, value_name = "PROFILE")]
    distro: Option<String>,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let mut loaded = load::load(common, &args.inventory)?;
    let names = || loaded.hosts.iter().map(|host| host.host.as_str());
    let Some(index) = loaded.hosts.iter().position(|host| host.host.as_str() == args.host) else {
        let help = suggestion(&args.host, "hosts", names());
        return Err(Failure::usage(Explanation::new(format!("unknown host `{}`", args.host), help)));
    };
    if let Some(var) = &args.var {
        println!("{}", value(&loaded.cluster, &args.host, var)?);
        return Ok(Exit::Done);
    }
    let Inventory { packages, release, .. } = &loaded.inventory;
    let keys = signature::read_keys(packages.keys.iter().map(|key| &key.value)).map_err(Failure::usage)?;
    let repository = Repository::open_signed(&packages.repo, &release.value, &keys);
    loaded.hosts.iter_mut().for_each(|host| host.set_keys(&keys));
    let packages = match &repository {
        Ok(repository) => Some(pick(repository.sets(), args.distro.as_deref())?),
        Err(error) => {
            eprintln!("{}\nThe steps list packages without their versions.", error.explanation());
            None
        }
    };
    without_versions(&mut loaded.hosts, packages);
    let Inventory { name, rollout, .. } = &loaded.inventory;
    let explanation = planner::explain::Explanation::new(name, &loaded.hosts, index, packages, *rollout);
    show_verbatim(&explanation.map_err(Failure::usage)?.page());
    Ok(Exit::Done)
}

/// Formats the value of the variable `var` on `host`, with the variable's description and the place where the value is
/// set.
fn value(cluster: &Cluster, host: &str, var: &str) -> Result<String, Failure> {
    let known = cluster.roles.variables().find(|(name, _)| name.as_str() == var);
    let (Some((name, variable)), Some(host)) = (known, cluster.host(host)) else {
        let names = cluster.roles.variables().map(|(name, _)| name.as_str());
        let help = suggestion(var, "variables", names);
        return Err(Failure::usage(Explanation::new(format!("unknown variable `{var}`"), help)));
    };
    let value = host.vars.get(name).map_or_else(|| "(unset)".to_owned(), ToString::to_string);
    let mut text = format!("{name} = {value}\n  {}", variable.description);
    let places: Vec<String> = host.places_of(cluster, name).map(ToString::to_string).collect();
    match places.as_slice() {
        [] => text.push_str(&format!("\n  default value from role `{}`", variable.role)),
        [first] => text.push_str(&format!("\n  from {first}")),
        [first, others @ ..] => text.push_str(&format!("\n  from {first}, overriding {}", others.join(", "))),
    }
    Ok(text)
}

/// Picks the set of built packages for the distribution `distro`, or the first set if `distro` is `None`.
fn pick<'a>(sets: &'a [Arc<PackageSet>], distro: Option<&str>) -> Result<&'a PackageSet, Failure> {
    let names = || sets.iter().map(|set| set.manifest.distro.as_str());
    let picked = match distro {
        None => sets.first().map(AsRef::as_ref),
        Some(name) => sets.iter().map(AsRef::as_ref).find(|set: &&PackageSet| set.manifest.distro == name),
    };
    picked.ok_or_else(|| {
        let wanted = distro.unwrap_or("any distribution");
        let help = suggestion(wanted, "profiles", names());
        Failure::usage(Explanation::new(format!("the repository has no packages for {wanted}"), help))
    })
}

/// Sets `provided` on each package that is missing from the built `packages`. A provided package comes from the host's
/// own repositories, and is installed by name, without a version.
fn without_versions(hosts: &mut [DesiredHost], packages: Option<&PackageSet>) {
    for package in hosts.iter_mut().flat_map(|host| &mut host.packages) {
        package.provided |= packages.is_none_or(|set| set.find(&package.name).is_none());
    }
}
