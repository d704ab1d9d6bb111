//! Evaluates the `[[verify]]` rules of roles.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value as Json;

use super::read::{label, of_host, question, read_answer, text, whole};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::verify::{AddressOf, Expectation, HostProperty, OnOneHost, VerifyRule};
use config::roles::{Catalogue, Role, TimeRef, applies};
use facts::Question;
use facts::finding::{Finding, Level};
use facts::proof::{Asked, Proof};
use model::diagnostic::commas;

/// If a check waits for a service's polling interval, this extra time is added for the service to read the polled data.
const READING: Duration = Duration::from_secs(15);

/// Returns the `verify` rules of all roles, each paired with the role that defines it.
fn all(roles: &Catalogue) -> impl Iterator<Item = (&Role, &VerifyRule)> {
    roles.iter().flat_map(|role| role.verify.iter().map(move |rule| (role, rule)))
}

/// Returns the role whose hosts are queried for `rule`. Normally, this is `role`, which defines the rule. If the rule's
/// `at` field names another check, it is the role that defines that other check.
fn queried_role<'a>(roles: &'a Catalogue, role: &'a Role, rule: &VerifyRule) -> Option<&'a Role> {
    match &rule.at {
        None => Some(role),
        Some(check) => Some(single_host_rule(roles, check.as_str())?.0),
    }
}

/// Finds the rule that defines the check named `check`, along with its role. Only rules that exactly one host must
/// satisfy are considered, such as a rule that identifies the leader.
fn single_host_rule<'a>(roles: &'a Catalogue, check: &str) -> Option<(&'a Role, &'a VerifyRule)> {
    all(roles).find(|(_, rule)| rule.name.as_str() == check && rule.on_one_host().is_some())
}

/// Returns the queries that the `verify` rules of all roles need from `host`, without duplicates.
pub(super) fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let mut questions = Vec::new();
    for (role, rule) in all(&cluster.roles) {
        // Skip the query unless the rule applies to at least one host of the cluster, and `host` is a host that the
        // rule queries.
        let concerned = cluster.with_role(role.name.as_str()).any(|host| concerns(host, rule));
        let asked = queried_role(&cluster.roles, role, rule).is_some_and(|role| host.has(role.name.as_str()));
        let own = rule.at.is_some() || concerns(host, rule);
        if !(concerned && asked && own) {
            continue;
        }
        let question = question(rule, host, desired);
        questions.extend(question.filter(|question| !questions.contains(question)));
    }
    questions
}

/// Returns the queries of the rules that `status` runs on `host`.
pub fn status_questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let rules = cluster.roles_of(host).flat_map(|role| &role.verify);
    rules
        .filter(|rule| rule.in_status && concerns(host, rule))
        .filter_map(|rule| question(rule, host, desired))
        .collect()
}

/// Evaluates the responses to [`status_questions`], and returns the failures as warnings.
pub fn status_warnings(proof: &Proof<'_>) -> Vec<Finding> {
    let rules = all(&proof.cluster.roles).filter(|(_, rule)| rule.in_status);
    let failures = rules.flat_map(|(role, rule)| of_rule(proof, role, rule)).filter(Finding::fails);
    failures.map(|failure| Finding { level: Level::Warned, ..failure }).collect()
}

fn concerns(host: &ClusterHost, rule: &VerifyRule) -> bool {
    applies(rule.containerizer.as_ref(), &host.containerizers)
        && rule.beside.as_ref().is_none_or(|role| host.has(role.as_str()))
}

/// Evaluates the rules of all roles. Rules of one role that share a name are merged into one check.
pub(super) fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    for role in proof.cluster.roles.iter() {
        let of_role = findings.len();
        for rule in &role.verify {
            for finding in of_rule(proof, role, rule) {
                let same = |other: &&mut Finding| other.name == finding.name && other.host == finding.host;
                match findings[of_role..].iter_mut().find(same) {
                    None => findings.push(finding),
                    // If several rules of a check fail, report the message of the first one.
                    Some(other) if other.ok && !finding.ok => *other = finding,
                    Some(other) if other.ok => other.seen = format!("{}, {}", other.seen, finding.seen),
                    Some(_) => {}
                }
            }
        }
    }
    findings
}

