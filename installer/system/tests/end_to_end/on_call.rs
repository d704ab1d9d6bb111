//! The questions of a night on call, each with a planted fault.

use std::io::{Read as _, Write as _};
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::harness::{Lab, Run};
use system::packages::release;
use testkit::eventually::{LIMIT, eventually, so};

fn app(id: &str, command: &str) -> Value {
    json!({"id": id, "cmd": command, "cpus": 0.1, "mem": 64, "user": "nobody", "env": {"WORD": "first"}})
}

fn launch(lab: &Lab, apps: &Value, options: &[&str]) -> Run {
    let file = lab.path("apps.json");
    fs_err::write(&file, apps.to_string()).unwrap();
    lab.apps("launch", &[&["--file", file.as_str()], options].concat())
}

fn lines<'a>(run: &'a Run, kind: &str) -> Vec<&'a Value> {
    run.events.iter().filter(|event| event["type"] == kind).collect()
}

/// The tool without `--json`, in the test's directory.
fn tool(lab: &Lab, arguments: &[&str]) -> Command {
    let mut tool = Command::new(system::TOOL);
    tool.args(arguments)
        .current_dir(lab.path(""))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    tool
}

fn inside(lab: &Lab, verb: &str, script: &str) -> Command {
    tool(lab, &["apps", verb, "inventory.toml", "/api", "--", "sh", "-c", script])
}

