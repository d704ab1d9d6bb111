//! A snapshot of the applications: Marathon's desired state, the tasks known to the elected master, and the addresses
//! that Calico routes.
//!
//! The number of requests does not depend on the number of tasks. The snapshot takes one request each to Marathon, the
//! master and etcd, plus one for volumes. Only the fields that the tool evaluates are kept.

mod app;
pub(crate) mod condition;
mod master;
pub(crate) mod places;
pub(crate) mod replicas;
mod restarts;
mod shortage;
pub(crate) mod standings;
pub mod store;
pub(crate) mod unreachable;

pub use app::App;
pub(crate) use app::{Failure, Network, Task};
pub use master::Master;
pub(crate) use master::{Agent, Ended, Resources};
pub use restarts::Restarts;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::store::Endpoint;
use crate::records::{history, unfinished};
use config::desired::{DesiredHost, HealthCheck, Probe};
use config::resolve::{Cluster, ClusterHost};
use facts::proof::{Asked, Proof};
use facts::{Answer, HttpRequest, Question};
pub(crate) use shortage::Shortages;

/// The Marathon endpoint that lists the applications with their tasks.
pub(super) const APPS: &str = "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure";

/// The master endpoint that lists the agents and tasks.
pub(crate) const STATE: &str = "/state";

/// The only master endpoint that lists the agents' volumes.
const AGENTS: &str = "/slaves";

/// Prints the current time on Marathon's host, for comparison with Marathon's timestamps.
const CLOCK: &str = "date +%s";

/// A snapshot of a cluster's applications.
#[derive(Debug, Clone, Default)]
pub struct View {
    /// Marathon's applications, sorted by ID.
    pub apps: Vec<App>,
    /// The elected master; `None` unless exactly one elected master responded.
    pub master: Option<Master>,
    /// The time on the queried Marathon host when the snapshot was taken.
    pub now: Option<Timestamp>,
    /// Calico's endpoints on all hosts; `None` unless etcd was queried and responded.
    pub(crate) endpoints: Option<Vec<Endpoint>>,
    /// Maps the host name of each registered agent to the IDs of its persistent volumes. Empty unless a master was
    /// queried for the volumes and responded.
    pub(crate) volumes: BTreeMap<String, BTreeSet<String>>,
    /// Whether Marathon runs without a Mesos role, in which case it cannot reserve persistent volumes.
    pub(crate) has_no_role: bool,
    /// Empty unless the agents were queried.
    pub(crate) shortages: Shortages,
    /// By the ID of each application that has any.
    pub(crate) restarts: BTreeMap<String, Restarts>,
}

