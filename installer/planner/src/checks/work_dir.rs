//! Warns about agents whose work directory the system may clean.

use super::{Input, Problem, Subject};

const HELP: &str = "When the agent has no volumes, change `mesos_agent_work_dir`: `apply` then drains the agent, and \
     gives it a new ID.";

pub(super) fn temporary(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().filter_map(of_host).collect()
}

fn of_host(subject: &Subject<'_>) -> Option<Problem> {
    let directory = subject.host.tmp_work_dir()?;
    let seen =
        format!("the agent's ID and volumes are in {directory}, which is cleaned periodically or at boot");
    Some(subject.warn(seen, HELP))
}
