//! Finds the containers that a restart of Docker must not stop.

use std::net::IpAddr;

use super::{Input, Problem, Subject};
use crate::plan::containers::{Cause, Fate, cause, fates, workload};
use config::resolve::{Cluster, Member};
use facts::running::Program;
use facts::workload::Container;
use model::RoleName;

const CONSENT: &str = "pass `--skip-check containers`";

/// The servers in `[external.*]`, each with its role.
pub fn external_servers(cluster: &Cluster) -> impl Iterator<Item = (&RoleName, &Member)> {
    let external = cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    external.flat_map(|(role, ensemble)| ensemble.members.iter().map(move |member| (role, member)))
}

pub(super) fn containers(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let Ok(plan) = subject.plan else { continue };
        if !matches!(cause(plan, subject.facts), Some((_, Cause::Restart))) {
            continue;
        }
        problems.extend(unknown(subject));
        for (container, fate) in fates(plan, subject.desired, subject.facts) {
            let name = &container.name;
            if fate == Fate::Deleted {
                problems.push(subject.exclude(
                    format!("Docker's restart would delete the container {name}, which has `--rm` and no unit that restarts it"),
                    format!("Let it finish, or run it without `--rm` or from a unit with `Requires=docker.service`. To lose it, {CONSENT}."),
                ));
            }
            let mut servers = external_servers(input.cluster).filter(|_| fate != Fate::Survives);
            if let Some((role, Member { address, port, .. })) =
                servers.find(|(_, it)| serves(container, it, subject))
            {
                let then = if matches!(fate, Fate::Started | Fate::Returns) {
                    ": it returns directly after Docker"
                } else {
                    ""
                };
                problems.push(subject.exclude(
                    format!("Docker's restart would stop the container {name}, which serves {address}:{port} of `[external.{role}]`"),
                    format!("Move that server to another host. To accept its outage, {CONSENT}{then}."),
                ));
            }
        }
    }
    problems
}

/// A restart may be what repairs a Docker that the tool manages already.
fn unknown(subject: &Subject<'_>) -> Option<Problem> {
    let why = subject.facts.workload.as_deref()?.as_ref().err()?;
    let seen = format!("cannot list the containers that Docker's restart would stop: {}", why.message);
    Some(match subject.facts.awaits_takeover(&Program::Docker.unit().parse().ok()?) {
        true => subject
            .exclude(seen, format!("Check `docker ps` on the host. To restart Docker anyway, {CONSENT}.")),
        false => subject.warn(seen, "After the run, check `docker ps -a` on the host."),
    })
}

fn serves(container: &Container, server: &Member, subject: &Subject<'_>) -> bool {
    let known = workload(subject.facts).into_iter().flat_map(|workload| &workload.addresses);
    let resolved = known.filter(|(name, _)| *name == server.address).map(|(_, address)| *address);
    let is_local = |address: IpAddr| {
        let mut networks = subject.facts.environment.networks.iter();
        address.is_loopback()
            || address == subject.host.address
            || networks.any(|it| it.address.addr() == address)
    };
    resolved.chain(server.address.parse().ok()).any(|address| {
        container.addresses.contains(&address) || is_local(address) && container.ports.contains(&server.port)
    })
}