impl View {
    /// Returns the queries to run on `host` to build the snapshot. Empty unless the host runs Marathon or a Mesos
    /// master.
    pub fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
        let clock = host.runs("marathon").then(|| Question::Script(CLOCK.to_owned()));
        let agents = master_question(host, desired, AGENTS).filter(|_| marathon_role(cluster).is_some());
        let records = unfinished::is_trusted(host).then(unfinished::list);
        let gate = replicas::question(cluster, host);
        let history = host.runs("marathon").then(history::recent);
        [apps_question(host), master_question(host, desired, STATE), agents, clock, records, gate, history]
            .into_iter()
            .flatten()
            .collect()
    }

    /// Builds the view from the responses to [`View::questions`]. Returns `None` if no Marathon instance responded.
    pub fn of(proof: &Proof<'_>) -> Option<Self> {
        let (mut apps, marathon) = proof.hosts.iter().find_map(|asked| {
            let apps = App::list(asked.answer(&apps_question(asked.host)?))?;
            Some((apps, asked))
        })?;
        let records =
            proof.hosts.iter().filter_map(|asked| unfinished::listed(asked.answer(&unfinished::list())));
        App::mark_drained(&mut apps, &Vec::from_iter(records.flatten()));
        replicas::assign(proof, &mut apps);
        let of_masters = |path: &'static str| {
            proof.hosts.iter().filter_map(move |asked| {
                let question = master_question(asked.host, asked.desired, path)?;
                Some(asked.answer(&question))
            })
        };
        let master = Master::elected(of_masters(STATE)).ok();
        let crashed = master.as_ref().map(Master::crashed).unwrap_or_default();
        apps.iter_mut().for_each(|app| app.mark_crash(&crashed));
        let now = clock(marathon);
        let recent = history::recent();
        let history = history::stopping_tasks(proof.hosts.iter().map(|asked| asked.answer(&recent)));
        let mut ended: BTreeMap<_, Vec<&Ended>> = BTreeMap::new();
        for end in master.iter().flat_map(|master| &master.ended) {
            ended.entry(app_of(&end.id)).or_default().push(end);
        }
        let restarts = apps.iter().filter_map(|app| {
            let ended = ended.remove(&Some(app.id.clone()))?;
            Some((app.id.clone(), Restarts::of(app, ended.into_iter(), &history, now?)))
        });
        let restarts = restarts.collect();
        // A host that is no longer an agent will not offer its volumes again.
        let has_left = |host: &&ClusterHost| {
            !host.runs("mesos-agent") && master.as_ref().is_some_and(|it| !it.is_active(&host.agent_name))
        };
        let retired = proof
            .cluster
            .hosts
            .iter()
            .filter(has_left)
            .map(|host| (host.agent_name.clone(), BTreeSet::new()));
        let volumes =
            of_masters(AGENTS).filter_map(read).flat_map(volumes_on_agents).chain(retired).collect();
        let has_no_role = marathon_role(proof.cluster).is_none();
        Some(Self {
            apps,
            master,
            now,
            endpoints: store::endpoints(proof),
            volumes,
            has_no_role,
            shortages: Shortages::of(proof),
            restarts,
        })
    }

    /// The application with this ID.
    pub fn app(&self, id: &str) -> Option<&App> {
        self.apps.iter().find(|app| app.id == id)
    }

    /// The restarts of an application in the last hour, as far as the elected master remembers them.
    pub fn restarts(&self, app: &str) -> &Restarts {
        static NONE: Restarts = Restarts::NONE;
        self.restarts.get(app).unwrap_or(&NONE)
    }

    /// How long before the snapshot the Marathon timestamp `time` was. Returns `None` if the snapshot's time is
    /// unknown, or if `time` is invalid.
    pub fn since(&self, time: &str) -> Option<Duration> {
        let passed = self.now?.duration_since(time.parse().ok()?);
        // Treat a timestamp in the future as zero elapsed time, because the Marathon leader's clock can be ahead of the
        // queried host's.
        Some(passed.try_into().unwrap_or_default())
    }
}

/// The Mesos role in which Marathon reserves resources. Without such a role, Marathon cannot create persistent volumes.
pub fn marathon_role(cluster: &Cluster) -> Option<&str> {
    cluster.running("marathon").find_map(|host| {
        host.vars.get("marathon_options")?["mesos_role"].as_str().filter(|role| !role.is_empty())
    })
}

/// Extracts the IDs of each agent's volumes from a master's `/slaves` response.
pub(super) fn volumes_on_agents(answer: Value) -> Vec<(String, BTreeSet<String>)> {
    let of_agent = |agent: &Value| {
        let reserved = agent["reserved_resources_full"].as_object()?.values().filter_map(Value::as_array);
        let ids = reserved.flatten().filter_map(|resource| resource["disk"]["persistence"]["id"].as_str());
        Some((agent["hostname"].as_str()?.to_owned(), ids.map(ToOwned::to_owned).collect()))
    };
    answer["slaves"].as_array().into_iter().flatten().filter_map(of_agent).collect()
}

/// The query for all applications with their tasks, if the host runs Marathon.
pub fn apps_question(host: &ClusterHost) -> Option<Question> {
    let port = host.port("marathon_port").filter(|_| host.runs("marathon"))?;
    Some(Question::Http(HttpRequest::get(host.interface(), port, APPS)))
}

