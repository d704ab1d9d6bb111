//! `[external.ROLE]`: an existing service outside the cluster, used instead of installing the role.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use super::path::{LocalPath, resolve};
use model::diagnostic::{Diagnostic, Document, InvalidValue, Place, Spanned};
use model::{HostName, RoleName};

/// An existing service outside the cluster, which is used instead of installing the corresponding role on any host.
#[derive(Debug, Clone)]
pub struct External {
    /// The service's servers, each as a host name or IPv4 address, and a port.
    pub members: Vec<(String, u16)>,
    /// The TOML key (`servers` or `endpoints`) that lists the servers in `[external.ROLE]`; `None` if neither key is
    /// set.
    pub written: Option<Written>,
    /// Whether the servers use TLS.
    pub tls: bool,
    /// The certificate of the CA that issued the server certificates.
    pub ca: Option<Spanned<Utf8PathBuf>>,
    /// The client certificate for servers that require one, with its key.
    pub client: Option<(Spanned<Utf8PathBuf>, Spanned<Utf8PathBuf>)>,
    /// The source location of the table.
    pub place: Place,
}

/// The key and notation used to list a service's servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Written {
    /// `servers`, each `HOST:PORT`.
    Servers,
    /// `endpoints`, each `http://HOST:PORT` or `https://HOST:PORT`.
    Endpoints,
}

/// An existing service outside the cluster. Its role is not installed on any host; roles that depend on that role use
/// this service instead.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-other-keys" = "set users and passwords in the variables of the roles that connect to this service"))]
pub(super) struct ExternalTable {
    /// The servers as `HOST:PORT`, for services that are addressed in this form.
    #[schemars(length(min = 1), extend("uniqueItems" = true, "examples" = [["a.example.org:2181"]]))]
    servers: Option<Vec<Spanned<Server>>>,
    /// The servers as URLs, for services that are addressed by URL. Either all or none must use `https`.
    #[schemars(length(min = 1), extend("uniqueItems" = true, "examples" = [["https://a.example.org:2379"]]))]
    endpoints: Option<Vec<Spanned<Endpoint>>>,
    /// With `https`: the certificate of the CA that issued the server certificates.
    #[schemars(extend("examples" = ["pki/ca.pem"]))]
    ca: Option<Spanned<LocalPath>>,
    /// With `https`: the client certificate that hosts present, if the servers require one.
    #[schemars(extend("examples" = ["pki/client.pem"]))]
    cert: Option<Spanned<LocalPath>>,
    /// The unencrypted private key of the client certificate.
    #[schemars(extend("examples" = ["pki/client.key"]))]
    key: Option<Spanned<LocalPath>>,
}

/// `HOST:PORT`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^[A-Za-z0-9.-]+:[0-9]+$"))]
struct Server(String, u16);

impl TryFrom<String> for Server {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let not = |why: &str| {
            InvalidValue::new(format!("`{text}` {why}"), "write each server as a separate HOST:PORT string")
        };
        if text.contains(['/', '@', ',']) {
            // A connection string: `SCHEME://USER:PASSWORD@HOST:PORT,HOST:PORT/PATH`. A message must not repeat the password.
            let rest = text.split_once("://").map_or(text.as_str(), |(_, rest)| rest);
            let rest = rest.rsplit_once('@').map_or(rest, |(_, rest)| rest);
            let servers = rest.split('/').next().unwrap_or_default().split(',');
            let servers: Vec<String> = servers.map(|server| format!("\"{}\"", server.trim())).collect();
            return Err(InvalidValue::new(
                "expected a single server as HOST:PORT",
                format!(
                    "write {}; set paths, users and passwords in the variables of the roles that connect \
                     to this service",
                    servers.join(", ")
                ),
            ));
        }
        let Some((host, port)) = text.split_once(':') else { return Err(not("has no port")) };
        let port = port.parse::<u16>().ok().filter(|port| *port > 0);
        match port {
            Some(port) if is_server(host) => Ok(Self(host.to_owned(), port)),
            _ => Err(not("is not a valid server address")),
        }
    }
}

/// `http://HOST:PORT` or `https://HOST:PORT`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = r"^https?://[A-Za-z0-9.-]+:[0-9]+/?$"))]
struct Endpoint {
    server: Server,
    tls: bool,
}

