//! Backups and restores on hosts in memory, with the built-in roles.

mod copies;
mod refusals;
mod volumes;

use std::cell::Cell;
use std::collections::BTreeSet;

use config::desired::DesiredHost;
use data::Data;
use deploy::host::memory::MemoryHost;
use deploy::mission::{Converge, Restore};
use deploy::run::RunError;
use model::RoleName;
use model::diagnostic::Explain as _;
use planner::archive::Archive;
use planner::checks;
use planner::plan::{Action, SetPolicy};
use planner::restore::Restoration;

use crate::bench::{Bench, Done};

const INVENTORY: &str = r#"
cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }
netgroups.db.inbound = ["allow tcp from netgroup web to ports 5432"]
netgroups.web.inbound = ["allow"]
hosts = [
    { name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },
    { name = "a1", address = "10.0.1.1", roles = ["agent"] },
]"#;

const MASTERS: [&str; 3] = ["m1", "m2", "m3"];

/// The roles with data folders.
const ROLES: [&str; 3] = ["zookeeper", "etcd", "mesos-master"];

const APPLY: Converge<'static> = Converge { repository: None };

fn role(name: &str) -> RoleName {
    name.parse().unwrap()
}

/// A cluster whose data has changed since its backup.
struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
    archive: Archive,
    restores: Cell<usize>,
}

impl Site {
    fn new() -> Self {
        Self::of(INVENTORY, |bench| volumes::list(bench, &[]))
    }

    /// `prepare` changes the hosts before the backup.
    fn of(inventory: &str, prepare: impl FnOnce(&Bench)) -> Self {
        let (mut bench, desired) = Bench::installed(inventory);
        bench.forks = 1;
        // The other checks need the answers of real services.
        let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
        bench.skip = names.filter(|name| !["unfinished-restore", "left-members"].contains(name)).collect();
        assert!(bench.run(&desired, |_| APPLY).unwrap().all_well());
        write_data(&bench, "saved");
        prepare(&bench);
        let archive = bench.back_up(&desired);
        write_data(&bench, "newer");
        bench.forget_what_was_done();
        Self { bench, desired, archive, restores: Cell::new(0) }
    }

    fn restore(&self, powered_off: &[&str]) -> Result<Done, RunError> {
        let name = format!("restore-{}", self.restores.replace(self.restores.get() + 1));
        self.bench.run(&self.desired, |_| Restore {
            converge: APPLY,
            restoration: Restoration::new(&self.bench.cluster, &self.archive, &name),
            powered_off: powered_off.iter().map(|host| host.parse().unwrap()).collect(),
        })
    }

    /// Why a restore is refused. It must have changed nothing.
    fn refusal(&self, powered_off: &[&str]) -> String {
        let before = self.bench.states();
        let refusal = match self.restore(powered_off).unwrap_err() {
            RunError::Whole(findings) => findings[0].seen.clone(),
            error => error.explanation().to_string(),
        };
        assert!(self.bench.states() == before);
        refusal
    }

    fn data(&self, host: &str, name: &str) -> Option<String> {
        self.bench.hosts.host(host).data.in_use.get(&role(name)).cloned()
    }

    /// Asserts that each master still has its newer data, in use or set aside.
    fn assert_nothing_is_deleted(&self) {
        for (host, name) in MASTERS.into_iter().flat_map(|host| ROLES.map(|name| (host, name))) {
            let data = self.bench.hosts.host(host).data.clone();
            let mut kept = data.in_use.values().chain(data.aside.values());
            assert!(
                kept.any(|text| *text == format!("newer {name} of {host}")),
                "{name} of {host}: {data:?}"
            );
        }
        assert!(self.bench.hosts.all().all(|host| host.lost.is_empty()));
    }

    /// Asserts that no service runs, or would start at boot, while some members have the newer data and others do not.
    fn assert_mixed_data_is_not_served(&self) {
        let data = MASTERS.into_iter().flat_map(|host| ROLES.map(|name| self.data(host, name)));
        let is_newer: BTreeSet<bool> =
            data.map(|text| text.is_some_and(|text| text.starts_with("newer"))).collect();
        for host in self.bench.hosts.all().filter(|_| is_newer.len() > 1) {
            assert!(host.data.is_restoring, "{} has no mark", host.hostname);
            for name in ["zookeeper", "etcd", "mesos-master", "marathon", "mesos-slave", "calico"] {
                let unit = host.units.get(format!("{name}.service").as_str());
                assert!(!unit.is_some_and(|unit| unit.may_run()), "{name} may run on {}", host.hostname);
            }
        }
    }
}

fn write_data(bench: &Bench, age: &str) {
    for host in MASTERS {
        bench.hosts.host(host).data.in_use =
            ROLES.map(|name| (role(name), format!("{age} {name} of {host}"))).into();
    }
}

fn policy_step(done: &Done) -> &SetPolicy {
    let mut steps = done.plans.iter().flat_map(|plan| &plan.steps);
    steps
        .find_map(|step| if let Action::SetPolicy(action) = &step.action { Some(action) } else { None })
        .unwrap()
}

