//! The command-line options that control where package sources are obtained from. `build` and `sources` share them.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Common, Failure, cache};
use build::sources::{self, Lock, LockError, Mirror, Options, SourceRequest, Url};
use data::{Data, DataError};
use model::diagnostic::{Explanation, Source};

/// The environment variable for mirrors whose URLs have credentials.
const MIRRORS: &str = "CALICO_MESOS_INSTALL_MIRRORS";

/// The path, among the tool's data files, of the lock file that records the digests of source files.
const LOCK: &str = "specs/sources.lock";

/// Where sources are obtained from.
#[derive(Debug, clap::Args)]
pub struct SourceArgs {
    /// The directory for downloaded sources [default: $XDG_CACHE_HOME/calico-mesos-install].
    #[arg(long, value_name = "DIR", env = "CALICO_MESOS_INSTALL_CACHE", hide_env_values = true)]
    pub cache: Option<Utf8PathBuf>,
    /// Use a local copy of a source: an archive or other file, a directory, or a git repository.
    #[arg(long = "source", value_name = "NAME=PATH", value_parser = named_path)]
    pub sources: Vec<(String, Utf8PathBuf)>,
    /// A mirror to try before the upstream location. It is a directory or URL in which each file has its original file
    /// name, and each git repository is named after its source. Can be repeated. Put URLs with a login or a query into
    /// the environment variable CALICO_MESOS_INSTALL_MIRRORS instead, separated by spaces.
    #[arg(long = "mirror", value_name = "DIR|URL")]
    pub mirrors: Vec<String>,
    /// Do not access the network. Sources that are not on this machine count as missing.
    #[arg(long)]
    pub offline: bool,
    /// The lock file that records the digests of source files. It is used in addition to the lock file that comes with
    /// the tool's data files [default: specs/sources.lock below --data, otherwise sources.lock].
    #[arg(long, value_name = "FILE")]
    pub lock: Option<Utf8PathBuf>,
}

impl SourceArgs {
    /// The mirrors of the command line, then those of the environment.
    fn mirrors(&self) -> Result<Vec<Mirror>, Failure> {
        let public = self.mirrors.iter().map(|text| match mirror(text, "--mirror")? {
            Mirror::Url(url) if url.has_credentials() => Err(Failure::usage(Explanation::new(
                format!("--mirror: {url} has a login or a query, which every user of this machine can read in `ps`"),
                format!("Put the URL into the environment variable {MIRRORS} instead."),
            ))),
            mirror => Ok(mirror),
        });
        let private = std::env::var(MIRRORS).unwrap_or_default();
        public.chain(private.split_whitespace().map(|text| mirror(text, MIRRORS))).collect()
    }

    /// Converts the command-line arguments to the `Options` for obtaining package sources.
    ///
    /// # Errors
    /// Exit status 2: a lock file is invalid, or the options contradict each other.
    pub(crate) fn options(&self, common: &Common, data: &Data) -> Result<Options, Failure> {
        let mirrors = self.mirrors()?;
        if self.offline
            && let Some(Mirror::Url(url)) = mirrors.iter().find(|m| matches!(m, Mirror::Url(_)))
        {
            let text = Explanation::new(
                format!("cannot use the mirror {url} with --offline"),
                "Use a local directory as the mirror, or remove one of the two options.",
            );
            return Err(Failure::usage(text));
        }
        let mut files = BTreeSet::from_iter(Some(self.lock_file(common)).filter(|file| file.exists()));
        let mut lock = match data.text(LOCK) {
            Ok(source) => {
                files.insert(source.name().into());
                Lock::parse(&source).map_err(unreadable)?
            }
            Err(DataError::Missing(_)) => Lock::default(),
            Err(error) => return Err(Failure::usage(error)),
        };
        lock.join(&self.own_lock(common)?).map_err(|changed| {
            let file = self.lock_file(common);
            Failure::usage(Explanation::new(
                format!("{LOCK} and {file} have conflicting entries: {changed}"),
                "Remove the incorrect entry.",
            ))
        })?;
        Ok(Options {
            store: self.cache.clone().unwrap_or_else(cache::of_this_user),
            overrides: self.sources.iter().cloned().collect(),
            mirrors,
            offline: self.offline,
            lock,
            lock_files: Vec::from_iter(files.iter().map(|file| file.as_str())).join(" or "),
            repeated: self.repeated(common),
        })
    }

