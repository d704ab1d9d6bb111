//! A build run: decides which packages must be built, and builds and publishes them.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Instant;

use camino::{Utf8Path, Utf8PathBuf};

use super::backend::Builder;
use super::budget::{self, Budget};
use super::distro::Distro;
use super::explain::{Difference, differences};
use super::finished_build::FinishedBuild;
use super::job::Job;
use super::publish::{OutputDirectory, Staged, lint_file};
use super::release::Release;
use super::rpmbuild::{self, Site};
use super::sign::Signer;
use super::{
    BuildError, BuildEvent, Reason, Request, Summary, finished_build, header, lint, schedule, space, tools,
};
use model::diagnostic::{Explain as _, Explanation, commas};
use model::{Nevra, PackageName};
use repository::{Manifest, PackageSet, RepositoryError};

/// The parameters of a build run.
pub(super) struct RunContext<'a> {
    pub(super) request: &'a Request<'a>,
    pub(super) place: &'a OutputDirectory,
    pub(super) release: &'a Release,
    pub(super) distro: &'a Distro,
    pub(super) builder: &'a Builder,
    pub(super) signer: Option<&'a Signer>,
    /// The repository that an earlier run published in the output directory, if there is one.
    pub(super) old: Option<&'a PackageSet>,
}

/// A build run: all selected packages, and the subset of them that must be built.
pub(super) struct Run<'a> {
    setting: RunContext<'a>,
    jobs: &'a [Job],
    todo: BTreeMap<&'a PackageName, PendingBuild<'a>>,
}

/// A package that must be built, with the reason.
struct PendingBuild<'a> {
    job: &'a Job,
    reason: Reason,
    differences: Vec<Difference>,
}

impl<'a> Run<'a> {
    /// Decides which packages must be built, by comparing each package's cache key with the one in the existing
    /// repository.
    pub(super) fn new(setting: RunContext<'a>, jobs: &'a [Job]) -> Self {
        let todo = jobs.iter().filter_map(|job| {
            let (reason, differences) = reason(job, setting.old)?;
            Some((&job.package, PendingBuild { job, reason, differences }))
        });
        let todo = todo.collect();
        Self { setting, jobs, todo }
    }

    /// Sends an event for each package in `names` that explains why it would be built.
    pub(super) fn explain(&self, names: &[String], observe: &(dyn Fn(BuildEvent) + Sync)) {
        let named = |job: &&Job| names.iter().any(|name| *name == job.package.as_str());
        for job in self.jobs.iter().filter(named) {
            let due = self.todo.get(&job.package);
            observe(BuildEvent::Explained {
                package: job.package.clone(),
                reason: due.map(|due| due.reason),
                differences: due.map(|due| due.differences.clone()).unwrap_or_default(),
            });
        }
    }

    /// The packages that are up to date and need no build.
    pub(super) fn unchanged(&self) -> impl Iterator<Item = &PackageName> {
        self.jobs.iter().map(|job| &job.package).filter(|package| !self.todo.contains_key(package))
    }

    /// Whether any package must be built.
    pub(super) fn must_build(&self) -> bool {
        !self.todo.is_empty()
    }

    /// Whether the repository must be published again: because of new packages, missing signatures, a changed key or damaged files.
    pub(super) fn must_publish(&self) -> bool {
        let signed_by = self.setting.signer.map(|signer| &signer.fingerprint);
        let old = self.setting.old.map(|set| &set.manifest);
        self.must_build()
            || (signed_by.is_some() && old.map(|manifest| manifest.signed_by.as_ref()) != Some(signed_by))
            // A manifest without digests of the `repodata/` files must be republished to add them. Do this only if a
            // signing key was given, because republishing without a key would remove the signatures of a signed
            // repository.
            || (signed_by.is_some() && old.is_some_and(|manifest| manifest.repodata.is_empty()))
            || self.setting.signer.is_some_and(|signer| !signer.is_published_in(&self.setting.place.directory))
            || !self.setting.place.is_intact()
    }

