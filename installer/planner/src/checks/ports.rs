//! Checks that the ports of the host's services are free or used by these services themselves.

use super::{Input, Problem, Subject};
use config::desired::ManagedUnit;
use config::roles::Protocol;
use facts::running::Program;
use facts::{Listener, problems};
use model::PortRange;

/// Resolvers can use no other port, so moving a name server does not help.
const DNS: u16 = 53;

const KEEP: &str = "Do not stop a daemon of a running cluster, whose tasks would be lost: see \
     docs/existing-clusters.md#layouts.";

pub(super) fn ports(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().flat_map(|subject| of_host(input, subject)).collect()
}

fn of_host(input: &Input<'_>, subject: &Subject<'_>) -> Vec<Problem> {
    let mut found = Vec::new();
    let units = problems(&subject.desired.units, subject.facts);
    let healthy = |unit: &ManagedUnit| {
        units.iter().any(|(other, problem)| other.name == unit.name && problem.is_none())
    };
    for (ports, role, port) in input.cluster.ports_of(subject.host) {
        // A role without units does not listen.
        let unit = subject.desired.units.iter().find(|unit| unit.role == role.name);
        let Some(unit) = unit.filter(|unit| !healthy(unit)) else { continue };
        let udp = port.protocol == Protocol::Udp;
        let foreign = |listener: &&Listener| {
            listener.udp == udp
                && ports.has(listener.port)
                && (!port.listen_only || listener.occupies(subject.host.listen))
                && !is_ours(subject, unit, listener)
        };
        let listener = subject.facts.environment.listeners.iter().find(foreign);
        found.extend(listener.map(|listener| held(subject, unit, ports, listener)));
    }
    found
}

/// Whether the listening socket belongs to `unit`. That is the case if its process is in the unit. A process in a
/// container also counts, provided that an earlier run installed the unit, or that the run takes over its container.
fn is_ours(subject: &Subject<'_>, unit: &ManagedUnit, listener: &Listener) -> bool {
    let Some(process) = &listener.process else {
        // A process that started listening during the query may have no name. If the unit is running, assume that the
        // process belongs to it.
        let unit = subject.facts.units.get(unit.name.as_str());
        return unit.is_some_and(|unit| unit.is_running() || unit.is_starting());
    };
    let Some(of) = process.unit.as_deref() else { return false };
    let is_container = !of.ends_with(".service") && !of.starts_with("session-") && !of.starts_with("init");
    let running = Program::of_unit(unit.name.as_str()).and_then(|it| subject.facts.running.services.get(&it));
    // A container that another unit starts would come back and compete for the port.
    let is_taken_over = running.is_some_and(|it| it.unit.is_none()) && subject.facts.is_running(&unit.name);
    of == unit.name.as_str() || (is_container && (subject.facts.is_ours(&unit.name) || is_taken_over))
}

fn held(subject: &Subject<'_>, unit: &ManagedUnit, ports: PortRange, listener: &Listener) -> Problem {
    if unit.role.as_str() == Program::CalicoNode.role()
        && subject.facts.running.services.contains_key(&Program::CalicoNode)
    {
        return subject.exclude(
            format!("the container calico-node uses port {}, and {} did not start it", listener.port, unit.name),
            "Disable any unit that starts the container, and run `docker rm -f calico-node` just before `apply`. \
             Calico's records stay, but the host's tasks with their own addresses are unreachable until the run starts \
             its node.",
        );
    }
    let holder = listener.process.as_ref().and_then(|process| process.unit.as_deref());
    // A published port belongs to Docker's proxy.
    if holder.is_some_and(|holder| {
        holder == "docker.service" || holder.starts_with("docker") && !holder.ends_with(".service")
    }) {
        let role = &unit.role;
        let keep = match [Program::ZooKeeper, Program::Etcd].iter().any(|it| it.role() == role.as_str()) {
            true => format!(
                "If it is the cluster's {role}, remove that role, and list the servers in `[external.{role}]`."
            ),
            false => "Find it with `docker ps`.".to_owned(),
        };
        return subject.exclude(
            format!("a container is listening on port {}, which {} needs", listener.port, unit.name),
            format!(
                "{keep} To free the port, stop the container, or give `{role}` another port in `[vars]`. {KEEP}"
            ),
        );
    }
    let protocol = if listener.udp { "udp" } else { "tcp" };
    let (holder, remedy) = match &listener.process {
        Some(process) => {
            let of = process.unit.as_deref().filter(|unit| unit.ends_with(".service"));
            let stop = match of {
                Some(of) => format!("`systemctl disable --now {of}`"),
                None => format!("`kill {}`", process.id),
            };
            let of = of.map(|of| format!(" in {of}")).unwrap_or_default();
            (
                format!("the process `{}` (PID {}{of})", process.name, process.id),
                format!("Stop it with {stop}"),
            )
        }
        None => ("an unknown process".to_owned(), "Identify it with `ss -lntup`, stop it".to_owned()),
    };
    let of = if ports.only().is_some() { String::new() } else { format!(" for its port range {ports}") };
    let alternative = if listener.port == DNS && !subject.host.listen.is_unspecified() {
        "bind it to loopback only (for dnsmasq: `listen-address=127.0.0.1` and `bind-interfaces`)".to_owned()
    } else if listener.port == DNS {
        "bind it to loopback only, and set the host's `listen` to one address".to_owned()
    } else {
        format!("give `{}` another port in `[vars]`", unit.role)
    };
    subject.exclude(
        format!(
            "{holder} is listening on port {}/{protocol} at {}, which {} needs{of}",
            listener.port, listener.address, unit.name
        ),
        format!("{remedy}, or {alternative}. {KEEP}"),
    )
}
