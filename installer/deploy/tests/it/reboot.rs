//! Reboots of hosts in memory, with the built-in roles: their order, and what refuses or stops them.

use std::time::Duration;

use crate::bench::{Bench, Done};
use config::desired::DesiredHost;
use deploy::event::Outcome;
use deploy::mission::Reboot;
use deploy::run::RunError;
use planner::plan::reboot::RebootOptions;

struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
}

impl Site {
    /// Installed masters `m1`, `m2`, … and the agents `a1` to `a4`.
    fn new(masters: usize, agents_at_once: usize) -> Self {
        let inventory = format!(
            r#"cluster = {{ name = "demo", release = "lab", containerizers = ["mesos"] }}
            rollout = {{ agents_at_once = {agents_at_once}, max_failures = 3 }}
            hosts = [
                {{ name = "m{{1..{masters}}}", address = "10.0.0.{{1..{masters}}}", roles = ["master"] }},
                {{ name = "a{{1..4}}", address = "10.0.1.{{1..4}}", roles = ["agent"] }},
            ]"#
        );
        let (bench, desired) = Bench::installed(&inventory);
        Self { bench, desired }
    }

    /// Patches and reboots the hosts whose names begin with `prefix`.
    fn reboot(&self, prefix: &str) -> Result<Done, RunError> {
        self.reboot_if(prefix, None)
    }

    fn reboot_if(&self, prefix: &str, condition: Option<&str>) -> Result<Done, RunError> {
        self.bench.run(&self.desired, |run| {
            let chosen = run.hosts.iter().filter(|host| host.name().as_str().starts_with(prefix));
            let chosen = chosen.filter_map(|host| Some((host.desired().as_ref(), host.facts()?)));
            let options =
                RebootOptions { command: Some("patch".to_owned()), within: Duration::from_secs(60) };
            let mut mission = Reboot::new(&self.bench.cluster, chosen, options, None);
            if let Some(condition) = condition {
                mission.only_if(condition, run).unwrap();
            }
            mission
        })
    }

    fn refusal(&self, prefix: &str) -> String {
        let Err(RunError::Whole(findings)) = self.reboot(prefix) else { panic!("it was not refused") };
        assert!(self.bench.hosts.all().all(|host| host.boots == 0));
        findings[0].seen.clone()
    }
}

/// The hosts in the order of their steps. One that overlaps with another occurs several times.
fn turns(done: &Done) -> Vec<&str> {
    let mut hosts: Vec<&str> = done.begun.iter().map(|step| step.split_once(':').unwrap().0).collect();
    hosts.dedup();
    hosts
}

#[test]
fn agents_are_drained_and_come_first_and_all_leaders_last() {
    let site = Site::new(5, 1);
    site.bench.hosts.host("m1").adds = "Mode: leader, working as: leader".to_owned();
    site.bench.hosts.host("m3").adds = "StateLeader".to_owned();
    site.bench.hosts.host("a1").tasks = vec!["web.1".to_owned()];
    let receipt = site.bench.hosts.host("a1").receipt.clone();
    let done = site.reboot("").unwrap();
    assert!(done.all_well(), "{done:?}");
    assert_eq!(turns(&done), ["a1", "a2", "a3", "a4", "m2", "m4", "m5", "m3", "m1"]);
    let agent = site.bench.hosts.host("a1");
    assert_eq!(
        agent.done[..3],
        ["move the tasks of mesos-slave.service to other hosts", "run `patch`", "reboot"]
    );
    assert!(agent.lost.is_empty() && agent.boots == 1);
    assert!(agent.records.is_empty() && agent.receipt == receipt, "a reboot is no run to roll back");
}

#[test]
fn only_hosts_whose_condition_holds_are_drained_and_rebooted() {
    let site = Site::new(3, 1);
    let answer = |host: &str, answer: bool| {
        site.bench.hosts.host(host).conditions.insert("outdated".to_owned(), answer)
    };
    site.bench.hosts.host("a1").tasks = vec!["web.1".to_owned()];
    for host in ["m1", "m2", "m3", "a1", "a2", "a3"] {
        answer(host, false);
    }
    answer("a2", true);
    let Err(RunError::Whole(findings)) = site.reboot_if("", Some("outdated")) else {
        panic!("a4 has not answered")
    };
    assert_eq!(Vec::from_iter(findings.iter().map(|it| it.host.as_ref().unwrap().as_str())), ["a4"]);
    assert!(site.bench.hosts.all().all(|host| host.done.is_empty()));
    assert!(
        site.reboot_if("m", Some("outdated")).unwrap().begun.is_empty(),
        "a4 is not chosen, so it is not asked"
    );

    answer("a4", false);
    answer("m2", true);
    let done = site.reboot_if("", Some("outdated")).unwrap();
    assert_eq!(turns(&done), ["a2", "m2"]);
    assert_eq!(done.of("a1").outcome, Outcome::Unchanged);
    assert_eq!(site.bench.hosts.host("a1").tasks, ["web.1"]);

    // A member that is left alone still counts for its quorum.
    site.bench.hosts.host("m3").units.get_mut("etcd.service").unwrap().active = "failed".to_owned();
    let Err(RunError::Whole(findings)) = site.reboot_if("", Some("outdated")) else { panic!("m2 is needed") };
    assert!(findings[0].seen.contains("no quorum"));
}

