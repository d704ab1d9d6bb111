//! Checks a host that was last changed by a different version of the tool.

use super::{Input, Problem, Subject};
use config::receipt::Receipt;
use config::resolve::Cluster;
use config::roles::Role;
use facts::finding::Level;
use model::diagnostic::{few, list};

pub(super) fn update(input: &Input<'_>) -> Vec<Problem> {
    let Cluster { origin, copies, roles, .. } = input.cluster;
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
        let roles = subject.host.roles.iter().filter_map(|name| roles.get(name.as_str()));
        problems.extend(roles.filter_map(|role| lost_protection(input.cluster, subject, receipt, role)));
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

/// Reports a role that would lose a key or password file although the inventory does not request that. This can happen
/// if a variable's default changed between versions of the tool.
fn lost_protection(
    cluster: &Cluster,
    subject: &Subject<'_>,
    receipt: &Receipt,
    role: &Role,
) -> Option<Problem> {
    let mut secrets =
        role.files.iter().filter(|file| file.secret).filter_map(|file| Some((file, file.path.fixed()?)));
    let (file, path) = secrets
        .find(|(_, path)| receipt.files.contains_key(*path) && !subject.desired.files.contains_key(*path))?;
    let switches =
        role.vars.keys().filter(|name| file.enabled_by.as_ref().is_none_or(|by| by.value == **name));
    let off = switches.filter(|name| subject.host.vars.get(*name).is_some_and(|value| *value == false));
    let (chosen, defaults): (Vec<_>, Vec<_>) =
        off.partition(|name| subject.host.written(cluster, name).is_some());
    if defaults.is_empty() && !chosen.is_empty() {
        return None;
    }
    let remedy = match defaults.is_empty() {
        true => "Compare the plan with `calico-mesos-install docs changelog`.".to_owned(),
        false => format!("Set {} in `[vars]`: true keeps the feature, false disables it.", list(defaults)),
    };
    Some(subject.exclude(
        format!("this version would remove {path}, which disables a security feature of `{}`", role.name),
        format!("{remedy} To accept the change, pass `--skip-check update`."),
    ))
}
