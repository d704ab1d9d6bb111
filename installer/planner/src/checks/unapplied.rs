//! Refuses to restart a daemon of the site into settings that the plan does not show.

use super::{Input, Problem, Subject};
use crate::plan::Action;
use crate::takeover::unapplied_variables;
use facts::finding::Level;
use facts::running::Program;
use model::diagnostic::few;

pub(super) const UNAPPLIED: &str = "unapplied";

const HELP: &str = "Undo the edit, and leave the daemon running. If you have checked that a restart may apply it, pass \
     `--skip-check unapplied`.";

pub(super) fn problems(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().flat_map(|subject| of_takeover(subject).chain(of_site_agent(subject))).collect()
}

fn is_restarted(subject: &Subject<'_>, program: Program) -> bool {
    subject.plan.is_ok_and(|plan| plan.starts().any(|unit| unit.as_str() == program.unit()))
}

fn of_takeover<'a>(subject: &'a Subject<'_>) -> impl Iterator<Item = Problem> + 'a {
    let Subject { desired, facts, .. } = subject;
    let restarted = facts.running.services.iter().filter(|(program, _)| is_restarted(subject, **program));
    restarted.flat_map(move |(program, service)| {
        // An interrupted run may have written the file itself.
        let is_ours =
            |file: &&String| facts.receipt.iter().any(|it| it.files.keys().any(|own| own.as_str() == *file));
        let file = service.edited_file.as_ref().filter(|file| !is_ours(file));
        let file = file.map(|file| format!("{file} has changed since {program} started"));
        let variables =
            Some(few(unapplied_variables(desired, facts, *program))).filter(|names| !names.is_empty());
        let variables = variables
            .map(|names| format!("a drop-in gives {program} other values than it runs with: {names}"));
        file.into_iter().chain(variables).map(move |seen| subject.problem(Level::Failed, seen, HELP))
    })
}

/// A drain may stop the agent briefly.
fn of_site_agent(subject: &Subject<'_>) -> Option<Problem> {
    let why = subject.facts.values.get("site_agent_unapplied")?.trim();
    let mut steps = subject.plan.ok()?.steps.iter();
    let may_stop = steps.any(|step| matches!(step.action, Action::Drain(_) | Action::Reboot(_)));
    match why {
        "none" => None,
        _ if !may_stop && !is_restarted(subject, Program::MesosAgent) => None,
        "other-command" => Some(subject.warn(
            "the agent does not start through mesos-init-wrapper, so its flags after a restart are unknown",
            "Check that its unit and scripts have not changed since it started.",
        )),
        why => Some(subject.problem(
            Level::Failed,
            format!("a restart would change the site's agent: {why}"),
            HELP,
        )),
    }
}