fn texts(output: &Output) -> (Option<i32>, String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

/// Leaves the applications `/api` and `/db`, which the later steps need.
pub(crate) fn a_blocked_connection_is_named_with_its_rule(lab: &mut Lab) {
    lab.set("netgroups", "db", toml::toml! { inbound = ["allow tcp from netgroup api to ports 5433"] });
    lab.set("netgroups", "api", toml::Table::new());
    lab.apply().exit(0);
    let in_group = |mut app: Value, group| {
        app["ipAddress"] = json!({"groups": [group]});
        app
    };
    let db = launch(lab, &in_group(app("/db", "exec python3 -m http.server 5432"), "db"), &[]).exit(0);
    let address = lines(&db, "app")[0]["tasks"][0]["addresses"][0].as_str().unwrap();
    let client = format!("while :; do timeout 3 bash -c ': </dev/tcp/{address}/5432'; sleep 1; done");
    launch(lab, &in_group(app("/api", &client), "api"), &[]).exit(0);

    let run = lab.run("policy", &["--blocked"]).exit(1);
    let [blocked] = lines(&run, "blocked")[..] else { panic!("{run}") };
    assert_eq!(
        json!([blocked["from"], blocked["to"], blocked["port"], blocked["verdict"]]),
        json!(["/api", "/db", 5432, "denied"])
    );
    let rule = blocked["help"].as_str().unwrap().split('"').nth(1).unwrap();
    lab.set("netgroups", "db", toml::toml! { inbound = [rule] });
    lab.apply().exit(0);
    eventually("the rule to admit it", LIMIT, || {
        let run = lab.run("policy", &["--blocked"]);
        so(run.status == 0, run)
    });
}

pub(crate) fn commands_run_in_tasks(lab: &mut Lab) {
    let script =
        "echo $WORD $(id -un); ip -o route get 1.1.1.1 | grep -c 'src 192.168'; echo no >/dev/stderr; exit 7";
    for verb in ["exec", "run"] {
        let output = inside(lab, verb, script).output().unwrap();
        assert_eq!(texts(&output), (Some(7), "first nobody\n1\n".to_owned(), "no\n".to_owned()), "{verb}");
    }

    // Each byte arrives before the next is sent, and the marker of the transport is data like any other.
    let mut cat = inside(lab, "exec", "cat").spawn().unwrap();
    for data in [&b"a"[..], b"\0\xff\x1ecalico-mesos-install\x1e\r\n"] {
        cat.stdin.as_mut().unwrap().write_all(data).unwrap();
        let mut echoed = vec![0; data.len()];
        cat.stdout.as_mut().unwrap().read_exact(&mut echoed).unwrap();
        assert_eq!(echoed, data);
    }
    assert_eq!(texts(&cat.wait_with_output().unwrap()), (Some(0), String::new(), String::new()));

    for verb in ["exec", "run"] {
        let mut killed = inside(lab, verb, "echo begun; exec sleep 360009").spawn().unwrap();
        killed.stdout.as_mut().unwrap().read_exact(&mut [0; 6]).unwrap();
        killed.kill().unwrap();
        killed.wait().unwrap();
        for agent in ["agent-1", "agent-2"] {
            lab.eventually_on(agent, "the command to stop", "! pgrep -xf 'sleep 360009'");
        }
    }
    eventually("the task of the killed run to be removed", LIMIT, || {
        let run = lab.apps("list", &[]).exit(0);
        so(lines(&run, "app").len() == 2, run)
    });
    let (status, _, error) =
        texts(&tool(lab, &["apps", "exec", "inventory.toml", "/apii"]).output().unwrap());
    assert!(status == Some(1) && error.contains("did you mean `/api`?"), "{error}");
}

pub(crate) fn a_bad_deployment_fails_early_and_is_undone(lab: &mut Lab) {
    let good = app("/web", "exec sleep 360010");
    launch(lab, &good, &[]).exit(0);
    lab.apps("scale", &["/web", "2"]).exit(0);
    launch(lab, &good, &["--dry-run", "--detailed-exitcode"]).exit(3);
    let failed = launch(
        lab,
        &app("/web", "echo Traceback >&2; sleep 1; exit 3"),
        &["--keep-instances", "--timeout", "1h"],
    )
    .exit(1);
    assert!(
        lines(&failed, "app")[0]["error"].to_string().contains("in a row have ended (exited with status 3)"),
        "{failed}"
    );
    assert!(json!(lines(&failed, "task-output")).to_string().contains("Traceback"), "{failed}");

    let versions = lab.apps("rollback", &["/web", "--list"]).exit(0);
    assert_eq!(lines(&versions, "app-version").len(), 2, "{versions}");
    lab.apps("rollback", &["/web", "--to", "yesterday"]).exit(2);
    assert_eq!(lines(&lab.apps("rollback", &["/web"]).exit(0), "app")[0]["running"], 2);
    launch(lab, &good, &["--dry-run", "--detailed-exitcode", "--keep-instances"]).exit(0);

    let once = launch(lab, &app("/migrate", "sleep 1"), &["--timeout", "1h"]).exit(1);
    assert!(lines(&once, "app")[0]["error"].to_string().contains("`apps run`"), "{once}");
    lab.apps("remove", &["/web", "/migrate"]).exit(0);
}

pub(crate) fn tasks_that_keep_dying_are_reported_with_the_cause(lab: &mut Lab) {
    let mut sick = app("/dies/sick", "echo last words; exec sleep 360011");
    sick["healthChecks"] = json!([{"protocol": "COMMAND", "command": {"value": "false"},
        "gracePeriodSeconds": 0, "intervalSeconds": 2, "timeoutSeconds": 1, "maxConsecutiveFailures": 2}]);
    let mut expected = vec![(sick, "failed its health check")];
    // The stubs have no memory limit.
    if release() != "lab" {
        expected.push((
            app("/dies/big", "sleep 2; exec python3 -c 'b\"x\" * (300 << 20)'"),
            "out of memory: `mem` is 64 MiB",
        ));
    }
    launch(lab, &Value::from_iter(expected.iter().map(|(app, _)| app.clone())), &["--no-wait"]).exit(0);
    for (app, cause) in &expected {
        eventually(cause, LIMIT, || {
            let run = lab.apps("list", &[app["id"].as_str().unwrap()]).exit(0);
            let ends = lines(&run, "task-end")
                .iter()
                .filter(|end| end["text"] == *cause && end["host"].is_string())
                .count();
            so(ends >= 2 && lines(&run, "app")[0]["restarts"].as_u64() >= Some(2), run)
        });
    }
    let status = lab.run("status", &["--strict"]).exit(1);
    assert!(status.problems("applications").iter().any(|seen| seen.contains("/dies/sick")), "{status}");
    let logs = lab.apps("logs", &["/dies/sick"]).exit(0);
    assert!(
        lines(&logs, "task-output")
            .iter()
            .any(|it| it["exited"] == true && it["lines"].to_string().contains("last words")),
        "{logs}"
    );
    lab.apps("remove", &["/dies"]).exit(0);
}

pub(crate) fn use_and_history_are_reported_even_without_a_host(lab: &mut Lab) {
    launch(lab, &app("/busy", "exec python3 -c 'x = b\"x\" * (30 << 20)\nwhile 1: pass'"), &[]).exit(0);
    let top = lab.apps("top", &[]).exit(0);
    let busy = lines(&top, "app-usage").into_iter().find(|app| app["id"] == "/busy").unwrap();
    assert_eq!(busy["reserved"], json!({"cpus": 0.1, "mem": 64.0, "volumes": 0.0}));
    assert!(
        busy["used"]["cpus"].as_f64() > Some(0.0)
            && (30.0..96.0).contains(&busy["used"]["mem"].as_f64().unwrap()),
        "{busy}"
    );
    lab.apps("remove", &["/busy", "/api", "/db"]).exit(0);

    let quiet =
        |command: &[&str]| tool(lab, &[command, &["inventory.toml", "--quiet"]].concat()).spawn().unwrap();
    let jobs =
        ["a.backup", "b.backup"].map(|file| quiet(&["backup", "--wait-for-lock", "10m", "--out", file]));
    for job in jobs {
        assert_eq!(texts(&job.wait_with_output().unwrap()), (Some(0), String::new(), String::new()));
    }

    lab.on("master-1", "mv /var/lib/calico-mesos-install/history /root/");
    let report = Run::of(tool(lab, &["report", "--inventory", "inventory.toml", "--json"])).exit(0);
    let entry = |it: &Value| format!("{} {} {}", it["command"].as_str().unwrap(), it["apps"][0], it["exit"]);
    let entries = Vec::from_iter(lines(&report, "history").into_iter().map(entry));
    for expected in
        ["apply null 0", "apps exec \"/api\" 7", "apps run \"/api\" null", "apps launch \"/web\" 1"]
    {
        assert!(entries.iter().any(|entry| entry == expected), "{expected}: {entries:#?}");
    }
    assert!(!json!(report.events).to_string().contains("360009"), "arguments may be secret");

    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    let reachable = hosts.clone();
    hosts[2].as_table_mut().unwrap().insert(
        "ssh".to_owned(),
        toml::toml! { address = "127.0.0.1"
        port = 1 }
        .into(),
    );
    lab.set_hosts(hosts);
    lab.run("status", &["--prometheus", lab.path("cluster.prom").as_str()]).exit(1);
    let metrics = fs_err::read_to_string(lab.path("cluster.prom")).unwrap();
    let samples = |name: &str| {
        Vec::from_iter(
            metrics.lines().filter(|line| line.starts_with(name)).filter_map(|line| line.split_once("host=")),
        )
    };
    assert!(
        matches!(samples("calico_mesos_agent_cpu_used_cores")[..], [(_, sample)] if sample.starts_with("\"agent-1\"")),
        "{metrics}"
    );
    assert!(
        samples("calico_mesos_host_up").iter().any(|(_, sample)| *sample == "\"agent-2\"} 0"),
        "{metrics}"
    );
    lab.set_hosts(reachable);
}

/// The hosts look as if an earlier version had installed them, whose default was to leave the firewall alone.
pub(crate) fn a_new_default_stops_no_nightly_job(lab: &mut Lab) {
    lab.set("access", "firewall", "host");
    lab.apply().exit(0);
    lab.unset("access", "firewall");
    for host in ["master-1", "agent-1", "agent-2"] {
        lab.on(
            host,
            r#"sed -i -E '0,/("version": ?")[^"]*/s//\10.8.0/' /var/lib/calico-mesos-install/receipt.json"#,
        );
    }
    lab.run("plan", &[]).exit(4);
    lab.run("status", &[]).exit(0);
    lab.run("backup", &["--out", lab.path("c.backup").as_str()]).exit(0);
    lab.set("access", "firewall", "host");
}