/// If the failed check in `finding` may pass later without intervention, returns how long that can take after a change
/// to the cluster. Returns `None` if waiting does not help.
pub(super) fn settles_within(cluster: &Cluster, finding: &Finding) -> Option<Duration> {
    let of_check = |(_, rule): &(&Role, &VerifyRule)| rule.name.as_str() == finding.name;
    let within = all(&cluster.roles).filter(of_check).find_map(|(_, rule)| rule.settles_within.as_ref())?;
    match &within.value {
        TimeRef::Span(span) => Some((*span).into()),
        TimeRef::Var(name) => {
            let seconds = cluster.host(finding.host.as_ref()?.as_str())?.vars.get(name)?.as_u64()?;
            Some(Duration::from_secs(seconds) + READING)
        }
    }
}

fn of_rule(proof: &Proof<'_>, role: &Role, rule: &VerifyRule) -> Vec<Finding> {
    // If the rule runs a script, skip the hosts that do not have that script. A host does not have it if the script's
    // template renders to white space only.
    let is_there =
        |asked: &&Asked<'_>| rule.script().is_none_or(|name| asked.desired.scripts.contains_key(&name.value));
    let name = rule.name.as_str();
    let concerned = proof.with_role(role.name.as_str()).filter(|asked| concerns(asked.host, rule));
    let concerned: Vec<&Asked<'_>> = concerned.collect();
    let hosts: Vec<&Asked<'_>> = concerned.iter().copied().filter(is_there).collect();
    if hosts.is_empty() {
        let why = rule.unasked.iter().filter(|_| !concerned.is_empty());
        return why.map(|why| Finding::new(name, None, Level::Skipped, why)).collect();
    }
    if let Some(wanted) = rule.on_one_host() {
        let states: Vec<State> = hosts.iter().map(|asked| state(rule, wanted, asked)).collect();
        let seen = commas(states.iter().map(|state| &state.seen));
        let holds = states.iter().filter(|state| state.is_it).count() == 1
            && states.iter().all(|state| state.answered);
        return vec![Finding::proof(name, None, holds, seen)];
    }
    if rule.expect.iter().any(|expected| expected.same_everywhere == Some(true)) {
        let said: Vec<_> = hosts.iter().map(|asked| (asked, own_value(rule, asked))).collect();
        let values: BTreeSet<Option<String>> = said
            .iter()
            .map(|(_, value)| value.as_ref().ok().filter(|value| !value.is_null()).map(text))
            .collect();
        let seen = commas(said.iter().map(|(asked, value)| {
            format!("{}: {}", asked.host.name, value.as_ref().map_or_else(Clone::clone, text))
        }));
        let holds = values.len() == 1 && !values.contains(&None);
        return vec![Finding::proof(name, None, holds, seen)];
    }
    let at = match &rule.at {
        None => None,
        Some(check) => {
            let Some((other, _)) = single_host_rule(&proof.cluster.roles, check.as_str()) else {
                return Vec::new();
            };
            // Skip the rule if the run includes no host of the role to query, which can happen with `--limit`.
            if proof.with_role(other.name.as_str()).next().is_none() {
                return Vec::new();
            }
            // Parse the queried host's response here, once for all hosts that are checked against it, because the
            // response can be long.
            let chosen = chosen(proof, check.as_str()).map(|other| (other, value(rule, other)));
            Some((check.as_str(), chosen))
        }
    };
    let of_host = |asked: &&Asked<'_>| {
        let (level, seen) = match &at {
            Some((check, None)) => (
                Level::Failed,
                format!(
                    "cannot run this check, because it must query the host that the check `{check}` \
                     identifies, such as the leader, and `{check}` did not find exactly one"
                ),
            ),
            Some((_, Some((other, said)))) => on_host(proof, rule, (other, said), asked),
            None => on_host(proof, rule, (asked, &value(rule, asked)), asked),
        };
        Finding::new(name, Some(&asked.host.name), level, seen)
    };
    hosts.iter().map(of_host).collect()
}

