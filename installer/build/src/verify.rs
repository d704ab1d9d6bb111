//! Builds the packages of a repository again and compares the results.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};

use super::explain::differences;
use super::{BuildError, BuildEvent, Request, Summary, build};
use local::program;
use model::diagnostic::{Explain as _, Explanation};
use repository::{PackageBuild, PackageSet};

/// Rebuilds every package of the repository in `directory` in a temporary directory, and compares the RPMs. Signatures
/// are ignored.
///
/// # Errors
/// The repository does not exist or cannot be built.
pub fn verify(
    request: &Request<'_>,
    directory: &Utf8Path,
    observe: &(dyn Fn(BuildEvent) + Sync),
) -> Result<Summary, BuildError> {
    let old = open(directory, request)?;
    let scratch = tempfile::Builder::new().prefix("calico-mesos-install-verify-").tempdir();
    let scratch = scratch.map_err(|source| BuildError::io("creating a temporary build directory", source))?;
    let out = Utf8PathBuf::from_path_buf(scratch.path().to_owned()).map_err(|path| {
        BuildError::DirectoryName { directory: path.to_string_lossy().into_owned().into() }
    })?;
    let packages: Vec<String> = old.manifest.builds.keys().map(ToString::to_string).collect();
    let again = Request {
        release: &old.manifest.release,
        distro: Some(&old.manifest.distro),
        packages: &packages,
        out: &out,
        sign: None,
        ..*request
    };
    let summary = build(&again, observe)?;
    let new = PackageSet::open(&summary.directory).map_err(|error| BuildError::Verify {
        directory: summary.directory.clone(),
        problem: error.into(),
    })?;
    let mut different = 0;
    for (package, build) in
        old.manifest.builds.iter().filter(|(name, _)| !summary.missing.contains_key(*name))
    {
        let built = new.manifest.builds.get(package);
        for (file, compared) in compare(&old, build, &new, built)? {
            different += usize::from(!compared.is_empty());
            observe(BuildEvent::Compared { file, differences: compared });
        }
    }
    Ok(Summary { directory: old.directory, different, ..summary })
}

/// Opens the repository in or below `directory`. If there are several, opens the one for the requested release and
/// distribution.
fn open(directory: &Utf8Path, request: &Request<'_>) -> Result<PackageSet, BuildError> {
    let fail = |problem: Explanation| BuildError::Verify { directory: directory.to_owned(), problem };
    let mut found: Vec<Utf8PathBuf> = walkdir::WalkDir::new(directory)
        .max_depth(4)
        .into_iter()
        .filter_entry(|entry| entry.depth() == 0 || !entry.file_name().to_string_lossy().starts_with('.'))
        .filter_map(|entry| Utf8PathBuf::from_path_buf(entry.ok()?.into_path()).ok())
        .filter(|path| path.file_name() == Some("build.json"))
        .filter_map(|path| Some(path.parent()?.to_owned()))
        .collect();
    let wanted = |set: &Utf8PathBuf| {
        let has =
            |part: Option<&str>| part.is_none_or(|part| set.components().any(|found| found.as_str() == part));
        has(Some(request.release).filter(|release| !release.is_empty())) && has(request.distro)
    };
    if found.len() > 1 {
        found.retain(wanted);
    }
    match found.as_slice() {
        [only] => PackageSet::open(only).map_err(|error| fail(error.into())),
        [] => Err(fail(Explanation::new(
            "The directory contains no build.json.",
            "Pass the directory that `build --out` wrote to.",
        ))),
        several => {
            let names: Vec<_> = several.iter().map(|path| format!("  {path}")).collect();
            Err(fail(Explanation::new(
                "The directory contains several builds.",
                format!("Pass one of them:\n{}", names.join("\n")),
            )))
        }
    }
}

/// Compares each RPM of the original `build` with the same RPM from the rebuild, `built`. Returns each file with a list
/// of its differences.
fn compare(
    old: &PackageSet,
    build: &PackageBuild,
    new: &PackageSet,
    built: Option<&PackageBuild>,
) -> Result<Vec<(Utf8PathBuf, Vec<String>)>, BuildError> {
    let header = |set: &PackageSet, file: &Utf8PathBuf| {
        let mut packages = set.manifest.packages.iter();
        packages.find(|package| package.file == *file).map(|package| package.header_sha1.clone())
    };
    let mut files: Vec<_> =
        build.rpms.iter().map(|file| (file, header(old, file), header(new, file))).collect();
    if let Some(source) = &build.source_rpm {
        let again = built.and_then(|built| built.source_rpm.as_ref());
        let again = again.filter(|again| again.file == source.file).map(|again| again.header_sha1.clone());
        files.push((&source.file, Some(source.header_sha1.clone()), again));
    }
    let mut compared = Vec::new();
    for (file, before, after) in files {
        let mut found = match (&before, &after) {
            (Some(before), Some(after)) if before == after => Vec::new(),
            (_, Some(_)) => rpm_differences(&old.directory.join(file), &new.directory.join(file))?,
            (_, None) => vec!["the rebuild did not produce this file".to_owned()],
        };
        if !found.is_empty() {
            let inputs = built.map(|built| differences(build, built)).unwrap_or_default();
            found.extend(inputs.iter().map(|input| format!("changed build input: {input}")));
        }
        // Do not rely on the manifest alone: also check that the RPM file on disk matches its manifest entry.
        let damaged = old.manifest.packages.iter().find(|package| package.file == *file);
        found.extend(
            damaged
                .and_then(|package| old.verify(package).err())
                .map(|error| error.explanation().to_string()),
        );
        compared.push((file.clone(), found));
    }
    Ok(compared)
}

