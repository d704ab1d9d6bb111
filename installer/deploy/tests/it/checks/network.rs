//! Ports, networks and connections between hosts.

use std::collections::BTreeMap;

use super::{Bench, listener};
use facts::{Answer, Firewall, Listener, ModuleState, Network, Question, SeLinux, UnitFacts};

#[test]
fn a_port_is_only_taken_where_it_is_not_ours() {
    let mut bench = Bench::new();
    // The master itself, not healthy yet.
    bench.facts("m1").environment.listeners = vec![listener(5050, Some("mesos-master.service"))];
    // A port of a service that this host does not have.
    bench.facts("a1").environment.listeners = vec![listener(5050, Some("other.service"))];
    // A listener without a known process has just started. It belongs to the unit if that is starting.
    let unnamed = Listener { process: None, ..listener(2181, None) };
    bench.facts("m1").environment.listeners.push(unnamed);
    let is_said = |bench: &mut Bench| bench.findings().contains("is listening on port 2181/tcp");
    assert!(is_said(&mut bench));
    let starting = UnitFacts { active: "activating".to_owned(), ..UnitFacts::running() };
    bench.facts("m1").units.insert("zookeeper.service".parse().unwrap(), starting);
    assert!(!is_said(&mut bench));
    bench.facts("m1").environment.listeners.pop();
    bench.facts("m1").units.clear();
    // A UDP port does not conflict with a TCP port.
    let mut udp = listener(5051, None);
    udp.udp = true;
    bench.facts("a2").environment.listeners = vec![udp];
    assert_eq!(bench.findings(), "");
    bench.facts("a2").environment.listeners = vec![listener(5051, Some("session-1.scope"))];
    insta::assert_snapshot!(bench.findings());
}

#[test]
fn a_dns_cache_on_another_address_does_not_conflict_with_mesos_dns() {
    let everywhere = super::INVENTORY.replace("release =", "listen = \"0.0.0.0\", release =");
    for (inventory, address, port, conflicts) in [
        (super::INVENTORY, "127.0.0.53", 53, false),
        (super::INVENTORY, "::1", 53, false),
        (super::INVENTORY, "::ffff:10.0.0.1", 53, true),
        (super::INVENTORY, "0.0.0.0", 53, true),
        (everywhere.as_str(), "127.0.0.53", 53, true),
        // Other services may also listen on loopback.
        (super::INVENTORY, "127.0.0.1", 2379, true),
    ] {
        let mut bench = Bench::with(inventory);
        let cache = Listener { address: address.to_owned(), ..listener(port, Some("cache.service")) };
        bench.facts("m1").environment.listeners = vec![cache];
        assert_eq!(bench.findings().contains("exclude ports m1"), conflicts, "{address} {port}");
    }
}

#[test]
fn the_network_of_the_host_is_looked_at() {
    let mut bench = Bench::new();
    let network = |interface: &str, address: &str| Network {
        interface: interface.to_owned(),
        address: address.parse().unwrap(),
    };
    // Calico's own interfaces have addresses of the pool.
    bench.facts("a1").environment.networks =
        vec![network("tunl0", "192.168.3.1/32"), network("eth0", "10.0.0.11/24")];
    bench.facts("a2").environment.networks =
        vec![network("eth1", "192.168.7.2/24"), network("eth0", "10.0.0.12/24")];
    // A floating address: services cannot listen on it.
    bench.facts("m1").environment.networks = vec![network("eth0", "10.1.0.4/24")];
    bench.fact("a1", "network_manager_spares_calico", "no");
    bench.fact("a2", "network_manager_spares_calico", "yes");
    let without = bench.desired.iter_mut().filter(|desired| desired.host.as_str() != "m1");
    without.for_each(|desired| {
        desired.files.retain(|path, _| !path.as_str().starts_with("/etc/NetworkManager/"))
    });
    bench.facts("a2").environment.modules = BTreeMap::from([
        ("xt_set".to_owned(), ModuleState::Missing),
        ("ipip".to_owned(), ModuleState::Missing),
        ("ip6_tables".to_owned(), ModuleState::Unknown),
    ]);
    let enforcing = Some(SeLinux { enforcing: true, enforcing_at_boot: true });
    bench.facts("a1").system.selinux = enforcing;
    bench.facts("a1").system.unknown_types = ["svirt_sandbox_file_t".to_owned()].into();
    bench.facts("a2").system.selinux = enforcing;
    bench.facts("m1").units.insert("firewalld.service".parse().unwrap(), UnitFacts::running());
    bench.facts("a2").units.insert("firewalld.service".parse().unwrap(), UnitFacts::running());
    bench.facts("a2").system.firewall = Some(Firewall::default());
    insta::assert_snapshot!(bench.findings());
    // The last address of a network with 4, one of a network with 8, and one alone.
    for (prefix, is_refused) in [(30, true), (29, false), (32, false)] {
        bench.facts("a1").environment.networks = vec![network("eth0", &format!("10.0.0.11/{prefix}"))];
        assert_eq!(bench.findings().contains("network or broadcast address"), is_refused, "{prefix}");
    }
}

