//! Health checks for applications, used by `status`, `verify` and `apps list`.
//!
//! A cluster problem fails a check. A problem caused by the application itself is only a warning.

pub(crate) mod addresses;
pub(crate) mod framework;
pub mod marathon_state;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use crate::view::condition::Condition;

use crate::view::condition::Obstacle;
use crate::view::store;
use crate::view::{App, Master, Task, View, task_names};
use crate::view::{Shortages, replicas};
use crate::volumes;
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use facts::Question;
use facts::finding::{Finding, Level, NamedCheck};
use facts::proof::{Asked, Proof};
use model::diagnostic::{few, quantity};

const TASKS: &str = "tasks-known";
const CONTAINERS: &str = "containers-known";
const APPLICATIONS: &str = "applications";

/// The names and descriptions of the application health checks.
pub const CHECKS: &[NamedCheck] = &[
    framework::CHECK,
    marathon_state::CHECK,
    NamedCheck { name: TASKS, about: "the elected master knows every task that Marathon lists as running" },
    NamedCheck { name: CONTAINERS, about: "no container runs a task that Marathon no longer tracks" },
    NamedCheck {
        name: addresses::HELD,
        about: "Calico routes the address of each running task, and no address is assigned twice",
    },
    NamedCheck {
        name: APPLICATIONS,
        about: "no cluster problem prevents a task from starting; warns if an application crashes, is \
             unhealthy or cannot be placed on any agent",
    },
    volumes::health::CHECK,
];

/// The time allowed for agents to register with a new master, and for Marathon to learn about their tasks.
const SETTLES: Duration = Duration::from_secs(60);

/// The maximum number of check results that are reported about individual applications, and separately, about their
/// volumes.
const MOST_WARNINGS: usize = 20;

/// Returns the queries that the application health checks need from `host`. Empty if the cluster has no Marathon.
pub fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let mut questions = View::questions(cluster, host, desired);
    questions.extend(marathon_state::questions(host));
    questions.extend(containers_question(host, desired));
    questions.extend(store::endpoints_question(cluster, host, desired));
    questions.extend(replicas::paused_question(cluster, host));
    questions.extend(Shortages::questions(host, desired));
    if cluster.running("marathon").next().is_some() { questions } else { Vec::new() }
}

/// The query that lists the tasks that have a Docker container on this host. `None` if the host is not an agent.
fn containers_question(host: &ClusterHost, desired: &DesiredHost) -> Option<Question> {
    let list = desired.facts.iter().find(|fact| fact.name.as_str() == "docker_tasks")?;
    host.runs("mesos-agent").then(|| Question::Script(list.script.to_string()))
}

/// If the failed check in `finding` may pass later without intervention, returns how long that can take after a change
/// to the cluster. Returns `None` if waiting does not help, or if the check is not from this module.
pub fn settles_within(finding: &Finding) -> Option<Duration> {
    let settling = [TASKS, CONTAINERS, addresses::HELD, APPLICATIONS, marathon_state::CHECK.name];
    (settling.contains(&finding.name.as_str()) && finding.fails()).then_some(SETTLES)
}

/// Evaluates the responses to the health queries. Returns no findings if there are no applications. Also returns none
/// if Marathon does not respond, because the checks of Marathon itself report that.
pub fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    let mut findings = Vec::from_iter(marathon_state::finding(proof));
    let Some(view) = View::of(proof) else { return findings };
    if let Some(master) = &view.master {
        findings.extend(framework::finding(proof.cluster, master));
        findings.extend(tasks_known(proof, &view, master));
        let live: BTreeSet<&str> = view.apps.iter().flat_map(App::live_tasks).map(|task| &*task.id).collect();
        findings.extend(proof.hosts.iter().filter_map(|asked| containers_known(asked, master, &live)));
        findings.extend(addresses::held(proof, &view, master));
    }
    findings.extend(applications(&view));
    let mut of_volumes =
        Vec::from_iter(view.apps.iter().flat_map(|app| volumes::health::findings(proof.cluster, &view, app)));
    of_volumes.sort_by_key(|finding| !finding.fails());
    findings.extend(of_volumes.into_iter().take(MOST_WARNINGS));
    findings
}

/// Adds each agent that [`View::probe_agents`] has found unreachable to the `problems` that [`checks`] has found. It
/// takes the place of its applications, whose health checks fail for the same reason.
pub fn with_unreachable_agents(cluster: &Cluster, view: &View, mut problems: Vec<Finding>) -> Vec<Finding> {
    let finding = |(agent, seen): (&str, String)| {
        let finding = match cluster.agent(agent) {
            Some(host) => Finding::new(APPLICATIONS, Some(&host.name), Level::Failed, seen),
            None => Finding::new(APPLICATIONS, None, Level::Warned, format!("{agent}: {seen}")),
        };
        finding.with_remedy("Bring the host back before then. Afterwards, volumes need `apps recover`: docs/volumes.md#a-lost-volume")
    };
    let agents = Vec::from_iter(view.unreachable_agents().into_iter().map(finding));
    if !agents.is_empty() {
        problems.retain(|problem| problem.name != APPLICATIONS);
        problems.extend(applications(view).into_iter().filter(|finding| !finding.ok));
    }
    [agents, problems].concat()
}

