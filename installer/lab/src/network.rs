//! The lab's network: a bridge, and for each host a network namespace connected by a veth pair.

use std::net::Ipv4Addr;

use camino::{Utf8Path, Utf8PathBuf};
use ipnet::Ipv4Net;
use local::program::{self, ProgramError};
use serde::Deserialize;

use super::Error;
use super::names::LabId;
use super::record::{Host, Record};

/// The directory where `ip` keeps named network namespaces.
const NAMESPACES: &str = "/run/netns";

/// The sysfs directory that lists the network devices. It is read instead of running `ip`, because `ip` fetches the
/// device list in chunks and so can return inconsistent results.
const DEVICES: &str = "/sys/class/net";

/// The bit in a network device's flags that is set when the device is up.
const IFF_UP: u32 = 1;

/// The fields that this module needs from a route in the output of `ip -j route`.
#[derive(Debug, Deserialize)]
struct Route {
    dst: String,
    #[serde(default)]
    dev: Option<String>,
}

/// Rejects a subnet that overlaps one of this machine's routes, other than those through the lab's own bridge.
///
/// # Errors
///
/// [`Error::Overlap`], or `ip` failed.
pub(super) fn check_subnet(id: &LabId, subnet: Ipv4Net) -> Result<(), Error> {
    let routes = routes()?;
    match overlap(&routes, id.bridge(), subnet) {
        None => Ok(()),
        Some((other, device)) => {
            Err(Error::Overlap { subnet, other, device, example: free(&routes, subnet.prefix_len()) })
        }
    }
}

/// Loads the kernel modules that Calico's Felix needs and that are not loaded on demand. This must happen here, because
/// lab hosts cannot load modules themselves. Failures are ignored, since the modules may be built into the kernel.
pub(super) fn load_modules() {
    let mut modprobe = program::command("modprobe");
    drop(program::run(modprobe.args(["-q", "-a", "ip_tables", "ip6_tables"]), "loading kernel modules"));
}

/// The maximum number of times to run `ip route`. The command is repeated when it reports an inconsistent list of
/// routes.
const ATTEMPTS: usize = 10;

fn routes() -> Result<Vec<Route>, Error> {
    let mut text = String::new();
    for _ in 0..ATTEMPTS {
        let mut ip = program::command("ip");
        ip.args(["-j", "-4", "route", "show", "table", "all"]);
        let output = program::run(&mut ip, "listing this machine's routes")?;
        text = String::from_utf8_lossy(&output.stdout).into_owned();
        // `ip` signals an inconsistent dump through its exit status or standard error.
        if output.status.success() && output.stderr.is_empty() {
            break;
        }
    }
    parse(&text)
}

/// The first route that overlaps the subnet and does not use the device `own`.
fn overlap(routes: &[Route], own: &str, subnet: Ipv4Net) -> Option<(Ipv4Net, String)> {
    routes
        .iter()
        .filter(|route| route.dev.as_deref() != Some(own))
        .filter_map(|route| Some((destination(&route.dst)?, route.dev.clone().unwrap_or_default())))
        .find(|(other, _)| other.contains(&subnet.network()) || subnet.contains(&other.network()))
}

/// The destination of a route; `None` for the default route.
fn destination(text: &str) -> Option<Ipv4Net> {
    text.parse().ok().or_else(|| text.parse::<Ipv4Addr>().ok().map(Ipv4Net::from))
}

/// Returns an unused private subnet with 256 addresses, or more if `prefix` requires it.
fn free(routes: &[Route], prefix: u8) -> Ipv4Net {
    let candidates = Ipv4Net::new_assert(Ipv4Addr::new(172, 16, 0, 0), 12);
    let mut subnets: Vec<Ipv4Net> = candidates.subnets(prefix.clamp(12, 24)).into_iter().flatten().collect();
    // Search from the highest subnet down, because other programs prefer low private networks.
    subnets.reverse();
    subnets
        .into_iter()
        .find(|subnet| overlap(routes, "", *subnet).is_none())
        .unwrap_or_else(|| Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 24))
}

