//! `apps launch` accepts what Marathon accepts.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::harness::{Lab, Run};
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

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
    a_group_waits_for_those_that_it_depends_on(lab);
    an_edited_app_equals_its_file(lab);
    a_launch_says_what_it_changes(lab);
    the_output_of_tasks_is_shown(lab);
    a_bad_version_is_undone_beside_the_healthy_tasks(lab);
}

fn lines(run: &Run, kind: &str) -> Vec<Value> {
    run.events.iter().filter(|event| event["type"] == kind).cloned().collect()
}

fn launch_with(lab: &Lab, apps: &Value, options: &[&str]) -> Run {
    fs_err::write(lab.path("edited.json"), apps.to_string()).unwrap();
    lab.apps("launch", &[&["--file", lab.path("edited.json").as_str()], options].concat())
}

/// The group's name is one that Marathon's paths also use.
fn a_launch_says_what_it_changes(lab: &Lab) {
    let api = json!({"id": "api", "cmd": "exec sleep 360004", "cpus": 0.02, "mem": 16, "instances": 2, "user": "root"});
    lab.launch_file(&json!({"id": "/apps", "apps": [api, {"id": "old", "cmd": "true", "instances": 0}]}))
        .exit(0);
    let mut api = json!({"id": "api", "cmd": "exec sleep 360004", "cpus": 0.02, "mem": 16});
    let launched = lines(
        &launch_with(lab, &json!({"id": "/apps", "apps": [api]}), &["--keep-instances"]).exit(0),
        "app",
    );
    assert_eq!([&launched[0]["changes"], &launched[0]["running"]], [&json!(["- user"]), &json!(2)]);
    assert_eq!([&launched[1]["id"], &launched[1]["outcome"]], ["/apps/old", "unlisted"]);

    // Marathon would leave the tasks running.
    (api["instances"], api["env"]) = (0.into(), json!({"A": "2"}));
    lab.launch_file(&json!({"id": "/apps", "apps": [api]})).exit(0);
    assert!(lab.marathons_tasks().iter().all(|task| task["appId"] != "/apps/api"));
    lab.apps("remove", &["/"]).exit(2);
    assert_eq!(lines(&lab.apps("remove", &["/apps"]).exit(0), "app").len(), 2);
    lab.apps("list", &["/apps"]).exit(1);
}

fn a_bad_version_is_undone_beside_the_healthy_tasks(lab: &Lab) {
    let web = |check: &str| {
        json!({"id": "/undone", "cmd": "exec sleep 360006", "cpus": 0.02, "mem": 32, "instances": 2,
            "healthChecks": [{"protocol": "COMMAND", "command": {"value": check}, "intervalSeconds": 3, "timeoutSeconds": 2}]})
    };
    let tasks = || lab.tasks().into_iter().filter(|id| id.starts_with("undone.")).collect::<BTreeSet<_>>();
    lab.launch_file(&web("true")).exit(0);
    let mut seen = tasks();
    let healthy = seen.clone();
    for check in ["exit 1", "exit 2"] {
        launch_with(lab, &web(check), &["--force", "--no-wait"]).exit(0);
        let now = eventually("two new tasks among four", LIMIT, || {
            let now = tasks();
            so(now.len() == 4 && now.difference(&seen).count() == 2, now.clone()).map(|()| now)
        });
        assert!(now.is_superset(&healthy), "{healthy:?} {now:?}");
        seen.extend(now);
    }
    let undone = launch_with(lab, &web("exit 2"), &["--rollback-on-failure", "--timeout", "1s"]).exit(1);
    assert_eq!(lines(&undone, "app")[0]["outcome"], "rolled-back", "{undone}");
    let compared = launch_with(lab, &web("true"), &["--dry-run"]).exit(0);
    assert_eq!(lines(&compared, "app")[0]["outcome"], "unchanged", "{compared}");
    lab.apps("remove", &["/undone"]).exit(0);
    eventually("its tasks to exit", LIMIT, || so(tasks().is_empty(), tasks()));
}

