//! Validates app definitions before they are sent to Marathon, and reports all errors at once.

pub(crate) mod dependencies;
pub(crate) mod file;
pub(crate) mod keys;
pub(crate) mod references;
pub(crate) mod version;
pub(crate) mod volume_ids;

use serde::Serialize;
use serde_json::Value;

use crate::{Reference, is_from};
use model::Version;
use model::diagnostic::{Explain, Explanation, closest, quantity};
use policy::{Group, Kind};

/// A valid app definition, as far as it can be checked without Marathon.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(transparent)]
pub struct AppDefinition(Value);

/// The errors in an app definition.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{app} has {}:\n{}", quantity(.wrong.len(), "error"), .wrong.join("\n"))]
pub struct BadDefinition {
    /// How the error message refers to the app or group, such as `the app /shop/web`.
    pub(super) app: String,
    /// The validation errors, each formatted as `path: message`, where `path` is the location in the JSON definition.
    pub(super) wrong: Vec<String>,
}

impl Explain for BadDefinition {}

impl AppDefinition {
    /// The app's ID with a leading `/`.
    pub fn id(&self) -> String {
        let id = self.0["id"].as_str().unwrap_or_default();
        format!("/{}", parts_of_id(id).join("/"))
    }

    /// The ID of the Marathon group that directly contains the app. Empty for an app in the root group.
    pub fn group(&self) -> String {
        self.id().rsplit_once('/').map_or("", |(group, _)| group).to_owned()
    }

    pub fn json(&self) -> &Value {
        &self.0
    }

    pub(crate) fn instances(&self) -> u64 {
        self.0["instances"].as_f64().map_or(1, |count| count as u64)
    }

    pub(crate) fn has_volume(&self) -> bool {
        let mut volumes = self.0["container"]["volumes"].as_array().into_iter().flatten();
        volumes.any(|volume| volume["persistent"].is_object())
    }

    /// Returns the app definition with its `instances` field set to `instances`.
    #[must_use]
    pub fn with_instances(mut self, instances: u64) -> Self {
        self.0["instances"] = instances.into();
        self
    }

    /// Replaces each reference in `env` with its value.
    ///
    /// # Errors
    /// `look_up` fails; the error lists all such references.
    pub fn resolve(
        &mut self,
        mut look_up: impl FnMut(Reference<'_>) -> Result<String, Explanation>,
    ) -> Result<(), BadDefinition> {
        let mut validator = Validator { wrong: Vec::new() };
        for (name, value) in self.0.get_mut("env").and_then(Value::as_object_mut).into_iter().flatten() {
            match Reference::of(value).map(&mut look_up) {
                Some(Ok(text)) => *value = text.into(),
                Some(Err(why)) => {
                    let help = why.all_help().unwrap_or_default();
                    validator.wrong(&format!("/env/{name}"), format!("{}: {help}", why.message));
                }
                None => {}
            }
        }
        match validator.wrong.is_empty() {
            true => Ok(()),
            false => Err(BadDefinition { app: format!("the app {}", self.id()), wrong: validator.wrong }),
        }
    }

    /// The top-level keys of this definition that Marathon ignores, such as keys that serve as comments.
    pub(super) fn ignored_keys(&self) -> impl Iterator<Item = &str> {
        unknown_keys(&self.0)
    }

    /// Adapts the definition to a version of Marathon.
    ///
    /// # Errors
    /// This version would reject the definition, or run something else than it says.
    pub fn for_marathon(mut self, marathon: &Version) -> Result<Self, BadDefinition> {
        let mut validator = Validator { wrong: Vec::new() };
        validator.for_marathon(&self.0, marathon);
        if !validator.wrong.is_empty() {
            return Err(BadDefinition { app: format!("the app {}", self.id()), wrong: validator.wrong });
        }
        // If an app specifies no ports, Marathon's `PUT` gives it one host port by default, and then rejects the app
        // for having both a host port and `ipAddress`. An empty `ports` list prevents that.
        let has_no_ports = self.0["ports"].is_null() && self.0["portDefinitions"].is_null();
        if has_no_ports && self.0["ipAddress"].is_object() && !is_from(marathon, "1.5") {
            self.0["ports"] = Value::Array(Vec::new());
        }
        // Marathon before 1.1.7 rejects an app in a group if it depends on an app in another group
        // (`validAppDefinition` of 1.1.5). Dropping those dependencies is safe, because the tool itself launches apps
        // in dependency order.
        let (id, group) = (self.id(), self.group());
        let dependencies = self.0.get_mut("dependencies").and_then(Value::as_array_mut);
        if let Some(all) = dependencies.filter(|_| !group.is_empty() && !is_from(marathon, "1.1.7")) {
            all.retain(|needed| needed.as_str().is_none_or(|needed| is_sibling(&id, needed)));
        }
        Ok(self)
    }

    /// Formats the app definition as JSON on a single line.
    pub fn to_line(&self) -> String {
        self.0.to_string()
    }

    /// Formats the app definition as indented JSON.
    pub fn to_text(&self) -> String {
        format!("{:#}\n", self.0)
    }
}

impl TryFrom<Value> for AppDefinition {
    type Error = BadDefinition;

