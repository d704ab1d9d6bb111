//! Whether Marathon can launch the tasks of an application on other agents (`Constraints.scala` of Marathon 1.1.7).
//!
//! What is not understood counts as possible: the wait then shows it.

use std::collections::BTreeMap;

use serde_json::Value;

/// Why the tasks of `app` that are `ended` cannot all run on other agents; `agents` is the list in the master's `/slaves`.
pub(super) fn obstacle(app: &Value, ended: impl Fn(&Value) -> bool, agents: &[Value]) -> Option<String> {
    let (here, elsewhere): (Vec<&Value>, Vec<&Value>) =
        items(&app["tasks"]).iter().partition(|task| ended(task));
    let id = app["id"].as_str()?;
    if has_volume(app) {
        return Some(format!("{id} has a persistent volume on it"));
    }
    let instances = usize::try_from(app["instances"].as_u64()?).ok()?;
    let needed = here.len().min(instances.saturating_sub(elsewhere.len()));
    let mut rules: Vec<Rule<'_>> = items(&app["constraints"]).iter().filter_map(Rule::read).collect();
    if has_fixed_port(app) {
        rules.push(Rule { most: 1, ..Rule::any("hostname", "a fixed port of the host".to_owned()) });
    }
    let by_name: BTreeMap<_, _> = agents.iter().map(|agent| (agent["hostname"].as_str(), agent)).collect();
    for agent in elsewhere.iter().filter_map(|task| by_name.get(&task["host"].as_str())) {
        rules.iter_mut().for_each(|rule| rule.place(agent));
    }
    let is_other =
        |agent: &&Value| agent["active"] == true && here.iter().all(|task| task["host"] != agent["hostname"]);
    let roles = items(&app["acceptedResourceRoles"]);
    let has_role = |agent: &&Value| {
        let has = |role: &str| {
            role == "*" || agent["reserved_resources"].as_object().is_none_or(|all| all.contains_key(role))
        };
        roles.is_empty() || roles.iter().filter_map(Value::as_str).any(has)
    };
    let mut placed = 0;
    for agent in agents.iter().filter(is_other).filter(has_role) {
        let fits = |count: f64, name: &str| {
            let free = agent["resources"][name]
                .as_f64()
                .map(|all| all - agent["used_resources"][name].as_f64().unwrap_or(0.0));
            // Mesos counts in thousandths.
            free.zip(app[name].as_f64()).is_none_or(|(free, each)| count * each < free + 0.0005)
        };
        let mut count = 1.0;
        while placed < needed
            && fits(count, "cpus")
            && fits(count, "mem")
            && rules.iter().all(|rule| rule.allows(agent))
        {
            rules.iter_mut().for_each(|rule| rule.place(agent));
            (placed, count) = (placed + 1, count + 1.0);
        }
    }
    let rules: String = rules.iter().map(|rule| format!(", {}", rule.text)).collect();
    let each = format!("{} CPUs, {} MiB{rules}", app["cpus"], app["mem"]);
    (placed < needed)
        .then(|| format!("other agents can take {placed} of its {needed} tasks of {id} ({each})"))
}

/// Whether the tasks of `app` keep data in a persistent volume of their agent.
pub(super) fn has_volume(app: &Value) -> bool {
    items(&app["container"]["volumes"]).iter().any(|volume| volume["persistent"].is_object())
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn has_fixed_port(app: &Value) -> bool {
    let has = |list: &Value, key: &str| items(list).iter().any(|port| port[key].as_u64() > Some(0));
    let container = &app["container"];
    has(&container["docker"]["portMappings"], "hostPort")
        || has(&container["portMappings"], "hostPort")
        || app["requirePorts"] == true && has(&app["portDefinitions"], "port")
}

/// A constraint, with the tasks that count for it.
struct Rule<'a> {
    text: String,
    field: &'a str,
    /// The pattern of the field's value, and whether it must match.
    pattern: Option<(regex::Regex, bool)>,
    /// The maximum number of tasks with one value.
    most: usize,
    /// Whether all tasks must have the same value.
    is_together: bool,
    tasks: BTreeMap<&'a str, usize>,
}

