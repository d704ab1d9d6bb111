//! `verify`: checks that services work together, beyond the health of each unit.
//!
//! The module is pure: [`questions`] returns the queries for a host, and [`checks`] evaluates the responses. Queries
//! and expected responses are defined in role files (`[[verify]]`); checks that need custom logic are in
//! [`crate::components`].

mod external;
mod firewall;
mod read;
mod rules;
mod sessions;

use std::time::Duration;

use crate::{components, task_path};
use apps::health;
use apps::view::store;
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::Catalogue;
use facts::Question;
use facts::finding::{Finding, NamedCheck};
pub use facts::proof::{Asked, Proof};
pub use rules::{status_questions, status_warnings};

/// The `verify` checks that need only the state read from a host itself. This crate only lists their names and
/// descriptions; the `deploy` crate runs them.
const OF_HOSTS: [NamedCheck; 4] = [
    NamedCheck { name: "reachable", about: "the tool can connect to the host and gather its facts" },
    NamedCheck { name: "services-healthy", about: "all units are running and pass their health checks" },
    NamedCheck { name: "no-drift", about: "packages, files, settings and units match the inventory" },
    apps::records::unfinished::CHECK,
];

/// The name of every `verify` check, including those that use test tasks, with a description of what it verifies.
/// docs/troubleshooting.md describes each check of the built-in roles.
pub fn all(roles: &Catalogue) -> Vec<(&str, &str)> {
    let of_roles = roles
        .iter()
        .flat_map(|role| &role.verify)
        .map(|rule| (rule.name.as_str(), rule.about.value.as_str()));
    let of_components = components::ALL.iter().flat_map(|component| component.proofs());
    let fixed = OF_HOSTS
        .iter()
        .chain([&firewall::CHECK, &store::TIERS_CHECK, &task_path::CHECK])
        .chain(of_components)
        .chain(health::CHECKS)
        .chain(apps::tasks::CHECKS);
    let mut all: Vec<(&str, &str)> = Vec::new();
    for (name, about) in of_roles.chain(fixed.map(|check| (check.name, check.about))) {
        if all.iter().all(|(known, _)| *known != name) {
            all.push((name, about));
        }
    }
    all
}

/// Returns the queries that all `verify` checks need from `host`, without duplicates.
pub fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let of_components = components::of(cluster).flat_map(|component| component.questions(cluster, host));
    let mut questions = rules::questions(cluster, host, desired);
    let others = [
        external::questions(cluster, host, desired),
        firewall::questions(cluster, host),
        health::questions(cluster, host, desired),
        store::tiers_question(cluster, host, desired).into_iter().collect(),
    ];
    for question in of_components.chain(others.into_iter().flatten()) {
        if !questions.contains(&question) {
            questions.push(question);
        }
    }
    questions
}

/// Returns the failed checks in `findings` that may pass later without intervention. Each is paired with how long it
/// may keep failing after a change to the cluster.
pub fn settling<'f>(cluster: &Cluster, findings: &'f [Finding]) -> Vec<(&'f Finding, Duration)> {
    let of_finding = |finding: &'f Finding| {
        let within = rules::settles_within(cluster, finding)
            .or_else(|| health::settles_within(finding))
            .or(finding.settles_within)?;
        Some((finding, within))
    };
    findings.iter().filter(|finding| !finding.ok).filter_map(of_finding).collect()
}

/// Evaluates the hosts' responses to [`questions`], and returns the results of the `verify` checks. A check that
/// applies to none of the queried hosts is omitted.
pub fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    let mut findings = rules::checks(proof);
    findings.extend(external::checks(proof));
    findings.extend(firewall::checks(proof));
    findings.extend(components::of(proof.cluster).flat_map(|component| component.prove(proof)));
    findings.extend(health::checks(proof));
    findings.extend(store::tiers(proof));
    findings
}
