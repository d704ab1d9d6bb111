//! Finds the applications that rely on a setting of the cluster.

use super::places::meets_constraints;
use super::view::{Agent, App, Network};
use config::resolve::{Cluster, ClusterHost};

/// Something that a change takes away from applications.
#[derive(Debug, Clone, Copy)]
pub enum Reliance<'a> {
    /// Marathon's state in ZooKeeper.
    Definitions,
    /// Calico's records in etcd.
    Addresses,
    /// The role for which volumes are reserved.
    Volumes,
    /// The user of commands that have no `user`.
    DefaultUser,
    /// The prefix of the variables that Marathon passes to tasks.
    VariablePrefix(&'a str),
    /// The Docker containerizer of the agent that announces this name.
    Docker { agent: &'a str },
    /// The name or an attribute of the agent on `host`, which now announces `agent`.
    Field { agent: &'a str, host: &'a ClusterHost, field: &'a str },
}

impl Reliance<'_> {
    /// The IDs of the running applications that rely on this, once the hosts match `cluster`.
    pub fn applications<'a>(self, apps: &'a [App], cluster: &Cluster) -> Vec<&'a str> {
        let running = apps.iter().filter(|app| app.live_tasks().next().is_some());
        running.filter(|app| self.affects(app, cluster)).map(|app| app.id.as_str()).collect()
    }

    fn affects(self, app: &App, cluster: &Cluster) -> bool {
        let runs_on = |agent: &str| app.live_tasks().any(|task| task.host == agent);
        match self {
            Self::Definitions => true,
            Self::Addresses => app.network() == Network::Own,
            Self::Volumes => app.has_volumes(),
            Self::DefaultUser => !app.is_docker() && app.user.is_none(),
            Self::VariablePrefix(prefix) => app.cmd.as_ref().is_some_and(|command| {
                let command = command.replace("${", "$");
                ["HOST", "PORT"].iter().any(|name| command.contains(&format!("${prefix}{name}")))
            }),
            Self::Docker { agent } => app.is_docker() && runs_on(agent),
            Self::Field { agent, host, field } => {
                let fits = |host: &ClusterHost| meets_constraints(app, field, &planned_agent(host));
                let can_move = || !app.has_volumes() && cluster.with_role("mesos-agent").any(fits);
                runs_on(agent) && !fits(host) && !can_move()
            }
        }
    }
}

fn planned_agent(host: &ClusterHost) -> Agent {
    let mut agent = Agent::default();
    agent.hostname.clone_from(&host.agent_name);
    agent
        .attributes
        .extend(host.attributes.iter().map(|(name, value)| (name.clone(), value.as_str().into())));
    agent
}
