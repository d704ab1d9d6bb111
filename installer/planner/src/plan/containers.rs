//! Plans what happens to the containers that are neither tasks nor the tool's when Docker stops.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::{Action, HostPlan, Noting, StartContainers, Step};
use config::desired::DesiredHost;
use config::resolve::{Cluster, Member};
use facts::Facts;
use facts::running::Program;
use facts::workload::{Container, Daemon, Workload};
use model::diagnostic::{beginning, commas};
use model::{RoleName, UnitName};

const DAEMON_JSON: &str = "/etc/docker/daemon.json";

/// How a plan stops Docker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Restart,
    Removal,
    Reboot,
}

/// What a plan does to a running container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// One of the tool's units runs or replaces it.
    Managed,
    /// `live-restore` keeps it running.
    Survives,
    /// It runs again. After a restart of Docker, the run ensures that.
    Returns,
    /// Docker or its network goes away, or nothing starts it at boot.
    StaysDown,
    /// A restart deletes it, and nothing creates it again.
    Deleted,
}

/// The step that stops a running Docker, by index.
pub(crate) fn cause(plan: &HostPlan, facts: &Facts) -> Option<(usize, Cause)> {
    let of = |step: &Step| match &step.action {
        Action::Reboot(_) => Some(Cause::Reboot),
        Action::Restart(restart) if is_docker(&restart.unit) && facts.is_running(&restart.unit) => {
            Some(Cause::Restart)
        }
        Action::Stop(stop) if is_docker(&stop.unit) && facts.is_running(&stop.unit) => {
            Some(if plan.starts().any(is_docker) { Cause::Restart } else { Cause::Removal })
        }
        _ => None,
    };
    plan.steps.iter().enumerate().find_map(|(index, step)| Some((index, of(step)?)))
}

fn is_docker(unit: &UnitName) -> bool {
    unit.as_str() == Program::Docker.unit()
}

/// Whether [`add_steps`] needs [`Facts::workload`].
pub fn are_affected(plan: &HostPlan, facts: &Facts) -> bool {
    facts.has_stopped_containers || cause(plan, facts).is_some()
}

pub(crate) fn workload(facts: &Facts) -> Option<&Workload> {
    facts.workload.as_deref()?.as_ref().ok()
}

/// The names of the containers that the tool's units create.
pub(crate) fn managed_names(desired: &DesiredHost) -> BTreeSet<String> {
    let is_unit = |name: &str| desired.units.iter().any(|unit| unit.name.as_str() == name);
    let units = desired.files.iter().filter(|(path, _)| is_unit(path.file_name()));
    let words = units.flat_map(|(_, file)| file.content.split_whitespace());
    words.filter_map(|word| word.strip_prefix("--name=")).map(str::to_owned).collect()
}

/// Whether one of the tool's units, or a unit that the run takes over, runs the container.
pub(crate) fn has_managed_unit(container: &Container, desired: &DesiredHost, facts: &Facts) -> bool {
    let mut units = desired.units.iter().chain(desired.left.iter().filter(|unit| facts.is_ours(&unit.name)));
    container.launcher.as_ref().is_some_and(|launcher| units.any(|unit| unit.name == launcher.unit))
}

