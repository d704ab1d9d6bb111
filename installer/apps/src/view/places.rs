//! Predicts whether Marathon can place more tasks of an application (`Constraints.scala` of Marathon 1.1.5).
//!
//! A constraint that this module cannot evaluate is assumed to be satisfiable. If the tasks then do not start, the
//! constraint is reported as a possible cause.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::view::{Agent, App, Resources, Task};
use model::diagnostic::quantity;

/// Checks whether other agents can take over the tasks of `app` that are about to be killed. `ended` selects those
/// tasks. Returns the reason if the agents cannot take them all, and `None` if they can.
pub(crate) fn obstacle(app: &App, ended: impl Fn(&Task) -> bool, agents: &[Agent]) -> Option<String> {
    let (here, elsewhere): (Vec<&Task>, Vec<&Task>) = app.live_tasks().partition(|task| ended(task));
    let instances = usize::try_from(app.instances).ok()?;
    let needed = here.len().min(instances.saturating_sub(elsewhere.len()));
    let is_other = |agent: &Agent| here.iter().all(|task| task.host != agent.hostname);
    let placed = places(app, &elsewhere, needed, agents, is_other);
    (placed < needed).then(|| {
        format!(
            "{} has {} to move off this agent, but the other agents have room for {placed} (each task \
             needs {})",
            app.id,
            quantity(needed, "task"),
            needs(app)
        )
    })
}

/// How many tasks of `app` Marathon can launch on the agents that are open, once those that `ended` selects are killed.
pub(crate) fn relaunched(
    app: &App,
    ended: impl Fn(&Task) -> bool,
    agents: &[Agent],
    is_open: impl Fn(&Agent) -> bool,
) -> usize {
    /// Bounds the work for an application that needs no resources.
    const MOST: u64 = 10_000;
    let staying = Vec::from_iter(app.live_tasks().filter(|task| !ended(task)));
    let missing = app.instances.saturating_sub(staying.len() as u64).min(MOST);
    places(app, &staying, missing as usize, agents, is_open)
}

/// Checks whether any of the candidate `agents`, active or not, can accept another task of `app`. Returns the reason if
/// none can, and `None` otherwise. `all` lists every agent of the cluster, and is used to count the app's existing
/// tasks against its constraints.
pub(crate) fn placement_failure(app: &App, agents: &[&Agent], all: &[Agent]) -> Option<String> {
    let live: Vec<&Task> = app.live_tasks().collect();
    let rules = rules_beside(app, &live, all);
    let mut open: Vec<&Agent> = agents.iter().copied().filter(|agent| has_role(app, agent)).collect();
    if open.is_empty() {
        return Some("no agent has resources in any of the application's `acceptedResourceRoles`".to_owned());
    }
    for rule in &rules {
        open.retain(|agent| rule.allows(agent));
        if open.is_empty() {
            return Some(format!("no agent satisfies the constraint: {}", rule.text));
        }
    }
    let (needed, mut free) = (Resources::of(app), open.iter().map(|agent| agent.free()));
    let most = free.clone().map(|free| free.disk).fold(0.0, f64::max);
    let among = if rules.is_empty() { "" } else { " that satisfies the constraints" };
    if needed.disk > most {
        return Some(format!(
            "no agent{among} has {} MiB of `disk` free; the largest free amount is {most} MiB",
            needed.disk
        ));
    }
    let disk = if needed.disk > 0.0 { format!(", {} MiB of `disk`", needed.disk) } else { String::new() };
    let fits = free.any(|free| free.holds(needed) && needed.disk <= free.disk.max(0.0));
    (!fits).then(|| {
        format!("no agent{among} has enough free resources for a task ({needed}{disk}); see `apps top`")
    })
}

/// Describes a constraint that keeps a task of `app` from a volume that it needs. Marathon waits for that volume
/// forever, instead of creating another (`inferForResidents` in TaskOpFactoryImpl.scala of 1.1.5).
pub(crate) fn excluded_volume(app: &App, agents: &[Agent]) -> Option<String> {
    let mut rules = rules(app);
    // Whether `GROUP_BY` allows an agent depends on the order in which the tasks start.
    rules.retain(|rule| !matches!(rule.demand, Demand::Spread(_)));
    let (mut usable, mut conflict) = (0, None);
    for task in app.tasks.iter().filter(|task| !task.local_volumes.is_empty() && !task.is_lost()) {
        let Some(agent) = agents.iter().find(|agent| agent.hostname == task.host) else { continue };
        if let Some(Rule { text, .. }) = rules.iter().find(|rule| !rule.allows(agent)) {
            conflict = Some(format!(
                "the constraint `{text}` excludes {}, which has the volume of {}",
                task.host, task.id
            ));
        } else {
            rules.iter_mut().for_each(|rule| rule.place(agent));
            usable += 1;
        }
    }
    conflict.filter(|_| usable < app.instances)
}

