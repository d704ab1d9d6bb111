//! Checks of changes to the members of running ensembles.

use std::collections::{BTreeMap, BTreeSet};

use super::{Input, Problem, Subject};
use crate::components;
use crate::facts::{Answer, Facts, Question, UnitFacts};
use crate::finding::{Finding, Level};
use crate::membership::{Membership, View, in_receipt};
use crate::resolve::{Cluster, ClusterHost, ListedMember, Member, majority};
use crate::roles::{PathRef, Role};
use model::diagnostic::Spanned;
use model::{HostName, UnitName};

pub(super) fn membership(input: &Input<'_>) -> Vec<Problem> {
    let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
    Membership::all(input.cluster, &facts).flat_map(|ensemble| of_ensemble(input, &ensemble)).collect()
}

/// The ensembles whose existing members are not the inventory's, for missions that cannot change members.
pub fn other_members(input: &Input<'_>) -> Vec<Finding> {
    let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
    let finding = |ensemble: Membership<'_>| {
        let unasked = ensemble.unasked();
        let new = ensemble.joining().into_iter().map(|member| &member.name);
        let new = new.filter(|name| !unasked.contains(&name.as_str()));
        let leaving = ensemble.leaving();
        let has_others = |view: &View| {
            view.quorum.is_some_and(|quorum| usize::from(quorum) != ensemble.wanted.quorum)
                || view.knows.iter().any(|known| leaving.contains(&known))
        };
        let witnesses = ensemble.views().filter(|(_, view)| has_others(view)).map(|(host, _)| host);
        let host = new.chain(ensemble.moved.iter().copied()).chain(witnesses).next()?;
        let seen = format!("{} has other members than the inventory", ensemble.role.name);
        let remedy = "Run `apply`, which changes members one after another: with earlier files the ensemble could split.";
        Some(Finding::new("membership", Some(host), Level::Failed, seen).with_remedy(remedy))
    };
    Membership::all(input.cluster, &facts).filter_map(finding).collect()
}

/// Whether an ensemble has more than one member, or may have.
pub(super) fn has_peers(input: &Input<'_>, role: &Role) -> bool {
    let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
    let ensemble = Membership::all(input.cluster, &facts).find(|ensemble| ensemble.role.name == role.name);
    ensemble.is_none_or(|ensemble| ensemble.old().len() != 1)
}

fn of_ensemble(input: &Input<'_>, ensemble: &Membership<'_>) -> Vec<Problem> {
    let role = &ensemble.role.name;
    let problem = |host: &HostName, seen: String, remedy: String| Problem {
        host: Some(host.clone()),
        level: Level::Failed,
        seen,
        remedy,
    };
    let mut problems = split(ensemble);
    let old = ensemble.old();
    for (host, member, view) in &ensemble.hosts {
        let has = view.as_ref().filter(|_| old.contains(member)).and_then(|view| view.number);
        if let (Some(has), Some(given)) = (has, ensemble.given(host).filter(|given| Some(*given) != has)) {
            let seen = format!("it is number {has} of {role}, and the inventory would make it {given}");
            let remedy = format!("Give it the number {has}: a member keeps its number as long as it lives.");
            problems.push(problem(&host.name, seen, remedy));
        }
    }
    problems.extend(elsewhere(input, ensemble));
    problems.extend(still_needed(input, ensemble));
    if !problems.is_empty() {
        return problems;
    }
    let serves = ensemble.views().any(|(_, view)| view.serves);
    if let ([first, _, ..], true) = (ensemble.moved.as_slice(), serves && ensemble.has_lists()) {
        let moved = ensemble.moved.iter().map(|host| host.as_str()).collect::<Vec<_>>().join(", ");
        let seen =
            format!("{moved} have other addresses in the inventory than in the running {role} ensemble");
        let remedy = "Change the address of one member, run `apply`, and then change the next one: with new addresses on \
                      several of them, the members could not find one another.";
        return vec![problem(first, seen, remedy.to_owned())];
    }
    if old.is_empty() {
        return earlier_data(input, ensemble);
    }
    let (new, leaving, unasked) = (ensemble.joining(), ensemble.leaving(), ensemble.unasked());
    if new.is_empty() && leaving.is_empty() {
        return Vec::new();
    }
    let about = new.first().or(old.first()).map(|member| &member.name);
    if let (true, [alone], false) = (ensemble.has_lists(), old.as_slice(), unasked.is_empty()) {
        let seen = format!(
            "{role} runs on {} alone and pauses until the new members serve with it, and there is no report from {}",
            alone.name,
            unasked.join(", ")
        );
        let remedy = format!("Repair {}, and run without `--limit`.", unasked.join(", "));
        return about.map(|host| problem(host, seen, remedy)).into_iter().collect();
    }
    let component = components::ALL.iter().find(|component| component.role() == role.as_str());
    let Some(mut remedy) = component.and_then(|component| component.refuses(ensemble)) else {
        return Vec::new();
    };
    if ensemble.views().filter(|(_, view)| view.serves).count() > 1 {
        remedy += " If several members are lost for good, go on with the others first: take the lost ones out of the inventory, \
                   run `apply` with `--skip-check quorum`, and add new members afterwards.";
    }
    let names = |names: Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let known = ensemble.known().into_iter().map(|known| known.address.clone()).collect();
    let wanted = ensemble.wanted.members.iter().map(|member| member.address.clone()).collect();
    let seen =
        format!("{role} runs with the members {}, and the inventory has {}", names(known), names(wanted));
    about.map(|host| problem(host, seen, remedy)).into_iter().collect()
}

