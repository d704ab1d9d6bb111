//! Reads the package repository that `build` writes, and verifies its packages against their expected digests.
//!
//! Layout: `<repo>/<release>/<distro>/<arch>/` with RPMs, `repodata/` and `build.json` ([`Manifest`]).

mod consistency;
mod error;
mod file;
mod header;
mod manifest;
pub mod signature;
mod verified;

use std::collections::BTreeSet;
use std::io::Read as _;
use std::sync::Arc;

use camino::{Utf8Component, Utf8Path, Utf8PathBuf};

use model::PackageKey;
use model::diagnostic::commas;
use model::{Digest, OsRelease, PackageName};

pub use error::{Fault, RepositoryError};
pub use file::PackageFile;
pub use manifest::{BuiltPackage, Bundled, HostMatch, Lint, Manifest, PackageBuild, SourceRecord, SourceRpm};
pub use verified::{VerifiedPackage, VerifiedPackages};

/// The maximum size of a file in `repodata/`, in bytes. In practice these files are a few dozen kilobytes.
const REPODATA_LIMIT: u64 = 64 << 20;

/// The built packages of one release, grouped into one package set for each distribution and architecture.
#[derive(Debug, Clone)]
pub struct Repository {
    directory: Utf8PathBuf,
    release: String,
    sets: Vec<Arc<PackageSet>>,
}

/// The packages for one distribution and architecture.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageSet {
    /// The parsed `build.json`, which lists the packages.
    pub manifest: Manifest,
    pub directory: Utf8PathBuf,
}

impl Repository {
    /// Loads every `<repo>/<release>/*/*/build.json`.
    ///
    /// # Errors
    /// There is no manifest (the error suggests the build command), one cannot be read, or one is in the directory of
    /// another release, distribution or architecture.
    pub fn open(repo: &Utf8Path, release: &str) -> Result<Self, RepositoryError> {
        Self::open_signed(repo, release, &[])
    }

    /// Opens the repository after verifying the signature of each `build.json`, unless `keys` is empty.
    ///
    /// # Errors
    /// The errors of [`Repository::open`], and missing or invalid signatures.
    pub fn open_signed(repo: &Utf8Path, release: &str, keys: &[PackageKey]) -> Result<Self, RepositoryError> {
        let mut sets = Vec::new();
        for distro in directories(&repo.join(release))? {
            for arch in directories(&distro)? {
                let manifest = arch.join("build.json");
                if manifest.is_file() {
                    let set = PackageSet::open_signed(&arch, keys)?;
                    set.verify_location(repo)?;
                    sets.push(Arc::new(set));
                }
            }
        }
        if sets.is_empty() {
            return Err(RepositoryError::Empty { directory: repo.to_owned(), release: release.to_owned() });
        }
        Ok(Self { directory: repo.to_owned(), release: release.to_owned(), sets })
    }

    /// The repository's package sets, one for each distribution and architecture, sorted by both.
    pub fn sets(&self) -> &[Arc<PackageSet>] {
        &self.sets
    }

    /// Returns the packages in this repository that `names` depend on, directly or indirectly, on any distribution or
    /// architecture.
    pub fn required_by<'a>(
        &'a self,
        names: impl IntoIterator<Item = &'a PackageName>,
    ) -> BTreeSet<&'a PackageName> {
        let mut todo: Vec<_> = names.into_iter().collect();
        let mut required = BTreeSet::new();
        while let Some(name) = todo.pop() {
            let built = self.sets.iter().filter_map(|set| set.find(name));
            todo.extend(built.flat_map(|built| &built.requires).filter(|name| required.insert(*name)));
        }
        required
    }

    /// Returns the package set that matches a host's architecture and distribution. A set whose manifest does not say
    /// which distributions it supports is used only if there is no other set for that architecture.
    ///
    /// # Errors
    /// No set fits the host; the error lists the available ones.
    pub fn for_host(&self, arch: &str, os: OsRelease<'_>) -> Result<&Arc<PackageSet>, RepositoryError> {
        let same_arch: Vec<_> = self.sets.iter().filter(|set| set.manifest.arch == arch).collect();
        let accepts = |set: &&&Arc<PackageSet>| match &set.manifest.hosts {
            Some(hosts) => hosts.accepts(os),
            None => same_arch.len() == 1,
        };
        same_arch.iter().find(accepts).copied().ok_or_else(|| {
            let known = self.sets.iter().map(|set| format!("{} {}", set.manifest.distro, set.manifest.arch));
            RepositoryError::NoSet {
                directory: self.directory.clone(),
                release: self.release.clone(),
                host: format!("{} {} {arch}", os.id, os.version_id),
                known: commas(known),
            }
        })
    }
}