impl<'a> Rule<'a> {
    fn any(field: &'a str, text: String) -> Self {
        Self { text, field, pattern: None, most: usize::MAX, is_together: false, tasks: BTreeMap::new() }
    }

    fn read(constraint: &'a Value) -> Option<Self> {
        let (field, operator) = (constraint[0].as_str()?, constraint[1].as_str()?);
        let value = constraint[2].as_str().unwrap_or_default();
        let field = if field == "@hostname" { "hostname" } else { field };
        let mut rule = Self::any(field, format!("{field} {operator} {value}").trim_end().to_owned());
        let whole = |pattern: &str| {
            regex::RegexBuilder::new(&format!("^(?:{pattern})$")).size_limit(1 << 18).build().ok()
        };
        match operator {
            // Regions and zones.
            _ if field.starts_with('@') => return None,
            "UNIQUE" => rule.most = 1,
            "MAX_PER" => rule.most = value.parse().ok()?,
            "CLUSTER" if value.is_empty() => rule.is_together = true,
            "CLUSTER" | "IS" => rule.pattern = Some((whole(&regex::escape(value))?, true)),
            "LIKE" | "UNLIKE" => rule.pattern = Some((whole(value)?, operator == "LIKE")),
            _ => return None,
        }
        Some(rule)
    }

    fn value(&self, agent: &'a Value) -> &'a Value {
        if self.field == "hostname" { &agent["hostname"] } else { &agent["attributes"][self.field] }
    }

    fn allows(&self, agent: &'a Value) -> bool {
        match self.value(agent) {
            Value::Null => matches!(self.pattern, Some((_, false))),
            Value::String(value) => {
                self.pattern.as_ref().is_none_or(|(pattern, must)| pattern.is_match(value) == *must)
                    && self.tasks.get(value.as_str()).copied().unwrap_or(0) < self.most
                    && (!self.is_together || self.tasks.keys().all(|other| other == value))
            }
            _ => true,
        }
    }

    fn place(&mut self, agent: &'a Value) {
        if let Some(value) = self.value(agent).as_str() {
            *self.tasks.entry(value).or_default() += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The obstacle for the tasks on agent `a`, of an application with these keys and tasks on these agents.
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
        obstacle(&app, |task| task["host"] == "a", &agents)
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
        ] {
            let keys = json!({"constraints": [constraint]});
            assert_eq!(of(keys.clone(), possible), None, "{keys}");
            assert!(of(keys.clone(), impossible).is_some(), "{keys}");
        }
        for constraint in [
            ["rack", "LIKE", "r[12]"],
            ["gpu", "UNLIKE", "x"],
            ["rack", "GROUP_BY", ""],
            ["@zone", "IS", "x"],
        ] {
            assert_eq!(of(json!({"constraints": [constraint]}), "aab"), None, "{constraint:?}");
        }
    }

    #[test]
    fn tasks_need_resources_ports_and_volumes_on_one_agent() {
        assert_eq!(of(json!({"cpus": 3}), "aa"), None);
        insta::assert_snapshot!(of(json!({"cpus": 2}), "aaa").unwrap(), @"other agents can take 2 of its 3 tasks of /web (2 CPUs, 32 MiB)");
        assert!(of(json!({"acceptedResourceRoles": ["public"]}), "a").is_some());
        assert_eq!(of(json!({"acceptedResourceRoles": ["public", "*"]}), "a"), None);
        let port = json!({"requirePorts": true, "portDefinitions": [{"port": 80}]});
        assert!(of(port.clone(), "ab").is_none() && of(port, "abc").is_some());
        assert!(of(json!({"container": {"volumes": [{"persistent": {"size": 1}}]}}), "a").is_some());
    }
}
