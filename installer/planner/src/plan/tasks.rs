//! Plans what happens to a service's tasks before a restart that would kill them.

use super::step::stops;
use super::{Action, AwaitHealthy, Drain, FileChange, HostPlan, Payload, Start, Step, identity};
use apps::ServiceOnHost;
use apps::drain::{Departure, Disruption, RESUME, before_reset};
use apps::volumes::{self, Threat};
use config::desired::{DesiredHost, ManagedUnit, Tasks};
use config::inventory;
use config::receipt::is_authority;
use config::resolve::Cluster;
use config::roles::{is_site_role, service_of};
use config::shell::joined;
use facts::Facts;
use model::diagnostic::few;
use model::{FactName, UnitName};
use services::components;

/// Adds the steps that move tasks to other hosts, according to `[rollout] drain`. If the tasks are not moved, their
/// names are added to the reason that is shown for the step that kills them.
#[must_use]
pub fn with_drain(plan: HostPlan, cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> HostPlan {
    let HostPlan { host: name, mut steps, mut unhealthy } = plan;
    let is_stopped = |unit: &&ManagedUnit| steps.iter().any(|step| stops(step, &unit.name));
    let stopped: Vec<&ManagedUnit> = desired.left.iter().filter(is_stopped).collect();
    for unit in desired.units.iter().chain(stopped) {
        let Some(tasks) = &unit.tasks else { continue };
        if facts.is_running(&unit.name) {
            of_unit(&ServiceOnHost { cluster, desired, unit }, tasks, facts, &mut steps);
            // An agent with tasks is in service, even if its health check already expects another port or certificate.
            unhealthy.retain(|name| *name != unit.name || !has_any(facts, &tasks.listed_by));
        } else {
            of_stopped_unit(unit, tasks, desired, facts, &mut steps);
        }
    }
    HostPlan { unhealthy, ..HostPlan::new(name, steps) }
}

/// Starts the reset of a site's agent with a drain, since its applications are to outlive the reset.
#[must_use]
pub fn with_reset_drain(plan: HostPlan, cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> HostPlan {
    let Some(drain) = reset_drain(&plan.steps, cluster, desired, facts) else { return plan };
    HostPlan::new(plan.host, [drain].into_iter().chain(plan.steps).collect())
}

fn reset_drain(steps: &[Step], cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> Option<Step> {
    let is_reset = steps.iter().any(|step| matches!(step.action, Action::Forget(_)));
    if !is_reset || !can_drain(cluster, Departure::Never) {
        return None;
    }
    let unit = desired.units.iter().find(|unit| is_site_role(&unit.role) && facts.is_running(&unit.name))?;
    let mut restarted = desired.units.iter().filter(|other| {
        facts.is_running(&other.name) && steps.iter().any(|step| restarts(step, &other.name))
    });
    let listed_by = restarted.find_map(|other| other.ends_tasks.as_ref())?;
    let list = desired.facts.iter().find(|fact| fact.name == *listed_by)?.script.to_string();
    let procedure = before_reset(&ServiceOnHost { cluster, desired, unit }, list)?;
    let drain = Drain { unit: unit.name.clone(), in_place: true, procedure: Payload::new(procedure) };
    Some(Step::new(Action::Drain(drain), "except those that are pinned or need Calico"))
}

/// How a plan endangers the persistent volumes of a host's tasks; `None` if they are safe.
pub fn threat(plan: &HostPlan, desired: &DesiredHost) -> Option<Threat> {
    let unit = desired.unit_with_tasks()?;
    let steps = &plan.steps;
    if stays_stopped(unit, steps) {
        return Some(Threat::Retired);
    }
    if leaves_volumes(steps) {
        return Some(Threat::Left);
    }
    let reboots = steps.iter().any(|step| matches!(step.action, Action::Reboot(_)));
    ((reboots || changes_agent(plan, desired)) && !is_drained(steps)).then_some(Threat::Undrained)
}

/// Whether the plan gives the host's agent another identity, such as other resources or attributes.
pub fn changes_agent(plan: &HostPlan, desired: &DesiredHost) -> bool {
    let identity = desired.unit_with_tasks().and_then(|unit| unit.identity.as_ref());
    identity.is_some_and(|identity| plan.steps.iter().any(|step| step.file() == Some(&identity.kept_in)))
}

pub(super) fn is_drained(steps: &[Step]) -> bool {
    steps.iter().any(|step| matches!(step.action, Action::Drain(_)))
}

fn stays_stopped(unit: &ManagedUnit, steps: &[Step]) -> bool {
    let starts = |step: &Step| matches!(&step.action, Action::Start(start) if start.unit == unit.name);
    steps.iter().any(|step| stops(step, &unit.name)) && !steps.iter().any(starts)
}

/// Whether the plan changes the directory in which the agent keeps its persistent volumes.
fn leaves_volumes(steps: &[Step]) -> bool {
    // The volume directory does not change if the plan only creates a configuration file that names the default
    // directory. While that file is missing, for example after a reset, the default directory is used anyway.
    let keeps_default = |step: &Step| {
        matches!(&step.action, Action::WriteFile(write) if write.path.as_str() == volumes::DIRECTORY_SETTING
            && write.keeps_value.is_none()
            && write.change == FileChange::Create
            && write.file.get().content.trim() == volumes::DEFAULT_DIRECTORY)
    };
    let is_moved = !identity::changed(steps, &[volumes::DIRECTORY_SETTING.to_owned()]).is_empty();
    is_moved && !steps.iter().any(keeps_default)
}

/// A reason why a restart kills tasks.
struct Ended<'a> {
    why: String,
    /// The restarted unit.
    by: &'a UnitName,
    /// The name of the fact (a script's output on the host) that lists the tasks which would be killed.
    listed_by: &'a FactName,
}

fn of_unit(place: &ServiceOnHost<'_>, tasks: &Tasks, facts: &Facts, steps: &mut Vec<Step>) {
    let ServiceOnHost { cluster, desired, unit } = place;
    let is_restarted = |unit: &UnitName, steps: &[Step]| steps.iter().any(|step| restarts(step, unit));
    let mut ended = Vec::new();
    for other in &desired.units {
        if let Some(listed_by) = &other.ends_tasks
            && is_restarted(&other.name, steps)
        {
            ended.push(Ended { why: format!("{} is restarted", other.name), by: &other.name, listed_by });
        }
    }
    let is_stopped = steps.iter().any(|step| stops(step, &unit.name));
    let own = is_stopped || is_restarted(&unit.name, steps);
    let why = match is_stopped {
        true => Some("the role was removed from the host".to_owned()),
        false => own.then(|| changed(unit, tasks, desired, facts, steps)).flatten(),
    };
    ended.extend(why.map(|why| Ended { why, by: &unit.name, listed_by: &tasks.listed_by }));
    let always = cluster.rollout.drain == inventory::Drain::Always;
    if ended.is_empty() && own && always {
        let why = "`[rollout] drain` is \"always\"".to_owned();
        ended.push(Ended { why, by: &unit.name, listed_by: &tasks.listed_by });
    }
    if ended.is_empty() {
        let own = steps.iter_mut().find(|step| restarts(step, &unit.name));
        own.into_iter().for_each(|step| step.reason.push_str("; its checkpointed tasks keep running"));
        return;
    }
    let lists = match always {
        true => vec![&tasks.listed_by],
        false => ended.iter().map(|ended| ended.listed_by).collect(),
    };
    let script = |name: &&FactName| desired.facts.iter().find(|fact| fact.name == **name);
    let lists = lists.iter().filter_map(script).map(|fact| fact.script.to_string()).collect();
    let departure = match always || ended.iter().any(|ended| *ended.by == unit.name) {
        true if stays_stopped(unit, steps) || leaves_volumes(steps) => Departure::Permanent,
        true => Departure::Temporary,
        false if is_managed_by_site(unit, facts) => Departure::Never,
        false => Departure::IfAllCanMove,
    };
    let switches_tls = !is_stopped && switches_tls(desired, facts);
    let procedure = components::of_role(&unit.role)
        .filter(|_| can_drain(cluster, departure))
        .and_then(|component| component.move_tasks(place, Disruption { lists, departure, switches_tls }));
    let Some(procedure) = procedure else {
        for Ended { by, listed_by, .. } in &ended {
            let step = steps.iter_mut().find(|step| restarts(step, by) || stops(step, by));
            step.into_iter().for_each(|step| list_killed_tasks(step, facts, listed_by));
        }
        return;
    };
    let reasons = ended
        .iter()
        .map(|ended| format!("{}, which kills tasks: {}", ended.why, listed(facts, ended.listed_by)));
    let downtime =
        "while TLS is switched, tasks on Calico networks only restart, so their applications can be down";
    let reason = reasons.chain(switches_tls.then(|| downtime.to_owned())).collect::<Vec<_>>().join("; ");
    let ends = |step: &Step| ended.iter().any(|ended| restarts(step, ended.by) || stops(step, ended.by));
    // Until they have moved, the tasks of a departing host need its other services too, such as DNS.
    let departs = |step: &Step| is_stopped && matches!(step.action, Action::Stop(_));
    let first = steps.iter().position(|step| ends(step) || departs(step));
    let in_place = departure == Departure::Never;
    let drain =
        Action::Drain(Drain { unit: unit.name.clone(), in_place, procedure: Payload::new(procedure) });
    steps.insert(first.unwrap_or(steps.len()), Step::new(drain, reason));
    if !own {
        let waits =
            |step: &Step| matches!(&step.action, Action::AwaitHealthy(wait) if wait.unit == unit.name);
        steps.retain(|step| !waits(step));
        let start = Start { unit: unit.name.clone(), first: Payload::new(Some(joined([RESUME]))) };
        steps.push(Step::new(Action::Start(start), "to run tasks again after the drain"));
        let wait = AwaitHealthy { unit: unit.name.clone(), managed: Payload::new((*unit).clone()) };
        steps.push(Step::new(Action::AwaitHealthy(wait), "after starting it"));
    }
}

/// A drain in which the agent stays consists of requests to Marathon.
fn can_drain(cluster: &Cluster, departure: Departure) -> bool {
    cluster.rollout.drain != inventory::Drain::Never
        && (departure != Departure::Never || cluster.running("marathon").next().is_some())
}

fn has_any(facts: &Facts, list: &FactName) -> bool {
    facts.values.get(list).is_some_and(|list| list.split_whitespace().count() > 1)
}

/// Whether the run turns TLS on or off for a host that the tool has installed.
fn switches_tls(desired: &DesiredHost, facts: &Facts) -> bool {
    let has_tls = desired.files.keys().any(is_authority);
    facts.receipt.as_ref().is_some_and(|receipt| receipt.authority().is_some() != has_tls)
}

/// Whether the site has managed the service until this run.
fn is_managed_by_site(unit: &ManagedUnit, facts: &Facts) -> bool {
    let mut installed = facts.receipt.iter().flat_map(|receipt| &receipt.roles);
    facts.awaits_takeover(&unit.name)
        || installed.any(|role| is_site_role(role) && service_of(role) == service_of(&unit.role))
}

/// Handles a service that is stopped but still has running tasks. Those tasks cannot be moved to other hosts until the
/// service runs again. If starting the service or cleaning up after it will kill them, their names are added to the
/// reason shown for that step.
fn of_stopped_unit(
    unit: &ManagedUnit,
    tasks: &Tasks,
    desired: &DesiredHost,
    facts: &Facts,
    steps: &mut [Step],
) {
    let has_tasks = has_any(facts, &tasks.listed_by);
    let starts = |step: &&mut Step| matches!(&step.action, Action::Start(start) if start.unit == unit.name);
    if has_tasks
        && changed(unit, tasks, desired, facts, steps).is_some()
        && let Some(step) = steps.iter_mut().find(starts)
    {
        list_killed_tasks(step, facts, &tasks.listed_by);
    }
    for (other, listed_by) in desired.units.iter().filter_map(|it| Some((&it.name, it.ends_tasks.as_ref()?)))
    {
        if let Some(step) = steps.iter_mut().find(|step| restarts(step, other))
            && has_any(facts, listed_by)
        {
            list_killed_tasks(step, facts, listed_by);
        }
    }
    let cleans_up = |step: &&mut Step| matches!(&step.action, Action::Stop(stop) if stop.unit == unit.name && stop.cleans_up());
    if has_tasks && let Some(step) = steps.iter_mut().find(cleans_up) {
        list_killed_tasks(step, facts, &tasks.listed_by);
    }
}

/// The tasks that a restart of Docker kills on a host whose agent is the site's and is stopped, and so cannot be drained.
pub(crate) fn stranded<'a>(plan: &HostPlan, desired: &DesiredHost, facts: &'a Facts) -> Vec<&'a str> {
    let agent = desired.unit_with_tasks();
    if !agent.is_some_and(|agent| !facts.is_running(&agent.name) && is_managed_by_site(agent, facts)) {
        return Vec::new();
    }
    let restarted = desired.units.iter().filter(|unit| plan.restarts().any(|name| *name == unit.name));
    let lists = restarted.filter_map(|unit| facts.values.get(unit.ends_tasks.as_ref()?));
    lists.flat_map(|list| list.split_whitespace().skip(1)).collect()
}

