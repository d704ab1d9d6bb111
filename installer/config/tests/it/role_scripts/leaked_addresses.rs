//! Which addresses of Mesos containers count as leaked.

use serde_json::json;

use crate::role_scripts::{Place, host};

#[test]
fn an_address_is_leaked_once_the_running_agent_has_finished_with_its_container() {
    let place = Place::new();
    let agent = host("a1", "", |_| ());
    for (path, file) in agent.files.iter() {
        if let Some(name) = path.as_str().strip_prefix("/usr/local/libexec/calico-mesos-install/") {
            let text =
                file.content.to_string().replace("/etc/mesos-slave", place.path(".").to_str().unwrap());
            fs_err::write(place.path(name), text).unwrap();
        }
    }
    let endpoint = json!({"key": "/workload/mesos/c1/endpoint/0123456789ab", "value": r#"{"ipv4_nets": ["192.168.0.7/32"]}"#});
    let listed = json!({"action": "get", "node": {"nodes": [{"nodes": [{"nodes": [endpoint]}]}]}});
    place.program("curl", &format!("printf %s '{listed}'"));
    place.program("systemctl", "echo MainPID=7");
    place.program("ps", "echo 3600");
    let run = "slaves/s/frameworks/f/executors/e/runs/c1";
    place.says(&format!("cd /var/lib && pwd >work_dir && mkdir -p {run} meta/{run}"));

    let leaked = || place.says("bash /var/lib/leaked-addresses");
    assert_eq!(leaked(), "", "the agent is about to release it");
    for (finished, expected) in [("1 hour", ""), ("1 minute ago", "192.168.0.7")] {
        place.says(&format!("touch -d '{finished}' /var/lib/meta/{run}/executor.sentinel"));
        assert_eq!(leaked(), expected, "{finished}");
    }
}