/// The differing files and header tags of two RPMs.
fn rpm_differences(old: &Utf8Path, new: &Utf8Path) -> Result<Vec<String>, BuildError> {
    let files = differ("", &inside(old)?, &inside(new)?);
    let tags = differ("tag ", &tags(old)?, &tags(new)?);
    let found: Vec<String> = files.into_iter().chain(tags).collect();
    // If all tags are equal although the headers differ, only the order of entries can differ.
    Ok(if found.is_empty() { vec!["the headers differ".to_owned()] } else { found })
}

fn differ(kind: &str, old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Vec<String> {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let differing = names.into_iter().filter(|name| old.get(*name) != new.get(*name));
    let show = |name: &String| {
        let value = |of: &BTreeMap<String, String>| {
            of.get(name).map_or_else(|| "nothing".to_owned(), |value| value.chars().take(120).collect())
        };
        format!("{kind}{name}: {} → {}", value(old), value(new))
    };
    differing.map(show).collect()
}

/// Digest, mode, owner and timestamp of every file in an RPM.
fn inside(rpm: &Utf8Path) -> Result<BTreeMap<String, String>, BuildError> {
    let format = "[%{FILENAMES}\\t%{FILEDIGESTS} %{FILEMODES:octal} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILEMTIMES} %{FILELINKTOS}\\n]";
    let text = query(rpm, &["--queryformat", format])?;
    let read = |line: &str| {
        line.split_once('\t').map(|(name, value)| (name.to_owned(), value.trim_end().to_owned()))
    };
    Ok(text.lines().filter_map(read).collect())
}

/// The header tags of an RPM, except those derived from other content, such as sizes, digests and signatures.
fn tags(rpm: &Utf8Path) -> Result<BTreeMap<String, String>, BuildError> {
    const FOLLOW: [&str; 18] = [
        "Sigsize",
        "Sigmd5",
        "Sigpgp",
        "Siggpg",
        "Rsaheader",
        "Dsaheader",
        "Sha1header",
        "Sha256header",
        "Longsigsize",
        "Filedigests",
        "Filemtimes",
        "Filemodes",
        "Filesizes",
        "Size",
        "Archivesize",
        "Payloadsha256",
        "Payloadsha256alt",
        "Headerimmutable",
    ];
    Ok(read_tags(&query(rpm, &["--xml"])?)
        .into_iter()
        .filter(|(name, _)| !FOLLOW.contains(&&**name))
        .collect())
}

fn read_tags(xml: &str) -> BTreeMap<String, String> {
    let mut tags = BTreeMap::new();
    for part in xml.split("<rpmTag name=\"").skip(1) {
        let Some((name, rest)) = part.split_once("\">") else { continue };
        let body = rest.split("</rpmTag>").next().unwrap_or_default();
        let values = body.split(['<', '>']).skip(2).step_by(4).map(str::trim);
        tags.insert(name.to_owned(), values.collect::<Vec<_>>().join(" "));
    }
    tags
}

fn query(rpm: &Utf8Path, arguments: &[&str]) -> Result<String, BuildError> {
    let mut command = program::command("rpm");
    command.args(["--query", "--nosignature", "--package"]).args(arguments).arg(rpm);
    Ok(program::capture(&mut command, &format!("reading {rpm}"))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_read() {
        let xml = "<rpmHeader>\n  <rpmTag name=\"Name\">\n\t<string>mesos</string>\n  </rpmTag>\n\
                   <rpmTag name=\"Dirnames\">\n\t<string>/usr</string>\n\t<string>/etc</string>\n  </rpmTag>\n</rpmHeader>\n";
        let tags = read_tags(xml);
        assert_eq!((tags["Name"].as_str(), tags["Dirnames"].as_str()), ("mesos", "/usr /etc"));
        let mut other = tags.clone();
        other.insert("Name".to_owned(), "marathon".to_owned());
        other.insert("Epoch".to_owned(), "1".to_owned());
        assert_eq!(differ("tag ", &tags, &other), ["tag Epoch: nothing → 1", "tag Name: mesos → marathon"]);
    }
}
