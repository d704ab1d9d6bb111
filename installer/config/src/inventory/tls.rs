//! `[tls]`: the TLS mode of the services, and the source of their certificates.

use std::time::Duration;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::PathBase;
use super::path::{LocalPath, resolve};
use model::diagnostic::{Diagnostic, Document, Place, Spanned, TimeSpan};

/// The source of the hosts' certificates.
#[derive(Debug, Clone)]
pub enum Tls {
    /// Services do not use TLS.
    Off,
    /// The tool issues certificates from a CA on the operator's machine.
    Generate(Generate),
    /// The operator provides the certificates.
    Files(Files),
}

/// The cluster's own certificate authority.
#[derive(Debug, Clone)]
pub struct Generate {
    /// The directory that holds the CA and all issued certificates.
    pub dir: Utf8PathBuf,
    /// The names of the CAs that hosts trust. The list is never empty, and its first entry is the CA that issues the
    /// certificates.
    pub authorities: Vec<String>,
    /// The validity period of a host certificate.
    pub validity: Duration,
    /// The time before expiry at which a certificate is renewed.
    pub renew_before: Duration,
    /// Whether a host's certificate grants access only to the stored data (such as etcd keys) that the host's roles
    /// use. This applies only to services that support such ACLs.
    pub host_rights: bool,
    /// The source location of `[tls]`, or the start of the inventory if the table is omitted.
    pub place: Place,
}

/// The operator's certificate files.
#[derive(Debug, Clone)]
pub struct Files {
    /// The certificate of the issuing CA; the file may contain several.
    pub ca: Spanned<Utf8PathBuf>,
    /// A host's certificate, followed by any intermediate certificates. `{host}` in the path is replaced by the host's
    /// name. Without that placeholder, all hosts share one certificate.
    pub cert: Spanned<Utf8PathBuf>,
    pub key: Spanned<Utf8PathBuf>,
    /// Whether a host's certificate grants access only to the stored data (such as etcd keys) that the host's roles
    /// use. This applies only to services that support such ACLs.
    pub host_rights: bool,
}

/// The placeholder for a host's name in paths.
pub const HOST: &str = "{host}";

/// The TLS mode of the services, with the source of their certificates.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TlsTable {
    /// The source of the certificates.
    #[schemars(extend("default" = "generate"))]
    mode: Option<Mode>,
    /// For `generate`: the directory that holds the CA and all certificates, relative to the inventory. Its `ca.key`
    /// signs all certificates and must be protected like a password.
    #[schemars(extend("default" = "tls"))]
    dir: Option<Spanned<LocalPath>>,
    /// For `generate`: the CAs in `dir` that hosts trust, each named `ca`, or `ca_` followed by letters and digits. The
    /// first CA issues the certificates. A second one is used for CA rotation.
    #[schemars(extend("default" = ["ca"]))]
    authorities: Option<Spanned<Vec<String>>>,
    /// For `generate`: the validity of a host's certificate.
    #[schemars(extend("default" = "3660d"))]
    validity: Option<Spanned<TimeSpan>>,
    /// For `generate`: the time before expiry at which a certificate is renewed. [default: half of `validity`]
    #[schemars(extend("examples" = ["30d"]))]
    renew_before: Option<Spanned<TimeSpan>>,
    /// For `files`: the certificate of the issuing CA.
    #[schemars(extend("examples" = ["pki/ca.pem"]))]
    ca: Option<Spanned<LocalPath>>,
    /// For `files`: a host's certificate. `{host}` is replaced by the host's name. Without that placeholder, all hosts
    /// share one certificate.
    #[schemars(extend("examples" = ["pki/{host}.pem"]))]
    cert: Option<Spanned<LocalPath>>,
    /// For `files`: the certificate's private key, unencrypted.
    #[schemars(extend("examples" = ["pki/{host}.key"]))]
    key: Option<Spanned<LocalPath>>,
    /// Whether a host's certificate grants access only to the stored data (such as etcd keys) that the host's roles
    /// use, in services that support such ACLs. The certificate's common name must then be the host's name. [default:
    /// true, unless all hosts share one certificate]
    host_rights: Option<bool>,
}

/// The source of the certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Mode {
    /// Services do not use TLS. The other keys may remain in the table.
    Off,
    /// The tool issues the certificates from a CA on the operator's machine.
    Generate,
    /// The operator provides the certificates.
    Files,
}

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl Tls {
    pub fn is_on(&self) -> bool {
        !matches!(self, Self::Off)
    }

    /// How long before a host's certificate expires the operator is warned.
    pub fn notice(&self) -> Duration {
        if let Self::Generate(settings) = self { settings.renew_before } else { 7 * DAY }
    }

    /// Whether a host's certificate grants access only to the stored data (such as etcd keys) that the host's roles
    /// use. This applies only to services that support such ACLs.
    pub fn has_host_rights(&self) -> bool {
        match self {
            Self::Off => false,
            Self::Generate(settings) => settings.host_rights,
            Self::Files(files) => files.host_rights,
        }
    }
}

