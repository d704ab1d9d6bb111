//! Checks that the nftables firewall does not separate the hosts of a run from those that `--limit` leaves out.

use std::collections::BTreeSet;

use super::{Input, Problem, Subject, at};
use crate::plan::Step;
use config::desired::firewall::{ADDRESSES_FILE, Addresses, RULES_FILE};
use config::resolve::{Cluster, ClusterHost};
use facts::finding::Level;
use facts::{Answer, Question, Reached};
use model::diagnostic::few;

/// A port that the firewall never filters. It distinguishes a host that rejects a client from one that is down.
const SSH: u16 = 22;

/// Whether the plan changes or removes a firewall that the host already has.
pub(super) fn is_changed(subject: &Subject<'_>) -> bool {
    let changes = |step: &Step| {
        step.file().is_some_and(|path| [ADDRESSES_FILE, RULES_FILE].contains(&path.as_str()))
            || step.action.starts_unit().is_some_and(|unit| Some(unit) == subject.desired.firewall_unit())
    };
    at(&subject.facts.files, RULES_FILE).is_some()
        && subject.plan.is_ok_and(|plan| plan.steps.iter().any(changes))
}

/// The connections that show whether `other` admits `subject`, if the address or the roles of `subject` may be new.
pub(super) fn probes(cluster: &Cluster, subject: &Subject<'_>, other: &ClusterHost) -> Vec<(String, u16)> {
    if !gets_addresses(subject) {
        return Vec::new();
    }
    let used = cluster.filtered_ports(other).into_iter().filter(|port| port.is_used_by(subject.host));
    let mut ports: Vec<u16> = used.filter_map(|port| port.testable()).collect();
    if !ports.is_empty() {
        ports.push(SSH);
    }
    ports.into_iter().map(|port| (other.address.to_string(), port)).collect()
}

pub(super) fn left_out(input: &Input<'_>) -> Vec<Problem> {
    let in_run: BTreeSet<_> = input.desired().map(|desired| &desired.host).collect();
    let others: Vec<_> = input.cluster.hosts.iter().filter(|host| !in_run.contains(&host.name)).collect();
    if others.is_empty() {
        return Vec::new();
    }
    let mut problems = Vec::new();
    for (subject, asked) in input.asked().filter(|(subject, _)| gets_addresses(subject)) {
        let mut refuse = |seen: String, hosts: &[&str]| {
            let help = format!("Add `{}` to `--limit`, or run without it.", hosts.join(","));
            problems.extend((!hosts.is_empty()).then(|| subject.problem(Level::Failed, seen, help)));
        };
        let rejecting = others.iter().filter(|other| rejects(other, asked));
        let rejecting: Vec<_> = rejecting.map(|other| other.name.as_str()).collect();
        refuse(format!("the firewall on {} does not admit this host yet", few(&rejecting)), &rejecting);
        let dropped = dropped(subject, &others);
        refuse(
            format!("the firewall would reject {}, whose removed roles may still be running", few(&dropped)),
            &dropped,
        );
    }
    problems
}

fn gets_addresses(subject: &Subject<'_>) -> bool {
    subject.plan.is_ok_and(|plan| plan.steps.iter().any(Step::writes_firewall_addresses))
}

fn rejects(other: &ClusterHost, asked: &[(Question, Answer)]) -> bool {
    let wanted = other.address.to_string();
    let mut results = asked.iter().filter_map(|(question, answer)| match question {
        Question::Connect { address, port } if *address == wanted => Some((*port, answer.reached(address))),
        _ => None,
    });
    results.clone().any(|result| result == (SSH, Reached::Answered))
        && results.any(|(_, reached)| matches!(reached, Reached::Not(_)))
}

/// The hosts among `others` that the firewall of `subject` admits in a role that they have lost.
fn dropped<'a>(subject: &Subject<'_>, others: &[&'a ClusterHost]) -> Vec<&'a str> {
    let now = at(&subject.facts.files, ADDRESSES_FILE).and_then(|file| file.content.as_deref());
    let now = Addresses::parse(now.and_then(|bytes| str::from_utf8(bytes).ok()).unwrap_or_default());
    let dropped = others.iter().filter(|other| now.roles(other.address).any(|role| !other.has(role)));
    dropped.map(|other| other.name.as_str()).collect()
}
