//! Checks that the facts, variables, roles and checks that a role refers to exist.

use std::collections::BTreeMap;

use super::requires::{Requirement, VersionBounds};
use super::verify::VerifyRule;
use super::{PortRef, Role, TimeRef, VarKind, Variable};
use model::diagnostic::{Diagnostic, Diagnostics, Place, Spanned, suggestion};
use model::{CheckName, FactName, RoleName, VarName};

/// The facts (values gathered from a host) that are available on every host, without any role defining them.
const BUILT_IN_FACTS: [&str; 2] = ["kernel", "memory"];

/// Returns the errors in a role's references.
pub(super) fn check(roles: &BTreeMap<RoleName, Role>, role: &Role) -> Diagnostics {
    let mut check = Check { roles, diagnostics: Diagnostics::new() };
    for fact in &role.facts {
        let twice =
            |other: &&Role| other.name != role.name && other.facts.iter().any(|it| *it.name == *fact.name);
        if let Some(other) = roles.values().find(twice) {
            let message =
                format!("the fact `{}` is also defined by the role `{}`", fact.name.value, other.name);
            check
                .diagnostics
                .push(Diagnostic::new(&fact.name.place, message).help("rename one of the facts"));
        }
    }
    let member = role.ensemble.as_ref().and_then(|ensemble| ensemble.member.as_ref());
    member.into_iter().for_each(|fact| check.fact(fact));
    for unit in &role.units {
        let tasks = unit.tasks.as_ref().map(|tasks| &tasks.listed_by);
        tasks.into_iter().chain(&unit.ends_tasks).for_each(|fact| check.fact(fact));
    }
    for image in role.units.iter().filter_map(|unit| unit.image.as_ref()) {
        check.var(&image.var.value, &image.var.place, &[VarKind::Image]);
        check.fact(&image.digest);
    }
    for name in role.files.iter().flat_map(|file| &file.enabled_by) {
        check.var(&name.value, &name.place, &[VarKind::Bool]);
    }
    role.requires.iter().for_each(|requirement| check.requirement(requirement));
    role.verify.iter().for_each(|rule| check.rule(rule));
    for name in role.ports.iter().flat_map(|port| &port.networks) {
        check.var(&name.value, &name.place, &[VarKind::Cidr]);
    }
    let of_rights = role.rights.iter().map(|rights| &rights.role);
    role.calls.iter().chain(&role.credentials_for).chain(of_rights).for_each(|name| check.role(name));
    check.diagnostics
}

struct Check<'a> {
    roles: &'a BTreeMap<RoleName, Role>,
    diagnostics: Diagnostics,
}

