//! The secrets and certificates on the operator's machine, compared with those that hosts have.

use config::inventory::{Parsed, PathBase};
use config::secrets;
use config::tls;
use data::Data;
use facts::{FileFacts, InstalledPackage, UnitFacts};
use jiff::{SignedDuration, Timestamp};
use model::diagnostic::Source;
use planner::checks;
use planner::plan;
use planner::rollout::{self, Opens, PlannedHost};

use super::{Bench, INVENTORY};

/// The folder of an operator of three masters and two agents.
pub(super) struct Operator(pub(super) tempfile::TempDir);

impl Operator {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// The run on a day, with further keys of `[tls]`; its drafts are not saved.
    pub(super) fn run(&self, day: i64, tls: &str) -> Bench {
        self.run_with(day, &format!("[tls]\n{tls}"))
    }

    /// A run with secrets only, which need not wait for keys.
    pub(super) fn without_tls(&self) -> Bench {
        self.run_with(0, "tls.mode = 'off'")
    }

    fn run_with(&self, day: i64, tables: &str) -> Bench {
        let hosts =
            INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", "\"m{1..3}\", address = \"10.0.0.{1..3}\"");
        self.run_of(day, format!("{hosts}{tables}"))
    }

    /// The run of any inventory in the folder.
    pub(super) fn run_of(&self, day: i64, text: String) -> Bench {
        let base = PathBase { directory: self.0.path().to_str().unwrap().into(), home: None };
        let inventory = Parsed::new(&Source::new("inventory.toml", &text), &base).inventory;
        let mut cluster = testkit::fixtures::resolve(&text, &Data::built_in()).0;
        cluster.secrets_file.clone_from(&inventory.access.secrets);
        let now = Timestamp::UNIX_EPOCH + SignedDuration::from_hours(24 * (20_000 + day));
        tls::load(&inventory, &mut cluster, tls::Access::Issue, now).unwrap();
        secrets::load(&inventory, &mut cluster, tls::Access::Issue).unwrap();
        let mut bench = Bench::of(cluster);
        bench.facts.values_mut().for_each(|facts| facts.clock = now);
        bench
    }

    pub(super) fn saved(&self, day: i64, tls: &str) -> Bench {
        self.run(day, tls).saved()
    }

    pub(super) fn write_secrets(&self, change: impl Fn(&str) -> String) {
        let path = self.0.path().join("secrets.toml");
        fs_err::write(&path, change(&fs_err::read_to_string(&path).unwrap())).unwrap();
    }
}

impl Bench {
    pub(super) fn saved(self) -> Self {
        self.cluster.drafts.save().unwrap();
        self
    }

    /// Gives the hosts the packages, files, receipts and running units of an earlier run.
    pub(super) fn after(mut self, earlier: &Self) -> Self {
        for (before, desired) in earlier.desired.iter().zip(&self.desired) {
            let facts = self.facts.get_mut(before.host.as_str()).unwrap();
            facts.receipt = Some(plan::receipt(before, facts, None, &earlier.cluster.name));
            for (path, file) in &before.files {
                let is_same = desired.files.get(path).is_some_and(|new| new.digest() == file.digest());
                let there = FileFacts {
                    digest: Some(file.digest()),
                    owner: file.owner.clone(),
                    group: file.group.clone(),
                    mode: file.mode,
                    kind: "regular file".to_owned(),
                    content: (!is_same).then(|| file.content.as_bytes().to_vec()),
                };
                facts.files.insert(path.clone(), there.into());
            }
            facts.units.extend(before.units.iter().map(|unit| (unit.name.clone(), UnitFacts::running())));
            for built in before.packages.iter().filter_map(|package| self.set.find(&package.name)) {
                let package =
                    InstalledPackage { nevra: built.nevra.clone(), header_sha1: built.header_sha1.clone() };
                facts.packages.insert(built.nevra.name.clone(), package);
            }
            facts.answers.clear();
            facts.derive_expiries(desired);
        }
        self
    }

    /// The findings of a check for a host, without their remedies.
    pub(super) fn of_check(&self, check: &str, host: &str) -> String {
        let findings = self.findings();
        let own = findings.lines().filter(|line| line.contains(&format!(" {check} {host}: ")));
        own.map(|line| line.split(" | ").next().unwrap()).collect::<Vec<_>>().join("\n")
    }