/// An ensemble that would begin anew, although a host that was not asked or has lost the role may have its data. If all data
/// is lost, that is only a warning.
fn earlier_data(input: &Input<'_>, ensemble: &Membership<'_>) -> Vec<Problem> {
    let (role, unasked) = (&ensemble.role.name, ensemble.unasked());
    // The run starts none of the members.
    if unasked.len() == ensemble.hosts.len() {
        return Vec::new();
    }
    let is_installed =
        |subject: &Subject<'_>| subject.facts.receipt.as_ref().is_some_and(|receipt| !receipt.unconfirmed);
    // With `--limit`, the members may run on hosts that are not asked.
    let is_left_out = |name: &&str| {
        let asked = input.hosts.iter().map(|subject| &subject.host.name);
        !asked.chain(input.missing.iter().map(|desired| &desired.host)).any(|host| host.as_str() == *name)
    };
    if unasked.iter().any(is_left_out) || !unasked.is_empty() && input.hosts.iter().any(is_installed) {
        let unasked = unasked.join(", ");
        let seen = format!(
            "it would start a new {role} ensemble, while {unasked} was not asked and may have the data"
        );
        let remedy = format!(
            "Repair {unasked}, and run without `--limit`. If it has never run {role}, add `--skip-check membership`."
        );
        let problem = |host: &ClusterHost| Problem {
            host: Some(host.name.clone()),
            level: Level::Failed,
            seen: seen.clone(),
            remedy: remedy.clone(),
        };
        let asked = ensemble.hosts.iter().filter(|(.., view)| view.is_some());
        return asked.map(|(host, ..)| problem(host)).collect();
    }
    let seen =
        format!("it had the role {role} and may have the data, and the members would start a new ensemble");
    let remedy = "Restore the data on a member, from there or from a backup (docs/members.md). To begin without it, `reset` this \
                  host with `--limit`, or add `--skip-check membership`.";
    let former = input.hosts.iter().filter(|subject| subject.leaves(role.as_str()));
    let former = former.map(|subject| subject.problem(Level::Failed, seen.clone(), remedy));
    let was_member = |subject: &&Subject<'_>| {
        subject.host.has(role.as_str())
            && !unasked.contains(&subject.host.name.as_str())
            && is_installed(subject)
            && in_receipt(subject.facts, ensemble.role).next().is_some()
    };
    let emptied = input.hosts.iter().find(was_member).map(|subject| {
        let seen = format!("no member of {role} has its data any more, so the ensemble begins anew, empty");
        subject.problem(Level::Warned, seen, "To keep the data, restore a backup first (docs/members.md).")
    });
    former.chain(emptied).collect()
}

/// Running members without data in the inventory's folder: they would start again without what they have. One of ours that is not
/// healthy may wait for the data of the others.
fn elsewhere<'a>(input: &'a Input<'_>, ensemble: &'a Membership<'_>) -> impl Iterator<Item = Problem> + 'a {
    let role = ensemble.role;
    let has_data = |subject: &Subject<'_>| {
        let is_ours = |unit: &UnitName| {
            subject.facts.receipt.as_ref().is_some_and(|receipt| receipt.units.contains(unit))
        };
        let is_well = |unit: &UnitName| {
            subject.facts.units.get(unit).is_some_and(UnitFacts::is_running)
                && subject.plan.is_ok_and(|plan| !plan.unhealthy.contains(unit) || !is_ours(unit))
        };
        role.units.iter().filter(|unit| unit.quorum).any(|unit| is_well(&unit.name))
    };
    let name = |folder: &Spanned<PathRef>| match &folder.value {
        PathRef::Path(path) => path.to_string(),
        PathRef::Var(name) => format!("`{name}`"),
    };
    let empty = ensemble.hosts.iter().filter(|(.., view)| view.as_ref() == Some(&View::default()));
    empty.filter_map(move |(host, ..)| {
        let subject = input.hosts.iter().find(|subject| subject.host.name == host.name)?;
        let folders: Vec<String> = role.data.iter().map(name).collect();
        let folders = folders.join(", ");
        let seen = format!("{} runs with another data folder than {folders} of the inventory", role.name);
        let remedy = format!(
            "Write the folder that it uses as {folders}. To move the data, stop the service, move the folder, and run again."
        );
        has_data(subject).then(|| subject.exclude(seen, remedy))
    })
}

