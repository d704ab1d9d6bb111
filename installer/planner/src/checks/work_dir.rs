//! Warns about agents and masters whose work directory the system may clean.

use super::{Input, Problem, Subject};

/// Each role, what its directory holds, and how to move it.
const ROLES: [(&str, &str, &str); 2] = [
    (
        "mesos-agent",
        "the agent's ID and volumes are",
        "When the agent has no volumes, change `mesos_agent_work_dir`: `apply` then drains the agent, and gives it a \
         new ID.",
    ),
    (
        "mesos-master",
        "the master's registry is",
        "After the first run, stop the master, move the directory, and apply the new `mesos_master_work_dir`, on \
         one host at a time. With a single master, no task starts meanwhile.",
    ),
];

pub(super) fn temporary(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().flat_map(of_host).collect()
}

fn of_host(subject: &Subject<'_>) -> impl Iterator<Item = Problem> {
    ROLES.into_iter().filter_map(|(role, content, help)| {
        let directory = subject.host.tmp_work_dir(role)?;
        Some(
            subject.warn(format!("{content} in {directory}, which is cleaned periodically or at boot"), help),
        )
    })
}
