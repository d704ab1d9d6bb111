//! Backups that are made of the copies which changes of members have left.

use deploy::run::RunError;
use jiff::Timestamp;
use planner::backup::Source;

use super::{MASTERS, Site};

const NEWEST: Source = Source::Copies(Timestamp::MAX);

impl Site {
    /// Gives a host the copies in these lines of a role's list. The data of each is its name.
    fn leave_copies(&self, host: &str, role: &str, list: &str) {
        let desired = self.desired.iter().find(|desired| desired.host.as_str() == host).unwrap();
        let mut host = self.bench.hosts.host(host);
        host.lines.insert(desired.scripts[&format!("{role}/copies")].to_string(), list.to_owned());
        let names = list.lines().map(|line| line.split(' ').nth(1).unwrap());
        host.data.copies.extend(names.map(|name| (name.to_owned(), name.to_owned())));
    }

    fn restore_copies(&mut self, source: Source) -> [Option<String>; 2] {
        self.archive = self.bench.back_up_from(&self.desired, source).unwrap();
        assert!(self.restore(&[]).unwrap().all_well());
        ["etcd", "zookeeper"].map(|role| self.data("m1", role))
    }
}

#[test]
fn the_newest_copies_are_restored_although_no_service_runs() {
    let mut site = Site::new();
    site.leave_copies("m1", "etcd", "100 etcd-first");
    site.leave_copies("m2", "etcd", "300 etcd-second");
    site.leave_copies("m3", "zookeeper", "290 zookeeper-second\n110 zookeeper-first");
    for master in MASTERS {
        site.bench.hosts.host(master).units.values_mut().for_each(|unit| unit.active = "failed".to_owned());
    }
    assert!(site.bench.back_up_from(&site.desired, Source::Services).is_err());

    assert_eq!(site.restore_copies(NEWEST).map(Option::unwrap), ["etcd-second", "zookeeper-second"]);
    assert_eq!(site.archive.manifest.created.as_second(), 290, "what is newer is unknown to one of them");
    let roles = Vec::from_iter(site.archive.manifest.parts.iter().map(|part| part.role.as_str()));
    assert_eq!(roles, ["etcd", "zookeeper", "mesos-master"]);

    let earlier = Source::Copies(Timestamp::from_second(200).unwrap());
    assert_eq!(site.restore_copies(earlier).map(Option::unwrap), ["etcd-first", "zookeeper-first"]);
}

#[test]
fn a_copy_that_is_known_to_be_wrong_is_named_and_not_used() {
    let mut site = Site::new();
    site.leave_copies("m1", "etcd", "100 etcd-old it has outdated values");
    let Err(RunError::Whole(refusals)) = site.bench.back_up_from(&site.desired, NEWEST) else {
        panic!("it was not refused")
    };
    assert_eq!(refusals[0].seen, "no host in this run has a usable copy of the data");

    site.leave_copies("m1", "zookeeper", "100 zookeeper-old");
    assert_eq!(site.restore_copies(NEWEST).map(Option::unwrap), ["newer etcd of m1", "zookeeper-old"]);
    let omitted = site.archive.manifest.omitted.last().unwrap();
    assert_eq!(omitted, "the etcd data, which has no usable copy");
}
