//! Launches the test tasks, collects their answers, and removes them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;

use super::super::api::{AppState, Call, Info};
use super::plan::{Task, pairs, plan};
use super::{Access, AccessError, GROUP, PORT, Running, Setup, names};
use crate::facts::{HttpRequest, Question, json};
use crate::finding::{Finding, Level};
use model::HostName;

/// The pause on the host between two requests to Marathon.
const PAUSE: Duration = Duration::from_secs(2);
/// The number of attempts for an unexpected result, with a pause before each, because policy takes a moment to become
/// effective.
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(3);
/// The time limit for removing the tasks.
const REMOVAL: Duration = Duration::from_secs(90);

/// The observed connections by the names of both tasks.
type Seen<'a> = BTreeMap<(&'a str, &'a str), bool>;

/// Launches the tasks, reports the checks to `access`, and removes the tasks in any case.
pub fn run(setup: &Setup<'_>, access: &mut dyn Access) {
    let agents: Vec<&HostName> =
        setup.hosts.iter().copied().filter(|name| has_net_groups(setup, name)).collect();
    let tasks = plan(&agents);
    match obstacle(setup, access, &tasks) {
        Ok(None) => {}
        Ok(Some(why)) => return access.report(skipped(setup, &tasks, &why)),
        Err(error) => return not_launched(access, error.to_string()),
    }
    // Tasks left by an interrupted run would conflict with the new ones.
    match clear(access) {
        Err(error) => not_launched(access, error),
        Ok(()) => launch(setup, access, &tasks),
    }
    let removed = match clear(access) {
        Ok(()) => Finding::proof("tasks-removed", None, true, format!("Marathon has removed {GROUP}")),
        Err(error) => Finding::proof("tasks-removed", None, false, error),
    };
    access.report(vec![removed]);
}

fn not_launched(access: &mut dyn Access, why: String) {
    access.report(vec![Finding::proof("task-runs", None, false, why)]);
}

/// Whether it is an agent that can put tasks into net-groups.
fn has_net_groups(setup: &Setup<'_>, name: &HostName) -> bool {
    let host = setup.cluster.host(name.as_str());
    host.is_some_and(|host| host.has("mesos-agent") && host.containerizers.contains("mesos"))
}

/// Why the test cannot run in this cluster, or would prove nothing.
fn obstacle(
    setup: &Setup<'_>,
    access: &mut dyn Access,
    tasks: &[Task],
) -> Result<Option<String>, AccessError> {
    let info = Info::read(&access.marathon(&Call::info(), Duration::ZERO)?);
    if !setup.cluster.containerizers.contains("mesos") {
        return Ok(Some(
            "the tasks are in net-groups, which only the containerizer mesos has; `apps launch … stars` shows policy \
             between Docker's networks"
                .to_owned(),
        ));
    }
    let too_new = info.kind.is_some_and(|marathon| super::super::is_from(&marathon, "1.5"));
    let has_agents = tasks.iter().any(|task| task.agent.is_some());
    Ok(match (has_agents, too_new) {
        (false, _) => Some("no agent is among the hosts that were asked".to_owned()),
        (_, true) => Some(format!("Marathon {} no longer has net-groups", info.version)),
        _ => None,
    })
}

/// All checks as skipped.
fn skipped(setup: &Setup<'_>, tasks: &[Task], why: &str) -> Vec<Finding> {
    let mut checks: Vec<Finding> =
        tasks.iter().map(|task| skip("task-runs", why.to_owned()).of_task(task.name)).collect();
    for (from, to) in pairs(tasks) {
        checks.push(skip("task-reach", why.to_owned()).of_edge(from.edge(to)));
    }
    checks.extend(one_address_only());
    if names::has_dns(setup) {
        checks.push(skip("dns-task", why.to_owned()));
    }
    checks
}

/// The checks that Marathon's app definitions do not support.
fn one_address_only() -> [Finding; 2] {
    [("several addresses", "one address for each task"), ("static address", "an address that is free")].map(
        |(what, gets)| {
            let why =
                format!("{what}: an application's `ipAddress` can name none; Marathon asks Mesos for {gets}");
            skip("task-addresses", why).of_task(what)
        },
    )
}

