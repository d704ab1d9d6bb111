//! Checks the requirements in role files (`[[requires]]`).

use super::{Input, Problem, Subject, membership, named_files, own_networks};
use crate::ensemble::Quorums;
use crate::plan::{Action, PackageChange};
use config::resolve::ClusterHost;
use config::roles::requires::{
    BuiltFor, FactBounds, LastingFile, Majority, Requirement, Severity, Subject as About, VersionBounds,
};
use config::roles::{Role, applies};
use facts::finding::Level;
use model::{Nevra, PackageName, UnitName, Version};

/// Evaluates, on every host, the `[[requires]]` entries in role files that belong to the check named `check`. Returns
/// the problems found.
pub(super) fn of_check(input: &Input<'_>, check: &str) -> Vec<Problem> {
    // Many checks have no such entries, and need no pass over the hosts.
    let mut declared = input.cluster.roles.iter().flat_map(|role| &role.requires);
    if !declared.any(|requirement| requirement.check() == check) {
        return Vec::new();
    }
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for (role, requirement) in required(input, subject) {
            if requirement.check() == check && !is_compared(subject, requirement) {
                problems.extend(judge(input, subject, role, requirement));
            }
        }
    }
    problems
}

/// Whether a comparison with the running program has replaced a requirement that knows only the names of settings.
fn is_compared(subject: &Subject<'_>, requirement: &Requirement) -> bool {
    requirement.facts().any(|fact| fact.as_str() == "marathon_foreign_settings")
        && crate::takeover::compares_marathon(subject.desired, subject.facts)
}

/// The `[[requires]]` entries of the host's roles that apply to this host, each with its role.
fn required<'a>(
    input: &'a Input<'_>,
    subject: &'a Subject<'_>,
) -> impl Iterator<Item = (&'a Role, &'a Requirement)> {
    let roles = input.cluster.roles_of(subject.host);
    let all = roles.flat_map(|role| role.requires.iter().map(move |requirement| (role, requirement)));
    all.filter(|(_, requirement)| {
        applies(requirement.containerizer.as_ref(), &subject.host.containerizers)
            && requirement.beside.as_ref().is_none_or(|role| subject.host.runs(role.as_str()))
            && requirement.when.as_ref().is_none_or(|when| {
                subject.version_of(when).is_some_and(|(_, version)| violation(when, &version).is_none())
            })
            && requirement.unless_file.as_ref().is_none_or(|path| !subject.desired.files.contains_key(path))
            && requirement.unless_package.as_ref().is_none_or(|name| {
                subject.plan.is_ok() && subject.changes().all(|change| change.name() != name)
            })
    })
}

/// Evaluates one `[[requires]]` entry of a role on one host, and returns the problems found.
fn judge(input: &Input<'_>, subject: &Subject<'_>, role: &Role, requirement: &Requirement) -> Vec<Problem> {
    let problem = |seen: String| {
        let seen = format!("{seen}: {}", requirement.reason);
        subject.problem(requirement.level.into(), seen, &requirement.remedy)
    };
    let mut problems = Vec::from_iter(unanswered(subject, requirement));
    for about in requirement.subjects() {
        match about {
            About::Version(bounds) => problems.extend(version(subject, bounds).map(problem)),
            About::Value(bounds) => problems.extend(value(subject, bounds).map(problem)),
            About::BuiltFor(built) => problems.extend(built_for(subject, built).into_iter().map(problem)),
            About::Majority(majority) => {
                problems.extend(majority_of(input, subject, requirement, majority));
            }
            About::Network(network) => {
                for overlap in own_networks::overlaps(input, subject, network) {
                    let level = if overlap.is_fatal { requirement.level.into() } else { Level::Warned };
                    problems.push(Problem { level, ..problem(overlap.seen) });
                }
            }
            About::NamedFiles(named) => {
                let file = &named.file;
                for (name, is_certain) in named_files::missing(subject, named) {
                    problems.push(match is_certain {
                        true => problem(format!(
                            "{file} refers to {name}, which is neither in a package nor on the host"
                        )),
                        false => subject.warn(
                            format!(
                                "{file} refers to {name}, which cannot be checked because some of the \
                                 host's packages have no file list"
                            ),
                            "Rebuild the packages so that build.json lists their files, or check for the \
                             file on the host.",
                        ),
                    });
                }
            }
            About::LastingFile(file) => problems.extend(lasting(input, subject, role, file).map(problem)),
        }
    }
    if requirement.strict_only && !input.cluster.rollout.strict {
        problems.iter_mut().for_each(|problem| problem.level = Level::Warned);
    }
    problems
}

