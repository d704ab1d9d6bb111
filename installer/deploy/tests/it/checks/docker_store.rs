//! Docker reaches etcd through the relay, so changes of etcd restart no container.

use super::{Bench, INVENTORY};
use config::desired::DesiredHost;
use deploy::host::memory::MemoryHost;
use facts::FactsQuery;
use model::HostPath;
use planner::plan::plan;

const DROP_IN: &str = "/etc/systemd/system/docker.service.d/calico-mesos.conf";

/// The first agent of a cluster with TLS, whose masters have these names and addresses.
fn agent(directory: &tempfile::TempDir, masters: &[(&str, u8)]) -> DesiredHost {
    let host = |(name, place): &(&str, u8)| {
        format!(r#"{{ name = "{name}", address = "10.0.0.{place}", roles = ["master"] }},"#)
    };
    let hosts: String = masters.iter().map(host).collect();
    let inventory =
        INVENTORY.replace(&host(&("m1", 1)), &hosts).replace(r#""agent""#, r#""agent", "marathon-lb""#);
    let bench = Bench::secured(&inventory, directory.path().to_str().unwrap());
    let mut agent = bench.desired.into_iter().find(|desired| desired.host.as_str() == "a1").unwrap();
    agent.packages.clear();
    agent
}

fn path(text: &str) -> HostPath {
    text.parse().unwrap()
}

fn restarts_docker(before: &DesiredHost, after: &DesiredHost) -> bool {
    let host = MemoryHost::settled(before, "t", [10, 0, 0, 11].into());
    let plan = plan(after, &host.facts(&FactsQuery::about(after)), None).unwrap();
    assert!(plan.changes() > 0);
    plan.restarts().any(|unit| unit.as_str() == "docker.service")
}

#[test]
fn other_masters_and_certificates_restart_the_relay_and_no_container() {
    let (directory, other_authority) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let three = [("m1", 1), ("m2", 2), ("m3", 3)];
    let before = agent(&directory, &three);
    let host = MemoryHost::settled(&before, "t", [10, 0, 0, 11].into());
    let shrunk = three.map(|master| agent(&directory, &[master]));
    let others = [agent(&directory, &[("m4", 4), ("m5", 5), ("m6", 6)]), agent(&other_authority, &three)];
    for after in shrunk.iter().chain(&others) {
        let plan = plan(after, &host.facts(&FactsQuery::about(after)), None).unwrap();
        let restarts = Vec::from_iter(plan.restarts().map(|unit| unit.as_str()));
        assert!(restarts.contains(&"etcd-relay.service"), "{restarts:?}");
        for unit in ["docker.service", "calico.service", "marathon-lb.service"] {
            assert!(
                after.units.iter().any(|it| it.name.as_str() == unit) && !restarts.contains(&unit),
                "{unit}"
            );
        }
    }
}

#[test]
fn the_hooks_for_libnetwork_wait_for_dockers_next_restart() {
    let with = agent(&tempfile::tempdir().unwrap(), &[("m1", 1)]);
    let mut without = with.clone();
    let file = std::sync::Arc::make_mut(without.files.get_mut(&path(DROP_IN)).unwrap());
    let lines = file.content.split_inclusive('\n').filter(|line| !line.contains("absent-driver"));
    file.content = String::from_iter(lines).into();
    assert!(!restarts_docker(&without, &with) && !restarts_docker(&with, &without));
}

#[test]
fn the_drop_in_that_starts_calico_with_docker_restarts_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let after = agent(&directory, &[("m1", 1)]);
    let mut before = after.clone();
    let drop_in = path("/etc/systemd/system/docker.service.d/calico-mesos-install-dependants.conf");
    let text = before.files.remove(&drop_in).unwrap().content.to_string();
    assert!(text.contains("' calico.service\n") && text.contains("' calico-libnetwork.service\n"), "{text}");
    for (before, after) in [(&before, &after), (&after, &before)] {
        let host = MemoryHost::settled(before, "t", [10, 0, 0, 11].into());
        let plan = plan(after, &host.facts(&FactsQuery::about(after)), None).unwrap();
        assert!(plan.changes() > 0 && plan.restarts().next().is_none(), "{plan:?}");
    }
}
