//! Source files that the operator supplies. Each file's digest is recorded in the lock file when the file is first
//! used.

use camino::Utf8PathBuf;

use super::context::Context;
use super::event::SourceLocation;
use super::file::{Content, digest_of};
use super::{Mirror, Obtained, Options, Origin, SourceError, SourceFile, SourceRequest};
use model::diagnostic::Explanation;

/// Obtains `file`, which the operator must supply. `how` is the command that creates the file, shown if it is missing.
pub(super) fn obtain(context: &Context<'_>, file: &str, how: &str) -> Result<Obtained, SourceError> {
    let (wanted, options) = (context.wanted, context.options);
    let path = given_path(wanted, file, options).ok_or_else(|| {
        wanted.unavailable(format!(
            "upstream does not publish this file, so you must supply it. Create it, then pass it with \
             --source:\n  {how}\n  --source {}={file}",
            wanted.name
        ))
    })?;
    let digest = digest_of(&path)?;
    let key = given_key(file);
    if let Some(before) = options.lock.get(&key).filter(|before| before.sha256 != digest) {
        let cause = format!(
            "{path} does not match the checksum that was recorded when it was first used\n  expected \
             SHA-256 {}\n  found    SHA-256 {digest}",
            before.sha256
        );
        let help = format!(
            "If you trust the new file, delete [files.\"{key}\"] from the lock file {}.",
            options.lock_files
        );
        return Err(wanted.unavailable(Explanation::new(cause, help)));
    }
    let origin = Origin { uri: format!("file:{file}") };
    let content = Content::File(path);
    Ok(Obtained::one(SourceLocation::Local, SourceFile { name: file.to_owned(), digest, origin, content }))
}

/// Returns the key under which the lock file records an operator-supplied file.
pub(super) fn given_key(file: &str) -> String {
    format!("given:{file}")
}

/// Returns the path of an operator-supplied file, from `--source` or a local mirror.
pub(super) fn given_path(wanted: &SourceRequest<'_>, file: &str, options: &Options) -> Option<Utf8PathBuf> {
    let path = options.overrides.get(wanted.name).cloned().or_else(|| in_a_directory(file, options));
    path.filter(|path| path.is_file())
}

/// Returns the path of `file` in the first local mirror directory that contains it.
pub(super) fn in_a_directory(file: &str, options: &Options) -> Option<Utf8PathBuf> {
    options.mirrors.iter().find_map(|mirror| match mirror {
        Mirror::Directory(directory) => Some(directory.join(file)).filter(|path| path.is_file()),
        Mirror::Url(_) => None,
    })
}
