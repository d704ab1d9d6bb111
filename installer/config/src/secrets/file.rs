//! Parses the secrets file and resolves its values. Errors show only the line number and the secret's name, because an
//! excerpt of the file would reveal the secret.

use std::collections::BTreeMap;
use std::ops::Range;

use camino::Utf8Path;
use secrecy::SecretString;

use super::SecretsError;
use crate::app_secrets::{Entry, Environment};
use crate::inventory::REGISTRY_SECRET;
use crate::placeholder;
use crate::resolve::Cluster;
use crate::roles::{VarKind, Variable};
use crate::tls::Access;
use model::diagnostic::{closest, suggestion};
use model::{Format, VarName};

/// The format version of the file.
pub(super) const FORMAT: Format = Format(1);

/// The minimum length of a secret.
const SHORTEST: usize = 8;

/// The table with the secrets of applications.
const APPS: &str = "apps";

/// The secrets of roles and registries, and those of applications.
type Values = (BTreeMap<VarName, SecretString>, BTreeMap<String, Entry>);

/// One entry of the secrets file, with its line number.
pub(super) struct Line {
    number: usize,
    pub(super) name: String,
    pub(super) given: Given,
    /// Whether the entry is in the table [`APPS`].
    is_of_apps: bool,
}

/// The source of a secret's value, as written in the secrets file.
pub(super) enum Given {
    /// A literal value: `"secret"`.
    Text(String),
    /// An environment variable: `{ env = "NAME" }`.
    Variable(String),
}

/// Parses the secrets file and returns its entries in file order.
pub(super) fn parse(path: &Utf8Path, text: &str) -> Result<Vec<Line>, SecretsError> {
    let number = |span: Option<Range<usize>>| {
        let before = span.and_then(|span| text.get(..span.start)).unwrap_or_default();
        before.matches('\n').count() + 1
    };
    let invalid = |number: usize| SecretsError::Diagnostics {
        path: path.to_owned(),
        diagnostics: vec![format!(
            "line {number} is invalid: write `name = \"secret\"` or `name = {{ env = \"VARIABLE\" }}`, \
             and use each name only once"
        )],
    };
    FORMAT.of_toml(text).map_err(|later| SecretsError::Later(path.to_owned(), later))?;
    type Table = BTreeMap<toml::Spanned<String>, toml::Value>;
    #[derive(serde::Deserialize)]
    struct Tables {
        #[serde(default)]
        apps: Table,
    }
    let mut table: Table = toml::from_str(text).map_err(|error| invalid(number(error.span())))?;
    table.retain(|name, _| name.get_ref() != APPS);
    // Only this second pass gives the positions of the keys within the table.
    let Tables { apps } = toml::from_str(text).map_err(|error| invalid(number(error.span())))?;
    let entries =
        table.into_iter().map(|entry| (entry, false)).chain(apps.into_iter().map(|entry| (entry, true)));
    let mut lines = Vec::new();
    for ((name, value), is_of_apps) in entries {
        let number = number(Some(name.span()));
        let given = match value {
            toml::Value::Integer(_) if name.get_ref() == "format" && !is_of_apps => continue,
            toml::Value::String(secret) => Given::Text(secret),
            value => Given::Variable(variable_in(&value).ok_or_else(|| invalid(number))?.to_owned()),
        };
        lines.push(Line { number, name: name.into_inner(), given, is_of_apps });
    }
    lines.sort_by_key(|line| line.number);
    Ok(lines)
}

/// The name in `{ env = "NAME" }`.
fn variable_in(value: &toml::Value) -> Option<&str> {
    let name = value.as_table().filter(|table| table.len() == 1)?.get("env")?.as_str()?;
    is_variable_name(name).then_some(name)
}

/// Whether a shell can export a variable with this name.
pub fn is_variable_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Resolves the secrets that these lines define.
///
/// # Errors
/// One message for each invalid line.
pub(super) fn values(
    lines: &[Line],
    cluster: &Cluster,
    access: Access,
    environment: Environment<'_>,
) -> Result<Values, Vec<String>> {
    let (mut secrets, mut of_apps) = Values::default();
    let mut diagnostics = Vec::new();
    for line in lines {
        let added = match line.is_of_apps {
            true => line.app_entry(cluster).map(|entry| of_apps.extend([(line.name.clone(), entry)])),
            false => line.value(cluster, access, environment).map(|secret| {
                secrets.extend(secret.map(|(name, secret)| (name, SecretString::from(secret))))
            }),
        };
        diagnostics.extend(added.err().map(|diagnostic| format!("line {}: {diagnostic}", line.number)));
    }
    if diagnostics.is_empty() { Ok((secrets, of_apps)) } else { Err(diagnostics) }
}

impl Line {
    /// The environment variable that the line refers to, if any.
    pub(super) fn variable(&self) -> Option<&str> {
        match &self.given {
            Given::Variable(name) => Some(name),
            Given::Text(_) => None,
        }
    }