impl TlsTable {
    /// The keys without a value whose defaults turn a protection on, or decide where keys are kept.
    pub(super) fn omitted(&self) -> impl Iterator<Item = &'static str> + use<> {
        let keys = [("tls.mode", self.mode.is_none()), ("tls.dir", self.dir.is_none())];
        keys.into_iter().filter_map(|(key, is_omitted)| is_omitted.then_some(key))
    }

    /// Validates the table and resolves its paths; `place` is the table's source location.
    pub(super) fn check(self, place: &Place, base: &PathBase, document: &mut Document) -> Tls {
        let own_file = [&self.ca, &self.cert, &self.key].into_iter().flatten().next();
        if let Some(file) = own_file.filter(|_| self.mode.is_none() && !document.is_incomplete()) {
            let diagnostic = Diagnostic::new(&file.place, "this file is not used, because `mode` is not set");
            document.push(diagnostic.help("add `mode = \"files\"` to use your own certificates"));
        }
        match self.mode.unwrap_or(Mode::Generate) {
            Mode::Off => Tls::Off,
            Mode::Generate => Tls::Generate(self.generate(place, base, document)),
            Mode::Files => self.files(place, base, document).map_or(Tls::Off, Tls::Files),
        }
    }

    fn generate(self, place: &Place, base: &PathBase, document: &mut Document) -> Generate {
        let dir = self.dir.map(|dir| resolve(dir, base, document).value);
        let duration = |span: &Spanned<TimeSpan>| Duration::from(span.value);
        // With these defaults, every `apply` leaves certificates that last for five more years.
        let validity = self.validity.as_ref().map_or(3660 * DAY, duration);
        let renew_before = self.renew_before.as_ref().map_or(validity / 2, duration);
        let at = self.renew_before.as_ref().or(self.validity.as_ref()).map_or(place, |span| &span.place);
        if renew_before >= validity {
            document.push(
                Diagnostic::new(at, "certificates would be due for renewal as soon as they are issued")
                    .help("make `renew_before` shorter than `validity`"),
            );
        }
        if validity < Duration::from_secs(60) || validity > 36_500 * DAY {
            document.push(
                Diagnostic::new(at, "the certificate validity is out of range")
                    .help("set `validity` to between \"1m\" and \"36500d\", for example \"365d\""),
            );
        }
        let dir = dir.unwrap_or_else(|| base.resolve("tls"));
        // Host names cannot contain `_`, so the files of a CA named `ca_…` never collide with those of a host.
        let is_name = |name: &String| {
            let own = name.strip_prefix("ca_").filter(|own| (1..=20).contains(&own.len()));
            name == "ca" || own.is_some_and(|own| own.chars().all(|c| c.is_ascii_alphanumeric()))
        };
        let is_list = |names: &[String]| !names.is_empty() && names.iter().all(is_name);
        if let Some(names) = self.authorities.as_ref().filter(|names| !is_list(&names.value)) {
            document.push(
                Diagnostic::new(&names.place, "`authorities` is not a valid list of CA names").help(
                    "each name must be `ca`, or `ca_` followed by up to 20 letters and digits, for \
                     example [\"ca\", \"ca_2\"]",
                ),
            );
        }
        let authorities = self.authorities.map(|names| names.value).filter(|names| is_list(names));
        Generate {
            dir,
            authorities: authorities.unwrap_or_else(|| vec!["ca".to_owned()]),
            validity,
            renew_before,
            host_rights: self.host_rights.unwrap_or(true),
            place: place.clone(),
        }
    }

    fn files(self, place: &Place, base: &PathBase, document: &mut Document) -> Option<Files> {
        let mut file = |key: &str, given: Option<Spanned<LocalPath>>, example: &str| {
            if given.is_none() {
                let diagnostic = Diagnostic::new(place, format!("`{key}` is missing in [tls]"));
                document.push_missing(diagnostic.help(format!("add `{key} = \"{example}\"`")));
            }
            Some(resolve(given?, base, document))
        };
        let ca = file("ca", self.ca, "ca.pem");
        let cert = file("cert", self.cert, "{host}.pem");
        let key = file("key", self.key, "{host}.key");
        let cert = cert?;
        let host_rights = self.host_rights.unwrap_or_else(|| cert.value.as_str().contains(HOST));
        Some(Files { ca: ca?, cert, key: key?, host_rights })
    }
}