/// Creates the lab's bridge if it does not exist, and assigns it the first address of the subnet.
///
/// # Errors
///
/// `ip` failed.
pub(super) fn ensure_bridge(record: &Record) -> Result<(), Error> {
    let bridge = record.id.bridge();
    if !device(bridge).exists() {
        // Set a fixed MAC address. Otherwise the bridge's address would change as devices are connected to it.
        ip(["link", "add", bridge, "address", &record.id.bridge_mac(), "type", "bridge"])?;
    }
    let address = format!("{}/{}", record.gateway(), record.subnet.prefix_len());
    ip(["address", "replace", &address, "dev", bridge])?;
    ip(["link", "set", bridge, "up"])?;
    Ok(())
}

/// Creates the host's network namespace and veth pair, completing any partial setup from an interrupted run.
///
/// # Errors
///
/// `ip` failed.
pub(super) fn plug(record: &Record, host: &Host) -> Result<(), Error> {
    let namespace = record.id.machine(host.name.as_str());
    let cable = record.id.cable(record.subnet, host.address);
    if !namespace_path(&namespace).exists() {
        ip(["netns", "add", &namespace])?;
    }
    ip(["-n", &namespace, "link", "set", "lo", "up"])?;
    if device(&cable).exists() {
        // Keep a device that is already configured, even if the host is currently disconnected from the bridge.
        if configured(&namespace)? {
            return Ok(());
        }
        ip(["link", "delete", &cable])?;
    }
    // Derive the MAC address from the IP address, so that it stays the same after a power-off. Other hosts keep the MAC
    // address in their ARP caches.
    let mac = host.address.octets().iter().fold("02:00".to_owned(), |mac, byte| format!("{mac}:{byte:02x}"));
    ip([
        "link", "add", &cable, "type", "veth", "peer", "name", "eth0", "address", &mac, "netns", &namespace,
    ])?;
    ip(["link", "set", &cable, "master", record.id.bridge(), "up"])?;
    let address = format!("{}/{}", host.address, record.subnet.prefix_len());
    ip(["-n", &namespace, "address", "add", &address, "broadcast", "+", "dev", "eth0"])?;
    // Bring `eth0` up last, because `configured` takes an enabled `eth0` to mean that the setup is complete.
    ip(["-n", &namespace, "link", "set", "eth0", "up"])?;
    Ok(())
}

/// Deletes whatever exists of the host's network, including its routes and rules.
///
/// # Errors
///
/// `ip` failed.
pub(super) fn unplug(record: &Record, host: &Host) -> Result<(), Error> {
    let namespace = record.id.machine(host.name.as_str());
    let cable = record.id.cable(record.subnet, host.address);
    if device(&cable).exists() {
        ip(["link", "delete", &cable])?;
    }
    if namespace_path(&namespace).exists() {
        ip(["netns", "delete", &namespace])?;
    }
    Ok(())
}

/// Whether `eth0` in the network namespace is up, which means that the host's network setup is complete.
fn configured(namespace: &str) -> Result<bool, Error> {
    // The flags appear in angle brackets: `2: eth0@if7: <BROADCAST,MULTICAST,UP,LOWER_UP> …`.
    let text = ip(["-n", namespace, "-oneline", "link", "show"])?;
    Ok(text.lines().any(|line| line.contains(": eth0@") && (line.contains(",UP,") || line.contains(",UP>"))))
}

/// Connects or disconnects the host from the bridge; returns whether that changed anything.
///
/// # Errors
///
/// `ip` failed.
pub(super) fn set_connected(record: &Record, host: &Host, connected: bool) -> Result<bool, Error> {
    if is_connected(record, host)? == connected {
        return Ok(false);
    }
    let cable = record.id.cable(record.subnet, host.address);
    ip(["link", "set", &cable, if connected { "up" } else { "down" }])?;
    Ok(true)
}