/// Reports a role's requirement that cannot be evaluated, because a value that it needs could not be read from the
/// host.
///
/// This is normally a warning. A requirement with the level `refuse` protects other hosts, so it refuses any run that
/// would change this host. The exception is a host with unhealthy services, which still gets only a warning: those
/// services may be why the value is unknown, and the run may repair them.
fn unanswered(subject: &Subject<'_>, requirement: &Requirement) -> Option<Problem> {
    if let Some(unknown) = requirement.facts().find_map(|fact| subject.facts.needs_program(&fact.value)) {
        return Some(subject.warn(unknown, "Install the program on the host, and run the command again."));
    }
    let unknown = requirement.facts().find_map(|fact| subject.facts.unknown(&fact.value))?;
    let refuses = requirement.level == Severity::Refuse
        && subject.plan.is_ok_and(|plan| plan.changes() > 0 && plan.unhealthy.is_empty());
    let level = if refuses { Severity::Refuse } else { Severity::Warn };
    let remedy = "Check with `status` whether the host's services are healthy; if they are, the host may be \
         overloaded. Then run the command again.";
    Some(subject.problem(level.into(), unknown, remedy))
}

/// Describes the bound that `version` violates, if any.
fn violation(bounds: &VersionBounds, version: &str) -> Option<String> {
    let parsed: Option<Version> = version.parse().ok();
    let VersionBounds { min, below, matches, .. } = bounds;
    let early = |min: &&Version| parsed.as_ref().is_some_and(|version| version < *min);
    let late = |below: &&Version| parsed.as_ref().is_some_and(|version| version >= *below);
    if let Some(min) = min.as_ref().filter(early) {
        return Some(format!("must be at least {min}"));
    }
    if let Some(below) = below.as_ref().filter(late) {
        return Some(format!("must be older than {below}"));
    }
    let pattern = matches.as_ref().filter(|pattern| !pattern.is_match(version))?;
    Some(format!("must match `{}`", pattern.as_str()))
}

fn version(subject: &Subject<'_>, bounds: &VersionBounds) -> Option<String> {
    let (name, version) = subject.version_of(bounds)?;
    let must = violation(bounds, &version)?;
    Some(format!("the host's {name} is {version}, but {must}"))
}

fn value(subject: &Subject<'_>, bounds: &FactBounds) -> Option<String> {
    let FactBounds { fact, is, says, min } = bounds;
    let fact = &fact.value;
    let value = subject.fact(fact.as_str())?;
    if let Some(wanted) = is.as_ref().filter(|wanted| **wanted != value) {
        let default = || format!("`{fact}` is `{value}` on this host, expected `{wanted}`");
        return Some(says.as_ref().map_or_else(default, |says| says.replace("{}", &value)));
    }
    let least = number(subject.host, min.as_ref()?)?;
    let has: u64 = value.parse().ok()?;
    let min = min.as_ref()?;
    (has < least).then(|| format!("`{fact}` is {has} on this host, but `{}` is {least}", min.value))
}

/// Reads a number from the host's inventory variables. `name` is either `NAME` for a variable, or `NAME.KEY` for an
/// entry of a map variable.
fn number(host: &ClusterHost, name: &str) -> Option<u64> {
    let (name, key) = name.split_once('.').map_or((name, None), |(name, key)| (name, Some(key)));
    let value = host.vars.get(name)?;
    let Some(key) = key else { return value.as_u64().or_else(|| value.as_str()?.parse().ok()) };
    // Add up all entries for the same resource, such as `mem`, `mem(prod)` and `mem(*)`.
    let of_key =
        |name: &str| name.strip_prefix(key).is_some_and(|rest| rest.is_empty() || rest.starts_with('('));
    let parts = value.as_object()?.iter().filter(|(name, _)| of_key(name));
    parts
        .map(|(_, part)| part.as_str()?.parse::<u64>().ok())
        .try_fold(0_u64, |sum, part| sum.checked_add(part?))
}