/// The constraints of `app` that this module cannot evaluate.
pub(crate) fn unknown_constraints(app: &App) -> impl Iterator<Item = String> {
    app.constraints.iter().filter(|words| Rule::read(words).is_none()).map(|words| words.join(" "))
}

/// Simulates placing `needed` new tasks of `app`, and returns how many fit. Only the active agents for which `is_open`
/// is true can take tasks. The `staying` tasks keep running, and count against the app's constraints.
fn places(
    app: &App,
    staying: &[&Task],
    needed: usize,
    agents: &[Agent],
    is_open: impl Fn(&Agent) -> bool,
) -> usize {
    let mut rules = rules_beside(app, staying, agents);
    let open = agents.iter().filter(|agent| agent.active && is_open(agent) && has_role(app, agent));
    let mut open: Vec<(&Agent, Resources)> = open.map(|agent| (agent, agent.free())).collect();
    let each = Resources::of(app);
    for placed in 0..needed {
        let Some((agent, free)) = open
            .iter_mut()
            .find(|(agent, free)| free.holds(each) && rules.iter().all(|rule| rule.allows(agent)))
        else {
            return placed;
        };
        *free = free.plus(-1.0, each);
        rules.iter_mut().for_each(|rule| rule.place(agent));
    }
    needed
}

/// The placement constraints of `app`, with the `staying` tasks already counted as placed on their agents.
fn rules_beside<'a>(app: &'a App, staying: &[&Task], agents: &'a [Agent]) -> Vec<Rule<'a>> {
    let mut rules = rules(app);
    let by_name: BTreeMap<&str, &Agent> =
        agents.iter().map(|agent| (agent.hostname.as_str(), agent)).collect();
    for agent in staying.iter().filter_map(|task| by_name.get(task.host.as_str())) {
        rules.iter_mut().for_each(|rule| rule.place(agent));
    }
    rules
}

fn has_role(app: &App, agent: &Agent) -> bool {
    let has = |role: &String| {
        role == "*" || agent.reserved_resources.as_ref().is_none_or(|all| all.contains_key(role))
    };
    app.accepted_resource_roles.as_ref().is_none_or(|roles| roles.is_empty() || roles.iter().any(has))
}

fn rules(app: &App) -> Vec<Rule<'_>> {
    let mut rules: Vec<Rule<'_>> = app.constraints.iter().filter_map(|words| Rule::read(words)).collect();
    if app.has_fixed_port() {
        rules.push(Rule::new("a fixed host port".to_owned(), "hostname", Demand::AtMost(1)));
    }
    rules
}

/// Describes, for a message, the resources and placement constraints of one task of `app`.
fn needs(app: &App) -> String {
    let rules: String = rules(app).iter().map(|rule| format!(", {}", rule.text)).collect();
    format!("{}{rules}", Resources::of(app))
}

/// A Marathon placement constraint, with the counts of the tasks that are placed so far.
struct Rule<'a> {
    text: String,
    field: &'a str,
    demand: Demand,
    /// The number of the app's tasks for each value of the constraint's field. For the field `hostname`, for example,
    /// this is the number of tasks on each agent.
    tasks: BTreeMap<&'a str, usize>,
}

/// Whether an app's constraints allow its first task on `agent`.
pub(crate) fn meets_constraints(app: &App, agent: &Agent) -> bool {
    app.constraints.iter().filter_map(|words| Rule::read(words)).all(|rule| rule.allows(agent))
}

/// What a constraint requires of its field, which is the agent's host name or one of its attributes.
enum Demand {
    Like(regex::Regex),
    Unlike(regex::Regex),
    /// At most this many tasks may run on agents that have the same value in the constraint's field.
    AtMost(usize),
    /// All tasks must run on agents that have the same value in the constraint's field.
    Together,
    /// Tasks are spread evenly over the values of the constraint's field (`GROUP_BY`). No value gets a second task
    /// until this many distinct values have a task.
    Spread(usize),
}

impl<'a> Rule<'a> {
    fn new(text: String, field: &'a str, demand: Demand) -> Self {
        Self { text, field, demand, tasks: BTreeMap::new() }
    }

    fn read(words: &'a [String]) -> Option<Self> {
        let [field, operator, rest @ ..] = words else { return None };
        let value = rest.first().map_or("", String::as_str);
        let field = if field == "@hostname" { "hostname" } else { field };
        let whole = |pattern: &str| {
            regex::RegexBuilder::new(&format!("^(?:{pattern})$")).size_limit(1 << 18).build().ok()
        };
        let demand = match operator.as_str() {
            // Constraints on regions and zones cannot be evaluated here.
            _ if field.starts_with('@') => return None,
            "UNIQUE" => Demand::AtMost(1),
            "MAX_PER" => Demand::AtMost(value.parse().ok()?),
            "GROUP_BY" if value == "inf" => Demand::Spread(usize::MAX),
            "GROUP_BY" => Demand::Spread(value.parse().unwrap_or(0)),
            "CLUSTER" if value.is_empty() => Demand::Together,
            "CLUSTER" | "IS" => Demand::Like(whole(&regex::escape(value))?),
            "LIKE" => Demand::Like(whole(value)?),
            "UNLIKE" => Demand::Unlike(whole(value)?),
            _ => return None,
        };
        Some(Self::new(words.join(" ").trim_end().to_owned(), field, demand))
    }

