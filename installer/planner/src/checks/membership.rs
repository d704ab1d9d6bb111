//! Checks of membership changes in running ensembles.

use std::collections::BTreeMap;

use super::{Input, Problem, Subject};
use crate::ensemble::{Refusal, Roster, in_receipt};
use config::resolve::{Cluster, ListedMember};
use config::roles::{PathRef, Role};
use facts::finding::{Finding, Level};
use facts::{Answer, Facts, Question};
use model::diagnostic::{Spanned, commas};
use model::{HostName, UnitName};

impl Input<'_> {
    fn rosters(&self) -> Vec<Roster<'_>> {
        Roster::all(self.cluster, &self.hosts.iter().map(|it| (&it.host.name, it.facts)).collect())
    }
}

fn failed(Refusal { host, seen, remedy }: Refusal) -> Problem {
    Problem { host: Some(host), level: Level::Failed, seen, remedy }
}

pub(super) fn membership(input: &Input<'_>) -> Vec<Problem> {
    let of_roster = |roster: &Roster<'_>| {
        let conflicts = roster.conflicts().into_iter().map(failed);
        let problems: Vec<Problem> =
            conflicts.chain(wrong_data_directory(input, roster)).chain(still_needed(input, roster)).collect();
        match problems.is_empty() {
            false => problems,
            true if roster.old().is_empty() => would_start_empty(input, roster),
            true => roster.refusal().into_iter().map(failed).collect(),
        }
    };
    input.rosters().iter().flat_map(of_roster).collect()
}

/// Reports ensembles whose current members differ from the inventory. Used by commands that cannot change membership.
pub fn other_members(input: &Input<'_>) -> Vec<Finding> {
    let finding = |it: Refusal| {
        Finding::new("membership", Some(&it.host), Level::Failed, it.seen).with_remedy(it.remedy)
    };
    input.rosters().iter().filter_map(Roster::other_members).map(finding).collect()
}

/// Whether an ensemble has, or might have, more than one member.
pub(super) fn has_peers(input: &Input<'_>, role: &Role) -> bool {
    input.rosters().iter().all(|roster| roster.role.name != role.name || roster.old().len() != 1)
}

/// Reports an ensemble that the run would start empty, although its data may still exist. The data may be on a host
/// that was not queried, on a host that no longer has the role, or in a backup.
///
/// In one case the check only warns: all members have lost their data, and backups do not fully cover that data.
fn would_start_empty(input: &Input<'_>, ensemble: &Roster<'_>) -> Vec<Problem> {
    let (role, unasked) = (&ensemble.role.name, ensemble.unreachable());
    let unasked: Vec<&str> = unasked.iter().map(|member| member.name.as_str()).collect();
    // No member was queried, so the run starts none of them and there is nothing to report.
    if unasked.len() == ensemble.wanted.members.len() {
        return Vec::new();
    }
    let is_installed =
        |subject: &Subject<'_>| subject.facts.receipt.as_ref().is_some_and(|receipt| !receipt.unconfirmed);
    // With `--limit`, the members may be running on hosts that were not queried.
    let is_left_out = |name: &&str| input.leaves_out(name);
    if unasked.iter().any(is_left_out) || !unasked.is_empty() && input.hosts.iter().any(is_installed) {
        let names = unasked.join(", ");
        let seen = format!(
            "the run would start a new, empty {role} ensemble, but the existing data may be on {names}, \
             which the tool did not query"
        );
        let remedy = format!(
            "Repair {names}, and run without `--limit`. If {role} has never run there, pass `--skip-check \
             membership`."
        );
        let asked = ensemble.wanted.members.iter().filter(|member| !unasked.contains(&member.name.as_str()));
        let asked = asked.filter_map(|member| input.subject(&member.name));
        return asked.map(|subject| subject.problem(Level::Failed, &seen, &remedy)).collect();
    }
    let seen = format!(
        "this former {role} host may still have the ensemble's data, but the new members would start \
         without that data"
    );
    let remedy = "Restore the data on a member, from this host or from a backup \
         (docs/emergencies.md#erased-masters). To start without the data, run `reset` with `--limit` set \
         to this host, or pass `--skip-check membership`.";
    let former = input.hosts.iter().filter(|subject| subject.leaves(role.as_str()));
    let former = former.map(|subject| subject.problem(Level::Failed, seen.clone(), remedy));
    let was_member = |subject: &&Subject<'_>| {
        subject.host.has(role.as_str())
            && !unasked.contains(&subject.host.name.as_str())
            && is_installed(subject)
            && in_receipt(subject.facts, ensemble.role).next().is_some()
    };
    let emptied = input.hosts.iter().find(was_member).map(|subject| {
        let seen = format!("all {role} members have lost their data, so the ensemble would start empty");
        if ensemble.role.backup.as_ref().is_some_and(|backup| backup.omits.is_none()) {
            let remedy = "Run `restore` with a backup (docs/emergencies.md#erased-masters). To start without the \
                 data, pass `--skip-check membership`.";
            subject.problem(Level::Failed, seen, remedy)
        } else {
            subject.warn(seen, "If you have a copy of the data, put it back before the run.")
        }
    });
    former.chain(emptied).collect()
}

