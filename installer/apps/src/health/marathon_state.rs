//! Checks that Marathon has loaded its tasks, and that no application would keep it from loading them again.

use std::time::Duration;

use serde_json::Value;

use crate::definition::volume_ids::{self, fatal_character};
use crate::hosts::{Hosts, PAUSE};
use crate::marathon::ATTEMPTS;
use crate::marathon::api::Info;
use crate::view::read;
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, NamedCheck};
use facts::proof::Proof;
use facts::{Answer, HttpRequest, Question};
use model::diagnostic::few;

pub const CHECK: NamedCheck = NamedCheck {
    name: "marathon-state",
    about: "Marathon has loaded its tasks, and no application would keep it from loading them after an election",
};

/// Marathon's version; all definitions, which it serves even without its tasks; and a short list that needs the tasks.
const PATHS: [&str; 3] = ["/v2/info", "/v2/groups/apps", "/v2/tasks?status=staging"];

/// What a leading Marathon has loaded.
pub(crate) struct State {
    pub(crate) lists_tasks: bool,
    /// The IDs of the applications whose tasks it cannot load.
    unloadable: Vec<String>,
}

impl State {
    /// Parses the responses to [`questions`]. `None` without a leader, which other checks report.
    fn read(answers: &[&Answer]) -> Option<Self> {
        let [info, definitions, tasks] = answers else { return None };
        let fatal = fatal_character(&Info::read(&read(info)?).kind?);
        let definitions: Vec<Value> = read(definitions)?;
        let is_unloadable =
            |app: &&Value| volume_ids::parts(app).iter().any(|(_, part)| part.contains(fatal));
        let unloadable = definitions.iter().filter(is_unloadable).filter_map(|app| app["id"].as_str());
        Some(Self {
            lists_tasks: tasks.is_truncated() || tasks.body().is_ok(),
            unloadable: unloadable.map(ToOwned::to_owned).collect(),
        })
    }

    /// Queries the first instance that responds.
    pub(crate) fn query(cluster: &Cluster, hosts: &mut dyn Hosts, pause: Duration) -> Option<Self> {
        cluster.running("marathon").find_map(|host| {
            let answers = hosts.answers(&host.name, &questions(host), pause);
            Self::read(&Vec::from_iter(&answers))
        })
    }

    /// Like [`State::query`], but repeats the query while the tasks are missing: an overloaded Marathon drops requests.
    pub(crate) fn confirmed(cluster: &Cluster, hosts: &mut dyn Hosts) -> Option<Self> {
        let mut state = Self::query(cluster, hosts, Duration::ZERO)?;
        for _ in 1..ATTEMPTS {
            if !state.lists_tasks {
                state = Self::query(cluster, hosts, PAUSE).unwrap_or(state);
            }
        }
        Some(state)
    }

    fn finding(&self) -> Finding {
        let failure =
            |seen: String, help: &str| Finding::proof(CHECK.name, None, false, seen).with_remedy(help);
        let apps = few(&self.unloadable);
        match (self.lists_tasks, self.unloadable.is_empty()) {
            (true, true) => Finding::proof(CHECK.name, None, true, "Marathon can load its tasks"),
            (true, false) => failure(
                format!(
                    "Marathon will stop working at its next restart or election, because it cannot parse the \
                     volume IDs of {apps}"
                ),
                "Launch each application with no dot in its ID and `containerPath`, copy its data with `apps move`, \
                 and remove the old one.",
            ),
            (false, has_no_suspect) => failure(
                format!(
                    "Marathon cannot list its tasks, so it launches and replaces none{}",
                    if has_no_suspect {
                        String::new()
                    } else {
                        format!("; it cannot parse the volume IDs of {apps}")
                    }
                ),
                "If `journalctl -u marathon` has \"while loading tasks\", run `apps repair INVENTORY`.",
            ),
        }
    }
}

/// The queries for [`finding`]; none unless the host runs Marathon.
pub(crate) fn questions(host: &ClusterHost) -> Vec<Question> {
    let Some(port) = host.port("marathon_port").filter(|_| host.runs("marathon")) else { return Vec::new() };
    PATHS.map(|path| Question::Http(HttpRequest::get(host.interface(), port, path))).into()
}

/// The result of the check for `status` and `verify`.
pub(crate) fn finding(proof: &Proof<'_>) -> Option<Finding> {
    let states = proof.hosts.iter().filter_map(|asked| {
        State::read(&Vec::from_iter(questions(asked.host).iter().map(|question| asked.answer(question))))
    });
    states.max_by_key(|state| state.lists_tasks).map(|state| state.finding())
}

/// The failure that must refuse a run which causes a Marathon election.
pub fn obstacle_to_election(cluster: &Cluster, hosts: &mut dyn Hosts) -> Option<Finding> {
    Some(State::confirmed(cluster, hosts)?.finding()).filter(Finding::fails)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::AppDefinition;
    use crate::view::App;

    fn errors(id: &str, volume: serde_json::Value, marathon: &str) -> String {
        let app = json!({"id": id, "cmd": "x", "container": {"type": "MESOS", "volumes": [volume]}});
        let adapted = AppDefinition::try_from(app).unwrap().for_marathon(&marathon.parse().unwrap());
        adapted.err().map(|error| error.wrong.join("\n")).unwrap_or_default()
    }

    #[test]
    fn a_volume_id_that_marathon_cannot_parse_is_rejected() {
        let persistent = |path: &str| json!({"containerPath": path, "persistent": {"size": 1}});
        insta::assert_snapshot!(errors("/example.org/db", persistent("db.d"), "1.1.5"), @r"
        /container/volumes/0/containerPath: remove the `.` from `db.d`: Marathon 1.1.5 cannot load a persistent volume with it, and would stop working at its next election
        /id: remove the `.` from `example.org`: Marathon 1.1.5 cannot load a persistent volume with it, and would stop working at its next election
        ");
        for marathon in ["1.1.5", "1.3.0"] {
            assert!(errors("/db", persistent("a_#b"), marathon).contains("remove the `#`"), "{marathon}");
        }
        assert_eq!(errors("/db.example.org", persistent("db.d"), "1.3.0"), "");
        assert_eq!(errors("/shop/../db", persistent("my_data-1"), "1.1.5"), "");
        assert_eq!(errors("/db.example.org", json!({"containerPath": "/a.d", "hostPath": "b"}), "1.1.5"), "");
    }

    #[test]
    fn a_repaired_volume_id_leads_to_its_directory() {
        let app = App::read(&json!({"tasks": [{"localVolumes": [{"persistenceId": "db/org#conf/d#1"}]}]}));
        assert_eq!(app.unwrap().tasks[0].local_volumes[0].persistence_id, "db.org#conf.d#1");
    }
}