    /// For each restart of a ZooKeeper server: whether it waits for its turn.
    fn takes_turns(&self) -> Vec<bool> {
        let plans: Vec<_> = self.plans().into_iter().map(Result::unwrap).collect();
        let hosts =
            self.desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) });
        let graph = rollout::graph(&hosts.collect::<Vec<_>>(), self.cluster.rollout);
        for gate in &graph.gates {
            assert!(
                !matches!(gate.opens, Opens::Role { at_least, .. } if at_least > gate.nodes.len()),
                "{gate:?}"
            );
        }
        let restarts = graph.nodes.iter().filter(|node| {
            let mut steps = node.steps.iter().map(|step| plans[node.host].steps[*step].action.to_string());
            steps.any(|step| step == "restart zookeeper.service")
        });
        restarts.map(|node| node.window.is_some()).collect()
    }
}

#[test]
fn only_the_file_of_the_hosts_replaces_their_secrets() {
    let (own, other) = (Operator::new(), Operator::new());
    let installed = own.without_tls().saved();
    assert_eq!(installed.of_check("secrets", "m1"), "", "new hosts get new secrets");
    let said = |operator: &Operator, host| operator.without_tls().after(&installed).of_check("secrets", host);
    assert_eq!(said(&own, "m1"), "");
    assert!(said(&other, "a1").starts_with("fail secrets a1: the host has secrets, but "));
    assert_eq!(other.0.path().read_dir().unwrap().count(), 0);
    other.without_tls().saved();
    assert!(said(&other, "m1").ends_with("which may belong to another cluster"));

    let without = |name: &'static str| move |text: &str| text.replace(&format!("\n{name}"), "\n#");
    own.write_secrets(without("mesos_agent_secret"));
    assert!(own.without_tls().cluster.drafts.lines[0].starts_with("generate the secret mesos_agent_secret "));
    assert_eq!(
        said(&own, "a1"),
        "warn secrets a1: the run replaces these secrets on the host: mesos_agent_secret"
    );
    own.write_secrets(|text| format!("{text}mesos_agent_secret = 'of\"my\\own'\n"));
    assert_eq!(
        said(&own, "m2"),
        "warn secrets m2: the run replaces these secrets on the host: mesos_agent_secret"
    );
    own.write_secrets(without("m"));
    assert!(said(&own, "m1").ends_with("secrets.toml is missing or empty"));
}

#[test]
fn a_new_host_alone_begins_no_cluster() {
    let operator = Operator::new();
    let only = |host: &str| {
        let mut bench = operator.without_tls();
        bench.desired.retain(|desired| desired.host.as_str() == host);
        bench.of_check("secrets", host)
    };
    assert!(only("a2").ends_with("which `--limit` excludes"));
    assert_eq!(only("m1"), "");
    operator.without_tls().saved();
    assert_eq!(only("a2"), "");
}

#[test]
fn members_with_expired_certificates_restart_together() {
    const YEAR: &str = "validity = '365d'\nrenew_before = '30d'";
    let operator = Operator::new();
    let installed = operator.saved(0, YEAR);
    let on = |day| operator.run(day, YEAR).after(&installed);
    assert_eq!(on(300).of_check("tls-expiry", "m1"), "");
    let (due, expired) = (on(340), operator.saved(366, YEAR).after(&installed));
    let standing = due.problems(checks::Command::Status);
    assert!(standing.len() == 5 && !standing.iter().any(|finding| finding.fails()), "{standing:?}");
    assert!(standing[0].seen.contains(" expires on 2025-10-04 "), "{standing:?}");
    assert_eq!(due.takes_turns(), [true; 3]);

    let problems = facts::problems(&expired.desired[0].units, &expired.facts["m1"]);
    let (_, problem) = problems.iter().find(|(unit, _)| unit.name.as_str() == "etcd.service").unwrap();
    let wanted = "the certificate /etc/etcd/tls/cert.pem expired on 2025-10-04 00:00 UTC; run `apply`";
    assert_eq!(problem.as_deref(), Some(wanted));
    assert_eq!(expired.takes_turns(), [false; 3]);
    // An interrupted run has renewed one of them.
    let renewed = expired;
    let mut expired = on(366);
    *expired.facts("m1") = operator.run(366, YEAR).after(&renewed).facts["m1"].clone();
    assert_eq!(expired.takes_turns(), [false; 2]);
}

