//! The values of secret variables, from the secrets file (`[access] secrets`) on the operator's machine.
//!
//! Like certificates, secrets are an input of rendering. The operator provides them in the file or in the environment;
//! otherwise this module generates them once. Secrets are kept out of the inventory, so that the inventory can be
//! shared.

mod file;

pub use self::file::is_variable_name;

use std::io;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use camino::{Utf8Path, Utf8PathBuf};
use local::{Exposed, read_private};
use secrecy::ExposeSecret as _;

use self::file::{FORMAT, Given, Line};
use crate::app_secrets::Environment;
use crate::drafts::Draft;
use crate::inventory::{Inventory, others_with_secrets};
use crate::owners::{self, Kept, Shared};
use crate::placeholder;
use crate::resolve::Cluster;
use crate::roles::{VarKind, Variable};
use crate::tls::Access;
use model::diagnostic::{Diagnostic, Explain, Explanation, Place, list};
use model::{LaterFormat, VarName};

/// An error while loading secrets. No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    /// The file cannot be read.
    #[error("cannot read the secrets file {path}")]
    File {
        path: Utf8PathBuf,
        #[source]
        source: io::Error,
    },
    /// Other users can read the file.
    #[error(transparent)]
    Exposed(Exposed),
    /// A newer version of the tool wrote the file.
    #[error("{0} {1}")]
    Later(Utf8PathBuf, LaterFormat),
    /// The file has invalid lines.
    #[error("{path} has errors:\n{}", .diagnostics.join("\n"))]
    Diagnostics {
        path: Utf8PathBuf,
        /// The errors, each with its line number.
        diagnostics: Vec<String>,
    },
    /// The cryptographic library failed to generate random bytes.
    #[error("cannot generate a secret")]
    Random(#[from] openssl::error::ErrorStack),
}

impl Explain for SecretsError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::File { .. } => error.with_help("Check its owner and permissions."),
            Self::Exposed(inner) => inner.explanation(),
            Self::Later(_, later) => later.explanation().with_message(self),
            Self::Diagnostics { .. } | Self::Random(..) => error,
        }
    }
}

/// Loads the secrets of the cluster's roles. With [`Access::Issue`], missing secrets are generated and queued in
/// `cluster.drafts` to be saved later. Otherwise missing secrets stay empty.
///
/// # Errors
/// The file cannot be read, is readable by other users, or contains errors, which are all reported at once.
pub fn load(inventory: &Inventory, cluster: &mut Cluster, access: Access) -> Result<(), SecretsError> {
    load_with(inventory, cluster, access, &|name| std::env::var_os(name))
}

/// Mesos rejects a Basic credential with more than one colon (authenticator.cpp in libprocess of 0.28.2).
fn unusable_over_http(cluster: &Cluster, place: &Place) -> Option<Diagnostic> {
    const NAME: &str = "mesos_framework_secret";
    cluster.secrets.get(NAME)?.expose_secret().contains(':').then(|| {
        Diagnostic::new(
            place,
            format!("`{NAME}` contains a colon, so the masters' HTTP API never accepts it"),
        )
        .help("choose a secret without a colon")
    })
}

