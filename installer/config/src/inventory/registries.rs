//! `[registries]`: private Docker registries, with their CAs and logins.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::path::{LocalPath, resolve};
use super::{Access, PathBase};
use model::VarName;
use model::diagnostic::{Diagnostic, Document, Spanned};

/// The default name of the secret that holds a registry password.
pub const DEFAULT_SECRET: &str = "registry_password";

#[derive(Debug, Clone)]
pub struct Registry {
    /// The file with the certificate of the CA that issued the registry's certificate; `None` if the hosts already
    /// trust that CA.
    pub ca: Option<Spanned<Utf8PathBuf>>,
    /// The login, if the registry requires one.
    pub login: Option<RegistryLogin>,
}

#[derive(Debug, Clone)]
pub struct RegistryLogin {
    /// The user name with which hosts log in to the registry.
    pub user: Spanned<String>,
    /// The name under which the password is stored in the secrets file (`[access] secrets`).
    pub secret: VarName,
}

/// A private Docker registry.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RegistryTable {
    /// The file with the CA of the registry's certificate, relative to the inventory. Leave it out for a public CA.
    #[schemars(extend("examples" = ["pki/registry-ca.pem"]))]
    ca: Option<Spanned<LocalPath>>,
    /// The user that hosts log in as. Leave it out if the registry needs no login.
    #[schemars(extend("examples" = ["puller"]))]
    user: Option<Spanned<String>>,
    /// The name under which the user's password is stored in the secrets file (`[access] secrets`).
    #[schemars(extend("default" = DEFAULT_SECRET))]
    password_secret: Option<Spanned<VarName>>,
}

/// Validates the `[registries]` tables, and returns the registries by name with the paths of their CA files resolved.
pub(super) fn check(
    tables: BTreeMap<Spanned<String>, RegistryTable>,
    access: &Access,
    base: &PathBase,
    document: &mut Document,
) -> BTreeMap<String, Registry> {
    let mut registries = BTreeMap::new();
    for (name, table) in tables {
        if !is_registry(&name.value) {
            let diagnostic =
                Diagnostic::new(&name.place, format!("`{}` is not a valid registry name", name.value));
            document.push(diagnostic.help(
                "use the registry's host name as it appears in image names; it must contain a dot or a \
                 port: `[registries.\"registry.example.org:5000\"]`",
            ));
        }
        let login = table.login(access).unwrap_or_else(|diagnostic| {
            document.push(diagnostic);
            None
        });
        let ca = table.ca.map(|path| resolve(path, base, document));
        registries.insert(name.value, Registry { ca, login });
    }
    registries
}

impl RegistryTable {
    fn login(&self, access: &Access) -> Result<Option<RegistryLogin>, Diagnostic> {
        let user = match (&self.user, &self.password_secret) {
            (Some(user), _) => user,
            (None, None) => return Ok(None),
            (None, Some(secret)) => {
                return Err(Diagnostic::new(
                    &secret.place,
                    "`password_secret` is set, but `user` is missing",
                )
                .help("add `user = \"NAME\"`"));
            }
        };
        if user.is_empty() || user.contains(|c: char| c == ':' || c.is_control()) {
            let help = "write only the user name, without a colon; the password belongs in the secrets file \
                 (`[access] secrets`)";
            return Err(Diagnostic::new(&user.place, "invalid user name").help(help));
        }
        if access.secrets.is_none() {
            let help = "remove `secrets = false` from `[access]`, and write the password into secrets.toml";
            return Err(Diagnostic::new(
                &user.place,
                "a registry login needs a password, but the cluster has no secrets file",
            )
            .help(help));
        }
        let named = self.password_secret.as_ref().map(|secret| secret.value.clone());
        let secret = named.or_else(|| DEFAULT_SECRET.parse().ok());
        Ok(secret.map(|secret| RegistryLogin { user: user.clone(), secret }))
    }
}

/// Whether Docker treats this image name prefix as a registry rather than as a Docker Hub user.
fn is_registry(name: &str) -> bool {
    let is_label =
        |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let is_host = |host: &str| host.split('.').all(is_label);
    match name.split_once(':') {
        Some((host, port)) => {
            is_host(host) && is_label(port) && port.parse::<u16>().is_ok_and(|port| port > 0)
        }
        None => is_host(name) && (name.contains('.') || name == "localhost"),
    }
}
