//! The secrets of applications: the table `[apps]` of the secrets file, and the operator's environment.

use std::collections::BTreeMap;
use std::ffi::OsString;

use camino::Utf8PathBuf;
use secrecy::{ExposeSecret as _, SecretString};

use model::diagnostic::{Explanation, closest};

/// Looks up an environment variable.
pub type Environment<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// The secrets that definitions can refer to. A variable is required only once a definition needs it.
#[derive(Debug, Clone, Default)]
pub struct AppSecrets {
    /// `None` if the inventory turns secrets off.
    pub(crate) file: Option<Utf8PathBuf>,
    pub(crate) entries: BTreeMap<String, Entry>,
    /// The values that were read from the environment, by the variable's name.
    variables: BTreeMap<String, SecretString>,
}

#[derive(Debug, Clone)]
pub(crate) enum Entry {
    Text(SecretString),
    Variable(String),
}

impl AppSecrets {
    /// The value of an entry of the secrets file.
    ///
    /// # Errors
    /// The entry is missing, or refers to a variable without a value.
    pub fn named(&mut self, name: &str, environment: Environment<'_>) -> Result<String, Explanation> {
        let Some(file) = &self.file else {
            return Err(Explanation::new(
                format!("the secret `{name}` needs a secrets file, but `[access]` has `secrets = false`"),
                "take the value from the environment, with {\"env\": \"NAME\"}",
            ));
        };
        match self.entries.get(name).cloned() {
            Some(Entry::Text(secret)) => Ok(secret.expose_secret().to_owned()),
            Some(Entry::Variable(variable)) => self.variable(&variable, environment),
            None => Err(Explanation::new(
                format!("the secret `{name}` is missing from {file}"),
                match closest(name, self.entries.keys().map(String::as_str)) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => format!("add the line `{name} = \"VALUE\"` below `[apps]`"),
                },
            )),
        }
    }

    /// The value of an environment variable.
    ///
    /// # Errors
    /// The variable is unset, empty or not UTF-8.
    pub fn variable(&mut self, name: &str, environment: Environment<'_>) -> Result<String, Explanation> {
        let error = |what, help| Explanation::new(format!("the environment variable {name} is {what}"), help);
        let value = environment(name).filter(|value| !value.is_empty());
        let value = value.ok_or_else(|| error("unset or empty", "export the variable"))?;
        let value = value.into_string().map_err(|_| error("not valid UTF-8", "encode it, as with base64"))?;
        self.variables.insert(name.to_owned(), value.as_str().into());
        Ok(value)
    }

    /// The values that are known so far, for redaction.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        let written = self.entries.values().filter_map(|entry| match entry {
            Entry::Text(secret) => Some(secret),
            Entry::Variable(_) => None,
        });
        written.chain(self.variables.values()).map(SecretString::expose_secret)
    }
}