    fn try_from(app: Value) -> Result<Self, Self::Error> {
        let mut validator = Validator { wrong: Vec::new() };
        validator.app(&app);
        if validator.wrong.is_empty() {
            return Ok(Self(app));
        }
        let name = app["id"]
            .as_str()
            .map_or_else(|| "an app without an ID".to_owned(), |id| format!("the app {id}"));
        Err(BadDefinition { app: name, wrong: validator.wrong })
    }
}

/// Whether the app `other` is in the same group as the app `id`. `other` is an absolute ID, or one relative to `id`.
fn is_sibling(id: &str, other: &str) -> bool {
    let other = if other.starts_with('/') { other.to_owned() } else { format!("{id}/{other}") };
    let group = |id| parts_of_id(id).split_last().map(|(_, group)| group.join("/"));
    group(id) == group(&other)
}

/// The keys of an app that no version of Marathon reads.
fn unknown_keys(app: &Value) -> impl Iterator<Item = &str> {
    let given = app.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    given.map(|(key, _)| key.as_str()).filter(|key| keys::of_app().all(|known| known != *key))
}

/// Splits an app or group ID into its components. `.` and `..` are resolved as in a file path, which is what Marathon
/// does (`PathId.canonicalPath`).
pub(super) fn parts_of_id(id: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    for part in id.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().saturating_sub(1)),
            part => parts.push(part),
        }
    }
    parts
}

/// Normalizes an app or group ID given by the operator, so that it has one leading `/`.
///
/// # Errors
/// `text` is the root group's ID or is not a valid ID.
pub fn parse_id(text: &str) -> Result<String, Explanation> {
    let mut validator = Validator { wrong: Vec::new() };
    validator.id(&text.into());
    match validator.wrong.is_empty() {
        true => Ok(format!("/{}", parts_of_id(text).join("/"))),
        false => Err(Explanation::new(
            format!("`{text}` is not a valid application or group ID, such as /shop/web"),
            "`apps list` shows the IDs",
        )),
    }
}

/// Whether a value is a whole number from 0 to `most`. Marathon checks the value, not its spelling: `2.0` and `2e0` are
/// 2.
fn is_whole(value: &Value, most: i32) -> bool {
    value.as_f64().is_some_and(|number| number.fract() == 0.0 && (0.0..=f64::from(most)).contains(&number))
}

/// Collects validation errors by the rules of `Formats.scala` in Marathon 1.1.7. As in Marathon, a null field counts as
/// missing.
struct Validator {
    wrong: Vec<String>,
}

impl Validator {
    fn wrong(&mut self, path: &str, why: impl AsRef<str>) {
        self.wrong.push(format!("  {path}: {}", why.as_ref()));
    }

