//! Launches probe tasks, and removes them afterwards along with everything created for them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use serde_json::Value;

use super::task::{IMAGE, Task};
use super::{GROUP, Running, Setup, failed, report};
use crate::definition::version::is_from;
use crate::hosts::{Hosts, PAUSE};
use crate::marathon::Marathon;
use crate::marathon::api::{AppState, Call};
use crate::records;
use crate::records::unfinished::{self, Change, Leftovers, Record};
use crate::view::store;
use facts::finding::Finding;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::Explanation;
use policy::Group;

const FUNCTIONS: &str = include_str!("agent.sh");

/// The line that a script on an agent prints last if all its commands have succeeded.
const DONE: &str = "completed";

/// How long to wait for Marathon to remove the probe tasks.
const REMOVAL: Duration = Duration::from_secs(90);
/// How many times the cleanup on an agent is attempted. An attempt can fail because a probe's container is still
/// stopping.
const CLEANUPS: usize = 5;

/// A set of probe tasks that are launched together. A probe task is a Marathon task that accepts and opens test
/// connections.
#[derive(Debug, Clone)]
pub struct Probes {
    /// The probe tasks to launch.
    pub tasks: Vec<Task>,
    /// The TCP and UDP ports on which each probe responds.
    pub ports: BTreeSet<u16>,
    /// The netgroups and networks that are created for the probe tasks, and removed after the test.
    pub temporary: BTreeSet<Group>,
}

impl Probes {
    /// Returns the reason why the probe tasks cannot run in this cluster, or `None` if they can.
    pub(super) fn obstacle(
        &self,
        setup: &Setup<'_>,
        hosts: &mut dyn Hosts,
    ) -> Result<Option<String>, Explanation> {
        if self.tasks.iter().all(|task| task.agent.is_none()) {
            return Ok(Some("none of the queried hosts is an agent".to_owned()));
        }
        let (_, info) = setup.marathon().find(hosts, Duration::ZERO)?;
        let needs_netgroups = self.tasks.iter().any(|task| task.network().is_none());
        let is_too_new = needs_netgroups && info.kind.is_some_and(|version| is_from(&version, "1.5"));
        Ok(is_too_new.then(|| format!("Marathon {} no longer supports netgroups", info.version)))
    }