/// Running members that the run would stop although the remaining ones cannot do without them.
fn still_needed(input: &Input<'_>, ensemble: &Membership<'_>) -> Vec<Problem> {
    let (role, old) = (&ensemble.role.name, ensemble.old());
    let leaving: Vec<&str> = (input.hosts.iter().filter(|subject| subject.stops_member(role.as_str())))
        .map(|subject| subject.host.name.as_str())
        .collect();
    let first = input.hosts.iter().find(|subject| Some(&subject.host.name.as_str()) == leaving.first());
    let Some(host) = first else { return Vec::new() };
    let is_planned = |name: &HostName| {
        input.hosts.iter().any(|subject| subject.host.name == *name && subject.plan.is_ok())
    };
    // The spare stops only after all remaining members are healthy, and some may wait for their new list.
    let is_spare =
        ensemble.spare().is_some_and(|(host, spare)| spare.stopped_before == 0 && leaving == [host.as_str()]);
    let is_ready = |member: &Member, view: &Option<View>| {
        let is_well = view.as_ref().is_some_and(|view| view.serves || is_spare || !old.contains(&member));
        is_well && is_planned(&member.name)
    };
    let missing = ensemble.hosts.iter().filter(|(_, member, view)| !is_ready(member, view));
    let missing: Vec<&str> = missing.map(|(host, ..)| host.name.as_str()).collect();
    let known = ensemble.known();
    let before = known.len().max(old.len() + leaving.len());
    let emptied = ensemble.joining().into_iter().find(|member| known.iter().any(|known| known.is(member)));
    // Several remaining members restart one after another, and must be able to follow a leader with the old list.
    let too_few = (2..majority(before)).contains(&ensemble.hosts.len());
    let (why, remedy) = if !missing.is_empty() {
        let missing = missing.join(", ");
        let why = format!("{missing} does not serve or was not asked");
        let remedy = format!(
            "Repair {missing}, and run without `--limit`. If it waits for members that were stopped, give their hosts the role \
             back for one run."
        );
        (why, remedy)
    } else if is_spare {
        return Vec::new();
    } else if old.is_empty() || ensemble.has_lists() && (old.len() + 1 < majority(before) || too_few) {
        // The last one leaves while it is healthy, which takes a majority of the old members.
        let why = format!("only {} of {before} members would remain", old.len());
        let remedy = "Take at most two hosts away at a time, and only after new members have joined: give the others the role \
                      back for now.";
        (why, remedy.to_owned())
    } else if let Some(emptied) = emptied.filter(|_| ensemble.has_lists() && old.len() < majority(before)) {
        // A `Repair` cannot come first, and the others are no majority of the members that they know.
        let why = format!("{} has lost its data", emptied.name);
        (why, format!("Give the leaving hosts their roles back for one run, which repairs {}.", emptied.name))
    } else {
        return Vec::new();
    };
    let seen = format!("{role} would be stopped on {}, and {why}", leaving.join(", "));
    // Members that the run does not change keep the lists that they have. Any host can claim to be one that leaves.
    let is_changed = |host: &ClusterHost| {
        let changes = |subject: &Subject<'_>| subject.plan.is_ok_and(|plan| plan.changes() > 0);
        input.hosts.iter().any(|subject| subject.host.name == host.name && changes(subject))
    };
    if ensemble.hosts.iter().any(|(host, ..)| is_changed(host)) {
        return vec![host.problem(Level::Failed, seen, remedy)];
    }
    let leaving = input.hosts.iter().filter(|subject| leaving.contains(&subject.host.name.as_str()));
    leaving.map(|subject| subject.exclude(seen.clone(), remedy.clone())).collect()
}

/// The removed members that must be stopped, each with a question that tests it.
fn leaving<'a>(ensemble: &'a Membership<'_>) -> Vec<(&'a ListedMember, Question)> {
    let port = ensemble.wanted.members.first().map(|member| member.port).unwrap_or_default();
    let leaving = ensemble.leaving().into_iter().filter(|_| ensemble.has_lists());
    let question =
        |known: &'a ListedMember| (known, Question::Connect { address: known.address.clone(), port });
    leaving.map(question).collect()
}

