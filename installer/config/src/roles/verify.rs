//! `[[verify]]`: tests of a role's running services. A rule defines the question, the part of the answer to read, and
//! the expected value. `services::verify` evaluates the answers.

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
    /// What it verifies, in a line.
    #[schemars(extend("examples" = ["exactly one server leads"]))]
    pub about: Spanned<String>,
    /// Only with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// Only on hosts that also have this role.
    pub beside: Option<Spanned<RoleName>>,
    /// A check of another role that finds exactly one host. That host is asked about each host of this role.
    pub at: Option<Spanned<CheckName>>,
    /// The time limit after a change within which a failed check may pass again, because of an election or because
    /// the service polls its data: a duration, or a variable of type duration. The question is repeated until then.
    #[schemars(with = "Option<String>", extend("examples" = ["30s"]))]
    pub settles_within: Option<Spanned<TimeRef>>,
    /// For a script that renders to white space only on every host: what that means. The check is then reported as skipped.
    pub unasked: Option<String>,
    /// The question.
    #[schemars(extend("examples" = [{ "kind": "line", "port": 80, "send": "state" }]))]
    pub ask: Ask,
    /// The part of the answer to read; all of it by default.
    #[serde(default)]
    pub read: Read,
    /// The expected values. All must match.
    #[schemars(extend("examples" = [[{ "is": ["leader"] }]]))]
    pub expect: Vec<Expectation>,
}

/// A question to a service.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
#[schemars(tag = "kind")]
pub enum Ask {
    /// `GET` of a path, over TLS if the service's health check uses it. The answer is the body of a response with
    /// status 200.
    Http {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The path, beginning with `/`.
        #[schemars(extend("pattern" = "^/", "examples" = ["/state"]))]
        path: String,
    },
    /// A line sent to a TCP port. The answer is everything that the service sends back.
    Line {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The line.
        #[schemars(extend("examples" = ["state"]))]
        send: String,
    },
    /// A DNS query over UDP. The answer is the list of IPv4 addresses.
    Dns {
        /// A port number, or the name of a variable of type port.
        port: Spanned<PortRef>,
        /// The name to resolve.
        #[schemars(extend("examples" = ["leader"]))]
        name: String,
        /// A variable of type string with the domain of the name.
        #[serde(default)]
        domain: Option<Spanned<VarName>>,
    },
    /// A shell script on the host, run as root. The answer is its output within 20 seconds.
    Script {
        /// Its template, relative to `templates/`.
        #[schemars(extend("examples" = ["web/state"]))]
        template: Spanned<String>,
        /// Its name in messages.
        #[schemars(extend("examples" = ["web state"]))]
        program: String,
    },
}

/// The part of an answer to read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Read {
    /// A JSON pointer (RFC 6901) into the answer, which must be JSON.
    pub json: Option<String>,
    /// From the list at the JSON pointer, the object in which this pointer leads to the host's name.
    pub host: Option<String>,
    /// The rest of the first line that begins with this text, ignoring indentation.
    pub line: Option<String>,
    /// The separator that splits the text into a list.
    pub split: Option<String>,
}

/// An expected value. Besides `at`, it has exactly one key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// A JSON pointer into the value that was read.
    pub at: Option<String>,
    /// The value is one of these, on every host with the role.
    pub is: Option<Vec<String>>,
    /// The value is one of these on exactly one host with the role, and every host answers.
    pub on_one_host: Option<OnOneHost>,
    /// The value is the same on all hosts with the role.
    pub same_everywhere: Option<bool>,
    /// The value matches this regular expression.
    pub matches: Option<Pattern>,
    /// The list contains all of these.
    pub holds: Option<Vec<String>>,
    /// The value contains this property of the host: all entries of a list or map, or a text.
    pub holds_own: Option<HostProperty>,
    /// The value is the installed version of this RPM package.
    pub installed: Option<PackageName>,
    /// Every other host with this role has a line with its address, delimited by spaces or bars.
    pub line_for_each: Option<LineForEach>,
    /// The value contains the address of a host with this role.
    pub address_of: Option<AddressOf>,
}

/// A value that exactly one host must report.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OnOneHost {
    /// The values of this host, each with a word for messages.
    #[schemars(extend("examples" = [{ "leader": "leader" }]))]
    pub is: std::collections::BTreeMap<String, String>,
    /// The word for all other values in messages; the value itself by default.
    pub other: Option<String>,
    /// JSON pointers into the same answer. If the first existing value is 0 or false, the host does not count.
    #[serde(default)]
    pub confirmed_by: Vec<String>,
    /// The word for a host that does not count because of these.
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

/// Lines about the other hosts of a role.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LineForEach {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// The text that each of these lines must contain.
    #[schemars(extend("examples" = ["up"]))]
    pub with: String,
}

/// A host of a role.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressOf {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// A check that finds exactly one host of the role: the address must be that host's.
    pub found_by: Option<Spanned<CheckName>>,
}

impl VerifyRule {
    /// The port of the question, if it has one.
    pub fn port(&self) -> Option<&Spanned<PortRef>> {
        match &self.ask {
            Ask::Http { port, .. } | Ask::Line { port, .. } | Ask::Dns { port, .. } => Some(port),
            Ask::Script { .. } => None,
        }
    }

    /// The template of the script, if the question is one.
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

    /// The expectation of a single host with another value, if the rule has one.
    pub fn on_one_host(&self) -> Option<&OnOneHost> {
        self.expect.iter().find_map(|expected| expected.on_one_host.as_ref())
    }
}

impl Expectation {
    /// The number of its keys besides `at`; exactly one in a valid role.
    pub(super) fn count(&self) -> usize {
        [
            self.is.is_some(),
            self.on_one_host.is_some(),
            self.same_everywhere.is_some(),
            self.matches.is_some(),
            self.holds.is_some(),
            self.holds_own.is_some(),
            self.installed.is_some(),
            self.line_for_each.is_some(),
            self.address_of.is_some(),
        ]
        .into_iter()
        .filter(|given| *given)
        .count()
    }
}