    /// Launches the probes and calls `test` with their addresses. The probes are removed afterwards, even after a
    /// failure.
    pub fn run(
        &self,
        setup: &Setup<'_>,
        hosts: &mut dyn Hosts,
        test: impl FnOnce(&mut dyn Hosts, &Running<'_>),
    ) {
        let marathon = setup.marathon();
        let mut leftovers = self.leftovers();
        let record = match record(setup, hosts, &mut leftovers) {
            Ok(record) => record,
            Err(why) => return report(hosts, vec![failed("task-runs", why)]),
        };
        // Before launching, remove any test tasks that an interrupted run has left, because they would conflict with
        // the new ones.
        let launched = clear(&marathon, hosts).and_then(|()| self.launch(setup, hosts));
        match &launched {
            Ok(running) => test(hosts, running),
            Err(why) => report(hosts, vec![failed("task-runs", why.clone())]),
        }
        let removed = clear(&marathon, hosts).and_then(|()| {
            self.await_releases(hosts, &launched.unwrap_or_default());
            clean_up(hosts, &leftovers)
        });
        if let Some(record) = record.filter(|_| removed.is_ok()) {
            hosts.answers(&record.host, &[record.remove()], Duration::ZERO);
        }
        report(
            hosts,
            vec![match removed {
                Ok(()) => {
                    Finding::proof("tasks-removed", None, true, format!("Marathon has removed {GROUP}"))
                }
                Err(why) => failed("tasks-removed", why),
            }],
        );
    }

    fn by_agent(&self) -> BTreeMap<&HostName, Vec<&Task>> {
        let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (agent, task) in self.tasks.iter().filter_map(|task| Some((task.agent.as_ref()?, task))) {
            found.entry(agent).or_default().push(task);
        }
        found
    }

    fn launch(&self, setup: &Setup<'_>, hosts: &mut dyn Hosts) -> Result<Running<'_>, Explanation> {
        let mut running = self.prepare(hosts);
        let can_start = |task: &&Task| task.agent.is_some() && !running.contains_key(task.name.as_str());
        let tasks: Vec<&Task> = self.tasks.iter().filter(can_start).collect();
        let apps: Vec<Value> = tasks.iter().filter_map(|task| task.app(setup.cluster, &self.ports)).collect();
        setup.marathon().call(hosts, &Call::put_group(GROUP, &apps, false))?;
        // Treat a task that has a host's address as failed, because probes must not send traffic to hosts. A task
        // shares its host's address if the agent has no network module.
        let own = |address: Ipv4Addr| match setup
            .cluster
            .hosts
            .iter()
            .any(|host| host.address == address || host.interface() == address)
        {
            true => Err(format!("the task has its host's address {address} instead of its own")),
            false => Ok(address),
        };
        running.extend(
            wait(setup, hosts, &tasks).into_iter().map(|(name, address)| (name, address.and_then(own))),
        );
        Ok(running)
    }

    /// Creates the Docker image and networks on the agents. Returns the tasks that cannot start, with the reasons.
    fn prepare(&self, hosts: &mut dyn Hosts) -> Running<'_> {
        let of_network = |network: &Group| match self.temporary.contains(network) {
            true => format!("make_network {}", network.name()),
            false => format!("require_network {}", network.name()),
        };
        let mut unable = Running::new();
        for (agent, mut tasks) in self.by_agent() {
            tasks.retain(|task| task.network().is_some());
            let image = tasks.first().map(|_| format!("make_image {IMAGE}"));
            let commands: Vec<String> = image
                .into_iter()
                .chain(tasks.iter().filter_map(|task| task.network()).map(of_network))
                .collect();
            if let Err(why) = execute(hosts, agent, &commands, Duration::ZERO) {
                unable.extend(tasks.iter().map(|task| (task.name.as_str(), Err(why.clone()))));
            }
        }
        unable
    }

    fn await_releases(&self, hosts: &mut dyn Hosts, running: &Running<'_>) {
        for (agent, tasks) in self.by_agent() {
            let addresses = tasks.iter().filter_map(|task| running.get(task.name.as_str())?.as_ref().ok());
            await_release(hosts, agent, &addresses.copied().collect());
        }
    }

    fn leftovers(&self) -> Leftovers {
        let in_docker = self.tasks.iter().filter(|task| task.network().is_some());
        let with_agent = |group: &Group| {
            let mut members = self.tasks.iter().filter(|task| task.groups.contains(group));
            Some((members.find_map(|task| task.agent.clone())?, group.clone()))
        };
        Leftovers {
            images: in_docker.filter_map(|task| task.agent.clone()).collect(),
            groups: self.temporary.iter().filter_map(with_agent).collect(),
        }
    }
}

/// Stores a record of what the probe tasks could leave behind: Docker images, and temporary netgroups and networks. The
/// record goes to the first reachable Marathon host. If that host still has such a record from an interrupted test, the
/// old record's entries are added to `leftovers`.
fn record(
    setup: &Setup<'_>,
    hosts: &mut dyn Hosts,
    leftovers: &mut Leftovers,
) -> Result<Option<Record>, Explanation> {
    let is_trusted =
        |name: &&&HostName| setup.cluster.host(name.as_str()).is_some_and(unfinished::is_trusted);
    let Some(host) = setup.hosts.iter().find(is_trusted) else { return Ok(None) };
    for earlier in unfinished::on(hosts, host).unwrap_or_default() {
        if let Change::Probes(Leftovers { images, groups }) = earlier.change {
            leftovers.images.extend(images.into_iter().filter(|agent| setup.hosts.contains(&agent)));
            leftovers.groups.extend(groups.into_iter().filter(|(agent, _)| setup.hosts.contains(&agent)));
        }
    }
    let record = Record::new(host, Change::Probes(leftovers.clone()));
    records::execute(hosts, host, record.store())
        .map_err(|why| why.prefixed("cannot store the cleanup record for the test tasks on "))?;
    Ok(Some(record))
}

/// Removes the probes of an interrupted test, along with everything created for them.
pub(crate) fn remove_leftovers(
    marathon: &Marathon,
    hosts: &mut dyn Hosts,
    leftovers: &Leftovers,
) -> Result<(), Explanation> {
    clear(marathon, hosts).and_then(|()| clean_up(hosts, leftovers))
}

/// Removes the probes' containers and Docker image from the agents, and then removes the temporary netgroups and
/// networks.
fn clean_up(hosts: &mut dyn Hosts, Leftovers { images, groups }: &Leftovers) -> Result<(), Explanation> {
    let images = images.iter().map(|agent| (agent, [format!("remove_image {IMAGE}")]));
    let groups =
        groups.iter().map(|(agent, group)| (agent, [format!("remove_{} {}", group.kind(), group.name())]));
    let failures = images.chain(groups).filter_map(|(agent, commands)| {
        let first = execute(hosts, agent, &commands, Duration::ZERO);
        (1..CLEANUPS)
            .fold(first, |result, _| result.or_else(|_| execute(hosts, agent, &commands, PAUSE)))
            .err()
    });
    let failures: Vec<String> = failures.collect();
    if failures.is_empty() {
        Ok(())
    } else {
        Err(Explanation::new(
            failures.join("\n"),
            "The next run that launches test tasks removes what is left.",
        ))
    }
}

/// Waits until Calico has no endpoint for any of `addresses`. Calico removes a task's endpoint later than Marathon
/// removes the task, and until then the task's netgroup or network counts as in use. A timeout is not a failure,
/// because another task may have been given the address by now.
fn await_release(hosts: &mut dyn Hosts, agent: &HostName, addresses: &BTreeSet<Ipv4Addr>) {
    let question = [Question::Script(format!("{FUNCTIONS}\nendpoints"))];
    for pause in [Duration::ZERO].into_iter().chain([PAUSE; CLEANUPS]) {
        let answer = hosts.answers(agent, &question, pause).pop().and_then(|answer| answer.text());
        let known = store::endpoints_in(&answer.unwrap_or_default());
        if known.iter().all(|endpoint| !addresses.contains(&endpoint.address)) {
            return;
        }
    }
}

/// Runs `commands`, which call shell functions of `agent.sh`, on `agent` in order, and stops at the first failure. The
/// arguments are not quoted, because the names of netgroups and networks need no shell quoting.
fn execute(
    hosts: &mut dyn Hosts,
    agent: &HostName,
    commands: &[String],
    pause: Duration,
) -> Result<(), String> {
    if commands.is_empty() {
        return Ok(());
    }
    let script = format!("exec 2>&1\n{FUNCTIONS}\n{} && echo {DONE}", commands.join(" && "));
    let answer = hosts.answers(agent, &[Question::Script(script)], pause).pop().unwrap_or(Answer::Nothing);
    let said = answer.text().unwrap_or_else(|| answer.absence_of_script());
    if said.lines().last() == Some(DONE) { Ok(()) } else { Err(format!("on {agent}: {}", said.trim())) }
}

/// Waits until all `tasks` are running and have IP addresses, or until the timeout or an interrupt. Returns each task's
/// address, or the reason why it has none.
fn wait<'a>(setup: &Setup<'_>, hosts: &mut dyn Hosts, tasks: &[&'a Task]) -> Running<'a> {
    let marathon = setup.marathon();
    let until = hosts.elapsed() + setup.timeout;
    let mut pause = Duration::ZERO;
    loop {
        let states = tasks
            .iter()
            .map(|task| (task.name.as_str(), address(&marathon, hosts, task, std::mem::take(&mut pause))));
        let running: Running<'a> = states.collect();
        if running.values().all(Result::is_ok) || hosts.is_cancelled() || hosts.elapsed() >= until {
            return running;
        }
        pause = PAUSE;
    }
}

/// Asks Marathon for the IPv4 address of a probe task. Fails if the task is not running or has no address.
fn address(
    marathon: &Marathon,
    hosts: &mut dyn Hosts,
    task: &Task,
    pause: Duration,
) -> Result<Ipv4Addr, String> {
    let app = marathon.app(hosts, &task.id(), pause).map_err(|error| error.to_string())?;
    let app = AppState::from(&app);
    // Check `running` instead of `is_done`. All probe apps share one deployment, so `is_done` would stay false while
    // any other probe is delayed.
    if app.running == 0 {
        return Err(app.sentence());
    }
    let ipv4 = |address: &IpAddr| match address {
        IpAddr::V4(address) => Some(*address),
        IpAddr::V6(_) => None,
    };
    let found = app.tasks.iter().flat_map(|task| &task.addresses).find_map(ipv4);
    found.ok_or_else(|| "the task is running, but Marathon does not report its address".to_owned())
}

/// Removes the Marathon group of the test tasks with all its apps, and waits until the removal is complete.
fn clear(marathon: &Marathon, hosts: &mut dyn Hosts) -> Result<(), Explanation> {
    let until = hosts.elapsed() + REMOVAL;
    let mut response = marathon.call(hosts, &Call::remove_group(GROUP));
    while response.is_ok() && hosts.elapsed() < until {
        response = marathon.call_after(PAUSE, hosts, &Call::group(GROUP));
    }
    let why: Explanation = match response {
        Err(error) if error.is_not_found() => return Ok(()),
        Err(error) => error.into(),
        Ok(_) => format!("Marathon has not removed the group after {} s", REMOVAL.as_secs()).into(),
    };
    Err(why.with_help(format!("Remove the test tasks with `apps remove INVENTORY {GROUP}`.")))
}
