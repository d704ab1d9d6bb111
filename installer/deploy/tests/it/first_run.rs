//! The first run on a used host compares it with its earlier state.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::desired::DesiredHost;
use deploy::event::Outcome;
use deploy::run::RunError;
use facts::Answer;
use facts::workload::Workload;
use planner::baseline::{Baseline, Stage};

use crate::bench::Bench;
use crate::containers::{apply, cluster, run};

/// Two agents that the tool has never changed, and whose Docker and agent must restart.
fn site() -> (Bench, Vec<DesiredHost>) {
    let (bench, desired) = cluster("access.secrets = false\ntls.mode = 'off'", &["first-run"]);
    for name in ["a1", "a2"] {
        let mut host = bench.hosts.host(name);
        host.receipt = None;
        host.pending.insert("mesos-slave.service".parse().unwrap());
        host.workload.agent_id = Some(format!("{name}-S0"));
    }
    (bench, desired)
}

fn has_baseline(bench: &Bench) -> bool {
    bench.hosts.host("a1").workload.baseline.is_some()
}

#[test]
fn a_container_that_stays_down_stops_the_rollout_until_it_runs() {
    let (bench, desired) = site();
    run(&bench, "registry", |it| it.crashes = true);
    let done = apply(&bench, &desired).unwrap();
    let error = done.of("a1").error.clone().unwrap();
    assert!(error.contains("run again: registry"), "{error}");
    assert_eq!((done.of("a1").outcome, done.of("a2").outcome), (Outcome::Failed, Outcome::Skipped));

    let Err(RunError::Whole(findings)) = apply(&bench, &desired) else { panic!("the harm was passed over") };
    assert!(findings[0].seen.starts_with("after an earlier run, the container registry"), "{findings:?}");
    assert!(!bench.hosts.host("a2").done.iter().any(|step| step.starts_with("restart")));

    run(&bench, "registry", |it| it.is_stopped = false);
    assert!(apply(&bench, &desired).unwrap().all_well() && !has_baseline(&bench));
}

#[test]
fn a_changed_agent_id_fails_the_host_until_it_is_accepted() {
    let (mut bench, desired) = site();
    bench.hosts.host("a1").workload.next_agent_id = Some("S9".to_owned());
    let error = apply(&bench, &desired).unwrap().of("a1").error.clone().unwrap();
    assert!(
        error.contains("changed from a1-S0 to S9") && error.contains("--limit a1 --skip-check first-run"),
        "{error}"
    );
    assert!(apply(&bench, &desired).is_err());
    bench.skip.insert("first-run");
    assert!(apply(&bench, &desired).unwrap().all_well() && !has_baseline(&bench));
}

#[test]
fn what_the_plan_announces_is_no_harm_and_a_missing_port_is_a_warning() {
    let (bench, desired) = site();
    run(&bench, "once", |it| it.removes_itself = true);
    bench.hosts.host("a1").workload.listeners = "22 sshd\n9100 exporter\n".to_owned();
    let done = apply(&bench, &desired).unwrap();
    assert!(done.all_well() && !has_baseline(&bench));
    let warning = done.findings.iter().find(|finding| finding.name == "first-run").unwrap();
    assert!(warning.seen.contains("exporter no longer listens on port 9100"), "{warning:?}");
}

#[test]
fn a_killed_run_leaves_the_comparison_to_the_next() {
    for steps in 0.. {
        let (bench, desired) = site();
        run(&bench, "registry", |it| it.crashes = true);
        let is_killed = bench.hosts.kill_after(steps, || drop(apply(&bench, &desired)));
        assert!(!apply(&bench, &desired).is_ok_and(|done| done.all_well()), "killed after {steps} steps");
        if !is_killed {
            return;
        }
    }
}

#[test]
fn fuzz_workload() {
    let kinds = ["docker", "containers", "units", "clients", "listeners", "agent", "baseline", "crashed"];
    let sample = r#"1
2|{"Id":"a","Name":"/a","Image":"i","State":{"Running":true,"Restarting":false,"ExitCode":0,"StartedAt":"2027-01-01T00:00:00Z","FinishedAt":""},"HostConfig":{},"NetworkSettings":{"Networks":{"n":{"EndpointID":"0123456789abc"}}}}|Id=a.service
ActiveState=active
MainPID=1|1 0 no docker start a|80 httpd a|S0|{"format":1,"agent_id":"S1","docker_started":1,"containers":{"b":{"id":"a","unit":null}},"ports":{"81":"a"}}|etcd"#;
    testkit::fuzz::feed("workload", &[sample.as_bytes()], |bytes| {
        let items = kinds.iter().zip(bytes.split(|byte| *byte == b'|'));
        let lines = items.map(|(kind, value)| format!("{kind} {}\n", BASE64_STANDARD.encode(value)));
        let Ok(now) = Workload::parse(&Answer::Bytes((String::from_iter(lines) + "end").into_bytes())) else {
            return;
        };
        if let Ok(baseline) = Baseline::stored(&now) {
            baseline.compare(&now, Stage::Done);
        }
    });
}
