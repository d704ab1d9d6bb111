//! Finds the applications that rely on a setting of the cluster.

use crate::view::places::meets_constraints;
use crate::view::{Agent, App, Network};
use config::resolve::{Cluster, ClusterHost};

/// Something that a change takes away from applications.
#[derive(Debug, Clone, Copy)]
pub enum Reliance<'a> {
    /// Marathon's state in ZooKeeper.
    Definitions,
    /// Calico's records in etcd.
    Addresses,
    /// Marathon's role, for which volumes and other resources are reserved.
    Role(&'a str),
    /// The user of commands that have no `user`.
    DefaultUser,
    /// The prefix of the variables that Marathon passes to tasks.
    VariablePrefix(&'a str),
    /// The Docker containerizer of the agent that announces this name.
    Docker { agent: &'a str },
    /// The network isolator of that agent.
    Isolator { agent: &'a str },
    /// That agent's ports outside the `planned` ranges.
    Ports { agent: &'a str, planned: &'a str },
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
            Self::Role(role) => {
                app.has_volumes()
                    || app
                        .accepted_resource_roles
                        .as_ref()
                        .is_some_and(|roles| role != "*" && *roles == [role])
            }
            Self::DefaultUser => !app.is_docker() && app.user.is_none(),
            Self::VariablePrefix(prefix) => app.cmd.iter().chain(app.args.iter().flatten()).any(|command| {
                let command = command.replace("${", "$");
                ["HOST", "PORT"].iter().any(|name| command.contains(&format!("${prefix}{name}")))
            }),
            Self::Docker { agent } => app.is_docker() && runs_on(agent),
            Self::Isolator { agent } => !app.is_docker() && app.network() == Network::Own && runs_on(agent),
            Self::Ports { agent, planned } => {
                runs_on(agent) && app.fixed_ports().any(|port| !is_in_ranges(port, planned))
            }
            Self::Field { agent, host, field } => {
                let fits = |host: &ClusterHost| meets_constraints(app, &planned_agent(host));
                let can_move = || !app.has_volumes() && cluster.with_role("mesos-agent").any(fits);
                let uses_field =
                    app.constraints.iter().any(|words| words.first().is_some_and(|first| first == field));
                uses_field && runs_on(agent) && !fits(host) && !can_move()
            }
        }
    }
}

fn is_in_ranges(port: u16, ranges: &str) -> bool {
    let contains = |range: &str| {
        let (first, last) = range.split_once('-')?;
        Some((first.trim().parse::<u16>().ok()?..=last.trim().parse().ok()?).contains(&port))
    };
    ranges.split(['[', ',', ']']).any(|range| contains(range) == Some(true))
}

fn planned_agent(host: &ClusterHost) -> Agent {
    let mut agent = Agent::default();
    agent.hostname.clone_from(&host.agent_name);
    agent
        .attributes
        .extend(host.attributes.iter().map(|(name, value)| (name.clone(), value.as_str().into())));
    agent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_include_both_ends() {
        let found = [79, 80, 30080, 32000].map(|port| is_in_ranges(port, "[80-80, 31000-32000]"));
        assert_eq!(found, [false, true, false, true]);
    }
}
