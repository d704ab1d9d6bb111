//! The network policy in runs that leave out the agent which has applied it so far.

use config::desired::DesiredHost;
use deploy::mission::{Converge, Rollback, earlier_runs};
use deploy::run::RunError;
use planner::checks;
use serde_json::json;

use crate::bench::{Bench, Done};

const HOSTS: &str = r#"
cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }
hosts = [
    { name = "m1", address = "10.0.0.1", roles = ["master"] },
    { name = "a{1..2}", address = "10.0.1.{1..2}", roles = ["agent"] },
]"#;

const ALL: &[&str] = &["m1", "a1", "a2"];

/// Hosts whose inventory changes.
struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
}

impl Site {
    /// A cluster to which a1 has applied these tables.
    fn new(tables: &str) -> Self {
        let (bench, desired) = Bench::installed(HOSTS);
        let mut site = Self { bench, desired };
        site.declare(tables);
        assert_eq!(steps(&site.apply(ALL).unwrap()).len(), 1);
        site
    }

    fn declare(&mut self, tables: &str) {
        self.declare_in(HOSTS, tables);
    }

    fn declare_in(&mut self, hosts: &str, tables: &str) {
        let (mut bench, desired) = Bench::installed(&format!("{hosts}\n{tables}"));
        // The other checks need the answers of real services.
        let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
        bench.skip = names.filter(|name| !name.starts_with("policy")).collect();
        std::mem::swap(&mut bench.hosts, &mut self.bench.hosts);
        std::mem::swap(&mut bench.runs, &mut self.bench.runs);
        *self = Self { bench, desired };
    }

    fn apply(&self, limit: &[&str]) -> Result<Done, RunError> {
        let mut desired = self.desired.clone();
        desired.retain(|desired| limit.contains(&desired.host.as_str()));
        let done = self.bench.run(&desired, |_| Converge { repository: None })?;
        // Each host in memory has profiles of its own.
        if let Some(plan) = done.plans.iter().find(|plan| !plan.steps.is_empty()) {
            let profiles = self.bench.hosts.host(plan.host.as_str()).profiles.clone();
            self.bench.hosts.all().for_each(|mut host| host.profiles = profiles.clone());
        }
        Ok(done)
    }

    fn rollback(&self) -> Result<Done, RunError> {
        self.bench.run(&self.desired, |run| {
            let histories = run.histories().unwrap();
            Rollback::new(&histories, &earlier_runs(&histories, |_, _| true), None, None).unwrap()
        })
    }
}

fn steps(done: &Done) -> Vec<&str> {
    done.begun.iter().map(String::as_str).filter(|step| step.contains("netgroup")).collect()
}

#[test]
fn another_agent_stands_in_and_hands_its_groups_over() {
    let mut site = Site::new("netgroups.web.inbound = ['allow']");
    site.declare("netgroups.web.inbound = ['allow tcp']\nnetgroups.db = {}");
    let done = site.apply(&["m1", "a2"]).unwrap();
    assert!(done.all_well() && done.findings.is_empty(), "{done:#?}");
    assert_eq!(steps(&done), ["a2: set the rules of netgroup db, netgroup web"]);

    site.declare("netgroups.web.inbound = ['allow tcp']");
    assert_eq!(steps(&site.apply(ALL).unwrap()), ["a1: remove netgroup db"]);
    assert!(site.bench.hosts.host("a2").receipt.as_ref().unwrap().policy_groups.is_empty());
    assert!(site.apply(ALL).unwrap().is_empty());
}

#[test]
fn an_agent_that_does_not_answer_holds_up_no_rule() {
    let mut site = Site::new("netgroups.web.inbound = ['allow']\nnetgroups.old = {}");
    site.declare("netgroups.web.inbound = ['allow tcp']");
    site.bench.hosts.host("a1").unreachable = true;
    let done = site.apply(ALL).unwrap();
    assert_eq!(steps(&done), ["a2: set the rules of netgroup web"]);
    assert!(
        done.findings.iter().any(|finding| finding.seen.contains("is not part of the run")
            && finding.seen.ends_with("once declared them: netgroup old")),
        "{done:#?}"
    );

    site.bench.hosts.host("a1").unreachable = false;
    assert_eq!(steps(&site.apply(ALL).unwrap()), ["a1: remove netgroup old"]);
}

