//! Debian packages used as build sources. apt downloads and verifies them.
//!
//! The packages are cached by name and version. They are unpacked inside a build, never installed.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};

use super::SourceError;
use local::program::{self, ProgramError};
use model::diagnostic::Explanation;

#[derive(Debug, Clone)]
pub(super) struct Deb {
    pub(super) package: String,
    /// The package's full version, with epoch and Debian revision.
    pub(super) version: String,
    /// The path of the `.deb` file in the download cache.
    pub(super) path: Utf8PathBuf,
}

impl Deb {
    fn new(package: &str, version: &str, directory: &Utf8Path) -> Self {
        let mut deb =
            Self { package: package.to_owned(), version: version.to_owned(), path: Utf8PathBuf::new() };
        deb.path = directory.join(deb.file_name());
        deb
    }

    /// Returns the file name `name_version.deb`. The epoch's `:` is replaced by `_`, because it is special in an RPM
    /// spec.
    pub(super) fn file_name(&self) -> String {
        format!("{}_{}.deb", self.package, self.version.replace(':', "_"))
    }

    /// The upstream version, without epoch, Debian revision and the suffix of repacked sources.
    pub(super) fn upstream_version(&self) -> &str {
        let version = self.version.split_once(':').map_or(&*self.version, |(_, version)| version);
        let version = version.rsplit_once('-').map_or(version, |(upstream, _)| upstream);
        ["+dfsg", "+ds"].iter().find_map(|mark| Some(version.split_once(mark)?.0)).unwrap_or(version)
    }
}

/// Downloads the versions of `packages` that apt would install, unless they are already cached. The inner error
/// describes a problem that the operator can fix, and includes help text.
pub(super) fn obtain(
    packages: &BTreeSet<String>,
    cache: &Utf8Path,
    offline: bool,
) -> Result<Result<Vec<Deb>, Explanation>, SourceError> {
    let directory = cache.join("debs");
    fs_err::create_dir_all(&directory)
        .map_err(|source| SourceError::io(format!("creating {directory}"), source))?;
    let candidates = candidates(packages, cache)?;
    let unknown: Vec<_> = packages.iter().filter(|name| !candidates.contains_key(*name)).cloned().collect();
    if !unknown.is_empty() {
        return Ok(Err(Explanation::new(
            format!("apt has no package {}", unknown.join(", ")),
            "Update the package lists: apt-get update",
        )));
    }
    let debs: Vec<_> = candidates.iter().map(|(name, version)| Deb::new(name, version, &directory)).collect();
    let missing: Vec<_> = debs.iter().filter(|deb| !deb.path.exists()).collect();
    if offline && let Some(deb) = missing.first() {
        let file = deb.file_name();
        return Ok(Err(format!(
            "{file} is not in the cache {directory}, and --offline prevents downloading it"
        )
        .into()));
    }
    if !missing.is_empty()
        && let Err(error) = download(&missing, cache, &directory)
    {
        return match error {
            SourceError::Process(ProgramError::Failed { stderr, .. }) => Ok(Err(Explanation::new(
                format!("apt could not download the packages: {stderr}"),
                "Update the package lists (apt-get update), or check the network.",
            ))),
            other => Err(other),
        };
    }
    Ok(Ok(debs))
}

/// Whether the cache already has each of `packages`, in the version that apt would install.
pub(super) fn is_here(packages: &BTreeSet<String>, cache: &Utf8Path) -> bool {
    let directory = cache.join("debs");
    candidates(packages, cache).is_ok_and(|found| {
        let here = |name: &String| {
            found.get(name).is_some_and(|version| Deb::new(name, version, &directory).path.exists())
        };
        packages.iter().all(here)
    })
}

/// Returns the version that apt would install for each package. Packages that apt does not know are left out.
fn candidates(
    packages: &BTreeSet<String>,
    cache: &Utf8Path,
) -> Result<BTreeMap<String, String>, SourceError> {
    let directory = cache.join("apt");
    fs_err::create_dir_all(&directory)
        .map_err(|source| SourceError::io(format!("creating {directory}"), source))?;
    let mut policy = program("apt-cache", cache);
    policy.args(["policy", "--"]).args(packages);
    Ok(parse_policy(&program::capture(&mut policy, "querying Debian package versions")?))
}

fn parse_policy(text: &str) -> BTreeMap<String, String> {
    let mut candidates = BTreeMap::new();
    let mut package = "";
    for line in text.lines() {
        if !line.starts_with(' ') {
            package = line.trim_end_matches(':');
        } else if let Some(version) = line.trim().strip_prefix("Candidate: ").filter(|v| *v != "(none)") {
            candidates.insert(package.to_owned(), version.to_owned());
        }
    }
    candidates
}

/// Downloads to a temporary directory first, so that the cache only ever contains complete files.
fn download(debs: &[&Deb], cache: &Utf8Path, directory: &Utf8Path) -> Result<(), SourceError> {
    let io = |source| SourceError::io(format!("saving Debian packages in {directory}"), source);
    let scratch = tempfile::Builder::new().prefix(".download-").tempdir_in(directory).map_err(io)?;
    let mut apt = program("apt-get", cache);
    // Download as root, because apt's unprivileged sandbox user cannot write to a cache directory that belongs to
    // another user.
    apt.args(["-o", "APT::Sandbox::User=root", "-qq", "download"])
        .args(debs.iter().map(|deb| format!("{}={}", deb.package, deb.version)))
        .current_dir(scratch.path());
    program::capture(&mut apt, "downloading Debian packages")?;
    for entry in fs_err::read_dir(scratch.path()).map_err(io)? {
        let entry = entry.map_err(io)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // apt names files `name_version_arch.deb`, and package names contain no `_`.
        let package = name.split('_').next();
        if let Some(deb) = debs.iter().find(|deb| Some(&*deb.package) == package) {
            fs_err::rename(entry.path(), &deb.path).map_err(io)?;
        }
    }
    match debs.iter().find(|deb| !deb.path.exists()) {
        Some(deb) => Err(io(std::io::Error::other(format!("apt-get did not download {}", deb.package)))),
        None => Ok(()),
    }
}

/// Returns an apt command that uses a private index cache. Some systems disable apt's own index cache, and without one
/// each call takes a second longer.
fn program(name: &str, cache: &Utf8Path) -> std::process::Command {
    let mut command = program::command(name);
    command
        .args(["-o", &format!("Dir::Cache::pkgcache={cache}/apt/pkgcache.bin")])
        .args(["-o", &format!("Dir::Cache::srcpkgcache={cache}/apt/srcpkgcache.bin")])
        .env("LC_ALL", "C");
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn candidates_are_read_from_the_policy() {
        let text = "etcd:\n  Installed: (none)\n  Candidate: (none)\n  Version table:\n\
                    netty:\n  Installed: (none)\n  Candidate: 1:4.1.48-7+deb12u2\n  Version table:\n     1:4.1 500\n";
        let found = parse_policy(text);
        assert_eq!(found.len(), 1);
        let deb = Deb::new("netty", &found["netty"], Utf8Path::new("/c"));
        assert_eq!(deb.upstream_version(), "4.1.48");
        assert_eq!(deb.path, "/c/netty_1_4.1.48-7+deb12u2.deb");
        assert_eq!(
            Deb::new("a", "20.10.24+dfsg1-1+deb12u1", Utf8Path::new("/")).upstream_version(),
            "20.10.24"
        );
        assert_eq!(Deb::new("a", "2.0~rc1-1-3", Utf8Path::new("/")).upstream_version(), "2.0~rc1-1");
    }
}
