//! The README's commands, with the defaults. This is the only booted scenario of plain `scripts/test`, so it must stay short.

use crate::cluster::MASTER_UNITS;
use crate::harness::Lab;

#[test]
fn a_cluster_with_the_defaults_is_installed_and_runs_tasks() {
    Lab::up("main-job", 1, 2)
        .take_steps(&[("apply", |lab| install(lab)), ("verify --tasks", |lab| verify_tasks(lab))]);
}

fn install(lab: &Lab) {
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");
    lab.assert_runs("master-1", &MASTER_UNITS, &["zookeeper", "etcd", "mesos", "marathon"]);
    for agent in lab.agents() {
        lab.assert_runs(agent, &["mesos-slave", "docker", "calico"], &["mesos", "docker", "calico-mesos"]);
    }
    assert_eq!(lab.registered_agents(1), ["agent-1", "agent-2"]);
}

fn verify_tasks(lab: &Lab) {
    let run = lab.run("verify", &["--tasks"]).exit(0);
    let probes = || run.events.iter().filter(|event| event["name"] == "task-reach");
    assert!(probes().any(|probe| probe["edge"]["reaches"] == true), "no task reaches another: {run}");
    assert!(probes().any(|probe| probe["edge"]["reaches"] == false), "no connection is denied: {run}");
}