fn list_killed_tasks(step: &mut Step, facts: &Facts, listed_by: &FactName) {
    step.reason = format!("{}; this kills tasks: {}", step.reason, listed(facts, listed_by));
}

pub(crate) fn restarts(step: &Step, unit: &UnitName) -> bool {
    matches!(&step.action, Action::Restart(restart) if restart.unit == *unit)
}

/// If restarting the unit will kill the tasks that it runs, returns the cause, such as a change to certain files.
/// Returns `None` if the tasks survive the restart.
pub(super) fn changed(
    unit: &ManagedUnit,
    tasks: &Tasks,
    desired: &DesiredHost,
    facts: &Facts,
    steps: &[Step],
) -> Option<String> {
    let of_identity = identity::changes(unit, desired, facts, steps);
    let mut changed = identity::changed(steps, &tasks.ended_by);
    changed.extend(of_identity.iter().map(String::as_str));
    if !changed.is_empty() {
        return Some(format!("a change to {}", few(&changed)));
    }
    // The service (such as the Mesos agent) keeps its identity in a file. If that file is missing, an interrupted run
    // has deleted it. The service is still running with the old identity, and loses its tasks when it restarts with a
    // new one.
    let is_forgotten =
        unit.identity.as_ref().is_some_and(|identity| !facts.files.contains_key(&identity.kept_in));
    is_forgotten.then(|| "an interrupted run changed the service's identity".to_owned())
}