#[test]
fn the_first_failure_stops_all_further_reboots() {
    let site = Site::new(3, 2);
    site.bench.hosts.all().for_each(|mut host| host.sick = vec!["calico.service".parse().unwrap()]);
    let done = site.reboot("").unwrap();
    assert_eq!(Vec::from_iter(site.bench.hosts.all().map(|host| host.boots)), [1, 0, 0, 0, 0, 0, 0]);
    assert_eq!([done.of("a1").outcome, done.of("m1").outcome], [Outcome::Failed, Outcome::Skipped]);
}

#[test]
fn no_election_is_caused_while_marathon_cannot_load_its_tasks() {
    let mut site = Site::new(3, 1);
    let volumes = r#""container": {"volumes": [{"containerPath": "data", "persistent": {}}]}"#;
    for (path, body) in [
        ("/v2/info", r#"{"version": "1.1.5"}"#),
        ("/v2/groups/apps", &format!(r#"[{{"id": "/db.example.org", {volumes}}}]"#)),
        ("/v2/tasks?status=staging", "{}"),
    ] {
        site.bench.hosts.host("m1").lines.insert(path.to_owned(), body.to_owned());
    }
    let refusal = site.refusal("m2");
    assert!(refusal.starts_with("the steps on m2 can") && refusal.ends_with("/db.example.org"), "{refusal}");
    assert!(site.reboot("a1").unwrap().all_well());
    site.bench.skip.insert("marathon-state");
    assert!(site.reboot("m2").unwrap().all_well());
}

#[test]
fn no_member_reboots_that_its_quorum_needs() {
    let site = Site::new(3, 1);
    site.bench.hosts.host("m2").units.get_mut("etcd.service").unwrap().active = "failed".to_owned();
    for chosen in ["", "m1"] {
        assert_eq!(
            site.refusal(chosen),
            "etcd would have no quorum while this host reboots, because the service is already \
             unhealthy or unreachable on m2"
        );
    }
    assert_eq!(turns(&site.reboot("m2").unwrap()), ["m2"]);

    let site = Site::new(5, 1);
    for name in ["m4", "m5"] {
        site.bench.hosts.host(name).unreachable = true;
    }
    assert!(site.refusal("m").contains("no quorum"));
    site.bench.hosts.host("m4").unreachable = false;
    assert_eq!(turns(&site.reboot("m").unwrap()), ["m1", "m2", "m3", "m4"]);
}

#[test]
fn a_service_that_would_not_come_back_refuses_the_run() {
    let site = Site::new(3, 1);
    site.bench.hosts.host("a3").units.get_mut("calico.service").unwrap().enabled = "disabled".to_owned();
    assert_eq!(site.refusal(""), "calico.service would not start at boot");
}

#[test]
fn the_plan_of_a_single_master_names_the_outage() {
    let reason = |masters| Site::new(masters, 1).reboot("m1").unwrap().plans[0].steps[1].reason.clone();
    let outage =
        "zookeeper, etcd, mesos-master, marathon-watchdog, volume-gate, marathon, state-copy will be down";
    assert!(reason(1).contains(outage), "{}", reason(1));
    assert!(reason(1).ends_with("no other host can take over"), "the names stay");
    assert_eq!(reason(3), "rolling reboot");

    let (bench, desired) = Bench::installed(
        r#"cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }
        vars.state_copy = false
        hosts = [{ name = "m1", address = "10.0.0.1", roles = ["master"] }]"#,
    );
    let done = Site { bench, desired }.reboot("m1").unwrap();
    assert!(done.plans[0].steps[1].reason.contains("task names will not resolve"));
}

#[test]
fn a_killed_reboot_is_completed_by_the_next_and_ends_no_task() {
    let mut site = Site::new(3, 2);
    site.bench.forks = 1;
    site.bench.hosts.host("a2").tasks = vec!["web.1".to_owned()];
    let before = site.bench.states();
    let steps = site.bench.kill_at_every_step(
        || site.reboot("").unwrap(),
        || {
            for (host, before) in site.bench.hosts.all().zip(&before) {
                assert!(host.lost.is_empty(), "{} has ended {:?}", host.hostname, host.lost);
                assert!(
                    host.files == before.files && host.receipt == before.receipt && host.records.is_empty()
                );
            }
        },
    );
    assert!(steps > 3 * before.len(), "each host is patched, reboots and is waited for: {steps}");
    assert!(site.bench.hosts.all().all(|host| host.boots == 1));
}

#[test]
fn the_manuals_condition_tells_a_missing_plugin_from_a_needed_reboot() {
    let manual = include_str!("../../../../docs/maintenance.md");
    let line = manual.lines().find(|line| line.contains("needs-restarting")).unwrap();
    let condition = line.split('\'').nth(1).unwrap();
    for (dnf, status) in [
        ("echo Reboot is required; return 1", 0),
        ("echo Reboot should not be necessary", 1),
        ("echo No such command >&2; return 1", 2),
    ] {
        let script = format!("dnf() {{ {dnf}; }}\n{condition}");
        let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{dnf}");
    }
}
