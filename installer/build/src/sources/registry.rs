//! Pulls images from registries with skopeo, which needs no daemon and can read schema 1 manifests.

use std::process::Command;

use camino::Utf8Path;

use super::files::is_secure_url;
use super::image_name::split;
use super::limits::LARGEST;
use super::{SourceError, SourceRequest};
use local::program::{self, ProgramError};
use model::Digest;
use model::diagnostic::Explanation;

/// The environment variables that skopeo needs to find the user's credentials, certificates and temporary directory.
const KEPT: [&str; 5] = ["HOME", "REGISTRY_AUTH_FILE", "SSL_CERT_FILE", "TMPDIR", "XDG_RUNTIME_DIR"];

/// Pulls `image` into the file `archive`, and returns the digest of the image manifest. If `pinned` holds a manifest
/// digest, that manifest is pulled, even if the image's tag now points to another one.
pub(super) fn pull(
    wanted: &SourceRequest<'_>,
    image: &str,
    pinned: Option<Digest>,
    archive: &Utf8Path,
) -> Result<Digest, SourceError> {
    if program::find("skopeo").is_none() {
        return Err(wanted.unavailable(Explanation::new(
            format!("cannot fetch {image}: skopeo is not installed on this machine"),
            "Install the skopeo package.",
        )));
    }
    let (directory, file) = (archive.parent().unwrap_or(archive), archive.file_name().unwrap_or_default());
    let run = |arguments: &[&str]| {
        program::capture(skopeo(directory).args(arguments), "fetching an image").map_err(
            |error| match error {
                ProgramError::Failed { stderr, .. } => {
                    wanted.unreachable(format!("{image}: {}", reason(&stderr)))
                }
                other @ ProgramError::Start { .. } => other.into(),
            },
        )
    };
    // TLS is required unless the registry is on this machine.
    let tls = !is_secure_url(&format!("http://{image}"));
    let manifest = match pinned {
        Some(digest) => digest,
        None => {
            let text =
                run(&["inspect", "--raw", &format!("--tls-verify={tls}"), &format!("docker://{image}")])?;
            fs_err::write(directory.join("manifest"), text)
                .map_err(|error| SourceError::io(format!("writing to {directory}"), error))?;
            // Let skopeo compute the digest, because the digest of a schema 1 manifest excludes the manifest's
            // signatures.
            let digest = run(&["manifest-digest", "manifest"])?;
            let digest = digest.trim().strip_prefix("sha256:").and_then(|digits| digits.parse().ok());
            digest
                .ok_or_else(|| wanted.unreachable(format!("{image}: its manifest has no SHA-256 digest")))?
        }
    };
    let (repository, _) = split(image).unwrap_or_default();
    let (from, to) =
        (format!("docker://{repository}@sha256:{manifest}"), format!("docker-archive:{file}:{image}"));
    run(&["copy", "--quiet", &format!("--src-tls-verify={tls}"), &from, &to])?;
    Ok(manifest)
}

/// Returns a skopeo command with a timeout and a file size limit. The command runs in `directory` so that plain file
/// names can be used: skopeo does not accept a path that contains a colon.
fn skopeo(directory: &Utf8Path) -> Command {
    let mut command = program::command("sh");
    let limited = r#"trap '' XFSZ; ulimit -f "$0"; exec skopeo --command-timeout 2h "$@""#;
    command.args(["-c", limited, &(LARGEST / 512).to_string()]).current_dir(directory);
    command.envs(KEPT.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command
}

/// Returns skopeo's last message, truncated because it can quote an arbitrarily long registry response.
fn reason(stderr: &str) -> String {
    let line = stderr.lines().last().unwrap_or_default();
    let message = line.split_once("msg=\"").map_or(line, |(_, message)| message.trim_end_matches('"'));
    message.replace("\\\"", "\"").chars().take(600).collect()
}
