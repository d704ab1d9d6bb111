//! Checks of membership changes in running ensembles.

use std::collections::{BTreeMap, BTreeSet};

use super::registry::refuse_new_registry;
use super::{Input, Problem, Subject};
use crate::ensemble::{Refusal, Roster, in_receipt};
use crate::plan::{Action, Step};
use config::resolve::{Cluster, ClusterHost, ListedMember};
use config::roles::{PathRef, Role, Where};
use facts::finding::Level;
use facts::running::{Program, Running};
use facts::{Answer, Facts, Question};
use model::diagnostic::{Spanned, commas, few};
use model::{HostName, UnitName};

/// The maximum number of hosts outside the run that are probed for clients of one ensemble.
const MAX_PROBES: usize = 32;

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
            true => {
                roster.refusal().or_else(|| unsafe_new_log(input, roster)).into_iter().map(failed).collect()
            }
        }
    };
    input.rosters().iter().flat_map(of_roster).collect()
}

/// Refuses what cannot accompany the growth of a single master, which starts a new replicated log.
fn unsafe_new_log(input: &Input<'_>, roster: &Roster<'_>) -> Option<Refusal> {
    let (role, single) = (roster.role, input.subject(&roster.discards_log()?.name)?);
    // The new members need the new secret to work before the old member applies any setting. But only the old member
    // knows the secret that it replaces.
    let replaced_secret = |step: &Step| match &step.action {
        Action::Set(set) if set.fingerprint && set.before.is_some() => {
            role.units.iter().any(|unit| unit.name.value == set.unit).then(|| set.setting.clone())
        }
        _ => None,
    };
    let Some(setting) = single.plan.ok()?.steps.iter().find_map(replaced_secret) else {
        return refuse_new_registry(input.cluster, &role.name);
    };
    Some(Refusal {
        host: single.host.name.clone(),
        seen: format!("cannot change {setting} while members join the only {}", role.name),
        remedy: "Run `apply` without the new hosts in the inventory first, then add them.".to_owned(),
    })
}

/// Reports ensembles whose current members differ from the inventory. Used by commands that cannot change membership.
pub(super) fn other_members(input: &Input<'_>) -> Vec<Problem> {
    input.rosters().iter().filter_map(Roster::other_members).map(failed).collect()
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
        if is_restorable(ensemble.role) {
            let remedy = "Run `restore` with a backup (docs/emergencies.md#erased-masters). To start without the \
                 data, pass `--skip-check membership`.";
            subject.problem(Level::Failed, seen, remedy)
        } else {
            let warning = || subject.warn(seen, "If you have a copy of the data, put it back before the run.");
            refuse_new_registry(input.cluster, role).map_or_else(warning, failed)
        }
    });
    let problems: Vec<Problem> = former.chain(emptied).collect();
    if problems.is_empty() { Vec::from_iter(all_replaced(input, ensemble.role)) } else { problems }
}

fn is_restorable(role: &Role) -> bool {
    role.backup.as_ref().is_some_and(|backup| backup.omits.is_none())
}

fn needs(client: &Role, ensemble: &Role) -> bool {
    let mut needs =
        client.needs.iter().filter(|need| need.on == Where::Cluster && need.containerizer.is_none());
    needs.any(|need| need.role.value == ensemble.name)
}

/// The query that tests whether a host runs a client of the ensemble. Members of a mesh are not probed, since that
/// could reset a session.
fn client_probe(cluster: &Cluster, host: &ClusterHost, ensemble: &Role) -> Option<Question> {
    let is_client = |role: &Role| {
        let included = role.includes.iter().filter_map(|include| cluster.roles.get(include.role.as_str()));
        !role.is_mesh() && included.chain([role]).any(|role| needs(role, ensemble))
    };
    let mut ports = cluster.ports_of(host).filter(|(_, role, _)| is_client(role));
    let port = ports.find_map(|(ports, ..)| ports.only())?;
    Some(Question::Connect { address: host.address.to_string(), port })
}

/// Whether a program that the site has started keeps its data in such an ensemble.
fn is_used_by_site(running: &Running, ensemble: &Role) -> bool {
    let has = |program: Program, setting: &str| {
        running.services.get(&program).and_then(|it| it.value(setting)).is_some_and(|it| !it.is_empty())
    };
    match ensemble.name.as_str() {
        "zookeeper" => has(Program::MesosMaster, "zk") || has(Program::Marathon, "zk"),
        "etcd" => running.services.contains_key(&Program::CalicoNode),
        _ => false,
    }
}

