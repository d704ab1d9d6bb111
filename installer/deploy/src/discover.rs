//! Finds and reads the hosts of a running cluster, starting from one of them. Nothing is changed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use rayon::prelude::*;

use crate::host::{Connect, Host, HostError};
use crate::pool::in_pool;
use crate::run::RunError;
use facts::running::{Peer, Running};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explain as _, Explanation};
use planner::import::{Site, SiteHost};

/// The addresses of the hosts that are read together, by the name that `~/.ssh/config` may know.
pub type Wave = BTreeMap<HostName, String>;

/// The maximum number of names that one host resolves.
const MOST_NAMES: usize = 100;

/// The maximum number of hosts that are contacted, which is also the limit of an inventory.
const MOST_HOSTS: usize = 20_000;

/// Reads `first`, then the hosts that it refers to, and so on. Marathon's hosts come last, when the other hosts have
/// shown which addresses belong to containers.
///
/// # Errors
/// `connect` failed, or no threads are available. Errors of single hosts are in the result.
pub fn discover<C: Connect, E: From<RunError>>(
    first: &HostName,
    forks: usize,
    calico_only: bool,
    connect: impl Fn(&Wave) -> Result<C, E>,
) -> Result<Site, E> {
    let mut site = Site::default();
    let mut known = BTreeSet::from([first.to_string()]);
    let mut wave = Wave::from([(first.clone(), first.to_string())]);
    let mut marathons = Vec::new();
    while !wave.is_empty() {
        let connector = connect(&wave)?;
        let visits: Vec<_> = in_pool(forks, wave.len(), || {
            Vec::from_iter(wave.keys())
                .par_iter()
                .with_max_len(1)
                .map(|name| visit(&connector, name, calico_only))
                .collect()
        })
        .map_err(RunError::from)?;
        let mut peers = Vec::new();
        for ((name, address), visit) in wave.iter().zip(visits) {
            let added = visit.map_err(|error| error.explanation()).and_then(|(running, [more, later])| {
                peers.extend(more);
                marathons.extend(later);
                known.extend(running.addresses.iter().map(Ipv4Addr::to_string));
                site.add(SiteHost::new(running, address)?)
            });
            site.unread
                .extend(added.err().map(|why: Explanation| why.prefixed(format!("cannot read {name}: "))));
        }
        wave = next_wave(peers, &mut known, &mut site);
        if wave.is_empty() {
            wave = next_wave(std::mem::take(&mut marathons), &mut known, &mut site);
        }
    }
    Ok(site)
}

fn next_wave(mut peers: Vec<Peer>, known: &mut BTreeSet<String>, site: &mut Site) -> Wave {
    peers.sort_by_key(|peer| peer.name.is_none());
    peers.retain(|peer| known.insert(peer.address.to_string()));
    site.omit_containers(&mut peers);
    peers.truncate(MOST_HOSTS.saturating_sub(site.hosts.len() + site.unread.len()));
    let mut wave = Wave::new();
    for Peer { address, name } in peers {
        let name = name.filter(|name| !wave.contains_key(name)).unwrap_or_else(|| address.clone());
        wave.insert(name, address.to_string());
    }
    wave
}

/// Returns what runs on a host, with the other hosts and the Marathon hosts that it knows.
fn visit(
    connector: &impl Connect,
    name: &HostName,
    calico_only: bool,
) -> Result<(Running, [Vec<Peer>; 2]), HostError> {
    let mut host = connector.connect(name)?;
    let running = Running::read(|questions| host.ask(questions, Duration::ZERO))?;
    let peers = resolve(host.as_mut(), running.other_hosts(calico_only))?;
    let marathons = resolve(host.as_mut(), running.marathon_hosts())?;
    Ok((running, [peers, marathons]))
}

/// Replaces names with addresses, because the operator's machine may not know the cluster's names, and drops
/// local addresses.
fn resolve(host: &mut dyn Host, mut peers: Vec<Peer>) -> Result<Vec<Peer>, HostError> {
    let named = peers.iter_mut().filter(|peer| peer.address.as_str().parse::<IpAddr>().is_err());
    let named = Vec::from_iter(named.take(MOST_NAMES));
    let questions = Vec::from_iter(named.iter().map(|peer| Question::Resolve(peer.address.to_string())));
    if !questions.is_empty() {
        let first =
            |answer: Answer| answer.addresses().into_iter().find(IpAddr::is_ipv4)?.to_string().parse().ok();
        for (peer, answer) in named.into_iter().zip(host.ask(&questions, Duration::ZERO)?) {
            if let Some(address) = first(answer) {
                peer.name = Some(std::mem::replace(&mut peer.address, address));
            }
        }
    }
    let is_local =
        |address: Ipv4Addr| address.is_loopback() || address.is_unspecified() || address.is_link_local();
    peers.retain(|peer| !peer.address.as_str().parse().is_ok_and(is_local));
    Ok(peers)
}