#[test]
fn a_rollback_returns_to_the_rules_that_another_agent_has_applied() {
    let mut site = Site::new("netgroups.web.inbound = ['allow']");
    site.declare("netgroups.web.inbound = ['allow tcp']");
    site.apply(&["a2"]).unwrap();
    let before = site.bench.hosts.host("a1").profiles.clone();
    site.declare("netgroups.web.inbound = ['allow udp']");
    site.apply(ALL).unwrap();
    assert_eq!(steps(&site.rollback().unwrap()), ["a1: set the rules of netgroup web"]);
    assert_eq!(site.bench.hosts.host("a1").profiles, before);
}

#[test]
fn a_rollback_keeps_a_later_host_in_the_rules() {
    // The hosts have no names in /etc/hosts, as with `name_resolution = 'dns'`.
    let grown = |earlier: &str, later: &str| {
        let (bench, desired) = Bench::installed(HOSTS);
        let mut site = Site { bench, desired };
        site.declare(&format!("netgroups.web.inbound = ['{earlier}']"));
        site.apply(&["m1", "a1"]).unwrap();
        site.declare(&format!("netgroups.web.inbound = ['{later}']"));
        site.apply(ALL).unwrap();
        site.bench.skip.remove("undo");
        site
    };
    let site = grown("allow from hosts a1", "allow from hosts @agent");
    let Err(RunError::Whole(refusals)) = site.rollback() else { panic!("it was not refused") };
    assert!(refusals[0].seen.starts_with("that run did not include a2:"), "{refusals:#?}");
    site.bench.hosts.host("a2").receipt.as_mut().unwrap().units.clear();
    assert!(site.rollback().unwrap().all_well(), "a2 has no services");

    for (earlier, later) in [
        ("allow tcp from hosts @agent", "allow udp from hosts @agent"),
        ("allow from hosts a2", "allow from hosts @agent"),
        ("allow from hosts a1", "allow from cidr 10.0.0.0/8"),
    ] {
        assert!(grown(earlier, later).rollback().unwrap().all_well(), "{later}");
    }
}

#[test]
fn a_run_without_agents_is_refused_if_the_rules_differ() {
    let mut site = Site::new("netgroups.web.inbound = ['allow']");
    let unknown = site.apply(&["m1"]).unwrap();
    assert!(unknown.findings[0].seen.contains("neither checked nor applied"), "{unknown:#?}");

    let directory = "/calico/v1/policy/profile";
    let keys = site.bench.hosts.host("a1").profiles.keys["ng_web"].clone();
    let nodes =
        keys.iter().map(|(key, value)| json!({"key": format!("{directory}/ng_web/{key}"), "value": value}));
    let answer = json!({"node": {"nodes": Vec::from_iter(nodes)}}).to_string();
    site.bench
        .hosts
        .host("m1")
        .lines
        .insert(format!("/v2/keys{directory}?recursive=true&quorum=true"), answer);
    assert_eq!(site.apply(&["m1"]).unwrap().findings, []);

    site.declare("netgroups.web.inbound = ['deny']");
    let Err(RunError::Checks(refusals)) = site.apply(&["m1"]) else { panic!("it was not refused") };
    assert!(
        refusals[0].seen.starts_with("the cluster's network policy for netgroup web differs"),
        "{refusals:?}"
    );

    // They fail the run, and the master can be repaired meanwhile.
    ["a1", "a2"].into_iter().for_each(|agent| site.bench.hosts.host(agent).unreachable = true);
    assert!(!site.apply(ALL).unwrap().all_well());
}

#[test]
fn a_network_that_is_gone_is_a_failure_and_a_new_one_is_not() {
    let inventory = HOSTS.replace(r#"["mesos"]"#, r#"["docker"]"#);
    let (bench, desired) = Bench::installed(&inventory);
    let mut site = Site { bench, desired };
    site.declare_in(&inventory, "networks.pages = {}");
    let lost = |site: &Site| {
        let found = site.bench.inspect(&site.desired, |run| run.service_problems().unwrap().of_applications);
        Vec::from_iter(found.into_iter().filter(|it| it.name == "policy" && it.fails()).map(|it| it.seen))
    };
    assert_eq!(lost(&site), [""; 0]);
    assert!(site.apply(ALL).unwrap().all_well());
    assert_eq!(lost(&site), [""; 0]);
    site.bench.hosts.all().for_each(|mut host| host.profiles.networks.clear());
    assert!(matches!(&lost(&site)[..], [seen] if seen.contains("start on pages:")), "{:?}", lost(&site));
}