    /// The agent's value for the constraint's field, if it is a string.
    fn value(&self, agent: &'a Agent) -> Option<&'a str> {
        match self.field {
            "hostname" => Some(&agent.hostname),
            field => agent.attributes.get(field).and_then(Value::as_str),
        }
    }

    fn allows(&self, agent: &'a Agent) -> bool {
        let Some(value) = self.value(agent) else {
            return agent.attributes.contains_key(self.field) || matches!(self.demand, Demand::Unlike(_));
        };
        let count = self.tasks.get(value).copied().unwrap_or(0);
        match &self.demand {
            Demand::Like(pattern) => pattern.is_match(value),
            Demand::Unlike(pattern) => !pattern.is_match(value),
            Demand::AtMost(most) => count < *most,
            Demand::Together => self.tasks.keys().all(|other| *other == value),
            Demand::Spread(least) => {
                count == 0 || self.tasks.len() >= *least && self.tasks.values().all(|other| count <= *other)
            }
        }
    }

    fn place(&mut self, agent: &'a Agent) {
        if let Some(value) = self.value(agent) {
            *self.tasks.entry(value).or_default() += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::view::tests::typed;

    /// The obstacle to moving the tasks off agent `a`, for an application with `keys` and one task on each agent in
    /// `hosts`.
    fn of(keys: Value, hosts: &str) -> Option<String> {
        let agent = |name: &str, rack: &str, active: bool| {
            json!({"hostname": name, "active": active, "attributes": {"rack": rack},
                "resources": {"cpus": 4, "mem": 1024}, "used_resources": {"cpus": 1}, "reserved_resources": {}})
        };
        let agents =
            [agent("a", "r1", true), agent("b", "r2", true), agent("c", "r2", true), agent("d", "r1", false)];
        let tasks: Vec<Value> = hosts.chars().map(|host| json!({"host": host})).collect();
        let mut app = json!({"id": "/web", "instances": tasks.len(), "cpus": 0.1, "mem": 32, "tasks": tasks});
        let Value::Object(keys) = keys else { panic!() };
        app.as_object_mut().unwrap().extend(keys);
        obstacle(&typed(app), |task| task.host == "a", &agents.map(typed))
    }

    #[test]
    fn constraints_leave_a_place_or_none() {
        for (constraint, possible, impossible) in [
            (json!(["hostname", "UNIQUE"]), "ab", "abc"),
            (json!(["rack", "UNIQUE"]), "a", "ab"),
            (json!(["hostname", "MAX_PER", "2"]), "aabb", "aabbc"),
            (json!(["hostname", "CLUSTER", "a"]), "", "a"),
            (json!(["hostname", "CLUSTER"]), "aa", "abc"),
            (json!(["rack", "CLUSTER", "r1"]), "", "a"),
            (json!(["gpu", "LIKE", ".*"]), "", "a"),
            (json!(["hostname", "UNLIKE", "[bc]"]), "", "a"),
            (json!(["hostname", "GROUP_BY", "3"]), "ab", "aab"),
            (json!(["rack", "GROUP_BY", "2"]), "a", "aa"),
        ] {
            let keys = json!({"constraints": [constraint]});
            assert_eq!(of(keys.clone(), possible), None, "{keys}");
            assert!(of(keys.clone(), impossible).is_some(), "{keys}");
        }
        for constraint in [
            ["rack", "LIKE", "r[12]"],
            ["gpu", "UNLIKE", "x"],
            ["rack", "GROUP_BY", ""],
            ["hostname", "GROUP_BY", "2"],
            ["@zone", "IS", "x"],
        ] {
            assert_eq!(of(json!({"constraints": [constraint]}), "aab"), None, "{constraint:?}");
        }
    }

    #[test]
    fn tasks_need_resources_and_ports_on_one_agent() {
        assert_eq!(of(json!({"cpus": 3}), "aa"), None);
        insta::assert_snapshot!(of(json!({"cpus": 2}), "aaa").unwrap(), @"/web has 3 tasks to move off this agent, but the other agents have room for 2 (each task needs 2 CPUs, 32 MiB)");
        assert!(of(json!({"acceptedResourceRoles": ["public"]}), "a").is_some());
        assert_eq!(of(json!({"acceptedResourceRoles": ["public", "*"]}), "a"), None);
        let port = json!({"requirePorts": true, "portDefinitions": [{"port": 80}]});
        assert!(of(port.clone(), "ab").is_none() && of(port, "abc").is_some());
    }
}