fn the_output_of_tasks_is_shown(lab: &Lab) {
    let app = |id: &str, cmd: &str| json!({"id": id, "cmd": cmd, "cpus": 0.02, "mem": 16});
    let mut pinned = app("/t/pinned", "true");
    pinned["constraints"] = json!([["rack", "CLUSTER", "r9"]]);
    lab.launch_file(&app("/t/talks", "seq 100; exec sleep 360005")).exit(0);
    let failed =
        launch_with(lab, &json!([app("/t/typo", "pyhton3 app.py"), pinned]), &["--timeout", "15s"]).exit(1);
    assert!(json!(lines(&failed, "task-output")).to_string().contains("pyhton3"), "{failed}");
    assert!(lines(&failed, "app")[1]["text"].to_string().contains("constraint: rack CLUSTER r9"), "{failed}");
    let died = lab.apps("logs", &["/t/typo"]).exit(0);
    assert!(
        lines(&died, "task-output")
            .iter()
            .any(|it| it["exited"] == true && it["lines"].to_string().contains("pyhton3")),
        "{died}"
    );
    lab.apps("remove", &["/t/typo", "/t/pinned"]).exit(0);

    let task = || lines(&lab.apps("list", &["/t/talks"]).exit(0), "app")[0]["tasks"][0].take();
    let before = task();
    assert!(before["reachable_at"][0].as_str().unwrap().contains(":3"), "{before}");
    let shown =
        lab.apps("logs", &["/t/talks", "--lines", "2", "--task", before["id"].as_str().unwrap()]).exit(0);
    assert_eq!(lines(&shown, "task-output")[0]["lines"], json!(["99", "100"]));
    lab.apps("restart", &["/t/talks"]).exit(0);
    assert_ne!(task()["id"], before["id"]);

    let docker = json!({"image": "site/notes:1", "parameters": [{"key": "net", "value": "nowhere"}]});
    let refused =
        launch_with(lab, &json!({"id": "/t/lost", "container": {"docker": docker}}), &["--dry-run"]).exit(1);
    assert!(refused.to_string().contains("Docker network `nowhere` does not exist"), "{refused}");
    lab.apps("remove", &["/t"]).exit(0);
}

/// The app depends on one in another group, and has a neighbour in its own.
fn an_edited_app_equals_its_file(lab: &Lab) {
    let shown = |id: &str| {
        let said = lab.on("master-1", &ask_marathon(&format!("/v2/apps{id}")));
        serde_json::from_str::<Value>(&said).unwrap()["app"].take()
    };
    let difference = |app: &Value| {
        fs_err::write(lab.path("edited.json"), app.to_string()).unwrap();
        let run = lab.apps("launch", &["--file", lab.path("edited.json").as_str(), "--dry-run"]).exit(0);
        run.events.iter().find(|event| event["type"] == "app").unwrap()["text"].as_str().unwrap().to_owned()
    };
    lab.launch_file(&json!([
        {"id": "/infra/db", "cmd": "true", "instances": 0},
        {"id": "/edit/other", "cmd": "true", "instances": 0, "env": {"KEPT": "x"}},
        {"id": "/edit/web", "cmd": "true", "instances": 0, "env": {"OLD": "hunter2"}, "dependencies": ["/infra/db"]},
    ]))
    .exit(0);
    let other = shown("/edit/other");

    let fewer = json!({"id": "/edit/web", "cmd": "true", "instances": 0, "dependencies": ["/infra/db"]});
    assert_eq!(difference(&fewer), "the app would be updated\n- env.OLD");
    assert_eq!(shown("/edit/web")["env"]["OLD"], "hunter2");
    for app in [fewer, json!({"id": "/edit/web", "args": ["true"], "instances": 0})] {
        lab.launch_file(&app).exit(0);
        assert_eq!(difference(&app), "the app matches its definition");
    }
    let web = shown("/edit/web");
    assert_eq!([&web["cmd"], &web["env"]], [&Value::Null, &json!({})]);
    // Marathon gives a changed app a new version.
    let now = shown("/edit/other");
    assert!(other["version"].is_string(), "{other}");
    assert_eq!([&now["version"], &now["env"]], [&other["version"], &other["env"]]);
    lab.apps("remove", &["/edit/web", "/edit/other", "/infra/db"]).exit(0);
}

/// The database cannot start, which holds up its dependants and no others, and is then corrected.
fn a_group_waits_for_those_that_it_depends_on(lab: &Lab) {
    let file = lab.path("groups.json");
    let app =
        |id: &str, needs: &[&str]| json!({"id": id, "cmd": "true", "instances": 0, "dependencies": needs});
    let launch = |instances: u32, options: &[&str]| {
        let groups = json!([
            {"id": "web", "dependencies": ["../db"], "apps": [app("front", &[])]},
            // No agent has that many processors.
            {"id": "db", "apps": [{"id": "main", "cmd": "true", "cpus": 999, "instances": instances}]},
            {"id": "mail", "apps": [app("sender", &["queue"]), app("queue", &[])]},
        ]);
        fs_err::write(&file, json!({"id": "/store", "groups": groups}).to_string()).unwrap();
        lab.apps("launch", &[&["--file", file.as_str()], options].concat())
    };
    let stuck = launch(1, &["--timeout", "10s"]).exit(1);
    assert!(stuck.to_string().contains("not launched, because its dependency /store/db/main"), "{stuck}");
    let known = lab.on("master-1", &ask_marathon("/v2/apps"));
    assert!(known.contains("/store/mail/sender") && !known.contains("/store/web/front"), "{known}");

    let locked = launch(0, &[]).exit(1);
    assert!(locked.to_string().contains("pass --force to cancel it"), "{locked}");
    launch(0, &["--force"]).exit(0);
    // A removal needs no force.
    launch(1, &["--no-wait"]).exit(0);
    lab.apps("remove", &["/store/web/front", "/store/db/main", "/store/mail/sender", "/store/mail/queue"])
        .exit(0);
}
