//! Persistent volumes, and the changes that cause their loss.
//!
//! An agent keeps its volumes across reboots and changes of its agent ID. However, Marathon 1.1.5 gives a volume only
//! to the task that the volume was created for, and only if Marathon has seen that task exit. A task that is lost with
//! its agent is replaced by a task with an empty volume (`LaunchedOnReservation` in Task.scala), which the role
//! `volume-gate` keeps from starting: it alone decides which volumes are in use. If Marathon does not know a volume's
//! task, it destroys the volume (OfferMatcherReconciler.scala).

pub(crate) mod health;
pub mod recovery;
mod scripts;
pub mod volume_file;

pub use crate::view::standings::Holder;
pub use scripts::Directory;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize as _;
use serde_json::Value;

use crate::view::standings::{Entry, Standing};
use crate::view::{App, Task, View, app_of, marathon_role, task_names};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, Level};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explanation, commas, few, shortened};

/// The name of the check that fails if a run would lose persistent volumes. With `--abandon-volumes`, the check only
/// warns.
pub const CHECK: &str = "volumes";

/// The file on an agent that specifies its work directory, which contains the volumes.
pub const DIRECTORY_SETTING: &str = "/etc/mesos-slave/work_dir";

/// The work directory that is searched for volumes if the file [`DIRECTORY_SETTING`] is missing.
pub const DEFAULT_DIRECTORY: &str = "/var/lib/mesos";

pub(super) const LIST: &str = include_str!("list.sh");

/// The script that prints when the Mesos agent got its current agent ID, as a Unix timestamp.
const ID_SINCE: &str = r#"read -r work </etc/mesos-slave/work_dir && stat -c %Y "$work/meta/slaves/latest""#;

/// For this long after Marathon creates a volume ID, the agent may not have the volume yet, so it is not reported as
/// missing. This is slightly more than the 20 s after which a reservation times out.
const RESERVING: Duration = Duration::from_secs(25);

/// Maps each agent's inventory name to the IDs of the applications that have persistent volumes on that agent.
pub type Owners = BTreeMap<String, BTreeSet<String>>;

/// How a run endangers the volumes of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Threat {
    /// The agent's tasks are lost, because the agent reboots or gets a new agent ID without being drained first.
    Undrained,
    /// The host stops being an agent. Its tasks wait until `apps recover` has copied their data.
    Retired,
    /// The agent moves to another work directory, or is removed from a cluster without `volume-gate`. In both cases,
    /// its volumes are left behind.
    Left,
    /// A restore resets Marathon's state to the given time. Marathon then forgets the tasks that were created after
    /// that time, and the task exits that happened after it.
    ///
    /// The master reports such an exit to Marathon again only if the task's agent still has the same agent ID
    /// (`_reconcileTasks` in master.cpp of 0.28.2). Otherwise, the task counts as lost.
    Forgotten(Timestamp),
}

impl View {
    /// Returns, for each agent, the IDs of the applications that have persistent volumes on it.
    pub fn owners(&self, cluster: &Cluster) -> Owners {
        let mut owners = Owners::new();
        for app in &self.apps {
            for task in app.tasks.iter().filter(|task| !task.local_volumes.is_empty()) {
                let host = cluster.agent(&task.host).map_or(task.host.as_str(), |host| host.name.as_str());
                owners.entry(host.to_owned()).or_default().insert(app.id.clone());
            }
        }
        owners
    }

    /// The IDs of the volumes that have data, but belong to no replica.
    pub fn orphaned_volumes(&self) -> BTreeSet<String> {
        let tasks = self.apps.iter().flat_map(|app| app.standings().tasks);
        tasks.filter(Entry::is_orphaned).flat_map(|entry| entry.holder.volumes).collect()
    }

    /// Whether a task is waiting for a volume that its agent no longer has. Marathon would wait forever.
    pub(super) fn misses_volume(&self, task: &Task) -> bool {
        let Some(present) = self.volumes.get(&task.host) else { return false };
        let is_made = |id: &str| created(id).zip(self.now).is_some_and(|(made, now)| made + RESERVING < now);
        let mut ids = task.local_volumes.iter().map(|volume| &volume.persistence_id);
        task.is_suspended() && ids.any(|id| is_made(id) && !present.contains(id))
    }
}

