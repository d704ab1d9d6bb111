//! Checks the build machine, and reports all its problems at once.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::backend::{Backend, container_of, mock_config};
use super::sign::Signer;
use super::{
    BuildError, BuildEvent, Distro, Release, Request, os_release, publish, sources, space, start, tools,
};
use local::program;
use model::PackageName;
use model::diagnostic::Explanation;
use repository::PackageSet;

/// The only supported CPU architecture. The prebuilt binaries and images that releases download are for this
/// architecture.
const ARCHITECTURE: &str = "x86_64";

/// Checks the prerequisites for building `packages`.
pub(super) fn check_for_build(
    request: &Request<'_>,
    release: &Release,
    distro: &Distro,
    packages: &[&PackageName],
) -> Result<(), BuildError> {
    BuildError::all(check_prerequisites(request, release, distro, packages, &BTreeSet::new()))
}

/// Runs the checks of [`check_for_build`] and some additional ones. The additional checks find problems that would
/// otherwise appear only partway through `sources lock`, or partway through a build into `directory`.
pub(super) fn check_in_advance(
    request: &Request<'_>,
    release: &Release,
    distro: &Distro,
    directory: &Utf8Path,
    observe: &(dyn Fn(BuildEvent) + Sync),
) -> Result<(), BuildError> {
    let options = request.sources;
    let (packages, wanted) = (release.select(request.packages)?, release.sources(request.packages)?);
    let fetchers = wanted.iter().flat_map(|source| sources::programs(source, options)).collect();
    let mut results = check_prerequisites(request, release, distro, &packages, &fetchers);
    if request.backend == Backend::Container
        && let Ok(engine) = tools::engine(request.data, None)
    {
        results.push(engine.check());
    }
    results.extend(request.sign.map(|key| {
        let signer = Signer::find(key, distro)?;
        start::warn_of_expiry(Some(&signer), observe);
        signer.try_signing()
    }));
    for (name, path) in &options.overrides {
        if !path.exists() && wanted.iter().any(|source| source.name == name) {
            let problem =
                Explanation::new("no such file or directory", "Correct the path, or omit the option.");
            results.push(Err(BuildError::File { file: format!("--source {name}={path}"), problem }));
        }
    }
    results.push(publish::check_name(&space::resolved(directory)));
    let built = PackageSet::open(directory).map(|set| set.manifest.builds).unwrap_or_default();
    let new = packages.iter().filter(|name| !built.contains_key(**name));
    let recipes = new.filter_map(|name| release.packages.get(*name));
    results.extend(space::check_estimates(
        request.out,
        &publish::topdirs(directory),
        recipes,
        &wanted,
        options,
    ));
    BuildError::all(results)
}

/// Checks the architecture, the required programs and the back end. `fetchers` lists additional programs that are
/// needed to fetch sources.
fn check_prerequisites(
    request: &Request<'_>,
    release: &Release,
    distro: &Distro,
    packages: &[&PackageName],
    fetchers: &BTreeSet<&str>,
) -> Vec<Result<(), BuildError>> {
    let here = distro.or_closest(request.data, &os_release().unwrap_or_default());
    let recipes = packages.iter().filter_map(|name| release.packages.get(*name));
    let required = tools::required(distro, request.backend, request.sign.is_some(), recipes);
    let programs = required.and_then(|names| tools::check(distro, here.as_ref(), &names, fetchers));
    let mut results = vec![architecture(), programs];
    match request.backend {
        Backend::Host => {}
        Backend::Mock => results.extend([tools::mock(), mock_config(distro, ARCHITECTURE).map(drop)]),
        Backend::Container => {
            results.extend([
                tools::engine(request.data, here.as_ref()).map(drop),
                container_of(distro).map(drop),
            ]);
        }
    }
    results
}

/// Checks the architecture that the kernel reports, which is also the one that rpmbuild uses for its packages.
fn architecture() -> Result<(), BuildError> {
    let answer = program::capture(program::command("uname").arg("-m"), "detecting the architecture");
    match answer.as_deref().map_or(std::env::consts::ARCH, str::trim) {
        ARCHITECTURE => Ok(()),
        other => Err(BuildError::Architecture { found: other.to_owned() }),
    }
}