/// Whether the host is connected to the bridge.
///
/// # Errors
///
/// `ip` failed.
pub(super) fn is_connected(record: &Record, host: &Host) -> Result<bool, Error> {
    let cable = record.id.cable(record.subnet, host.address);
    match fs_err::read_to_string(device(&cable).join("flags")) {
        Ok(text) => {
            let flags = u32::from_str_radix(text.trim().trim_start_matches("0x"), 16);
            Ok(flags.is_ok_and(|flags| flags & IFF_UP != 0))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(Error::io("reading the state of a host's network link")(error)),
    }
}

/// Deletes whatever exists of the lab's devices, namespaces and bridge.
///
/// # Errors
///
/// `ip` failed for a reason other than a missing resource.
pub(super) fn tear_down(id: &LabId) -> Result<(), Error> {
    let own = |name: &str| name.starts_with(&id.prefix()) || name == id.bridge();
    for name in names(DEVICES)?.into_iter().filter(|name| own(name)) {
        let deleted = ip(["link", "delete", &name]);
        // Ignore a failure if the device is gone anyway. Deleting one end of a veth pair also deletes the other end.
        if device(&name).exists() {
            deleted?;
        }
    }
    for namespace in namespaces(id)? {
        ip(["netns", "delete", &namespace])?;
    }
    Ok(())
}

/// The lab's network namespaces, by name.
fn namespaces(id: &LabId) -> Result<Vec<String>, Error> {
    Ok(names(NAMESPACES)?.into_iter().filter(|name| name.starts_with(&id.prefix())).collect())
}

/// Lists the entries of a directory, or none if it does not exist.
fn names(directory: &str) -> Result<Vec<String>, Error> {
    match fs_err::read_dir(directory) {
        Ok(entries) => {
            Ok(entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect())
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(Error::io(format!("listing {directory}"))(error)),
    }
}

/// Returns the sysfs directory of a device, which exists as long as the device does.
fn device(name: &str) -> Utf8PathBuf {
    Utf8Path::new(DEVICES).join(name)
}

/// The file of a network namespace.
pub(super) fn namespace_path(namespace: &str) -> Utf8PathBuf {
    Utf8Path::new(NAMESPACES).join(namespace)
}

fn ip<const N: usize>(arguments: [&str; N]) -> Result<String, ProgramError> {
    let doing = format!("setting up the lab's network: ip {}", arguments.join(" "));
    program::capture(program::command("ip").args(arguments), &doing)
}

fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<Vec<T>, Error> {
    // Older versions of `ip` print nothing instead of an empty list.
    let text = if text.trim().is_empty() { "[]" } else { text };
    serde_json::from_str(text)
        .map_err(|error| Error::io("parsing the output of `ip -j`")(std::io::Error::other(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTES: &str = r#"[
        {"dst":"default","gateway":"192.0.2.1","dev":"eth0","flags":[]},
        {"dst":"192.0.2.0/24","dev":"eth0","protocol":"kernel","flags":[]},
        {"dst":"172.24.197.0/24","dev":"cmlabc123","flags":["linkdown"]},
        {"type":"local","dst":"10.9.8.7","dev":"lo","table":"local","flags":[]},
        {"type":"blackhole","dst":"172.31.255.0/24","flags":[]}]"#;

    fn found(own: &str, subnet: &str) -> Option<String> {
        let routes: Vec<Route> = parse(ROUTES).unwrap();
        overlap(&routes, own, subnet.parse().unwrap()).map(|(net, device)| format!("{net} {device}"))
    }

    #[test]
    fn overlaps_are_found_in_both_directions() {
        assert_eq!(found("x", "172.24.0.0/16").as_deref(), Some("172.24.197.0/24 cmlabc123"));
        assert_eq!(found("x", "172.24.197.128/25").as_deref(), Some("172.24.197.0/24 cmlabc123"));
        assert_eq!(found("x", "10.9.8.0/24").as_deref(), Some("10.9.8.7/32 lo"));
        assert_eq!(found("cmlabc123", "172.24.197.0/24"), None, "the lab's own bridge is no obstacle");
        assert_eq!(found("x", "172.24.198.0/24"), None, "the default route is none either");
    }

    #[test]
    fn the_example_is_free() {
        let routes: Vec<Route> = parse(ROUTES).unwrap();
        assert_eq!(free(&routes, 24).to_string(), "172.31.254.0/24");
    }
}
