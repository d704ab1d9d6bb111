//! Checks that a host connects from an address that the other hosts' firewalls admit.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::{Input, Problem, Subject, at};
use config::desired::firewall::RULES_FILE;
use config::resolve::{Cluster, ClusterHost};
use facts::Question;
use facts::finding::Level;
use model::diagnostic::few;

const ROUTES: &str = "for address; do echo \"route get $address\"; done | ip -o -force -batch -; true";

/// The query for the routes to the addresses that the host connects to. Behind NAT, routes do not show what others see.
pub(super) fn question<'a>(
    cluster: &Cluster,
    host: &ClusterHost,
    targets: impl Iterator<Item = &'a str>,
) -> Option<Question> {
    let targets: BTreeSet<&str> = targets.filter(|target| target.parse::<Ipv4Addr>().is_ok()).collect();
    let is_needed = cluster.has_nftables() && host.listen == host.address && !targets.is_empty();
    is_needed.then(|| Question::Script(format!("set -- {}\n{ROUTES}", Vec::from_iter(targets).join(" "))))
}

pub(super) fn rejected(input: &Input<'_>) -> Vec<Problem> {
    let problems = input.asked().filter_map(|(subject, asked)| {
        let is_ours =
            |question: &Question| matches!(question, Question::Script(text) if text.ends_with(ROUTES));
        let (_, routes) = asked.iter().find(|(question, _)| is_ours(question))?;
        of_host(input.cluster, subject, &routes.text()?)
    });
    problems.collect()
}

fn of_host(cluster: &Cluster, subject: &Subject<'_>, routes: &str) -> Option<Problem> {
    /// More routes than any query has.
    const MOST: usize = 200;
    let address = subject.host.address;
    let unusual = routes.lines().take(MOST).filter_map(route).filter(|(_, source)| address != *source);
    let rejecting = unusual.filter_map(|(target, source)| {
        let target = cluster.hosts.iter().find(|host| host.address == target)?;
        let mut used =
            cluster.filtered_ports(target).into_iter().filter(|port| port.is_used_by(subject.host));
        used.any(|port| !port.networks.iter().any(|network| network.contains(&source)))
            .then_some((&target.name, source))
    });
    let (targets, sources): (BTreeSet<_>, BTreeSet<_>) = rejecting.unzip();
    let source = sources.first()?;
    // If the firewall is on already, this run cuts nothing off.
    let level = if at(&subject.facts.files, RULES_FILE).is_some() { Level::Warned } else { Level::Failed };
    Some(subject.problem(
        level,
        format!(
            "the host connects to {} from {source}, but the firewall admits only its address {address}",
            few(targets)
        ),
        format!("Set `src {address}` on the host's routes to the cluster, or make {source} its `address`."),
    ))
}

/// Parses the target and the source of a line from `ip route get`.
fn route(line: &str) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let mut words = line.split_whitespace();
    let target = words.next()?.parse().ok()?;
    Some((target, words.skip_while(|word| *word != "src").nth(1)?.parse().ok()?))
}