/// Formats the tasks that the host reported under the name `fact`, for use in a message. At most five task IDs are
/// shown.
pub(super) fn listed(facts: &Facts, fact: &FactName) -> String {
    let mut words = facts.values.get(fact).map_or("", String::as_str).split_whitespace();
    let Some(count) = words.next().and_then(|count| count.parse::<usize>().ok()) else {
        return "the task list is unavailable".to_owned();
    };
    let names: Vec<&str> = words.take(5).map(short_id).collect();
    match count.saturating_sub(names.len()) {
        _ if count == 0 => "none are running".to_owned(),
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// Shortens a task ID to the first group of the UUID that Marathon assigns: `web.45c9bd77`.
fn short_id(id: &str) -> &str {
    const UUID: [usize; 5] = [8, 4, 4, 4, 12];
    match id.rsplit_once('.') {
        Some((app, uuid)) if uuid.split('-').map(str::len).eq(UUID) => &id[..=app.len() + UUID[0]],
        _ => id,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_tasks_are_short() {
        let fact: FactName = "tasks".parse().unwrap();
        let mut facts = Facts::of_bare_host();
        facts.values.insert(fact.clone(), "2 web.45c9bd77-02d7-11f2-86d0-0a36739994c3 db.1".to_owned());
        assert_eq!(listed(&facts, &fact), "web.45c9bd77, db.1");
    }
}