fn launch(setup: &Setup<'_>, access: &mut dyn Access, tasks: &[Task]) {
    let apps: Vec<Value> = tasks.iter().filter_map(|task| task.app(&setup.probe)).collect();
    if let Err(error) = access.marathon(&Call::put_group(GROUP, &apps), Duration::ZERO) {
        return not_launched(access, error.to_string());
    }
    let running = wait(setup, access, tasks);
    access.report(tasks.iter().map(|task| runs(setup, task, &running)).collect());
    let seen = ask(access, tasks, &running);
    let reached = pairs(tasks).map(|(from, to)| reach(from, to, &running, &seen));
    access.report(reached.chain(one_address_only()).collect());
    let named = names::checks(setup, access, tasks, &running);
    access.report(named);
}

/// Waits until all tasks are running and have addresses.
fn wait<'a>(setup: &Setup<'_>, access: &mut dyn Access, tasks: &'a [Task]) -> Running<'a> {
    let until = access.elapsed() + setup.patience;
    let mut pause = Duration::ZERO;
    loop {
        let launched = tasks.iter().filter(|task| task.agent.is_some());
        let running: Running<'a> = launched
            .map(|task| {
                let state = access.marathon(&Call::app(&task.id()), std::mem::take(&mut pause));
                let state = state.map_err(|error| error.to_string());
                (task.name, state.and_then(|json| address(&AppState::read(&json["app"]))))
            })
            .collect();
        let done = running.values().all(Result::is_ok);
        if done || access.is_cancelled() || access.elapsed() >= until {
            return running;
        }
        pause = PAUSE;
    }
}

/// The address of a running task.
fn address(app: &AppState) -> Result<IpAddr, String> {
    if !app.is_done() {
        return Err(app.sentence());
    }
    let addresses = app.tasks.iter().flat_map(|task| &task.addresses);
    addresses
        .copied()
        .find(IpAddr::is_ipv4)
        .ok_or_else(|| "it is running, but Marathon does not report its address".to_owned())
}

/// Asks every task about all others, repeatedly while a result is unexpected.
fn ask<'a>(access: &mut dyn Access, tasks: &'a [Task], running: &Running<'_>) -> Seen<'a> {
    let mut seen = Seen::new();
    for round in 0..ROUNDS {
        let open: Vec<(&Task, &Task)> = pairs(tasks)
            .filter(|(from, to)| {
                let both = [from, to].iter().all(|task| matches!(running.get(task.name), Some(Ok(_))));
                both && seen.get(&(from.name, to.name)) != Some(&from.must_reach(to).0)
            })
            .collect();
        if open.is_empty() || access.is_cancelled() {
            break;
        }
        let mut pause = if round == 0 { Duration::ZERO } else { ROUND };
        let mut agents: Vec<&HostName> = open.iter().filter_map(|(from, _)| from.agent.as_ref()).collect();
        agents.sort();
        agents.dedup();
        for agent in agents {
            let of_agent = open.iter().copied().filter(|(from, _)| from.agent.as_ref() == Some(agent));
            seen.extend(ask_agent(access, agent, of_agent, running, std::mem::take(&mut pause)));
        }
    }
    seen
}

/// Asks the tasks of one agent about others. A task accepts requests from its own host only, so each is asked on its
/// agent.
fn ask_agent<'a>(
    access: &mut dyn Access,
    agent: &HostName,
    pairs: impl Iterator<Item = (&'a Task, &'a Task)>,
    running: &Running<'_>,
    pause: Duration,
) -> Seen<'a> {
    let target = |task: &Task| running.get(task.name)?.clone().ok();
    let mut asked: BTreeMap<(&'a str, IpAddr), Vec<(&'a str, String)>> = BTreeMap::new();
    for (from, to) in pairs {
        if let (Some(address), Some(other)) = (target(from), target(to)) {
            asked.entry((from.name, address)).or_default().push((to.name, format!("{other}:{PORT}")));
        }
    }
    let questions: Vec<Question> = asked
        .iter()
        .map(|((_, address), others)| {
            let others: Vec<&str> = others.iter().map(|(_, place)| place.as_str()).collect();
            let path = format!("/reach?{}", others.join(","));
            Question::Http(HttpRequest::get(*address, PORT, path))
        })
        .collect();
    let mut seen = Seen::new();
    for (((from, _), others), answer) in asked.iter().zip(access.ask(agent, &questions, pause)) {
        let answer = answer.body().ok().and_then(|body| json(&body));
        let Some(answer) = answer else { continue };
        let reached =
            others.iter().filter_map(|(to, place)| Some((*to, answer["reaches"][place].as_bool()?)));
        seen.extend(reached.map(|(to, reached)| ((*from, to), reached)));
    }
    seen
}

