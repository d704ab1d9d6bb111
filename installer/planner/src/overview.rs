//! The overview at the start of a plan that takes over running programs.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::by_path::at;
use crate::checks::{Input, Subject};
use crate::plan::{HostPlan, Interruption};
use crate::takeover::{Line, added_settings, differences, former_marathon_user, pool_lines, quoted};
use config::resolve::Cluster;
use facts::running::Program;
use model::HostName;
use model::diagnostic::commas;

const ALL_ADDRESSES: &str = "0.0.0.0";

/// What a run changes in programs that the tool did not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Overview {
    /// The settings that change, without passwords.
    pub settings: Vec<SettingChange>,
    /// The IDs of the tasks that will restart, by host.
    pub restarted_tasks: BTreeMap<HostName, BTreeSet<String>>,
    /// Each further outage, such as that of a container outside Mesos, with its hosts.
    #[serde(default)]
    pub outages: BTreeMap<String, Vec<HostName>>,
    /// Each change that `reset` cannot undo, with its hosts.
    pub irreversible: BTreeMap<String, Vec<HostName>>,
}

/// A setting that changes in the same way on some hosts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct SettingChange {
    /// The program's role.
    pub program: String,
    /// The name of a flag, or `$NAME` for another environment variable.
    pub setting: String,
    /// The running value; null for the program's default.
    pub running: Option<String>,
    /// The planned value; null for the program's default.
    pub planned: Option<String>,
    /// The inventory lines that keep the running value; empty if none can.
    pub keep: Vec<String>,
    /// The hosts.
    pub hosts: Vec<HostName>,
}

impl Overview {
    /// Returns `None` if the run takes over nothing.
    pub fn of(input: &Input<'_>) -> Option<Self> {
        let mut used =
            input.hosts.iter().filter(|subject| !subject.facts.running.services.is_empty()).peekable();
        used.peek()?;
        let mut settings: BTreeMap<SettingChange, Vec<HostName>> = BTreeMap::new();
        let mut irreversible: BTreeMap<String, Vec<HostName>> = BTreeMap::new();
        let mut restarted_tasks = BTreeMap::new();
        let mut outages: BTreeMap<String, Vec<HostName>> = BTreeMap::new();
        let drains = input.hosts.iter().filter(|subject| subject.plan.is_ok_and(HostPlan::drains)).count();
        for subject in used {
            let host = &subject.host.name;
            let others = [
                pool_change(input.cluster, subject),
                wrapper_change(subject),
                user_change(subject),
                listen_change(subject, Program::MesosMaster),
                listen_change(subject, Program::MesosAgent),
            ];
            for change in changes(input.cluster, subject).chain(others.into_iter().flatten()) {
                settings.entry(change).or_default().push(host.clone());
            }
            let Ok(plan) = subject.plan else { continue };
            restarted_tasks.insert(host.clone(), killed_tasks(input.cluster, subject, plan));
            for (_, outage) in
                crate::plan::outages(plan, input.cluster, subject.desired, subject.facts, drains)
            {
                outages.entry(outage).or_default().push(host.clone());
            }
            for change in crate::plan::irreversible(subject.desired, subject.facts, plan) {
                irreversible.entry(change).or_default().push(host.clone());
            }
        }
        restarted_tasks.retain(|_, tasks| !tasks.is_empty());
        let settings =
            settings.into_iter().map(|(change, hosts)| SettingChange { hosts, ..change }).collect();
        Some(Self { settings, restarted_tasks, outages, irreversible })
    }
}

fn changes(cluster: &Cluster, subject: &Subject<'_>) -> impl Iterator<Item = SettingChange> {
    let address = subject.host.address.to_string();
    // Otherwise a setting with the host's own address would take one row for each host.
    let general = move |value: String| match value.strip_prefix(&address) {
        Some(rest) if rest.is_empty() || rest.starts_with(':') => format!("{{address}}{rest}"),
        _ if value == subject.host.name.as_str() => "{host}".to_owned(),
        _ => value.replace(&format!("//{address}:"), "//{address}:"),
    };
    let added = added_settings(subject.desired, subject.facts);
    let mut shown = differences(subject.desired, subject.facts);
    shown.retain(|it| it.planned.is_some() || !added.contains(&(it.program, it.setting.clone())));
    // Wiring that only appears or disappears would bury the rows that need a decision.
    shown.retain(|it| {
        !it.is_derived || it.setting == "cluster-store" || it.running.is_some() && it.planned.is_some()
    });
    shown.into_iter().map(move |difference| SettingChange {
        keep: Vec::from_iter(match difference.running.as_deref() {
            Some(ALL_ADDRESSES) if difference.setting != "ip" => Some(listens_on_all()),
            _ => Line::keeping(&difference, subject.host, &cluster.roles).map(|line| line.to_string()),
        }),
        program: difference.program.to_string(),
        setting: difference.setting,
        running: difference.running.map(&general),
        planned: difference.planned.map(&general),
        hosts: Vec::new(),
    })
}

