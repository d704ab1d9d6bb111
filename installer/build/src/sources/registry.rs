//! Pulls images from registries with skopeo, which needs no daemon and can read schema 1 manifests.

use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::Duration;

use camino::Utf8Path;

use super::context::Context;
use super::files::is_secure_url;
use super::image_name::split;
use super::limits::LARGEST;
use super::{Retry, SourceError, trust};
use local::program;
use model::Digest;
use model::diagnostic::Explanation;

/// The environment variables that skopeo needs to find the user's credentials and temporary directory.
const KEPT: [&str; 4] = ["HOME", "REGISTRY_AUTH_FILE", "TMPDIR", "XDG_RUNTIME_DIR"];

/// The names of the HTTP statuses and registry errors that another attempt would get again. skopeo's exit status does
/// not distinguish them.
const FINAL: [&str; 5] = ["unauthorized", "forbidden", "proxy authentication", "denied", "manifest unknown"];

/// Pulls `image` into the file `archive`, and returns the digest of the image manifest. If `pinned` holds a manifest
/// digest, that manifest is pulled, even if the image's tag now points to another one.
pub(super) fn pull(
    context: &Context<'_>,
    image: &str,
    pinned: Option<Digest>,
    archive: &Utf8Path,
) -> Result<Digest, SourceError> {
    let wanted = context.wanted;
    if program::find("skopeo").is_none() {
        return Err(wanted.unavailable(Explanation::new(
            format!("cannot fetch {image}: skopeo is not installed on this machine"),
            "Install the skopeo package.",
        )));
    }
    let (directory, file) = (archive.parent().unwrap_or(archive), archive.file_name().unwrap_or_default());
    let run = |arguments: &[&str], output| run(context, image, directory, arguments, output);
    // TLS is required unless the registry is on this machine.
    let tls = !is_secure_url(&format!("http://{image}"));
    let manifest = match pinned {
        Some(digest) => digest,
        None => {
            let from = format!("docker://{image}");
            run(&["inspect", "--raw", &format!("--tls-verify={tls}"), &from], "manifest")?;
            // Let skopeo compute the digest, because the digest of a schema 1 manifest excludes the manifest's
            // signatures.
            run(&["manifest-digest", "manifest"], "digest")?;
            let digest = fs_err::read_to_string(directory.join("digest"))
                .map_err(|error| SourceError::io(format!("reading {directory}"), error))?;
            let digest = digest.trim().strip_prefix("sha256:").and_then(|digits| digits.parse().ok());
            digest.ok_or_else(|| {
                wanted.unreachable(format!("{image}: its manifest has no SHA-256 digest"), None)
            })?
        }
    };
    let (repository, _) = split(image).unwrap_or_default();
    let (from, to) =
        (format!("docker://{repository}@sha256:{manifest}"), format!("docker-archive:{file}:{image}"));
    run(&["copy", "--quiet", &format!("--src-tls-verify={tls}"), &from, &to], "/dev/null")?;
    Ok(manifest)
}

/// Runs skopeo in `directory` with its standard output in the file `output`, and reports the pauses that it makes.
fn run(
    context: &Context<'_>,
    image: &str,
    directory: &Utf8Path,
    arguments: &[&str],
    output: &str,
) -> Result<(), SourceError> {
    let (mut last, mut paused) = (String::new(), Retry::default());
    let mut skopeo = skopeo(directory, output);
    let status = program::watched(skopeo.args(arguments), &directory.join("log"), context.cancel, |line| {
        if let Some(pause) = pause(line) {
            context.retrying(&format!("{image}: too many requests"), pause);
            paused = Retry { after: pause, waited: paused.waited.saturating_add(pause) };
        }
        line.clone_into(&mut last);
    })?;
    if context.cancel.load(Ordering::SeqCst) {
        return Err(SourceError::Interrupted);
    }
    if status.success() {
        return Ok(());
    }
    let reason = reason(&last);
    let is_final = FINAL.iter().any(|code| reason.to_lowercase().contains(code));
    Err(context.wanted.unreachable(format!("{image}: {reason}"), (!is_final).then_some(paused)))
}

/// Returns a skopeo command with a timeout and a file size limit. The command runs in `directory` so that plain file
/// names can be used: skopeo does not accept a path that contains a colon.
fn skopeo(directory: &Utf8Path, output: &str) -> Command {
    let mut command = program::command("sh");
    let limited =
        r#"trap '' XFSZ; ulimit -f "$0"; exec >"$1"; shift; exec skopeo --debug --command-timeout 2h "$@""#;
    command.args(["-c", limited, &(LARGEST / 512).to_string(), output]).current_dir(directory);
    command.envs(KEPT.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command.envs(trust::file().map(|file| (trust::VARIABLE, file)));
    command
}

/// Reads a debug line with which skopeo announces a pause. It follows the `Retry-After` of a 429 by itself.
fn pause(line: &str) -> Option<Duration> {
    let (_, rest) = line.split_once("Too many requests to ")?.1.split_once(": sleeping for ")?;
    Duration::try_from_secs_f64(rest.split(' ').next()?.parse().ok()?).ok()
}

/// Returns the message in a line of skopeo's log, truncated because it can quote an arbitrarily long registry response.
fn reason(line: &str) -> String {
    let message = line.split_once("msg=\"").map_or(line, |(_, message)| message.trim_end_matches('"'));
    message.replace("\\\"", "\"").chars().take(600).collect()
}
