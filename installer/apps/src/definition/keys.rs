//! The keys of an app definition that each version of Marathon reads. It silently drops all others.

use serde_json::Value;

use crate::is_from;
use model::Version;
use model::diagnostic::closest;

/// The keys of each object, or list of objects. `KEY:1.3` is read since that version, and `KEY:1.3-1.5` only before the
/// second. The sources are Formats.scala of 0.14 to 1.4, and the RAML types of later versions.
const KEYS: [(&str, &str); 19] = [
    (
        "",
        "acceptedResourceRoles args backoffFactor backoffSeconds check:1.8 cmd constraints container cpus dependencies \
         disk env executor executorResources:1.7 fetch:0.15 gpus:1.3 healthChecks id instances ipAddress \
         killSelection:1.4 labels maxLaunchDelaySeconds mem networks:1.5 portDefinitions:1.0 ports readinessChecks:1.1 \
         requirePorts residency:1.0 resourceLimits:1.10 role:1.9 secrets:1.2 storeUrls:0.14-1.5 \
         taskKillGracePeriodSeconds:1.2 tty:1.5 unreachableStrategy:1.4 upgradeStrategy uris user version versionInfo",
    ),
    ("/container", "appc:1.3 docker linuxInfo:1.8 portMappings:1.5 type volumes"),
    (
        "/container/docker",
        "credential:1.3 forcePullImage image network parameters portMappings privileged pullConfig:1.5",
    ),
    ("/container/docker/parameters", "key value"),
    ("/container/docker/portMappings", PORT_MAPPING),
    ("/container/portMappings", PORT_MAPPING),
    ("/container/volumes", "containerPath external:1.1 hostPath mode persistent:1.0 secret:1.5"),
    ("/container/volumes/external", "name options provider size"),
    ("/container/volumes/persistent", "constraints:1.4 maxSize:1.4 profileName:1.6 size type:1.4"),
    ("/fetch", "cache destPath:1.4.6 executable extract outputFile:1.3-1.4.6 uri"),
    (
        "/healthChecks",
        "command delaySeconds:1.4 gracePeriodSeconds ignoreHttp1xx intervalSeconds ipProtocol:1.6 \
         maxConsecutiveFailures path port portIndex protocol timeoutSeconds",
    ),
    ("/healthChecks/command", "value"),
    ("/ipAddress", "discovery groups labels networkName:1.2"),
    ("/ipAddress/discovery", "ports"),
    ("/ipAddress/discovery/ports", "labels:1.1 name number protocol"),
    ("/portDefinitions", "labels name port protocol"),
    (
        "/readinessChecks",
        "httpStatusCodesForReady intervalSeconds name path portName preserveLastResponse protocol timeoutSeconds",
    ),
    ("/residency", "relaunchEscalationTimeoutSeconds taskLostBehavior"),
    ("/upgradeStrategy", "maximumOverCapacity minimumHealthCapacity"),
];

const PORT_MAPPING: &str = "containerPort hostPort labels:1.0 name:1.0 networkNames:1.5 protocol servicePort";

/// The names in an entry of [`KEYS`].
fn names(known: &'static str) -> impl Iterator<Item = &'static str> {
    known.split(' ').filter_map(|entry| entry.split(':').next())
}

/// The top-level keys that any version reads.
pub(crate) fn of_app() -> impl Iterator<Item = &'static str> {
    names(KEYS[0].1)
}

/// A key in a definition.
struct Given<'a> {
    path: String,
    key: &'a str,
    /// The entry of [`KEYS`] for the object that has the key.
    known: &'static str,
}

/// The keys of `app` that are neither null nor a comment.
fn given(app: &Value) -> Vec<Given<'_>> {
    let mut found = Vec::new();
    for (place, known) in KEYS {
        for (path, object) in objects(app, place) {
            let keys = object.as_object().into_iter().flatten();
            let keys = keys.filter(|(key, value)| !value.is_null() && !is_comment(key));
            found.extend(keys.map(|(key, _)| Given { path: format!("{path}/{key}"), key, known }));
        }
    }
    found
}

/// The values at `place`, with their paths. A list on the way stands for each of its items.
fn objects<'a>(app: &'a Value, place: &str) -> Vec<(String, &'a Value)> {
    let mut objects = vec![(String::new(), app)];
    for name in place.split('/').skip(1) {
        for (path, object) in std::mem::take(&mut objects) {
            match &object[name] {
                Value::Array(items) => objects.extend(
                    items.iter().enumerate().map(|(index, item)| (format!("{path}/{name}/{index}"), item)),
                ),
                value => objects.push((format!("{path}/{name}"), value)),
            }
        }
    }
    objects
}