#[test]
fn an_authority_is_replaced_in_three_steps_or_at_once() {
    let operator = Operator::new();
    let keys =
        ["'ca'", "'ca', 'ca_2'", "'ca_2', 'ca'", "'ca_2'"].map(|names| format!("authorities = [{names}]"));
    let steps = keys.each_ref().map(|key| operator.saved(0, key));
    let go = |from: usize, to: usize| {
        let mut bench = Bench::of(steps[to].cluster.clone());
        bench.facts.values_mut().for_each(|facts| facts.clock = steps[to].facts["m1"].clock);
        bench.after(&steps[from])
    };
    for from in 0..3 {
        let next = go(from, from + 1);
        assert_eq!(next.of_check("tls-authority", "m1") + &next.of_check("tls-revocation", "m1"), "");
        assert_eq!(next.takes_turns(), [true; 3]);
    }
    for (from, to, seen) in
        [(0, 2, "is missing the CA"), (1, 3, "would no longer contain"), (0, 3, "contains a different CA")]
    {
        assert!(go(from, to).of_check("tls-authority", "a1").contains(seen), "{from} to {to}");
    }
    assert_eq!(go(0, 3).takes_turns(), [false; 3]);
    // As `status` sees it without the folder.
    let mut without = go(0, 0);
    without.cluster.hosts.iter_mut().for_each(|host| host.credentials = None);
    assert!(without.of_check("tls-authority", "m1").contains("has no certificate for this host"));
}

#[test]
fn changes_of_the_revoked_certificates_are_named() {
    let operator = Operator::new();
    let installed = operator.saved(0, "");
    fs_err::remove_file(operator.0.path().join("tls/a2.pem")).unwrap();
    let replaced = operator.saved(0, "").after(&installed);
    assert_eq!(
        replaced.of_check("tls-revocation", "m1"),
        "warn tls-revocation m1: the run revokes the certificate of a2"
    );
    fs_err::remove_dir_all(operator.0.path().join("tls/issued")).unwrap();
    assert!(
        operator
            .run(0, "")
            .after(&replaced)
            .of_check("tls-revocation", "m1")
            .contains("removes certificates from the revocation list")
    );
}

#[test]
fn replaced_certificates_are_revoked_after_all_restarts() {
    let operator = Operator::new();
    let installed = operator.saved(0, "");
    fs_err::remove_file(operator.0.path().join("tls/a2.pem")).unwrap();
    let run = operator.saved(0, "").after(&installed);
    let deferred = |plan: plan::HostPlan| {
        let facts = &run.facts[plan.host.as_str()];
        plan::with_revocation(plan, &run.cluster, facts)
    };
    let plans: Vec<_> = run.plans().into_iter().map(Result::unwrap).map(deferred).collect();
    let hosts =
        run.desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) });
    let graph = rollout::graph(&hosts.collect::<Vec<_>>(), run.cluster.rollout);

    let last_of_agent = graph.nodes.iter().rposition(|node| plans[node.host].host.as_str() == "a2").unwrap();
    let revoking = graph.nodes.iter().filter(|node| {
        node.steps
            .iter()
            .any(|step| plans[node.host].steps[*step].action.to_string().ends_with("revoked.pem"))
    });
    let waits = revoking.map(|node| {
        let mut gates = node.gates.iter().map(|gate| &graph.gates[*gate]);
        gates.any(|gate| matches!(gate.opens, Opens::Done(_)) && gate.nodes.contains(&last_of_agent))
    });
    assert_eq!(waits.collect::<Vec<_>>(), [true; 3]);
}

#[test]
fn a_host_that_returns_is_told_from_an_old_copy_of_the_directory() {
    let operator = Operator::new();
    let file = |name: &str| operator.0.path().join("tls").join(name);
    operator.saved(0, "");
    let old = ["a2.pem", "a2.key"].map(|name| (file(name), fs_err::read(file(name)).unwrap()));
    fs_err::remove_file(file("a2.pem")).unwrap();
    // The hosts get this run, and the operator's folder does not.
    let revoked = operator.run(0, "");
    old.iter().for_each(|(path, content)| fs_err::write(path, content).unwrap());

    let mut run = operator.run(0, "").after(&revoked);
    assert!(run.of_check("tls-revocation", "m1").contains("of a2 would become valid again"));
    run.facts("a2").files.clear();
    assert!(run.of_check("tls-revocation", "m1").contains("of a2 becomes valid again"));
    fs_err::remove_file(file("a1.pem")).unwrap();
    assert_eq!(
        operator.run(0, "").after(&revoked).of_check("tls-revocation", "m1"),
        "fail tls-revocation m1: the revoked certificate of a2 cannot be made valid again in time, \
         because the revocation list is updated only after a1 uses its new certificate"
    );
}