fn tasks_known(proof: &Proof<'_>, view: &View, master: &Master) -> Vec<Finding> {
    let mut unknown_tasks: BTreeMap<_, Vec<(&App, &Task)>> = BTreeMap::new();
    for app in &view.apps {
        for task in view.unknown_tasks(app) {
            let host = proof.cluster.agent(&task.host).map(|host| &host.name);
            unknown_tasks.entry(host).or_default().push((app, task));
        }
    }
    let running = view.apps.iter().flat_map(|app| &app.tasks).filter(|task| task.is_running()).count();
    if unknown_tasks.is_empty() && running > 0 {
        let seen = format!("the master has a record of Marathon's {}", quantity(running, "running task"));
        return vec![Finding::proof(TASKS, None, true, seen)];
    }
    // Ignore hosts that are not part of the run or did not respond.
    let asked: BTreeSet<_> = proof.hosts.iter().map(|asked| &asked.host.name).collect();
    unknown_tasks.retain(|host, _| host.is_none_or(|host| asked.contains(host)));
    let finding = |(host, tasks): (_, Vec<(&App, &Task)>)| {
        let apps: BTreeSet<&str> = tasks.iter().map(|(app, _)| app.id.as_str()).collect();
        let count = quantity(tasks.len(), "task");
        let seen =
            format!("the master has no record of {count} of {} that Marathon lists as running", few(apps));
        let is_away =
            |task: &Task| master.agents.iter().all(|agent| task.slave_id.as_ref() != Some(&agent.id));
        let waits = master.waits_until.filter(|until| view.now < Some(*until));
        let next = "Marathon replaces these tasks at its next task reconciliation";
        let remedy = match waits.filter(|_| tasks.iter().any(|(_, task)| is_away(task))) {
            Some(until) => format!(
                "The master may wait until {until} for the agent to re-register with its previous ID. \
                 After that, {next}."
            ),
            None => format!("{next}, which by default runs every 30 s."),
        };
        Finding::proof(TASKS, host, false, seen).with_remedy(remedy)
    };
    unknown_tasks.into_iter().map(finding).collect()
}

/// Checks an agent for containers whose tasks the master does not know. Unregistered agents are skipped, because they
/// have not reported their tasks to the master.
fn containers_known(asked: &Asked<'_>, master: &Master, live: &BTreeSet<&str>) -> Option<Finding> {
    let host = &asked.host.name;
    let tasks = task_names(asked.answer(&containers_question(asked.host, asked.desired)?))?;
    if tasks.is_empty() || !master.is_active(&asked.host.agent_name) {
        return None;
    }
    let strays = few(tasks.iter().filter(|id| !master.tasks.contains(*id) && !live.contains(id.as_str())));
    if strays.is_empty() {
        return Some(Finding::proof(
            CONTAINERS,
            Some(host),
            true,
            "every container belongs to a task that the master tracks",
        ));
    }
    let seen = format!(
        "containers are still running for tasks that Mesos and Marathon no longer track and may have \
         relaunched: {strays}"
    );
    let remedy =
        "Stop each container with `docker stop`; `docker inspect` shows its task ID as MESOS_TASK_ID.";
    Some(Finding::proof(CONTAINERS, Some(host), false, seen).with_remedy(remedy))
}

fn applications(view: &View) -> Vec<Finding> {
    let finding = |app: &App| {
        let (condition, cause) = view.condition(app);
        // Skip an app whose problem is a lost task or one of its volumes, because other checks report those.
        if matches!(condition, Condition::Lost | Condition::Replaced | Condition::Recovering)
            || app.is_held()
            || app.is_undecided()
        {
            return None;
        }
        let seen = format!("{} is {condition}: {}", app.id, cause?);
        let is_clusters = matches!(view.obstacle(app), Some(Obstacle::Cluster(_)));
        let finding =
            Finding::new(APPLICATIONS, None, if is_clusters { Level::Failed } else { Level::Warned }, seen);
        Some(match condition {
            Condition::Failing | Condition::Restarting => finding
                .with_remedy(format!("`apps list INVENTORY {}` shows why its tasks have ended.", app.id)),
            _ => finding,
        })
    };
    let reachable = view.apps.iter().filter(|app| app.unreachable_tasks().next().is_none());
    let mut findings = Vec::from_iter(reachable.filter_map(|app| finding(app).or_else(|| shared_agent(app))));
    if findings.is_empty() && !view.apps.is_empty() {
        let seen = format!("{} checked, none crashing or stuck", quantity(view.apps.len(), "application"));
        return vec![Finding::proof(APPLICATIONS, None, true, seen)];
    }
    findings.sort_by_key(|finding| !finding.fails());
    if let others @ 1.. = findings.len().saturating_sub(MOST_WARNINGS) {
        findings.truncate(MOST_WARNINGS);
        findings.push(Finding::new(
            APPLICATIONS,
            None,
            Level::Warned,
            format!("more applications have problems ({others} not shown); see `apps list`"),
        ));
    }
    findings
}

/// Marathon can reserve two volumes on one agent in spite of the constraint, and their tasks then stay there.
fn shared_agent(app: &App) -> Option<Finding> {
    app.constraints.iter().find(|words| *words == &["hostname", "UNIQUE"])?;
    let mut hosts = BTreeSet::new();
    let second = app.live_tasks().find(|task| !task.local_volumes.is_empty() && !hosts.insert(&task.host))?;
    let seen = format!("{} has several replicas on {} in spite of `hostname:UNIQUE`", app.id, second.host);
    let help = "To separate them, scale down until only one runs there, run `apps recover --release`, and scale up \
        by one instance at a time. The new replicas start on empty volumes.";
    Some(Finding::new(APPLICATIONS, None, Level::Warned, seen).with_remedy(help))
}