fn load_with(
    inventory: &Inventory,
    cluster: &mut Cluster,
    access: Access,
    environment: Environment<'_>,
) -> Result<(), SecretsError> {
    let (Some(path), Some(place)) = (&inventory.access.secrets, &inventory.access.secrets_place) else {
        return Ok(());
    };
    let wrong = |diagnostics| SecretsError::Diagnostics { path: path.clone(), diagnostics };
    let (bytes, exposed) = read(path)?;
    if let Some(remedy) = model::text::if_encrypted(&bytes) {
        if access != Access::Offline {
            return Err(wrong(vec![remedy]));
        }
        cluster.notes.push(
            Diagnostic::new(place, format!("cannot read the secrets in {path}, so they are skipped"))
                .help(remedy),
        );
        return Ok(());
    }
    let text = model::text::decode(path, &bytes).map_err(|error| wrong(vec![error.to_string()]))?;
    let text = text.as_str();
    let lines = file::parse(path, text)?;
    let is_written = |line: &&Line| matches!(line.given, Given::Text(_));
    // Accept a secrets file that other users can read if all its entries only refer to environment variables. Such a
    // file contains no secret. It may also come from git, which does not preserve permissions.
    if let Some(exposed) = exposed.filter(|_| lines.is_empty() || lines.iter().any(|line| is_written(&line)))
    {
        return Err(SecretsError::Exposed(exposed));
    }
    let (secrets, of_apps) = file::values(&lines, cluster, access, environment).map_err(wrong)?;
    (cluster.secrets, cluster.app_secrets.entries) = (secrets, of_apps);
    cluster.app_secrets.file = Some(path.clone());
    // Require the registry passwords, with one exception: a read-only command does not need them while the secrets file
    // is missing or empty.
    if access == Access::Issue || !text.is_empty() {
        require_passwords(path, cluster)?;
    }
    let placeholders =
        cluster.secrets.iter().filter(|(_, secret)| placeholder::is_in_secret(secret.expose_secret()));
    cluster.placeholders = placeholders.map(|(name, _)| name.clone()).collect();
    // Offline, a secret from the environment is a placeholder, which has a colon.
    let is_known = access != Access::Offline || lines.iter().all(|line| is_written(&line));
    cluster.notes.extend(unusable_over_http(cluster, place).filter(|_| is_known));
    let variables: Vec<&str> = lines.iter().filter_map(Line::variable).collect();
    if access == Access::Offline && !variables.is_empty() {
        let note = Diagnostic::new(
            place,
            format!("skipping the secrets that come from the environment ({})", list(variables)),
        );
        cluster.notes.push(note.help("only commands that contact hosts need these environment variables"));
    }

    // The file is specific to one cluster only if it contains a literal value for a role's secret. Registry passwords
    // and references to environment variables can be shared between clusters.
    let has_own = lines.iter().filter(is_written).any(|line| cluster.roles.variable(&line.name).is_some());
    let named = owners::named_in(text);
    let is_named = named.contains(&cluster.name);
    let others = match named.is_empty() && has_own && access == Access::Issue {
        true => others_with_secrets(inventory, path),
        false => named.iter().filter(|name| **name != cluster.name).cloned().collect(),
    };
    if !others.is_empty() {
        let (path, marked_in) = (path.clone(), path.clone());
        cluster.shared.push(Shared { kept: Kept::Secrets, path, marked_in, others, is_own: is_named });
    }
    if access != Access::Issue {
        return Ok(());
    }
    let marked = match text {
        "" => owners::marked(&format!("{HEAD}format = {}\n", FORMAT.0), &[], &cluster.name),
        text if is_named => text.lines().flat_map(|line| [line, "\n"]).collect(),
        text => owners::marked(text, &named, &cluster.name),
    };
    let has_values = lines.iter().any(|line| is_written(&line));
    // Such a file may be in git, where no ignore rule would keep a generated secret from being committed.
    if !has_values && !lines.is_empty() {
        let help = |name: &VarName| {
            format!(
                "`{name}` is missing, and is not generated into a file that only refers to the environment: \
                 add the line `{name} = {{ env = \"{}\" }}`",
                name.as_str().to_uppercase()
            )
        };
        let missing: Vec<String> = missing(cluster).iter().map(|(name, _)| help(name)).collect();
        return if missing.is_empty() { Ok(()) } else { Err(wrong(missing)) };
    }
    let generated = generate(path, cluster)?;
    if has_values || !generated.is_empty() {
        cluster.drafts.private.extend(git_rule(path));
    }
    // Insert the generated lines before the first table header, such as `[marathon_secret]`. Lines after a header would
    // belong to that table.
    let end = if marked.starts_with('[') { 0 } else { marked.find("\n[").map_or(marked.len(), |at| at + 1) };
    let extended = [&marked[..end], &generated, &marked[end..]].concat();
    let draft = (path.clone(), vec![Draft::new(path, &bytes, Some(extended))]);
    if !generated.is_empty() {
        let directory = path.parent().filter(|directory| directory.is_dir());
        directory.map_or(Ok(()), local::check_directory).map_err(|error| refusal(path, error))?;
        cluster.drafts.begun.extend((!has_own).then(|| path.clone()));
        cluster.drafts.files.push(draft);
    } else if has_own && !is_named && path.is_file() && local::is_own_and_writable(path) {
        cluster.drafts.optional.push(draft);
    }
    Ok(())
}

