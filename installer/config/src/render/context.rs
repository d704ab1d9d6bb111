//! The context of role templates, which is the same for built-in and custom roles.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use secrecy::ExposeSecret as _;
use serde::Serialize;
use serde_json::Value as Json;

use crate::resolve::{self, Cluster, ClusterContext, ClusterHost, HostContext, LoginContext};
use crate::roles::{Catalogue, Role, VarKind};
use data::template::Shape;

/// The top-level names that a role's template can use, in addition to `cluster` (a [`ClusterContext`]), `ensembles` and
/// `exports`. `host` is serialized once for all templates of a host; see `OwnContext` for the fields that are built per
/// template.
#[derive(Debug, Serialize, JsonSchema)]
pub struct RoleContext<'a> {
    /// The host that the file is rendered for.
    pub host: HostContext<'a>,
    /// The host's certificates.
    pub tls: TlsContext<'a>,
    /// The variables of the role and of the roles that it includes, needs or reads.
    pub vars: BTreeMap<&'a str, &'a Json>,
    /// The variables of type secret. Unset ones are empty strings.
    pub secrets: BTreeMap<&'a str, &'a str>,
    /// The logins to the private registries of the inventory.
    pub registry_logins: Vec<LoginContext<'a>>,
    /// The current map entry, if the file is declared with `each` and is therefore rendered once per entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub item: Option<Item<'a>>,
}

/// The part of the template context that is built separately for each template. It contains only the values that the
/// template reads.
#[derive(Serialize)]
pub(super) struct OwnContext<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) tls: Option<TlsContext<'a>>,
    pub(super) vars: BTreeMap<&'a str, &'a Json>,
    pub(super) secrets: BTreeMap<&'a str, &'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) item: Option<Item<'a>>,
}

/// `tls`: the host's certificates. All strings are empty if TLS is off or certificates have not been issued yet.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
pub struct TlsContext<'a> {
    /// Whether services use TLS.
    pub enabled: bool,
    /// The CA certificate.
    pub ca: &'a str,
    /// The host's certificate, followed by any intermediate certificates.
    pub certificate: &'a str,
    /// The host's private key. It may only be written to files that are marked as secret.
    pub key: &'a str,
    /// Whether the tool issues the certificates.
    pub issued: bool,
    /// The certificate revocation list, if the tool issues the certificates.
    pub revoked: &'a str,
    /// The names of the hosts with revoked certificates, by certificate serial number.
    pub revoked_hosts: &'a BTreeMap<String, String>,
}

/// `item`: the current entry of a map.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Item<'a> {
    /// The entry's key.
    pub key: &'a str,
    /// The entry's value.
    pub value: &'a str,
}

impl<'a> TlsContext<'a> {
    /// Builds the `tls` value that the templates of `role` see on `host`.
    pub fn new(host: &'a ClusterHost, cluster: &'a Cluster, role: &Role) -> Self {
        let external = role.credentials_for.as_ref().and_then(|role| cluster.ensemble(role.as_str()));
        if let (Some(ensemble), Some(role)) = (external.filter(|it| it.external), &role.credentials_for) {
            let credentials = cluster.external.get(&role.value);
            let client = credentials.and_then(|credentials| credentials.client.as_ref());
            return Self {
                enabled: ensemble.tls,
                ca: credentials.map_or("", |credentials| &credentials.ca.pem),
                certificate: client.map_or("", |(certificate, _)| &certificate.pem),
                key: client.map_or("", |(_, key)| key.expose_secret()),
                issued: false,
                revoked: "",
                revoked_hosts: &cluster.revoked_hosts,
            };
        }
        let own = host.credentials.as_ref();
        Self {
            enabled: cluster.tls,
            ca: own.map_or("", |own| &own.ca.pem),
            certificate: own.map_or("", |own| &own.certificate.pem),
            key: own.map_or("", |own| own.key.expose_secret()),
            issued: cluster.issues_certificates,
            revoked: cluster.revoked.as_ref().map_or("", |list| &list.pem),
            revoked_hosts: &cluster.revoked_hosts,
        }
    }
}

/// Returns the secrets for a template of `role`, by name. `read` lists the secrets that the template reads; if it is
/// `None`, all secrets that the role can see are returned.
pub(super) fn visible_secrets<'a>(
    role: &'a Role,
    cluster: &'a Cluster,
    read: Option<&'a BTreeSet<String>>,
) -> BTreeMap<&'a str, &'a str> {
    let secret =
        |name: &'a str| (name, cluster.secrets.get(name).map_or("", |secret| secret.expose_secret()));
    let vars = || cluster.roles.visible(role).flat_map(|role| &role.vars);
    match read {
        Some(read) => read.iter().map(|name| secret(name)).collect(),
        None => vars()
            .filter(|(_, variable)| variable.kind == VarKind::Secret)
            .map(|(name, _)| secret(name.as_str()))
            .collect(),
    }
}

/// The names and types that the templates of `role` can use. The name `item`, the current map entry, is available only
/// to files that a role declares with `each` (one file per map entry).
pub(super) fn shape(role: &Role, roles: &Catalogue) -> Shape {
    let of = |secret: bool| {
        let vars = roles.visible(role).flat_map(|role| &role.vars);
        let vars = vars.filter(|(_, variable)| (variable.kind == VarKind::Secret) == secret);
        Shape::Record(vars.map(|(name, variable)| (name.to_string(), variable.kind.shape())).collect())
    };
    Shape::of::<RoleContext<'_>>()
        .with("cluster", Some(Shape::of::<ClusterContext<'_>>()))
        .with("ensembles", Some(resolve::shape_of_ensembles(roles)))
        .with("exports", Some(resolve::shape_of_exports(roles.iter(), |_| true)))
        .with("vars", Some(of(false)))
        .with("secrets", Some(of(true)))
}