/// Reports running members of an ensemble whose data is not in the directory that the inventory configures. Such a
/// member would restart without its data.
///
/// A member that the tool installed is not reported while it is unhealthy, since it may be waiting to receive the data
/// from other members.
fn wrong_data_directory(input: &Input<'_>, ensemble: &Roster<'_>) -> Vec<Problem> {
    let role = ensemble.role;
    let has_data = |subject: &Subject<'_>| {
        let Subject { facts, plan, .. } = subject;
        let is_healthy = |unit: &UnitName| {
            facts.is_running(unit)
                && plan.is_ok_and(|plan| !plan.unhealthy.contains(unit) || !facts.is_ours(unit))
        };
        role.units.iter().filter(|unit| unit.quorum).any(|unit| is_healthy(&unit.name))
    };
    let name = |directory: &Spanned<PathRef>| match &directory.value {
        PathRef::Path(path) => path.to_string(),
        PathRef::Var(name) => format!("`{name}`"),
    };
    let directories = commas(role.data.iter().map(name));
    let seen =
        format!("{} is running with a data directory other than the inventory's {directories}", role.name);
    let remedy = format!(
        "Set {directories} to the directory that the service uses. To move the data, stop the service, \
         move the directory, and run the command again."
    );
    let empty = ensemble.empty().into_iter().filter_map(|member| input.subject(&member.name));
    empty.filter(|subject| has_data(subject)).map(|subject| subject.exclude(&seen, &remedy)).collect()
}

/// Reports running members that the run would stop although the remaining members still need them.
fn still_needed(input: &Input<'_>, roster: &Roster<'_>) -> Vec<Problem> {
    let leaving = || input.hosts.iter().filter(|subject| subject.stops_member(roster.role.name.as_str()));
    let plans = || roster.wanted.members.iter().filter_map(|it| input.subject(&it.name)?.plan.ok());
    let names: Vec<&HostName> = leaving().map(|subject| &subject.host.name).collect();
    let planned: Vec<&HostName> = plans().map(|plan| &plan.host).collect();
    let Some(refusal) = roster.still_needs(&names, &planned) else { return Vec::new() };
    // Refuse the whole run only if it changes the hosts of the members that stay. Otherwise those members keep their
    // member lists, and it is enough to exclude the leaving hosts from the run. This matters because any host can
    // falsely claim to be a leaving member, and such a claim alone must not block the run.
    match plans().any(|plan| plan.changes() > 0) {
        true => vec![failed(refusal)],
        false => leaving().map(|subject| subject.exclude(&refusal.seen, &refusal.remedy)).collect(),
    }
}

/// The query that tests whether a removed member is still running.
fn question(roster: &Roster<'_>, known: &ListedMember) -> Question {
    let port = roster.wanted.members.first().map(|member| member.port).unwrap_or_default();
    Question::Connect { address: known.address.clone(), port }
}

/// The queries that test whether removed ensemble members are still running, grouped by the host that performs the
/// queries. For each ensemble, that is the host of the first member that stays.
pub(super) fn questions(
    cluster: &Cluster,
    facts: &BTreeMap<&HostName, &Facts>,
) -> BTreeMap<HostName, Vec<Question>> {
    let mut questions: BTreeMap<HostName, Vec<Question>> = BTreeMap::new();
    for roster in Roster::all(cluster, facts) {
        if let Some(first) = roster.old().first() {
            let removed = roster.must_stop().into_iter().map(|known| question(&roster, known));
            questions.entry(first.name.clone()).or_default().extend(removed);
        }
    }
    questions
}

/// Reports removed members that are still running.
pub(super) fn left(input: &Input<'_>) -> Vec<Problem> {
    let of_roster = |roster: &Roster<'_>| {
        let (role, asked) = (&roster.role.name, input.subject(&roster.old().first()?.name)?);
        let answers = asked.answers?.iter().filter(|(_, answer)| matches!(answer, Answer::Bytes(_)));
        let runs =
            |known: &&ListedMember| answers.clone().any(|(asked, _)| *asked == question(roster, known));
        // Do not report the member if its host is still in the inventory and has only lost the role. This run then
        // stops the member.
        let stays = |known: &&ListedMember| {
            !input.hosts.iter().any(|it| it.leaves(role.as_str()) && known.is_on(it.host))
        };
        let running = roster.must_stop().into_iter().filter(runs).filter(stays);
        let running = commas(running.map(|known| &known.address));
        let units = roster.role.units.iter().map(|unit| unit.name.as_str()).collect::<Vec<_>>().join(" ");
        let seen =
            format!("{role} is still running on {running}, which the inventory no longer lists as a member");
        let remedy = format!(
            "Keep these hosts in the inventory with `roles = []` for one more run, so that the tool stops \
             the service in the right order. Alternatively, stop it on one host at a time with `systemctl \
             disable --now {units}`. Then run the command again."
        );
        (!running.is_empty()).then(|| asked.problem(Level::Failed, seen, remedy))
    };
    input.rosters().iter().filter_map(of_roster).collect()
}