    fn app(&mut self, app: &Value) {
        if !app.is_object() {
            return self.wrong("/", "an app must be a JSON object");
        }
        // Report likely typos: Marathon would ignore a misspelt key and launch the app without the setting.
        for (path, near) in keys::misspelt(app) {
            self.wrong(&path, format!("unknown key; did you mean `{near}`?"));
        }
        self.id(&app["id"]);
        for key in ["cpus", "mem", "disk", "instances"] {
            let value = &app[key];
            let whole = key != "instances" || is_whole(value, i32::MAX);
            if !value.is_null() && (!whole || value.as_f64().is_none_or(|number| number < 0.0)) {
                let number = if key == "instances" { "integer" } else { "number" };
                self.wrong(&format!("/{key}"), format!("expected a non-negative {number}, found {value}"));
            }
        }
        for key in ["cmd", "user"] {
            if !app[key].is_null() && !app[key].is_string() {
                self.wrong(&format!("/{key}"), "must be a string");
            }
        }
        for key in ["env", "labels", "container", "ipAddress"] {
            if !app[key].is_null() && !app[key].is_object() {
                self.wrong(&format!("/{key}"), "must be an object");
            }
        }
        for key in ["args", "constraints", "ports", "portDefinitions", "networks", "healthChecks"] {
            if !app[key].is_null() && !app[key].is_array() {
                self.wrong(&format!("/{key}"), "must be a list");
            }
        }
        for key in ["env", "labels"] {
            let is_wrong =
                |value: &Value| !(value.is_string() || key == "env" && Reference::of(value).is_some());
            for (name, value) in
                app[key].as_object().into_iter().flatten().filter(|(_, value)| is_wrong(value))
            {
                let why = match value {
                    Value::Null => "must be a string",
                    Value::Object(_) if key == "env" => {
                        r#"must be a string, {"env": "NAME"} or {"secret": "name"}"#
                    }
                    _ => "must be a string: put the value in double quotes",
                };
                self.wrong(&format!("/{key}/{name}"), why);
            }
        }
        let is_set = |key: &str| match &app[key] {
            Value::String(text) => !text.is_empty(),
            Value::Array(items) => !items.is_empty(),
            Value::Object(fields) => !fields.is_empty(),
            _ => false,
        };
        match (is_set("cmd"), is_set("args"), is_set("container")) {
            (true, true, _) => {
                self.wrong("/", "has both `cmd` and `args`; Marathon accepts only one of them")
            }
            (false, false, false) => {
                self.wrong("/", "needs `cmd`, `args` or a `container`");
                // Also report the unknown keys, because one of them was probably meant to be `cmd`, `args` or
                // `container`.
                let unlike = unknown_keys(app).filter(|key| closest(key, keys::of_app()).is_none());
                unlike.for_each(|key| self.wrong(&format!("/{key}"), "unknown key"));
            }
            _ => {}
        }
        if !app["ipAddress"].is_null() && (is_set("ports") || is_set("portDefinitions")) {
            self.wrong(
                "/",
                "has both `ipAddress` and host ports; list the ports in `ipAddress.discovery` instead",
            );
        }
        self.constraints(&app["constraints"]);
        self.container(&app["container"]);
        self.discovery(&app["ipAddress"]["discovery"]["ports"]);
    }

    /// The rules that do not apply to a definition that Marathon has stored, to which a rollback must be able to return.
    fn for_marathon(&mut self, app: &Value, marathon: &Version) {
        for (path, instead) in keys::dropped(app, marathon) {
            self.wrong(&path, format!("Marathon {marathon} would ignore this key; {instead}"));
        }
        if app["container"]["docker"]["network"] == "USER" && !is_from(marathon, "1.2") {
            let why = format!(
                "Marathon {marathon} does not support \"USER\"; remove it, and set the network in `parameters`: \
                 {{\"key\": \"net\", \"value\": \"NAME\"}}"
            );
            self.wrong("/container/docker/network", why);
        }
        for (index, group) in items(&app["ipAddress"]["groups"]).iter().enumerate() {
            if let Some(Err(error)) = group.as_str().map(|name| Group::new(Kind::Netgroup, name)) {
                self.wrong(&format!("/ipAddress/groups/{index}"), format!("{error}: {}", error.help));
            }
        }
        // `#` separates the parts of a volume ID, so even a version that can load it would split the ID wrongly.
        let forbidden = [volume_ids::fatal_character(marathon), '#'];
        for (path, part) in volume_ids::parts(app) {
            if let Some(character) = part.chars().find(|character| forbidden.contains(character)) {
                let effect = match character == forbidden[0] {
                    true => {
                        "cannot load a persistent volume with it, and would stop working at its next election"
                    }
                    false => "can lose track of a persistent volume with it at its next election",
                };
                self.wrong(
                    &path,
                    format!("remove the `{character}` from `{part}`: Marathon {marathon} {effect}"),
                );
            }
        }
        // Only Marathon's own checks take 0 for "never" (`failure` in src/health-check/main.cpp of Mesos 0.28.2).
        for (index, check) in items(&app["healthChecks"]).iter().enumerate() {
            let is_of_mesos =
                check["protocol"].as_str().is_some_and(|it| it == "COMMAND" || it.starts_with("MESOS_"));
            if is_of_mesos && check["maxConsecutiveFailures"].as_f64() == Some(0.0) {
                self.wrong(
                    &format!("/healthChecks/{index}/maxConsecutiveFailures"),
                    "with 0, Mesos kills the task at the first failed check; to never kill it, write 2147483647",
                );
            }
            // Marathon stores the interval in 32 bits, and takes anything up to 0 for "at once" (HealthCheckActor.scala).
            let interval = check["intervalSeconds"].as_f64();
            if !is_of_mesos && interval.is_some_and(|it| !(1.0..=f64::from(i32::MAX)).contains(&it)) {
                self.wrong(
                    &format!("/healthChecks/{index}/intervalSeconds"),
                    "must be from 1 to 2147483647, or Marathon would repeat the check without a pause",
                );
            }
        }
    }