    /// The options that select the release file, the lock file and the cache, each preceded by a space.
    fn repeated(&self, common: &Common) -> String {
        let paths = [("--data", &common.data), ("--lock", &self.lock), ("--cache", &self.cache)];
        let paths = paths.into_iter().filter_map(|(option, path)| Some((option, path.as_ref()?.to_string())));
        let quoted = |value: &str| shlex::try_quote(value).unwrap_or_default().into_owned();
        paths.map(|(option, value)| format!(" {option} {}", quoted(&value))).collect()
    }

    /// Reads the operator's lock file, which records source digests in addition to the lock file that comes with the
    /// tool. Returns an empty lock if the file does not exist.
    ///
    /// # Errors
    /// Exit status 2: the file cannot be read or is invalid.
    fn own_lock(&self, common: &Common) -> Result<Lock, Failure> {
        let file = self.lock_file(common);
        match local::read_limited(&file).and_then(|bytes| model::text::decode(&file, &bytes)) {
            Ok(text) => Lock::parse(&Source::new(file.as_str(), text)).map_err(unreadable),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Lock::default()),
            Err(error) => Err(Failure::usage(error)),
        }
    }

    /// Records the digest of each source file that the operator supplied in the operator's lock file. A source that
    /// already has a recorded digest is skipped.
    ///
    /// # Errors
    /// Exit status 2: a file cannot be read, or the lock file cannot be written.
    pub(crate) fn lock_given_files(
        &self,
        common: &Common,
        wanted: &[SourceRequest<'_>],
        options: &mut Options,
    ) -> Result<(), Failure> {
        let mut new = Lock::default();
        for wanted in wanted {
            if let Some((key, locked)) = sources::given_file(wanted, options).map_err(Failure::usage)?
                && options.lock.get(&key).is_none()
            {
                new.add(&key, locked).map_err(Failure::usage)?;
                options.lock.add(&key, locked).map_err(Failure::usage)?;
            }
        }
        self.add_to_lock(common, &new)
    }

    /// Adds the records `new` to the operator's lock file, keeping those that other jobs have added meanwhile.
    ///
    /// # Errors
    /// Exit status 2: the file cannot be written, or another job has recorded another digest.
    pub(crate) fn add_to_lock(&self, common: &Common, new: &Lock) -> Result<(), Failure> {
        if *new == Lock::default() {
            return Ok(());
        }
        let file = self.lock_file(common);
        file.parent().map(fs_err::create_dir_all).transpose().map_err(Failure::usage)?;
        let _held = local::Lock::wait(&file).map_err(Failure::usage)?;
        let mut lock = self.own_lock(common)?;
        lock.join(new).map_err(Failure::usage)?;
        local::replace(&file, lock.text().as_bytes(), 0o644).map_err(Failure::usage)
    }

    /// The path of the lock file in which the operator records source digests. It is `--lock` if given, otherwise
    /// `specs/sources.lock` below `--data`, otherwise `sources.lock`.
    pub(crate) fn lock_file(&self, common: &Common) -> Utf8PathBuf {
        let beside_data = || common.data.as_ref().map(|directory| directory.join(LOCK));
        self.lock.clone().or_else(beside_data).unwrap_or_else(|| Utf8Path::new("sources.lock").to_owned())
    }
}

fn unreadable(error: LockError) -> Failure {
    match error {
        LockError::Diagnostics(diagnostics) => Failure::usage(diagnostics),
        later @ LockError::Later(..) => Failure::usage(later),
    }
}

fn mirror(text: &str, origin: &str) -> Result<Mirror, Failure> {
    if !text.starts_with("http://") && !text.starts_with("https://") {
        return Ok(Mirror::Directory(text.into()));
    }
    Url::parse(text).map(Mirror::Url).map_err(|error| Failure::usage(format!("{origin}: {error}")))
}

fn named_path(text: &str) -> Result<(String, Utf8PathBuf), String> {
    match text.split_once('=') {
        Some((name, path)) if !name.is_empty() && !path.is_empty() => Ok((name.to_owned(), path.into())),
        _ => Err("expected NAME=PATH, for example --source NAME=/srv/sources.git".to_owned()),
    }
}