impl PackageSet {
    /// Loads `<directory>/build.json`.
    ///
    /// # Errors
    /// The file cannot be read or is invalid.
    pub fn open(directory: &Utf8Path) -> Result<Self, RepositoryError> {
        Self::open_signed(directory, &[])
    }

    /// Loads `<directory>/build.json`. If `keys` is not empty, the file must be signed by one of these keys.
    fn open_signed(directory: &Utf8Path, keys: &[PackageKey]) -> Result<Self, RepositoryError> {
        let file = directory.join("build.json");
        let text =
            fs_err::read(&file).map_err(|source| RepositoryError::Read { file: file.clone(), source })?;
        signature::verify(&file, &text, keys)?;
        Manifest::FORMAT
            .of_json(&text)
            .map_err(|later| RepositoryError::Later { file: file.clone(), later })?;
        let manifest: Manifest = serde_json::from_slice(&text)
            .map_err(|source| RepositoryError::Manifest { file: file.clone(), source })?;
        let outside = manifest.files().find(|named| !is_below(named)).cloned();
        match outside {
            None => Ok(Self { manifest, directory: directory.to_owned() }),
            Some(named) => Err(RepositoryError::Outside { file, named }),
        }
    }

    /// Rejects a package set that is in the directory of another release, distribution or architecture. A signature
    /// cannot detect this: it only proves who built the packages.
    fn verify_location(&self, repo: &Utf8Path) -> Result<(), RepositoryError> {
        let Manifest { release, distro, arch, .. } = &self.manifest;
        let built_for = format!("{release}/{distro}/{arch}");
        if self.directory.strip_prefix(repo).is_ok_and(|place| place.as_str() == built_for) {
            return Ok(());
        }
        Err(RepositoryError::Misplaced { directory: self.directory.clone(), built_for })
    }

    /// Finds an RPM by name.
    pub fn find(&self, name: &PackageName) -> Option<&BuiltPackage> {
        self.manifest.packages.iter().find(|package| package.nevra.name == *name)
    }

    /// Returns the version of the package `needed` that `package` was built against. Returns `None` if the manifest
    /// records no such dependency. Returns `Some(Err(()))` if the dependency is recorded, but this package set does not
    /// contain that build of `needed`.
    pub fn built_with(&self, package: &str, needed: &str) -> Option<Result<&str, ()>> {
        let key = self.manifest.builds.get(package)?.needs.get(needed)?;
        let build = self.manifest.builds.get(needed).filter(|build| build.key == *key);
        Some(build.map(|build| build.version.as_str()).ok_or(()))
    }

    /// Returns the digests of the packages in `names` that this set contains.
    pub fn digests(&self, names: &BTreeSet<PackageName>) -> impl Iterator<Item = Digest> {
        names.iter().filter_map(|name| Some(self.find(name)?.sha256))
    }

    /// Returns the path and content of each `repodata/` file (the metadata for dnf and yum), after verifying its digest
    /// against the manifest.
    ///
    /// # Errors
    /// A digest differs, or a file is not regular or cannot be read.
    pub fn repodata(&self) -> Result<Vec<(Utf8PathBuf, Vec<u8>)>, RepositoryError> {
        let verified = |(path, expected): (&Utf8PathBuf, &Digest)| {
            let (file, mut bytes) = (self.directory.join(path), Vec::new());
            local::open_regular(&file)
                .and_then(|opened| opened.take(REPODATA_LIMIT).read_to_end(&mut bytes))
                .map_err(|source| RepositoryError::Read { file: file.clone(), source })?;
            let (found, expected) = (Digest::of(&bytes).to_string(), expected.to_string());
            if found != expected {
                return Err(RepositoryError::Differs { file, what: "SHA-256", found, expected });
            }
            Ok((path.clone(), bytes))
        };
        self.manifest.repodata.iter().map(verified).collect()
    }

