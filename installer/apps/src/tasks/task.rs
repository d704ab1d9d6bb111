//! A probe task, and its definition for Marathon.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{GROUP, PORT, Running, skip};
use config::resolve::Cluster;
use facts::finding::Finding;
use model::HostName;
use policy::{Group, Kind};

const PROBE: &str = include_str!("probe.py");

/// The name of the empty Docker image in which probe tasks run. The `localhost/` prefix keeps Docker from pulling the
/// image from a public registry.
pub(super) const IMAGE: &str = "localhost/calico-mesos-install-probe:1";

/// The host directories that are mounted into a Docker probe to provide a shell and Python.
const MOUNTED: [&str; 5] = ["/bin", "/etc/alternatives", "/lib", "/lib64", "/usr"];

/// The lowest port that users other than root can listen on.
const FIRST_UNPRIVILEGED: u16 = 1024;

/// A probe task: a Marathon task that `verify` launches to test network connections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// The task's name, which is valid in an app ID.
    pub name: String,
    /// The Calico netgroups that the task is in. For a Docker task, this is its one Docker network instead.
    pub groups: Vec<Group>,
    /// The agent that must run the task; `None` if the cluster has too few agents.
    pub agent: Option<HostName>,
}

impl Task {
    /// The ID of the task's Marathon app.
    pub(super) fn id(&self) -> String {
        format!("{GROUP}/{}", self.name)
    }

    /// The Docker network that the task is in; `None` if the task does not run in Docker.
    pub(super) fn network(&self) -> Option<&Group> {
        self.groups.first().filter(|group| group.kind() == Kind::Network)
    }

    /// The Marathon app definition for a probe that responds on these TCP and UDP ports. `None` if the task has no
    /// agent.
    pub(super) fn app(&self, cluster: &Cluster, ports: &BTreeSet<u16>) -> Option<Value> {
        let agent = cluster.host(self.agent.as_ref()?.as_str())?;
        let listed: Vec<String> = ports.iter().map(u16::to_string).collect();
        let mut app = json!({
            "id": self.id(),
            "cmd": "exec python3 -I -S -c \"$PROBE\"",
            "env": { "PROBE": PROBE, "PROBE_CONTROL": PORT.to_string(), "PROBE_PORTS": listed.join(" ") },
            "cpus": 0.05,
            "mem": 32,
            "instances": 1,
            "constraints": [["hostname", "CLUSTER", agent.agent_name]],
        });
        if let Some(network) = self.network() {
            let volumes = MOUNTED
                .iter()
                .map(|directory| json!({ "key": "volume", "value": format!("{directory}:{directory}:ro") }));
            let parameters: Vec<Value> =
                volumes.chain([json!({ "key": "net", "value": network.name() })]).collect();
            app["container"] =
                json!({ "type": "DOCKER", "docker": { "image": IMAGE, "parameters": parameters } });
        } else {
            app["ipAddress"] = json!({
                "groups": self.groups.iter().map(Group::name).collect::<Vec<_>>(),
                "discovery": { "ports": [{ "number": PORT, "name": "probe", "protocol": "tcp" }] },
            });
            if ports.first().is_some_and(|port| *port < FIRST_UNPRIVILEGED) {
                app["user"] = "root".into();
            }
        }
        Some(app)
    }

    /// Builds the result of the `task-runs` check for this task, which says whether the task is running and has an
    /// address.
    pub(super) fn runs(&self, running: &Running<'_>) -> Finding {
        let name = self.name.as_str();
        let finding = match self.agent.as_ref().zip(running.get(name)) {
            Some((agent, Ok(address))) => Finding::proof(
                "task-runs",
                Some(agent),
                true,
                format!("{name}: running on {agent} with the address {address}"),
            ),
            Some((agent, Err(why))) => {
                Finding::proof("task-runs", Some(agent), false, format!("{name}: {why}"))
            }
            None => skip("task-runs", format!("{name}: not enough agents support this task's containerizer")),
        };
        finding.of_task(name)
    }

    /// Returns the phrase for messages that says whether `other` runs on the same agent as this task, or on another
    /// one.
    pub(super) fn relative_location(&self, other: &Self) -> &'static str {
        if self.agent == other.agent { "on the same agent" } else { "on another agent" }
    }
}

/// All ordered pairs of tasks.
pub(super) fn pairs(tasks: &[Task]) -> impl Iterator<Item = (&Task, &Task)> {
    tasks
        .iter()
        .flat_map(move |from| tasks.iter().map(move |to| (from, to)))
        .filter(|(from, to)| from.name != to.name)
}