pub(super) fn master_question(host: &ClusterHost, desired: &DesiredHost, path: &str) -> Option<Question> {
    let port = host.port("mesos_master_port").filter(|_| host.runs("mesos-master"))?;
    let probe = Probe::Http { path: path.to_owned(), contains: None };
    Some(Question::of_health(&desired.secured(HealthCheck { address: host.interface(), port, probe })))
}

fn clock(asked: &Asked<'_>) -> Option<Timestamp> {
    let seconds = asked.answer(&Question::Script(CLOCK.to_owned())).text()?;
    Timestamp::from_second(seconds.trim().parse().ok()?).ok()
}

pub(super) fn read<T: DeserializeOwned>(answer: &Answer) -> Option<T> {
    facts::json_as(&answer.body().ok()?)
}

/// Derives the application ID from a Marathon task ID. A task ID is the application ID with `_` for `/`, followed by a
/// dot and a unique part (`TaskIdRegex` of Marathon 1.1.2). From Marathon 1.6 on, the unique part contains more dots.
pub(crate) fn app_of(task: &str) -> Option<String> {
    let (app, _) = task.split_once(".instance-").or_else(|| task.rsplit_once('.'))?;
    (!app.is_empty()).then(|| format!("/{}", app.replace('_', "/")))
}

/// The maximum number of task IDs in an agent's response. A longer list is rejected as invalid.
const MOST_TASKS: usize = 5000;

/// Parses a host's task list, which is a count followed by the task IDs. Returns `None` if the host could not list its
/// tasks, or if the list is invalid or too long.
pub(crate) fn task_names(answer: &Answer) -> Option<BTreeSet<String>> {
    let text = answer.text()?;
    let mut words = text.split_whitespace();
    words.next()?.parse::<u64>().ok()?;
    let names: BTreeSet<String> = words.take(MOST_TASKS + 1).map(ToOwned::to_owned).collect();
    (names.len() <= MOST_TASKS && names.iter().all(|name| is_plain(name))).then_some(names)
}

/// Whether a name is safe to embed in a request to Marathon.
pub(crate) fn is_plain(name: &str) -> bool {
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-/".contains(letter))
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    pub(crate) fn http(body: &Value) -> Answer {
        Answer::Bytes(format!("HTTP/1.1 200 OK\r\n\r\n{body}").into_bytes())
    }

    pub(crate) fn typed<T: DeserializeOwned>(value: Value) -> T {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn an_agent_cannot_name_tasks_without_end() {
        let list = |count: usize| {
            let names: String = (0..count).map(|id| format!(" web.{id}")).collect();
            Answer::Bytes(format!("{count}{names}").into_bytes())
        };
        assert_eq!(task_names(&list(MOST_TASKS)).unwrap().len(), MOST_TASKS);
        assert!(task_names(&list(MOST_TASKS + 1)).is_none());
        assert!(task_names(&Answer::Bytes(br"1 web\n.5f1b".to_vec())).is_none());
    }

    #[test]
    fn tasks_name_their_applications() {
        let apps = ["shop_web.5f1b", "web.v2.5f1b", "web.instance-5f1b._app.1", "other"].map(app_of);
        let apps = apps.map(Option::unwrap_or_default);
        assert_eq!(apps, ["/shop/web", "/web.v2", "/web", ""]);
    }

    #[test]
    fn only_one_elected_master_counts() {
        let leader = http(&json!({"elected_time": 60.5, "orphan_tasks": [{"id": "web.a"}]}));
        let follower = http(&json!({"slaves": []}));
        assert_eq!(Master::elected([&follower, &leader]).unwrap().tasks, ["web.a".to_owned()].into());
        assert_eq!(Master::elected([&follower, &Answer::Nothing]).unwrap_err(), "no elected master responds");
        assert_eq!(
            Master::elected([&leader, &leader]).unwrap_err(),
            "more than one master claims to be the leader"
        );
    }
}
