//! The values of secret variables, from the file of `[access] secrets` on the operator's machine.
//!
//! Like certificates, secrets are an input of rendering: provided by the operator or generated here once. They are
//! not in the inventory, which can therefore be shared.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use camino::{Utf8Path, Utf8PathBuf};
use local::{Exposed, read_private};
use secrecy::SecretString;

use crate::drafts::Draft;
use crate::inventory::{Inventory, REGISTRY_SECRET};
use crate::resolve::Cluster;
use crate::roles::{VarKind, Variable};
use crate::tls::Access;
use model::diagnostic::{Source, suggestion};
use model::{Format, LaterFormat, VarName};

/// The format of the file.
const FORMAT: Format = Format(1);

/// An error while loading secrets. No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    /// The file cannot be read.
    #[error("{path} with the cluster's secrets cannot be read\nCheck its owner and permissions.")]
    File {
        /// The file.
        path: Utf8PathBuf,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// Other users can read the file.
    #[error(transparent)]
    Exposed(Exposed),
    /// A later version wrote the file.
    #[error("{0} {1}")]
    Later(Utf8PathBuf, LaterFormat),
    /// The file has invalid lines.
    #[error("{path} has mistakes:\n{}", .mistakes.join("\n"))]
    Mistakes {
        /// The file.
        path: Utf8PathBuf,
        /// The mistakes, each with its line.
        mistakes: Vec<String>,
    },
    /// The cryptographic library gave no random numbers.
    #[error("making a secret")]
    Random(#[from] openssl::error::ErrorStack),
}

/// Loads the secrets of the cluster's roles. With [`Access::Issue`], missing ones are generated, and added to the
/// cluster's drafts; otherwise they stay empty.
///
/// # Errors
/// The file cannot be read, is readable by other users, or has mistakes, which are reported all at once.
pub fn load(inventory: &Inventory, cluster: &mut Cluster, access: Access) -> Result<(), SecretsError> {
    let Some(path) = &inventory.access.secrets else { return Ok(()) };
    let folder = path.parent().filter(|folder| folder.is_dir() && access == Access::Issue);
    let bytes = match read_private(path) {
        Err(Exposed::Io(error)) if error.kind() == io::ErrorKind::NotFound => {
            folder.map_or(Ok(()), local::check_folder).map(|()| Vec::new())
        }
        read => read,
    };
    let bytes = bytes.map_err(|error| match error {
        Exposed::Io(source) => SecretsError::File { path: path.clone(), source },
        exposed => SecretsError::Exposed(exposed),
    })?;
    let wrong = |mistake: String| SecretsError::Mistakes { path: path.clone(), mistakes: vec![mistake] };
    model::text::if_encrypted(&bytes).map(wrong).map_or(Ok(()), Err)?;
    let source = Source::decode(path.as_str(), &bytes)
        .map_err(|_| wrong("it is not in UTF-8: save it again with this encoding".to_owned()))?;
    let text = source.text();
    let mut secrets = parse(path, text, cluster)?;
    // Commands that only look at hosts work without the file.
    if access == Access::Issue || !text.is_empty() {
        require_passwords(path, cluster, &secrets)?;
    }
    let roles = cluster.roles.clone();
    let used = roles.variables().filter(|(name, variable)| {
        variable.kind == VarKind::Secret
            && !secrets.contains_key(*name)
            && cluster.has(variable.role.as_str())
    });
    let missing: Vec<(&VarName, &Variable)> = used.collect();
    if access == Access::Issue && !missing.is_empty() {
        let drafts = &mut cluster.drafts;
        drafts
            .begun
            .extend(secrets.keys().all(|name| roles.variable(name.as_str()).is_none()).then(|| path.clone()));
        let mut lines = match text {
            "" => format!("{HEAD}format = {}\n", FORMAT.0),
            text if text.ends_with('\n') => text.to_owned(),
            text => format!("{text}\n"),
        };
        for (name, variable) in missing {
            let mut bytes = [0; 32];
            openssl::rand::rand_bytes(&mut bytes)?;
            let secret = BASE64_URL_SAFE_NO_PAD.encode(bytes);
            lines.push_str(&format!("\n# {}\n{name} = \"{secret}\"\n", variable.description));
            secrets.insert(name.clone(), secret.into());
            drafts.lines.push(format!("generate the secret {name} ({path} lacks it)"));
        }
        drafts.files.push((path.clone(), vec![Draft::new(path, &bytes, Some(lines))]));
    }
    cluster.secrets = secrets;
    Ok(())
}

/// Refuses a file that lacks the password of a registry. The registry has chosen it, so it cannot be generated.
fn require_passwords(
    path: &Utf8Path,
    cluster: &Cluster,
    secrets: &BTreeMap<VarName, SecretString>,
) -> Result<(), SecretsError> {
    let mut mistakes = Vec::new();
    for (name, registry) in &cluster.registries {
        if let Some(login) = registry.login.as_ref().filter(|login| !secrets.contains_key(&login.secret)) {
            mistakes.push(format!(
                "the password of `{}` at {name} is missing: add the line `{} = \"PASSWORD\"`",
                login.user.value, login.secret
            ));
        }
    }
    if mistakes.is_empty() { Ok(()) } else { Err(SecretsError::Mistakes { path: path.to_owned(), mistakes }) }
}

/// The name of a secret that is the password of a registry. The default one may stay in the file after its registry is gone.
fn registry_secret(cluster: &Cluster, name: &str) -> Option<VarName> {
    let mut logins = cluster.registries.values().filter_map(|registry| registry.login.as_ref());
    name.parse().ok().filter(|_| name == REGISTRY_SECRET || logins.any(|login| login.secret.as_str() == name))
}

const HEAD: &str = "\
# The secrets of a cluster, generated by calico-mesos-install. Protect and back up this file like a password store. To
# replace a secret, delete its line and run `apply`.
";

/// Parses the file. Mistakes are reported by line and name, since an excerpt would show a secret.
fn parse(
    path: &Utf8Path,
    text: &str,
    cluster: &Cluster,
) -> Result<BTreeMap<VarName, SecretString>, SecretsError> {
    let wrong = |mistakes| SecretsError::Mistakes { path: path.to_owned(), mistakes };
    let line = |span: Option<Range<usize>>| {
        let before = span.and_then(|span| text.get(..span.start)).unwrap_or_default();
        before.matches('\n').count() + 1
    };
    let invalid = |span| {
        wrong(vec![format!("line {} is invalid: write `name = \"secret\"`, each name once", line(span))])
    };
    FORMAT.of_toml(text).map_err(|later| SecretsError::Later(path.to_owned(), later))?;
    let mut table: BTreeMap<String, toml::Spanned<toml::Value>> =
        toml::from_str(text).map_err(|error| invalid(error.span()))?;
    table.retain(|name, value| name != "format" || !value.get_ref().is_integer());
    let known = || cluster.roles.variables().filter(|(_, variable)| variable.kind == VarKind::Secret);
    let (mut secrets, mut mistakes) = (BTreeMap::new(), Vec::new());
    for (name, secret) in table {
        let span = Some(secret.span());
        let toml::Value::String(secret) = secret.into_inner() else { return Err(invalid(span)) };
        let line = line(span);
        let Some((known_name, variable)) = known().find(|(known, _)| known.as_str() == name) else {
            match registry_secret(cluster, &name) {
                Some(_) if secret.is_empty() => {
                    mistakes.push((line, format!("`{name}` is empty: write the registry's password")))
                }
                Some(name) => drop(secrets.insert(name, secret.into())),
                None => {
                    let help = suggestion(&name, "secrets", known().map(|(name, _)| name.as_str()));
                    mistakes.push((line, format!("no role has a secret variable `{name}`: {help}")));
                }
            }
            continue;
        };
        let expected = match &variable.form {
            Some(form) => (!form.matches.is_match(&secret)).then(|| format!("write {}", form.says)),
            None => (!is_usable(&secret))
                .then(|| format!("use at least {SHORTEST} characters of ASCII, without blanks")),
        };
        match expected {
            Some(help) => mistakes.push((line, format!("`{name}` cannot be such a text: {help}"))),
            None => drop(secrets.insert(known_name.clone(), secret.into())),
        }
    }
    if mistakes.is_empty() {
        return Ok(secrets);
    }
    mistakes.sort_unstable();
    Err(wrong(mistakes.into_iter().map(|(line, mistake)| format!("line {line}: {mistake}")).collect()))
}

/// The fewest characters of a secret.
const SHORTEST: usize = 8;

/// Whether a text is one word to programs that read it from a file. A variable with a `form` has other readers.
fn is_usable(secret: &str) -> bool {
    secret.len() >= SHORTEST && secret.chars().all(|c| c.is_ascii_graphic())
}

#[cfg(test)]
mod tests;