    pub fn path(&self, package: &BuiltPackage) -> Utf8PathBuf {
        self.directory.join(&package.file)
    }

    /// Verifies the size and digest of an RPM against the manifest.
    ///
    /// # Errors
    /// The size or digest differs, or the file cannot be read.
    pub fn verify(&self, package: &BuiltPackage) -> Result<VerifiedPackage, RepositoryError> {
        self.verify_file(&package.file, package.size, package.sha256)
    }

    /// Like [`PackageSet::verify`], but takes the path, size and digest directly, so it also works for source RPMs.
    ///
    /// # Errors
    /// The size or digest differs, or the file is not regular or cannot be read.
    pub fn verify_file(
        &self,
        file: &Utf8Path,
        size: u64,
        sha256: Digest,
    ) -> Result<VerifiedPackage, RepositoryError> {
        let file = self.directory.join(file);
        let read = |source| RepositoryError::Read { file: file.clone(), source };
        let differs = |what, found: String, expected: String| {
            Err(RepositoryError::Differs { file: file.clone(), what, found, expected })
        };
        let rpm = local::open_regular(&file).map_err(read)?;
        let found = rpm.metadata().map_err(read)?.len();
        if found != size {
            return differs("size", format!("{found} bytes"), format!("{size} bytes"));
        }
        let mut bytes = (&rpm).take(size);
        // Read the headers once, and use the same bytes for the digest and for the result. If they were read twice, the
        // file could change in between.
        let mut start = Vec::new();
        let has_headers = header::read(&mut bytes.by_ref().take(header::LIMIT), &mut start).map_err(read)?;
        let digest = Digest::of_reader(start.as_slice().chain(bytes)).map_err(read)?;
        if digest != sha256 {
            return differs("SHA-256", digest.to_string(), sha256.to_string());
        }
        let file = Arc::new(PackageFile::verified(file, rpm));
        Ok(VerifiedPackage { header: has_headers.then(|| start.into()), file })
    }
}

/// Whether a relative path stays below its base directory.
fn is_below(path: &Utf8Path) -> bool {
    path.components().all(|part| matches!(part, Utf8Component::Normal(_))) && !path.as_str().is_empty()
}