/// Without an address among its flags, Mesos listens on all of them, but reports only the one that it announces.
fn listen_change(subject: &Subject<'_>, program: Program) -> Option<SettingChange> {
    let settings = &subject.facts.running.services.get(&program)?.settings;
    let has_address =
        ["ip", "ip_discovery_command", "$LIBPROCESS_IP"].iter().any(|it| settings.contains_key(*it));
    (subject.host.has(program.role()) && !has_address && !subject.host.listen.is_unspecified()).then(|| {
        SettingChange {
            program: program.to_string(),
            setting: "listens on".to_owned(),
            running: Some(format!("{ALL_ADDRESSES}, with loopback")),
            planned: Some("only {address}".to_owned()),
            keep: vec![listens_on_all()],
            hosts: Vec::new(),
        }
    })
}

fn listens_on_all() -> String {
    Line::new("listen", quoted(ALL_ADDRESSES)).to_string()
}

/// The one flag that changes on an agent that stays the site's.
fn wrapper_change(subject: &Subject<'_>) -> Option<SettingChange> {
    let running = subject.facts.running.services.get(&Program::MesosAgent)?.value("docker");
    let planned = at(&subject.desired.files, "/etc/mesos-slave/docker")?.content.trim();
    (!subject.host.has(Program::MesosAgent.role()) && running != Some(planned)).then(|| SettingChange {
        program: Program::MesosAgent.to_string(),
        setting: "docker".to_owned(),
        running: running.map(str::to_owned),
        planned: Some(planned.to_owned()),
        keep: Vec::new(),
        hosts: Vec::new(),
    })
}

fn user_change(subject: &Subject<'_>) -> Option<SettingChange> {
    Some(SettingChange {
        program: Program::Marathon.to_string(),
        setting: "user".to_owned(),
        running: Some(former_marathon_user(subject.desired, subject.facts)?.to_owned()),
        planned: Some("root".to_owned()),
        keep: Vec::new(),
        hosts: Vec::new(),
    })
}

fn pool_change(cluster: &Cluster, subject: &Subject<'_>) -> Option<SettingChange> {
    let pools = &subject.facts.running.calico.as_ref()?.pools;
    let vars = &cluster.with_role(Program::CalicoNode.role()).next()?.vars;
    let planned = facts::running::Pool {
        network: vars.get("ip_pool")?.as_str()?.parse().ok()?,
        ipip: vars.get("ip_pool_ipip")?.as_bool()?,
        nat_outgoing: vars.get("ip_pool_nat_outgoing")?.as_bool()?,
    };
    let kept = pools.iter().find(|pool| pool.network == planned.network).or(pools.first())?;
    (*kept != planned).then(|| SettingChange {
        program: Program::CalicoNode.to_string(),
        setting: "pool".to_owned(),
        running: Some(commas(pools)),
        planned: Some(planned.to_string()),
        keep: pool_lines(*kept).iter().map(Line::to_string).collect(),
        hosts: Vec::new(),
    })
}

fn killed_tasks(cluster: &Cluster, subject: &Subject<'_>, plan: &HostPlan) -> BTreeSet<String> {
    let Some(interruption) = Interruption::of(plan, cluster, subject.desired, subject.facts) else {
        return crate::plan::stranded(plan, subject.desired, subject.facts)
            .into_iter()
            .map(str::to_owned)
            .collect();
    };
    let tasks = subject.facts.running.tasks.iter();
    let killed = tasks.filter(|task| interruption.kills(&task.executor, task.is_checkpointed));
    killed.map(|task| task.id.clone()).collect()
}
