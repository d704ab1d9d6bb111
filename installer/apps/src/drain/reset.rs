//! Reports what `reset` does to the persistent volumes on an agent.

use std::collections::BTreeSet;

use facts::finding::{Finding, Level};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{commas, quantity, shortened};

use crate::view::{app_of, task_names};
use crate::volumes::{self, CHECK};

/// The script that prints the directory of each persistent volume on an agent. Volumes that Marathon has released are
/// included, since their data can still be recovered.
const LIST: &str = r#"read -r work 2>/dev/null </etc/mesos-slave/work_dir
for volume in "${work:-/var/lib/mesos}"/volumes/roles/*/*; do
    if [ -d "$volume" ]; then printf '%s\n' "$volume"; fi
done"#;

/// The query that lists the agent's volumes.
pub fn question() -> Question {
    Question::Script(LIST.to_owned())
}

/// Builds a warning that lists the persistent volumes in `answer`, the agent's response to [`question`]. Returns `None`
/// if the agent has no volumes. `is_deleted` reports whether the run deletes a path. The others are not listed if the
/// agent `stays_in_use`.
pub fn finding(
    host: &HostName,
    answer: &Answer,
    stays_in_use: bool,
    is_deleted: impl Fn(&str) -> bool,
) -> Option<Finding> {
    let warning = |seen: String| Finding::new(CHECK, Some(host), Level::Warned, seen);
    if let Answer::Failed { .. } = answer {
        let seen = format!("cannot list the agent's persistent volumes: {}", answer.absence_of_script());
        return Some(warning(seen).with_remedy(
            "Before you continue, check the `volumes` directory in the agent's work directory for data \
             that you need.",
        ));
    }
    let listed = answer.text()?;
    let affected = listed.lines().filter(|path| !stays_in_use || is_deleted(path));
    let (deleted, kept): (Vec<&str>, Vec<&str>) = affected.partition(|path| is_deleted(path));
    let parts = [(deleted, "will be deleted"), (kept, "will stay on disk, unused by any task")];
    let parts = parts.into_iter().filter(|(paths, _)| !paths.is_empty()).map(|(paths, fate)| {
        format!("{} {fate}: {}", quantity(paths.len(), "persistent volume"), shortened(commas(paths), 4000))
    });
    let seen = parts.collect::<Vec<_>>().join("; ");
    (!seen.is_empty()).then(|| {
        warning(seen)
            .with_remedy("Before you continue, back up any data that you still need from these volumes.")
    })
}

/// The queries for [`killed_residents`]. `killed` is the script that lists the tasks that the reset kills.
pub fn resident_questions(killed: String) -> [Question; 2] {
    [config::shell::with_functions(volumes::LIST), killed].map(Question::Script)
}

/// Refuses to kill tasks with volumes on an agent that stays in the cluster. Marathon would relaunch them while the
/// agent restarts, which can lose the volumes. A reset must work on a broken host, so a missing response only warns.
pub fn killed_residents(host: &HostName, answers: &[Answer], is_accepted: bool) -> Option<Finding> {
    let unknown = || {
        let seen = "cannot determine whether the reset kills tasks with persistent volumes";
        let help = "Before you continue, scale the applications with volumes on this agent to 0.";
        Some(Finding::new(CHECK, Some(host), Level::Warned, seen).with_remedy(help))
    };
    let Some(ids) = answers.first().and_then(Answer::text) else { return unknown() };
    let owners = BTreeSet::from_iter(ids.split_whitespace().filter_map(volumes::owner));
    if owners.is_empty() {
        return None;
    }
    let Some(killed) = answers.get(1).and_then(task_names) else { return unknown() };
    let apps = BTreeSet::from_iter(killed.iter().filter_map(|task| app_of(task)));
    let whose = shortened(commas(apps.intersection(&owners)), 2000);
    let seen = format!("the reset kills the tasks of {whose}, which could lose their persistent volumes");
    let help = "Scale these applications to 0 for this run.";
    (!whose.is_empty()).then(|| volumes::loss(host, seen, help, is_accepted))
}
