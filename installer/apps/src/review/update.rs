//! Updates an application to match its definition file.
//!
//! Marathon's request for a single app changes only the keys that the request contains (`AppUpdate.apply` of Marathon
//! 1.1.5). A key that was removed from the file is therefore sent with its default value. Some keys have no value that
//! unsets them. To remove such a key, the tool sends a request for the app's whole group.

use std::collections::BTreeSet;
use std::fmt;

use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::AppDefinition;
use crate::definition::file::{STATUS, put_below};
use crate::marathon::api::Call;
use crate::view::places;
use crate::view::{Agent, App};
use crate::volumes::{Holder, blocks_deployment};
use config::resolve::Cluster;
use model::diagnostic::{Explanation, shortened};

/// The keys of an app definition that Marathon's request for updating a single app cannot remove.
const STICKY_KEYS: [&str; 7] =
    ["acceptedResourceRoles", "args", "cmd", "container", "ipAddress", "residency", "user"];

/// The fields of an app definition that are maps whose keys the operator chooses freely. Marathon adds no default
/// entries to these maps.
const MAPS: [&str; 2] = ["env", "labels"];

/// Marathon's defaults for the keys that are missing from a definition (AppDefinition.scala of 1.1.5).
fn defaults(app: &Value) -> Map<String, Value> {
    let volumes = app["container"]["volumes"].as_array().map_or(&[][..], Vec::as_slice);
    let has = |kind: &str| volumes.iter().any(|volume| volume[kind].is_object());
    let (least, over) = if has("persistent") || has("external") { (0.5, 0) } else { (1.0, 1) };
    let ports = if app["ipAddress"].is_null() { json!([{"port": 0}]) } else { json!([]) };
    let mut all = json!({
        "backoffFactor": 1.15, "backoffSeconds": 1, "constraints": [], "cpus": 1, "dependencies": [], "disk": 0, "env": {},
        "executor": "", "fetch": [], "healthChecks": [], "instances": 1, "labels": {}, "maxLaunchDelaySeconds": 3600, "mem": 128,
        "portDefinitions": ports, "readinessChecks": [], "requirePorts": false, "storeUrls": [],
        "upgradeStrategy": {"minimumHealthCapacity": least, "maximumOverCapacity": over},
    });
    if has("persistent") {
        all["residency"] = json!({});
    }
    let Value::Object(mut all) = all else { return Map::new() };
    // Omit a default if the definition has an alternative key for the same setting.
    for (key, other) in [("fetch", "uris"), ("portDefinitions", "ports"), ("portDefinitions", "networks")] {
        if !app[other].is_null() {
            all.remove(key);
        }
    }
    if !app["container"]["docker"]["portMappings"].is_null() {
        all.remove("portDefinitions");
    }
    all
}

/// Whether Marathon itself could have added `key` with this `value` as a default. This applies to the nested objects of
/// an app, such as a health check.
fn is_added(key: &str, value: &Value) -> bool {
    let defaults = json!({
        "discovery": [{"ports": []}], "extract": [true], "gracePeriodSeconds": [300], "httpStatusCodesForReady": [[200]],
        "intervalSeconds": [60, 30], "maxConsecutiveFailures": [3], "maximumOverCapacity": [1], "minimumHealthCapacity": [1], "path": ["/"],
        "protocol": ["tcp", "HTTP"], "relaunchEscalationTimeoutSeconds": [3600], "taskLostBehavior": ["WAIT_FOREVER"],
        "timeoutSeconds": [20, 10], "type": ["DOCKER"],
    });
    let is_default = defaults[key].as_array().is_some_and(|all| all.iter().any(|one| is_same(one, value)));
    let is_empty = [json!(null), json!(false), json!(0), json!(""), json!([]), json!({})];
    key == "servicePort" || is_default || is_empty.iter().any(|empty| is_same(empty, value))
}

fn is_same(one: &Value, other: &Value) -> bool {
    one == other || one.is_number() && one.as_f64() == other.as_f64()
}

/// An update to an application that already exists in Marathon.
pub struct Update<'a> {
    /// The app definition from the operator's file.
    pub wanted: &'a AppDefinition,
    /// The application as Marathon reports it.
    pub current: &'a Value,
}

