//! The containers outside Mesos when Docker stops.

use config::desired::DesiredHost;
use deploy::event::Outcome;
use deploy::host::memory::{MemoryContainer, MemoryHost};
use deploy::mission::{Converge, Reset};
use deploy::run::RunError;
use planner::checks;

use crate::bench::{Bench, Done};

/// The master `m`, and the agents `a1` and `a2`, whose Docker must restart. Only `checks` run.
pub(crate) fn cluster(tables: &str, checks: &[&str]) -> (Bench, Vec<DesiredHost>) {
    let roles = if tables.contains("etcd") { "'zookeeper', 'mesos-master', 'marathon'" } else { "'master'" };
    let inventory = format!(
        r#"cluster = {{ name = "demo", release = "lab", containerizers = ["docker"] }}
        rollout = {{ drain = "never", max_failures = 5 }}
        hosts = [
            {{ name = "m", address = "10.0.1.9", roles = [{roles}] }},
            {{ name = "a{{1..2}}", address = "10.0.1.{{1..2}}", roles = ["agent"] }},
        ]
        {tables}"#
    );
    let (mut bench, mut desired) = Bench::installed(&inventory);
    let rendered = testkit::fixtures::rendered(&inventory, &data::Data::built_in()).unwrap();
    for (agent, whole) in desired.iter_mut().zip(rendered).skip(1) {
        let is_needed = |name: &str| ["calico.service", "calico-mesos.conf"].contains(&name);
        agent.files.extend(whole.files.into_iter().filter(|(path, _)| is_needed(path.file_name())));
        let mut host = bench.hosts.host(agent.host.as_str());
        host.host = MemoryHost::settled(agent, "demo", agent.address);
        host.pending = ["docker.service".parse().unwrap()].into();
        let receipt = host.receipt.as_mut().unwrap();
        receipt.found_files.clear();
        receipt.found_units.clear();
    }
    let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
    bench.skip = names.filter(|name| !checks.contains(name)).collect();
    (bench, desired)
}

pub(crate) fn run(bench: &Bench, name: &str, change: fn(&mut MemoryContainer)) {
    change(bench.hosts.host("a1").workload.containers.entry(name.to_owned()).or_default());
}

pub(crate) fn apply(bench: &Bench, desired: &[DesiredHost]) -> Result<Done, RunError> {
    bench.run(desired, |_| Converge { repository: None })
}

fn running(bench: &Bench) -> Vec<String> {
    let containers = bench.hosts.host("a1").workload.containers.clone();
    containers.into_iter().filter(|(_, it)| !it.is_stopped).map(|(name, _)| name).collect()
}

/// The reason of a1's step that has this text.
fn reason(done: &Done, text: &str) -> String {
    let plan = done.plans.iter().find(|plan| plan.host.as_str() == "a1").unwrap();
    let step = plan.steps.iter().find(|step| step.action.to_string().contains(text));
    step.unwrap_or_else(|| panic!("no step has `{text}`: {:?}", plan.steps)).reason.clone()
}

#[test]
fn the_plan_lists_the_containers_and_starts_those_that_nothing_else_starts() {
    let (bench, desired) = cluster("", &["containers"]);
    for name in ["registry", "mesos-dns", "calico-node", "mesos-S0.45c9bd77-02d7-11f2-86d0-0a36739994c3"] {
        run(&bench, name, |_| {});
    }
    run(&bench, "monitor", |it| it.has_restart_policy = true);
    run(&bench, "old", |it| it.is_stopped = true);
    let done = apply(&bench, &desired).unwrap();
    assert!(done.all_well());
    let announced = reason(&done, "restart docker");
    assert!(announced.contains("so their commands run anew: mesos-dns, monitor, registry;"), "{announced}");
    assert!(announced.ends_with("can be unreachable until Calico is back"), "{announced}");
    let running = running(&bench);
    for (name, runs) in [("registry", true), ("mesos-dns", true), ("calico-node", false), ("old", false)] {
        assert_eq!(running.contains(&name.to_owned()), runs, "{name}");
    }

    bench.hosts.all().for_each(|mut host| host.asked.clear());
    assert!(apply(&bench, &desired).unwrap().is_empty());
    assert!(bench.hosts.all().all(|host| host.asked.is_empty()), "a routine run asks nothing");
}

