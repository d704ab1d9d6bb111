//! Tests that a task's lookup of a missing name does not hang. Each search domain that does not match is such a lookup.

use std::time::Duration;

use super::task::Task;
use super::{PORT, Running, Setup};
use crate::hosts::Hosts;
use facts::finding::{Finding, Level};
use facts::{Answer, HttpRequest, Question, json};
use model::HostName;

const CHECK: &str = "dns-missing";
/// The domain is reserved, but unlike `invalid` and `test`, DNS servers treat it like any other.
const NAME: &str = "calico-mesos-install.example.";
/// Docker's resolver waits this long for a silent server, and the C library longer.
const HANG_SECONDS: f64 = 4.0;

/// One finding for each agent that has the role `task-dns` and runs a task.
pub(super) fn checks(
    setup: &Setup<'_>,
    hosts: &mut dyn Hosts,
    tasks: &[Task],
    running: &Running<'_>,
) -> Vec<Finding> {
    let agents = setup.cluster.with_role("task-dns");
    agents.filter_map(|agent| check(hosts, &agent.name, tasks, running)).collect()
}

fn check(hosts: &mut dyn Hosts, agent: &HostName, tasks: &[Task], running: &Running<'_>) -> Option<Finding> {
    let (names, lookups): (Vec<&str>, Vec<Question>) = tasks
        .iter()
        .filter(|task| task.agent.as_ref() == Some(agent))
        .filter_map(|task| {
            let address = running.get(task.name.as_str())?.as_ref().ok()?;
            let request = HttpRequest::get(address, PORT, format!("/resolve?{NAME}"));
            Some((task.name.as_str(), Question::Http(request)))
        })
        .unzip();
    if lookups.is_empty() || hosts.is_cancelled() {
        return None;
    }
    let mut answers = hosts.answers(agent, &lookups, Duration::ZERO).into_iter();
    let hanging: Vec<&str> = names.into_iter().filter(|_| hangs(answers.next())).collect();
    if hanging.is_empty() {
        return Some(Finding::proof(CHECK, Some(agent), true, "the lookup of a missing name does not hang"));
    }
    let seen =
        format!("the lookup of a missing name takes {HANG_SECONDS} s or more in {}", hanging.join(", "));
    Some(Finding::new(CHECK, Some(agent), Level::Warned, seen).with_remedy(
        "Check that the `resolvers` in /run/mesos-dns/config.json respond, and set `mesos_dns_timeout = \"1s\"`.",
    ))
}

fn hangs(answer: Option<Answer>) -> bool {
    let seconds = answer.and_then(|answer| json(&answer.body().ok()?)?["seconds"].as_f64());
    seconds.is_none_or(|seconds| seconds >= HANG_SECONDS)
}
