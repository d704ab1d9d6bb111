//! Checks of SELinux, firewalld, and ports that no firewall protects.

use std::collections::BTreeSet;

use super::{Input, Problem, Subject};
use crate::plan::{Action, owned_settings};
use config::desired::{Caller, Opening, SystemSetting};
use config::inventory::FirewallKind;
use config::receipt::MOST_SETTINGS;
use facts::finding::Level;
use facts::{Effect, UnitFacts};
use model::diagnostic::{commas, few};

pub(super) fn selinux(input: &Input<'_>) -> Vec<Problem> {
    let is_enforcing =
        |subject: &&Subject<'_>| subject.facts.system.selinux.is_some_and(|selinux| selinux.enforcing);
    let problem = |subject: &Subject<'_>| {
        let unknown = subject.desired.system.iter().filter_map(|setting| match setting {
            SystemSetting::Label { path, kind } if subject.facts.system.unknown_types.contains(kind) => {
                Some(format!("{kind} for {path}"))
            }
            _ => None,
        });
        let unknown: Vec<String> = unknown.collect();
        (!unknown.is_empty()).then(|| {
            subject.warn(
                format!(
                    "SELinux is enforcing, and its policy is missing these types: {}",
                    unknown.join(", ")
                ),
                "Install a container policy (`container-selinux`), or make SELinux permissive by setting \
             `selinux_permissive = true` in `[vars]`.",
            )
        })
    };
    input.hosts.iter().filter(is_enforcing).filter_map(problem).collect()
}

pub(super) fn firewalld(input: &Input<'_>) -> Vec<Problem> {
    let deaf = |subject: &&Subject<'_>| {
        subject.facts.units.get("firewalld.service").is_some_and(UnitFacts::is_running)
            && subject.facts.system.firewall.is_none()
    };
    let mut problems: Vec<Problem> = input.hosts.iter().filter_map(too_many_rules).collect();
    for subject in input.hosts.iter().filter(deaf) {
        let let_through = subject.desired.system.iter().filter_map(|setting| match setting {
            SystemSetting::Open { what, from: Caller::Everyone | Caller::Cluster } => {
                Some(format!("{} {what}", what.kind()))
            }
            _ => None,
        });
        let let_through = commas(let_through);
        if !let_through.is_empty() {
            let seen = "firewalld is running, but `firewall-cmd` fails, so ports cannot be opened";
            let remedy =
                format!("Find out why `firewall-cmd --state` fails, or open these by hand: {let_through}.");
            problems.push(subject.warn(seen, remedy));
        }
    }
    problems
}

/// Run records list a firewalld rule for each client. The receipt lists only those that the tool has added.
fn too_many_rules(subject: &Subject<'_>) -> Option<Problem> {
    let count = subject.desired.system.len();
    if count <= MOST_SETTINGS {
        return None;
    }
    let (level, effect) = match owned_settings(subject.desired, subject.facts).len() > MOST_SETTINGS {
        true => (Level::Excluded, "its receipt would be unreadable"),
        false => (Level::Warned, "`rollback` cannot return to this run"),
    };
    Some(subject.problem(
        level,
        format!("the host has {count} firewall rules and system settings, but the limit is {MOST_SETTINGS}: {effect}"),
        "List networks instead of single addresses in `[access.clients]`, or declare fewer BGP peers for each host.",
    ))
}

/// Reports cluster ports that are open to everyone and that the plan does not close.
pub(super) fn open_ports(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let closes = |open: &SystemSetting| {
            let closes =
                |action: &Action| matches!(action, Action::UnsetSystem(unset) if unset.setting == *open);
            subject.plan.is_ok_and(|plan| plan.steps.iter().any(|step| closes(&step.action)))
        };
        let for_all = subject.desired.system.iter().filter_map(|setting| match setting {
            SystemSetting::Open { what: what @ Opening::Port { .. }, from: Caller::Cluster } => {
                Some(SystemSetting::Open { what: what.clone(), from: Caller::Everyone })
            }
            _ => None,
        });
        let is_open = |open: &SystemSetting| subject.facts.system.effect(open) == Effect::InEffect;
        let open = commas(for_all.filter(|open| is_open(open) && !closes(open)));
        (!open.is_empty()).then(|| {
            subject.warn(
                format!("firewalld accepts connections from any address, because of rules that this tool did \
                     not create: {open}"),
                "Remove these rules (`firewall-cmd --list-all` shows them), and add the networks of your clients to `[access]`.",
            )
        })
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// Warns, once for the cluster, about ports that strangers can reach.
pub(super) fn exposure(input: &Input<'_>) -> Vec<Problem> {
    unprotected_ports(input).into_iter().chain(open_to_everyone(input)).collect()
}

/// An installed cluster gets only the inventory's note, which does not fail `verify --strict`.
fn open_to_everyone(input: &Input<'_>) -> Option<Problem> {
    let installs =
        input.hosts.iter().any(|subject| subject.facts.receipt.is_none() && !subject.host.roles.is_empty());
    let warning = input.cluster.firewall.open_to_everyone().filter(|_| installs)?;
    let remedy = "List only the operators' own addresses in `[access] from`.".to_owned();
    Some(Problem { host: None, level: Level::Warned, seen: warning.message, remedy })
}

fn unprotected_ports(input: &Input<'_>) -> Option<Problem> {
    let cluster = input.cluster;
    let help = match cluster.firewall.kind {
        FirewallKind::External => return None,
        FirewallKind::Nftables => "List the `clients` of these ports in their role files.",
        FirewallKind::Host => {
            "Remove `firewall` from `[access]`, and list the operators' own addresses in `from`. If \
             another firewall protects the ports, set `firewall = \"external\"`."
        }
    };
    let (mut hosts, mut open) = (BTreeSet::new(), BTreeSet::new());
    let (mut networks, mut open_to_networks) = (BTreeSet::new(), BTreeSet::new());
    for subject in &input.hosts {
        for (_, role, port) in cluster.ports_of(subject.host) {
            if cluster.is_public(port) || cluster.has_nftables() && port.clients.is_some() {
                continue;
            }
            if subject.facts.system.firewall.is_none() {
                hosts.insert(&subject.host.name);
                open.insert(&role.name);
            } else if !port.networks.is_empty() {
                networks.extend(
                    port.networks.iter().filter_map(|name| subject.host.vars.get(&name.value)?.as_str()),
                );
                open_to_networks.insert(&role.name);
            }
        }
    }
    let mut seen = Vec::new();
    if !open.is_empty() {
        seen.push(format!("no known firewall protects the ports of {} on {}", commas(open), few(hosts)));
    }
    if !networks.is_empty() {
        let (networks, roles) = (commas(networks), commas(open_to_networks));
        seen.push(format!(
            "firewalld admits any machine with an address in {networks} to {roles}, not only tasks"
        ));
    }
    let problem =
        Problem { host: None, level: Level::Warned, seen: seen.join("; "), remedy: help.to_owned() };
    (!seen.is_empty()).then_some(problem)
}