impl Check<'_> {
    fn requirement(&mut self, requirement: &Requirement) {
        if requirement.subjects().len() != 1 {
            let message = "a requirement must have exactly one condition";
            self.diagnostics.push(Diagnostic::new(&requirement.about.place, message).help(
                "set exactly one of `version`, `value`, `built_for`, `majority`, `network`, `named_files` \
                 and `lasting_file`",
            ));
        }
        requirement.facts().for_each(|fact| self.fact(fact));
        for bounds in requirement.version.iter().chain(&requirement.when) {
            let VersionBounds { packages, fact, min, below, matches } = bounds;
            if (packages.is_empty() && fact.is_none())
                || (min.is_none() && below.is_none() && matches.is_none())
            {
                self.diagnostics.push(
                    Diagnostic::new(
                        &requirement.about.place,
                        "a version condition must specify both the software to check and the allowed \
                         versions",
                    )
                    .help("set `packages` or `fact`, and at least one of `min`, `below` and `matches`"),
                );
            }
        }
        requirement
            .beside
            .iter()
            .chain(requirement.majority.iter().map(|majority| &majority.of))
            .for_each(|role| self.role(role));
        if let Some(network) = &requirement.network {
            self.var(&network.var.value, &network.var.place, &[VarKind::Cidr]);
        }
        if let Some(min) = requirement.value.as_ref().and_then(|bounds| bounds.min.as_ref()) {
            let (name, kind) = min
                .split_once('.')
                .map_or((min.as_str(), &[VarKind::Integer][..]), |(name, _)| (name, &VarKind::MAPS));
            match name.parse() {
                Ok(name) => self.var(&name, &min.place, kind),
                Err(error) => {
                    let message = format!("`{name}` is not a valid variable name");
                    self.diagnostics
                        .push(Diagnostic::new(&min.place, message).help(model::NameError::allowed(&error)));
                }
            }
        }
    }

    fn rule(&mut self, rule: &VerifyRule) {
        if rule.expect.is_empty() || rule.expect.iter().any(|expected| expected.count() != 1) {
            let message = "`expect` must have at least one entry, each with exactly one condition";
            self.diagnostics.push(Diagnostic::new(&rule.about.place, message).help(
                "in each entry, set exactly one of `is`, `on_one_host`, `same_everywhere`, `matches`, \
                 `holds`, `holds_own`, `installed`, `sessions` and `address_of`",
            ));
        }
        if let Some(port) = rule.port()
            && let PortRef::Var(name) = &port.value
        {
            self.var(name, &port.place, &[VarKind::Port]);
        }
        rule.domain()
            .into_iter()
            .for_each(|var| self.var(&var.value, &var.place, &[VarKind::String, VarKind::Domain]));
        if let Some(Spanned { value: TimeRef::Var(name), place }) = &rule.settles_within {
            self.var(name, place, &[VarKind::Duration]);
        }
        rule.beside.iter().for_each(|role| self.role(role));
        rule.at.iter().for_each(|check| self.single_host_check(check));
        for expected in &rule.expect {
            expected.sessions.iter().for_each(|sessions| self.role(&sessions.role));
            if let Some(wanted) = &expected.address_of {
                self.role(&wanted.role);
                wanted.found_by.iter().for_each(|check| self.single_host_check(check));
            }
        }
    }

    fn fact(&mut self, name: &Spanned<FactName>) {
        let known = || {
            self.roles
                .values()
                .flat_map(|role| &role.facts)
                .map(|fact| fact.name.as_str())
                .chain(BUILT_IN_FACTS)
        };
        if known().all(|known| known != name.as_str()) {
            self.diagnostics.push(Diagnostic::unknown(&name.place, "fact", name.as_str(), known()));
        }
    }

    fn role(&mut self, name: &Spanned<RoleName>) {
        if self.roles.get(&name.value).is_none() {
            let known = self.roles.keys().map(RoleName::as_str);
            self.diagnostics.push(Diagnostic::unknown(&name.place, "role", name.as_str(), known));
        }
    }

    /// Checks that `name` refers to a `verify` check that identifies exactly one host, such as the leader.
    fn single_host_check(&mut self, name: &Spanned<CheckName>) {
        let rules =
            || self.roles.values().flat_map(|role| &role.verify).filter(|rule| rule.on_one_host().is_some());
        if rules().all(|rule| rule.name != name.value) {
            let help = suggestion(
                name.as_str(),
                "checks that select one host",
                rules().map(|rule| rule.name.as_str()),
            );
            let message = format!(
                "`{}` is not the name of a `verify` check that identifies a single host, such as the \
                     leader",
                name.value
            );
            self.diagnostics.push(Diagnostic::new(&name.place, message).help(help));
        }
    }

    /// Checks that the variable `name` exists and has one of the types in `kinds`. Variables of all roles are accepted,
    /// because a role may refer to other roles on the same host.
    fn var(&mut self, name: &VarName, place: &Place, kinds: &[VarKind]) {
        let all = self.roles.values().flat_map(|role| &role.vars);
        self.diagnostics.extend(misused(name, place, kinds, all));
    }
}

/// The error for a reference to a variable that is not in `known`, or whose type is not in `kinds`.
pub(super) fn misused<'a>(
    name: &VarName,
    place: &Place,
    kinds: &[VarKind],
    known: impl Iterator<Item = (&'a VarName, &'a Variable)>,
) -> Option<Diagnostic> {
    let known: Vec<_> = known.collect();
    let Some((_, variable)) = known.iter().find(|(known, _)| *known == name) else {
        let fitting = known.iter().filter(|(_, variable)| kinds.contains(&variable.kind));
        let help =
            suggestion(name.as_str(), "variables of a suitable type", fitting.map(|(name, _)| name.as_str()));
        return Some(Diagnostic::new(place, format!("unknown variable `{name}`")).help(help));
    };
    (!kinds.contains(&variable.kind)).then(|| {
        let word = kinds.iter().map(|kind| kind.word()).collect::<Vec<_>>().join(" or ");
        Diagnostic::new(place, format!("`{name}` is not of type {word}"))
            .also(&variable.place, "the variable is declared here")
            .help(format!("use a variable of type {word}"))
    })
}
