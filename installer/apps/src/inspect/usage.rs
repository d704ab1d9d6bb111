//! What applications and agents have reserved, and what they use.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::programs;
use crate::hosts::Hosts;
use crate::view::{App, Resources, Task, View};
use config::resolve::ClusterHost;
use model::HostName;
use model::diagnostic::Explanation;

/// Amounts of resources. An amount that is unknown is null, never zero.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Amounts {
    /// CPUs.
    pub cpus: Option<f64>,
    /// Memory in MiB.
    pub mem: Option<f64>,
    /// The space of persistent volumes in MiB.
    pub volumes: Option<f64>,
}

impl Amounts {
    const NOTHING: Self = Self::known(0.0, 0.0, 0.0);

    const fn known(cpus: f64, mem: f64, volumes: f64) -> Self {
        Self { cpus: Some(cpus), mem: Some(mem), volumes: Some(volumes) }
    }

    fn plus(self, other: Self) -> Self {
        let sum = |one: Option<f64>, other: Option<f64>| Some(one? + other?);
        Self {
            cpus: sum(self.cpus, other.cpus),
            mem: sum(self.mem, other.mem),
            volumes: sum(self.volumes, other.volumes),
        }
    }

    fn of_task(app: &App) -> Self {
        Self::known(app.cpus, app.mem, app.volume_sizes().fold(0.0, |sum, size| sum + size))
    }
}

/// The resources of an application.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct AppUsage {
    /// The application's ID.
    pub id: String,
    /// The number of its running or starting tasks.
    pub tasks: usize,
    /// What its tasks have reserved, including stopped ones that keep their volumes.
    pub reserved: Amounts,
    /// What its tasks use. CPU use is the average over one second.
    pub used: Amounts,
}

/// The resources of an agent.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct AgentUsage {
    /// The host.
    pub host: HostName,
    /// The number of its tasks, of any framework; null if it does not respond.
    pub tasks: Option<usize>,
    /// What it offers to tasks, if it is registered.
    pub total: Amounts,
    /// What tasks have reserved there.
    pub reserved: Amounts,
    /// What its tasks use.
    pub used: Amounts,
    /// The free space in MiB of the file system with its work directory.
    pub disk_free: Option<f64>,
    /// Why its use is unknown.
    pub error: Option<String>,
}

/// The output of `usage.py`.
#[derive(Deserialize)]
struct Measured {
    tasks: BTreeMap<String, Amounts>,
    disk_free: f64,
}

pub struct Usage {
    pub apps: Vec<AppUsage>,
    pub agents: Vec<AgentUsage>,
}

impl Usage {
    /// Measures on these agents, which takes a second.
    pub fn measure(hosts: &mut dyn Hosts, view: &View, agents: &[&ClusterHost]) -> Self {
        let tasks = tasks_by_agent(view);
        let measured = programs::on_all(hosts, agents, |agent| {
            let tasks = tasks.get(agent.agent_name.as_str()).into_iter().flatten();
            let paths = |app| Vec::from_iter(App::persistent_volumes(app).map(|(path, _)| path));
            let volumes = tasks
                .filter(|(_, task)| !task.local_volumes.is_empty())
                .map(|(app, task)| (&task.id, paths(app)));
            programs::command(
                include_str!("usage.py"),
                [serde_json::json!(BTreeMap::from_iter(volumes)).to_string()],
            )
        });
        Self::of(view, agents.iter().copied().zip(measured).collect())
    }

