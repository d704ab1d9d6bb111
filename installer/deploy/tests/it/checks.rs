//! The checks before a run. Each case breaks one fact of otherwise correct hosts.

mod certificates;
mod docker_store;
mod ensembles;
mod firewall;
mod leaving;
mod left_hosts;
mod live_changes;
mod mounts;
mod network;
mod numbers;
mod omitted;
mod policy_host;
mod replacing;
mod site;
mod site_files;
mod software;
mod source_address;
mod team;
mod transaction;
mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use config::desired::DesiredHost;
use config::inventory::{Parsed, PathBase};
use config::receipt::Receipt;
use config::render::{self, Templates};
use config::resolve::Cluster;
use config::tls;
use data::Data;
use deploy::host::memory::MemoryHost;
use facts::finding::Level;
use facts::{
    Answer, Facts, FactsQuery, FileFacts, InstalledPackage, Listener, ModuleState, Network, Process,
    Question, UnitFacts,
};
use jiff::SignedDuration;
use model::Digest;
use model::diagnostic::Source;
use planner::checks::{self, Input, Subject, Surroundings};
use planner::ensemble::Round;
use planner::plan::{self, HostPlan, PlanError};
use repository::PackageSet;
use serde_json::json;

const INVENTORY: &str = r#"
    cluster = { name = "t", release = "lab", containerizers = ["mesos", "docker"] }
    packages = { repo = "dist" }
    hosts = [
        { name = "m1", address = "10.0.0.1", roles = ["master"] },
        { name = "a{1..2}", address = "10.0.0.{11..12}", roles = ["agent"] },
    ]
"#;

/// The check that judges the findings of the others. Tests of single checks leave it out.
const REMAINING: &str = "remaining-hosts";

/// A cluster of correct hosts, whose facts a test can change.
struct Bench {
    cluster: Cluster,
    desired: Vec<DesiredHost>,
    facts: BTreeMap<String, Facts>,
    set: PackageSet,
    answers: BTreeMap<String, Vec<(Question, Answer)>>,
    skip: BTreeSet<&'static str>,
}

impl Bench {
    fn new() -> Self {
        Self::with(INVENTORY)
    }

