//! What `[rollout] strict` refuses, on hosts in memory.

use std::sync::Arc;
use std::time::Duration;

use config::desired::DesiredHost;
use config::inventory::Drain;
use deploy::mission::{Converge, Reboot, Reset};
use deploy::run::RunError;
use facts::finding::Finding;
use planner::checks;
use planner::plan::reboot::RebootOptions;
use serde_json::json;

use crate::bench::{Bench, Done, Packages, path, three};

/// The findings of a check: `Err` if they refused the run.
fn outcome(run: Result<Done, RunError>, check: &str) -> Result<String, String> {
    let texts = |mut findings: Vec<Finding>| {
        findings.retain(|finding| finding.name == check);
        findings.dedup_by(|one, other| one.seen == other.seen);
        for refusal in findings.iter().filter(|finding| finding.fails()) {
            assert!(refusal.remedy.as_ref().unwrap().contains(&format!("--skip-check {check}")));
        }
        Vec::from_iter(findings.into_iter().map(|finding| finding.seen)).join("\n")
    };
    match run {
        Ok(done) => {
            assert!(done.all_well(), "{done:?}");
            Ok(texts(done.findings))
        }
        Err(RunError::Checks(findings) | RunError::Whole(findings)) => Err(texts(findings)),
        Err(error) => panic!("{error}"),
    }
}

fn with_secret(bench: &mut Bench, secret: &str) -> Vec<DesiredHost> {
    bench.cluster.secrets_file = Some("secrets.toml".into());
    bench.cluster.secrets.insert("marathon_secret".parse().unwrap(), secret.into());
    let mut desired = three(&[]);
    for host in &mut desired {
        let file = Arc::make_mut(host.files.get_mut(&path(&1)).unwrap());
        (file.content, file.secret) = (secret.into(), true);
    }
    desired
}

fn apply_secret(bench: &mut Bench, packages: &Packages, secret: &str) -> Result<String, String> {
    let desired = with_secret(bench, secret);
    outcome(bench.try_apply(&desired, packages), "old-secrets")
}

#[test]
fn a_replaced_secret_returns_only_with_consent() {
    const OLD: &str = "the run restores secrets that an earlier run replaced: marathon_secret";
    let (mut bench, packages) = Bench::settled();
    bench.cluster.rollout.strict = true;
    // These hosts have no second secret by which to recognise the file.
    bench.skip.insert("secrets");
    for secret in ["leaked", "second", "third", "third"] {
        assert_eq!(apply_secret(&mut bench, &packages, secret).unwrap(), "");
    }
    let before = bench.states();
    assert_eq!(apply_secret(&mut bench, &packages, "leaked").unwrap_err(), OLD);
    assert!(bench.states() == before);

    let newest = with_secret(&mut bench, "third");
    assert_eq!(outcome(bench.try_rollback(&newest, None, None), "old-secrets").unwrap_err(), OLD);
    assert!(bench.states() == before);
    bench.skip.insert("old-secrets");
    assert!(!bench.rollback(&newest, None).is_empty());
    bench.skip.remove("old-secrets");
    // A rollback does not make the newest secret an old one.
    assert_eq!(apply_secret(&mut bench, &packages, "third").unwrap(), "");

    bench.cluster.rollout.strict = false;
    assert_eq!(apply_secret(&mut bench, &packages, "second").unwrap(), OLD);
    bench.cluster.rollout.strict = true;
    bench.skip.insert("old-secrets");
    assert_eq!(apply_secret(&mut bench, &packages, "leaked").unwrap(), "");
}

const CHECK: &str = "other-frameworks";
const BATCH: &str = "the run kills 1 task of the framework `batch` (no checkpointing): batch.1";
const CRON: &str = "the run kills 1 task of the framework `cron`: cron.1";

