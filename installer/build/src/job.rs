//! The inputs of one package's build, and the cache key computed from them.

use std::collections::BTreeMap;

use super::backend::Builder;
use super::distro::Distro;
use super::environment::{Environment, Installed};
use super::key::{self, BACK_END, PROCEDURE};
use super::release::{Recipe, Release};
use super::spec::{self, RenderedSpec};
use super::{BuildError, Request};
use crate::sources::SourceFile;
use model::{Digest, PackageName};
use repository::{PackageBuild, SourceRecord};

/// The name of the cache key input that covers the packages installed in the build environment; see
/// [`Job::environment`].
pub(super) const ENVIRONMENT: &str = "environment";

/// The build requirements that every build root has. Specs do not list them, but their versions affect the result.
const BUILD_ROOT: [&str; 2] = ["rpmbuild", "tar"];

/// A package with everything that its build depends on.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) package: PackageName,
    /// The version of the software that is packaged.
    pub(super) version: String,
    /// Whether the build compiles code.
    pub(super) compiles: bool,
    /// The rendered spec with its additional files.
    pub(super) spec: RenderedSpec,
    /// The source files that the spec builds from.
    pub(super) sources: Vec<SourceFile>,
    /// The other packages of the release that this package depends on, each with its cache key.
    pub(super) needs: Vec<(PackageName, Digest)>,
    /// The distribution packages that the build uses.
    pub(super) packages: Vec<String>,
    /// The installed versions of `packages` and of their dependencies. Empty if the versions are not known until the
    /// build has finished.
    pub(super) environment: Environment,
    /// The inputs of the cache key, by name: everything that affects the built RPMs.
    pub(super) inputs: BTreeMap<String, String>,
    /// The cache key: a digest of `inputs`. Builds with equal keys produce equal RPMs.
    pub(super) key: Digest,
}

/// The properties of the build machine that affect the cache key of a package.
pub(super) struct BuildHost<'a> {
    /// The packages installed in the build environment; `None` for the mock back end, where they are not known in
    /// advance.
    pub(super) installed: Option<&'a Installed>,
    /// The back end that runs the builds.
    pub(super) builder: &'a Builder,
}

/// Returns a build job for each of `packages`, with its rendered spec and its cache key. `packages` must be in
/// dependency order.
pub(super) fn prepare(
    request: &Request<'_>,
    release: &Release,
    distro: &Distro,
    packages: Vec<(&PackageName, Vec<SourceFile>)>,
    build_host: &BuildHost<'_>,
) -> Result<Vec<Job>, BuildError> {
    let mut jobs: Vec<Job> = Vec::new();
    for (name, sources) in packages {
        let Some(recipe) = release.packages.get(name) else { continue };
        let names: Vec<_> = sources.iter().map(|source| source.name.clone()).collect();
        let needs = jobs.iter().filter(|job| recipe.needs.contains(&job.package));
        let needs: Vec<_> = needs.map(|job| (job.package.clone(), job.key)).collect();
        let spec = spec::render(request.data, release, distro, name, &names)?;
        let packages = packages_of(recipe, distro);
        let environment = build_host
            .installed
            .map(|installed| installed.closure(packages.iter().map(String::as_str)))
            .unwrap_or_default();
        let mut job = Job {
            package: name.clone(),
            version: recipe.version.clone(),
            compiles: recipe.build_requires.contains("c++") || recipe.build_requires.contains("make"),
            spec,
            sources,
            needs,
            packages,
            environment,
            inputs: BTreeMap::new(),
            key: Digest::of(""),
        };
        job.inputs = inputs(&job, distro, release.source_date_epoch, build_host.builder.input(distro));
        job.key = key::of(name, &job.inputs);
        jobs.push(job);
    }
    Ok(jobs)
}

/// The distribution packages that a build of `recipe` uses.
pub(super) fn packages_of(recipe: &Recipe, distro: &Distro) -> Vec<String> {
    let mut packages = recipe.required_packages(distro);
    packages.extend(distro.packages(BUILD_ROOT));
    packages.into_iter().map(str::to_owned).collect()
}

/// Returns the inputs of a job's cache key, by name. Two builds with equal inputs produce equal RPMs.
fn inputs(job: &Job, distro: &Distro, epoch: u64, backend: Option<String>) -> BTreeMap<String, String> {
    let mut inputs = BTreeMap::new();
    let mut add = |kind: &str, name: &str, value: String| {
        inputs.insert(format!("{kind} {name}").trim_end().to_owned(), value);
    };
    add(PROCEDURE.0, "", PROCEDURE.1.to_owned());
    add("time stamp", "", epoch.to_string());
    add("version", "", job.version.clone());
    add("spec", "", Digest::of(&job.spec.text).to_string());
    for (name, bytes) in &job.spec.files {
        let kind = if name.ends_with(".patch") { "patch" } else { "file" };
        add(kind, name, Digest::of(bytes).to_string());
    }
    job.sources.iter().for_each(|source| add("source", &source.name, source.digest.to_string()));
    job.needs.iter().for_each(|(name, key)| add("package", name.as_str(), key.to_string()));
    distro.macros.iter().for_each(|(name, value)| add("macro", name, value.clone()));
    add("macro", "_libdir", distro.libdir.clone());
    if let Some(backend) = backend {
        add(BACK_END, "", backend);
    }
    if !job.environment.is_empty() {
        let lines: String =
            job.environment.iter().map(|(name, version)| format!("{name} {version}\n")).collect();
        add(ENVIRONMENT, "", Digest::of(lines).to_string());
    }
    inputs
}

impl Job {
    /// Returns the record of this package's build for the repository manifest, `build.json`.
    pub(super) fn record(&self) -> PackageBuild {
        let sources = self.sources.iter().map(|source| SourceRecord {
            name: source.name.clone(),
            uri: source.origin.uri.clone(),
            sha256: source.digest,
        });
        let patches = self.spec.files.iter().filter(|(name, _)| name.ends_with(".patch"));
        let patches = patches.map(|(name, bytes)| SourceRecord {
            name: name.clone(),
            uri: format!("specs/patches/{}/{name}", self.package),
            sha256: Digest::of(bytes),
        });
        PackageBuild {
            inputs: self.inputs.clone(),
            environment: self.environment.clone(),
            sources: sources.chain(patches).collect(),
            needs: self.needs.iter().cloned().collect(),
            bundled: self.spec.bundled.clone(),
            ..PackageBuild::new(&self.version, self.key)
        }
    }
}