fn is_comment(key: &str) -> bool {
    !key.starts_with(char::is_alphabetic) || ["comment", "description"].contains(&key)
}

/// Returns the path of each unknown key that resembles a known one, together with that known key.
pub(crate) fn misspelt(app: &Value) -> Vec<(String, &'static str)> {
    let unknown = given(app).into_iter().filter(|it| names(it.known).all(|name| name != it.key));
    unknown.filter_map(|it| Some((it.path, closest(it.key, names(it.known))?))).collect()
}

/// Returns the path of each key that this version would drop, with what to write instead.
pub(crate) fn dropped(app: &Value, marathon: &Version) -> Vec<(String, &'static str)> {
    let is_read = |Given { key, known, .. }: &Given<'_>| {
        known.split(' ').any(|entry| {
            let Some((name, versions)) = entry.split_once(':') else { return entry == *key };
            let (first, end) = versions.split_once('-').unzip();
            name == *key
                && is_from(marathon, first.unwrap_or(versions))
                && !end.is_some_and(|end| is_from(marathon, end))
        })
    };
    given(app).into_iter().filter(|it| !is_read(it)).map(|it| (it.path, instead(it.key))).collect()
}

fn instead(key: &str) -> &'static str {
    match key {
        "networks" | "networkName" => {
            "for a Docker network, add {\"key\": \"net\", \"value\": \"NAME\"} to `container.docker.parameters`; \
             for a netgroup, write \"ipAddress\": {\"groups\": [\"NAME\"]}"
        }
        "portMappings" => {
            "move it into `container.docker`, beside \"network\": \"BRIDGE\"; a task with its own address needs none"
        }
        "memory" => "use `mem`",
        "volumes" => "move it into `container`",
        "taskKillGracePeriodSeconds" => {
            "remove it; for Docker tasks, set `docker_stop_timeout` in `mesos_agent_flags`"
        }
        "secrets" => "remove it, and write {\"secret\": \"NAME\"} in `env`: docs/applications.md#secrets",
        "delaySeconds" => "use `gracePeriodSeconds`",
        "destPath" | "outputFile" => "remove it, and rename the file in `cmd`",
        _ => "remove it, or make it a comment with a leading `_`",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::AppDefinition;

    #[test]
    fn typos_are_errors_and_comments_are_not() {
        let app = json!({
            "id": "db", "cmd": "x", "ipAddress": {"group": ["db"], "label": null},
            "container": {"type": "MESOS", "volumes": [{"containerPath": "data", "persistant": {"size": 1}}]},
            "healthChecks": [{"ipProtocol": "IPv4", "comment": "x", "command": {}}, {"intervalSecond": 5}],
        });
        insta::assert_snapshot!(AppDefinition::try_from(app).unwrap_err(), @r"
        the app db has 3 errors:
          /container/volumes/0/persistant: unknown key; did you mean `persistent`?
          /healthChecks/1/intervalSecond: unknown key; did you mean `intervalSeconds`?
          /ipAddress/group: unknown key; did you mean `groups`?
        ");
    }

    #[test]
    fn a_key_that_this_marathon_would_drop_is_an_error() {
        let app = AppDefinition::try_from(json!({
            "id": "db", "_why": "a comment", "networks": [{"name": "db"}], "ipAddress": {"networkName": "db"},
            "taskKillGracePeriodSeconds": 60, "gpus": null, "storeUrls": ["a"], "volumes": [],
            "container": {"docker": {"image": "a"}, "portMappings": [], "volumes": [{"persistent": {"type": "root"}}]},
        }));
        let error = |version: &str| app.clone().unwrap().for_marathon(&version.parse().unwrap()).unwrap_err();
        let paths = |version: &str| {
            let mut paths = Vec::from_iter(
                error(version).wrong.iter().map(|it| it.split(':').next().unwrap().to_owned()),
            );
            paths.sort();
            paths.concat()
        };
        assert_eq!(
            paths("1.1.5"),
            "  /container/portMappings  /container/volumes/0/persistent/type  /ipAddress/networkName  /networks  \
             /taskKillGracePeriodSeconds  /volumes"
        );
        assert_eq!(paths("1.4.13"), "  /container/portMappings  /networks  /volumes");
        assert_eq!(paths("1.10.5"), "  /storeUrls  /volumes");
        let advice = "/networks: Marathon 1.1.5 would ignore this key; for a Docker network, add {";
        assert!(error("1.1.5").to_string().contains(advice));

        let app = AppDefinition::try_from(json!({"id": "db", "cmd": "x", "memory": 64})).unwrap();
        assert!(app.for_marathon(&"1.1.5".parse().unwrap()).unwrap_err().to_string().contains("use `mem`"));
    }
}
