//! Plans the packages to upload and to change.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{
    Action, HostPlan, PackageChange, Packages, Payload, PlanError, Publish, Step, Upload, cached_name,
};
use config::desired::{DesiredHost, DesiredPackage, Mirrors};
use facts::{Facts, InstalledPackage};
use model::PackageKey;
use model::{Digest, Nevra, PackageName};
use repository::{BuiltPackage, PackageFile, PackageSet, Repository, RepositoryError, VerifiedPackages};

/// The steps that install the repository's versions of all packages.
pub(super) fn steps(
    desired: &DesiredHost,
    facts: &Facts,
    packages: Option<&PackageSet>,
) -> Result<Vec<Step>, PlanError> {
    let mut uploads = Vec::new();
    let mut changes = Vec::new();
    let mut reasons = Vec::new();
    let mut same_contents = Vec::new();
    for wanted in &desired.packages {
        let installed = facts.packages.get(&wanted.name);
        if wanted.provided {
            if installed.is_none() && super::firewall::test_of(desired, wanted).is_none() {
                changes.push(PackageChange::InstallProvided { name: wanted.name.clone() });
                reasons.push(format!("{} is not installed", wanted.name));
            }
            continue;
        }
        if wanted.optional && packages.is_none_or(|set| set.find(&wanted.name).is_none()) {
            continue;
        }
        let (set, built) = find(wanted, packages)?;
        let several = facts.duplicates.get(&wanted.name).map(|versions| repair(versions, built));
        if let Some((change, reason)) = several.or_else(|| change(installed, built)) {
            if !is_uploaded(built, facts) {
                uploads.push(Step::new(upload(set, built, desired), "not uploaded yet"));
            }
            let contents = facts.package_contents.get(&wanted.name).filter(|_| change.is_of_installed());
            if contents.is_some() && contents == built.contents.as_ref() {
                same_contents.push(wanted.name.clone());
            }
            changes.push(change);
            reasons.push(reason);
        }
    }
    let installed: BTreeSet<Digest> = changes.iter().filter_map(PackageChange::digest).copied().collect();
    let mirrored = packages.into_iter().flat_map(|set| {
        desired.mirrored.iter().filter_map(|name| set.find(name)).map(move |built| (set, built))
    });
    let is_missing = |built: &BuiltPackage| !is_uploaded(built, facts) && !installed.contains(&built.sha256);
    let for_others = mirrored.filter(|(_, built)| is_missing(built));
    let mut steps = uploads;
    steps.extend(for_others.map(|(set, built)| {
        Step::new(upload(set, built, desired), "other hosts download this package from this mirror")
    }));
    let publish = packages.filter(|_| !desired.mirrored.is_empty()).map(Publish::of);
    if let Some(publish) = publish.filter(|publish| facts.published() != Some(publish.digest)) {
        steps.push(Step::new(Action::Publish(publish), "other hosts download packages from this mirror"));
    }
    if !changes.is_empty() {
        let signed = !desired.keys.is_empty();
        let packages =
            Packages { changes, signed, held_by: None, restarts: Payload::default(), same_contents };
        steps.push(Step::new(Action::Packages(packages), reasons.join(", ")));
    }
    Ok(steps)
}

/// Whether the complete RPM has already been uploaded to the host. The size is compared because a crash can leave a
/// truncated file. An expected size of 0 means that the size is unknown, and accepts any file. That happens if the
/// package is known only from the record of an earlier run.
fn is_uploaded(built: &BuiltPackage, facts: &Facts) -> bool {
    facts.cache.get(&cached_name(built.sha256)).is_some_and(|size| [*size, 0].contains(&built.size))
}

/// Whether a step writes a file that the package manager needs for downloads from mirrors.
pub(super) fn defines_mirrors(step: &Step) -> bool {
    let Action::WriteFile(file) = &step.action else { return false };
    [Mirrors::REPO_FILE, Mirrors::KEY_FILE].contains(&file.path.as_str())
}

fn upload(set: &PackageSet, built: &BuiltPackage, desired: &DesiredHost) -> Action {
    Action::Upload(Upload {
        package: built.nevra.clone(),
        digest: built.sha256,
        size: built.size,
        mirrors: desired.mirrors.as_ref().map(|mirrors| mirrors.servers.clone()).unwrap_or_default(),
        source: Payload::new(PackageFile::new(set.path(built))),
    })
}