/// The fate of each running container; empty if the plan leaves Docker running, or the containers are unknown.
pub(crate) fn fates<'a>(
    plan: &HostPlan,
    desired: &DesiredHost,
    facts: &'a Facts,
) -> Vec<(&'a Container, Fate)> {
    let (Some((_, cause)), Some(workload)) = (cause(plan, facts), workload(facts)) else { return Vec::new() };
    let managed = managed_names(desired);
    let is_driver = |unit: &UnitName| unit.as_str() == Program::CalicoLibnetwork.unit();
    let loses_calico =
        plan.steps.iter().any(|step| matches!(&step.action, Action::Stop(stop) if is_driver(&stop.unit)))
            && !plan.starts().any(is_driver);
    let is_live = workload.docker.is_some_and(|it| keeps_live_restore(it, plan, desired));
    // The driver's unit stops the containers on its networks first if it must release their addresses.
    let stops_calico = plan.steps.iter().any(
        |step| matches!(&step.action, Action::Stop(stop) if is_driver(&stop.unit) && !stop.first.is_empty()),
    );
    let fate = |container: &Container| {
        let launcher = container.launcher.as_ref();
        // Docker applies restart policies before Calico's driver, which is a container itself, can respond.
        let has_policy = container.starts_with_docker && !container.is_on_calico;
        match cause {
            _ if managed.contains(&container.name) || has_managed_unit(container, desired, facts) => {
                Fate::Managed
            }
            Cause::Reboot if has_policy || launcher.is_some_and(|it| it.is_enabled) => Fate::Returns,
            Cause::Reboot | Cause::Removal => Fate::StaysDown,
            Cause::Restart if container.is_on_calico && loses_calico => Fate::StaysDown,
            Cause::Restart if launcher.is_some_and(|it| it.returns_with_docker) => Fate::Returns,
            Cause::Restart if is_live && !(container.is_on_calico && stops_calico) => Fate::Survives,
            Cause::Restart if container.removes_itself => Fate::Deleted,
            Cause::Restart => Fate::Returns,
        }
    };
    workload.running().map(|container| (container, fate(container))).collect()
}

/// The servers in `[external.*]`, each with its role.
pub fn external_servers(cluster: &Cluster) -> impl Iterator<Item = (&RoleName, &Member)> {
    let external = cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    external.flat_map(|(role, ensemble)| ensemble.members.iter().map(move |member| (role, member)))
}

/// The server in `[external.*]` that the container runs, with its role.
pub(crate) fn served_by<'a>(
    container: &Container,
    cluster: &'a Cluster,
    desired: &DesiredHost,
    facts: &Facts,
) -> Option<(&'a RoleName, &'a Member)> {
    let is_local = |address: IpAddr| {
        let mut networks = facts.environment.networks.iter();
        address.is_loopback()
            || cluster.host(desired.host.as_str()).is_some_and(|host| host.address == address)
            || networks.any(|it| it.address.addr() == address)
    };
    external_servers(cluster).find(|(_, server)| {
        let known = workload(facts).into_iter().flat_map(|workload| &workload.addresses);
        let resolved = known.filter(|(name, _)| *name == server.address).map(|(_, address)| *address);
        resolved.chain(server.address.parse().ok()).any(|address| {
            container.addresses.contains(&address)
                || is_local(address) && container.ports.contains(&server.port)
        })
    })
}