/// Reports a problem if `package` was built against a different version of the package `with` than the host has.
///
/// Both the new build and the installed build of `package` are checked. The installed build matters because a service
/// could restart, and load it, before the packages are replaced.
fn built_for(subject: &Subject<'_>, BuiltFor { package, with }: &BuiltFor) -> Vec<String> {
    let mut wrong = Vec::new();
    let to_be = subject.nevra(with).map(|nevra| nevra.version.as_str());
    let ours = |name: &PackageName| {
        subject.desired.packages.iter().any(|wanted| wanted.name == *name && !wanted.provided)
    };
    if let Some(set) = subject.packages.filter(|_| ours(package)) {
        match set.built_with(package.as_str(), with.as_str()) {
            Some(Ok(built)) if to_be.is_some_and(|version| version != built) => wrong.push(format!(
                "the repository's {package} was built for {with} {built}, but the host's {with} would be \
                 {}",
                to_be.unwrap_or_default()
            )),
            Some(Err(())) => wrong.push(format!(
                "the repository's {package} was not built against the repository's {with}; rebuild both \
                 with `calico-mesos-install build {with} {package}`"
            )),
            _ => {}
        }
    }
    let installed = subject.facts.exact_requires.get(package).and_then(|exact| exact.get(with));
    let beside = subject.facts.packages.get(with).map(|beside| beside.nevra.version.as_str()).or(to_be);
    if let (Some(built), Some(beside)) = (installed, beside)
        && version_in(built) != beside
    {
        wrong.push(format!(
            "the installed {package} was built for {with} {built}, but the host's {with} is {beside}; \
             remove it with `rpm -e {package}` and run the command again to install the matching build"
        ));
    }
    wrong
}

/// The version in an RPM requirement, `[epoch:]version[-release]`.
fn version_in(required: &str) -> &str {
    let required = required.split_once(':').map_or(required, |(_, rest)| rest);
    required.split('-').next().unwrap_or_default()
}

fn majority_of(
    input: &Input<'_>,
    subject: &Subject<'_>,
    requirement: &Requirement,
    declared: &Majority,
) -> Vec<Problem> {
    let Majority { of, fact, file, alone_keeps, .. } = declared;
    let leaving = input.hosts.iter().filter(|subject| subject.leaves(of.as_str())).count();
    let quorums = Quorums::new(declared, input.cluster.with_role(of.as_str()).count(), leaving);
    let written =
        file.as_ref().and_then(|path| quorums.refuses_file(path, &subject.desired.files.get(path)?.content));
    let keeps = alone_keeps.as_ref().and_then(|fact| subject.fact(fact.as_str()));
    let running = subject
        .fact(fact.as_str())
        .and_then(|now| quorums.refuses_running(&now, keeps.as_deref(), &requirement.remedy));
    let refused = written.into_iter().chain(running);
    refused.map(|(seen, remedy)| subject.problem(requirement.level.into(), seen, &remedy)).collect()
}

