//! Docker's restart on agents with tasks, whether the tool or the site manages Mesos.

use config::desired::DesiredHost;
use deploy::mission::Converge;
use deploy::run::RunError;
use facts::finding::Finding;
use facts::{Answer, FactsQuery};
use planner::checks;
use planner::plan::{self, PlanError};
use serde_json::{Value, json};

use crate::bench::{Bench, Done};

/// The roles of the master and of the agents.
type Roles = [&'static str; 2];

const OURS: Roles = ["'master'", "'agent'"];
const SITE: Roles = ["'etcd', 'site-mesos-master', 'site-marathon'", "'site-mesos-agent'"];

/// The master `m`, and the agents `a1` and `a2`, whose Docker must restart.
fn cluster([master, agent]: Roles) -> (Bench, Vec<DesiredHost>) {
    let (mut bench, desired) = Bench::installed(&format!(
        r#"cluster = {{ name = "demo", release = "lab", containerizers = ["docker"] }}
        hosts = [
            {{ name = "m", address = "10.0.1.9", roles = [{master}] }},
            {{ name = "a{{1..2}}", address = "10.0.1.{{1..2}}", roles = [{agent}] }},
        ]"#
    ));
    // The other checks need the responses of real services.
    let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
    bench.skip =
        names.filter(|name| !["drain", "needed-services", "remaining-hosts"].contains(name)).collect();
    let agents = ["a1", "a2"].map(|name| json!({"hostname": name, "active": true}));
    for name in ["a1", "a2"] {
        let mut host = bench.hosts.host(name);
        host.pending = ["docker.service".parse().unwrap()].into();
        host.lines
            .insert("10.0.1.9/state".to_owned(), json!({"elected_time": 1, "slaves": agents}).to_string());
    }
    (bench, desired)
}

fn list_apps(bench: &Bench, apps: &[Value]) {
    let path = "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure".to_owned();
    bench.hosts.host("m").lines.insert(path, json!({"apps": apps}).to_string());
}

fn apply(bench: &Bench, desired: &[DesiredHost]) -> Result<Done, RunError> {
    bench.run(desired, |_| Converge { repository: None })
}

fn refusal(bench: &Bench, desired: &[DesiredHost]) -> Finding {
    let result = apply(bench, desired);
    let Err(RunError::Checks(mut findings) | RunError::Whole(mut findings)) = result else {
        panic!("{result:?}")
    };
    assert!(bench.hosts.all().all(|host| host.done.is_empty()));
    findings.remove(0)
}

#[test]
fn a_pinned_container_is_refused_although_all_agents_restart() {
    for roles in [OURS, SITE] {
        let (bench, desired) = cluster(roles);
        for fact in desired[1].facts.iter().filter(|fact| fact.name.as_str().ends_with("_tasks")) {
            bench.hosts.host("a1").lines.insert(fact.script.to_string(), "1 db.1".to_owned());
        }
        let task = json!({"id": "db.1", "host": "a1", "state": "TASK_RUNNING"});
        let pin = ["hostname", "CLUSTER", "a1"];
        list_apps(&bench, &[json!({"id": "/db", "instances": 1, "constraints": [pin], "tasks": [task]})]);
        let seen = refusal(&bench, &desired).seen;
        assert!(seen.starts_with("/db has 1 task to move off this agent"), "{seen}");
    }
}

#[test]
fn drains_wait_for_the_restart_of_marathon() {
    let (bench, desired) = cluster(OURS);
    bench.hosts.host("m").pending = ["marathon.service".parse().unwrap()].into();
    let reversed = Vec::from_iter(desired.into_iter().rev());
    let begun = apply(&bench, &reversed).unwrap().begun;
    let place = |text: &str| begun.iter().position(|step| step.contains(text)).unwrap();
    assert!(place("wait for marathon.service") < place("move the tasks"), "{begun:?}");
}

#[test]
fn a_sites_agents_are_drained_in_place_through_its_marathon() {
    let (bench, desired) = cluster(SITE);
    assert!(refusal(&bench, &desired).seen.starts_with("no Marathon instance responds"));
    list_apps(&bench, &[]);
    assert!(apply(&bench, &desired).unwrap().all_well());
    let steps = ["ensure that applications in Docker also run on other hosts", "restart docker.service"];
    assert!(bench.hosts.host("a1").done.windows(2).any(|done| done == steps));
}

#[test]
fn a_first_run_without_the_new_etcd_is_refused() {
    let (bench, desired) = cluster(SITE);
    list_apps(&bench, &[]);
    bench.hosts.host("a1").receipt.as_mut().unwrap().units.clear();
    let closed = Answer::Failed { status: 1, said: "Connection refused".to_owned() };
    bench.hosts.host("a1").failing_ports.insert(2379, closed);
    assert_eq!(
        refusal(&bench, &desired[1..2]).seen,
        "docker.service needs etcd, which does not respond on m"
    );
    assert!(apply(&bench, &desired[..2]).unwrap().all_well());
}

#[test]
fn no_change_of_roles_stops_a_service_that_is_left_to_the_site() {
    for (before, after, is_rejected) in
        [(SITE, [SITE[0], "'host'"], true), (OURS, SITE, true), (SITE, OURS, false)]
    {
        let desired = &cluster(after).1[1];
        let facts = cluster(before).0.hosts.host("a1").facts(&FactsQuery::about(desired));
        let error = plan::plan(desired, &facts, None).err();
        assert_eq!(matches!(error, Some(PlanError::SiteService { .. })), is_rejected, "{after:?}");
    }
}

#[test]
fn an_agent_has_not_lost_the_other_role_with_its_unit() {
    for (bench, _) in [OURS, SITE].map(cluster) {
        let receipt = bench.hosts.host("a1").receipt.clone().unwrap();
        assert_eq!(bench.cluster.host("a1").unwrap().former_roles(&bench.cluster, &receipt), None);
    }
}

#[test]
fn a_resumed_takeover_still_drains_in_place() {
    let (bench, desired) = cluster(OURS);
    for mut host in bench.hosts.all() {
        let receipt = host.receipt.as_mut().unwrap();
        receipt.unconfirmed = true;
        receipt.members = Some(model::Digest::of(""));
        receipt.found_units = receipt.units.iter().cloned().collect();
    }
    // On a2, the takeover is complete, and a later run was interrupted.
    bench.hosts.host("a1").receipt.as_mut().unwrap().members = None;
    apply(&bench, &desired).unwrap();
    assert!(bench.hosts.host("a1").done[0].starts_with("ensure that applications"));
    assert!(bench.hosts.host("a2").done[0].starts_with("move the tasks"));
}

#[test]
fn mesos_dns_does_not_switch_to_a_copy_that_does_not_exist_yet() {
    let (bench, desired) = cluster(OURS);
    let refused = Answer::Failed { status: 1, said: "Connection refused".to_owned() };
    bench.hosts.host("a1").pending = ["mesos-dns.service".parse().unwrap()].into();
    bench.hosts.host("a1").failing_ports = [(5053, refused)].into();
    let seen = refusal(&bench, &desired[1..2]).seen;
    assert_eq!(seen, "mesos-dns.service needs state-copy, which does not respond on m");
    bench.hosts.host("a1").failing_ports.clear();
    assert!(apply(&bench, &desired[1..2]).is_ok());
}

#[test]
fn the_copy_is_not_stopped_under_readers_outside_the_run() {
    let (before, _) = cluster(["'master', 'state-copy'", "'agent', 'task-dns'"]);
    let (mut bench, desired) =
        cluster(["'zookeeper', 'etcd', 'mesos-master', 'marathon', 'mesos-dns'", "'agent'"]);
    (bench.hosts, bench.runs) = (before.hosts, before.runs);
    let seen = refusal(&bench, &desired[..2]).seen;
    assert_eq!(seen, "state-copy would stop, but mesos-dns may still use it on a2");
    assert!(apply(&bench, &desired).is_ok());
}

#[test]
fn downtime_for_an_application_that_does_not_exist_is_refused() {
    let (mut bench, desired) = cluster(OURS);
    list_apps(&bench, &[json!({"id": "/archive"})]);
    bench.cluster.allowed_downtime = ["/archive", "/archiv"].map(str::to_owned).into();
    assert_eq!(refusal(&bench, &desired).seen, "`--allow-downtime /archiv` matches no application");
}
