//! The closing lines of the output of `verify`, of `status`, and of the `apply` that first installs a cluster.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::SocketAddr;

use super::HostStatus;
use config::desired::{DesiredHost, Probe};
use config::resolve::Cluster;
use facts::finding::{Finding, Level};
use model::HostName;
use model::diagnostic::{Explanation, few, quantity};

/// Counts the passed, failed and skipped checks. Failed checks are also listed by name, because they may have scrolled
/// out of view.
pub fn count_checks(checks: &[Finding]) -> String {
    let count = |level: Level| checks.iter().filter(|check| check.level == level).count();
    let (passed, skipped) = (count(Level::Passed), count(Level::Skipped));
    let failed: Vec<&str> =
        checks.iter().filter(|check| check.fails()).map(|check| check.name.as_str()).collect();
    let names = BTreeSet::from_iter(&failed);
    let names = if names.is_empty() { String::new() } else { format!(" ({})", few(&names)) };
    let warned = Some(count(Level::Warned)).filter(|count| *count > 0);
    let warned = warned.map_or_else(String::new, |count| format!(", {}", quantity(count, "warning")));
    format!("{} passed, {} failed{names}, {skipped} skipped{warned}", quantity(passed, "check"), failed.len())
}

/// Formats the numbers of healthy and unhealthy services. The numbers of unreachable hosts and of `pending` changes are
/// added unless they are zero.
pub fn count_services(hosts: &[(HostName, Result<HostStatus, Explanation>)], pending: usize) -> String {
    let services = hosts.iter().flat_map(|(_, status)| status).flat_map(|status| &status.services);
    let healthy = services.clone().filter(|service| service.healthy).count();
    let mut text =
        format!("{} healthy, {} unhealthy", quantity(healthy, "service"), services.count() - healthy);
    let unreachable = hosts.iter().filter(|(_, status)| status.is_err()).count();
    for (count, what, state) in [(unreachable, "host", "unreachable"), (pending, "change", "pending")] {
        if count > 0 {
            let _ = write!(text, ", {} {state}", quantity(count, what));
        }
    }
    text
}

/// Formats the URLs of the web interfaces on `hosts`, one line per interface. A port counts as a web interface if its
/// role file gives it a `web` name.
pub fn show_addresses<'a>(cluster: &Cluster, hosts: impl IntoIterator<Item = &'a DesiredHost>) -> String {
    let mut found: Vec<(&str, Vec<String>)> = Vec::new();
    for desired in hosts {
        let Some(host) = cluster.host(desired.host.as_str()) else { continue };
        for (name, port) in
            cluster.ports_of(host).filter_map(|(ports, _, it)| Some((it.web.as_deref()?, ports.only()?)))
        {
            // Find out from the service's health checks whether it uses TLS, because nothing else records that.
            let mut checks = desired.units.iter().flat_map(|unit| &unit.health);
            let tls = checks.any(|check| check.port == port && matches!(check.probe, Probe::Https { .. }));
            let url = format!("http{}://{}", if tls { "s" } else { "" }, SocketAddr::new(host.address, port));
            match found.iter_mut().find(|(known, _)| *known == name) {
                Some((_, urls)) => urls.push(url),
                None => found.push((name, vec![url])),
            }
        }
    }
    found.iter().fold(String::new(), |text, (name, urls)| format!("{text}{name}: {}\n", few(urls)))
}