impl Update<'_> {
    /// Returns the definition from the operator's file, with Marathon's defaults filled in for missing keys. A default
    /// is added only if the deployed app has that key, which shows that this Marathon version supports it.
    fn whole(&self) -> Map<String, Value> {
        let mut whole = defaults(self.wanted.json());
        whole.retain(|key, _| !self.current[key].is_null());
        let given = self.wanted.json().as_object().into_iter().flatten();
        whole.extend(
            given.filter(|(_, value)| !value.is_null()).map(|(key, value)| (key.clone(), value.clone())),
        );
        if let Some(fetch) = self.unchanged_fetch() {
            whole.remove("uris");
            whole.insert("fetch".to_owned(), fetch);
        }
        whole
    }

    /// Converts the definition's `uris` to `fetch` entries, if the deployed app already fetches the same URIs. Returns
    /// `None` otherwise.
    ///
    /// For a file that is not an archive, the entry keeps the deployed app's `extract` flag. The flag has no effect on
    /// such a file, and its value depends on how the app was created (Formats.scala). A different value must therefore
    /// not restart the tasks.
    fn unchanged_fetch(&self) -> Option<Value> {
        const ARCHIVES: [&str; 7] = [".tgz", ".tar.gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz", ".zip"];
        let (uris, fetch) = (self.wanted.json()["uris"].as_array()?, self.current["fetch"].as_array()?);
        let entry = |now: &Value| {
            let is_archive =
                ARCHIVES.iter().any(|end| now["uri"].as_str().is_some_and(|uri| uri.ends_with(end)));
            json!({"uri": now["uri"], "extract": is_archive || now["extract"] != false})
        };
        fetch.iter().map(|now| &now["uri"]).eq(uris).then(|| fetch.iter().map(entry).collect())
    }

    pub(crate) fn instances(&self) -> Option<u64> {
        self.whole().get("instances")?.as_f64().map(|count| count as u64)
    }

    /// Whether the update restarts the app's tasks. It does if it changes anything other than the number of instances.
    pub fn restarts(&self) -> bool {
        self.key_changes()
            .iter()
            .any(|change| change.path != "instances" || !matches!(change.edit, Edit::Replaced(..)))
    }

    /// Whether tasks would keep an earlier definition unless they are restarted: the deployment that was to replace
    /// them has been cancelled, or this update cancels it by scaling.
    pub(crate) fn leaves_outdated_tasks(&self) -> bool {
        let app = App::deserialize(self.current).unwrap_or_default();
        let continues = app.is_deploying() && self.key_changes().is_empty();
        let has_outdated = app.outdated_tasks().next().is_some();
        has_outdated && !continues && !self.restarts() && self.instances() != Some(0)
    }

    /// Describes a constraint of the new definition that would keep a task from its volume.
    pub(crate) fn excluded_volume(&self, agents: &[Agent]) -> Option<String> {
        let mut app = App::read(self.current)?;
        app.constraints = Vec::deserialize(&self.wanted.json()["constraints"]).ok()?;
        app.instances = self.instances()?;
        places::excluded_volume(&app, agents)
    }

    /// Returns the requests that stop the app's surplus tasks, to be sent before the update itself. After each request,
    /// Marathon keeps the application locked until those tasks have stopped.
    pub fn scale_down(&self, force: bool) -> Vec<Call> {
        let (id, app) = (self.wanted.id(), App::deserialize(self.current).unwrap_or_default());
        let live = app.live_tasks().count() as u64;
        match self.instances() {
            // Scale to zero in a separate request. If the same request also changed the definition, Marathon would
            // leave the tasks running (`restartApp` in DeploymentActor.scala).
            Some(0) if live > 0 && self.restarts() => vec![Call::scale(&id, 0, force)],
            Some(instances @ 1..) if instances < app.instances && !app.surplus(instances).is_empty() => {
                let surplus: Vec<&str> = app.surplus(instances).iter().map(|task| task.id.as_str()).collect();
                let exact = (live != app.instances).then(|| Call::scale(&id, live, force));
                let stop = Call::stop_tasks(&surplus, force && exact.is_none());
                exact.into_iter().chain([stop]).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Describes the update: the lines of [`Update::difference`], plus a line for each task with persistent volumes
    /// that the update stops.
    pub fn changes(&self, cluster: &Cluster) -> Vec<String> {
        let app = App::deserialize(self.current).unwrap_or_default();
        let surplus = self.instances().filter(|count| *count < app.instances).map(|count| app.surplus(count));
        let stopped = surplus.into_iter().flatten().map(|task| {
            let directories = Holder::of(task).paths(cluster);
            shortened(
                format!("! the task {} on {} stops; its data stays in {directories}", task.id, task.host),
                2000,
            )
        });
        let restart = "! all tasks restart, since some still have an earlier definition";
        let restart = self.leaves_outdated_tasks().then(|| restart.to_owned());
        self.difference().into_iter().chain(stopped).chain(restart).collect()
    }

    /// Returns the keys in `STICKY_KEYS` that the deployed app has but the new definition does not. A request for this
    /// app alone cannot remove them.
    fn sticky_keys(&self) -> impl Iterator<Item = &'static str> {
        let whole = self.whole();
        STICKY_KEYS
            .into_iter()
            .filter(move |key| !whole.contains_key(*key) && !is_added(key, &self.current[key]))
    }

    /// Builds the Marathon request that updates only this application. Returns `None` if the update removes a key that
    /// this kind of request cannot remove. Use [`Update::in_group`] in that case.
    pub fn alone(&self, force: bool) -> Option<Call> {
        let call = Call::put(&self.wanted.id(), &Value::Object(self.whole()), force);
        self.sticky_keys().next().is_none().then_some(call)
    }

    /// Builds a Marathon request that updates this application by replacing its whole group. The group's other
    /// applications are sent unchanged. `group` is the response to [`Call::apps_below`].
    ///
    /// Returns `None` if that response does not include this application. Such a response is not safe to use, because
    /// the request removes every application that it does not list.
    pub fn in_group(&self, group: &Value, force: bool) -> Option<Call> {
        let mut apps = group["apps"].as_array()?.clone();
        let parent = self.wanted.group();
        apps.retain(|app| {
            app["id"].as_str().and_then(|id| id.rsplit_once('/')).is_some_and(|(group, _)| group == parent)
        });
        for app in apps.iter_mut().filter_map(Value::as_object_mut) {
            // Marathon's responses contain both keys of each pair, but a request may contain only one of them.
            for (key, other) in [("fetch", "uris"), ("portDefinitions", "ports")] {
                if app.contains_key(key) {
                    app.remove(other);
                }
            }
            app.retain(|key, _| !STATUS.contains(&key.as_str()));
        }
        let id = self.wanted.id();
        let own = apps.iter_mut().find(|app| app["id"] == id.as_str())?;
        *own = self.wanted.json().clone();
        // Make the dependencies absolute: in a group request, Marathon would resolve them relative to the group.
        let dependencies = own.get_mut("dependencies").and_then(Value::as_array_mut);
        dependencies.into_iter().flatten().for_each(|needed| put_below(needed, &id));
        own["id"] = id.into();
        Some(Call::put_group(&parent, &apps, force))
    }

    /// Whether the update changes the resources reserved for tasks with volumes, which Marathon rejects
    /// (`residentUpdateIsValid` in AppDefinition.scala).
    fn changes_reservation(&self) -> bool {
        let volumes = |app: &Value| -> BTreeSet<_> {
            let volumes = app["container"]["volumes"].as_array().into_iter().flatten();
            volumes
                .filter_map(|it| {
                    Some((it["containerPath"].to_string(), it["persistent"]["size"].as_f64()? as u64))
                })
                .collect()
        };
        let (wanted, reserved) = (Value::Object(self.whole()), volumes(self.current));
        let differs = |key: &&str| !is_same(&wanted[*key], &self.current[*key]);
        let is_of_ports = |KeyChange { path, .. }: &KeyChange| {
            matches!(path.split('.').next(), Some("ports" | "portDefinitions"))
                || path.ends_with(".portMappings")
                || path.ends_with(".servicePort")
        };
        volumes(&wanted) != reserved
            || !reserved.is_empty()
                && (["cpus", "mem", "disk"].iter().any(differs) || self.key_changes().iter().any(is_of_ports))
    }

    /// Returns the reason why the update must not be sent, or `None` if it is safe. There are three kinds of reason:
    /// Marathon would reject the update, the deployment would never finish, or a task could be separated from its
    /// volume.
    pub fn obstacle(&self) -> Option<Explanation> {
        if self.changes_reservation() {
            let why = "Marathon cannot change an application's persistent volumes; if an application has any, \
                 its cpus, mem, disk and ports cannot change either";
            return Some(Explanation::new(
                why,
                "launch the application under a new ID, and run `apps move INVENTORY OLD-ID NEW-ID`",
            ));
        }
        let restarts = self.restarts() || self.leaves_outdated_tasks();
        let deploys = restarts || !self.difference().is_empty();
        blocks_deployment(self.current)
            .filter(|_| deploys)
            .or_else(|| self.hides_survivors().filter(|_| restarts))
    }

    /// If all tasks stop together, `volume-gate` cannot see which replicas a scale-down has left.
    fn hides_survivors(&self) -> Option<Explanation> {
        let (app, instances) = (App::read(self.current)?, self.instances()?);
        let has_survivors = app.has_volumes() && app.live_tasks().next().is_some();
        (has_survivors && (1..app.instances).contains(&instances)).then(|| {
            Explanation::new(
                "cannot scale down and change the application at the same time, because it would be unknown \
                 which volumes stay in use",
                "first apply the change with --keep-instances, then scale down separately",
            )
        })
    }

    /// Describes the changes, one line per key. Values in `env` are hidden, since they may be secrets.
    pub fn difference(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.key_changes().iter().map(ToString::to_string).collect();
        lines.sort_by(|one, other| one[2..].cmp(&other[2..]));
        lines
    }

    fn key_changes(&self) -> Vec<KeyChange> {
        let mut changes = Vec::new();
        let ignored: BTreeSet<&str> = self.wanted.ignored_keys().chain(["id"]).collect();
        for (key, wanted) in self.whole().iter().filter(|(key, _)| !ignored.contains(key.as_str())) {
            compare(key, wanted, &self.current[key], &mut changes);
        }
        changes.extend(self.sticky_keys().map(|key| Edit::Removed.at(key)));
        changes
    }
}

/// A key whose value differs between the operator's definition and the app that is deployed in Marathon.
struct KeyChange {
    /// The key's path within the app definition, with dots between the levels, such as `container.docker.image`.
    path: String,
    edit: Edit,
}

/// How a key of the app definition changes. The strings are the values, formatted for display.
enum Edit {
    Added(String),
    Removed,
    Replaced(String, String),
}

impl Edit {
    fn at(self, path: impl Into<String>) -> KeyChange {
        KeyChange { path: path.into(), edit: self }
    }
}

impl fmt::Display for KeyChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match &self.edit {
            Edit::Added(new) => write!(f, "+ {path}: {new}"),
            Edit::Removed => write!(f, "- {path}"),
            Edit::Replaced(old, new) => write!(f, "~ {path}: {old} → {new}"),
        }
    }
}

