//! A missing mount is not taken for lost data, and a reset respects mounts and volumes.

use apps::drain::reset;
use apps::volumes::Threat;
use config::desired::MOUNTS_DROP_IN;
use deploy::host::memory::MemoryHost;
use facts::{FactsQuery, MountState, Question};
use planner::checks;
use planner::plan::{self, Action};

use super::Bench;

impl Bench {
    /// A cluster as `apply` leaves it.
    fn settled() -> Self {
        let mut bench = Self::new();
        for desired in &bench.desired {
            let host = MemoryHost::settled(desired, &bench.cluster.name, desired.address);
            let settled = host.facts(&FactsQuery::about(desired));
            let facts = bench.facts.get_mut(desired.host.as_str()).unwrap();
            (facts.files, facts.units, facts.receipt) = (settled.files, settled.units, settled.receipt);
        }
        bench
    }

    fn mount(&mut self, host: &str, directory: &str, state: MountState) {
        let points = [("/var/lib".parse().unwrap(), state)].into();
        self.facts(host).environment.mounts.insert(directory.parse().unwrap(), points);
    }
}

#[test]
fn a_member_without_its_disk_refuses_the_run_and_no_restore_is_advised() {
    let mut bench = Bench::settled();
    bench.facts("m1").units.values_mut().for_each(|unit| "inactive".clone_into(&mut unit.active));
    bench.fact("m1", "zookeeper_member", "empty");
    assert!(bench.findings().contains("Run `restore`"), "{}", bench.findings());

    bench.mount("m1", "/var/lib/zookeeper", MountState::Missing);
    let seen = "/var/lib is not mounted, so the data in /var/lib/zookeeper is unavailable";
    let findings = bench.findings();
    assert!(findings.contains(&format!("fail mounts m1: {seen}")), "{findings}");
    assert!(!findings.contains("restore") && !findings.contains("membership"), "{findings}");
    for command in [checks::Command::Status, checks::Command::Rollback] {
        assert!(bench.problems(command).iter().any(|finding| finding.seen == seen), "{command:?}");
    }

    bench.skip.insert(checks::MOUNTS);
    assert!(bench.findings().contains("Run `restore`"), "the operator has given the disk up");
}

#[test]
fn a_disk_of_the_last_run_is_missed_even_if_nothing_declares_it() {
    for (state, is_missed) in [(MountState::Disk, true), (MountState::Bind, false)] {
        let mut bench = Bench::settled();
        let keep_receipt = |bench: &mut Bench| {
            let receipt = plan::receipt(&bench.desired[1], &bench.facts["a1"], None, "t");
            bench.facts("a1").receipt = Some(receipt);
        };
        bench.mount("a1", "/var/lib/docker", state);
        keep_receipt(&mut bench);
        assert!(!bench.findings().contains(" mounts "));
        bench.facts("a1").environment.mounts.clear();
        assert_eq!(bench.findings().contains("exclude mounts a1: /var/lib is not mounted"), is_missed);
        keep_receipt(&mut bench);
        assert!(!bench.findings().contains(" mounts "), "a run that skips the check forgets the disk");
    }
}

#[test]
fn adding_the_drop_ins_restarts_nothing() {
    let mut bench = Bench::settled();
    let restarts = |bench: &Bench| -> Vec<usize> {
        bench.plans().iter().map(|plan| plan.as_ref().unwrap().restarts().count()).collect()
    };
    // Packages would restart every unit.
    bench.desired.iter_mut().for_each(|host| host.packages.clear());
    assert_eq!(restarts(&bench), [0; 3]);
    for facts in bench.facts.values_mut() {
        facts.files.retain(|path, _| path.file_name() != MOUNTS_DROP_IN);
    }
    assert_eq!(restarts(&bench), [0; 3]);
    let plan = bench.plans().remove(0).unwrap();
    let written = plan.steps.iter().filter_map(|step| match &step.action {
        Action::WriteFile(file) => file.path.as_str().split('/').nth(4),
        _ => None,
    });
    let units = ["etcd", "marathon", "mesos-master", "zookeeper"].map(|unit| format!("{unit}.service.d"));
    assert_eq!(Vec::from_iter(written), units);
    assert!(plan.steps.iter().any(|step| matches!(step.action, Action::ReloadSystemd(_))));
}

#[test]
fn installing_an_agent_again_threatens_no_volume_in_its_work_directory() {
    let threat = |vars: &str| {
        let bench = Bench::with(&format!("{}\n{vars}", super::INVENTORY));
        plan::threat(bench.plans()[1].as_ref().unwrap(), &bench.desired[1])
    };
    assert_eq!(threat(""), None);
    assert_eq!(threat("vars.mesos_agent_work_dir = '/srv/mesos'"), Some(Threat::Left));
}

#[test]
fn a_reset_lists_the_volumes_of_an_agent_and_keeps_what_is_on_other_mounts() {
    let reset = |purge: bool, mount: Option<(&str, MountState)>| {
        let (bench, desired) = crate::bench::Bench::installed(super::INVENTORY);
        for host in ["m1", "a1"] {
            bench.hosts.host(host).receipt.as_mut().unwrap().found_units.clear();
        }
        let Question::Script(script) = reset::question() else { panic!("it is no script") };
        let mut agent = bench.hosts.host("a1");
        agent.lines.insert(script, "/var/lib/mesos/volumes/roles/db/shop#data#1".to_owned());
        let points = mount.map(|(point, state)| (point.parse().unwrap(), state)).into_iter().collect();
        agent.environment.mounts.insert("/var/lib/mesos".parse().unwrap(), points);
        drop(agent);
        Vec::from_iter(bench.reset(&desired, purge).findings.into_iter().map(|finding| finding.seen))
    };
    let [deleted, kept] = ["will be deleted", "will stay on disk, unused by any task"]
        .map(|fate| format!("1 persistent volume {fate}: /var/lib/mesos/volumes/roles/db/shop#data#1"));
    assert_eq!(reset(true, None), [deleted]);
    assert_eq!(reset(false, None), [&*kept]);
    assert_eq!(
        reset(true, Some(("/var/lib/mesos/volumes", MountState::Below))),
        [
            "data is kept in /var/lib/mesos/volumes: a separate file system is mounted there, inside a data \
             directory",
            &kept
        ]
    );
    assert_eq!(
        reset(true, Some(("/var/lib/mesos", MountState::Missing))),
        ["data is kept in /var/lib/mesos: the directory's disk is not mounted", &kept]
    );
}
