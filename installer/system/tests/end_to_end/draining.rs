//! A change that ends the tasks of an agent: they run elsewhere before the agent is restarted.

use serde_json::Value;

use crate::harness::Lab;
use crate::workload::ask_marathon;

const APP: &str = r#"{"cmd": "sleep 360001", "instances": 5, "cpus": 0.1, "mem": 16}"#;

/// The cluster has two agents without tasks.
pub(crate) fn tasks_run_elsewhere_before_their_agent_gets_other_attributes(mut lab: Lab) {
    // All five tasks begin on the first agent.
    lab.on("agent-2", "systemctl stop mesos-slave");
    lab.on("master-1", &format!("{} -X PUT -d '{APP}'", ask_marathon("/v2/apps/web")));
    let five = "test $(pgrep -cxf 'sleep 360001') = 5";
    lab.eventually_on("agent-1", "five tasks", five);
    lab.on("agent-2", "systemctl start mesos-slave");
    lab.eventually_on(
        "master-1",
        "both agents",
        "curl -fsS http://$(hostname -I | cut -d ' ' -f 1):5050/metrics/snapshot | grep -E 'slaves_active\":2'",
    );

    let announced = lab.address(102);
    let hosts = lab.inventory["hosts"].as_array_mut().unwrap();
    let agent = hosts.iter_mut().find(|host| host["name"].as_str() == Some("agent-1")).unwrap();
    agent.as_table_mut().unwrap().insert("attributes".to_owned(), toml::toml! { rack = "b" }.into());
    let vars = agent.as_table_mut().unwrap().entry("vars").or_insert_with(|| toml::Table::new().into());
    vars.as_table_mut().unwrap().insert("mesos_agent_hostname".to_owned(), "{address}".into());
    lab.set("rollout", "drain", "never");
    let lost = reason(&lab.run("plan", &[]).exit(0).events, "restart");
    assert!(lost.contains("this kills tasks: web.") && lost.matches("web.").count() == 5, "{lost}");

    lab.set("rollout", "drain", "auto");
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [1, 2, 0, 0, 0], "{run}");
    let moved = reason(&run.events, "drain");
    assert!(
        moved.contains("/etc/mesos-slave/attributes/rack") && moved.matches("web.").count() == 5,
        "{moved}"
    );
    assert!(
        run.position("step-finished", "agent-1", "move the tasks")
            < run.position("step-started", "agent-1", "restart")
    );
    lab.on("agent-2", five);
    lab.on("agent-1", "! pgrep -xf 'sleep 360001'");
    assert_eq!(lab.registered_agents(1), [announced.as_str(), "agent-2"]);
    lab.run("verify", &[]).exit(0);
    a_running_node_keeps_its_record_or_gets_it_back(&mut lab);
    an_agent_without_the_role_leaves_its_tasks_to_others(&mut lab, five);
}

fn a_running_node_keeps_its_record_or_gets_it_back(lab: &mut Lab) {
    let record = "curl -sSf http://127.0.0.1:379/v2/keys/calico/bgp/v1/host/agent-2/ip_addr_v4";
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.remove_hosts(&["agent-2"]);
    let plan = lab.run("plan", &[]);
    assert!(plan.problems("left-hosts").iter().any(|seen| seen.contains("its agent responds")), "{plan}");
    lab.set_hosts(hosts);

    lab.on("agent-2", &format!("{record} -X DELETE"));
    let run = lab.apply().exit(0);
    assert!(run.planned("agent-2").contains(&"restart calico.service".to_owned()), "{run}");
    lab.on("agent-2", record);
}

fn an_agent_without_the_role_leaves_its_tasks_to_others(lab: &mut Lab, five: &str) {
    lab.set_roles("agent-2", &[]);
    let run = lab.apply().exit(0);
    assert!(
        run.position("step-finished", "agent-2", "move the tasks")
            < run.position("step-finished", "agent-2", "stop and disable mesos-slave.service")
    );
    lab.on("agent-1", five);
    lab.on("agent-2", "! systemctl is-active mesos-slave && ! pgrep -xf 'sleep 360001'");
    crate::acceptance::hosts::assert_nothing_runs(lab, "agent-2");
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
}

/// The reason of the first planned step with this action.
fn reason(events: &[Value], action: &str) -> String {
    let plans = events.iter().filter(|event| event["type"] == "plan");
    let mut steps = plans.flat_map(|plan| plan["steps"].as_array().unwrap());
    steps.find(|step| step["action"] == action).unwrap()["reason"].as_str().unwrap().to_owned()
}
