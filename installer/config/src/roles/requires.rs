//! `[[requires]]`: a role's requirements for other software on its hosts, with their fixes.
//!
//! Requirements are checked before any change, on every host with the role. Each requirement belongs to a named check,
//! which the operator can skip with `--skip-check`. `planner::checks` evaluates the requirements.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::desired::Pattern;
use model::diagnostic::{Spanned, commas};
use model::{
    CheckName, ContainerizerName, FactName, HostPath, PackageName, RoleName, UnitName, VarName, Version,
};

/// A requirement for other software on the host. It has exactly one of the keys `version`, `value`, `built_for`,
/// `majority`, `network`, `named_files` and `lasting_file`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Requirement {
    /// The name of the check that the requirement belongs to, as used by `--skip-check`; `versions` by default.
    pub check: Option<CheckName>,
    /// A one-line description of what the requirement checks.
    #[schemars(extend("examples" = ["the web server supports HTTP/2"]))]
    pub about: Spanned<String>,
    /// Why the requirement exists, as a clause.
    #[schemars(extend("examples" = ["pages are served over HTTP/2"]))]
    pub reason: String,
    /// How to fix a violation, in a sentence.
    #[schemars(extend("examples" = ["Update the web server."]))]
    pub remedy: String,
    /// The consequence of a violation.
    #[serde(default)]
    pub level: Severity,
    /// Whether a violation is only a warning without `[rollout] strict`.
    #[serde(default)]
    pub strict_only: bool,
    /// Whether `verify` and `status` also report this check. A violation then makes `verify` fail, unless the level is
    /// `warn`.
    #[serde(default)]
    pub verified: bool,
    /// The requirement applies only with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// The requirement applies only on hosts that also have this role.
    pub beside: Option<Spanned<RoleName>>,
    /// The requirement applies only if the version of this package or fact is within the given bounds.
    pub when: Option<VersionBounds>,
    /// The requirement applies only if the run does not write this file.
    pub unless_file: Option<HostPath>,
    /// The requirement applies only if the run does not install this package.
    pub unless_package: Option<PackageName>,
    /// The version must be within these bounds. Software that is not installed fulfils the requirement.
    pub version: Option<VersionBounds>,
    /// The fact must have this value.
    pub value: Option<FactBounds>,
    /// Requires that one package was built for exactly the version of a second package that will be installed.
    pub built_for: Option<BuiltFor>,
    /// The quorum size that a role's members are started with must equal the majority of those members.
    pub majority: Option<Majority>,
    /// The network must not overlap with any network of the host.
    pub network: Option<OwnNetwork>,
    /// The files listed in this file must exist on the host.
    pub named_files: Option<NamedFiles>,
    /// A file that must not be added or removed while a clustered service, such as etcd, is running.
    pub lasting_file: Option<LastingFile>,
}

/// The consequence of a violation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The host is excluded from the run.
    #[default]
    Exclude,
    /// The run is refused before any change, because the problem also affects other hosts.
    Refuse,
    /// The run continues with a warning.
    Warn,
}

/// Version bounds for a package or a fact.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VersionBounds {
    /// RPM packages. The bounds apply to the version of the first package in this list that is or will be installed.
    #[serde(default)]
    pub packages: Vec<PackageName>,
    /// A fact of type `version` to check instead if none of the `packages` is installed. The fact `kernel` is available
    /// on every host.
    pub fact: Option<Spanned<FactName>>,
    /// The minimum version.
    pub min: Option<Version>,
    /// The first version that is too new.
    pub below: Option<Version>,
    /// A regular expression that must match the version.
    pub matches: Option<Pattern>,
}

/// The required value of a fact, which is a value gathered from the host. If the fact has no value, the requirement is
/// met.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FactBounds {
    /// The name of the fact to check: a fact from the `[[facts]]` of any role, or one of the built-in facts `memory`
    /// (in MiB) and `kernel`.
    #[schemars(extend("examples" = ["memory"]))]
    pub fact: Spanned<FactName>,
    /// The fact must equal this string.
    pub is: Option<String>,
    /// The beginning of the message that is reported if the fact differs from `is`; `{}` stands for the actual value.
    #[schemars(extend("examples" = ["the web server runs as {}"]))]
    pub says: Option<String>,
    /// The fact must be at least the value of this variable, or of an entry in a map: `web_resources.mem`.
    pub min: Option<Spanned<String>>,
}

/// A package that is compatible with exactly one version of another package.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BuiltFor {
    /// The RPM package.
    #[schemars(extend("examples" = ["web-module"]))]
    pub package: PackageName,
    /// The RPM package that it must have been built for.
    #[schemars(extend("examples" = ["web"]))]
    pub with: PackageName,
}

/// The quorum size that a role's members are started with, which must equal the majority of those members.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Majority {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub of: Spanned<RoleName>,
    /// A fact of type `integer`: the quorum size that the running member was started with.
    #[schemars(extend("examples" = ["web_quorum"]))]
    pub fact: Spanned<FactName>,
    /// The file that holds the quorum size for the next start.
    pub file: Option<HostPath>,
    /// The help text to show if the service has a single running member that cannot continue once more members are
    /// added.
    pub alone: Option<String>,
    /// A fact of type text that reports the data of a single running member. If its value is `nothing`, that member has
    /// no data to lose, and the requirement is met.
    #[schemars(extend("examples" = ["web_kept"]))]
    pub alone_keeps: Option<Spanned<FactName>>,
}

