//! Finds misspelt keys in the nested objects of an app definition, which Marathon would silently ignore.

use serde_json::Value;

use model::diagnostic::closest;

/// For each nested object, or list of objects, the keys that a supported Marathon version reads. A health check's
/// `command` is left out, because it resembles `comment`, and Marathon reports its absence.
const KEYS: [(&str, &str); 8] = [
    ("/container", "appc docker linuxInfo portMappings type volumes"),
    (
        "/container/docker",
        "credential forcePullImage image network parameters portMappings privileged pullConfig",
    ),
    (
        "/container/docker/portMappings",
        "containerPort hostPort labels name networkNames protocol servicePort",
    ),
    ("/container/volumes", "containerPath external hostPath mode persistent secret"),
    (
        "/healthChecks",
        "delaySeconds gracePeriodSeconds ignoreHttp1xx intervalSeconds ipProtocol maxConsecutiveFailures path port \
         portIndex protocol timeoutSeconds",
    ),
    ("/ipAddress", "discovery groups labels networkName"),
    ("/portDefinitions", "labels name port protocol"),
    ("/upgradeStrategy", "maximumOverCapacity minimumHealthCapacity"),
];

/// Returns the path of each unknown key that resembles a known one, together with that known key.
pub(super) fn misspelt(app: &Value) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    for (path, known) in KEYS {
        let objects: Vec<(String, &Value)> = match app.pointer(path) {
            Some(Value::Array(items)) => {
                items.iter().enumerate().map(|(index, item)| (format!("{path}/{index}"), item)).collect()
            }
            other => other.map(|object| (path.to_owned(), object)).into_iter().collect(),
        };
        for (path, object) in objects {
            for (key, _) in object.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()) {
                let near = closest(key, known.split(' ')).filter(|near| near != key);
                found.extend(near.map(|near| (format!("{path}/{key}"), near)));
            }
        }
    }
    found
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
}