/// An agent with a task of each of three frameworks.
fn shared_agent() -> (Bench, Vec<DesiredHost>) {
    let (mut bench, desired) = Bench::installed(
        r#"cluster = { name = "demo", release = "lab", containerizers = ["mesos", "docker"] }
        hosts = [
            { name = "m", address = "10.0.0.1", roles = ["master"] },
            { name = "a", address = "10.0.0.2", roles = ["agent"] },
        ]"#,
    );
    // The other checks need the responses of real services.
    let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
    bench.skip = names.filter(|name| *name != CHECK).collect();
    let frameworks = [("marathon", true), ("batch", false), ("cron", true)].map(|(name, checkpoint)| {
        let id = format!("{name}.1");
        let executor = json!({"id": id, "tasks": [{"id": id}], "queued_tasks": []});
        json!({"name": name, "checkpoint": checkpoint, "executors": [executor]})
    });
    bench.hosts.host("a").lines.insert("/state".to_owned(), json!({"frameworks": frameworks}).to_string());
    (bench, desired)
}

fn reboot_agent(bench: &Bench, desired: &[DesiredHost]) -> Result<Done, RunError> {
    bench.run(desired, |run| {
        let agent = &run.hosts[1];
        let options = RebootOptions { command: None, within: Duration::from_secs(60) };
        Reboot::new(&bench.cluster, [(agent.desired().as_ref(), agent.facts().unwrap())], options, None)
    })
}

fn restart(bench: &Bench, desired: &[DesiredHost], unit: &str) -> Result<String, String> {
    bench.hosts.host("a").pending = [unit.parse().unwrap()].into();
    outcome(bench.run(desired, |_| Converge { repository: None }), CHECK)
}

#[test]
fn a_restart_kills_the_tasks_of_other_frameworks_only_with_consent() {
    const AGENT: &str = "mesos-slave.service";
    let (mut bench, desired) = shared_agent();
    assert_eq!(restart(&bench, &desired, AGENT).unwrap_err(), BATCH);
    assert_eq!(restart(&bench, &desired[1..], AGENT).unwrap_err(), BATCH, "without the master");
    assert!(bench.hosts.all().all(|host| host.done.is_empty()));
    assert_eq!(restart(&bench, &desired, "calico.service").unwrap(), "");

    bench.cluster.rollout.strict = false;
    assert_eq!(restart(&bench, &desired, AGENT).unwrap(), BATCH);
    bench.cluster.rollout.strict = true;
    bench.skip.insert(CHECK);
    assert_eq!(restart(&bench, &desired, AGENT).unwrap(), BATCH);

    bench.skip.remove(CHECK);
    bench.hosts.host("a").lines.clear();
    assert!(restart(&bench, &desired, AGENT).unwrap_err().contains("does not list its tasks"));
}

#[test]
fn docker_kills_its_containers_and_a_drain_or_a_reboot_all_tasks() {
    let (mut bench, desired) = shared_agent();
    let both = format!("{BATCH}\n{CRON}");
    bench.hosts.host("a").values.insert("docker_tasks".parse().unwrap(), "1 cron.1".to_owned());
    assert_eq!(restart(&bench, &desired, "docker.service").unwrap_err(), both);
    bench.cluster.rollout.drain = Drain::Never;
    assert_eq!(restart(&bench, &desired, "docker.service").unwrap_err(), CRON);

    assert_eq!(outcome(reboot_agent(&bench, &desired), CHECK).unwrap_err(), both);
    bench.skip.insert(CHECK);
    assert_eq!(outcome(reboot_agent(&bench, &desired), CHECK).unwrap(), both);
}

#[test]
fn a_rollback_kills_the_tasks_of_other_frameworks_only_with_consent() {
    let (mut bench, desired) = shared_agent();
    bench.skip.insert(CHECK);
    // Each of these runs leaves a record.
    for _ in 0..2 {
        restart(&bench, &desired, "calico.service").unwrap();
    }
    bench.hosts.host("a").pending = ["mesos-slave.service".parse().unwrap()].into();
    bench.skip.remove(CHECK);
    assert_eq!(outcome(bench.try_rollback(&desired, None, None), CHECK).unwrap_err(), BATCH);
    bench.skip.insert(CHECK);
    assert_eq!(outcome(bench.try_rollback(&desired, None, None), CHECK).unwrap(), BATCH);
}