#[test]
fn a_container_that_exits_after_its_start_fails_its_host_in_every_run() {
    let (bench, desired) = cluster("", &["containers"]);
    run(&bench, "server", |it| it.crashes = true);
    for _ in 0..2 {
        assert_eq!(apply(&bench, &desired).unwrap().of("a1").outcome, Outcome::Failed);
    }
}

#[test]
fn a_container_that_cannot_return_excludes_its_host() {
    for (checks, is_live) in [(&["containers"][..], false), (&["containers"], true), (&[], false)] {
        let (bench, desired) = cluster("", checks);
        run(&bench, "once", |it| it.removes_itself = true);
        bench.hosts.host("a1").workload.has_live_restore = is_live;
        let done = apply(&bench, &desired).unwrap();
        if checks.is_empty() {
            assert!(done.all_well() && reason(&done, "restart docker").contains("will not return: once"));
        } else if is_live {
            assert!(done.all_well() && running(&bench) == ["once"]);
        } else {
            assert!(done.of("a1").error.as_ref().unwrap().contains("delete the container once"));
            assert!(bench.hosts.host("a1").done.is_empty() && done.of("a2").outcome == Outcome::Changed);
        }
    }
}

#[test]
fn a_container_that_serves_an_external_endpoint_excludes_its_host() {
    for (address, is_excluded) in [("10.0.1.1", true), ("10.0.2.1", false)] {
        let table = format!("external.etcd.endpoints = ['http://{address}:4001']");
        let (bench, desired) = cluster(&table, &["containers"]);
        run(&bench, "store", |it| (it.port, it.has_restart_policy) = (Some(4001), true));
        let error = apply(&bench, &desired).unwrap().of("a1").error.clone().unwrap_or_default();
        assert_eq!(
            error.contains("store, which serves 10.0.1.1:4001 of `[external.etcd]`"),
            is_excluded,
            "{error}"
        );
    }
}

#[test]
fn the_plan_announces_the_accepted_outage_of_an_external_server() {
    for (port, is_announced) in [(4001, true), (5000, false)] {
        let (bench, desired) = cluster("external.etcd.endpoints = ['http://10.0.1.1:4001']", &[]);
        bench.hosts.host("a1").workload.containers.entry("store".to_owned()).or_default().port = Some(port);
        let announced = reason(&apply(&bench, &desired).unwrap(), "restart docker");
        let outage =
            "`[external.etcd]` loses its server 10.0.1.1:4001; without a quorum, new tasks get no address";
        assert_eq!(announced.contains(outage), is_announced, "{announced}");
    }
}

#[test]
fn the_next_run_starts_only_what_the_restart_has_left_stopped() {
    let (bench, desired) = cluster("", &["containers"]);
    run(&bench, "registry", |it| it.does_not_start = true);
    run(&bench, "other", |_| {});
    assert_eq!(apply(&bench, &desired).unwrap().of("a1").outcome, Outcome::Failed);
    run(&bench, "registry", |it| it.does_not_start = false);
    run(&bench, "other", |it| it.is_stopped = true);
    let done = apply(&bench, &desired).unwrap();
    assert_eq!(reason(&done, "run again: registry"), "an earlier run stopped them with Docker");
    assert!(done.all_well() && running(&bench) == ["registry"]);
}

#[test]
fn a_reset_starts_containers_with_the_sites_docker_and_only_lists_them_on_its_own_hosts() {
    for is_found in [true, false] {
        let (bench, desired) = cluster("", &["containers"]);
        run(&bench, "registry", |_| {});
        let mut host = bench.hosts.host("a1");
        let receipt = host.receipt.as_mut().unwrap();
        receipt.found_units.extend(is_found.then(|| "docker.service".parse().unwrap()));
        drop(host);
        if !is_found {
            run(&bench, "once", |it| it.removes_itself = true);
        }
        let done = bench.run(&desired, |_| Reset::default()).unwrap();
        assert!(done.all_well());
        match is_found {
            true => assert!(bench.hosts.host("a1").workload.restarts == 1 && running(&bench) == ["registry"]),
            false => assert!(reason(&done, "disable docker").ends_with("will not return: once, registry")),
        }
    }
}