/// The message and help for a secret that looks like a placeholder.
pub fn as_placeholder(name: &VarName) -> (String, String) {
    let seen = format!(
        "the secret `{name}` looks like a placeholder, but placeholders are not expanded: the literal \
         text is used as the password"
    );
    let remedy = format!(
        "Write `{name} = {{ env = \"VARIABLE\" }}` and export the secret in that environment variable, or \
         delete the line to generate a random secret."
    );
    (seen, remedy)
}

/// Reads the secrets file, treating a missing file as empty. If the file's permissions are too open, the content is
/// returned together with the error about them. The caller reports that error only if the file turns out to contain a
/// secret.
fn read(path: &Utf8Path) -> Result<(Vec<u8>, Option<Exposed>), SecretsError> {
    match read_private(path) {
        Ok(bytes) => Ok((bytes, None)),
        Err(Exposed::Io(error)) if error.kind() == io::ErrorKind::NotFound => Ok((Vec::new(), None)),
        Err(exposed @ Exposed::Open { .. }) if path.is_file() => {
            let bytes = local::read_limited(path).map_err(|error| refusal(path, error.into()))?;
            Ok((bytes, Some(exposed)))
        }
        Err(error) => Err(refusal(path, error)),
    }
}

fn refusal(path: &Utf8Path, error: Exposed) -> SecretsError {
    match error {
        Exposed::Io(source) => SecretsError::File { path: path.to_owned(), source },
        exposed => SecretsError::Exposed(exposed),
    }
}

/// The directory of the secrets file, and the `.gitignore` pattern for the file. Of a link, git stores only the path.
fn git_rule(path: &Utf8Path) -> Option<(Utf8PathBuf, String)> {
    let target = path.canonicalize_utf8().ok().filter(|_| path.is_symlink());
    let file = target.as_deref().unwrap_or(path);
    Some((file.parent()?.to_owned(), local::git_pattern(file.file_name()?)))
}

/// The names and descriptions of the secrets that the cluster's roles need and that have no value.
fn missing(cluster: &Cluster) -> Vec<(VarName, String)> {
    let is_missing = |(name, variable): &(&VarName, &Variable)| {
        variable.kind == VarKind::Secret
            && !cluster.secrets.contains_key(*name)
            && cluster.has(variable.role.as_str())
    };
    let missing = cluster.roles.variables().filter(is_missing);
    missing.map(|(name, variable)| (name.clone(), variable.description.clone())).collect()
}

/// Generates the missing secrets of the cluster's roles, and returns the lines to add to the file.
fn generate(path: &Utf8Path, cluster: &mut Cluster) -> Result<String, SecretsError> {
    let mut lines = String::new();
    for (name, description) in missing(cluster) {
        let mut bytes = [0; 32];
        openssl::rand::rand_bytes(&mut bytes)?;
        let secret = BASE64_URL_SAFE_NO_PAD.encode(bytes);
        lines.push_str(&format!("\n# {description}\n{name} = \"{secret}\"\n"));
        cluster.secrets.insert(name.clone(), secret.into());
        cluster.drafts.lines.push(format!("generate the secret {name} (missing from {path})"));
    }
    Ok(lines)
}

/// Fails if a registry password is missing. The registry determines the password, so it cannot be generated.
fn require_passwords(path: &Utf8Path, cluster: &Cluster) -> Result<(), SecretsError> {
    let secrets = &cluster.secrets;
    let mut diagnostics = Vec::new();
    for (name, registry) in &cluster.registries {
        if let Some(login) = registry.login.as_ref().filter(|login| !secrets.contains_key(&login.secret)) {
            diagnostics.push(format!(
                "the password for `{}` at {name} is missing: add the line `{} = \"PASSWORD\"`",
                login.user.value, login.secret
            ));
        }
    }
    if diagnostics.is_empty() {
        Ok(())
    } else {
        Err(SecretsError::Diagnostics { path: path.to_owned(), diagnostics })
    }
}

const HEAD: &str = "\
# The secrets of a cluster, generated by calico-mesos-install. Protect and back up this file like a password store. To
# replace a secret, delete its line and run `apply`.
";

#[cfg(test)]
mod tests;
