//! Reports what stays the site's, and rejects a cluster whose essential programs cannot be managed.

use std::collections::BTreeSet;

use super::Options;
use super::site::{Site, SiteHost};
use crate::takeover::{layout, znode};
use config::resolve::Cluster;
use facts::running::Program;
use model::diagnostic::{Explanation, few};

/// # Errors
/// A daemon that the inventory cannot leave out runs in an unknown way.
pub(super) fn check_layout(site: &Site, options: Options<'_>) -> Result<(), Explanation> {
    let programs = |host: &SiteHost| {
        // Even a master or Marathon that stays the site's must be readable.
        let is_needed = |program: &Program| match program {
            Program::MesosMaster | Program::Marathon => !options.calico_only || !host.runs(*program),
            Program::MesosAgent => !options.replaces_agents || !host.runs(*program),
            Program::Docker => host.runs(Program::MesosAgent),
            _ => false,
        };
        Vec::from_iter(Program::ALL.into_iter().filter(is_needed))
    };
    let hosts = Vec::from_iter(site.hosts.iter().map(|host| layout::Candidate {
        name: &host.name,
        running: &host.running,
        programs: programs(host),
        has_our_credentials: false,
    }));
    layout::refusal(&hosts, false).map_or(Ok(()), Err)
}

/// The programs on a host that the inventory leaves alone.
pub(super) fn of_host(found: &SiteHost, cluster: &Cluster) -> Vec<String> {
    let running = &found.running;
    let has_etcd = cluster.host(found.name.as_str()).is_some_and(|host| host.has(Program::Etcd.role()));
    let etcd = (found.runs(Program::Etcd) && !has_etcd).then(|| Program::Etcd.to_string());
    let containers =
        running.containers.iter().map(|(program, it)| format!("{program} in the container `{}`", it.name));
    let programs =
        etcd.into_iter().chain(containers).chain(running.companions.iter().map(ToString::to_string));
    programs.map(|program| format!("{program} stays the site's")).collect()
}

/// The warnings about what the import has not read.
pub(super) fn of_site(site: &Site) -> Vec<String> {
    let containers = (!site.containers.is_empty()).then(|| {
        format!("these addresses belong to containers, and were not contacted: {}", few(&site.containers))
    });
    standby_marathons(site).into_iter().chain(containers).collect()
}

fn standby_marathons(site: &Site) -> Option<String> {
    let marathon = site.services(Program::Marathon).next()?;
    let election = marathon.value("zk").and_then(znode).unwrap_or("/marathon");
    let Some((master, candidates)) =
        site.hosts.iter().find_map(|it| Some((it, it.running.candidates.as_ref()?)))
    else {
        return Some(
            "ZooKeeper does not list its clients (`dump`, `cons`), so standby Marathons on other hosts may stay the site's"
                .to_owned(),
        );
    };
    let is_imported =
        |place: &str| site.locate(master, place).is_some_and(|host| host.runs(Program::Marathon));
    let others = candidates.iter().filter(|it| it.election == election && !is_imported(&it.host));
    let others = few(BTreeSet::from_iter(others.map(|candidate| &candidate.host)));
    (!others.is_empty()).then(|| {
        format!("the standby Marathons on these hosts stay the site's, unless you add the hosts: {others}")
    })
}
