//! Runs the `verify` rules against external services, which are services that the tool does not install. Each member of
//! such a service is queried over HTTP, or by sending a line of text to its port.

use serde_json::Value as Json;

use super::read::{read_answer, text};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost, Ensemble, Member};
use config::roles::verify::{Ask, VerifyRule};
use config::roles::{Role, Where, applies};
use facts::finding::Finding;
use facts::proof::{Asked, Proof};
use facts::{HttpRequest, Question};
use model::HostPath;
use model::diagnostic::commas;

/// How many of the cluster's hosts query each external service, which is a service that the tool does not install. More
/// than one host does so, because a single host may be unable to reach the service.
const QUERYING_HOSTS: usize = 2;

/// Returns each service that the cluster uses but the tool does not install, as its role and its list of members.
fn all(cluster: &Cluster) -> impl Iterator<Item = (&Role, &Ensemble)> {
    let external = cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    external.filter_map(|(name, ensemble)| Some((cluster.roles.get(name.as_str())?, ensemble)))
}

/// Whether `host` queries the external service of `role`. Only the first [`QUERYING_HOSTS`] hosts that use the service
/// do so.
fn asks(cluster: &Cluster, role: &Role, host: &ClusterHost) -> bool {
    let uses = |host: &&ClusterHost| {
        cluster.roles_of(host).flat_map(|other| &other.needs).any(|need| {
            need.role.value == role.name
                && need.on == Where::Cluster
                && applies(need.containerizer.as_ref(), &host.containerizers)
        })
    };
    uses(&host) && cluster.hosts.iter().filter(uses).take(QUERYING_HOSTS).any(|other| other.name == host.name)
}

/// Builds the query that evaluates `rule` for one member (server) of an external service. Returns `None` if the rule
/// would have to run a program on the member's own host.
fn question(
    rule: &VerifyRule,
    member: &Member,
    role: &Role,
    ensemble: &Ensemble,
    (cluster, desired): (&Cluster, &DesiredHost),
) -> Option<Question> {
    let (address, port) = (member.address.clone(), member.port);
    match &rule.ask {
        Ask::Http { path, .. } => {
            let tls = if ensemble.tls { Some(certificates(cluster, role, desired)?) } else { None };
            Some(Question::Http(HttpRequest { tls, ..HttpRequest::get(address, port, path) }))
        }
        Ask::Line { send, .. } => Some(Question::Line { address, port, send: send.clone() }),
        Ask::Dns { .. } | Ask::Script { .. } => None,
    }
}

/// Returns the directory on a host that holds the TLS certificates with which the host connects to the external service
/// of `role`.
fn certificates(cluster: &Cluster, role: &Role, desired: &DesiredHost) -> Option<HostPath> {
    let is_for = |name| {
        let client = cluster.roles.get(name).and_then(|client| client.credentials_for.as_ref());
        client.is_some_and(|service| service.value == role.name)
    };
    let of_client =
        desired.files.iter().filter(|(_, file)| file.roles.iter().any(|name| is_for(name.as_str())));
    let directories = of_client.filter_map(|(path, _)| path.as_str().strip_suffix("/ca.pem")?.parse().ok());
    directories.into_iter().next()
}

/// Returns the queries that `host` runs against external services. Empty for most hosts, because only a few hosts query
/// each service.
pub(super) fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let asked = all(cluster).filter(|(role, _)| asks(cluster, role, host)).flat_map(|(role, ensemble)| {
        let rules = role.verify.iter().filter(|rule| is_for_members(rule));
        rules.flat_map(move |rule| {
            let ask = move |member| question(rule, member, role, ensemble, (cluster, desired));
            ensemble.members.iter().filter_map(ask)
        })
    });
    asked.collect()
}

/// Whether `rule` can be used for an external service. That requires a rule that can be evaluated from the responses of
/// the service's members alone.
fn is_for_members(rule: &VerifyRule) -> bool {
    let judged = rule.on_one_host().map_or_else(
        || rule.expect.iter().all(|expected| expected.is.is_some()),
        |wanted| wanted.confirmed_by.is_empty(),
    );
    judged && rule.at.is_none() && rule.beside.is_none()
}

/// Evaluates the responses of the external services. Each rule gives one check result for each host that queried the
/// service.
pub(super) fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (role, ensemble) in all(proof.cluster) {
        for asked in proof.hosts.iter().filter(|asked| asks(proof.cluster, role, asked.host)) {
            for rule in role.verify.iter().filter(|rule| is_for_members(rule)) {
                findings.extend(of_rule(proof.cluster, role, ensemble, rule, asked));
            }
        }
    }
    findings
}

fn of_rule(
    cluster: &Cluster,
    role: &Role,
    ensemble: &Ensemble,
    rule: &VerifyRule,
    asked: &Asked<'_>,
) -> Option<Finding> {
    let mut states: Vec<(&Member, Result<String, String>)> = Vec::new();
    for member in &ensemble.members {
        let question = question(rule, member, role, ensemble, (cluster, asked.desired))?;
        let said = read_answer(rule, asked.answer(&question));
        states.push((member, said.map(|value: Json| text(&value))));
    }
    let all_answer = states.iter().all(|(_, said)| said.is_ok());
    let count = |words: &dyn Fn(&str) -> bool| {
        states.iter().filter(|(_, said)| said.as_ref().is_ok_and(|said| words(said))).count()
    };
    let holds = match rule.on_one_host() {
        Some(wanted) => count(&|said| wanted.is.contains_key(said)) == 1,
        None => rule
            .expect
            .iter()
            .filter_map(|expected| expected.is.as_ref())
            .all(|words| count(&|said| words.iter().any(|word| word == said)) == states.len()),
    };
    let seen = states.iter().map(|(member, said)| {
        format!("{}:{}: {}", member.address, member.port, said.as_ref().unwrap_or_else(|why| why))
    });
    Some(Finding::proof(rule.name.as_str(), Some(&asked.host.name), holds && all_answer, commas(seen)))
}
