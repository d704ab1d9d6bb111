//! What hosts need to pull from private registries.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use schemars::JsonSchema;
use secrecy::ExposeSecret as _;
use serde::Serialize;

use super::Cluster;
use crate::inventory::RegistryLogin;

/// The login to a private registry, as templates see it.
#[derive(Serialize, JsonSchema)]
pub struct LoginContext<'a> {
    /// The registry's host and port.
    pub registry: &'a str,
    /// `USER:PASSWORD` in base64. It may only be written to files that are marked as secret.
    pub auth: String,
}

impl std::fmt::Debug for LoginContext<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LoginContext").field("registry", &self.registry).finish_non_exhaustive()
    }
}

impl Cluster {
    /// The logins to private Docker registries. A login is omitted if its password has not been loaded.
    pub fn registry_logins(&self) -> impl Iterator<Item = LoginContext<'_>> {
        self.registries.iter().filter_map(|(registry, settings)| {
            let RegistryLogin { user, secret } = settings.login.as_ref()?;
            let password = self.secrets.get(secret)?.expose_secret();
            Some(LoginContext {
                registry,
                auth: BASE64_STANDARD.encode(format!("{}:{password}", user.value)),
            })
        })
    }
}