/// Reports a change to a file that must stay the same while an ensemble is running, such as a file that enables TLS
/// between its members. Members restart one at a time, so members with the change would have to communicate with
/// members without it.
fn lasting(input: &Input<'_>, subject: &Subject<'_>, role: &Role, file: &LastingFile) -> Option<String> {
    let LastingFile { path, unit, means, only_with_peers, even_alone, value } = file;
    let is_alone = input.cluster.with_role(role.name.as_str()).nth(1).is_none()
        || *only_with_peers && !membership::has_peers(input, role);
    if is_alone && !even_alone || !subject.facts.is_running(unit) {
        return None;
    }
    let (wanted, there) = (subject.desired.files.get(path), subject.facts.files.get(path));
    if let Some(value) = value {
        let Some(wanted) = wanted else {
            let is_removed = there.is_some() && value.is_match("");
            return is_removed
                .then(|| format!("{unit} is running with {means} in {path}, which the run would remove"));
        };
        // The facts include a file's content only if it differs from the desired content.
        let now = String::from_utf8_lossy(there?.content.as_ref()?);
        let next = wanted.content.to_string();
        let (is, to_be) = (value.group(&now)?, value.group(&next)?);
        return (is != to_be).then(|| {
            format!("{unit} is running with {means} {is}, and the run would change that to {to_be}")
        });
    }
    let (wanted, there) = (wanted.is_some(), there.is_some());
    if wanted == there {
        return None;
    }
    let (is, to_be) = if there { ("with", "without") } else { ("without", "with") };
    Some(format!(
        "{unit} is running {is} {means} between its members, and the run would restart it {to_be} {means}"
    ))
}

impl Subject<'_> {
    pub(super) fn changes(&self) -> impl Iterator<Item = &PackageChange> {
        self.plan.iter().flat_map(|plan| plan.package_changes())
    }

    /// Whether the host is leaving the ensemble of `role`: it was a member, but no longer has the role in the
    /// inventory. The host's plan stops the member, unless it is already stopped.
    pub(super) fn leaves(&self, role: &str) -> bool {
        let mut left = self.desired.left.iter().filter(|unit| unit.role.as_str() == role);
        self.plan.is_ok() && left.any(|unit| self.facts.is_ours(&unit.name))
    }

    /// Whether the host's plan stops a running ensemble member.
    pub(super) fn stops_member(&self, role: &str) -> bool {
        let is_left = |unit: &UnitName| {
            self.desired.left.iter().any(|left| left.role.as_str() == role && left.name == *unit)
        };
        let mut steps = self.plan.iter().flat_map(|plan| &plan.steps);
        steps.any(|step| matches!(&step.action, Action::Stop(stop) if is_left(&stop.unit) && self.facts.is_running(&stop.unit)))
    }

    /// The version of a package after the run: the one to be installed, or the current one.
    fn nevra(&self, package: &PackageName) -> Option<&Nevra> {
        let to_be = self.changes().filter(|change| change.name() == package).find_map(PackageChange::to);
        to_be.or_else(|| self.facts.packages.get(package).map(|installed| &installed.nevra))
    }

    /// Returns the name and the version of the software that `bounds` constrain. The version comes from a package, or
    /// else from the output of a script on the host.
    fn version_of(&self, bounds: &VersionBounds) -> Option<(String, String)> {
        let package = bounds
            .packages
            .iter()
            .find_map(|name| Some((name.to_string(), self.nevra(name)?.version.clone())));
        package.or_else(|| {
            let fact = bounds.fact.as_ref()?;
            Some((fact.value.to_string(), self.fact(fact.as_str())?))
        })
    }

    /// The value of the fact (a named piece of information about the host) called `name`. The facts `kernel` and
    /// `memory` are built in. All others are printed by scripts that role files declare.
    fn fact(&self, name: &str) -> Option<String> {
        match name {
            "kernel" => Some(self.facts.kernel.clone()),
            "memory" => Some((self.facts.memory >> 20).to_string()),
            name => self.facts.values.get(name).cloned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_required_version_may_have_epoch_and_release() {
        for text in ["0.28.2", "0:0.28.2-1", "0.28.2-1.el7"] {
            assert_eq!(version_in(text), "0.28.2");
        }
    }

    #[test]
    fn a_version_is_held_against_its_bounds() {
        let bounds: VersionBounds = serde_json::from_value(
            serde_json::json!({"min": "1.9", "below": "23", "matches": r"^\d+(\.\d+)*$"}),
        )
        .unwrap();
        for (version, misfits) in [
            ("1.8.3", true),
            ("1.9", false),
            ("20.10", false),
            ("20.10+dfsg1", true),
            ("23", true),
            ("dev", true),
        ] {
            assert_eq!(violation(&bounds, version).is_some(), misfits, "{version}");
        }
    }
}