    /// Returns the summary of this run. `missing` lists the packages that were skipped because a source is unavailable.
    pub(super) fn summary(&self, missing: BTreeMap<PackageName, String>) -> Summary {
        Summary {
            release: self.setting.release.name.clone(),
            distro: self.setting.distro.id.clone(),
            directory: self.setting.place.directory.clone(),
            built: self.todo.len(),
            unchanged: self.unchanged().count(),
            different: 0,
            missing,
        }
    }

    /// Builds all changed packages, running as many builds concurrently as CPUs and memory allow.
    ///
    /// # Errors
    /// There is not enough disk space, or a package failed; each failure was sent to `observe`.
    pub(super) fn build(&self, observe: &(dyn Fn(BuildEvent) + Sync)) -> Result<(), BuildError> {
        let request = self.setting.request;
        let fresh = self.todo.values().map(|due| due.job).filter(|job| self.finished(job).is_none());
        // What a failed build has left must not count against the free space.
        for topdir in
            fresh.clone().map(|job| self.setting.place.topdir(&job.package)).filter(|it| it.exists())
        {
            self.setting.builder.clean(&topdir);
            finished_build::remove(&topdir)?;
        }
        space::check(self.setting.place.directory_above(), fresh)?;
        let compiling = self.todo.values().filter(|due| due.job.compiles).count();
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let memory = request.memory.unwrap_or_else(budget::available_memory);
        let budget = Budget::new(request.jobs, cores, memory, compiling);
        let tasks = self.todo.iter().map(|(package, due)| schedule::ScheduledBuild {
            package,
            needs: (due.job.needs.iter().map(|(need, _)| need))
                .filter(|need| self.todo.contains_key(need))
                .collect(),
            work: due,
        });
        let build = |due: &PendingBuild<'_>| self.build_with_events(due, budget.make_jobs, observe);
        let skipped = |package: &PackageName, failed: &PackageName| {
            observe(BuildEvent::PackageSkipped { package: package.clone(), failed: failed.clone() });
        };
        let ended = schedule::run(tasks.collect(), budget.packages, build, skipped);
        match ended.failed.len() {
            _ if request.cancel.load(Ordering::SeqCst) => Err(BuildError::Interrupted),
            0 => Ok(()),
            failed => Err(BuildError::Failed { failed, total: self.todo.len() }),
        }
    }

    fn build_with_events(
        &self,
        due: &PendingBuild<'_>,
        make_jobs: usize,
        observe: &(dyn Fn(BuildEvent) + Sync),
    ) -> bool {
        if self.setting.request.cancel.load(Ordering::SeqCst) {
            return false;
        }
        let package = due.job.package.clone();
        let (reason, differences) = (due.reason, due.differences.clone());
        observe(BuildEvent::PackageStarted { package: package.clone(), reason, differences });
        let started = Instant::now();
        match self.build_one(due.job, make_jobs, observe) {
            Ok((rpms, report)) => {
                let (lint, duration_ms) = (report.as_deref().map(lint::count), started.elapsed().as_millis());
                observe(BuildEvent::PackageBuilt { package, rpms, lint, duration_ms });
                true
            }
            Err(error) => {
                let (summary, log) = match &error {
                    BuildError::Package(failed) => (failed.summary(), Some(self.setting.place.log(&package))),
                    _ => (format!("building `{package}` failed"), None),
                };
                let (error, duration_ms) = (error.explanation(), started.elapsed().as_millis());
                let (error, help) = (error.to_string(), error.all_help());
                observe(BuildEvent::PackageFailed { package, summary, error, help, log, duration_ms });
                false
            }
        }
    }

