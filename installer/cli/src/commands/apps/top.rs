//! `apps top` and `policy --blocked`, which watch the running tasks.

use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{json_line, print, println, show_usage};
use crate::support::host_args::HostArgs;
use apps::commands::CommandError;
use model::diagnostic::Explanation;

pub(super) fn run(common: &Common, hosts: &HostArgs) -> Result<Exit, Failure> {
    with_hosts(common, hosts, "apps top", Kind::Inspect, |session, prepared| {
        let view = session.view().map_err(CommandError::Unavailable)?;
        let usage = session.usage(&view, &prepared.agents());
        if common.json {
            usage.apps.iter().for_each(|app| json_line(Answer::AppUsage(app)));
            usage.agents.iter().for_each(|agent| json_line(Answer::AgentUsage(agent)));
        } else {
            print!("{}", show_usage(&usage));
        }
        require_all(usage.agents.into_iter().filter_map(|agent| Some(agent.error?.into())))?;
        Ok(Vec::new())
    })
}

pub(in crate::commands) fn blocked(common: &Common, hosts: &HostArgs) -> Result<Exit, Failure> {
    let mut is_any = false;
    let exit = with_hosts(common, hosts, "policy --blocked", Kind::Inspect, |session, prepared| {
        let view = session.view().map_err(CommandError::Unavailable)?;
        let (count, errors) = session.report_blocked(&view, &prepared.agents(), |_| true);
        require_all(errors)?;
        is_any = count > 0;
        if !is_any && !common.json {
            println!(
                "No task tried a TCP connection without a response in these seconds. UDP is not watched."
            );
        }
        Ok(Vec::new())
    })?;
    Ok(if is_any && exit == Exit::Done { Exit::HostFailed } else { exit })
}

fn require_all(errors: impl IntoIterator<Item = Explanation>) -> Result<(), Failure> {
    Explanation::all(errors).map_or(Ok(()), |why| Err(Failure::new(Exit::HostFailed, why)))
}
