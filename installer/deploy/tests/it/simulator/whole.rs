//! Whole masters, with agents that run tasks and with all files. Faults are not tried at each moment: such runs are too slow for
//! that, and only the ensembles have models.

use crate::simulator::engine::{Applied, Files, Inventory};
use crate::simulator::site::Site;
use crate::simulator::world::{Course, Fault, World};

pub(super) const MASTER: &[&str] = &["master"];
pub(super) const AGENT: &[&str] = &["agent"];
pub(super) const NONE: &[&str] = &[];

/// A cluster that goes from one inventory to the next.
pub(super) struct Life {
    pub(super) site: Site,
    pub(super) world: World,
}

impl Life {
    /// Installs hosts with these roles, and launches a task of each containerizer on the agents.
    pub(super) fn new(roles: &[&[&str]]) -> Self {
        let mut life = Self { site: Site::new(), world: World::new() };
        life.apply(roles);
        for at in (0..roles.len()).filter(|at| roles[*at].contains(&"agent")) {
            let host = life.world.host(at);
            host.tasks = vec!["plain.1".to_owned(), "docker.1".to_owned()];
            host.task_units =
                Some(["mesos-slave.service", "docker.service"].map(|unit| unit.parse().unwrap()));
        }
        life
    }

    /// Gives the hosts these roles. The run must succeed, end no task, and leave nothing for the next one.
    fn apply(&mut self, roles: &[&[&str]]) -> Vec<String> {
        let hosts: Vec<(usize, &[&str])> = (1..).zip(roles.iter().copied()).collect();
        let inventory = Inventory::new(self.site.cluster(&hosts), &[], Files::All);
        let Applied { course, errors, shown, begun } = inventory.apply(Course::new(self.world.clone(), None));
        assert_eq!([errors, course.violations].concat(), [""; 0], "{roles:?}\n{shown}");
        let again = inventory.apply(Course::new(course.world, None));
        assert_eq!([again.errors, again.begun].concat(), [""; 0], "{roles:?}");
        self.world = again.course.world;
        let masters: Vec<usize> = (0..roles.len()).filter(|at| roles[*at].contains(&"master")).collect();
        assert_eq!(self.world.members().flatten().collect::<Vec<_>>(), vec![masters; 6]);
        assert!((0..roles.len()).all(|at| self.world.host(at).lost.is_empty()), "{begun:#?}");
        begun
    }
}

/// Asserts that steps with these beginnings were taken in this order.
#[track_caller]
pub(super) fn assert_order(begun: &[String], steps: &[&str]) {
    let place = |step: &&str| begun.iter().position(|begun| begun.starts_with(step));
    let places: Vec<Option<usize>> = steps.iter().map(place).collect();
    assert!(places[0].is_some() && places.is_sorted(), "{places:?} in {begun:#?}");
}

#[test]
fn masters_grow_and_shrink_beside_agents() {
    let mut life = Life::new(&[AGENT, AGENT, MASTER]);
    let begun = life.apply(&[AGENT, AGENT, MASTER, MASTER, MASTER]);
    assert_order(
        &begun,
        &["m5: set mesos-zookeeper-password", "m3: set mesos-registry", "m5: start mesos-master"],
    );
    life.apply(&[AGENT, AGENT, MASTER, MASTER, MASTER, MASTER, MASTER]);
    life.apply(&[AGENT, AGENT, MASTER, MASTER, MASTER, NONE, NONE]);
    life.apply(&[AGENT, AGENT, MASTER, NONE, NONE]);
}

#[test]
fn an_election_for_marathon_follows_its_restart_on_all_hosts() {
    let begun = Life { site: Site::new(), world: World::new() }.apply(&[MASTER; 3]);
    for (marathon, master) in [(1, 2), (2, 3), (3, 1), (1, 1)] {
        let steps =
            [format!("m{marathon}: wait for marathon.service"), format!("m{master}: set marathon-reg")];
        assert_order(&begun, &steps.each_ref().map(String::as_str));
    }
}

#[test]
fn masters_that_are_agents_too_grow_and_shrink() {
    const BOTH: &[&str] = &["master", "agent"];
    let mut life = Life::new(&[BOTH, AGENT]);
    life.apply(&[BOTH; 3]);
    life.apply(&[BOTH; 5]);
    life.apply(&[BOTH, BOTH, BOTH, AGENT, NONE]);
    life.apply(&[BOTH, NONE, AGENT, AGENT]);
}

/// The units that a host has cleaned up, in order.
fn cleaned(life: &mut Life, at: usize) -> Vec<&str> {
    life.world.host(at).cleaned.iter().map(|(unit, _)| unit.as_str()).collect()
}

#[test]
fn a_removed_agent_is_drained_and_cleaned_up_before_it_loses_its_user() {
    let mut life = Life::new(&[MASTER, AGENT, AGENT, AGENT]);
    let begun = life.apply(&[MASTER, AGENT, AGENT, NONE]);
    let stop = "m4: stop and disable docker";
    assert_order(
        &begun,
        &["m4: move the tasks", "m4: stop and disable mesos-slave", stop, "m1: set etcd-users"],
    );
    assert_order(&begun, &[stop, "m4: remove /"]);
    let all = [
        "task-dns.path",
        "mesos-slave.service",
        "calico-libnetwork.service",
        "calico.service",
        "docker.service",
    ];
    assert_eq!(cleaned(&mut life, 3), all);

    // This one keeps Docker, and its node was switched off by hand.
    let node = life.world.host(2).units.get_mut("calico.service").unwrap();
    (node.active, node.enabled) = ("inactive".to_owned(), "disabled".to_owned());
    life.apply(&[MASTER, AGENT, &["docker"]]);
    assert_eq!(cleaned(&mut life, 2), all[..4]);

    // Only its receipt says that the last agent ran its node in Docker.
    life.apply(&[MASTER, NONE, NONE]);
    assert_eq!(cleaned(&mut life, 1), all);
    assert!(life.world.host(1).cleaned[3].1.contains("docker exec"));
}

#[test]
fn an_agent_whose_tasks_were_not_moved_keeps_its_user() {
    let life = Life::new(&[MASTER, AGENT, AGENT]);
    let inventory = Inventory::new(life.site.cluster(&[(1, MASTER), (2, AGENT), (3, NONE)]), &[], Files::All);
    let Applied { errors, begun, .. } = inventory.apply(Course::new(life.world, Some((1, Fault::Lost(2)))));
    assert!(errors[0].starts_with("m1: a host whose roles were removed could not stop"), "{errors:?}");
    assert!(begun.iter().all(|step| !step.contains("etcd-users")), "{begun:?}");
}