    fn app_entry(&self, cluster: &Cluster) -> Result<Entry, String> {
        let name = &self.name;
        // A line that is appended to the file belongs to its last table.
        if self.meaning(cluster).is_ok() {
            return Err(format!("`{name}` is a secret of the cluster: move the line above `[{APPS}]`"));
        }
        match &self.given {
            Given::Text(secret) if secret.is_empty() => Err(format!("`{name}` is empty: write its value")),
            Given::Text(secret) if placeholder::is_whole(secret) => Err(not_expanded(name)),
            Given::Text(secret) => Ok(Entry::Text(secret.as_str().into())),
            Given::Variable(variable) => Ok(Entry::Variable(variable.clone())),
        }
    }

    /// Returns the name and value of this entry's secret. Returns `None` for a secret that refers to an environment
    /// variable but that the cluster does not use.
    fn value(
        &self,
        cluster: &Cluster,
        access: Access,
        environment: Environment<'_>,
    ) -> Result<Option<(VarName, String)>, String> {
        let (name, declared, is_used) = self.meaning(cluster)?;
        let secret = match &self.given {
            Given::Text(secret) => secret.clone(),
            Given::Variable(_) if !is_used => return Ok(None),
            Given::Variable(variable) => {
                let value = environment(variable).filter(|value| !value.is_empty());
                let value = value.map(|value| value.to_string_lossy().into_owned());
                if let Some(help) = value.as_ref().and_then(|value| env_secret_problem(value, declared)) {
                    return Err(format!(
                        "the environment variable {variable} has an invalid value for `{name}`: {help}"
                    ));
                }
                // Offline commands get a placeholder instead of the real secret, because the `render` command writes
                // its output to disk.
                let value = if access == Access::Offline { Some(format!("(env:{variable})")) } else { value };
                let missing = || {
                    format!(
                        "`{name}` is read from the environment variable {variable}, which is unset or \
                         empty: export the variable"
                    )
                };
                return Ok(Some((name.clone(), value.ok_or_else(missing)?)));
            }
        };
        match (secret_problem(&secret, declared), declared) {
            (Some(_), _) if placeholder::is_in_secret(&secret) => Err(not_expanded(name.as_str())),
            (Some(help), Some(_)) => Err(format!("`{name}` has an invalid value: {help}")),
            (Some(help), None) => Err(format!("`{name}` is empty: {help}")),
            (None, _) => Ok(Some((name, secret))),
        }
    }

    /// Returns three things about this entry's secret: its name, the role variable that declares it (`None` for a
    /// registry password), and whether the cluster uses it.
    ///
    /// Unknown names are errors. The exception is `registry_password`, the default name for registry passwords, which
    /// is accepted even if no registry uses it any more.
    fn meaning<'a>(&self, cluster: &'a Cluster) -> Result<(VarName, Option<&'a Variable>, bool), String> {
        let known = || cluster.roles.variables().filter(|(_, variable)| variable.kind == VarKind::Secret);
        if let Some((name, variable)) = known().find(|(known, _)| known.as_str() == self.name) {
            return Ok((name.clone(), Some(variable), cluster.has(variable.role.as_str())));
        }
        let mut logins = cluster.registries.values().filter_map(|registry| registry.login.as_ref());
        let is_used = logins.any(|login| login.secret.as_str() == self.name);
        match self.name.parse() {
            Ok(name) if is_used || self.name == REGISTRY_SECRET => Ok((name, None, is_used)),
            _ => {
                let help = suggestion(&self.name, "secrets", known().map(|(name, _)| name.as_str()));
                let is_typo = closest(&self.name, known().map(|(name, _)| name.as_str())).is_some();
                let of_apps = if is_typo { "" } else { "; an application's secret belongs below `[apps]`" };
                Err(format!("no role has a secret variable `{}`: {help}{of_apps}", self.name))
            }
        }
    }
}

fn not_expanded(name: &str) -> String {
    format!(
        "the value of `{name}` looks like a placeholder, but placeholders are not expanded: write \
         `{name} = {{ env = \"VARIABLE\" }}`"
    )
}

/// The help for an environment variable value that is not a valid secret; `None` if it is valid.
fn env_secret_problem(value: &str, declared: Option<&Variable>) -> Option<String> {
    match value.contains(['\n', '\r', '\u{fffd}']) {
        true => Some("it contains a line break, or is not valid UTF-8".to_owned()),
        false => secret_problem(value, declared),
    }
}

/// The help for an invalid secret; `None` if the secret is valid. If the secret's variable declares a format in `form`,
/// the secret must match that format. Otherwise a role's secret must consist of at least `SHORTEST` printable ASCII
/// characters, without spaces.
fn secret_problem(secret: &str, declared: Option<&Variable>) -> Option<String> {
    let is_word = secret.len() >= SHORTEST && secret.chars().all(|c| c.is_ascii_graphic());
    match declared.map(|variable| &variable.form) {
        None => secret.is_empty().then(|| "write the registry's password".to_owned()),
        Some(Some(form)) => (!form.matches.is_match(secret)).then(|| format!("write {}", form.says)),
        Some(None) => (!is_word).then(|| format!("use at least {SHORTEST} ASCII characters, without spaces")),
    }
}
