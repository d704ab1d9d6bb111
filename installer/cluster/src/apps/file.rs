//! The forms of an operator's file: an app, a list of apps, a group, or what Marathon answers about them.

use serde_json::{Map, Value};

use super::definition::KEYS;
use super::{AppDefinition, BadDefinition};
use model::diagnostic::closest;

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
    fields.get_mut("id").into_iter().for_each(|id| put_below(id, parent));
    // In a group they are relative to it (`toApp` in GroupUpdate.scala), and in a request for one app to that app.
    let dependencies =
        fields.get_mut("dependencies").and_then(Value::as_array_mut).filter(|_| !parent.is_empty());
    dependencies
        .into_iter()
        .flatten()
        .for_each(|id| put_below(id, &format!("/{}", parent.trim_matches('/'))));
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

/// Puts the id of a group before a relative id.
fn put_below(id: &mut Value, parent: &str) {
    if let Value::String(id) = id
        && !(parent.is_empty() || id.is_empty() || id.starts_with('/'))
    {
        *id = format!("{}/{id}", parent.trim_end_matches('/'));
    }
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
            "dependencies" => wrong.push(
                "  /dependencies: apps are launched in the order of the file; put those groups first, and remove this"
                    .to_owned(),
            ),
            _ if is_comment(&key) => {}
            _ => {
                wrong.push(format!("  /{key}: a group has the text `id`, and the lists `apps` and `groups`"))
            }
        }
    }
    if !wrong.is_empty() {
        found.push(Err(BadDefinition { app: format!("the group /{}", id.trim_matches('/')), wrong }));
    }
}

/// Marathon ignores any other key of a group. One that looks like a key of a group or of an app was meant to have an effect.
fn is_comment(key: &str) -> bool {
    closest(key, ["apps", "groups", "pods", "scaleBy"].into_iter().chain(KEYS.iter().copied())).is_none()
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_array().is_some_and(Vec::is_empty)
}

fn has_same_uris(app: &Map<String, Value>) -> bool {
    let list = |key: &str| app.get(key).and_then(Value::as_array).into_iter().flatten();
    list("fetch").map(|one| &one["uri"]).eq(list("uris"))
}