/// Shortens `text` to a part that includes its first difference from `other`.
fn excerpt(text: &str, other: &str) -> String {
    const LONGEST: usize = 100;
    const CONTEXT: usize = 20;
    let same = text.chars().zip(other.chars()).take_while(|(own, other)| own == other).count();
    match same + CONTEXT > LONGEST {
        true => shortened(['…'].into_iter().chain(text.chars().skip(same - CONTEXT)).collect(), LONGEST),
        false => shortened(text.to_owned(), LONGEST),
    }
}

fn compare(path: &str, wanted: &Value, current: &Value, changes: &mut Vec<KeyChange>) {
    let key = path.rsplit('.').next().unwrap_or(path);
    let shown = |value: &Value, other: &Value| match path.starts_with("env") {
        true => "…".to_owned(),
        false => excerpt(&value.to_string(), &other.to_string()),
    };
    match (wanted, current) {
        (Value::Object(fields), Value::Object(now)) => {
            for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
                compare(&format!("{path}.{name}"), value, &current[name], changes);
            }
            let gone = now.iter().filter(|(name, _)| wanted[name.as_str()].is_null());
            let gone = gone.filter(|(name, value)| MAPS.contains(&key) || !is_added(name, value));
            changes.extend(gone.map(|(name, _)| Edit::Removed.at(format!("{path}.{name}"))));
        }
        (Value::Array(items), Value::Array(now)) if items.len() == now.len() => {
            for (place, (item, now)) in items.iter().zip(now).enumerate() {
                compare(&format!("{path}.{place}"), item, now, changes);
            }
        }
        (_, Value::Null) => changes.push(Edit::Added(shown(wanted, current)).at(path)),
        // A wanted port of 0 is not a difference: it lets Marathon choose a service port, which Marathon then keeps.
        _ if *wanted == 0 && (["port", "servicePort"].contains(&key) || path.starts_with("ports.")) => {}
        _ if is_same(wanted, current) => {}
        _ => changes.push(Edit::Replaced(shown(current, wanted), shown(wanted, current)).at(path)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An application as Marathon 1.1.5 reports it.
    fn current() -> Value {
        json!({
            "id": "/shop/web", "cmd": "sleep 1", "args": null, "user": null, "instances": 1, "cpus": 0.1, "mem": 32.0, "disk": 0.0,
            "env": {"PASSWORD": "hunter2", "KEPT": "1"}, "labels": {"a": ""}, "constraints": [["hostname", "UNIQUE"]],
            "uris": [], "fetch": [], "ports": [10000], "portDefinitions": [{"port": 10000, "protocol": "tcp", "labels": {}}],
            "healthChecks": [{"protocol": "HTTP", "path": "/", "portIndex": 0, "gracePeriodSeconds": 300, "intervalSeconds": 5}],
            "upgradeStrategy": {"minimumHealthCapacity": 1.0, "maximumOverCapacity": 1.0}, "version": "2030-01-01T00:00:00.000Z",
        })
    }

    fn body(call: &Call) -> Value {
        serde_json::from_str(&call.body).unwrap()
    }

    #[test]
    fn what_has_left_the_file_is_shown_and_set_back() {
        let file = json!({"id": "shop/web", "cmd": "sleep 2", "cpus": 0.1, "mem": 32, "env": {"KEPT": "2"}, "healthChecks": [{}]});
        let update = Update { wanted: &file.try_into().unwrap(), current: &current() };
        let expected = [
            r#"~ cmd: "sleep 1" → "sleep 2""#,
            r#"~ constraints: [["hostname","UNIQUE"]] → []"#,
            "~ env.KEPT: … → …",
            "- env.PASSWORD",
            "- healthChecks.0.intervalSeconds",
            "- labels.a",
        ];
        assert_eq!(update.difference(), expected);
        let sent = body(&update.alone(false).unwrap());
        assert_eq!([&sent["labels"], &sent["constraints"]], [&json!({}), &json!([])]);
    }

    #[test]
    fn a_long_value_is_shown_where_it_differs() {
        let cmd = |end: &str| json!(format!("{} {end}", "é".repeat(200)));
        let mut changes = Vec::new();
        compare("cmd", &cmd("new"), &cmd("old"), &mut changes);
        let context = "é".repeat(19);
        assert_eq!(changes[0].to_string(), format!("~ cmd: …{context} old\" → …{context} new\""));
    }

    #[test]
    fn what_marathon_shows_does_not_differ_from_itself() {
        let mut files = crate::Definitions::default();
        files.add(current()).unwrap();
        assert_eq!(Update { wanted: &files.apps[0], current: &current() }.difference(), Vec::<String>::new());
    }

    #[test]
    fn a_restart_is_safe_beside_an_orphaned_volume_but_not_together_with_a_scale_down() {
        let runs = json!({"id": "db.1", "state": "TASK_RUNNING", "stagedAt": "2030-01-01T00:00:00.000Z", "localVolumes": [{}]});
        let orphaned = json!({"id": "db.2", "state": "TASK_STAGING", "localVolumes": [{}]});
        let obstacle = |cmd: &str, instances: u64| {
            let current = json!({"id": "/db", "cmd": "old", "instances": 2, "tasks": [runs, runs, orphaned]});
            let file = json!({"id": "/db", "cmd": cmd, "instances": instances});
            Update { wanted: &file.try_into().unwrap(), current: &current }.obstacle()
        };
        assert!(obstacle("new", 1).unwrap().message.starts_with("cannot scale down and change"));
        assert_eq!([obstacle("new", 2), obstacle("old", 1), obstacle("new", 0)], [None, None, None]);
    }

    #[test]
    fn what_is_reserved_for_a_task_with_volumes_cannot_change() {
        let app = |size: u64, mem: u64| {
            let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": size}});
            json!({"id": "/db", "cmd": "db", "mem": mem, "container": {"type": "MESOS", "volumes": [volume]}})
        };
        let is_refused = |file: Value| {
            Update { wanted: &file.try_into().unwrap(), current: &app(10, 32) }.obstacle().is_some()
        };
        assert_eq!([app(10, 32), app(20, 32), app(10, 64)].map(is_refused), [false, true, true]);
        let mut with_ports = app(10, 32);
        with_ports["ports"] = json!([0, 0]);
        assert!(is_refused(with_ports));
    }

    #[test]
    fn a_scale_down_stops_the_task_with_the_newest_volume() {
        let task = |id: &str, staged: &str, year: &str| {
            let volume = json!({"persistenceId": format!("db#data#c232ab00-9414-{year}-b3c8-9f6bdeced846")});
            json!({"id": id, "state": "TASK_RUNNING", "stagedAt": staged, "localVolumes": [volume]})
        };
        let tasks = [task("db.added", "1", "11ed"), task("db.restarted", "2", "11ec")];
        let outcome = |now: u64, cmd: &str, instances: u64| {
            let current = json!({"id": "/db", "cmd": "old", "instances": now, "tasks": tasks});
            let wanted = json!({"id": "/db", "cmd": cmd, "instances": instances}).try_into().unwrap();
            let update = Update { wanted: &wanted, current: &current };
            update.obstacle().map_or_else(|| Ok(update.scale_down(false)), Err)
        };
        let stop = Call::stop_tasks(&["db.added"], false);
        assert_eq!(outcome(2, "old", 1), Ok(vec![stop.clone()]));
        assert_eq!(outcome(3, "old", 1), Ok(vec![Call::scale("/db", 2, false), stop]));
        assert_eq!(outcome(2, "new", 0), Ok(vec![Call::scale("/db", 0, false)]));
        assert_eq!(outcome(2, "new", 2), Ok(Vec::new()));
        assert!(outcome(2, "new", 1).unwrap_err().help.unwrap().contains("--keep-instances"));
    }

    #[test]
    fn unchanged_uris_keep_their_extract() {
        let file = json!({"id": "/web", "cmd": "web", "uris": ["a.txt", "b.zip"]}).try_into().unwrap();
        for extract in [false, true] {
            let fetch = json!([{"uri": "a.txt", "extract": extract}, {"uri": "b.zip", "extract": true}]);
            let current = json!({"id": "/web", "cmd": "web", "uris": ["a.txt", "b.zip"], "fetch": fetch});
            let update = Update { wanted: &file, current: &current };
            assert_eq!(update.difference(), Vec::<String>::new());
            assert_eq!(
                body(&update.alone(false).unwrap()),
                json!({"id": "/web", "cmd": "web", "fetch": fetch})
            );
        }
    }

    #[test]
    fn a_command_is_taken_away_through_the_group_whose_other_apps_stay() {
        let file = json!({"id": "shop/web", "args": ["sleep", "1"]});
        let update = Update { wanted: &file.try_into().unwrap(), current: &current() };
        assert_eq!(update.alone(false), None);
        let other =
            json!({"id": "/shop/db", "cmd": "db", "uris": ["a"], "fetch": [{"uri": "a"}], "version": "1"});
        let call = update
            .in_group(
                &json!({"apps": [other, current(), {"id": "/shop/sub/x"}, {"id": "/old/shop/x"}]}),
                false,
            )
            .unwrap();
        assert_eq!(call.path, "/v2/groups/shop");
        let apps = json!([{"id": "/shop/db", "cmd": "db", "fetch": [{"uri": "a"}]}, {"id": "/shop/web", "args": ["sleep", "1"]}]);
        assert_eq!(body(&call), json!({"apps": apps}));
        assert_eq!(update.in_group(&json!({"apps": []}), false), None);
    }
}