#[test]
fn all_members_get_the_data_of_one_and_keep_their_own_aside() {
    let site = Site::new();
    let done = site.restore(&[]).unwrap();
    assert!(done.all_well(), "{:#?}", done.reports);
    for host in MASTERS {
        assert_eq!(site.data(host, "zookeeper").unwrap(), "saved zookeeper of m1");
    }
    let etcd = MASTERS.map(|host| site.data(host, "etcd"));
    assert_eq!(etcd, [Some("saved etcd of m1".to_owned()), None, None], "the others join the first");
    site.assert_nothing_is_deleted();
    assert!(site.bench.hosts.all().all(|host| !host.data.is_restoring && host.data.unpacked.is_empty()));
    assert!(site.bench.run(&site.desired, |_| APPLY).unwrap().is_empty());
}

#[test]
fn a_killed_restore_is_completed_by_the_next_and_deletes_nothing() {
    let site = Site::new();
    let steps = site.bench.kill_at_every_step(
        || site.restore(&[]).unwrap(),
        || {
            site.assert_nothing_is_deleted();
            site.assert_mixed_data_is_not_served();
        },
    );
    assert!(steps > 50, "{steps}");
}

#[test]
fn apply_starts_nothing_in_the_middle_of_a_restore() {
    let site = Site::new();
    site.bench.hosts.host("m2").sick = vec!["etcd.service".parse().unwrap()];
    assert!(!site.restore(&[]).unwrap().all_well());
    let Err(RunError::Checks(findings)) = site.bench.run(&site.desired, |_| APPLY) else {
        panic!("it went on")
    };
    assert_eq!(findings[0].name, "unfinished-restore");
}

#[test]
fn only_an_agent_that_is_said_to_be_off_may_be_absent() {
    let site = Site::new();
    site.bench.hosts.host("m3").unreachable = true;
    assert!(site.refusal(&[]).contains("cannot restore without this host: "));
    assert_eq!(site.refusal(&["m3"]), "cannot restore without this host: it is powered off");
    site.bench.hosts.host("m3").unreachable = false;

    site.bench.hosts.host("a1").locked_by = Some("another run".to_owned());
    assert!(site.refusal(&["a1"]).contains("another run"));
    site.bench.hosts.host("a1").locked_by = None;
    assert_eq!(site.restore(&["a1"]).unwrap().reports.len(), 4, "a host that answers takes part");

    site.bench.hosts.host("a1").unreachable = true;
    assert!(site.refusal(&[]).contains("cannot restore without this host: "));
    let done = site.restore(&["a1"]).unwrap();
    assert!(done.all_well() && done.reports.len() == 3, "{:#?}", done.reports);
}

#[test]
fn new_hosts_get_the_data_once_the_old_ones_are_off() {
    let mut site = Site::new();
    let (mut bench, desired) = Bench::installed(&INVENTORY.replace("10.0.0.", "10.0.2."));
    for mut host in bench.hosts.all() {
        let lines = std::mem::take(&mut host.lines);
        host.host = MemoryHost::new(format!("new-{}", host.hostname));
        host.lines = lines;
    }
    bench.skip.clone_from(&site.bench.skip);
    (site.bench, site.desired) = (bench, desired);
    // In memory, every port answers.
    assert!(site.refusal(&[]).contains("is still running at 10.0.0.1:"));
    site.bench.skip.insert("left-members");
    let done = site.restore(&[]).unwrap();
    assert!(done.all_well(), "{:#?}", done.reports);
    assert_eq!(site.data("m3", "zookeeper").unwrap(), "saved zookeeper of m1");
}