    fn of(view: &View, measured: Vec<(&ClusterHost, Result<Measured, Explanation>)>) -> Self {
        let responses =
            measured.iter().filter_map(|(host, it)| Some((host.agent_name.as_str(), it.as_ref().ok()?)));
        let (responses, tasks) = (BTreeMap::from_iter(responses), tasks_by_agent(view));
        let used =
            |task: &Task| match responses.get(task.host.as_str()).map(|agent| agent.tasks.get(&task.id)) {
                Some(Some(used)) => *used,
                None if task.is_live() => Amounts::default(),
                _ => Amounts { volumes: task.local_volumes.is_empty().then_some(0.0), ..Amounts::NOTHING },
            };
        let of_app = |app: &App| AppUsage {
            id: app.id.clone(),
            tasks: app.live_tasks().count(),
            reserved: sum(placed(app).map(|_| Amounts::of_task(app))),
            used: sum(placed(app).map(used)),
        };
        let of_agent = |(host, measured): &(&ClusterHost, Result<Measured, Explanation>)| {
            let tasks = tasks.get(host.agent_name.as_str()).into_iter().flatten();
            let agents = view.master.iter().flat_map(|master| &master.agents);
            let agent =
                agents.filter(|agent| agent.hostname == host.agent_name).max_by_key(|agent| agent.active);
            // The master counts the tasks of all frameworks, but not what Marathon keeps for a stopped task.
            let stopped = tasks.clone().filter(|(_, task)| task.is_suspended());
            let kept = sum(stopped.map(|(app, _)| Amounts::of_task(app)));
            let in_use = |Resources { cpus, mem, .. }| Amounts::known(cpus, mem, 0.0).plus(kept);
            let measured = measured.as_ref();
            AgentUsage {
                host: host.name.clone(),
                tasks: measured.ok().map(|it| it.tasks.len()),
                total: agent
                    .map(|it| Amounts::known(it.resources.cpus, it.resources.mem, it.resources.disk))
                    .unwrap_or_default(),
                reserved: Amounts {
                    volumes: sum(tasks.map(|(app, _)| Amounts::of_task(app))).volumes,
                    ..agent.map(|agent| in_use(agent.used_resources)).unwrap_or_default()
                },
                used: measured.map(|it| sum(it.tasks.values().copied())).unwrap_or_default(),
                disk_free: measured.ok().map(|it| it.disk_free),
                error: measured.err().map(ToString::to_string),
            }
        };
        Self { apps: view.apps.iter().map(of_app).collect(), agents: measured.iter().map(of_agent).collect() }
    }
}

fn sum(amounts: impl Iterator<Item = Amounts>) -> Amounts {
    amounts.fold(Amounts::NOTHING, Amounts::plus)
}

/// The tasks that hold resources on an agent.
fn placed(app: &App) -> impl Iterator<Item = &Task> {
    app.tasks.iter().filter(|task| !task.is_lost())
}

fn tasks_by_agent(view: &View) -> BTreeMap<&str, Vec<(&App, &Task)>> {
    let mut tasks: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for app in &view.apps {
        placed(app).for_each(|task| tasks.entry(task.host.as_str()).or_default().push((app, task)));
    }
    tasks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fake::SITE;
    use crate::view::Master;
    use crate::view::tests::{http, typed};

    #[test]
    fn an_unreachable_agent_is_never_idle() {
        let agents = Vec::from_iter(SITE.0.running("mesos-agent"));
        let [up, down] = [0, 1].map(|place| agents[place].agent_name.as_str());
        let stopped = json!({"id": "db.2", "host": up, "localVolumes": [{}]});
        let apps = typed(json!([
            {"id": "/db", "cpus": 1, "mem": 100, "container": {"volumes": [{"persistent": {"size": 50}}]},
                "tasks": [{"id": "db.1", "host": up, "stagedAt": "", "localVolumes": [{}]}, stopped]},
            {"id": "/web", "cpus": 0.5, "mem": 10, "tasks": [{"id": "web.1", "host": up}, {"id": "web.2", "host": down}]},
        ]));
        let registered = json!({"hostname": up, "resources": {"cpus": 4, "mem": 999, "disk": 500}, "used_resources": {"cpus": 1.5, "mem": 110}});
        let master = Master::elected([&http(&json!({"elected_time": 1, "slaves": [registered]}))]).ok();
        let used = json!({"db.1": {"cpus": 0.25, "mem": 60, "volumes": 7}, "web.1": {"cpus": 0.5, "mem": 4, "volumes": 0}});
        let measured = vec![
            (agents[0], Ok(typed(json!({"tasks": used, "disk_free": 9})))),
            (agents[1], Err("down".into())),
        ];

        let Usage { apps, agents } = Usage::of(&View { apps, master, ..View::default() }, measured);
        assert_eq!((apps[0].tasks, apps[0].reserved), (1, Amounts::known(2.0, 200.0, 100.0)));
        assert_eq!(apps[0].used, Amounts { volumes: None, ..Amounts::known(0.25, 60.0, 0.0) });
        assert_eq!(
            (apps[1].used, agents[1].used, agents[1].tasks),
            (Amounts::default(), Amounts::default(), None)
        );
        assert_eq!(
            (agents[0].reserved, agents[0].used),
            (Amounts::known(2.5, 210.0, 100.0), Amounts::known(0.75, 64.0, 7.0))
        );
    }
}