#[test]
fn volumes_are_guarded_while_a_host_has_the_role_that_the_inventory_lost() {
    let (mut bench, desired) = shared_agent();
    bench.cluster.rollout.drain = Drain::Never;
    bench.skip.insert(CHECK);
    let options = "marathon_options".parse::<model::VarName>().unwrap();
    bench
        .cluster
        .hosts
        .iter_mut()
        .for_each(|host| Arc::make_mut(&mut host.vars).insert(options.clone(), json!({})));
    bench.hosts.host("a").lines.retain(|query, _| query == "/state");
    let role = "/etc/marathon/conf/mesos_role".parse().unwrap();
    bench.hosts.host("m").receipt.as_mut().unwrap().files.insert(role, model::Digest::of("db"));
    let Err(RunError::Whole(refusals)) = reboot_agent(&bench, &desired) else { panic!("it was not refused") };
    assert_eq!(refusals[0].name, "volumes");
}

/// Marks the agent and Docker as the site's, so that a reset restarts both.
fn with_returning_agent(bench: &Bench, desired: &mut [DesiredHost]) {
    let mut host = bench.hosts.host("a");
    let receipt = host.receipt.as_mut().unwrap();
    for unit in desired[1].units.iter_mut().filter(|unit| unit.tasks.is_some() || unit.ends_tasks.is_some()) {
        unit.reads.push(path(&1));
        receipt.found_units.insert(unit.name.clone());
    }
    receipt.files.insert(path(&1), model::Digest::of("ours"));
}

fn reset_agent(bench: &Bench, desired: &[DesiredHost]) -> Result<Done, RunError> {
    bench.run(&desired[1..], |_| Reset::default())
}

#[test]
fn a_reset_kills_other_frameworks_on_a_sites_agent_only_with_consent() {
    let (bench, desired) = shared_agent();
    bench.hosts.host("a").receipt.as_mut().unwrap().found_units.clear();
    assert_eq!(outcome(reset_agent(&bench, &desired), CHECK).unwrap(), "", "the agent is the tool's own");

    let (mut bench, mut desired) = shared_agent();
    with_returning_agent(&bench, &mut desired);
    assert_eq!(outcome(reset_agent(&bench, &desired), CHECK).unwrap_err(), BATCH);
    let agent = "mesos-slave.service".parse().unwrap();
    bench.hosts.host("a").receipt.as_mut().unwrap().renewed_units.insert(agent);
    assert_eq!(outcome(reset_agent(&bench, &desired), CHECK).unwrap_err(), format!("{BATCH}\n{CRON}"));
    assert!(bench.hosts.all().all(|host| host.done.is_empty()));
    bench.skip.insert(CHECK);
    assert!(outcome(reset_agent(&bench, &desired), CHECK).is_ok());
}

#[test]
fn a_reset_kills_a_container_with_a_volume_on_a_sites_agent_only_with_consent() {
    let reset = |containers: Option<&str>, is_accepted: bool| {
        let (mut bench, mut desired) = shared_agent();
        with_returning_agent(&bench, &mut desired);
        bench.skip.extend([CHECK].into_iter().chain(is_accepted.then_some("volumes")));
        let list = desired[1].facts.iter().find(|fact| fact.name.as_str() == "docker_tasks").unwrap();
        let [volumes, tasks] = apps::drain::reset::resident_questions(list.script.to_string());
        let directory = Some("/var/lib/mesos/volumes/roles/db/db#data#1");
        for (question, text) in
            [(volumes, Some("1 db#data#1")), (tasks, containers), (apps::drain::reset::question(), directory)]
        {
            let facts::Question::Script(script) = question else { panic!("it is no script") };
            bench.hosts.host("a").lines.extend(text.map(|text| (script, text.to_owned())));
        }
        let seen = |findings: Vec<Finding>| {
            String::from_iter(findings.into_iter().filter(|it| it.name == "volumes").map(|it| it.seen))
        };
        match reset_agent(&bench, &desired) {
            Ok(done) => Ok(seen(done.findings)),
            Err(RunError::Whole(findings)) => Err(seen(findings)),
            Err(error) => panic!("{error}"),
        }
    };
    let loss = "the reset kills the tasks of /db, which could lose their persistent volumes";
    assert_eq!(reset(Some("2 db.1 web.1"), false).unwrap_err(), loss);
    assert_eq!(reset(Some("2 db.1 web.1"), true).unwrap(), loss);
    assert_eq!(reset(Some("1 web.1"), false).unwrap(), "", "the volume stays in use");
    assert!(reset(None, false).unwrap().starts_with("cannot determine"), "the host is broken");
}