fn runs(setup: &Setup<'_>, task: &Task, running: &Running<'_>) -> Finding {
    let check =
        |ok, seen: String| Finding::proof("task-runs", task.agent.as_ref(), ok, seen).of_task(task.name);
    let Some(agent) = &task.agent else {
        return skip("task-runs", needs_two(task)).of_task(task.name);
    };
    match running.get(task.name) {
        Some(Ok(address)) if setup.cluster.hosts.iter().any(|host| host.address == *address) => {
            check(false, format!("{}: it has its host's address {address}", task.name))
        }
        Some(Ok(address)) => {
            check(true, format!("{}: it runs on {agent} with the address {address}", task.name))
        }
        Some(Err(why)) => check(false, format!("{}: {why}", task.name)),
        None => check(false, format!("{}: its state was not requested", task.name)),
    }
}

fn needs_two(task: &Task) -> String {
    format!("{}: it needs a second agent, and only one is available", task.name)
}

fn reach(from: &Task, to: &Task, running: &Running<'_>, seen: &Seen<'_>) -> Finding {
    let (must, why) = from.must_reach(to);
    let reaches = seen.get(&(from.name, to.name)).copied();
    let mut edge = from.edge(to);
    edge.reaches = reaches;
    let pair = format!("{} → {} {}", from.name, to.name, from.to_place(to));
    if let Some(missing) = [from, to].into_iter().find(|task| task.agent.is_none()) {
        return skip("task-reach", needs_two(missing)).of_edge(edge);
    }
    let absent = [from, to].into_iter().find(|task| !matches!(running.get(task.name), Some(Ok(_))));
    let (ok, text) = match (reaches, must) {
        (Some(true), true) => (true, "reached, as expected".to_owned()),
        (Some(false), false) => (true, "blocked, as expected".to_owned()),
        (Some(true), false) => (false, "reached, but must be blocked".to_owned()),
        (Some(false), true) => (false, "not reached, but must be".to_owned()),
        (None, _) => match absent {
            Some(task) => (false, format!("not asked: {} does not run", task.name)),
            None => (false, format!("{} does not answer its own host", from.name)),
        },
    };
    Finding::proof("task-reach", from.agent.as_ref(), ok, format!("{pair}: {text}: {why}")).of_edge(edge)
}

/// Removes the group with all its apps, and waits until Marathon has completed it.
fn clear(access: &mut dyn Access) -> Result<(), String> {
    let left = |why: String| {
        format!(
            "{why}\nRemove {GROUP} and all in it: `curl -X DELETE 'http://MARATHON:8080/v2/groups{GROUP}?force=true'`"
        )
    };
    match access.marathon(&Call::remove_group(GROUP), Duration::ZERO) {
        Ok(_) => {}
        Err(error) if error.is_unknown() => return Ok(()),
        Err(error) => return Err(left(error.to_string())),
    }
    let until = access.elapsed() + REMOVAL;
    loop {
        match access.marathon(&Call::group(GROUP), PAUSE) {
            Err(error) if error.is_unknown() => return Ok(()),
            Err(error) => return Err(left(error.to_string())),
            Ok(_) if access.elapsed() >= until => {
                return Err(left(format!("Marathon still has it after {} s", REMOVAL.as_secs())));
            }
            Ok(_) => {}
        }
    }
}

fn skip(name: &'static str, why: String) -> Finding {
    Finding::new(name, None, Level::Skipped, why)
}
