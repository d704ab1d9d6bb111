//! The metadata of a repository.
//!
//! ```text
//! repodata/            metadata for dnf and yum; source RPMs have their own in SRPMS/
//! *.repo               a file for /etc/yum.repos.d
//! sbom/                an SPDX document for each package
//! provenance/          an in-toto statement for each package
//! rpmlint/             a report for each package
//! build.json           the manifest
//! SHA256SUMS           the digests of all other files
//! *.asc, RPM-GPG-KEY-… signatures and the public key, in a signed repository
//! ```

use std::collections::BTreeMap;

use camino::{Utf8Path, Utf8PathBuf};
use fs_err as fs;
use serde_json::Value;

use super::sign::{PUBLIC_KEY, Signer};
use super::{BuildError, provenance, sbom};
use local::program;
use model::Digest;
use repository::Manifest;

/// The subdirectory of source RPMs. It is a separate yum repository with its own metadata.
pub(super) const SOURCES: &str = "SRPMS";

/// The name of the checksum file, which lists the digests of all other files in the repository.
pub(super) const SUMS: &str = "SHA256SUMS";

/// Writes all metadata of a repository, and records the digests of `repodata/` in `manifest`.
pub(super) fn write(
    stage: &Utf8Path,
    manifest: &mut Manifest,
    signer: Option<&Signer>,
    base_url: Option<&str>,
) -> Result<(), BuildError> {
    let io = |source| BuildError::io(format!("writing {stage}"), source);
    for (package, build) in &manifest.builds {
        let document = sbom::document(manifest, package, build);
        json(&stage.join("sbom").join(format!("{package}.spdx.json")), &document).map_err(io)?;
        let statement = provenance::statement(manifest, package, build);
        json(&stage.join("provenance").join(format!("{package}.intoto.json")), &statement).map_err(io)?;
    }
    let epoch = manifest.source_date_epoch;
    createrepo(stage, epoch, &["--excludes", &format!("{SOURCES}/*")])?;
    createrepo(&stage.join(SOURCES), epoch, &[])?;
    if let Some(signer) = signer {
        fs::write(stage.join(PUBLIC_KEY), &signer.public_key).map_err(io)?;
        signer.file(&stage.join("repodata/repomd.xml"))?;
        signer.file(&stage.join(SOURCES).join("repodata/repomd.xml"))?;
    }
    manifest.repodata = digests(stage, "repodata").map_err(io)?;
    let id = format!("calico-mesos-install-{}", manifest.release);
    let text = repo_file(manifest, &id, base_url, signer.is_some());
    fs::write(stage.join(format!("{id}.repo")), text).map_err(io)?;
    let mut build = serde_json::to_value(manifest).map_err(|error| io(error.into()))?;
    build["format"] = Manifest::FORMAT.0.into();
    json(&stage.join("build.json"), &build).map_err(io)?;
    // The format of `sha256sum --check`.
    let sums =
        digests(stage, "").map_err(io)?.into_iter().map(|(name, digest)| format!("{digest}  {name}\n"));
    fs::write(stage.join(SUMS), sums.collect::<String>()).map_err(io)?;
    if let Some(signer) = signer {
        signer.file(&stage.join("build.json"))?;
        signer.file(&stage.join(SUMS))?;
    }
    Ok(())
}

fn json(file: &Utf8Path, value: &Value) -> std::io::Result<()> {
    file.parent().map(fs::create_dir_all).transpose()?;
    let mut text = serde_json::to_string_pretty(value)?;
    text.push('\n');
    fs::write(file, text)
}

fn createrepo(directory: &Utf8Path, epoch: u64, more: &[&str]) -> Result<(), BuildError> {
    const DOING: &str = "writing the repository's metadata";
    let help = program::capture(program::command("createrepo_c").arg("--help"), DOING)?;
    let mut createrepo = program::command("createrepo_c");
    createrepo
        .args(["--quiet", "--no-database", "--revision", &epoch.to_string()])
        // This option was added in createrepo_c 0.12.1, but Enterprise Linux 7 has 0.10.
        .args(Some("--set-timestamp-to-revision").filter(|option| help.contains(option)))
        // Use gzip. Since createrepo_c 1.0 the default is zstd, which yum cannot read.
        .arg("--general-compress-type=gz")
        .args(more)
        .arg(directory);
    program::capture(&mut createrepo, DOING)?;
    Ok(())
}

/// The file for `/etc/yum.repos.d`, understood by dnf and by the yum of EL 7.
fn repo_file(manifest: &Manifest, id: &str, base_url: Option<&str>, signed: bool) -> String {
    let place = format!("{}/{}/{}", manifest.release, manifest.distro, manifest.arch);
    let url = match base_url {
        Some(base) => format!("{}/{place}", base.trim_end_matches('/')),
        None => format!("file:///srv/calico-mesos-install/{place}"),
    };
    let section = |id: &str, what: &str, url: &str, enabled: u8| {
        let mut text = format!(
            "[{id}]\nname=calico-mesos-install, release {}{what}\nbaseurl={url}\nenabled={enabled}\n",
            manifest.release
        );
        text.push_str(&match signed {
            true => format!(
                "gpgcheck=1\nrepo_gpgcheck=1\ngpgkey={}/{PUBLIC_KEY}\n",
                url.trim_end_matches(&format!("/{SOURCES}"))
            ),
            false => "# Build with --sign to have signatures to check.\ngpgcheck=0\n".to_owned(),
        });
        text
    };
    let sources = section(&format!("{id}-source"), ", sources", &format!("{url}/{SOURCES}"), 0);
    format!("{}\n{sources}", section(id, "", &url, 1))
}

/// Returns the digests of all files in `directory` below `stage`, keyed by their paths relative to `stage`.
fn digests(stage: &Utf8Path, directory: &str) -> std::io::Result<BTreeMap<Utf8PathBuf, Digest>> {
    let mut digests = BTreeMap::new();
    for entry in walkdir::WalkDir::new(stage.join(directory)) {
        let entry = entry?;
        let path = Utf8PathBuf::from_path_buf(entry.path().to_owned());
        if let (true, Ok(path)) = (entry.file_type().is_file(), path) {
            let name = path.strip_prefix(stage).unwrap_or(&path);
            digests.insert(name.to_owned(), Digest::of_reader(fs::File::open(&path)?)?);
        }
    }
    Ok(digests)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Manifest {
        let text = r#"{"release": "lab", "distro": "el8", "arch": "x86_64", "packages": []}"#;
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn the_file_for_yum_checks_signatures_where_there_are_any() {
        let text = repo_file(&manifest(), "x", Some("https://packages.example.org/"), true);
        insta::assert_snapshot!(text, @"
        [x]
        name=calico-mesos-install, release lab
        baseurl=https://packages.example.org/lab/el8/x86_64
        enabled=1
        gpgcheck=1
        repo_gpgcheck=1
        gpgkey=https://packages.example.org/lab/el8/x86_64/RPM-GPG-KEY-calico-mesos-install

        [x-source]
        name=calico-mesos-install, release lab, sources
        baseurl=https://packages.example.org/lab/el8/x86_64/SRPMS
        enabled=0
        gpgcheck=1
        repo_gpgcheck=1
        gpgkey=https://packages.example.org/lab/el8/x86_64/RPM-GPG-KEY-calico-mesos-install
        ");
        let plain = repo_file(&manifest(), "x", None, false);
        assert!(plain.contains("baseurl=file:///srv/calico-mesos-install/lab/el8/x86_64\n"), "{plain}");
        assert!(plain.contains("gpgcheck=0") && !plain.contains("gpgkey"), "{plain}");
    }
}
