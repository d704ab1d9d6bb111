//! Docker knows all members of etcd, and restarts only if it could lose them.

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
    let inventory = INVENTORY.replace(&host(&("m1", 1)), &hosts);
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

/// The member that the drop-in names.
fn own_member(agent: &DesiredHost) -> &str {
    let (_, rest) = agent.files[&path(DROP_IN)].content.split_once("etcd://").unwrap();
    rest.split_once(':').unwrap().0
}

#[test]
fn docker_is_restarted_only_if_its_own_member_changes() {
    let directory = tempfile::tempdir().unwrap();
    let three = [("m1", 1), ("m2", 2), ("m3", 3)];
    let before = agent(&directory, &three);
    let members = &before.files[&path("/etc/docker/etcd-members")].content;
    for (name, _) in three {
        let is_own = name == own_member(&before);
        assert_eq!(members.contains(&format!(",{name}:2379")), !is_own, "{}", &**members);
        let moved = three.map(|(other, place)| (other, if other == name { 9 } else { place }));
        assert_eq!(restarts_docker(&before, &agent(&directory, &moved)), is_own, "{name} moves");
        let alone: Vec<_> = three.into_iter().filter(|(other, _)| *other == name).collect();
        assert_eq!(restarts_docker(&before, &agent(&directory, &alone)), !is_own, "only {name} stays");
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