/// The questions about removed members, for the first remaining one of each ensemble.
pub(super) fn questions(
    cluster: &Cluster,
    facts: &BTreeMap<&HostName, &Facts>,
) -> BTreeMap<HostName, Vec<Question>> {
    let mut questions: BTreeMap<HostName, Vec<Question>> = BTreeMap::new();
    for ensemble in Membership::all(cluster, facts) {
        if let Some(first) = ensemble.old().first() {
            let removed = leaving(&ensemble).into_iter().map(|(_, question)| question);
            questions.entry(first.name.clone()).or_default().extend(removed);
        }
    }
    questions
}

/// Removed members that are still running.
pub(super) fn left(input: &Input<'_>) -> Vec<Problem> {
    let facts = input.hosts.iter().map(|subject| (&subject.host.name, subject.facts)).collect();
    let mut problems = Vec::new();
    for ensemble in Membership::all(input.cluster, &facts) {
        let Some(host) = ensemble.old().first().map(|member| &member.name) else { continue };
        let Some((_, answers)) = input.asked().find(|(subject, _)| subject.host.name == *host) else {
            continue;
        };
        let said = |question: &Question| {
            answers.iter().any(|(asked, answer)| asked == question && matches!(answer, Answer::Bytes(_)))
        };
        // This run stops it, if its host has no role but is in the inventory.
        let stops = |known: &ListedMember| {
            let mut hosts = input.hosts.iter().filter(|subject| subject.leaves(ensemble.role.name.as_str()));
            hosts.any(|subject| known.is_on(subject.host))
        };
        let running =
            leaving(&ensemble).into_iter().filter(|(known, question)| said(question) && !stops(known));
        let running: Vec<&str> = running.map(|(known, _)| known.address.as_str()).collect();
        let units: Vec<&str> = ensemble.role.units.iter().map(|unit| unit.name.as_str()).collect();
        if !running.is_empty() {
            let role = &ensemble.role.name;
            problems.push(Problem {
                host: Some(host.clone()),
                level: Level::Failed,
                seen: format!(
                    "the inventory no longer has {role} on {}, and it runs there",
                    running.join(", ")
                ),
                remedy: format!(
                    "Keep these hosts in the inventory for one more run, with `roles = []`: it stops them in the right order. Or \
                     stop it there, on one host after another: `systemctl disable --now {}`. Then run again.",
                    units.join(" ")
                ),
            });
        }
    }
    problems
}

/// The leader and a follower of another one: neither has the other in the list that it runs with.
fn strangers<'a>(ensemble: &Membership<'a>) -> Option<[&'a HostName; 2]> {
    let views = ensemble.hosts.iter().filter_map(|(_, member, view)| Some((*member, view.as_ref()?)));
    let mut serving = views.filter(|(_, view)| view.serves && !view.is_outdated);
    let (leader, of_leader) = serving.clone().find(|(_, view)| view.leads)?;
    let knows = |view: &View, member: &Member| view.knows.iter().any(|known| known.is(member));
    let (other, _) = serving.find(|(member, view)| {
        !view.leads && knows(view, member) && !knows(view, leader) && !knows(of_leader, member)
    })?;
    Some([&leader.name, &other.name])
}

/// A split ensemble: each part may be healthy by itself.
fn split(ensemble: &Membership<'_>) -> Vec<Problem> {
    let role = &ensemble.role.name;
    let mut parts: BTreeMap<&str, Vec<&HostName>> = BTreeMap::new();
    for (host, view) in ensemble.views() {
        parts.entry(view.cluster.as_deref().unwrap_or_default()).or_default().push(host);
    }
    parts.remove("");
    let leaders: BTreeSet<&HostName> =
        ensemble.views().filter(|(_, view)| view.leads).map(|(host, _)| host).collect();
    let names = |hosts: &mut dyn Iterator<Item = &&HostName>| {
        hosts.map(|host| host.as_str()).collect::<Vec<_>>().join(", ")
    };
    let seen = if parts.len() > 1 {
        let parts = parts.iter().map(|(id, hosts)| format!("{} in {id}", names(&mut hosts.iter())));
        format!(
            "{role} is split into clusters that do not know one another: {}",
            parts.collect::<Vec<_>>().join("; ")
        )
    } else if leaders.len() > 1 {
        format!("{role} is split: {} lead at once", names(&mut leaders.iter()))
    } else if let Some([leader, other]) = strangers(ensemble) {
        format!("{role} is split: {other} serves, and it and the leader {leader} do not know each other")
    } else {
        return Vec::new();
    };
    let remedy = "Find out which part has the data that clients need, stop the service on the others, move their data away, and \
                  run again: they join as new members.";
    let host = ensemble.views().map(|(host, _)| host).next();
    host.map(|host| Problem {
        host: Some(host.clone()),
        level: Level::Failed,
        seen,
        remedy: remedy.to_owned(),
    })
    .into_iter()
    .collect()
}