#[test]
fn the_plan_lists_only_connections_that_are_known_to_change() {
    let site = Site::new();
    let done = site.restore(&[]).unwrap();
    let step = policy_step(&done);
    assert_eq!(step.written.len(), 2, "the backup may have different rules");
    assert_eq!(step.diff, "connections: none opens or closes for a task in one group\n");
    assert_eq!(step.effects, []);

    for mut host in site.bench.hosts.all() {
        host.profiles.keys.remove("ng_db");
    }
    let done = site.restore(&[]).unwrap();
    let effects = Vec::from_iter(policy_step(&done).effects.iter().map(ToString::to_string));
    assert_eq!(effects, ["db → db all: allowed → denied", "web → db tcp/5432: denied → allowed"]);

    for desired in &site.desired {
        let question = desired.policy.as_ref().and_then(|policy| policy.question(&Default::default()));
        let answer = question.map(|script| (script, r#"{"error": "no leader"}"#.to_owned()));
        site.bench.hosts.host(desired.host.as_str()).lines.extend(answer);
    }
    let done = site.restore(&[]).unwrap();
    let step = policy_step(&done);
    assert!(step.effects.is_empty() && !step.diff.contains('→'), "{}", step.diff);
    assert!(step.diff.contains("+inbound allow tcp from netgroup web to ports 5432"), "{}", step.diff);
}

#[test]
fn the_first_member_starts_alone_and_the_scheduler_last() {
    let done = Site::new().restore(&[]).unwrap();
    let place = |step: &str| done.begun.iter().position(|begun| begun.starts_with(step)).expect(step);
    for (first, then) in [
        ("m1: wait for etcd.service", "m1: start zookeeper.service"),
        ("m1: wait for etcd.service", "m2: start etcd.service"),
        ("a1: wait for mesos-slave.service", "m1: enable marathon.service"),
        ("a1: wait for mesos-slave.service", "m1: start marathon.service"),
    ] {
        assert!(place(first) < place(then), "{first}, {then}: {:#?}", done.begun);
    }
    let steps = done.plans.iter().flat_map(|plan| &plan.steps);
    let starts = steps.filter(|step| step.action.to_string() == "start etcd.service");
    let joins = Vec::from_iter(starts.map(|step| step.reason.contains("joins the ensemble on m1")));
    assert_eq!(joins[1..], [true, true]);
}

#[test]
fn the_operator_is_told_what_differs_from_the_backup() {
    let mut site = Site::new();
    let done = site.restore(&[]).unwrap();
    let is_said = |done: &Done, text: &str| done.findings.iter().any(|finding| finding.seen.contains(text));
    assert!(is_said(&done, "is restored to its state at 1970-01-01"));
    let (other_release, no_data) = ("is from release", "The backup has no ");
    assert!(!is_said(&done, other_release) && !is_said(&done, no_data), "{:#?}", done.findings);
    let mut steps = done.plans.iter().flat_map(|plan| &plan.steps);
    assert!(steps.any(|step| step.reason == "the backup may have a different value"));
    let plans = serde_json::to_string(&done.plans).unwrap();
    assert!(plans.contains(r#"{"kind":"superseded","name":"ip-pool","#));

    site.archive.manifest.release = "0.27".to_owned();
    assert!(is_said(&site.restore(&[]).unwrap(), &format!("{other_release} 0.27")));
    assert_eq!(Restoration::new(&site.bench.cluster, &site.archive, "run").mismatch(), None);
    site.archive.manifest.cluster = "other".to_owned();
    let mismatch = Restoration::new(&site.bench.cluster, &site.archive, "run").mismatch();
    assert!(mismatch.unwrap().message.contains("is a backup of the cluster `other`"));

    site.archive.manifest.parts.clear();
    let warnings = Restoration::new(&site.bench.cluster, &site.archive, "run").consequences();
    assert!(warnings.iter().any(|warning| warning.seen.contains(no_data)), "{warnings:#?}");
}

#[test]
fn members_that_are_stopped_count_as_unhealthy_for_the_order() {
    let done = Site::new().restore(&[]).unwrap();
    let master = done.plans.iter().find(|plan| plan.host.as_str() == "m1").unwrap();
    assert!(
        master.unhealthy.iter().any(|unit| unit.as_str() == "zookeeper.service"),
        "{:?}",
        master.unhealthy
    );
}

/// Hosts with these names, whose role has data of its own on each, and a file among that data.
fn stores(names: &[&str]) -> (Bench, Vec<DesiredHost>) {
    let mut data = Data::built_in();
    data.insert("templates/store/myid", "1");
    data.insert(
        "roles/store.toml",
        r#"description = "A store"
        data = ["/var/lib/store"]
        backup.contains = "all files"
        files = [{ template = "store/myid", path = "/var/lib/store/myid" }]"#,
    );
    let mut inventory =
        r#"cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }"#.to_owned();
    for (number, name) in (1..).zip(names) {
        inventory += &format!("\n[[hosts]]\nname = '{name}'\naddress = '10.0.0.{number}'\nroles = ['store']");
    }
    let (mut bench, desired) = Bench::installed_from(&inventory, &data);
    bench.skip = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak()).collect();
    (bench, desired)
}

#[test]
fn data_of_a_host_returns_to_that_host_or_to_its_only_successor() {
    for (saved, restored, expected) in [
        (&["a", "b"][..], &["b", "a"][..], &["saved on a", "saved on b"][..]),
        (&["a"], &["c"], &["saved on a"]),
        (&["a"], &["a", "c"], &["saved on a", "own"]),
        (&["a", "b"], &["b"], &["saved on b"]),
    ] {
        let (old, desired) = stores(saved);
        for name in saved {
            old.hosts.host(name).data.in_use.insert(role("store"), format!("saved on {name}"));
        }
        let archive = old.back_up(&desired);
        let (bench, desired) = stores(restored);
        for mut host in bench.hosts.all() {
            host.receipt = None;
            host.data.in_use.insert(role("store"), "own".to_owned());
        }
        let restoration = Restoration::new(&bench.cluster, &archive, "run");
        let done =
            bench.run(&desired, |_| Restore { converge: APPLY, restoration, powered_off: BTreeSet::new() });
        assert!(done.unwrap().all_well());
        let data = Vec::from_iter(bench.hosts.all().map(|host| host.data.in_use[&role("store")].clone()));
        assert_eq!(data, expected, "from {saved:?} to {restored:?}");

        let steps = bench.hosts.all().next().unwrap().done.join(", ");
        assert!(steps.contains("load the store data, create /var/lib/store/myid"), "{steps}");
    }
}
