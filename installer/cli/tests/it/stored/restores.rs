//! The plans and the refusals of a restore of the stored backup, on hosts that are new.

use std::collections::{BTreeMap, BTreeSet};

use config::receipt::Receipt;
use config::render::{Templates, render_round};
use config::resolve::Cluster;
use data::Data;
use facts::{Facts, PackageManager};
use planner::archive::Archive;
use planner::plan::{HostPlan, RoleData};
use planner::restore::Restoration;
use planner::rollout::{Graph, NodeId, Opens, PlannedHost};

use crate::stored::path;

const INVENTORY: &str = r#"
cluster = { name = "lab", release = "lab", containerizers = ["mesos", "docker"] }
hosts = [
    { name = "new-{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },
    { name = "agent-{1..2}", address = "10.0.0.{4..5}", roles = ["agent"] },
]"#;

fn inputs() -> (Cluster, Archive) {
    let (cluster, diagnostics) = testkit::fixtures::resolve(INVENTORY, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    (cluster, Archive::open(&path("backups", "format-1.backup")).unwrap())
}

fn new_host() -> Facts {
    Facts { init: "systemd".into(), manager: Some(PackageManager::Dnf), rpm: true, ..Facts::default() }
}

/// The nodes that must have succeeded before a node, or with `or_failed` have ended.
fn before(graph: &Graph, node: NodeId, or_failed: bool) -> BTreeSet<NodeId> {
    let (mut found, mut open) = (BTreeSet::new(), vec![node]);
    while let Some(node) = open.pop().map(|id| &graph.nodes[id]) {
        let gates = node.gates.iter().map(|gate| &graph.gates[*gate]);
        let gates = gates
            .filter(|gate| matches!(gate.opens, Opens::Done(_)) || or_failed && gate.opens == Opens::Over);
        open.extend(gates.flat_map(|gate| &gate.nodes).chain(&node.after).filter(|id| found.insert(**id)));
    }
    found
}

#[test]
fn a_restore_starts_nothing_that_gives_out_addresses_until_all_agents_have_ended_newer_tasks() {
    let (cluster, archive) = inputs();
    let restoration = Restoration::new(&cluster, &archive, "run");
    let round = cluster.ensembles.clone().into_iter().chain(restoration.ensembles()).collect();
    let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
    let desired = render_round(&cluster, &round, &templates).unwrap();
    let packages = testkit::fixtures::packages(&desired);
    let plans: Vec<HostPlan> =
        desired.iter().map(|host| restoration.plan(host, &new_host(), Some(&packages)).unwrap()).collect();
    let hosts = desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) });
    let graph = restoration.order(&hosts.collect::<Vec<_>>(), cluster.rollout);
    let nodes = |text: &str| -> BTreeSet<NodeId> {
        let has_step = |id: &NodeId| {
            let (node, plan) = (&graph.nodes[*id], &plans[graph.nodes[*id].host]);
            node.steps
                .iter()
                .any(|step| format!("{}: {}", plan.host, plan.steps[*step].action).contains(text))
        };
        (0..graph.nodes.len()).filter(has_step).collect()
    };

    assert_eq!(["etcd", "zookeeper"].map(|role| nodes(&format!("load the {role} data")).len()), [1, 3]);
    for (first, then, or_failed) in [
        ("upload the", "aside", false),
        ("aside", "start zookeeper.service", false),
        ("new-1: wait for etcd.service", "new-2: start etcd.service", false),
        ("wait for etcd.service", "kill the containers", false),
        ("kill the containers", "mark the data as restored", false),
        ("kill the containers", "start calico-libnetwork.service", false),
        ("kill the containers", "start mesos-slave.service", false),
        ("wait for mesos-slave.service", "start marathon.service", true),
    ] {
        assert!(!nodes(first).is_empty() && !nodes(then).is_empty(), "{first}, {then}");
        let waits = |node| nodes(first).is_subset(&before(&graph, node, or_failed));
        assert!(nodes(then).into_iter().all(waits), "`{then}` does not wait for `{first}`");
    }
}

#[test]
fn a_restore_refuses_an_installed_cluster_that_shares_only_its_name() {
    let (cluster, mut archive) = inputs();
    archive.manifest.fingerprints.insert(model::Digest::of("a survivor"));
    let (restoration, name) = (Restoration::new(&cluster, &archive, "run"), &cluster.hosts[0].name);
    let is_refused = |facts: &Facts| restoration.namesake(&BTreeMap::from([(name, facts)])).is_some();
    let installed = Facts { receipt: Some(Receipt::new("lab", name.clone())), ..new_host() };
    assert!(is_refused(&installed));
    assert!(!is_refused(&Facts { machine_id: "a survivor".into(), ..installed }));
    assert!(!is_refused(&new_host()));
    assert_eq!(
        restoration.former_members(&[].into()).len(),
        3,
        "the services of master-1 must not run any more"
    );
}

#[test]
fn a_former_master_without_roles_must_take_part_or_be_off() {
    let (_, archive) = inputs();
    let address = archive.manifest.parts.iter().flat_map(|part| &part.members).next().unwrap().ip();
    let old = format!("hosts = [{{ name = 'a', address = '{address}', roles = [] }},");
    let cluster = testkit::fixtures::resolve(&INVENTORY.replace("hosts = [", &old), &Data::built_in()).0;
    let restoration = Restoration::new(&cluster, &archive, "run");
    assert_eq!(restoration.former_members(&[].into()).len(), 3);
    assert_eq!(restoration.former_members(&[&cluster.host("a").unwrap().name].into()).len(), 0);
}

#[test]
fn a_data_directory_at_the_top_level_is_set_aside() {
    let inventory = format!("vars.zookeeper_data_dir = '/zookeeper'\n{INVENTORY}");
    let cluster = testkit::fixtures::resolve(&inventory, &Data::built_in()).0;
    let (master, role) = (cluster.host("new-1").unwrap(), cluster.roles.get("zookeeper").unwrap());
    assert_eq!(RoleData::new(&cluster, master, role).paths(), ["/zookeeper/version-2"]);
}
