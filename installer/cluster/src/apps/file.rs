//! The forms of an operator's file: an app, a list of apps, a group, or what Marathon answers about them.

use serde_json::{Map, Value};

use super::{AppDefinition, BadDefinition};

/// What Marathon adds to the apps that it shows. With `version`, it would take a request for a return to that version.
const STATUS: [&str; 11] = [
    "deployments",
    "lastTaskFailure",
    "readinessCheckResults",
    "taskStats",
    "tasks",
    "tasksHealthy",
    "tasksRunning",
    "tasksStaged",
    "tasksUnhealthy",
    "version",
    "versionInfo",
];

/// The apps in a file, each with its whole id.
///
/// # Errors
/// The mistakes of all its apps and groups.
pub fn definitions(file: Value) -> Result<Vec<AppDefinition>, Vec<BadDefinition>> {
    let mut found = Vec::new();
    collect(file, "", false, &mut found);
    let bad: Vec<BadDefinition> = found.iter().filter_map(|app| app.as_ref().err().cloned()).collect();
    if bad.is_empty() { Ok(found.into_iter().flatten().collect()) } else { Err(bad) }
}

type Found = Vec<Result<AppDefinition, BadDefinition>>;

/// Adds the apps in `value`. `is_group` is set for the entries of `groups`, which need neither apps nor groups of their own.
fn collect(value: Value, parent: &str, is_group: bool, found: &mut Found) {
    let mut fields = match value {
        Value::Array(items) => {
            return items.into_iter().for_each(|item| collect(item, parent, is_group, found));
        }
        Value::Object(fields) => fields,
        other => return found.push(other.try_into()),
    };
    // The answer to `GET /v2/apps/ID`.
    if let (1, Some(app)) = (fields.len(), fields.get_mut("app")) {
        return collect(app.take(), parent, false, found);
    }
    if let Some(Value::String(id)) = fields.get_mut("id")
        && !(parent.is_empty() || id.is_empty() || id.starts_with('/'))
    {
        *id = format!("{}/{id}", parent.trim_end_matches('/'));
    }
    fields.retain(|key, _| !STATUS.contains(&key.as_str()));
    if is_group || fields.contains_key("apps") || fields.contains_key("groups") {
        return group(fields, parent, found);
    }
    // Marathon shows both, and accepts only one, even if they are empty.
    if let (Some(fetch @ Value::Array(_)), Some(uris)) = (fields.get("fetch"), fields.get("uris")) {
        if is_empty(uris) || has_same_uris(&fields) {
            fields.retain(|key, _| key != "uris");
        } else if is_empty(fetch) {
            fields.retain(|key, _| key != "fetch");
        }
    }
    found.push(Value::Object(fields).try_into());
}

fn group(fields: Map<String, Value>, parent: &str, found: &mut Found) {
    let id = fields.get("id").and_then(Value::as_str).unwrap_or(parent).to_owned();
    let mut wrong = Vec::new();
    for (key, value) in fields {
        match key.as_str() {
            _ if value.is_null() => {}
            "id" if value.is_string() => {}
            "apps" | "groups" if value.is_array() => collect(value, &id, key == "groups", found),
            "apps" | "groups" | "dependencies" | "pods" if is_empty(&value) => {}
            "dependencies" => {
                wrong.push("  /dependencies: apps are launched one by one; write it into them".to_owned())
            }
            _ => {
                wrong.push(format!("  /{key}: a group has the text `id`, and the lists `apps` and `groups`"))
            }
        }
    }
    if !wrong.is_empty() {
        found.push(Err(BadDefinition { app: format!("the group /{}", id.trim_matches('/')), wrong }));
    }
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_array().is_some_and(Vec::is_empty)
}

fn has_same_uris(app: &Map<String, Value>) -> bool {
    let list = |key: &str| app.get(key).and_then(Value::as_array).into_iter().flatten();
    list("fetch").map(|one| &one["uri"]).eq(list("uris"))
}