/// Whether both the running daemon and the next one have `live-restore`. Without it, the next one stops the containers.
fn keeps_live_restore(daemon: Daemon, plan: &HostPlan, desired: &DesiredHost) -> bool {
    let changes_json = plan.steps.iter().any(|step| match &step.action {
        Action::RestoreFile(file) => file.path.as_str() == DAEMON_JSON,
        _ => step.file().is_some_and(|path| path.as_str() == DAEMON_JSON),
    });
    let enables = |text: &str| {
        let compact: String = text.split_whitespace().collect();
        let mut words = text.split_whitespace().map(|word| word.trim_matches('"'));
        compact.contains(r#""live-restore":true"#)
            || words.any(|word| ["--live-restore", "--live-restore=true"].contains(&word))
    };
    let of_docker = desired.units.iter().filter(|unit| is_docker(&unit.name)).flat_map(|unit| &unit.reads);
    let is_configured = match plan.steps.iter().any(|step| matches!(step.action, Action::Forget(_))) {
        true => daemon.had_live_restore,
        false => of_docker.filter_map(|path| desired.files.get(path)).any(|file| enables(&file.content)),
    };
    daemon.has_live_restore && (is_configured || !daemon.has_live_restore_option && !changes_json)
}

/// Describes what the plan does to the containers, for the step in [`cause`].
pub(super) fn outages(plan: &HostPlan, desired: &DesiredHost, facts: &Facts) -> Vec<String> {
    if let Some(Err(why)) = facts.workload.as_deref() {
        return vec![format!("the host's containers are unknown: {}", why.message)];
    }
    let fates = fates(plan, desired, facts);
    let is_reboot = matches!(cause(plan, facts), Some((_, Cause::Reboot)));
    let texts = [
        (Fate::Returns, "these containers stop and are started again, so their commands run anew"),
        (
            Fate::StaysDown,
            if is_reboot {
                "these containers stop and may not return"
            } else {
                "these containers stop and will not return"
            },
        ),
        (Fate::Deleted, "these containers are deleted and will not return"),
    ];
    let texts = texts.into_iter().filter(|(fate, _)| !is_reboot || *fate != Fate::Returns);
    let describe = |(fate, text): (Fate, &str)| {
        let names =
            commas(fates.iter().filter(|(_, own)| *own == fate).map(|(container, _)| &container.name));
        (!names.is_empty()).then(|| beginning(format!("{text}: {names}")))
    };
    texts.filter_map(describe).collect()
}

/// Makes the plan start the containers that its restart of Docker stops, and those that an earlier restart has left.
pub fn add_steps(plan: &mut HostPlan, desired: &DesiredHost, facts: &Facts) {
    let Some(docker) = desired.units.iter().map(|unit| &unit.name).find(|unit| is_docker(unit)) else {
        return;
    };
    let waiting =
        workload(facts).into_iter().flat_map(|workload| &workload.containers).filter(|it| it.awaits_start);
    let mut containers: Vec<String> = waiting.map(|container| container.name.clone()).collect();
    let resumed = "an earlier run stopped them with Docker";
    let (place, reason) = match cause(plan, facts) {
        Some((_, Cause::Removal | Cause::Reboot)) => return,
        Some((_, Cause::Restart)) => {
            let started = start_with_docker(plan, desired, facts);
            let reason = "Docker's restart stops them";
            containers.extend(started);
            // A reset's last steps delete the note. Until then, Calico's driver may have to start.
            let is_final = |step: &Step| matches!(step.action, Action::PurgeData(_) | Action::Forget(_));
            (plan.steps.iter().position(is_final).unwrap_or(plan.steps.len()), reason)
        }
        None => {
            let is_start = |step: &Step| {
                matches!(step.action, Action::Start(_) | Action::Restart(_))
                    && step.action.starts_unit() == Some(docker)
            };
            match plan.steps.iter().position(is_start) {
                Some(start) => (start + 1, resumed),
                None if facts.is_running(docker) => (0, resumed),
                None => return,
            }
        }
    };
    containers.sort();
    let action = Action::StartContainers(StartContainers { unit: docker.clone(), containers });
    plan.steps.insert(place, Step::new(action, reason));
}

/// Makes the restart of Docker start containers again, and returns the names of those that the plan knows.
fn start_with_docker(plan: &mut HostPlan, desired: &DesiredHost, facts: &Facts) -> Vec<String> {
    let (mut started, known) = (Vec::new(), workload(facts));
    let mut noting = Noting {
        is_known: known.is_some(),
        is_live: known.and_then(|it| it.docker).is_some_and(|it| keeps_live_restore(it, plan, desired)),
        left: managed_names(desired),
        ..Noting::default()
    };
    noting.left.extend(known.into_iter().flat_map(|it| it.tasks.clone()));
    for (container, fate) in fates(plan, desired, facts) {
        let name = container.name.clone();
        match fate {
            Fate::Returns => {
                let launcher = container.launcher.as_ref().filter(|it| it.returns_with_docker);
                noting.units.extend(launcher.map(|it| (name.clone(), it.unit.clone())));
                started.push(name);
            }
            Fate::Survives => {}
            Fate::Managed | Fate::StaysDown | Fate::Deleted => _ = noting.left.insert(name),
        }
    }
    for step in &mut plan.steps {
        match &mut step.action {
            Action::Restart(restart) if is_docker(&restart.unit) => restart.containers = Some(noting.clone()),
            // These steps of a reset stop containers before Docker restarts.
            Action::Stop(stop) if is_docker(&stop.unit) || !stop.first.is_empty() => {
                stop.first.insert_str(0, &noting.commands());
            }
            _ => {}
        }
    }
    started
}