    fn id(&mut self, id: &Value) {
        let parts = parts_of_id(id.as_str().unwrap_or_default());
        if parts.is_empty() {
            return self.wrong("/id", "is missing: set an ID such as \"/shop/web\"");
        }
        let good = |label: &str| {
            let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
            !label.is_empty() && label.chars().all(inner) && !label.starts_with('-') && !label.ends_with('-')
        };
        for part in parts.into_iter().filter(|part| !part.split('.').all(good)) {
            let allowed = "lowercase letters, digits, and `-` or `.` between them";
            self.wrong("/id", format!("`{part}` is not a valid ID component: use {allowed}"));
        }
    }

    fn constraints(&mut self, constraints: &Value) {
        const OPERATORS: [&str; 7] = ["UNIQUE", "CLUSTER", "GROUP_BY", "LIKE", "UNLIKE", "MAX_PER", "IS"];
        for (index, constraint) in constraints.as_array().into_iter().flatten().enumerate() {
            let words =
                constraint.as_array().filter(|words| words.len() <= 3 && words.iter().all(Value::is_string));
            if words.and_then(|words| words.get(1)?.as_str()).is_none_or(|it| !OPERATORS.contains(&it)) {
                let why = format!(
                    "must be a list of strings like [\"rack\", \"LIKE\", \"a\"], with one of the \
                     operators {}",
                    OPERATORS.join(", ")
                );
                self.wrong(&format!("/constraints/{index}"), why);
            }
        }
    }

    fn container(&mut self, container: &Value) {
        if !container.is_object() {
            return;
        }
        let docker = &container["docker"];
        let kind = if container["type"].is_null() { Some("DOCKER") } else { container["type"].as_str() };
        match kind {
            Some("DOCKER") if !docker.is_object() => self.wrong("/container/docker", "is missing"),
            Some("DOCKER" | "MESOS") => {}
            _ => self.wrong("/container/type", "must be \"DOCKER\" or \"MESOS\""),
        }
        if !docker.is_object() {
            return;
        }
        if docker["image"].as_str().is_none_or(str::is_empty) {
            self.wrong("/container/docker/image", "is missing");
        }
        if !matches!(docker["network"].as_str(), None | Some("BRIDGE" | "HOST" | "NONE" | "USER")) {
            self.wrong("/container/docker/network", "must be \"BRIDGE\", \"HOST\", \"NONE\" or \"USER\"");
        }
        let parameters = docker["parameters"].as_array().map(Vec::as_slice).unwrap_or_default();
        for (index, parameter) in parameters.iter().enumerate() {
            for key in ["key", "value"] {
                if !parameter[key].is_string() {
                    self.wrong(
                        &format!("/container/docker/parameters/{index}"),
                        format!("needs a string `{key}`"),
                    );
                }
            }
        }
    }

    fn discovery(&mut self, ports: &Value) {
        for (index, port) in ports.as_array().map(Vec::as_slice).unwrap_or_default().iter().enumerate() {
            let path = format!("/ipAddress/discovery/ports/{index}");
            if !is_whole(&port["number"], 65535) {
                self.wrong(&path, "needs a `number` from 0 to 65535");
            }
            if !matches!(port["protocol"].as_str(), Some("tcp" | "udp")) {
                self.wrong(&path, "needs a `protocol`: \"tcp\" or \"udp\"");
            }
            let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
            if port["name"].as_str().is_none_or(|name| name.is_empty() || !name.chars().all(is_allowed)) {
                self.wrong(&path, "needs a `name` of lowercase letters, digits and `-`");
            }
        }
    }
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_old_marathon_is_not_told_of_dependencies_in_other_groups() {
        let sent = |id: &str, version: &str| {
            let app = json!({"id": id, "cmd": "x", "dependencies": ["/infra/db", "/shop/db"]});
            let app = AppDefinition::try_from(app).unwrap().for_marathon(&version.parse().unwrap());
            app.unwrap().0["dependencies"].take()
        };
        assert_eq!(sent("/shop/web", "1.1.5"), json!(["/shop/db"]));
        assert_eq!(sent("/shop/web", "1.1.7"), json!(["/infra/db", "/shop/db"]));
        assert_eq!(sent("/web", "1.1.5"), json!(["/infra/db", "/shop/db"]));
    }

