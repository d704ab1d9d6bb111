//! Builds the query for a `verify` rule, and extracts the value from its response.

use serde_json::Value as Json;

use config::desired::{DesiredHost, HealthCheck, Probe};
use config::resolve::ClusterHost;
use config::roles::PortRef;
use config::roles::verify::{Ask, Read, VerifyRule};
use facts::{Answer, Question, dns};
use model::diagnostic::Spanned;

/// Builds the query that a `verify` rule runs on `host`. Returns `None` if the host does not have the port or the
/// script that the rule refers to.
pub(super) fn question(rule: &VerifyRule, host: &ClusterHost, desired: &DesiredHost) -> Option<Question> {
    let at = |port: &Spanned<PortRef>| Some((host.interface(), host.ports(port)?.only()?));
    Some(match &rule.ask {
        Ask::Http { port, path } => {
            let (address, port) = at(port)?;
            let probe = Probe::Http { path: path.clone(), contains: None };
            Question::of_health(&desired.secured(HealthCheck { address, port, probe }))
        }
        Ask::Line { port, send } => {
            let (address, port) = at(port)?;
            Question::Line { address: address.to_string(), port, send: send.clone() }
        }
        Ask::Dns { port, .. } => {
            let (address, port) = at(port)?;
            Question::Datagram { address, port, bytes: dns::query(&label(rule, host)) }
        }
        Ask::Script { template, .. } => Question::Script(desired.scripts.get(&template.value)?.to_string()),
    })
}

/// Returns the label for a rule's query in messages: the URL path, the text sent, the program or the DNS name.
pub(super) fn label(rule: &VerifyRule, host: &ClusterHost) -> String {
    match &rule.ask {
        Ask::Http { path, .. } => path.clone(),
        Ask::Line { send, .. } => format!("`{send}`"),
        Ask::Script { program, .. } => format!("`{program}`"),
        Ask::Dns { name, domain, .. } => {
            let domain = domain.as_ref().and_then(|var| host.vars.get(&var.value)?.as_str());
            domain.map_or_else(|| name.clone(), |domain| format!("{name}.{domain}"))
        }
    }
}

/// Extracts the value that `rule` reads from a response. If the value is a list with an entry for each host, it is
/// converted to an object keyed by host name, which [`of_host`] expects.
///
/// # Errors
/// The response is invalid or reports an error.
pub(super) fn read_answer(rule: &VerifyRule, answer: &Answer) -> Result<Json, String> {
    let text = match &rule.ask {
        Ask::Http { .. } => answer.body().map_err(|error| error.message)?,
        Ask::Dns { .. } => {
            let Answer::Bytes(bytes) = answer else { return Err("no response over UDP".to_owned()) };
            let found = dns::addresses(bytes).map_err(|error| error.message)?;
            return Ok(found.into_iter().map(|address| address.to_string()).collect());
        }
        Ask::Line { .. } => answer.text().ok_or_else(|| answer.absence())?,
        Ask::Script { .. } if matches!(answer, Answer::Failed { .. }) => {
            return Err(answer.absence_of_script());
        }
        Ask::Script { .. } => answer.text().ok_or("no output")?,
    };
    let Read { json, host, line, split } = &rule.read;
    let found = match (json, line) {
        (Some(pointer), _) => {
            let whole: Json = facts::json(&text).ok_or("the response is not valid JSON")?;
            let found = whole.pointer(pointer).cloned().unwrap_or(Json::Null);
            match (host, found) {
                (Some(name), Json::Array(entries)) => {
                    let named = |entry: Json| Some((entry.pointer(name)?.as_str()?.to_owned(), entry));
                    // Collect in reverse order, so that the first entry is kept if a host is listed more than once.
                    entries.into_iter().rev().filter_map(named).collect()
                }
                (_, found) => found,
            }
        }
        (None, Some(beginning)) => {
            let rest = text.lines().find_map(|line| line.trim_start().strip_prefix(beginning.as_str()));
            Json::from(rest.ok_or_else(|| format!("no line begins with `{beginning}`"))?.trim())
        }
        (None, None) => Json::from(text.trim()),
    };
    Ok(match (split, found) {
        (Some(between), Json::String(text)) => text.split(between.as_str()).map(str::trim).collect(),
        (_, found) => found,
    })
}

/// Selects the part of `value`, a result of [`read_answer`], that describes the host `about`. The value may have come
/// from a different host, such as a master that lists all agents.
///
/// # Errors
/// The value has no entry for the host `about`.
pub(super) fn of_host<'v>(
    rule: &VerifyRule,
    value: &'v Json,
    about: &ClusterHost,
) -> Result<&'v Json, String> {
    match rule.read.host {
        None => Ok(value),
        Some(_) => value
            .get(&about.agent_name)
            .or_else(|| value.get(about.name.as_str()))
            .ok_or_else(|| format!("{} is not listed in the response", about.name)),
    }
}

/// Parses the whole body of an HTTP response as JSON, so that a rule can read further values besides its main one.
pub(super) fn whole(answer: &Answer) -> Option<Json> {
    facts::json(&answer.body().ok()?)
}

/// Formats a JSON value as plain text. Strings have no quotes, and whole numbers have no fraction.
pub(super) fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Number(number) => match number.as_f64() {
            Some(whole) if whole.fract() == 0.0 && whole.abs() < 1e15 => format!("{whole:.0}"),
            _ => number.to_string(),
        },
        Json::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        Json::Null => "nothing".to_owned(),
        other => other.to_string(),
    }
}
