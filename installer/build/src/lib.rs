//! Builds RPM packages from specs and sources, and publishes them as a repository.
//!
//! ```text
//! release + distribution profile → sources → rendered specs → cache keys → rpmbuild → publish
//! ```
//!
//! [`build()`] shows the phases. This crate does not deal with hosts or inventories. [`data`] provides the specs and
//! their template language, and [`repository`] defines the manifest format, which the planner reads later.

mod backend;
mod budget;
mod bundled;
mod definition;
mod diagnosis;
mod distro;
mod environment;
mod error;
mod event;
mod explain;
mod finished_build;
mod header;
mod job;
mod key;
mod lint;
mod machine;
mod macros;
mod metadata;
mod own_package;
mod patch;
#[cfg(test)]
mod profiles;
mod provenance;
mod publish;
mod release;
mod requires;
mod rpmbuild;
mod run;
mod sbom;
mod schedule;
mod selection;
mod sign;
pub mod sources;
mod space;
mod spec;
mod start;
mod supply;
mod tools;
mod verify;
mod watch;

pub use backend::Backend;
pub use data::compatibility::Compatibility;
pub use distro::{BuildRequire, Container, Distro, HostVersions, PackageManager, Requires};
pub use error::{BuildError, FailedPackage};
pub use event::{BuildEvent, Reason, Summary};
pub use explain::Difference;
pub use release::{Recipe, Release, Variant};
pub use spec::{RenderedSpec, render};
pub use verify::verify;
pub use watch::{Progress, Step};

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use camino::Utf8Path;

use data::Data;
use job::BuildHost;
use publish::OutputDirectory;
use repository::PackageSet;
use run::{Run, RunContext};
use sign::Signer;
use supply::Supply;

/// What to build, with which inputs, and where the output goes.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// The data files: spec templates, releases and distribution profiles.
    pub data: &'a Data,
    pub release: &'a str,
    /// The packages to build; empty builds the whole release.
    pub packages: &'a [String],
    /// Whether every source must be available. If so, an unavailable source stops the run before anything is built.
    pub needs_all: bool,
    /// The packages named with `--explain`. If this list is not empty, the run builds nothing, and only reports why
    /// each of these packages would be built.
    pub explain: &'a [String],
    /// The name of the distribution profile to build for; `None` selects the profile that matches this machine.
    pub distro: Option<&'a str>,
    /// The output directory, which contains the repositories.
    pub out: &'a Utf8Path,
    /// Where sources are fetched from.
    pub sources: &'a sources::Options,
    /// The build environment: this machine, mock or a container.
    pub backend: Backend,
    /// The maximum number of packages to build in parallel; `None` derives the number from the CPU cores and memory.
    pub jobs: Option<usize>,
    /// The memory limit for compilers in bytes; `None` uses the available memory.
    pub memory: Option<u64>,
    /// The GPG key ID that signs packages and repository metadata.
    pub sign: Option<&'a str>,
    /// The URL at which hosts reach the output directory, for the generated `.repo` file.
    pub base_url: Option<&'a str>,
    /// A flag that cancels the run when it is set to `true`.
    pub cancel: &'a AtomicBool,
}

impl Request<'_> {
    /// The packages that the operator selected; empty for the whole release.
    fn named(&self) -> &[String] {
        if self.explain.is_empty() { self.packages } else { self.explain }
    }
}

