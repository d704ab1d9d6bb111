//! Refuses a rollback whose files would not match what the services have stored, or the hosts that run now.
//!
//! A run record holds no scripts, so a rollback has only the guards and settings of the current inventory. They cannot
//! undo what only the earlier inventory describes. `apply` of that inventory can.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::{Input, Problem, Subject, at};
use crate::protections::{PROTECTIONS, Protection, Switch};
use config::desired::BlockText;
use config::receipt::Receipt;
use facts::finding::Level;
use model::HostName;
use model::diagnostic::few;

/// The setting that makes the masters accept Marathon's role and user, as `role=ROLE user=USER`.
const REGISTRATION: &str = "marathon-registration";

/// The keys of that setting, each with the value that Marathon registers with if it has no such option.
const UNSET: [(&str, &str); 2] = [("role", "*"), ("user", "root")];

pub(super) fn irreversible(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let Some(receipt) = &subject.facts.receipt else { continue };
        problems.extend(PROTECTIONS.iter().filter_map(|protection| switched(protection, subject, receipt)));
        problems.extend(kept_registration(subject, receipt));
    }
    problems
}

/// Reports hosts that joined after the run. They would keep running, but be dropped from `/etc/hosts` or from the network
/// policy. `input` must include the hosts that the rollback leaves unchanged.
pub(super) fn later_hosts(input: &Input<'_>) -> Vec<Problem> {
    Vec::from_iter(input.changing().hosts.iter().find_map(|subject| dropped_by(input, subject)))
}

fn dropped_by(input: &Input<'_>, subject: &Subject<'_>) -> Option<Problem> {
    let mut lost = unnamed_hosts(input, subject).unwrap_or_default();
    if let (Some(policy), Ok(stored)) = (&subject.desired.policy, subject.facts.stored_policy()) {
        // Rules also drop hosts on purpose. Only one without a record of the run has no packages to return to.
        let is_later = |host: &&HostName| input.subject(host).is_some_and(|it| it.packages.is_none());
        lost.extend(policy.dropped_hosts(stored).into_iter().filter(is_later));
    }
    let is_unused = |it: &Subject<'_>| it.facts.receipt.as_ref().is_none_or(|it| it.units.is_empty());
    lost.retain(|host| !input.subject(host).is_some_and(is_unused));
    (!lost.is_empty()).then(|| {
        subject.problem(
            Level::Failed,
            format!(
                "that run did not include {}: the other hosts would forget the name or address",
                few(lost)
            ),
            "Undo the change in the inventory, and run `apply`. To remove a host, give it `roles = []`.",
        )
    })
}

/// The hosts that would lose their lines in this host's `/etc/hosts`.
fn unnamed_hosts<'a>(input: &Input<'a>, subject: &Subject<'_>) -> Option<BTreeSet<&'a HostName>> {
    let addresses = |block: &BlockText| -> BTreeSet<IpAddr> {
        block.joined().lines().filter_map(|line| line.split(' ').next()?.parse().ok()).collect()
    };
    let now = at(&subject.facts.blocks, "/etc/hosts")?;
    let then = &at(&subject.desired.blocks, "/etc/hosts").filter(|then| then.content != *now)?.content;
    let (now, then) = (addresses(now), addresses(then));
    // A block that lacks the host itself is from a run in which DNS had the names.
    then.get(&subject.host.address)?;
    let lost = &now - &then;
    let hosts = input.cluster.hosts.iter().filter(|host| lost.contains(&host.address));
    Some(hosts.map(|host| &host.name).collect())
}

fn switched(protection: &Protection, subject: &Subject<'_>, receipt: &Receipt) -> Option<Problem> {
    let stored = protection.stored.as_ref()?;
    // A service that the rollback adds or removes switches nothing.
    let stays = |service: &str| {
        let mut units = subject.desired.units.iter().filter(|unit| receipt.units.contains(&unit.name));
        stored.services.contains(&service) && units.any(|unit| unit.role.as_str() == service)
    };
    let mut signs = protection.signs.iter().filter(|sign| sign.service.is_some_and(stays));
    let verb = match signs.find_map(|sign| sign.switch(subject.desired, subject.facts))? {
        Switch::On => "enable",
        Switch::Off => "disable",
    };
    let seen = format!("the rollback would {verb} {}: {}", stored.name, stored.harm);
    Some(subject.problem(Level::Failed, seen, stored.help))
}

/// Reports an option that the masters have and the record does not state, so that nothing would make them drop it.
fn kept_registration(subject: &Subject<'_>, receipt: &Receipt) -> Option<Problem> {
    let now = receipt.settings.iter().find(|(name, _)| name.as_str() == REGISTRATION)?.1;
    let mut settings = subject.desired.units.iter().flat_map(|unit| &unit.settings);
    let then = settings.find(|setting| setting.name.as_str() == REGISTRATION).map_or("", |it| &it.wanted);
    let (key, value) = options(now)
        .find(|option| !UNSET.contains(option) && options(then).all(|(key, _)| key != option.0))?;
    Some(subject.problem(
        Level::Failed,
        format!("the masters would keep Marathon's `{key}={value}`: that run did not set `mesos_{key}`"),
        "Restore the inventory from that run, and run `apply`. In `marathon_options`, state an option that it \
         omits as `mesos_user = \"root\"` or `mesos_role = \"\"`.",
    ))
}

fn options(registration: &str) -> impl Iterator<Item = (&str, &str)> {
    registration.split_whitespace().filter_map(|option| option.split_once('='))
}