    #[test]
    fn zero_failures_are_an_error_where_they_kill_at_once() {
        let is_accepted = |(protocol, most): (&str, u32)| {
            let check = json!({"protocol": protocol, "maxConsecutiveFailures": most});
            let app = AppDefinition::try_from(json!({"id": "db", "cmd": "x", "healthChecks": [check]}));
            app.unwrap().for_marathon(&"1.1.5".parse().unwrap()).is_ok()
        };
        assert_eq!([("COMMAND", 0), ("COMMAND", 1), ("HTTP", 0)].map(is_accepted), [false, true, true]);
    }

    #[test]
    fn a_netgroup_that_calico_cannot_use_is_an_error() {
        let is_accepted = |name: &str| {
            let app = json!({"id": "web", "cmd": "x", "ipAddress": {"groups": [name]}});
            AppDefinition::try_from(app).unwrap().for_marathon(&"1.1.5".parse().unwrap()).is_ok()
        };
        assert_eq!(
            [" web ", "a/b", "", "Web_1.a", "public"].map(is_accepted),
            [false, false, false, true, true]
        );
    }

    #[test]
    fn a_check_that_marathon_would_repeat_without_a_pause_is_an_error() {
        let is_accepted = |seconds: i64| {
            let app = json!({"id": "db", "cmd": "x", "healthChecks": [{"intervalSeconds": seconds}]});
            AppDefinition::try_from(app).unwrap().for_marathon(&"1.1.5".parse().unwrap()).is_ok()
        };
        assert_eq!([-1, 0, 1, 1 << 32].map(is_accepted), [false, false, true, false]);
    }

    #[test]
    fn what_marathon_refuses_is_refused_all_at_once() {
        let bad = AppDefinition::try_from(json!({
            "id": "/Shop/web-", "cmd": "x", "args": ["y"], "mem": -1, "instances": 1.5, "ipadress": {},
            "ipAddress": {"discovery": {"ports": [{"number": 80, "protocol": "http"}]}}, "ports": [80],
            "container": {"type": "DOCKER", "docker": {"network": "USR", "parameters": [{"key": "net", "management-ui": 1}]}},
        }));
        insta::assert_snapshot!(bad.unwrap_err(), @r#"
        the app /Shop/web- has 12 errors:
          /ipadress: unknown key; did you mean `ipAddress`?
          /id: `Shop` is not a valid ID component: use lowercase letters, digits, and `-` or `.` between them
          /id: `web-` is not a valid ID component: use lowercase letters, digits, and `-` or `.` between them
          /mem: expected a non-negative number, found -1
          /instances: expected a non-negative integer, found 1.5
          /: has both `cmd` and `args`; Marathon accepts only one of them
          /: has both `ipAddress` and host ports; list the ports in `ipAddress.discovery` instead
          /container/docker/image: is missing
          /container/docker/network: must be "BRIDGE", "HOST", "NONE" or "USER"
          /container/docker/parameters/0: needs a string `value`
          /ipAddress/discovery/ports/0: needs a `protocol`: "tcp" or "udp"
          /ipAddress/discovery/ports/0: needs a `name` of lowercase letters, digits and `-`
        "#);
        for (app, wrong) in [
            (json!({"id": "x"}), "needs `cmd`"),
            (json!({"cmd": "x"}), "is missing: set an ID such as"),
            (json!({"id": "x", "cmd": "x", "env": {"PORT": 25}}), "/env/PORT: must be a string"),
            (json!({"id": "x", "cmd": "x", "labels": {"ON": true}}), "/labels/ON: must be a string"),
            (
                json!({"id": "x", "cmd": "x", "constraints": [["hostname", "unique"]]}),
                "one of the operators UNIQUE",
            ),
            (
                json!({"id": "x", "cmd": "x", "constraints": ["hostname", "UNIQUE"]}),
                "/constraints/0: must be",
            ),
            (json!([]), "an app must be a JSON object"),
            (json!({"id": "x", "container": {"type": "DOCKER"}}), "/container/docker: is missing"),
        ] {
            let error = AppDefinition::try_from(app).unwrap_err().to_string();
            assert!(error.contains(wrong), "{error}");
        }
        let good = AppDefinition::try_from(json!({"id": "a/b.c", "cmd": "x", "instances": 0})).unwrap();
        assert_eq!((good.id().as_str(), good.0["instances"].as_u64()), ("/a/b.c", Some(0)));
    }
}
