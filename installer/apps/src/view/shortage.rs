//! Finds a full address pool or disk. A Docker task that fails for these reasons reports only the exit status of
//! `docker run`, so they are measured instead of being read from the failure.

use std::collections::BTreeMap;

use super::{App, Failure, Network};
use config::desired::DesiredHost;
use config::resolve::ClusterHost;
use facts::Question;
use facts::proof::{Asked, Proof};

/// Prints its arguments that are on a file system with less than 4 MiB or 100 inodes free.
const FULL_DIRECTORIES: &str = r#"stat -f -c '%n %a %S %d %c' -- "$@" 2>/dev/null |
awk '$2 * $3 < 4194304 || $5 > 0 && $4 < 100 { print $1 }'"#;

#[derive(Debug, Clone, Default)]
pub(crate) struct Shortages {
    is_pool_full: bool,
    /// A full directory that tasks need, by the name of its agent.
    full_directories: BTreeMap<String, String>,
}

impl Shortages {
    pub(crate) fn questions(host: &ClusterHost, desired: &DesiredHost) -> impl Iterator<Item = Question> {
        pool_question(desired).into_iter().chain(disk_question(host))
    }

    pub(crate) fn of(proof: &Proof<'_>) -> Self {
        let free_addresses = |asked: &Asked<'_>| asked.answer(&pool_question(asked.desired)?).text();
        let full_directory = |asked: &Asked<'_>| {
            let full = asked.answer(&disk_question(asked.host)?).text()?;
            let directory =
                task_directories(asked.host).find(|path| full.lines().any(|line| line == *path))?;
            Some((asked.host.name.to_string(), directory.to_owned()))
        };
        Self {
            is_pool_full: proof.hosts.iter().filter_map(free_addresses).any(|free| free.starts_with("0 of ")),
            full_directories: proof.hosts.iter().filter_map(full_directory).collect(),
        }
    }

    /// The shortage that explains the failure of one of the application's tasks.
    pub(crate) fn behind(&self, app: &App, failure: &Failure) -> Option<String> {
        if self.is_pool_full && app.network() == Network::Own {
            return Some("the address pool is full".to_owned());
        }
        let (host, directory) = self.full_directories.get_key_value(failure.host.as_ref()?)?;
        Some(format!("{directory} on {host} is full"))
    }
}

fn pool_question(desired: &DesiredHost) -> Option<Question> {
    let fact = desired.facts.iter().find(|fact| fact.name.as_str() == "calico_free_addresses")?;
    Some(Question::Script(fact.script.to_string()))
}

fn disk_question(host: &ClusterHost) -> Option<Question> {
    // Variables of type path need no quoting.
    let directories = Vec::from_iter(task_directories(host)).join(" ");
    host.has("mesos-agent").then(|| Question::Script(format!("set -- {directories}\n{FULL_DIRECTORIES}")))
}

fn task_directories(host: &ClusterHost) -> impl Iterator<Item = &str> {
    let of_roles = [("mesos-agent", "mesos_agent_work_dir"), ("docker", "docker_data_dir")];
    of_roles
        .into_iter()
        .filter(|(role, _)| host.has(role))
        .filter_map(|(_, var)| host.vars.get(var)?.as_str())
}
