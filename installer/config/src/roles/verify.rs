//! `[[verify]]`: tests of a role's running services. A rule defines the query, the part of the response to read, and
//! the expected value. `services::verify` evaluates the responses.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{PortRef, TimeRef};
use crate::desired::Pattern;
use model::diagnostic::Spanned;
use model::{CheckName, ContainerizerName, PackageName, RoleName, VarName};

/// A test of the role's running services. Rules with the same name in one role form one check.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VerifyRule {
    /// The check's name.
    #[schemars(extend("examples" = ["web-leader"]))]
    pub name: CheckName,
    /// A one-line description of what the rule verifies.
    #[schemars(extend("examples" = ["exactly one server is the leader"]))]
    pub about: Spanned<String>,
    /// The rule applies only with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// The rule applies only on hosts that also have this role.
    pub beside: Option<Spanned<RoleName>>,
    /// The name of another role's check that identifies exactly one host, such as the leader. The query is then sent to
    /// that host, and its response is evaluated for each host of this role.
    pub at: Option<Spanned<CheckName>>,
    /// How long to retry the query if the check fails after a change. A service may need this time for an election, or
    /// to poll its data again. The value is a duration, or the name of a variable of type duration.
    #[schemars(with = "Option<String>", extend("examples" = ["30s"]))]
    pub settles_within: Option<Spanned<TimeRef>>,
    /// The reason to show if the check is skipped. A check is skipped if its script renders to white space only on
    /// every host.
    pub unasked: Option<String>,
    /// Whether `status` also runs the rule, and shows a failure as a warning. Such a rule cannot refer to other checks.
    #[serde(default)]
    pub in_status: bool,
    /// The query.
    #[schemars(extend("examples" = [{ "kind": "line", "port": 80, "send": "state" }]))]
    pub ask: Ask,
    /// The part of the response to read; all of it by default.
    #[serde(default)]
    pub read: Read,
    /// The expected values. All must match.
    #[schemars(extend("examples" = [[{ "is": ["leader"] }]]))]
    pub expect: Vec<Expectation>,
}

/// A query to a service.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
#[schemars(tag = "kind")]
pub enum Ask {
    /// An HTTP `GET` request, over TLS if the service's health check uses TLS. The status must be 200, and the body is
    /// the response.
    Http {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The path, beginning with `/`.
        #[schemars(extend("pattern" = "^/", "examples" = ["/state"]))]
        path: String,
    },
    /// A line sent to a TCP port. The response is everything that the service sends back.
    Line {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The line.
        #[schemars(extend("examples" = ["state"]))]
        send: String,
    },
    /// A DNS query over UDP. The response is the list of IPv4 addresses.
    Dns {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The name to resolve.
        #[schemars(extend("examples" = ["leader"]))]
        name: String,
        /// A variable of type string that holds the DNS domain of `name`.
        #[serde(default)]
        domain: Option<Spanned<VarName>>,
    },
    /// A shell script that runs on the host as root, with a timeout of 20 seconds. Its output is the response.
    Script {
        /// Its template, relative to `templates/`.
        #[schemars(extend("examples" = ["web/state"]))]
        template: Spanned<String>,
        /// The name that messages use for the script.
        #[schemars(extend("examples" = ["web state"]))]
        program: String,
    },
}

/// The part of a response to read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Read {
    /// A JSON pointer (RFC 6901) into the response, which must be JSON.
    pub json: Option<String>,
    /// A JSON pointer to the host name within each object of the list at `json`. The object whose name matches the
    /// current host is selected.
    pub host: Option<String>,
    /// Selects the first line that begins with this text, ignoring indentation, and reads the rest of that line.
    pub line: Option<String>,
    /// The separator that splits the text into a list.
    pub split: Option<String>,
}