#[test]
fn hosts_ask_those_that_they_need_and_a_refusal_is_an_answer() {
    let mut bench = Bench::new();
    let ports = |name: &str| -> Vec<String> {
        let ports = bench.questions(name).into_iter().filter_map(|question| match question {
            Question::Connect { address, port } => Some(format!("{address}:{port}")),
            _ => None,
        });
        ports.collect()
    };
    insta::assert_snapshot!(ports("a1").join(" "));
    assert_eq!(
        ports("m1"),
        ["10.0.0.11:5051", "10.0.0.12:5051"],
        "a single master calls its agents and needs no other host"
    );
    let failed = |status, said: &str| Answer::Failed { status, said: said.to_owned() };
    bench.answer("a1", |question| match question {
        Question::Resolve(name) if name == "m1" => Answer::Bytes(b"127.0.1.1\n".to_vec()),
        Question::Resolve(_) => failed(2, ""),
        Question::Connect { port: 2181, .. } => failed(1, "bash: connect: No route to host"),
        Question::Connect { port: 2379, .. } => Answer::Nothing,
        _ => Answer::Bytes(Vec::new()),
    });
    insta::assert_snapshot!(bench.findings());
    // A port that the run will open is no reason to refuse the run.
    bench.facts("m1").system.firewall = Some(Firewall::default());
    assert!(!bench.findings().contains("exclude reachability"), "{}", bench.findings());
    bench.facts("m1").system.firewall = None;
    assert!(bench.findings().contains("exclude reachability a1"), "{}", bench.findings());
    // If a host does not answer the installer either, it is no reason to exclude the hosts that cannot reach it.
    bench.desired.retain(|host| host.host.as_str() != "m1");
    assert!(!bench.findings().contains("exclude reachability"), "{}", bench.findings());
}

#[test]
fn a_bgp_port_is_not_probed_where_a_session_may_exist() {
    let probes = |bench: &Bench, host: &str| {
        bench.questions(host).iter().any(|question| matches!(question, Question::Connect { port: 179, .. }))
    };
    let mut bench = Bench::new();
    bench.facts("a1").units.insert("calico.service".parse().unwrap(), UnitFacts::running());
    assert!(probes(&bench, "a1") && probes(&bench, "a2"), "a new host is tested in both directions");
    // A calico-node that was started by hand.
    bench.facts("a2").environment.listeners = vec![listener(179, None)];
    assert!(!probes(&bench, "a1") && !probes(&bench, "a2"));
    bench.facts("a2").environment.listeners.clear();
    bench.facts("a2").units.insert("calico.service".parse().unwrap(), UnitFacts::running());
    assert!(!probes(&bench, "a1") && !probes(&bench, "a2"));
    // A host outside `--limit` has no facts.
    bench.facts("a2").units.clear();
    bench.desired.retain(|host| host.host.as_str() != "a2");
    assert!(!probes(&bench, "a1"));
}

#[test]
fn a_host_is_blamed_by_several_others_or_not_at_all() {
    let closed = |question: &Question| match question {
        Question::Connect { port: 2181, .. } => {
            Answer::Failed { status: 1, said: "bash: connect: Connection timed out".to_owned() }
        }
        Question::Resolve(_) => Answer::Bytes(b"10.0.0.1\n10.0.0.11\n10.0.0.12\n".to_vec()),
        _ => Answer::Bytes(Vec::new()),
    };
    let mut bench = Bench::new();
    bench.answer("a1", closed);
    bench.answer("a2", |question| match question {
        Question::Connect { .. } => Answer::Bytes(Vec::new()),
        other => closed(other),
    });
    let findings = bench.findings();
    assert!(
        findings.starts_with("exclude reachability a1: the host cannot reach m1 on port 2181: "),
        "{findings}"
    );
    assert_eq!(findings.lines().count(), 1, "{findings}");
    bench.answer("a2", closed);
    let findings = bench.findings();
    assert!(
        findings.starts_with("exclude reachability m1: a1, a2 cannot reach this host on port 2181: "),
        "{findings}"
    );
    assert_eq!(findings.lines().count(), 1, "{findings}");

    // An agent that drops the packets of the only master, which does not rely on it.
    let mut bench = Bench::new();
    bench.answer("m1", |question| match question {
        Question::Connect { address, .. } if address == "10.0.0.12" => {
            Answer::Failed { status: 1, said: "bash: connect: Connection timed out".to_owned() }
        }
        other => closed(other),
    });
    let findings = bench.findings();
    assert!(
        findings.starts_with("warn reachability m1: the host cannot reach a2 on port 5051: "),
        "{findings}"
    );
    assert_eq!(findings.lines().count(), 1, "{findings}");
}

#[test]
fn a_host_that_has_moved_is_still_known_by_its_old_address() {
    let mut bench = Bench::new();
    bench.answer("a1", |question| match question {
        Question::Resolve(name) if name == "m1" => Answer::Bytes(b"10.0.0.9\n".to_vec()),
        Question::Resolve(_) => Answer::Failed { status: 2, said: String::new() },
        _ => Answer::Bytes(Vec::new()),
    });
    assert!(bench.findings().contains("exclude names a1"), "{}", bench.findings());
    let block = ("/etc/hosts".parse().unwrap(), "10.0.0.9 m1\n".into());
    bench.facts("a1").blocks.extend([block]);
    assert_eq!(bench.findings(), "", "the plan replaces its own block");
    bench.answer("a1", |question| match question {
        Question::Resolve(name) if name == "m1" => Answer::Bytes(b"10.0.0.9\n10.0.0.1\n".to_vec()),
        Question::Resolve(_) => Answer::Failed { status: 2, said: String::new() },
        _ => Answer::Bytes(Vec::new()),
    });
    bench.facts("a1").blocks.insert("/etc/hosts".parse().unwrap(), "10.0.0.1 m1\n".into());
    assert!(bench.findings().contains("`m1` also resolves to 10.0.0.9"), "{}", bench.findings());
}