/// Adds dependencies to the host's desired packages: every package in the tool's repository that a desired package
/// requires.
pub fn with_required(desired: &mut DesiredHost, repository: &Repository) {
    let wanted = desired.packages.iter().filter(|package| !package.provided);
    let mut added = Vec::new();
    for package in wanted {
        for name in repository.required_by([&package.name]) {
            if desired.packages.iter().chain(&added).all(|known| known.name != *name) {
                let roles = package.roles.clone();
                added.push(DesiredPackage { name: name.clone(), roles, provided: false, optional: true });
            }
        }
    }
    desired.packages.extend(added);
    desired.mirrored.extend(repository.required_by(&desired.mirrored.clone()).into_iter().cloned());
}

/// Verifies the local files that the plans need: the RPMs to be installed, and the repository metadata for mirror
/// hosts. Only verified files can be uploaded afterwards.
///
/// With `only_sent`, an RPM is verified only if it still has to be uploaded. RPMs that are already in `verified` are
/// skipped.
///
/// # Errors
/// See [`VerifiedPackages::add`].
pub fn verify_packages<'a>(
    plans: impl IntoIterator<Item = (&'a mut HostPlan, &'a PackageSet)>,
    only_sent: bool,
    keys: &[PackageKey],
    verified: &mut VerifiedPackages,
) -> Result<(), RepositoryError> {
    let (mut packages, mut uploads) = (BTreeMap::new(), Vec::new());
    for (plan, set) in plans {
        for step in &mut plan.steps {
            let names: Vec<&PackageName> = match &mut step.action {
                Action::Packages(packages) if !only_sent => {
                    packages.changes.iter().filter_map(|change| Some(&change.to()?.name)).collect()
                }
                Action::Upload(Upload { package, digest, source, .. }) => {
                    uploads.push((*digest, source));
                    vec![&package.name]
                }
                Action::Publish(publish) => {
                    publish.repodata = Payload::new(set.repodata()?);
                    continue;
                }
                _ => continue,
            };
            let built = names.into_iter().filter_map(|name| set.find(name));
            packages.extend(built.map(|built| (built.sha256, (set, built))));
        }
    }
    verified.add(packages.into_values(), keys)?;
    for (digest, source) in uploads {
        if let Some(package) = verified.get(digest) {
            *source = Payload::new(Arc::clone(&package.file));
        }
    }
    Ok(())
}

fn find<'a>(
    wanted: &DesiredPackage,
    packages: Option<&'a PackageSet>,
) -> Result<(&'a PackageSet, &'a BuiltPackage), PlanError> {
    packages.and_then(|set| Some((set, set.find(&wanted.name)?))).ok_or_else(|| PlanError::NoPackage {
        package: wanted.name.clone(),
        required_by: wanted.required_by(),
        repository: packages.map_or_else(|| "any repository".to_owned(), |set| set.directory.to_string()),
    })
}

/// Repairs a package of which an interrupted transaction left several versions.
fn repair(versions: &[Nevra], built: &BuiltPackage) -> (PackageChange, String) {
    let (from, to, digest) = (versions.to_vec(), built.nevra.clone(), built.sha256);
    let header_sha1 = Payload::new(built.header_sha1.as_str());
    let there: Vec<String> = versions.iter().map(Nevra::evr).collect();
    let reason = format!(
        "an interrupted package transaction left several versions of {} installed: {}",
        to.name,
        there.join(" and ")
    );
    (PackageChange::Repair { from, to, digest, header_sha1 }, reason)
}

fn change(installed: Option<&InstalledPackage>, built: &BuiltPackage) -> Option<(PackageChange, String)> {
    let (to, digest) = (built.nevra.clone(), built.sha256);
    let header_sha1 = Payload::new(built.header_sha1.as_str());
    let name = &built.nevra.name;
    let Some(installed) = installed else {
        return Some((
            PackageChange::Install { to, digest, header_sha1 },
            format!("{name} is not installed"),
        ));
    };
    let from = installed.nevra.clone();
    let reason = format!("{name} {} is installed", from.evr());
    match from.compare_evr(&to) {
        Ordering::Less => Some((PackageChange::Upgrade { from, to, digest, header_sha1 }, reason)),
        Ordering::Greater => Some((PackageChange::Downgrade { from, to, digest, header_sha1 }, reason)),
        // Treat a change of architecture as an upgrade, because package managers can reinstall a package only for the
        // same architecture.
        Ordering::Equal if from.arch != to.arch => {
            let reason =
                format!("the installed {name} is for {}, but the repository's is for {}", from.arch, to.arch);
            Some((PackageChange::Upgrade { from, to, digest, header_sha1 }, reason))
        }
        Ordering::Equal if installed.header_sha1 != built.header_sha1 => Some((
            PackageChange::Reinstall { to, digest, header_sha1 },
            format!("a different build of {name} is installed"),
        )),
        Ordering::Equal => None,
    }
}
