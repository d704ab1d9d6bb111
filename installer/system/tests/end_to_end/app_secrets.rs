//! An application's secrets reach its task, and none of the tool's outputs.

use std::process::Command;

use serde_json::json;

use crate::harness::{Lab, Run};

fn all_output(run: Run) -> String {
    format!("{}{run}", json!(run.events))
}

/// The cluster has the agent `agent-1`, and is left without this step's application.
pub(crate) fn reach_only_their_task(lab: &Lab) {
    let secrets = lab.path("secrets.toml");
    let text = fs_err::read_to_string(&secrets).unwrap();
    fs_err::write(&secrets, format!("{text}\n[apps]\ndb = 'MARKED in the file'\n")).unwrap();
    let app = json!({"id": "/api", "cmd": "echo \"got $A\"; exec sleep 360008", "cpus": 0.1, "mem": 32,
        "env": {"A": {"secret": "db"}, "B": {"env": "TOKEN"}}});
    let (file, log, bundle) = (lab.path("api.json"), lab.path("api.log"), lab.path("api-logs"));
    fs_err::write(&file, app.to_string()).unwrap();
    let launch = |token: &str| {
        let mut tool = Command::new(system::TOOL);
        tool.args([
            "apps",
            "launch",
            "inventory.toml",
            "--json",
            "--file",
            file.as_str(),
            "--log-file",
            log.as_str(),
        ]);
        tool.current_dir(lab.path("")).env("TOKEN", token);
        all_output(Run::of(tool).exit(0))
    };
    let await_task = |token: &str| {
        let environment = "tr '\\0' '\\n' </proc/$(pgrep -xf 'sleep 360008')/environ";
        lab.eventually_on("agent-1", "the task", &format!("{environment} | grep -x 'B={token}'"));
    };

    let created = launch("MARKED-first");
    await_task("MARKED-first");
    let rotated = launch("MARKED-second");
    await_task("MARKED-second");
    assert!(rotated.contains("~ env.B: … → …") && !rotated.contains("env.A"), "{rotated}");
    let printed = all_output(lab.apps("logs", &["/api"]).exit(0));
    assert!(printed.contains("got [redacted]"), "{printed}");
    assert!(![created, rotated, printed].concat().contains("MARKED"));

    lab.run("logs", &["--out", bundle.as_str()]).exit(0);
    let search = Command::new("grep").args(["-r", "MARKED", bundle.as_str(), log.as_str()]).output().unwrap();
    assert_eq!(search.status.code(), Some(1), "{search:?}");
    lab.apps("remove", &["/api"]).exit(0);
}