/// One host's result for a `verify` rule that exactly one host must satisfy, such as being the leader.
struct State {
    is_it: bool,
    answered: bool,
    seen: String,
}

fn state(rule: &VerifyRule, wanted: &OnOneHost, asked: &Asked<'_>) -> State {
    let said = own_value(rule, asked).map(|value| text(&value));
    let (is_it, answered, seen) = match said {
        Err(why) => (false, false, why),
        Ok(said) => match wanted.is.get(&said) {
            None => (false, true, wanted.other.clone().unwrap_or(said)),
            Some(word) if is_confirmed(rule, wanted, asked) => (true, true, word.clone()),
            Some(word) => {
                let unconfirmed = wanted.unconfirmed.as_deref().unwrap_or("not confirmed");
                (false, true, format!("{word}, {unconfirmed}"))
            }
        },
    };
    State { is_it, answered, seen: format!("{}: {seen}", asked.host.name) }
}

fn is_confirmed(rule: &VerifyRule, wanted: &OnOneHost, asked: &Asked<'_>) -> bool {
    if wanted.confirmed_by.is_empty() {
        return true;
    }
    let question = question(rule, asked.host, asked.desired);
    let json = question.and_then(|question| whole(asked.answer(&question)));
    let first =
        json.iter().flat_map(|json| wanted.confirmed_by.iter().filter_map(|pointer| json.pointer(pointer)));
    let said = first.map(text).next();
    said.is_some_and(|said| !["0", "false", "nothing"].contains(&said.as_str()))
}

/// Returns the one host that satisfies the check named `check`, such as the leader. Returns `None` if no host or
/// several hosts satisfy it.
fn chosen<'a, 'p>(proof: &'p Proof<'a>, check: &str) -> Option<&'p Asked<'a>> {
    let (role, rule) = single_host_rule(&proof.cluster.roles, check)?;
    let wanted = rule.on_one_host()?;
    let mut found = proof.with_role(role.name.as_str()).filter(|asked| state(rule, wanted, asked).is_it);
    found.next().filter(|_| found.next().is_none())
}

/// The value that a rule reads from a host's response; see [`read_answer`].
fn value(rule: &VerifyRule, asked: &Asked<'_>) -> Result<Json, String> {
    let question = question(rule, asked.host, asked.desired)
        .ok_or("the port or script to query is missing on this host")?;
    read_answer(rule, asked.answer(&question))
}

/// Reads the rule's value from a host's response, and selects the part that is about that same host.
fn own_value(rule: &VerifyRule, asked: &Asked<'_>) -> Result<Json, String> {
    of_host(rule, &value(rule, asked)?, asked.host).cloned()
}