/// Builds the packages whose inputs have changed, and publishes the repository. Unless `needs_all` is set, packages
/// with unavailable sources are skipped and listed in the summary.
///
/// # Errors
/// The request or the data files are invalid, a prerequisite is missing on this machine, or a package failed to build.
pub fn build(request: &Request<'_>, observe: &(dyn Fn(BuildEvent) + Sync)) -> Result<Summary, BuildError> {
    let (release, distro) = load(request, observe)?;
    let named = request.named();
    let (mut requested, mut left_out) = release.requested(named, request.sources);
    left_out.extend(own_package::exclude_if_unsupported(
        &mut requested,
        !named.is_empty(),
        &release,
        &distro,
    )?);
    left_out.into_iter().for_each(|message| observe(BuildEvent::Note { message }));
    let wanted = release.select(&requested)?;
    machine::check_for_build(request, &release, &distro, &wanted)?;
    let signer = request.sign.map(|key| Signer::find(key, &distro)).transpose()?;
    start::warn_of_expiry(signer.as_ref(), observe);
    let place = OutputDirectory::lock(request.out, &release.name, &distro.id, std::env::consts::ARCH)?;
    let old = PackageSet::open(&place.directory).ok();
    let selected = release.with_dependents(&wanted, |name| {
        old.as_ref().is_some_and(|set| set.manifest.builds.contains_key(name))
    });
    let (builder, installed) = start::builder(request, &release, &distro, &selected, observe)?;
    let build_host = BuildHost { installed: installed.as_ref(), builder: &builder };
    let Supply { ready, missing } = supply::obtain(request, &release, &selected, observe)?;
    let jobs = job::prepare(request, &release, &distro, ready, &build_host)?;
    let run = Run::new(
        RunContext {
            request,
            place: &place,
            release: &release,
            distro: &distro,
            builder: &builder,
            signer: signer.as_ref(),
            old: old.as_ref(),
        },
        &jobs,
    );
    if !request.explain.is_empty() {
        run.explain(request.explain, observe);
        return Ok(run.summary(missing));
    }
    run.unchanged().for_each(|package| observe(BuildEvent::PackageUnchanged { package: package.clone() }));
    if run.must_publish() {
        start::check_signature(&place, old.as_ref(), signer.as_ref())?;
        signer.iter().try_for_each(Signer::try_signing)?;
        start::warn(&builder, observe);
        run.warn_of_found_packages(observe);
        run.build(observe)?;
        run.warn_of_reused_names(observe)?;
        run.publish()?;
        observe(BuildEvent::Published { directory: place.directory.clone() });
    }
    for package in jobs.iter().filter(|job| job.spec.is_unlicensed()).map(|job| &job.package) {
        let message = format!(
            "{package} has no licence, so its packages may not be published: use them only on your own hosts \
             (docs/distributing.md#publishing)"
        );
        observe(BuildEvent::Note { message });
    }
    Ok(run.summary(missing))
}

/// Checks that this machine can run `sources lock` and build the packages. The check needs no lock file, and does not
/// download or build anything.
///
/// # Errors
/// The request or the data files are invalid, or prerequisites are missing. The error lists all missing prerequisites.
pub fn check(request: &Request<'_>, observe: &(dyn Fn(BuildEvent) + Sync)) -> Result<Summary, BuildError> {
    let (release, distro) = load(request, observe)?;
    let directory = request.out.join(&release.name).join(&distro.id).join(std::env::consts::ARCH);
    machine::check_in_advance(request, &release, &distro, &directory, observe)?;
    let (release, distro) = (release.name, distro.id);
    Ok(Summary { release, distro, directory, built: 0, unchanged: 0, different: 0, missing: BTreeMap::new() })
}

/// Loads the distribution profile and the release, and applies the release's overrides for that distribution.
fn load(
    request: &Request<'_>,
    observe: &(dyn Fn(BuildEvent) + Sync),
) -> Result<(Release, Distro), BuildError> {
    let release = Release::load(request.data, request.release)?;
    let distro = match request.distro {
        Some(name) => Distro::load(request.data, name)?,
        None => Distro::recognise(request.data, &os_release()?)?,
    };
    let distro = if request.backend == Backend::Host {
        distro.built_on(&os_release().unwrap_or_default())
    } else {
        distro
    };
    let (named, options) = (request.named(), request.sources);
    let release = release.on(&distro);
    release.check_overrides(options)?;
    for message in [release.replaced_files(named, options), release.unpinned_files(named, options)].concat() {
        observe(BuildEvent::Note { message });
    }
    Ok((release, distro))
}

/// Reads `/etc/os-release` of this machine.
///
/// # Errors
/// The file cannot be read.
pub fn os_release() -> Result<String, BuildError> {
    fs_err::read_to_string("/etc/os-release")
        .map_err(|source| BuildError::io("detecting this machine's distribution", source))
}
