//! Creates archives from git commits.
//!
//! git reads the objects, but this module writes the archive, because `git archive` would apply the repository's own
//! attributes.
//!
//! A supplied repository's configuration can specify programs to run, and the build may run as root. git therefore runs
//! in a separate empty repository and uses the supplied one only as an object store.
//!
//! git does not verify the SHA-1 of the objects that it reads. This module verifies every object, from the commit down
//! to each file, so a tampered repository cannot substitute other content.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader, BufWriter, Read as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::process::{Child, ChildStdout, Command, Stdio};

use camino::{Utf8Path, Utf8PathBuf};
use sha1::{Digest as _, Sha1};
use tempfile::TempDir;

use super::archive::{Archive, Entry};
use super::limits::{LARGEST, SLOWEST, TIMEOUT};
use super::url::without_credentials;
use super::{Retry, Url, trust};
use local::program::{self, ProgramError};
use model::diagnostic::Explanation;

/// A local repository, bare or with a work tree; it is never changed.
pub(super) struct Repository<'a> {
    path: &'a Utf8Path,
    /// An empty temporary repository in which git runs, so that the supplied repository's configuration has no effect.
    own: TempDir,
    /// The object directory of the supplied repository.
    objects: Utf8PathBuf,
}

struct File {
    /// The git file mode: `100644` (regular), `100755` (executable) or `120000` (symbolic link).
    mode: String,
    object: String,
    path: Utf8PathBuf,
}

/// Why an archive was not created.
#[derive(Debug)]
pub(super) enum GitError {
    /// A problem that the operator can fix, with its help.
    Problem(Explanation),
    /// The fetch failed with this message; temporarily, if there is a `Retry`.
    Fetch(String, Option<Retry>),
    /// git did not run, or failed unexpectedly.
    Process(ProgramError),
    /// An I/O error while reading git objects or writing the archive.
    Io(io::Error),
}

impl From<ProgramError> for GitError {
    fn from(error: ProgramError) -> Self {
        Self::Process(error)
    }
}

impl From<io::Error> for GitError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl<'a> Repository<'a> {
    /// Opens the repository at `path`; `None` if there is none.
    ///
    /// # Errors
    /// The repository cannot be read, or a temporary directory cannot be created.
    pub(super) fn open(path: &'a Utf8Path) -> io::Result<Option<Self>> {
        let Some(objects) = objects(path)? else { return Ok(None) };
        let own = tempfile::tempdir()?;
        for directory in ["objects", "refs"] {
            fs_err::create_dir(own.path().join(directory))?;
        }
        fs_err::write(own.path().join("HEAD"), "ref: refs/heads/none\n")?;
        Ok(Some(Self { path, own, objects }))
    }

