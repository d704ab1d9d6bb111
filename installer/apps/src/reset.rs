//! Warns about the persistent volumes on an agent before `reset` uninstalls the agent.

use facts::finding::{Finding, Level};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{commas, quantity, shortened};

use super::volumes::CHECK;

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
/// if the agent has no volumes. `is_deleted` reports whether the run deletes a path.
pub fn finding(host: &HostName, answer: &Answer, is_deleted: impl Fn(&str) -> bool) -> Option<Finding> {
    let warning = |seen: String| Finding::new(CHECK, Some(host), Level::Warned, seen);
    if let Answer::Failed { .. } = answer {
        let seen = format!("cannot list the agent's persistent volumes: {}", answer.absence_of_script());
        return Some(warning(seen).with_remedy(
            "Before you continue, check the `volumes` directory in the agent's work directory for data \
             that you need.",
        ));
    }
    let listed = answer.text()?;
    let (deleted, kept): (Vec<&str>, Vec<&str>) = listed.lines().partition(|path| is_deleted(path));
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
