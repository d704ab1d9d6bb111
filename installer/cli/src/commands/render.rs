//! `render`: writes every host's rendered files to a directory.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::time::Instant;
use std::{fs, io};

use camino::{Utf8Path, Utf8PathBuf};

use super::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::{Paint as _, eprintln, json_line, println};
use crate::support::load;
use config::desired::{DesiredHost, ManagedBlock, ManagedFile};
use model::HostPath;
use model::diagnostic::{Explain, Explanation, quantity};
use repository::signature;

/// The marker file that identifies a directory written by `render`.
const MARK: &str = ".made-by-calico-mesos-install-render";
const MARK_TEXT: &str =
    "This folder was written by `calico-mesos-install render`, which replaces it as a whole.\n";

/// Arguments of `render`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The inventory file, or `-` for standard input.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    inventory: Utf8PathBuf,
    /// The output directory, which gets each file as `<host>/<path>`. It is created, or replaced if an earlier `render`
    /// wrote it.
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    out: Utf8PathBuf,
}

/// Why the output directory was not written.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{0} is not empty, and was not written by an earlier `render`")]
    Foreign(Utf8PathBuf),
    #[error("{0} contains no secrets, so the files would turn authentication off")]
    NoSecrets(Utf8PathBuf),
    #[error("cannot write the rendered files to {directory}")]
    Io { directory: Utf8PathBuf, source: io::Error },
}

impl Explain for Error {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Foreign(..) => error.with_help("choose another directory, or empty this one first"),
            Self::NoSecrets(..) => error.with_help("restore the file; for a new cluster, `plan` fills it"),
            Self::Io { .. } => {
                error.with_help("check that the directory is writable and that the disk has free space")
            }
        }
    }
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let started = Instant::now();
    let mut loaded = load::load(common, &args.inventory)?;
    if loaded.cluster.mirrors.is_some() {
        let keys = loaded.inventory.packages.keys.iter().map(|key| &key.value);
        let keys = signature::read_keys(keys).map_err(Failure::usage)?;
        loaded.hosts.iter_mut().for_each(|host| host.set_keys(&keys));
    }
    let secrets = loaded.cluster.secrets_file.as_ref().filter(|_| loaded.cluster.uses_secrets());
    let is_empty =
        |file: &&Utf8PathBuf| fs_err::read(file).is_ok_and(|content| content.trim_ascii().is_empty());
    if let Some(secrets) = secrets.filter(is_empty) {
        return Err(Failure::usage(Error::NoSecrets(secrets.clone())));
    }
    write(&loaded.hosts, &args.out).map_err(Failure::usage)?;
    if let Some(secrets) = secrets.filter(|secrets| !secrets.exists()) {
        eprintln!(
            "{} credentials and the settings that use them are not rendered until `plan` or `apply` \
             creates {secrets}",
            "note:".cyan()
        );
    }
    if loaded.cluster.tls && loaded.cluster.hosts.iter().any(|host| host.credentials.is_none()) {
        eprintln!(
            "{} certificates and keys are not rendered until `plan` or `apply` issues them",
            "note:".cyan()
        );
    }
    let (hosts, files) = (loaded.hosts.len(), loaded.hosts.iter().map(|host| host.files.len()).sum());
    if common.json {
        json_line(&Summary { files: Some(files), ..Summary::without_hosts("render", started) });
    } else {
        println!("{}: {} for {}", args.out, quantity(files, "file"), quantity(hosts, "host"));
    }
    Ok(Exit::Done)
}

/// Writes the files to a temporary directory, and replaces `out` only once all are complete.
fn write(hosts: &[DesiredHost], out: &Utf8Path) -> Result<(), Error> {
    let failed = |source| Error::Io { directory: out.to_owned(), source };
    let replaces = is_there(out)?;
    // If `out` is a symbolic link, keep the link and replace the directory that it points to.
    let out = if replaces { &out.canonicalize_utf8().map_err(failed)? } else { out };
    let parent = match out.parent() {
        Some(parent) if !parent.as_str().is_empty() => parent,
        _ => Utf8Path::new("."),
    };
    fs_err::create_dir_all(parent).map_err(failed)?;
    let work = tempfile::Builder::new()
        .prefix(".render-")
        .permissions(fs::Permissions::from_mode(0o755))
        .tempdir_in(parent)
        .map_err(failed)?;
    let new =
        Utf8Path::from_path(work.path()).ok_or_else(|| failed(io::ErrorKind::InvalidFilename.into()))?;
    write_all(hosts, new).map_err(failed)?;
    if replaces {
        local::exchange(new, out).map_err(failed)?;
        // The temporary directory now contains the old files, so delete it.
        work.close().map_err(failed)
    } else {
        fs_err::rename(new, out).map_err(failed)?;
        let _gone = work.keep();
        Ok(())
    }
}

/// Whether the output directory `out` exists. Fails if it must not be replaced, because it has contents that `render`
/// did not write.
fn is_there(out: &Utf8Path) -> Result<bool, Error> {
    let failed = |source| Error::Io { directory: out.to_owned(), source };
    match fs_err::read_dir(out) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(failed(error)),
        Ok(mut entries) => {
            let empty = entries.next().is_none();
            if empty || out.join(MARK).is_file() { Ok(true) } else { Err(Error::Foreign(out.to_owned())) }
        }
    }
}