    pub(super) fn path(&self) -> &'a Utf8Path {
        self.path
    }

    pub(super) fn has(&self, commit: &str) -> Result<bool, GitError> {
        let mut git = self.git(&["cat-file", "-t", commit]);
        match program::capture(&mut git, &format!("looking for {commit} in {}", self.path)) {
            Ok(kind) => Ok(kind.trim() == "commit"),
            Err(ProgramError::Failed { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes the files of `commit` to the archive `file`, below the directory `top`, sorted by name and with the
    /// commit's timestamp. Paths in `exclude` are omitted.
    pub(super) fn archive(
        &self,
        commit: &str,
        top: &str,
        exclude: &BTreeSet<Utf8PathBuf>,
        file: &Utf8Path,
    ) -> Result<(), GitError> {
        if !self.has(commit)? {
            return Err(GitError::Problem(Explanation::new(
                format!("{} has no commit {commit}", self.path),
                "Fetch the commit into that repository, or correct the commit ID in the release file.",
            )));
        }
        let (tree, time) = self.commit(commit)?;
        let mut files = self.files(tree)?;
        for path in exclude {
            let before = files.len();
            files.retain(|file| !file.path.starts_with(path));
            if files.len() == before {
                return Err(GitError::Problem(Explanation::new(
                    format!("the release excludes {path}, which does not exist in commit {commit}"),
                    "Remove the path from `exclude` in the release file.",
                )));
            }
        }
        let mut objects = Objects::open(self, files.iter().map(|file| &file.object))?;
        let partial = file.with_extension("part");
        let mut archive = Archive::new(BufWriter::new(fs_err::File::create(&partial)?), time);
        for file in &files {
            let path = Utf8Path::new(top).join(&file.path);
            objects.next("blob", &file.object, file.path.as_str(), |size, content| {
                if file.mode == "120000" {
                    let mut target = String::new();
                    content.read_to_string(&mut target)?;
                    return archive.add(&path, Entry::<io::Empty>::Link { target });
                }
                archive.add(&path, Entry::File { executable: file.mode == "100755", size, content })
            })?;
        }
        objects.close()?;
        archive.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        Ok(fs_err::rename(&partial, file)?)
    }

    /// Returns a commit's tree ID and its timestamp in seconds since 1970. The timestamp comes from the line
    /// `committer NAME <EMAIL> SECONDS ZONE`.
    fn commit(&self, commit: &str) -> Result<(String, u64), GitError> {
        let mut objects = Objects::open(self, [commit])?;
        let content = objects.read("commit", commit, "the commit")?;
        objects.close()?;
        let text = String::from_utf8_lossy(&content);
        let header = || text.lines().take_while(|line| !line.is_empty());
        let tree = header().find_map(|line| line.strip_prefix("tree "));
        let time = header()
            .filter_map(|line| line.strip_prefix("committer "))
            .find_map(|line| line.rsplit_once('>')?.1.split_whitespace().next()?.parse().ok());
        let found = tree.map(ToOwned::to_owned).zip(time);
        found.ok_or_else(|| {
            GitError::Problem(
                format!("commit {commit} in {} has no valid tree or commit time", self.path).into(),
            )
        })
    }

    /// The files of a tree, sorted by path, without submodules.
    fn files(&self, tree: String) -> Result<Vec<File>, GitError> {
        let mut files = Vec::new();
        let mut directories = vec![(Utf8PathBuf::new(), tree)];
        while !directories.is_empty() {
            let mut objects = Objects::open(self, directories.iter().map(|(_, tree)| tree))?;
            let mut below = Vec::new();
            for (directory, tree) in &directories {
                for (mode, name, object) in entries(&objects.read("tree", tree, &format!("/{directory}"))?) {
                    let path = directory.join(name);
                    match mode.as_str() {
                        "40000" => below.push((path, object)),
                        // Skip submodules, which have this mode.
                        "160000" => {}
                        _ => files.push(File { mode, object, path }),
                    }
                }
            }
            objects.close()?;
            directories = below;
        }
        files.sort_by(|one, other| one.path.as_str().cmp(other.path.as_str()));
        Ok(files)
    }

    fn git(&self, args: &[&str]) -> Command {
        let mut git = git(args);
        git.env("GIT_DIR", self.own.path()).env("GIT_ALTERNATE_OBJECT_DIRECTORIES", &self.objects);
        git
    }
}

/// Parses a tree object into (mode, name, object ID) entries. Each is stored as `MODE NAME\0` followed by a 20-byte
/// digest.
fn entries(mut tree: &[u8]) -> Vec<(String, String, String)> {
    let mut entries = Vec::new();
    while let Some(end) = tree.iter().position(|byte| *byte == 0)
        && let Some((object, rest)) = tree.get(end + 1..).and_then(|rest| rest.split_at_checked(20))
    {
        let about = String::from_utf8_lossy(tree.get(..end).unwrap_or_default());
        let (mode, name) = about.split_once(' ').unwrap_or_default();
        entries.push((mode.to_owned(), name.to_owned(), hex::encode(object)));
        tree = rest;
    }
    entries
}

/// Returns the object directory of the repository at `path`; `None` if there is no repository.
fn objects(path: &Utf8Path) -> io::Result<Option<Utf8PathBuf>> {
    let inside = path.join(".git");
    let directory = if path.join("objects").is_dir() && path.join("HEAD").is_file() {
        path.to_owned()
    } else if inside.is_file() {
        // In a linked work tree or a submodule, `.git` is a file that points to the repository.
        let text = fs_err::read_to_string(&inside)?;
        path.join(text.trim().strip_prefix("gitdir:").unwrap_or_default().trim())
    } else if inside.is_dir() {
        inside
    } else {
        return Ok(None);
    };
    let common = directory.join("commondir");
    let shared =
        if common.is_file() { directory.join(fs_err::read_to_string(&common)?.trim()) } else { directory };
    Ok(Some(shared.join("objects").canonicalize_utf8()?))
}

/// Returns a git command that ignores user and system configuration, never prompts and never fetches implicitly.
fn git(args: &[&str]) -> Command {
    let mut git = isolated("git");
    git.args(args);
    git
}

/// Returns a command for `program` with the environment variables that isolate git.
fn isolated(program: &str) -> Command {
    let mut command = program::command(program);
    command
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_SYSTEM", "/dev/null")
        .env("GIT_NO_REPLACE_OBJECTS", "1")
        .env("GIT_NO_LAZY_FETCH", "1")
        .env("GIT_TERMINAL_PROMPT", "0");
    command
}

/// A script that runs git with memory, time and file size limits. `$1` is the maximum file size in 512-byte blocks.
/// SIGXFSZ is ignored, so git reports an error instead of being killed.
const LIMITED: &str = r#"trap '' XFSZ
ulimit -f "$1"; ulimit -v 16777216
shift
timeout 3h git "$@" &
trap "kill $!" HUP INT TERM
wait $!"#;

/// A credential helper that reads the environment, because all users can read a process's arguments.
const HELPER: &str = r#"!f() { printf 'username=%s\npassword=%s\n' "$SOURCE_USER" "$SOURCE_PASSWORD"; }; f"#;

/// Fetches one commit from `url` into the repository at `path`, creating that if needed. The caller must hold the
/// lock of that repository.
///
/// # Errors
/// The fetch failed.
pub(super) fn fetch<'a>(path: &'a Utf8Path, url: &Url, commit: &str) -> Result<Repository<'a>, GitError> {
    if Repository::open(path)?.is_none() {
        fs_err::create_dir_all(path)?;
        program::capture(git(&["init", "--quiet", "--bare"]).arg(path), &format!("creating {path}"))?;
    }
    let repository = Repository::open(path)?
        .ok_or_else(|| GitError::Problem(format!("{path} is not a git repository").into()))?;
    // A git that was killed leaves this file, and no later one fetches while it exists.
    let _ = fs_err::remove_file(path.join("shallow.lock"));
    // A killed tool leaves the temporary directory below.
    for left in fs_err::read_dir(path)?.flatten().filter(|it| it.file_name().as_bytes().starts_with(b".tmp"))
    {
        let _ = fs_err::remove_dir_all(left.path());
    }
    // A failed fetch would leave an incomplete pack in the repository. Receive the pack in a temporary directory
    // instead.
    let received = tempfile::tempdir_in(path)?;
    let packs = received.path().join("pack");
    fs_err::create_dir(&packs)?;
    let mut fetch = isolated("sh");
    fetch.args(["-c", LIMITED, "sh", &(LARGEST / 512).to_string()]).args([
        "--git-dir",
        path.as_str(),
        "-c",
        "fetch.unpackLimit=1",
    ]);
    if let Some([user, password]) = url.login() {
        // The helper is for this server only, not for one to which it redirects.
        let server = url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
        fetch.args(["-c", &format!("credential.{server}.helper={HELPER}")]);
        fetch.env("SOURCE_USER", OsStr::from_bytes(user)).env("SOURCE_PASSWORD", OsStr::from_bytes(password));
    }
    fetch
        .args(["fetch", "--quiet", "--depth=1", "--no-tags", "--", url.plain(), commit])
        .env("GIT_OBJECT_DIRECTORY", received.path())
        .env("GIT_ALTERNATE_OBJECT_DIRECTORIES", &repository.objects)
        .env("GIT_HTTP_LOW_SPEED_LIMIT", SLOWEST.to_string())
        .env("GIT_HTTP_LOW_SPEED_TIME", TIMEOUT.as_secs().to_string())
        // Only the trace shows the HTTP status and `Retry-After`.
        .envs([("GIT_TRACE_CURL", "1"), ("GIT_TRACE_CURL_NO_DATA", "1")]);
    if let Some(bundle) = trust::bundle() {
        let file = received.path().join("ca.pem");
        fs_err::write(&file, bundle)?;
        fetch.envs([("GIT_SSL_CAINFO", &file), ("GIT_PROXY_SSL_CAINFO", &file)]);
    }
    match program::capture(&mut fetch, &format!("fetching {commit} from {url}")) {
        Ok(_) => {}
        Err(ProgramError::Failed { stderr, .. }) => return Err(failure(url, &stderr)),
        Err(error) => return Err(error.into()),
    }
    let mut files =
        fs_err::read_dir(&packs)?.map(|file| Ok(file?.file_name())).collect::<io::Result<Vec<_>>>()?;
    files.sort();
    // Move the `.idx` file last, because git treats a pack as complete once its index exists.
    for file in files.iter().rev() {
        fs_err::rename(packs.join(file), repository.objects.join("pack").as_std_path().join(file))?;
    }
    Ok(repository)
}

/// Reads the standard error of a failed fetch, in which messages are mixed with the trace of HTTP requests.
fn failure(url: &Url, stderr: &str) -> GitError {
    let (trace, messages): (Vec<_>, Vec<_>) = stderr.lines().partition(|line| line.contains(" http.c:"));
    let received = || trace.iter().rev().filter_map(|line| Some(line.split_once("<= Recv header: ")?.1));
    let after = received().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("retry-after").then_some(value)
    });
    // httparse rejects the status line that curl prints for HTTP/2.
    let status = received().find_map(|line| line.strip_prefix("HTTP/")?.split(' ').nth(1)?.parse().ok());
    let retry = match status {
        Some(status @ 400..) => Retry::of_status(status).map(|retry| retry.with_header(after)),
        // Over SSH, a denied login cannot be distinguished from a temporary failure.
        _ => ["http://", "https://", "git://"]
            .iter()
            .any(|scheme| url.starts_with(scheme))
            .then(Retry::default),
    };
    let fatal = messages.iter().find_map(|line| line.strip_prefix("fatal: "));
    let message = fatal.or(messages.last().copied()).unwrap_or("git printed no error message");
    GitError::Fetch(without_credentials(message), retry)
}