/// Reports the applications that had volumes on an agent at the time of a backup, but have none there now. `answers`
/// are the responses to [`Threat::questions`].
pub fn missed(host: &HostName, saved: &Owners, answers: &[Answer], is_accepted: bool) -> Option<Finding> {
    let volumes = answers.first()?.text()?;
    let present: BTreeSet<String> = volumes.split_whitespace().filter_map(owner).collect();
    let whose = shortened(commas(saved.get(host.as_str())?.difference(&present)), 2000);
    let seen = format!(
        "the agent no longer has the persistent volumes of {whose}, so the tasks that use them would \
             not start after the restore"
    );
    let remedy = "If the volume directories still exist, `apps recover` can recover the data afterwards: \
         docs/volumes.md#a-lost-volume.";
    (!whose.is_empty()).then(|| loss(host, seen, remedy, is_accepted))
}

/// The query for the volumes on which a task has started since `time`.
pub fn started_since(time: Timestamp) -> Question {
    let list = format!(
        r#"find_agent_work_dir
[ ! -d "$work/volumes/starts" ] || find "$work/volumes/starts" -type f -newermt @{} -printf '%f\n'"#,
        time.as_second()
    );
    Question::Script(config::shell::with_functions(&list))
}

/// Reports the applications that have run on a volume that was `orphaned` at the time of a backup. A restore would return
/// them to another. `answer` is the response to [`started_since`].
pub fn reused(
    host: &HostName,
    orphaned: &BTreeSet<String>,
    answer: &Answer,
    is_accepted: bool,
) -> Option<Finding> {
    let started = answer.text()?;
    let apps = BTreeSet::from_iter(started.lines().filter(|id| orphaned.contains(*id)).filter_map(owner));
    let whose = shortened(commas(apps), 2000);
    let seen = format!(
        "since the backup, tasks of {whose} have run on volumes that were orphaned then, so after the restore \
         Marathon would no longer use the data in these volumes"
    );
    (!whose.is_empty()).then(|| loss(host, seen, "Back up the data in these volumes first.", is_accepted))
}

/// Extracts the application ID from the ID of a persistent volume. For example, `shop_db#data#UUID` gives `/shop/db`.
pub(super) fn owner(id: &str) -> Option<String> {
    Some(format!("/{}", id.split_once('#')?.0.replace('_', "/")))
}

/// Describes each volume that Marathon releases when `app` is removed, one per line.
pub(crate) fn left_by_removal(cluster: &Cluster, app: &App) -> Vec<String> {
    let tasks = app.standings().tasks.into_iter().filter(|entry| entry.standing != Standing::Spare);
    let line = |Entry { holder, .. }| {
        format!("the volume on {} is released; its data stays in {}", holder.host, holder.paths(cluster))
    };
    tasks.map(line).collect()
}

/// Reports the applications that lose volumes because a restore continues without the agent `host`.
///
/// `known` says which applications have volumes on each agent. Its first entry comes from the backup, and its second
/// from the running Marathon. An entry is `None` if that information is unavailable.
pub fn of_absent(host: &ClusterHost, known: [Option<&Owners>; 2], is_accepted: bool) -> Option<Finding> {
    let apps = known.into_iter().flatten().filter_map(|owners| owners.get(host.name.as_str())).flatten();
    let apps: BTreeSet<&String> = apps.collect();
    let whose = match (known.contains(&None), apps.is_empty()) {
        (false, true) => return None,
        (false, false) => commas(apps),
        (true, false) => format!("{}, and of any other application with a volume there,", commas(apps)),
        (true, true) => "any application with a volume there".to_owned(),
    };
    let seen = format!(
        "the host is powered off, so the tasks of {} would lose their volumes",
        shortened(whose, 2000)
    );
    let remedy = "Power the host on. If you restore without it, only volumes that are older than the backup are \
         kept on its disk.";
    host.has("mesos-agent").then(|| loss(&host.name, seen, remedy, is_accepted))
}