/// Reports an ensemble whose members are all new, although hosts already use it: hosts of the run that the tool or the
/// site has installed, or running ones outside it.
fn all_replaced(input: &Input<'_>, role: &Role) -> Option<Problem> {
    let cluster = input.cluster;
    let is_client = |subject: &&Subject<'_>| {
        let receipts = subject.facts.receipt.iter().filter(|receipt| receipt.cluster == cluster.name);
        let completed = receipts.filter(|receipt| receipt.has_completed_run());
        completed
            .flat_map(|receipt| &receipt.roles)
            .filter_map(|name| cluster.roles.get(name.as_str()))
            .any(|client| needs(client, role))
            || is_used_by_site(&subject.facts.running, role)
    };
    let installed = input.hosts.iter().filter(is_client).map(|subject| &subject.host.name);
    let members = input.asked().filter(|(subject, _)| subject.host.has(role.name.as_str()));
    let answers = members.flat_map(|(_, answers)| answers);
    let open: Vec<&Question> = answers
        .filter(|(_, answer)| matches!(answer, Answer::Bytes(_)))
        .map(|(question, _)| question)
        .collect();
    let running = cluster.hosts.iter().filter(|host| {
        client_probe(cluster, host, role).is_some_and(|probe| open.contains(&&probe))
            && input.subject(&host.name).is_none()
    });
    let clients = few(installed.chain(running.map(|host| &host.name)));
    if clients.is_empty() {
        return None;
    }
    if !is_restorable(role) {
        return refuse_new_registry(cluster, &role.name).map(failed);
    }
    let seen = format!(
        "all {} members are new and would start empty, but its data is in use on {clients}",
        role.name
    );
    let remedy = "Run `restore` with a backup (docs/emergencies.md#on-new-hosts). If an old member still works, \
         keep it in the inventory until new ones have joined. To start without the data, pass `--skip-check \
         membership`.";
    Some(Problem { host: None, level: Level::Failed, seen, remedy: remedy.to_owned() })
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
        "Set {directories} to the directory that the service uses. To move the data instead, stop the service \
         on one host at a time, move the directory, and run the command again. A single member is down meanwhile, and \
         Marathon needs a restart after ZooKeeper's outage."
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
/// queries. For each ensemble, that is the host of the first member that stays. If all members are new, the
/// first tests instead whether clients run outside the run.
pub(super) fn questions(
    cluster: &Cluster,
    facts: &BTreeMap<&HostName, &Facts>,
) -> BTreeMap<HostName, Vec<Question>> {
    let mut questions: BTreeMap<HostName, Vec<Question>> = BTreeMap::new();
    for roster in Roster::all(cluster, facts) {
        if let Some(first) = roster.old().first() {
            let removed = roster.must_stop().into_iter().map(|known| question(&roster, known));
            questions.entry(first.name.clone()).or_default().extend(removed);
        } else if let Some(first) = roster.wanted.members.first() {
            let absent = cluster.hosts.iter().filter(|host| !facts.contains_key(&host.name));
            let probes = absent.filter_map(|host| client_probe(cluster, host, roster.role));
            let own = questions.entry(first.name.clone()).or_default();
            let new: Vec<Question> = probes.take(MAX_PROBES).filter(|probe| !own.contains(probe)).collect();
            own.extend(new);
        }
    }
    questions
}

/// Reports removed members that are still running, or else those that could start again.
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
             disable --now {units}`, which costs the quorum unless the other members are a majority. Then run the command again."
        );
        (!running.is_empty()).then(|| asked.problem(Level::Failed, seen, remedy))
    };
    let rosters = input.rosters();
    let running: Vec<Problem> = rosters.iter().filter_map(of_roster).collect();
    if running.is_empty() { Vec::from_iter(may_return(input, &rosters)) } else { running }
}

/// Warns about removed members whose services the run cannot disable. Mesos masters do not list each other, so the
/// other ensembles' lists stand for theirs.
fn may_return(input: &Input<'_>, rosters: &[Roster<'_>]) -> Option<Problem> {
    let is_absent = |known: &&ListedMember| !input.hosts.iter().any(|subject| known.is_on(subject.host));
    let describe =
        |known: &ListedMember| match rosters.iter().find_map(|roster| roster.name_at(&known.address)) {
            Some(name) => format!("{name:.100} ({})", known.address),
            None => known.address.clone(),
        };
    let absent: BTreeSet<String> =
        rosters.iter().flat_map(Roster::leaving).filter(is_absent).map(describe).collect();
    (!absent.is_empty()).then(|| Problem {
        host: None,
        level: Level::Warned,
        seen: format!("the run removes members that it cannot stop: {}", few(&absent)),
        remedy: "Keep these hosts down until their disks are erased. A master that returns with its old \
             replicated log could form a second quorum."
            .to_owned(),
    })
}