/// Lists the subdirectories of a directory, sorted and without hidden ones. Returns none if it does not exist.
fn directories(directory: &Utf8Path) -> Result<Vec<Utf8PathBuf>, RepositoryError> {
    let read = |source| RepositoryError::Read { file: directory.to_owned(), source };
    let entries = match directory.read_dir_utf8() {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(read(error)),
    };
    let mut directories = Vec::new();
    for entry in entries {
        let entry = entry.map_err(read)?;
        if entry.file_type().map_err(read)?.is_dir() && !entry.file_name().starts_with('.') {
            directories.push(entry.into_path());
        }
    }
    directories.sort();
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use model::diagnostic::Explain as _;

    const BYTES: &str = "not really an RPM";

    /// A repository with one package for each of `sets`: distribution, architecture, and the hosts' `ID`.
    fn repository(sets: &[(&str, &str, &str)]) -> (tempfile::TempDir, Utf8PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let root = Utf8PathBuf::from_path_buf(directory.path().to_owned()).unwrap();
        for (distro, arch, id) in sets {
            let set = root.join("lab").join(distro).join(arch);
            fs_err::create_dir_all(&set).unwrap();
            fs_err::create_dir_all(root.join("lab").join(distro).join(".work-x")).unwrap();
            let package = BuiltPackage {
                nevra: format!("mesos-0.28.2-1.{arch}").parse().unwrap(),
                file: "mesos.rpm".into(),
                size: BYTES.len() as u64,
                sha256: Digest::of(BYTES),
                header_sha1: "0".repeat(40),
                contents: None,
                programs: Vec::new(),
                license: "MIT".to_owned(),
                requires: BTreeSet::new(),
            };
            let manifest = Manifest {
                release: "lab".to_owned(),
                distro: (*distro).to_owned(),
                arch: (*arch).to_owned(),
                packages: vec![package],
                hosts: Some(HostMatch { id: (*id).to_owned(), like: Vec::new(), version_id: Vec::new() }),
                builds: BTreeMap::new(),
                backend: "host".to_owned(),
                tool: "0".to_owned(),
                source_date_epoch: 1,
                identity: None,
                signed_by: None,
                repodata: BTreeMap::new(),
            };
            fs_err::write(set.join("build.json"), serde_json::to_string(&manifest).unwrap()).unwrap();
            fs_err::write(set.join("mesos.rpm"), BYTES).unwrap();
        }
        (directory, root)
    }

    #[test]
    fn what_is_required_is_followed_to_its_end() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let mut repository = Repository::open(&root, "lab").unwrap();
        let set = &mut Arc::make_mut(&mut repository.sets[0]).manifest.packages;
        let [mesos, glog, gflags] =
            ["mesos", "glog", "gflags"].map(|name| name.parse::<PackageName>().unwrap());
        for (name, requires) in [(&glog, &gflags), (&gflags, &glog)] {
            let nevra = format!("{name}-1-1.x86_64").parse().unwrap();
            set.push(BuiltPackage { nevra, requires: [requires.clone()].into(), ..set[0].clone() });
        }
        set[0].requires.insert(glog.clone());
        assert_eq!(repository.required_by([&mesos]), [&gflags, &glog].into());
        assert_eq!(repository.required_by([]), BTreeSet::new());
    }

    fn os<'a>(id: &'a str, id_like: &'a str, version_id: &'a str) -> OsRelease<'a> {
        OsRelease { id, id_like, version_id }
    }

    #[test]
    fn the_set_for_a_host_is_the_one_that_is_meant() {
        let (_directory, root) = repository(&[
            ("debian12", "x86_64", "debian"),
            ("el8", "x86_64", "rocky"),
            ("el8", "aarch64", "rocky"),
        ]);
        let mut repository = Repository::open(&root, "lab").unwrap();
        let distro = |repository: &Repository, arch, id| {
            repository.for_host(arch, os(id, "", "1")).map(|set| set.manifest.distro.clone())
        };
        assert_eq!(repository.sets().len(), 3);
        assert_eq!(distro(&repository, "x86_64", "rocky").unwrap(), "el8");
        assert_eq!(distro(&repository, "x86_64", "debian").unwrap(), "debian12");
        let error = distro(&repository, "aarch64", "debian").unwrap_err().explanation().to_string();
        insta::assert_snapshot!(error.replace(root.as_str(), "dist"), @r"
        release `lab` in dist has no packages for debian 1 aarch64, only for debian12 x86_64, el8 aarch64, el8 x86_64
        Build them with that distribution's profile: calico-mesos-install build --release lab --distro PROFILE --out dist
        ");
        // Built before package sets recorded their target distribution.
        repository.sets.iter_mut().for_each(|set| Arc::make_mut(set).manifest.hosts = None);
        assert_eq!(
            distro(&repository, "aarch64", "debian").unwrap(),
            "el8",
            "the only one for its architecture"
        );
        assert!(distro(&repository, "x86_64", "debian").is_err(), "nothing says which of the two");
    }

    /// An untrusted `build.json` must not make the tool read other local files, or an endless one.
    #[test]
    fn only_regular_files_below_the_directory_are_read() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let set = root.join("lab/debian12/x86_64");
        let manifest = set.join("build.json");
        let text = fs_err::read_to_string(&manifest).unwrap();
        for outside in ["/etc/shadow", "../mesos.rpm", ""] {
            fs_err::write(&manifest, text.replace("mesos.rpm", outside)).unwrap();
            let error = PackageSet::open(&set).unwrap_err();
            assert!(matches!(error, RepositoryError::Outside { .. }), "{outside}: {error}");
        }
        fs_err::write(&manifest, text.replace("\"size\":17", "\"size\":0")).unwrap();
        let package = set.join("mesos.rpm");
        fs_err::remove_file(&package).unwrap();
        std::os::unix::fs::symlink("/dev/zero", &package).unwrap();
        let set = PackageSet::open(&set).unwrap();
        assert_eq!(set.manifest.packages[0].size, 0);
        let error = set.verify(&set.manifest.packages[0]).unwrap_err().explanation().to_string();
        assert!(error.contains("not a regular file"), "{error}");
    }

    /// A signature stays valid when its set is copied.
    #[test]
    fn a_set_is_not_taken_for_another_one() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let set = root.join("lab/debian12/x86_64");
        for place in ["lab/el8/x86_64", "lab/debian12/aarch64", "0.28/debian12/x86_64"] {
            let other = root.join(place);
            fs_err::create_dir_all(other.parent().unwrap()).unwrap();
            fs_err::rename(&set, &other).unwrap();
            let error = Repository::open(&root, &place[..place.find('/').unwrap()])
                .unwrap_err()
                .explanation()
                .to_string();
            let expected = format!("the packages in {other} were built for lab/debian12/x86_64, which");
            assert!(error.starts_with(&expected), "{error}");
            fs_err::rename(&other, &set).unwrap();
        }
        Repository::open(&root, "lab").unwrap();
    }

    #[test]
    fn a_verified_package_is_not_read_again() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let repository = Repository::open(&root, "lab").unwrap();
        let set = &*repository.sets()[0];
        let package = &set.manifest.packages[0];
        let mut verified = VerifiedPackages::default();
        verified.add([(set, package), (set, package)], &[]).unwrap();
        let VerifiedPackage { header, file } = verified.get(package.sha256).unwrap();
        assert_eq!(*header, None, "it is no RPM");
        file.open().unwrap();
        fs_err::remove_file(file.path()).unwrap();
        verified.add([(set, package)], &[]).unwrap();
        assert!(VerifiedPackages::default().add([(set, package)], &[]).is_err());
    }

    /// Other users may write to the repository while the operator is reading the plan.
    #[test]
    fn no_other_file_takes_the_place_of_a_verified_package() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let repository = Repository::open(&root, "lab").unwrap();
        let set = &*repository.sets()[0];
        let package = &set.manifest.packages[0];
        let mut verified = VerifiedPackages::default();
        verified.add([(set, package)], &[]).unwrap();
        let file = &verified.get(package.sha256).unwrap().file;
        assert!(PackageFile::new(file.path().to_owned()).open().is_err(), "it was never verified");
        let secret = root.join("secret");
        fs_err::write(&secret, "secret").unwrap();
        fs_err::remove_file(file.path()).unwrap();
        std::os::unix::fs::symlink(&secret, file.path()).unwrap();
        for _ in 0..2 {
            assert_eq!(std::io::read_to_string(file.open().unwrap()).unwrap(), BYTES);
        }
    }

    #[test]
    fn an_empty_repository_names_the_command_that_fills_it() {
        let (_directory, root) = repository(&[]);
        let error = Repository::open(&root, "lab")
            .unwrap_err()
            .explanation()
            .to_string()
            .replace(root.as_str(), "dist");
        insta::assert_snapshot!(error, @r"
        dist has no packages for release `lab`
        Build them: calico-mesos-install build --release lab --out dist
        If they are in another directory, set `repo` under [packages].
        ");
    }

    #[test]
    fn a_changed_package_is_refused_with_both_digests() {
        let (_directory, root) = repository(&[("debian12", "x86_64", "debian")]);
        let repository = Repository::open(&root, "lab").unwrap();
        let set = &repository.sets()[0];
        let package = set.find(&"mesos".parse().unwrap()).unwrap();
        assert!(set.find(&"mesos-devel".parse().unwrap()).is_none());
        set.verify(package).unwrap();
        let changed = BYTES.replace("really", "raelly");
        fs_err::write(set.path(package), &changed).unwrap();
        let error = set.verify(package).unwrap_err().explanation().to_string();
        assert!(error.contains(&Digest::of(BYTES).to_string()), "{error}");
        assert!(error.contains(&Digest::of(&changed).to_string()), "{error}");
        fs_err::write(set.path(package), "short").unwrap();
        let error = set.verify(package).unwrap_err().explanation().to_string().replace(root.as_str(), "dist");
        insta::assert_snapshot!(error, @r"
        dist/lab/debian12/x86_64/mesos.rpm is not the package that was built: its size is 5 bytes, but build.json lists 17 bytes
        Rebuild it, or copy the repository again from the machine that built it.
        ");
        fs_err::remove_file(set.path(package)).unwrap();
        assert!(matches!(set.verify(package), Err(RepositoryError::Read { .. })));
    }
}
