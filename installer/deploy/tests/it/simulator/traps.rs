//! Changes of the hosts that are refused, or need a certain order.

use config::resolve::Cluster;

use super::engine::{Applied, Files, Inventory};
use super::whole::{AGENT, Life, MASTER, NONE, assert_order};
use super::world::{Course, Fault};

fn apply(life: &Life, cluster: Cluster, skipped: &[&str]) -> Applied {
    Inventory::new(cluster, skipped, Files::All).apply(Course::new(life.world.clone(), None))
}

#[track_caller]
fn assert_refused(applied: &Applied, words: &str) {
    let Applied { errors, begun, .. } = applied;
    assert!(begun.is_empty() && errors.iter().any(|error| error.contains(words)), "{errors:?}");
}

#[test]
fn replacing_the_only_master_needs_a_restore() {
    let life = Life::new(&[MASTER, AGENT]);
    let replaced = || life.site.cluster(&[(2, AGENT), (3, MASTER)]);
    let refused = apply(&life, replaced(), &[]);
    for role in ["etcd", "zookeeper"] {
        let words = "members are new and would start empty, but its data is in use on m2. Run `restore`";
        assert_refused(&refused, &format!("{role} {words}"));
    }
    assert_order(&apply(&life, replaced(), &["membership"]).begun, &["m3: start etcd"]);
}

#[test]
fn a_single_master_does_not_grow_while_its_password_changes() {
    let mut life = Life::new(&[MASTER]);
    let with_new_password = |life: &Life, hosts: &[(usize, &[&str])]| {
        let mut cluster = life.site.cluster(hosts);
        cluster.secrets.insert("mesos_zookeeper_secret".parse().unwrap(), "another-secret".into());
        apply(life, cluster, &[])
    };
    let three = [(1, MASTER), (2, MASTER), (3, MASTER)];
    assert_refused(&with_new_password(&life, &three), "cannot change mesos-zookeeper-password");
    life.world = with_new_password(&life, &three[..1]).course.world;
    assert_eq!(with_new_password(&life, &three).errors, [""; 0]);
}

#[test]
fn a_departing_agent_keeps_its_user_and_records_while_another_is_added() {
    let mut life = Life::new(&[MASTER, AGENT, AGENT]);
    life.world.host(0).settings.insert("former-agents".parse().unwrap(), "m3 (10.0.0.3)".to_owned());
    for hosts in
        [&[(1, MASTER), (2, AGENT), (3, NONE)][..], &[(1, MASTER), (2, AGENT), (3, NONE), (4, AGENT)]]
    {
        let begun = apply(&life, life.site.cluster(hosts), &[]).begun;
        assert_order(&begun, &["m3: move the tasks", "m3: stop and disable docker", "m1: set former-agents"]);

        let drain_fails = Course::new(life.world.clone(), Some((1, Fault::Lost(2))));
        let Applied { begun, errors, .. } =
            Inventory::new(life.site.cluster(hosts), &[], Files::All).apply(drain_fails);
        let reached = if hosts.len() == 3 { "m3: move the tasks" } else { "m4: start mesos-slave" };
        assert_order(&begun, &[reached]);
        assert!(!errors.is_empty() && begun.iter().all(|step| !step.contains("m3: stop")), "{begun:?}");
        assert!(begun.iter().all(|step| !step.contains("former-agents")), "{begun:?}");
    }
}

#[test]
fn a_departing_agent_keeps_its_dns_until_its_tasks_have_moved() {
    let life = Life::new(&[MASTER, AGENT, &["agent", "task-dns"]]);
    let begun = apply(&life, life.site.cluster(&[(1, MASTER), (2, AGENT), (3, NONE)]), &[]).begun;
    assert_order(&begun, &["m3: move the tasks", "m3: stop and disable mesos-dns"]);
}