    fn with(inventory: &str) -> Self {
        let (cluster, diagnostics) = testkit::fixtures::resolve(inventory, &Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        Self::of(cluster)
    }

    /// A cluster with certificates of an authority in `folder`, which is created.
    fn secured(inventory: &str, directory: &str) -> Self {
        let text = format!("{inventory}\ntls = {{ mode = \"generate\", dir = \"{directory}\" }}\n");
        let base = PathBase { directory: "/operator".into(), home: None };
        let inventory = Parsed::new(&Source::new("inventory.toml", &text), &base).inventory;
        let (mut cluster, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        tls::load(&inventory, &mut cluster, tls::Access::Issue, jiff::Timestamp::now()).unwrap();
        cluster.drafts.save().unwrap();
        Self::of(cluster)
    }

    fn of(cluster: Cluster) -> Self {
        static TEMPLATES: OnceLock<Templates> = OnceLock::new();
        let templates = TEMPLATES.get_or_init(|| Templates::load(&Data::built_in(), &cluster.roles).unwrap());
        let desired =
            render::render(&cluster, templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        let facts = desired.iter().zip(1..).map(|(desired, number)| {
            let mut facts = MemoryHost::default().facts(&FactsQuery::about(desired));
            facts.hostname = desired.host.to_string();
            facts.machine_id = format!("{number:032}");
            (facts.clock, facts.offset) = (jiff::Timestamp::now(), Some(SignedDuration::ZERO));
            // No service is running yet, so none answers.
            facts.answers.iter_mut().for_each(|answer| *answer = facts::Answer::Nothing);
            (desired.host.to_string(), facts)
        });
        let facts = facts.collect();
        Self {
            set: set(&desired),
            cluster,
            desired,
            facts,
            answers: BTreeMap::new(),
            skip: [REMAINING, "exposure"].into(),
        }
    }

    fn facts(&mut self, host: &str) -> &mut Facts {
        self.facts.get_mut(host).unwrap()
    }

    /// The next round of a change of members.
    fn round(&self) -> Round {
        let facts = self.cluster.hosts.iter().map(|host| (&host.name, &self.facts[host.name.as_str()]));
        planner::ensemble::decide(&self.cluster, &facts.collect())
    }

    fn plans(&self) -> Vec<Result<HostPlan, PlanError>> {
        let plan = |desired: &DesiredHost| {
            let facts = &self.facts[desired.host.as_str()];
            plan::check_ownership(desired, facts, &self.cluster.name)?;
            plan::plan(desired, facts, Some(&self.set))
        };
        self.desired.iter().map(plan).collect()
    }

    fn input<'a>(&'a self, plans: &'a [Result<HostPlan, PlanError>]) -> Input<'a> {
        let hosts = self.desired.iter().zip(plans).map(|(desired, plan)| Subject {
            host: self.cluster.host(desired.host.as_str()).unwrap(),
            desired,
            facts: &self.facts[desired.host.as_str()],
            plan: plan.as_ref(),
            packages: Some(&self.set),
            answers: self.answers.get(desired.host.as_str()).map(Vec::as_slice),
        });
        Input { cluster: &self.cluster, hosts: hosts.collect(), missing: Vec::new() }
    }

    /// The questions for a host about its surroundings.
    fn questions(&self, host: &str) -> Vec<Question> {
        let plans = self.plans();
        let input = self.input(&plans);
        let subject = input.hosts.iter().find(|subject| subject.host.name.as_str() == host).unwrap();
        let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
        Surroundings::new(&self.cluster, &facts).questions(subject)
    }

    fn fact(&mut self, host: &str, name: &str, value: &str) {
        self.facts(host).values.insert(name.parse().unwrap(), value.to_owned());
    }

    /// Sets the answers of a host to its questions.
    fn answer(&mut self, host: &str, answer: impl Fn(&Question) -> Answer) {
        let asked = self.questions(host).into_iter().map(|question| {
            let answer = answer(&question);
            (question, answer)
        });
        let asked = asked.collect();
        self.answers.insert(host.to_owned(), asked);
    }

    /// The problems that the checks of `command` find.
    fn problems(&self, command: checks::Command) -> Vec<facts::finding::Finding> {
        let findings = checks::run(&self.input(&self.plans()), command, &self.skip);
        findings.into_iter().filter(|finding| !finding.ok).collect()
    }

    /// All findings, one a line.
    fn findings(&self) -> String {
        let lines = self.problems(checks::Command::Apply).into_iter().map(|finding| {
            let level = match finding.level {
                Level::Failed => "fail",
                Level::Excluded => "exclude",
                _ => "warn",
            };
            let host = finding.host.as_ref().map_or("the cluster", |host| host.as_str());
            format!(
                "{level} {} {host}: {} | {}\n",
                finding.name,
                finding.seen,
                finding.remedy.as_ref().unwrap()
            )
        });
        lines.collect()
    }
}

/// A set with all packages of the hosts, from one build.
fn set(desired: &[DesiredHost]) -> PackageSet {
    let names: BTreeSet<&str> =
        desired.iter().flat_map(|host| &host.packages).map(|package| package.name.as_str()).collect();
    let version = |name: &str| if name == "docker" { "20.10" } else { "0.28.2" };
    let packages: Vec<_> = names
        .iter()
        .map(|name| {
            let programs = match *name {
                "net-modules" => vec!["/usr/lib64/mesos/libmesos_network_isolator.so"],
                "calico-mesos" => vec!["/calico/calico_mesos", "/usr/bin/calicoctl"],
                _ => vec![],
            };
            json!({
                "nevra": format!("{name}-{}-1.x86_64", version(name)), "file": format!("{name}.rpm"), "size": 10 << 20,
                "sha256": Digest::of(name), "header_sha1": *name, "programs": programs,
            })
        })
        .collect();
    let build = |key: &str, needs: serde_json::Value| json!({"version": "0.28.2", "key": Digest::of(key), "needs": needs, "rpms": []});
    let manifest = json!({
        "release": "lab", "distro": "any", "arch": "x86_64", "packages": packages,
        "builds": {
            "mesos": build("mesos", json!({})),
            "net-modules": build("net-modules", json!({"mesos": Digest::of("mesos")})),
        },
    });
    PackageSet { manifest: serde_json::from_value(manifest).unwrap(), directory: "/nowhere".into() }
}

fn listener(port: u16, unit: Option<&str>) -> Listener {
    let process = Process { id: 42, name: "nc".to_owned(), unit: unit.map(str::to_owned) };
    Listener { udp: false, address: "0.0.0.0".to_owned(), port, process: Some(process) }
}

/// A package that was not installed by the tool.
fn installed(nevra: &str) -> InstalledPackage {
    InstalledPackage { nevra: nevra.parse().unwrap(), header_sha1: "other".to_owned() }
}

#[test]
fn hosts_in_order_give_no_cause() {
    let mut bench = Bench::with(&format!("{INVENTORY}\naccess.firewall = 'nftables'"));
    bench.skip.clear();
    assert_eq!(bench.findings(), "");
}

#[test]
fn a_run_goes_on_unless_most_hosts_or_those_that_others_need_are_excluded() {
    let with = |names: &str, addresses: &str| {
        let master = format!("\"{names}\", address = \"{addresses}\"");
        INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", &master)
    };
    let (one, three) = (INVENTORY.to_owned(), with("m{1..3}", "10.0.0.{1..3}"));
    for (inventory, excluded, expected) in [
        (&one, &["a2"][..], None),
        (&one, &["a1"], Some("calico-node cannot start without a1")),
        (&one, &["a1", "a2"], Some("2 of 3 hosts are excluded: a1, a2")),
        (
            &one,
            &["m1"],
            Some("excluding m1 leaves no majority of the etcd, mesos-master, state-copy, zookeeper hosts,"),
        ),
        (&one, &["m1", "a1", "a2"], Some("all hosts in the run are excluded")),
        (&three, &["m1", "a2"], None),
        (&three, &["m1", "m3"], Some("excluding m1, m3 leaves no majority")),
    ] {
        let mut bench = Bench::with(inventory);
        bench.skip.clear();
        excluded.iter().for_each(|host| bench.facts(host).memory = 100 << 20);
        let findings = bench.findings();
        let refused =
            findings.lines().find_map(|line| line.strip_prefix("fail remaining-hosts the cluster: "));
        assert_eq!(refused.is_some(), expected.is_some(), "{findings}");
        assert!(refused.unwrap_or_default().starts_with(expected.unwrap_or_default()), "{findings}");
    }
}

#[test]
fn different_images_under_one_name_are_told() {
    let mut bench = Bench::new();
    let [old, new] = ["a", "b"].map(|digit| format!("sha256:{}", digit.repeat(64)));
    bench.fact("a1", "calico_node_image_digest", &old);
    assert_eq!(bench.findings(), "");
    // The second host has another image now, and returns to the recorded one.
    bench.fact("a2", "calico_node_image_digest", &format!("{new} {old}"));
    assert_eq!(bench.findings(), "");
    bench.facts("a2").units.insert("calico.service".parse().unwrap(), UnitFacts::running());
    let plans = bench.plans();
    let steps = plans.iter().flatten().flat_map(|plan| &plan.steps);
    let restart = steps.into_iter().find(|step| step.action.to_string() == "restart calico.service").unwrap();
    let change = format!("its image calico/node:v0.20.0 changes from {new} to {old}");
    assert!(restart.reason.contains(&change), "{}", restart.reason);
    bench.fact("a2", "calico_node_image_digest", &new);
    let findings = bench.findings();
    assert!(findings.starts_with("warn images a"), "{findings}");
    assert!(
        [&old, &new, "`calico/node:v0.20.0@sha256:"].iter().all(|part| findings.contains(*part)),
        "{findings}"
    );
}

#[test]
fn the_table_is_fit_for_a_page() {
    let mut names = BTreeSet::new();
    for check in checks::all(&Bench::new().cluster.roles) {
        let planner::checks::Check { name, about, looks_at, why, remedy, .. } = check;
        assert!(name.chars().all(|c| c.is_ascii_lowercase() || c == '-'), "{name}");
        assert!([&about, &looks_at, &why, &remedy].iter().all(|text| !text.is_empty()), "{name}");
        assert!(!about.ends_with('.') && !why.ends_with('.'), "{name}");
        assert!(names.insert(name.clone()), "{name} is there twice");
    }
    for name in [
        "ports",
        "quorum",
        "cluster-store",
        "module-version",
        "module-files",
        "peer-tls",
        "ip-pool",
        "kernel",
    ] {
        assert!(names.contains(name), "{name}");
    }
}

#[test]
fn a_host_that_takes_the_machine_id_of_another_is_excluded_alone() {
    let mut bench = Bench::new();
    for host in ["m1", "a2"] {
        let facts = bench.facts(host);
        let machine = Some(Digest::of(&facts.machine_id));
        facts.receipt = Some(Receipt { machine, ..Receipt::new("t", host.parse().unwrap()) });
    }
    bench.facts("a2").machine_id = bench.facts("m1").machine_id.clone();
    let found = bench.findings();
    assert!(found.contains("warn machine-id m1") && found.contains("exclude machine-id a2"), "{found}");
}

#[test]
fn everything_that_breaks_is_found_at_once_and_skipped_by_name() {
    let mut bench = Bench::new();
    bench.facts("a1").hostname = "m1".to_owned();
    let id = bench.facts("m1").machine_id.clone();
    bench.facts("a2").machine_id = id;
    bench.facts("a1").offset = Some(SignedDuration::from_hours(-2));
    bench.facts("m1").environment.listeners.push(listener(5050, Some("squatter.service")));
    bench.facts("m1").free.insert("/var".to_owned(), 1 << 20);
    bench.facts("a1").environment.flag_files.push("/etc/mesos-slave/isolation~".to_owned());
    bench.facts("a1").environment.flag_files.push("/etc/mesos-slave/gc_delay".to_owned());
    let exact = BTreeMap::from([("mesos".parse().unwrap(), "0.28.1".to_owned())]);
    bench.facts("a2").exact_requires.insert("net-modules".parse().unwrap(), exact);
    bench.facts("a2").memory = 100 << 20;
    insta::assert_snapshot!(bench.findings());
    bench.skip.extend(["clock", "stray-flags", "ports", "hostname", "machine-id", "memory"]);
    insta::assert_snapshot!(bench.findings());
}

#[test]
fn no_agent_excludes_a_master_by_claiming_its_host_name() {
    let mut bench = Bench::new();
    for host in ["m1", "a1"] {
        bench.facts(host).hostname = "old-name".to_owned();
    }
    let findings = bench.findings();
    let levels: Vec<&str> = findings.lines().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(levels, ["warn hostname m1", "exclude hostname a1"]);
}

#[test]
fn a_host_that_claims_problems_without_end_gets_a_few_lines() {
    let mut bench = Bench::new();
    let files = (0..10_000).map(|number| format!("/etc/mesos-slave/flag-{number}"));
    bench.facts("a1").environment.flag_files = files.collect();
    let findings = bench.findings();
    assert_eq!(findings.lines().count(), 20);
    assert!(findings.lines().last().unwrap().contains("; and 9980 more like this | "), "{findings}");
}

#[test]
fn settings_of_others_on_a_host_are_found() {
    let found = |spoil: &dyn Fn(&mut Facts)| {
        let mut bench = Bench::new();
        spoil(bench.facts("m1"));
        bench.findings()
    };
    let line = |check: &str, level: &str| format!("{level} {check} m1: ");
    let name = found(&|facts| facts.boot_name = "ip-10-0-0-1".to_owned());
    assert!(name.starts_with(&line("hostname", "warn")) && name.contains("preserve_hostname"), "{name}");
    assert_eq!(found(&|facts| facts.boot_name = "m1".to_owned()), "");
    let swap = found(&|facts| (facts.memory, facts.swapped) = (8 << 30, 2 << 30));
    assert!(swap.starts_with(&line("memory", "warn")) && swap.contains("2.0 GiB"), "{swap}");
    assert_eq!(found(&|facts| (facts.memory, facts.swapped) = (8 << 30, 64 << 20)), "");

    let mut bench = Bench::new();
    for (host, zone) in [("m1", "+0100"), ("a1", "+0000"), ("a2", "+0000")] {
        bench.facts(host).zone = zone.to_owned();
    }
    let found = bench.findings();
    assert!(found.starts_with(&line("time-zone", "warn")) && found.lines().count() == 1, "{found}");

    let mut bench = Bench::new();
    bench.facts("a1").environment.modules.insert("xt_set".to_owned(), ModuleState::Forbidden);
    let found = bench.findings();
    assert!(found.starts_with("exclude kernel-modules a1: ") && found.contains("xt_set"), "{found}");

    let mut bench = Bench::new();
    bench.fact("a1", "mesos_agent_systemd", "252");
    for (fact, value, expected) in [
        ("host_missing_programs", "ss", "exclude programs a1: required programs are missing: ss"),
        (
            "docker_config_clashes",
            "hosts bip",
            "exclude docker-config a1: /etc/docker/daemon.json has these keys: hosts bip",
        ),
        (
            "mesos_agent_control_groups",
            "freezer memory",
            "exclude control-groups a1: required cgroup v1 controllers are missing: freezer",
        ),
        ("mesos_agent_programs", "noexec", "warn executables a1: noexec prevents"),
        ("calico_mesos_unpacks", "no", "warn executables a1: /tmp is mounted"),
    ] {
        bench.fact("a1", fact, value);
        let found = bench.findings();
        assert!(found.contains(expected), "{found}");
    }
    assert!(bench.findings().contains("grubby"));
    bench.fact("a1", "mesos_agent_systemd", "256");
    let found = bench.findings();
    assert!(found.contains("Use Enterprise Linux 7 to 9") && !found.contains("grubby"), "{found}");
}

#[test]
fn hosts_that_cannot_be_planned_are_told_apart() {
    let mut bench = Bench::new();
    bench.facts("m1").init = "init".to_owned();
    bench.facts("a1").manager = None;
    let directory = FileFacts {
        digest: None,
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: "0755".parse().unwrap(),
        kind: "directory".to_owned(),
        content: None,
    };
    bench.facts("a2").files.insert("/etc/mesos/zk".parse().unwrap(), directory.into());
    insta::assert_snapshot!(bench.findings());
    let mut bench = Bench::new();
    bench.facts("a1").receipt = Some(config::receipt::Receipt::new("other", "a1".parse().unwrap()));
    insta::assert_snapshot!(bench.findings());
}

/// A violated requirement of a built-in role is reported, and nothing else.
#[test]
fn requirements_of_roles_are_looked_at() {
    let broken = |host: &str, spoil: &dyn Fn(&mut Bench)| {
        let mut bench = Bench::new();
        spoil(&mut bench);
        let found = bench.findings();
        let names: BTreeSet<&str> = found.lines().filter_map(|line| line.split(' ').nth(1)).collect();
        assert!(found.lines().all(|line| line.contains(host)), "{found}");
        names.into_iter().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(broken("a1", &|bench| bench.facts("a1").kernel = "3.9.1".to_owned()), ["kernel"]);
    let offers = |bench: &mut Bench| {
        let a1 = bench.cluster.hosts.iter_mut().find(|host| host.name.as_str() == "a1").unwrap();
        std::sync::Arc::make_mut(&mut a1.vars)
            .insert("mesos_agent_resources".parse().unwrap(), json!({"mem": "999999"}));
    };
    assert_eq!(broken("a1", &offers), ["memory"]);
    let network = Network { interface: "eth1".to_owned(), address: "192.168.7.2/24".parse().unwrap() };
    let own = Network { interface: "eth0".to_owned(), address: "10.0.0.12/24".parse().unwrap() };
    let overlaps =
        |bench: &mut Bench| bench.facts("a2").environment.networks.extend([own.clone(), network.clone()]);
    assert_eq!(broken("a2", &overlaps), ["ip-pool"]);
}

#[test]
fn the_document_has_a_line_for_every_check() {
    let document = include_str!("../../../../docs/reference/checks.md");
    for check in checks::all(&Bench::new().cluster.roles) {
        let line = format!("| `{}` | {} | ", check.name, check.about);
        assert!(document.contains(&line), "docs/reference/checks.md lacks {line}");
    }
}
