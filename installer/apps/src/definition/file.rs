//! Parses an operator's definition file: an app, a list of apps, a group, or a Marathon API response that contains
//! them.

use serde_json::{Map, Value};

use crate::definition::keys;
use crate::definition::parse_id;
use crate::definition::references::placeholder_warnings;
use crate::{AppDefinition, BadDefinition, Dependencies};
use model::diagnostic::{Explanation, closest};

/// The status keys that Marathon adds to the apps in its responses. They are stripped, since Marathon treats a request
/// with `version` as a rollback to that version.
pub(crate) const STATUS: [&str; 11] = [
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

/// The Marathon apps and groups that were read from the operator's definition files.
#[derive(Debug, Default)]
pub struct Definitions {
    /// The app definitions. Each app's ID includes the IDs of the groups that enclose it in the file.
    pub apps: Vec<AppDefinition>,
    /// The IDs of the Marathon groups that the files define.
    pub groups: Vec<String>,
    /// The dependencies of the apps and of their groups.
    pub dependencies: Dependencies,
    /// Notes for the operator, one for each key in the files that Marathon ignores, such as a key that serves as a
    /// comment.
    pub notes: Vec<String>,
    /// Warnings about values that were probably meant to be expanded.
    pub warnings: Vec<String>,
}

impl Definitions {
    /// Adds the apps and groups from the parsed JSON of one definition file.
    ///
    /// # Errors
    /// Returns the errors in all of the file's apps and groups.
    pub fn add(&mut self, file: Value) -> Result<(), Vec<BadDefinition>> {
        let mut bad = Vec::new();
        self.collect(file, "", false, &mut bad);
        if bad.is_empty() { Ok(()) } else { Err(bad) }
    }

    /// Reads the definition that Marathon has for the app `id`.
    pub(crate) fn of_marathon(id: &str, app: Value) -> Result<AppDefinition, Explanation> {
        let mut definitions = Self::default();
        let errors = definitions.add(app).err().into_iter().flatten();
        Explanation::all(errors.map(Into::into)).map_or(Ok(()), Err)?;
        definitions
            .apps
            .pop()
            .filter(|app| app.id() == id)
            .ok_or_else(|| "Marathon's response is not this app".into())
    }

    /// Adds the apps in `value`. `is_group` is true if `value` comes from a `groups` list. It is then treated as a
    /// group even if it has neither an `apps` nor a `groups` key.
    fn collect(&mut self, value: Value, parent: &str, is_group: bool, bad: &mut Vec<BadDefinition>) {
        let mut fields = match value {
            Value::Array(items) => {
                return items.into_iter().for_each(|item| self.collect(item, parent, is_group, bad));
            }
            Value::Object(fields) => fields,
            other => return bad.extend(AppDefinition::try_from(other).err()),
        };
        // An object whose only key is `app` is a response to `GET /v2/apps/ID`, so unwrap it.
        if let (1, Some(app)) = (fields.len(), fields.get_mut("app")) {
            return self.collect(app.take(), parent, false, bad);
        }
        fields.get_mut("id").into_iter().for_each(|id| put_below(id, parent));
        fields.retain(|key, _| !STATUS.contains(&key.as_str()));
        if is_group || fields.contains_key("apps") || fields.contains_key("groups") {
            self.group(fields, parent, bad);
        } else {
            bad.extend(self.app(fields, parent).err());
        }
    }

    fn app(&mut self, mut fields: Map<String, Value>, parent: &str) -> Result<(), BadDefinition> {
        // Make the dependency IDs absolute. In a group definition they are relative to the group (`toApp` in
        // GroupUpdate.scala). The tool sends each app in its own request, where Marathon would resolve them relative to
        // the app.
        if let Some(Value::Array(ids)) = fields.get_mut("dependencies").filter(|_| !parent.is_empty()) {
            ids.iter_mut().for_each(|id| put_below(id, &format!("/{}", parent.trim_matches('/'))));
        }
        // Marathon's responses contain both `fetch` and `uris`, but a request may contain only one of the two, even if
        // they are empty. Drop the redundant key.
        if let (Some(fetch @ Value::Array(_)), Some(uris)) = (fields.get("fetch"), fields.get("uris")) {
            if is_empty(uris) || has_same_uris(&fields) {
                fields.retain(|key, _| key != "uris");
            } else if is_empty(fetch) {
                fields.retain(|key, _| key != "fetch");
            }
        }
        let dependencies = fields.get("dependencies").cloned().unwrap_or_default();
        let app = AppDefinition::try_from(Value::Object(fields))?;
        let id = app.id();
        self.add_dependencies(&id, &dependencies);
        self.notes.extend(app.ignored_keys().map(|key| ignored(key, &format!("the app {id}"))));
        self.warnings.extend(placeholder_warnings(&id, app.json()));
        self.apps.push(app);
        Ok(())
    }

    fn group(&mut self, fields: Map<String, Value>, parent: &str, bad: &mut Vec<BadDefinition>) {
        let id = fields.get("id").and_then(Value::as_str).unwrap_or(parent).to_owned();
        let name = format!("the group /{}", id.trim_matches('/'));
        self.groups.extend(parse_id(&id));
        let mut wrong = Vec::new();
        for (key, value) in fields {
            match key.as_str() {
                _ if value.is_null() => {}
                "id" if value.is_string() => {}
                "apps" | "groups" if value.is_array() => self.collect(value, &id, key == "groups", bad),
                "dependencies" if is_list_of_texts(&value) => self.add_dependencies(&id, &value),
                "pods" if is_empty(&value) => {}
                _ if is_comment(&key) => self.notes.push(ignored(&key, &name)),
                _ => wrong.push(format!(
                    "  /{key}: a group accepts only `id` (a string), `apps` and `groups` (lists), and \
                     `dependencies` (a list of IDs)"
                )),
            }
        }
        if !wrong.is_empty() {
            bad.push(BadDefinition { app: name, wrong });
        }
    }

    fn add_dependencies(&mut self, id: &str, list: &Value) {
        let needed = list.as_array().into_iter().flatten().filter_map(Value::as_str);
        needed.for_each(|needed| self.dependencies.add(id, needed));
    }
}

fn ignored(key: &str, owner: &str) -> String {
    format!("Marathon ignores the key `{key}` of {owner}")
}

/// Prefixes a relative ID with the ID of its parent group.
pub(crate) fn put_below(id: &mut Value, parent: &str) {
    if let Value::String(id) = id
        && !(parent.is_empty() || id.is_empty() || id.starts_with('/'))
    {
        *id = format!("{}/{id}", parent.trim_end_matches('/'));
    }
}

/// Whether an unknown key in a group definition can be treated as a harmless comment. That is not the case if the key
/// resembles a real group or app key. Such a key was probably meant to have an effect, but Marathon would ignore it.
fn is_comment(key: &str) -> bool {
    closest(key, ["apps", "groups", "pods", "scaleBy"].into_iter().chain(keys::of_app())).is_none()
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_array().is_some_and(Vec::is_empty)
}

fn is_list_of_texts(value: &Value) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(Value::is_string))
}

fn has_same_uris(app: &Map<String, Value>) -> bool {
    let list = |key: &str| app.get(key).and_then(Value::as_array).into_iter().flatten();
    list("fetch").map(|one| &one["uri"]).eq(list("uris"))
}