/// An expectation about the value that was read from the response. Exactly one key must be set, not counting the
/// optional `at`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// A JSON pointer into the value that was read.
    pub at: Option<String>,
    /// The value is one of these, on every host with the role.
    pub is: Option<Vec<String>>,
    /// Exactly one host with the role reports one of the given values, and all hosts with the role respond.
    pub on_one_host: Option<OnOneHost>,
    /// The value is the same on all hosts with the role.
    pub same_everywhere: Option<bool>,
    /// The value matches this regular expression.
    pub matches: Option<Pattern>,
    /// The list contains all of these.
    pub holds: Option<Vec<String>>,
    /// The value contains the host's own value of this property. If the property is a list or a map, the value must
    /// contain all its entries.
    pub holds_own: Option<HostProperty>,
    /// The value is the installed version of this RPM package.
    pub installed: Option<PackageName>,
    /// Each line that begins with an address describes a session, and must contain the given text. A line with `(mesh`
    /// counts only if it is about a queried host with the role. If there are such hosts, there must be a session. The
    /// rule's other expectations are ignored.
    pub sessions: Option<Sessions>,
    /// The value contains the address of a host with this role.
    pub address_of: Option<AddressOf>,
}

/// A value that exactly one host must report.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OnOneHost {
    /// The values that only the one host reports, each mapped to a label for messages.
    #[schemars(extend("examples" = [{ "leader": "leader" }]))]
    pub is: std::collections::BTreeMap<String, String>,
    /// The label for all other values in messages; the value itself by default.
    pub other: Option<String>,
    /// JSON pointers to an additional condition in the same response. The first pointer that exists is used. If its
    /// value is 0 or false, the host does not count as having the expected value.
    #[serde(default)]
    pub confirmed_by: Vec<String>,
    /// The label in messages for a host that reports a matching value, but is not confirmed by `confirmed_by`.
    pub unconfirmed: Option<String>,
}

/// A property of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HostProperty {
    /// The containerizers of the cluster.
    Containerizers,
    /// The host's attributes.
    Attributes,
}

/// The sessions that a host must have with the other hosts of a role.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Sessions {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// The text that each of these lines must contain.
    #[schemars(extend("examples" = ["up"]))]
    pub with: String,
}

/// Expects the response to contain the address of a host that has a role.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressOf {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// A check that selects exactly one host of the role. The address must belong to that host.
    pub found_by: Option<Spanned<CheckName>>,
}

impl VerifyRule {
    /// The port that the query is sent to, if any.
    pub fn port(&self) -> Option<&Spanned<PortRef>> {
        match &self.ask {
            Ask::Http { port, .. } | Ask::Line { port, .. } | Ask::Dns { port, .. } => Some(port),
            Ask::Script { .. } => None,
        }
    }

    /// The script template, if the query is a script.
    pub fn script(&self) -> Option<&Spanned<String>> {
        match &self.ask {
            Ask::Script { template, .. } => Some(template),
            _ => None,
        }
    }

    /// The variable with the DNS domain, if there is one.
    pub(super) fn domain(&self) -> Option<&Spanned<VarName>> {
        match &self.ask {
            Ask::Dns { domain, .. } => domain.as_ref(),
            _ => None,
        }
    }

    /// The rule's `on_one_host` expectation, if it has one.
    pub fn on_one_host(&self) -> Option<&OnOneHost> {
        self.expect.iter().find_map(|expected| expected.on_one_host.as_ref())
    }
}

impl Expectation {
    /// The number of keys that are set, not counting `at`. A valid expectation has exactly one.
    pub(super) fn count(&self) -> usize {
        [
            self.is.is_some(),
            self.on_one_host.is_some(),
            self.same_everywhere.is_some(),
            self.matches.is_some(),
            self.holds.is_some(),
            self.holds_own.is_some(),
            self.installed.is_some(),
            self.sessions.is_some(),
            self.address_of.is_some(),
        ]
        .into_iter()
        .filter(|given| *given)
        .count()
    }
}