/// A network that must belong to the cluster alone.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnNetwork {
    /// A variable of type cidr.
    #[schemars(extend("examples" = ["web_network"]))]
    pub var: Spanned<VarName>,
    /// Name prefixes of the host's network interfaces that are allowed to have addresses in this network.
    #[serde(default)]
    pub interfaces: Vec<String>,
    /// The bridge that the role creates for this network, if any. The host then routes the whole network to itself, so
    /// the source address of the tool's SSH connection and the external services must be outside of it.
    pub bridge: Option<String>,
}

/// Files listed in a JSON file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedFiles {
    /// The JSON file.
    #[schemars(extend("pattern" = "^/", "examples" = ["/etc/web/modules.json"]))]
    pub file: HostPath,
    /// JSON pointers to the file names, with `*` for every entry of a list. Values that are not absolute paths are
    /// ignored.
    pub at: Vec<String>,
}

/// A file that must not be added or removed while a unit is running. If `value` is set, a value in the file must not
/// change instead.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LastingFile {
    /// The file.
    #[schemars(extend("pattern" = "^/", "examples" = ["/etc/web/ca.pem"]))]
    pub path: HostPath,
    /// The unit.
    #[schemars(extend("examples" = ["web.service"]))]
    pub unit: UnitName,
    /// One word for the feature that the file enables, used in messages. If `value` is set, this is the name of that
    /// value instead.
    #[schemars(extend("examples" = ["TLS"]))]
    pub means: String,
    /// A regular expression whose first group captures the value that must not change. If this is set, the file itself
    /// may be added. It may also be removed, unless the expression matches an empty file.
    pub value: Option<Pattern>,
    /// Whether the file exists only when the service has more than one member. A single running member may then get the
    /// file when its first peers are added.
    #[serde(default)]
    pub only_with_peers: bool,
    /// Whether the requirement also applies if only one host has the role.
    #[serde(default)]
    pub even_alone: bool,
}

/// What a role's requirement checks on a host.
#[derive(Debug, Clone, Copy)]
pub enum Subject<'a> {
    /// The version of a package or fact.
    Version(&'a VersionBounds),
    Value(&'a FactBounds),
    /// The version that a package was built for.
    BuiltFor(&'a BuiltFor),
    /// The quorum size that a service's members are started with, which must equal their majority.
    Majority(&'a Majority),
    /// A network that must not overlap with any other network of the host.
    Network(&'a OwnNetwork),
    /// Files that are listed in a JSON file and must exist on the host.
    NamedFiles(&'a NamedFiles),
    /// A file that must not be added or removed while its service is running.
    LastingFile(&'a LastingFile),
}

impl Requirement {
    /// The name of the check that the requirement belongs to.
    pub fn check(&self) -> &str {
        self.check.as_ref().map_or("versions", CheckName::as_str)
    }

    /// The conditions that the requirement sets. A valid requirement has exactly one.
    pub fn subjects(&self) -> Vec<Subject<'_>> {
        let all = [
            self.version.as_ref().map(Subject::Version),
            self.value.as_ref().map(Subject::Value),
            self.built_for.as_ref().map(Subject::BuiltFor),
            self.majority.as_ref().map(Subject::Majority),
            self.network.as_ref().map(Subject::Network),
            self.named_files.as_ref().map(Subject::NamedFiles),
            self.lasting_file.as_ref().map(Subject::LastingFile),
        ];
        all.into_iter().flatten().collect()
    }

    /// Describes the data that the requirement inspects.
    pub fn looks_at(&self) -> String {
        let version = |bounds: &VersionBounds| {
            let packages = commas(bounds.packages.iter().map(|name| format!("`{name}`")));
            let fact = bounds.fact.as_ref().map(|fact| format!("the fact `{}`", fact.value));
            match (packages.is_empty(), fact) {
                (true, fact) => fact.unwrap_or_default(),
                (false, None) => format!("the version of {packages}"),
                (false, Some(fact)) => format!("the version of {packages}, or else {fact}"),
            }
        };
        let looks_at = self.subjects().into_iter().map(|subject| match subject {
            Subject::Version(bounds) => version(bounds),
            Subject::Value(bounds) => format!("the fact `{}`", bounds.fact.value),
            Subject::BuiltFor(built) => format!("the versions of `{}` and `{}`", built.package, built.with),
            Subject::Majority(majority) => format!("the fact `{}`", majority.fact.value),
            Subject::Network(network) => format!("the host's networks and `{}`", network.var.value),
            Subject::NamedFiles(named) => format!("the files listed in `{}`", named.file),
            Subject::LastingFile(file) => format!("`{}` and {}", file.path, file.unit),
        });
        commas(looks_at)
    }

    /// The packages whose versions the requirement inspects.
    pub fn packages(&self) -> impl Iterator<Item = &PackageName> {
        let versions = self.version.iter().chain(&self.when).flat_map(|bounds| &bounds.packages);
        versions.chain(self.built_for.iter().flat_map(|built| [&built.package, &built.with]))
    }

    /// The facts (values gathered from the host) that the requirement inspects.
    pub fn facts(&self) -> impl Iterator<Item = &Spanned<FactName>> {
        let versions = self.version.iter().chain(&self.when).filter_map(|bounds| bounds.fact.as_ref());
        let values = self.value.iter().map(|bounds| &bounds.fact);
        versions.chain(values).chain(
            self.majority
                .iter()
                .flat_map(|majority| std::iter::once(&majority.fact).chain(&majority.alone_keeps)),
        )
    }
}