impl TryFrom<String> for Endpoint {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let not = || {
            InvalidValue::new(
                format!("`{text}` is not a valid endpoint"),
                "write each endpoint as a separate string: http://HOST:PORT or https://HOST:PORT",
            )
        };
        let (scheme, rest) = text.split_once("://").ok_or_else(not)?;
        let tls = match scheme {
            "http" => false,
            "https" => true,
            _ => return Err(not()),
        };
        let rest = rest.trim_end_matches('/');
        if let Some((server, _)) = rest.split_once('/').filter(|(server, _)| !server.contains('@')) {
            return Err(InvalidValue::new(
                format!("endpoint `{text}` must not have a path"),
                format!("write {scheme}://{server}"),
            ));
        }
        let server = Server::try_from(rest.to_owned()).map_err(|_| not())?;
        if tls && server.0.parse::<Ipv4Addr>().is_ok() {
            return Err(InvalidValue::new(
                format!(
                    "`{text}` uses an IP address, but some programs can verify a TLS certificate only \
                     against a host name"
                ),
                "use the host name in the server's certificate",
            ));
        }
        Ok(Self { server, tls })
    }
}

/// Whether the text is an IPv4 address or a host name. A name whose last label is a number is rejected as a mistyped
/// address.
pub(super) fn is_server(text: &str) -> bool {
    let last = text.rsplit('.').next().unwrap_or_default();
    let is_name = !last.bytes().all(|byte| byte.is_ascii_digit()) && text.parse::<HostName>().is_ok();
    is_name || text.parse::<Ipv4Addr>().is_ok()
}

/// Validates the `[external.ROLE]` tables, and resolves the file paths in them.
pub(super) fn check(
    tables: BTreeMap<Spanned<RoleName>, ExternalTable>,
    base: &PathBase,
    document: &mut Document,
) -> BTreeMap<RoleName, External> {
    let external = |(name, table): (Spanned<RoleName>, ExternalTable)| {
        table.check(&name, base, document).map(|external| (name.value, external))
    };
    tables.into_iter().filter_map(external).collect()
}

impl ExternalTable {
    fn check(self, name: &Spanned<RoleName>, base: &PathBase, document: &mut Document) -> Option<External> {
        let (is_incomplete, mut is_unknown) = (document.is_incomplete(), false);
        let mut diagnostic = |place: &Place, message: String, help: &str| {
            document.push(Diagnostic::new(place, message).help(help));
        };
        let (members, written, tls) = match (self.servers, self.endpoints) {
            (Some(servers), None) => {
                let members = servers.into_iter().map(|server| (server.value.0, server.value.1));
                (members.collect::<Vec<_>>(), Some(Written::Servers), false)
            }
            (None, Some(endpoints)) => {
                // An empty list means that every endpoint was rejected, so it is unknown whether TLS is used.
                is_unknown = endpoints.is_empty();
                let tls = endpoints.first().is_some_and(|first| first.tls);
                if let Some(other) = endpoints.iter().find(|endpoint| endpoint.tls != tls) {
                    let message = "the endpoints mix `https` and `http`".to_owned();
                    diagnostic(&other.place, message, "use the same scheme for all endpoints");
                }
                let members = endpoints.into_iter().map(|endpoint| endpoint.value.server);
                (members.map(|server| (server.0, server.1)).collect(), Some(Written::Endpoints), tls)
            }
            (Some(_), Some(endpoints)) => {
                let place = endpoints.first().map_or(&name.place, |first| &first.place);
                diagnostic(
                    place,
                    "`servers` and `endpoints` cannot both be set".to_owned(),
                    "keep one of them",
                );
                return None;
            }
            // Neither `servers` nor `endpoints` is set. If invalid parts of the document were dropped, the server list
            // may have been among them, and then already has an error. If nothing was dropped, a later check reports
            // the missing key, because only the role definition shows which of the two keys is needed.
            (None, None) if is_incomplete => return None,
            (None, None) => (Vec::new(), None, false),
        };
        let given = [&self.ca, &self.cert, &self.key].into_iter().flatten().next();
        if let Some(file) = given.filter(|_| !tls && !is_unknown) {
            let message = format!("connections to `{}` do not use TLS", name.value);
            diagnostic(
                &file.place,
                message,
                "remove this key, or write `endpoints` that begin with `https://`",
            );
        }
        if tls && self.ca.is_none() {
            let message = format!("`ca` is missing in [external.{}]", name.value);
            diagnostic(
                &name.place,
                message,
                "set `ca` to the certificate of the CA that issued the server certificates, for example \
                 `ca = \"ca.pem\"`",
            );
        }
        if let (Some(one), None) | (None, Some(one)) = (&self.cert, &self.key) {
            let message = "`cert` and `key` must be set together".to_owned();
            diagnostic(
                &one.place,
                message,
                "set both, or neither if the servers do not require a client certificate",
            );
        }
        let mut file = |path: Option<Spanned<LocalPath>>| path.map(|path| resolve(path, base, document));
        let (ca, cert, key) = (file(self.ca), file(self.cert), file(self.key));
        Some(External { members, written, tls, ca, client: cert.zip(key), place: name.place.clone() })
    }
}
