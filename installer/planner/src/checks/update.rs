//! Checks a host that was last changed by a different version of the tool.

use super::{Input, Problem, Subject};
use crate::protections::{PROTECTIONS, Protection, Switch};
use config::resolve::Cluster;
use facts::finding::Level;
use model::diagnostic::few;

pub(super) fn update(input: &Input<'_>) -> Vec<Problem> {
    let Cluster { origin, copies, .. } = input.cluster;
    let mut problems = later_tool(input);
    problems.iter_mut().for_each(|problem| {
        problem.remedy += " To revert the host to this version, pass `--skip-check update`."
    });
    for subject in input.hosts.iter().filter(|subject| subject.plan.is_ok_and(|plan| plan.changes() > 0)) {
        let receipt = subject.facts.receipt.as_ref();
        let Some(receipt) = receipt.filter(|receipt| origin.is_later_than(&receipt.origin)) else {
            continue;
        };
        let mut remedy =
            "Read `calico-mesos-install docs changelog`, and rebuild the packages with this version."
                .to_owned();
        if !copies.is_empty() {
            remedy += &format!(
                " Compare your customised files with the built-in files that they override: {}.",
                few(copies)
            );
        }
        let seen = format!(
            "the host's files were written by version {} of the tool, and this is version {}",
            receipt.origin.version, origin.version
        );
        problems.push(subject.warn(seen, remedy));
        problems.extend(PROTECTIONS.iter().filter_map(|protection| lost(protection, input.cluster, subject)));
    }
    problems
}

/// Reports hosts whose files were written by a newer version of the tool. A host is reported even if it needs no
/// changes, because the run would still overwrite the tool version that is recorded on the host.
pub(super) fn later_tool(input: &Input<'_>) -> Vec<Problem> {
    let own = &input.cluster.origin;
    let problem = |subject: &Subject<'_>| {
        let later = &subject.facts.receipt.as_ref().filter(|it| it.origin.is_later_than(own))?.origin.version;
        let seen = format!(
            "the host's files were written by version {later} of the tool, but this is the older \
                 version {}",
            own.version
        );
        Some(subject.problem(Level::Failed, seen, format!("Upgrade the tool to {later} or later.")))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// Reports a protection that an earlier version turned on by default, and this one does not.
fn lost(protection: &Protection, cluster: &Cluster, subject: &Subject<'_>) -> Option<Problem> {
    let mut signs =
        protection.signs.iter().filter(|sign| sign.service.is_none_or(|role| subject.host.has(role)));
    let sign = signs.find(|sign| sign.switch(subject.desired, subject.facts) == Some(Switch::Off))?;
    let Protection { table, key, off, risk, .. } = protection;
    (!protection.is_default && protection.is_omitted(cluster, subject.host)).then(|| {
        subject.exclude(
            format!("this version would remove {}, so that {risk}", sign.path),
            format!("Set `{key}` in `[{table}]`: true keeps the protection, and {off} removes it."),
        )
    })
}