/// A running `git cat-file` that returns the contents of objects.
struct Objects<'r> {
    repository: &'r Utf8Path,
    git: Child,
    answers: BufReader<ChildStdout>,
}

impl<'r> Objects<'r> {
    /// Starts `git cat-file` and requests the objects `names`. Their contents arrive in the same order.
    fn open(
        repository: &Repository<'r>,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Self, GitError> {
        let mut command = repository.git(&["cat-file", "--batch"]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut git = command.spawn()?;
        let (Some(mut questions), Some(answers)) = (git.stdin.take(), git.stdout.take()) else {
            return Err(io::Error::other("cannot open pipes to git").into());
        };
        let names: String = names.into_iter().map(|name| format!("{}\n", name.as_ref())).collect();
        // Write the requests from a separate thread, because git starts responding before it has read all of them.
        std::thread::spawn(move || questions.write_all(names.as_bytes()));
        Ok(Self { repository: repository.path, git, answers: BufReader::new(answers) })
    }

    /// The content of the next object.
    fn read(&mut self, kind: &str, name: &str, what: &str) -> Result<Vec<u8>, GitError> {
        let mut all = Vec::new();
        self.next(kind, name, what, |_, content| content.read_to_end(&mut all).map(drop))?;
        Ok(all)
    }

    /// Passes the length and content of the next object to `take`. `what` describes the object in messages.
    ///
    /// # Errors
    /// The object is missing from the repository, or its content does not match its ID.
    fn next(
        &mut self,
        kind: &str,
        name: &str,
        what: &str,
        take: impl FnOnce(u64, &mut Hashed<'_>) -> io::Result<()>,
    ) -> Result<(), GitError> {
        let mut line = String::new();
        self.answers.read_line(&mut line)?;
        let size = line.trim_end().strip_prefix(&format!("{name} {kind} ")).and_then(|n| n.parse().ok());
        let repository = self.repository;
        let wrong = |has: &str| {
            GitError::Problem(Explanation::new(
                format!(
                    "{repository} is damaged or is a partial clone: the content of {what} ({name}) {has}"
                ),
                "Fetch the complete repository, or pass another clone.",
            ))
        };
        let Some(size) = size else { return Err(wrong("is missing")) };
        let sum = Sha1::new_with_prefix(format!("{kind} {size}\0"));
        let mut content = Hashed { content: self.answers.by_ref().take(size), sum };
        take(size, &mut content)?;
        io::copy(&mut content, &mut io::sink())?;
        if hex::encode(content.sum.finalize()) != name {
            return Err(wrong("does not match its object ID"));
        }
        let mut end = [0];
        Ok(self.answers.read_exact(&mut end)?)
    }

    fn close(mut self) -> io::Result<()> {
        self.git.wait().map(drop)
    }
}

/// A reader for a git object's content that hashes the bytes as they are read.
struct Hashed<'a> {
    content: io::Take<&'a mut BufReader<ChildStdout>>,
    sum: Sha1,
}

impl io::Read for Hashed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.content.read(buffer)?;
        self.sum.update(&buffer[..count]);
        Ok(count)
    }
}

impl Drop for Objects<'_> {
    fn drop(&mut self) {
        // After an error, git may still be blocked on its output. Killing it is safe, because it only reads.
        let _ = self.git.kill();
        let _ = self.git.wait();
    }
}