fn write_all(hosts: &[DesiredHost], directory: &Utf8Path) -> io::Result<()> {
    fs_err::write(directory.join(MARK), MARK_TEXT)?;
    let secret = hosts.iter().flat_map(|host| &host.files).filter(|(_, file)| file.secret);
    for path in BTreeSet::from_iter(secret.map(|(path, _)| path)) {
        let pattern = local::git_pattern(path.as_str().trim_start_matches('/'));
        local::ignore_in_git(directory, &format!("/*{pattern}"))?;
    }
    for host in hosts {
        let root = directory.join(host.host.as_str());
        fs_err::create_dir_all(&root)?;
        for (path, block) in &host.blocks {
            write_block(&root, path, block)?;
        }
        for (path, file) in &host.files {
            let target = root.join(path.relative());
            if let Some(parent) = target.parent() {
                fs_err::create_dir_all(parent)?;
            }
            write_file(&target, file)?;
        }
    }
    Ok(())
}

/// Writes a managed block (a section that the tool maintains within a host's file) to `PATH.block`. The whole file
/// cannot be written here, because the rest of it exists only on the host.
fn write_block(root: &Utf8Path, path: &HostPath, block: &ManagedBlock) -> io::Result<()> {
    let target = Utf8PathBuf::from(format!("{}.block", root.join(path.relative())));
    if let Some(parent) = target.parent() {
        fs_err::create_dir_all(parent)?;
    }
    fs_err::write(target, block.content.joined().as_bytes())
}

/// Writes a file, keeping it private until its final mode is set.
///
/// The final mode is the one that the file would have on the host. Files with secrets are the exception and stay
/// owner-only, because the file's group has different members on this machine.
fn write_file(target: &Utf8Path, file: &ManagedFile) -> io::Result<()> {
    let mode = u32::from_str_radix(&file.mode.to_string(), 8).map_err(io::Error::other)?;
    let mode = if file.secret { mode & 0o700 } else { mode };
    let mut options = fs_err::OpenOptions::new();
    options.write(true).create_new(true).options_mut().mode(0o600);
    let mut out = options.open(target)?;
    out.write_all(file.content.as_bytes())?;
    out.set_permissions(fs::Permissions::from_mode(mode))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    fn hosts(files: &[(&str, &str)]) -> Vec<DesiredHost> {
        let file = |content: &str| ManagedFile {
            waits_for_restart: false,
            added_without_restart: None,
            content: content.into(),
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: "0640".parse().unwrap(),
            roles: Vec::new(),
            secret: false,
            note: None,
            only_with: None,
        };
        vec![DesiredHost {
            host: "a".parse().unwrap(),
            roles: Vec::new(),
            packages: Vec::new(),
            files: files
                .iter()
                .map(|(path, content)| (path.parse().unwrap(), file(content).into()))
                .collect::<BTreeMap<_, _>>(),
            units: Vec::new(),
            left: Vec::new(),
            policy: None,
            address: [10, 0, 0, 1].into(),
            blocks: BTreeMap::new(),
            system: Default::default(),
            flag_folders: Vec::new().into(),
            facts: Default::default(),
            looked_at: Vec::new(),
            holds_packages: true,
            scripts: Default::default(),
            keys: Vec::new(),
            kept_settings: Vec::new(),
            mirrors: None,
            mirrored: BTreeSet::new(),
            data: Vec::new(),
        }]
    }

    fn tree(directory: &Utf8Path) -> Vec<String> {
        let entries = walkdir::WalkDir::new(directory).sort_by_file_name().into_iter().map(Result::unwrap);
        let files = entries.filter(|entry| entry.file_type().is_file());
        files
            .map(|entry| entry.path().strip_prefix(directory).unwrap().to_str().unwrap().to_owned())
            .collect()
    }

    #[test]
    fn an_earlier_render_is_replaced_as_a_whole() {
        let base = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(base.path()).unwrap();
        let out = base.join("deep/out");
        write(&hosts(&[("/etc/x", "1"), ("/etc/y", "2")]), &out).unwrap();
        assert_eq!(tree(&out), [MARK, "a/etc/x", "a/etc/y"]);
        let mode = |path: &str| fs_err::metadata(out.join(path)).unwrap().permissions().mode() & 0o7777;
        assert_eq!(mode("a/etc/x"), 0o640);
        let mut secret = hosts(&[("/etc/x", "1")]);
        secret[0].files.values_mut().for_each(|file| std::sync::Arc::make_mut(file).secret = true);
        write(&secret, &out).unwrap();
        assert_eq!(mode("a/etc/x"), 0o600, "a secret is for its owner only");
        write(&hosts(&[("/etc/z", "3")]), &out).unwrap();
        assert_eq!(tree(&out), [MARK, "a/etc/z"]);
        assert_eq!(
            tree(base),
            ["deep/out/.made-by-calico-mesos-install-render", "deep/out/a/etc/z"],
            "nothing is left over"
        );
    }

    #[test]
    fn a_foreign_directory_is_refused_and_an_empty_one_is_not() {
        let base = tempfile::tempdir().unwrap();
        let out = Utf8Path::from_path(base.path()).unwrap().join("out");
        fs_err::create_dir(&out).unwrap();
        write(&hosts(&[]), &out).unwrap();
        fs_err::remove_file(out.join(MARK)).unwrap();
        fs_err::write(out.join("mine"), "precious").unwrap();
        assert!(matches!(write(&hosts(&[]), &out), Err(Error::Foreign(_))));
        assert_eq!(tree(&out), ["mine"]);
    }
}
