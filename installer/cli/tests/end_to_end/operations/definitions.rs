//! `apps launch` accepts what Marathon accepts.

use serde_json::{Value, json};

use crate::harness::Lab;
use crate::workload::ask_marathon;

/// The fields of `AppUpdateReads` in Marathon 1.1.7, besides `id`, `cmd` and `instances`.
const OPTIONAL: &str = "args user env cpus mem disk executor constraints storeUrls requirePorts backoffSeconds backoffFactor \
    maxLaunchDelaySeconds container healthChecks dependencies uris fetch upgradeStrategy labels version acceptedResourceRoles \
    ipAddress residency ports portDefinitions readinessChecks";

pub(crate) fn what_marathon_has_a_default_for_is_accepted(lab: &Lab) {
    let mut nulls = json!({"id": "/nulls", "cmd": "true", "instances": 0});
    OPTIONAL.split(' ').for_each(|key| nulls[key] = Value::Null);
    let docker = json!({"image": "site/notes:1", "network": null, "parameters": null, "portMappings": null});
    let ports = json!([{"number": 80.0, "name": "8080-tcp", "protocol": "tcp", "labels": null}]);
    let shop = json!([
        {"id": "db", "cmd": "true", "instances": 0},
        {"id": "./web", "cmd": "true", "instances": 0, "dependencies": ["db"]},
    ]);
    lab.launch_file(&json!([
        nulls,
        {"id": "/notes", "instances": 0, "cpus": 0.1, "mem": 32, "container": {"docker": {"image": "site/notes:1"}}},
        {"id": "/inner", "instances": 0, "container": {"type": null, "volumes": null, "docker": docker}},
        {"id": "/numbers", "cmd": "true", "instances": 0.0, "ipAddress": {"groups": null, "discovery": {"ports": ports}}},
        {"id": "/fetch", "cmd": "true", "instances": 0, "uris": [], "fetch": [{"uri": "file:///etc/hosts"}], "_note": "ignored"},
        {"id": "/shop", "scaleBy": null, "_note": "ignored", "groups": [{"id": "empty"}], "apps": shop},
    ]))
    .exit(0);
    let shown: Value = serde_json::from_str(&lab.on("master-1", &ask_marathon("/v2/apps/notes"))).unwrap();
    assert_eq!(shown["app"]["container"]["type"], "DOCKER");
    lab.apps("remove", &["/nulls", "/notes", "/inner", "/numbers", "/fetch", "/shop/web", "/shop/db"])
        .exit(0);
}
