//! Hosts are installed, added, removed and reset.

use super::keeping_tasks;
use crate::harness::Lab;

const FURTHER_MASTERS: [&str; 2] = ["master-2", "master-3"];

pub(super) fn first_apply(lab: &mut Lab) {
    lab.remove_hosts(&FURTHER_MASTERS);
    lab.set_roles("agent-1", &["agent", "marathon-lb"]);
    // Either agent can just take all tasks, whatever machine the lab is on.
    lab.set("vars", "mesos_agent_resources", toml::toml! { cpus = 3 mem = 8192 });
    assert_eq!(lab.apply().exit(0).totals(), [3, 0, 0, 0, 0]);
}

pub(super) fn second_apply(lab: &mut Lab) {
    assert_eq!(lab.apply().exit(0).totals(), [0, 3, 0, 0, 0]);
}

pub(super) fn add_masters(lab: &mut Lab) {
    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    for (name, place) in FURTHER_MASTERS.into_iter().zip(102..) {
        let address = lab.address(place);
        hosts.push(toml::toml! { name = name address = address roles = ["master"] }.into());
    }
    lab.set_hosts(hosts);
    lab.set_roles("agent-1", &["agent"]);
    keeping_tasks(lab, || drop(lab.apply().exit(0)));
}

pub(super) fn remove_masters(lab: &mut Lab) {
    FURTHER_MASTERS.iter().for_each(|master| lab.set_roles(master, &[]));
    keeping_tasks(lab, || drop(lab.apply().exit(0)));
    assert_eq!(lab.zookeeper_state("master-1"), "standalone");
}

/// The steps of docs/members.md, for the agent with more tasks.
pub(super) fn remove_agent(lab: &mut Lab) {
    let agent = ["agent-1", "agent-2"].into_iter().max_by_key(|agent| lab.tasks_on(agent).len()).unwrap();
    let tasks = lab.tasks().len();
    lab.set_roles(agent, &[]);
    lab.apply().exit(0);
    assert_nothing_runs(lab, agent);
    lab.remove_hosts(&[agent]);
    lab.apply().exit(0);
    lab.await_tasks(tasks);
    let verified = lab.run("verify", &[]).exit(0).to_string();
    assert!(!verified.contains("Calico still has records"), "{verified}");
}

pub(super) fn reset(lab: &mut Lab) {
    lab.run("reset", &["--yes", "--purge-data"]).exit(0);
    for agent in lab.agents() {
        assert_nothing_runs(lab, agent);
        lab.on(agent, "! rpm -qa | grep -E 'mesos|calico|docker'");
    }
}

#[track_caller]
pub(crate) fn assert_nothing_runs(lab: &Lab, agent: &str) {
    assert_eq!(Vec::from_iter(lab.tasks_on(agent)), [""; 0]);
    lab.on(agent, "! pgrep -l 'mesos|docker|containerd|bird'");
    lab.assert_nothing_of_calico(agent);
}