/// Warns about the volumes on hosts that the inventory does not list. Marathon replaces them whether or not the run
/// continues, so a refusal would protect nothing.
pub fn of_unlisted(cluster: &Cluster, owners: &Owners) -> Option<Finding> {
    let unlisted = owners.iter().filter(|(host, _)| cluster.host(host).is_none());
    let places = few(unlisted.map(|(host, apps)| format!("{host} ({})", few(apps))));
    let seen = format!("persistent volumes remain on hosts outside the inventory: {places}");
    let remedy = "Once such an agent is gone, its tasks wait for their data. `apps recover` copies it only from \
         a host in the inventory, which may have `roles = []`: docs/volumes.md#a-lost-volume.";
    (!places.is_empty())
        .then(|| Finding::new(CHECK, None, Level::Warned, shortened(seen, 2000)).with_remedy(remedy))
}

pub(super) fn loss(host: &HostName, seen: String, remedy: &str, is_accepted: bool) -> Finding {
    match is_accepted {
        true => Finding::new(CHECK, Some(host), Level::Warned, seen),
        false => Finding::new(CHECK, Some(host), Level::Failed, seen)
            .with_remedy(format!("{remedy} Pass `--abandon-volumes` to accept the loss.")),
    }
}

/// Returns the reason why Marathon can neither change nor remove `app`, or `None` if it can. The reason is always a
/// lost task, because a deployment would wait forever for that task to exit (`StoppingBehavior` of Marathon 1.1.5).
/// Only lost tasks with volumes matter, because Marathon stops listing other lost tasks.
pub fn blocks_deployment(app: &Value) -> Option<Explanation> {
    let app = App::deserialize(app).ok()?;
    let task = app.tasks.iter().find(|task| task.has_lost_volumes())?;
    Some(Explanation::new(
        format!(
            "Marathon cannot finish a deployment of this application while it lists the lost task {}",
            shortened(task.id.clone(), 300)
        ),
        "run `apps recover` to recover the task's data, or add --release to release the volume: \
         docs/volumes.md#a-lost-volume",
    ))
}

impl App {
    /// Returns the tasks to stop when an app with persistent volumes is scaled down to `instances`. These are the tasks
    /// with the newest volumes.
    ///
    /// The tool chooses the tasks itself, because Marathon would stop the tasks that started last
    /// (ScalingProposition.scala of 1.1.5). After a restart, those can be the tasks with the oldest volumes.
    pub(super) fn surplus(&self, instances: u64) -> Vec<&Task> {
        let mut tasks: Vec<&Task> = self.live_tasks().filter(|task| !task.local_volumes.is_empty()).collect();
        tasks.sort_by_key(|task| Holder::of(task).created());
        tasks.into_iter().skip(usize::try_from(instances).unwrap_or(usize::MAX)).collect()
    }
}

/// The work directory of the cluster's first agent. A host that is no longer an agent is assumed to have had the same.
pub(crate) fn work_directory(cluster: &Cluster) -> &str {
    let mut agents = cluster.with_role("mesos-agent");
    agents.find_map(|agent| agent.vars.get("mesos_agent_work_dir")?.as_str()).unwrap_or(DEFAULT_DIRECTORY)
}

impl Holder {
    /// The time at which Marathon created the task's volumes.
    pub(crate) fn created(&self) -> Option<Timestamp> {
        created(self.volumes.first()?)
    }

    /// The directories of the task's volumes on its agent, for the operator.
    pub(crate) fn paths(&self, cluster: &Cluster) -> String {
        let own =
            cluster.agent(&self.host).and_then(|agent| agent.vars.get("mesos_agent_work_dir")?.as_str());
        let (work, role) =
            (own.unwrap_or_else(|| work_directory(cluster)), marathon_role(cluster).unwrap_or("*"));
        shortened(few(self.volumes.iter().map(|id| format!("{work}/volumes/roles/{role}/{id}"))), 2000)
    }
}

