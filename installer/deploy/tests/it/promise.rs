//! A run does what its plan says about tasks, or stops at the first agent.

use config::desired::DesiredHost;
use deploy::event::Outcome;
use facts::checkpoints::encoded;
use serde_json::json;

use crate::bench::{Bench, Done};
use crate::containers::apply;

const AGENTS: [&str; 4] = ["a1", "a2", "a3", "a4"];
const AGENT: &str = "mesos-slave.service";

/// Four agents that must restart, two at a time. Each runs a task of `/web`.
fn cluster(max_failures: u8) -> (Bench, Vec<DesiredHost>) {
    let (mut bench, desired) = Bench::installed(&format!(
        r#"cluster = {{ name = "demo", release = "lab", containerizers = ["docker"] }}
        rollout = {{ agents_at_once = 2, max_failures = {max_failures} }}
        hosts = [
            {{ name = "m", address = "10.0.1.9", roles = ["master"] }},
            {{ name = "a{{1..4}}", address = "10.0.1.{{1..4}}", roles = ["agent"] }},
        ]"#
    ));
    for name in AGENTS {
        let mut host = bench.hosts.host(name);
        host.pending.insert(AGENT.parse().unwrap());
        host.tasks = vec![format!("web.{name}")];
        host.values.insert("mesos_agent_tasks".parse().unwrap(), format!("1 web.{name}"));
        host.workload.agent_id = Some(format!("{name}-S0"));
    }
    let names = planner::checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
    bench.skip = names.filter(|name| *name != "lost-tasks").collect();
    bench.forks = 5;
    (bench, desired)
}

/// Makes each agent's restart end its task, which has run since second 10. The hosts' clocks show second 3600.
fn end_tasks(bench: &Bench, end: Option<(&str, &str, u32, Option<bool>)>) {
    let updates = encoded(&Vec::from_iter([("RUNNING", "", 10, None)].into_iter().chain(end)));
    AGENTS
        .iter()
        .for_each(|name| drop(bench.hosts.host(name).ending.insert(format!("web.{name}"), updates.clone())));
}

fn restarted(done: &Done) -> usize {
    done.begun.iter().filter(|step| step.ends_with(&format!("restart {AGENT}"))).count()
}

fn error(done: &Done) -> String {
    let failed = done.reports.iter().find(|report| report.outcome == Outcome::Failed);
    failed.and_then(|report| report.error.clone()).unwrap_or_default()
}

#[test]
fn a_lost_task_stops_the_rollout_at_the_first_agent_whatever_max_failures_says() {
    for (end, evidence) in [
        (None, "its executor is gone"),
        (Some(("FAILED", "Command exited with status 1", 3601, None)), "exited with status 1"),
        (Some(("LOST", "Executor did not re-register", 3603, None)), "did not re-register"),
    ] {
        let (mut bench, desired) = cluster(9);
        end_tasks(&bench, end);
        let done = apply(&bench, &desired).unwrap();
        assert_eq!(restarted(&done), 1);
        assert!(error(&done).contains("the task web.a") && error(&done).contains(evidence), "{done:?}");

        bench.skip.insert("lost-tasks");
        assert!(apply(&bench, &desired).unwrap().all_well());
    }
}

#[test]
fn an_agent_that_fails_and_loses_a_task_or_gets_another_id_stops_the_rollout() {
    let (bench, desired) = cluster(9);
    end_tasks(&bench, None);
    AGENTS.iter().for_each(|name| bench.hosts.host(name).sick = vec![AGENT.parse().unwrap()]);
    let done = apply(&bench, &desired).unwrap();
    assert!(restarted(&done) == 1 && error(&done).contains("was lost"), "{done:?}");

    let (bench, desired) = cluster(9);
    AGENTS.iter().for_each(|name| bench.hosts.host(name).workload.next_agent_id = Some("S9".to_owned()));
    let done = apply(&bench, &desired).unwrap();
    assert!(restarted(&done) == 1 && error(&done).contains("-S0 to S9"), "{done:?}");
}

#[test]
fn a_task_that_finished_was_replaced_or_was_crashing_stops_nothing() {
    let (crash, killed) = ("Command exited with status 1", "Command terminated with signal Killed");
    for (end, last_failure, is_well) in [
        (("FINISHED", "", 3601, None), None, true),
        (("KILLED", "", 3601, None), None, true),
        (("KILLED", "", 3601, Some(false)), None, true),
        (("FAILED", crash, 3599, None), None, true),
        (("FAILED", crash, 3601, None), Some("1970-01-01T00:59:00Z"), true),
        (("FAILED", killed, 3601, None), Some("1970-01-01T00:00:09Z"), true),
        // The failure that an earlier run has caused on another agent, and one that is long past.
        (("FAILED", killed, 3601, None), Some("1970-01-01T00:59:00Z"), false),
        (("FAILED", crash, 3601, None), Some("1969-12-31T00:00:00Z"), false),
    ] {
        let (bench, desired) = cluster(0);
        end_tasks(&bench, Some(end));
        let failure =
            last_failure.map(|time| json!({"timestamp": time, "message": end.1, "state": "TASK_FAILED"}));
        let tasks = AGENTS.map(|name| json!({"id": format!("web.{name}"), "state": "TASK_RUNNING"}));
        let apps = json!({"apps": [{"id": "/web", "tasks": tasks, "lastTaskFailure": failure}]});
        let path = "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure".to_owned();
        bench.hosts.host("m").lines.insert(path, apps.to_string());
        let done = apply(&bench, &desired).unwrap();
        assert_eq!(
            (done.all_well(), restarted(&done)),
            (is_well, if is_well { 4 } else { 1 }),
            "{end:?} {last_failure:?}"
        );
    }
}

#[test]
fn an_agent_whose_other_unit_is_down_waits_for_its_turn_and_its_failure_counts() {
    let (bench, desired) = cluster(0);
    for name in AGENTS {
        let mut host = bench.hosts.host(name);
        let driver = host.units.get_mut("calico-libnetwork.service").unwrap();
        (driver.active, driver.sub) = ("inactive".to_owned(), "dead".to_owned());
        host.sick = vec![AGENT.parse().unwrap()];
    }
    assert_eq!(restarted(&apply(&bench, &desired).unwrap()), 1);
}