/// Checks the host `about` against all expectations of `rule`, and describes what was observed. `said` is the value in
/// the response from the host `asked`, which may be a different host.
fn on_host(
    proof: &Proof<'_>,
    rule: &VerifyRule,
    (asked, said): (&Asked<'_>, &Result<Json, String>),
    about: &Asked<'_>,
) -> (Level, String) {
    let label = label(rule, asked.host);
    let label = match asked.host.name == about.host.name {
        true => label,
        false => format!("{label} on {}", asked.host.name),
    };
    let value = match said.as_ref().map_err(Clone::clone).and_then(|said| of_host(rule, said, about.host)) {
        Ok(value) => value,
        Err(why) => return (Level::Failed, format!("{label}: {why}")),
    };
    if let Some(expected) = rule.expect.iter().find_map(|expected| expected.sessions.as_ref()) {
        return super::sessions::judge(proof, expected, &text(value), about.host);
    }
    let mut seen = Vec::new();
    for expected in &rule.expect {
        match holds(proof, expected, value, about) {
            Ok(what) => seen.push(what),
            Err(why) => return (Level::Failed, format!("{label}: {why}")),
        }
    }
    (Level::Passed, format!("{label}: {}", seen.join(", ")))
}

/// Checks whether a value meets an expectation. Returns a description of the value if it does, or a description of the
/// mismatch as the error.
fn holds(
    proof: &Proof<'_>,
    expected: &Expectation,
    value: &Json,
    about: &Asked<'_>,
) -> Result<String, String> {
    let host = about.host;
    let (value, name) = match &expected.at {
        None => (value, String::new()),
        Some(pointer) => {
            (value.pointer(pointer).unwrap_or(&Json::Null), format!("{} ", pointer.trim_start_matches('/')))
        }
    };
    let said = text(value);
    let seen = format!("{name}{said}");
    if let Some(words) = &expected.is {
        let holds = words.contains(&said);
        return verdict(holds, &seen, || format!("{seen}, expected {}", words.join(" or ")));
    }
    if let Some(pattern) = &expected.matches {
        // Show only the matching line; the response's other lines are for other rules.
        let line = said.lines().find(|line| pattern.is_match(line)).unwrap_or(&said);
        return verdict(pattern.is_match(&said), &format!("{name}{line}"), || {
            format!("{seen}, which does not match `{}`", pattern.as_str())
        });
    }
    if let Some(words) = &expected.holds {
        return has_all(value, words.iter().map(String::as_str), &seen);
    }
    match expected.holds_own {
        Some(HostProperty::Containerizers) => {
            return has_all(value, host.containerizers.iter().map(AsRef::as_ref), &seen);
        }
        Some(HostProperty::Attributes) => {
            for (key, wanted) in &host.attributes {
                let has = value.get(key).map_or_else(|| "nothing".to_owned(), text);
                // Also compare the values as numbers, because the template engine may have converted a string into a
                // number.
                let same = has == *wanted
                    || has.parse::<f64>().ok().zip(wanted.parse::<f64>().ok()).is_some_and(|(a, b)| a == b);
                if !same {
                    return Err(format!("{name}{key} is {has}, expected {wanted}"));
                }
            }
            return Ok(format!("{name}match the inventory"));
        }
        None => {}
    }
    if let Some(package) = &expected.installed {
        let has = about.packages.get(package).map(|package| package.nevra.version.as_str());
        return match has {
            Some(has) if has == said => Ok(format!("{said}, same as the package {package}")),
            _ if value.is_null() => Err("the service does not report its version".to_owned()),
            Some(has) => {
                Err(format!("the running version is {said}, but the package {package} has version {has}"))
            }
            None => Err(format!("the running version is {said}, but the package {package} is not installed")),
        };
    }
    if let Some(wanted) = &expected.address_of {
        return address_of(proof, wanted, value);
    }
    Ok(seen)
}

fn verdict(holds: bool, seen: &str, wrong: impl FnOnce() -> String) -> Result<String, String> {
    if holds { Ok(seen.to_owned()) } else { Err(wrong()) }
}

/// Checks that the JSON list `value` contains each of `words` as an item. Any other value is treated as a list with one
/// item.
fn has_all<'a>(value: &Json, words: impl Iterator<Item = &'a str>, seen: &str) -> Result<String, String> {
    let has: Vec<String> = match value {
        Json::Array(items) => items.iter().map(text).collect(),
        other => vec![text(other)],
    };
    let lacks: Vec<&str> = words.filter(|word| !has.iter().any(|has| has == word)).collect();
    verdict(lacks.is_empty(), seen, || format!("{seen}, missing {}", lacks.join(" and ")))
}

fn address_of(proof: &Proof<'_>, wanted: &AddressOf, value: &Json) -> Result<String, String> {
    let found: Vec<String> = value.as_array().into_iter().flatten().map(text).collect();
    let named =
        proof.cluster.with_role(wanted.role.as_str()).find(|host| found.contains(&host.address.to_string()));
    let leader = wanted.found_by.as_ref().and_then(|check| chosen(proof, check.as_str()));
    match (named, leader) {
        (None, _) if found.is_empty() => Err("no address".to_owned()),
        (None, _) => {
            Err(format!("{}, which is not the address of any {} host", found.join(", "), wanted.role.value))
        }
        (Some(named), Some(leader)) if named.name != leader.host.name => {
            Err(format!("{} ({}), expected the address of {}", named.address, named.name, leader.host.name))
        }
        (Some(named), _) => Ok(format!("{} ({})", named.address, named.name)),
    }
}