impl Threat {
    /// Builds three queries for an agent: for its persistent volumes, for its tasks, and for the time at which it got
    /// its agent ID. These queries work even while the masters are down.
    pub fn questions(desired: &DesiredHost) -> Vec<Question> {
        let listed_by = desired.unit_with_tasks().and_then(|unit| Some(&unit.tasks.as_ref()?.listed_by));
        let tasks = desired.facts.iter().filter(|fact| Some(&fact.name) == listed_by);
        let scripts = [config::shell::with_functions(LIST)]
            .into_iter()
            .chain(tasks.map(|fact| fact.script.to_string()));
        scripts.chain([ID_SINCE.to_owned()]).map(Question::Script).collect()
    }

    /// Reports the applications that would lose persistent volumes on `host` through this threat. `answers` are the
    /// host's responses to [`Threat::questions`]. The result is a failure, or only a warning if the operator has
    /// accepted the loss (`is_accepted`).
    pub fn finding(self, host: &HostName, answers: &[Answer], is_accepted: bool) -> Option<Finding> {
        let volumes = answers.first().and_then(Answer::text);
        let tasks = answers.get(1).and_then(task_names);
        let id_since = answers.get(2).and_then(|answer| answer.text()?.trim().parse().ok());
        let id_since = id_since.and_then(|seconds| Timestamp::from_second(seconds).ok());
        let whose = match &volumes {
            Some(volumes) => commas(self.affected_apps(volumes, tasks.as_ref(), id_since)),
            None => "any application (the host's volumes cannot be listed)".to_owned(),
        };
        if whose.is_empty() {
            return None;
        }
        let whose = shortened(whose, 2000);
        let (seen, remedy) = match self {
            Self::Undrained => (
                format!("without a drain, the tasks of {whose} may lose their volumes"),
                "Allow the agent to be drained, or scale these applications to 0 until the agent is back.",
            ),
            Self::Retired => {
                let seen =
                    format!("the tasks of {whose} stop, and their data stays in the agent's work directory");
                let help = "Afterwards, copy it to another agent with `apps recover`: docs/volumes.md#retire-a-host.";
                return Some(Finding::new(CHECK, Some(host), Level::Warned, seen).with_remedy(help));
            }
            Self::Left => (
                format!("the volumes of {whose} would be left behind in the agent's work directory"),
                "Back up the data in these volumes first, or move it: docs/volumes.md#retire-a-host.",
            ),
            Self::Forgotten(time) => (
                format!(
                    "since the backup from {time:.0}, tasks of {whose} have stopped or received new \
                     volumes, so after the restore Marathon would no longer use the data in their volumes"
                ),
                "Back up the data in these volumes first.",
            ),
        };
        Some(loss(host, seen, remedy, is_accepted))
    }

    /// The applications that would lose one of the listed `volumes`. `tasks` are the IDs of the agent's tasks, if the
    /// agent reported them. `id_since` is when the agent got its current ID.
    fn affected_apps(
        self,
        volumes: &str,
        tasks: Option<&BTreeSet<String>>,
        id_since: Option<Timestamp>,
    ) -> BTreeSet<String> {
        let running: Option<BTreeSet<String>> =
            tasks.map(|ids| ids.iter().filter_map(|id| app_of(id)).collect());
        let victim = |id: &str| {
            let app = owner(id)?;
            let is_hit = match self {
                Self::Undrained => running.as_ref().is_none_or(|running| running.contains(&app)),
                Self::Retired | Self::Left => true,
                Self::Forgotten(time) => {
                    let has_ended = running.as_ref().is_none_or(|running| !running.contains(&app));
                    let is_lost = has_ended && id_since.is_some_and(|since| since > time);
                    is_lost || created(id).is_none_or(|created| created >= time)
                }
            };
            is_hit.then_some(app)
        };
        volumes.split_whitespace().filter_map(victim).collect()
    }
}