    /// Builds one package, unless an earlier run already finished it. Returns its RPMs and rpmlint's report.
    fn build_one(
        &self,
        job: &Job,
        make_jobs: usize,
        observe: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<(Vec<Nevra>, Option<String>), BuildError> {
        let RunContext { request, place, release, distro, builder, .. } = &self.setting;
        if self.finished(job).is_none() {
            let needed: Vec<_> = job.needs.iter().flat_map(|(need, _)| self.rpms(need)).collect();
            let topdir = place.topdir(&job.package);
            let ccache = tools::ccache(&request.sources.store).filter(|_| job.compiles);
            let site = Site {
                topdir: &topdir,
                log: &place.log(&job.package),
                needed: &needed,
                epoch: release.source_date_epoch,
                builder,
                make_jobs,
                ccache: ccache.as_ref(),
                cancel: request.cancel,
            };
            let built = rpmbuild::build(job, distro, &site, |progress| {
                observe(BuildEvent::PackageProgress { package: job.package.clone(), progress });
            })?;
            let report = lint::lint(request.data, &built.rpms, observe)?;
            let environment = finished_build::environment_of(&topdir);
            finished_build::save(
                &self.finished_directory(job),
                &topdir,
                &built,
                report.as_deref(),
                environment.as_ref(),
            )?;
        }
        let finished = self.finished(job).unwrap_or_default();
        let headers = header::read(&finished.rpms)?;
        Ok((headers.into_iter().map(|header| header.nevra).collect(), finished.lint))
    }

    fn finished_directory(&self, job: &Job) -> Utf8PathBuf {
        self.setting.place.finished(&job.package, &job.key)
    }

    /// Returns the finished but unpublished build of a package. It comes from this run, or from an earlier run that
    /// failed before publishing.
    fn finished(&self, job: &Job) -> Option<FinishedBuild> {
        FinishedBuild::open(&self.finished_directory(job))
    }

    /// The RPMs of a package, built in this run or taken from the repository.
    fn rpms(&self, package: &PackageName) -> Vec<Utf8PathBuf> {
        let due = self.todo.get(package).and_then(|due| self.finished(due.job));
        due.or_else(|| self.published(package)).unwrap_or_default().rpms
    }

    /// Returns the package's RPMs and rpmlint report from the existing repository; `None` if the package is not in it.
    fn published(&self, package: &PackageName) -> Option<FinishedBuild> {
        let set = self.setting.old?;
        let build = set.manifest.builds.get(package)?;
        let path = |file: &Utf8PathBuf| set.directory.join(file);
        Some(FinishedBuild {
            rpms: build.rpms.iter().map(path).collect(),
            source_rpm: build.source_rpm.as_ref().map(|source| path(&source.file)),
            lint: fs_err::read_to_string(lint_file(&set.directory, package)).ok(),
            environment: None,
        })
    }

    /// Lists the packages that the new signatures will cover although this run does not build them.
    pub(super) fn warn_of_found_packages(&self, observe: &(dyn Fn(BuildEvent) + Sync)) {
        let RunContext { place, release, signer, old, .. } = &self.setting;
        let is_found = |package: &&PackageName| match self.todo.get(*package) {
            Some(due) => self.finished(due.job).is_some(),
            None => old.is_some_and(|set| set.manifest.builds.contains_key(*package)),
        };
        let found = commas(release.packages.keys().filter(is_found));
        if signer.is_some() && !found.is_empty() {
            let cause = format!(
                "signing packages found in {}, and not built by this run: {found}",
                place.directory_above()
            );
            let help = "Anyone who can write to that directory, or to its CI cache, controls what is signed. If it is \
                 not private, build into an empty one.";
            let message = Explanation::new(cause, help).to_string();
            observe(BuildEvent::Warning { message });
        }
    }

    /// Warns about each new RPM that would replace a published one with the same name but different contents.
    pub(super) fn warn_of_reused_names(
        &self,
        observe: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<(), BuildError> {
        let Some(old) = self.setting.old.map(|set| &set.manifest) else { return Ok(()) };
        for (package, due) in &self.todo {
            let finished = self.finished(due.job).unwrap_or_default();
            // Compare header digests. They cover all files in the RPM but not its signature, so signing does not change
            // them.
            let is_reused = |new: &header::Header| {
                old.packages.iter().any(|old| old.nevra == new.nevra && old.header_sha1 != new.sha1)
            };
            let mut reused: Vec<String> = header::read(&finished.rpms)?
                .into_iter()
                .filter(is_reused)
                .map(|new| new.nevra.to_string())
                .collect();
            let old_source = old.builds.get(*package).and_then(|build| build.source_rpm.as_ref());
            if let Some((old, new)) = old_source.zip(finished.source_rpm)
                && old.file.file_name() == new.file_name()
                && header::read(&[new])?.iter().any(|new| new.sha1 != old.header_sha1)
            {
                reused.extend(old.file.file_name().map(str::to_owned));
            }
            if !reused.is_empty() {
                let message = format!(
                    "rebuilt RPMs differ from the published ones with the same name: {}. `dnf upgrade` \
                     will not install the new builds: increase `revision` in [packages.{package}] of \
                     specs/releases/{}.toml (docs/building.md#revisions)",
                    reused.join(", "),
                    self.setting.release.name
                );
                observe(BuildEvent::Warning { message });
            }
        }
        Ok(())
    }

    /// Publishes a new repository. It contains the packages built in this run, and the release's other packages from
    /// the old repository.
    pub(super) fn publish(&self) -> Result<(), BuildError> {
        let RunContext { request, place, release, distro, builder, signer, old } = &self.setting;
        let mut staged = BTreeMap::new();
        for (package, build) in old.iter().flat_map(|set| &set.manifest.builds) {
            if let (true, Some(files)) = (release.packages.contains_key(package), self.published(package)) {
                staged.insert(package.clone(), Staged { build: build.clone(), files, is_new: false });
            }
        }
        for due in self.todo.values() {
            let files = self.finished(due.job).unwrap_or_default();
            let mut build = due.job.record();
            build.environment.extend(files.environment.clone().unwrap_or_default());
            build.lint = files.lint.as_deref().map(lint::count);
            staged.insert(due.job.package.clone(), Staged { build, files, is_new: true });
        }
        let manifest = Manifest {
            release: release.name.clone(),
            distro: distro.id.clone(),
            arch: std::env::consts::ARCH.to_owned(),
            packages: Vec::new(),
            hosts: Some(distro.matches.clone()),
            builds: BTreeMap::new(),
            backend: builder.name().to_owned(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            source_date_epoch: release.source_date_epoch,
            identity: None,
            signed_by: signer.map(|signer| signer.fingerprint.clone()),
            repodata: BTreeMap::new(),
        };
        place.publish(manifest, staged, *signer, request.base_url)
    }
}

/// Why a package must be built, with the changed inputs; `None` if the repository is up to date.
fn reason(job: &Job, old: Option<&PackageSet>) -> Option<(Reason, Vec<Difference>)> {
    let Some((set, build)) = old.and_then(|set| Some((set, set.manifest.builds.get(&job.package)?))) else {
        return Some((Reason::New, Vec::new()));
    };
    if build.key != job.key {
        return Some((Reason::Changed, differences(build, &job.record())));
    }
    let mut damage = Vec::new();
    let mut look = |file: &Utf8Path, problem: Option<String>| {
        let (input, old) = (format!("file {file}"), Some("as built".to_owned()));
        damage.extend(problem.map(|problem| Difference { input, old, new: Some(problem) }));
    };
    for file in &build.rpms {
        let package = set.manifest.packages.iter().find(|package| package.file == *file);
        let missing = || Some("not listed in build.json".to_owned());
        look(file, package.map_or_else(missing, |package| set.verify(package).err().map(describe_damage)));
    }
    match &build.source_rpm {
        Some(source) => {
            let verified = set.verify_file(&source.file, source.size, source.sha256);
            look(&source.file, verified.err().map(describe_damage));
        }
        None => look(Utf8Path::new("SRPMS"), Some("missing".to_owned())),
    }
    (build.rpms.is_empty() || !damage.is_empty()).then_some((Reason::Damaged, damage))
}

/// Describes why a file in the repository failed verification. There is no help text, because the build replaces the
/// file.
fn describe_damage(error: RepositoryError) -> String {
    match error {
        RepositoryError::Differs { what, found, expected, .. } => {
            format!("the file's {what} is {found}, but build.json lists {expected}")
        }
        RepositoryError::Read { file, .. } => format!("cannot read {file}"),
        other => other.to_string(),
    }
}