/// The time at which Marathon created a volume, taken from the version 1 UUID (RFC 4122) at the end of its ID.
fn created(id: &str) -> Option<Timestamp> {
    /// The time from the beginning of the Gregorian calendar to 1970, in a UUID's units of 100 ns.
    const BEFORE_1970: i128 = 0x01b2_1dd2_1381_4000;
    let parts: Vec<&str> = id.rsplit('#').next()?.split('-').collect();
    let [low, middle, high, _, _] = parts[..] else { return None };
    let ticks = u64::from_str_radix(&format!("{}{middle}{low}", high.strip_prefix('1')?), 16).ok()?;
    Timestamp::from_nanosecond((i128::from(ticks) - BEFORE_1970) * 100).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two volumes: one created on 22 February 2022, the other a year later.
    const VOLUMES: &str =
        "2 shop_db#data#c232ab00-9414-11ec-b3c8-9f6bdeced846 queue#q#c232ab00-b2e6-11ed-b3c8-9f6bdeced846";

    fn finding(threat: Threat, volumes: &str, is_accepted: bool) -> Option<Finding> {
        let answers = [volumes, "2 shop_db.1 web.1"].map(|text| Answer::Bytes(text.into()));
        threat.finding(&"agent-1".parse().unwrap(), &answers, is_accepted)
    }

    #[test]
    fn each_threat_names_the_applications_that_it_hits() {
        let seen = |threat| finding(threat, VOLUMES, false).unwrap().seen;
        assert!(seen(Threat::Undrained).contains(" of /shop/db may"), "the other has no task");
        assert!(seen(Threat::Left).contains(" of /queue, /shop/db would"));
        let backup = |time: &str| Threat::Forgotten(time.parse().unwrap());
        assert!(seen(backup("2022-02-22T19:22:23Z")).contains(" of /queue have"));
        assert!(seen(backup("2022-02-22T19:22:21Z")).contains(" of /queue, /shop/db have"));
        assert_eq!(finding(backup("2024-01-01T00:00:00Z"), VOLUMES, false), None);
        assert_eq!(finding(Threat::Left, "0", false), None);
    }

    #[test]
    fn a_restore_loses_a_task_that_has_ended_on_an_agent_with_a_newer_id() {
        let seen = |id_since: &str| {
            let answers = [VOLUMES, "1 shop_db.1", id_since].map(|text| Answer::Bytes(text.into()));
            let backup = Threat::Forgotten(Timestamp::from_second(1_800_000_000).unwrap());
            backup.finding(&"agent-1".parse().unwrap(), &answers, false).map(|finding| finding.seen)
        };
        assert_eq!(seen("1799999999\n"), None);
        assert!(seen("1800000001\n").unwrap().contains(" of /queue have"));
    }

    #[test]
    fn a_restore_names_the_applications_whose_volumes_are_gone() {
        let seen = |apps: &[&str]| {
            let saved = [("agent-1".to_owned(), apps.iter().map(|app| (*app).to_owned()).collect())].into();
            missed(&"agent-1".parse().unwrap(), &saved, &[Answer::Bytes(VOLUMES.into())], false)
        };
        assert_eq!(seen(&["/shop/db"]), None);
        assert!(seen(&["/shop/db", "/notes"]).unwrap().seen.contains(" of /notes, so"));
    }

    #[test]
    fn a_restore_names_the_applications_that_have_returned_to_an_orphaned_volume() {
        let seen = |orphaned: &str| {
            let started = Answer::Bytes("shop_db#data#1\nqueue#q#2\n".into());
            reused(&"agent-1".parse().unwrap(), &[orphaned.to_owned()].into(), &started, false)
        };
        assert_eq!(seen("shop_db#data#3"), None);
        assert!(seen("queue#q#2").is_some_and(|it| it.fails() && it.seen.contains(" of /queue have")));
    }

    #[test]
    fn retiring_an_agent_needs_no_option() {
        assert_eq!(finding(Threat::Retired, VOLUMES, false).unwrap().level, Level::Warned);
    }

    #[test]
    fn a_loss_refuses_the_run_unless_it_is_accepted() {
        let level = |is_accepted| finding(Threat::Left, VOLUMES, is_accepted).unwrap().level;
        assert_eq!([false, true].map(level), [Level::Failed, Level::Warned]);
        assert!(Threat::Left.finding(&"agent-1".parse().unwrap(), &[], false).unwrap().fails());
    }
}
