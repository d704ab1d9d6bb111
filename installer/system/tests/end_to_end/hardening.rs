//! Hosts that their site has hardened: a firewall that denies by default, kernel settings, and a limit on SSH connections.

use serde_json::json;

use crate::harness::{Lab, Run};

const MANUAL: &str = include_str!("../../../../docs/network.md");
const AGENT: &str = "agent-1";
const HARDEN: &str = include_str!("hardening.sh");

/// The manual's table, for this lab's network.
fn site_table(lab: &Lab) -> String {
    let table = MANUAL.split("```nft\n").nth(1).unwrap().split("```").next().unwrap();
    table.replace("10.0.0.0/24", &format!("{}/24", lab.address(0)))
}

fn load(lab: &Lab, table: &str) {
    lab.on(AGENT, &format!("echo 'delete table inet site\n{table}' | nft -f -"));
}

impl Lab {
    pub(crate) fn harden(&mut self, hosts: &[&'static str]) {
        for host in hosts {
            self.on(host, &format!("echo '{}' >/etc/site.nft\n{HARDEN}", site_table(self)));
        }
        self.limiting_ssh.extend(hosts);
    }

    /// Lets the next command start as if nobody had connected for a while.
    pub(crate) fn reset_ssh_limits(&self) {
        for host in &self.limiting_ssh {
            self.on(host, "echo / >/proc/net/xt_recent/DEFAULT");
        }
    }
}

/// Runs the commands that the `task-path` check has printed.
fn follow_help(lab: &Lab, run: &Run) {
    for problem in run.events.iter().filter(|event| event["name"] == "task-path" && event["ok"] == false) {
        lab.on(AGENT, problem["remedy"].as_str().unwrap().split('`').nth(1).unwrap());
    }
}

/// Installs the cluster, at first with an agent on which no task could start.
pub(crate) fn apply_fails_until_tasks_can_start(lab: &Lab) {
    let table = site_table(lab);
    let closed: Vec<&str> =
        table.lines().filter(|rule| !rule.contains("\"cali*\"") || !rule.contains("dport")).collect();
    load(lab, &closed.join("\n"));
    lab.on(AGENT, "sysctl -w net.ipv4.conf.all.arp_ignore=1 && iptables -A INPUT -i cali+ -j REJECT");

    let run = lab.apply().exit(1);
    run.assert_check("arp-ignore", AGENT, &["`net.ipv4.conf.all.arp_ignore` is 1"]);
    assert!(run.error(AGENT).contains("no gateway, because `arp_ignore` is 1"), "{run}");
    follow_help(lab, &run);

    let run = lab.apply().exit(1);
    run.assert_check("task-path", AGENT, &["port 5051", "chain INPUT of iptables", "chain inet site input"]);
    run.assert_check("task-path", AGENT, &["name server"]);
    run.assert_check("task-path", AGENT, &["their executors"]);
    let app = json!({"id": "/caller", "cmd": "sleep 900", "cpus": 0.1, "mem": 32, "ipAddress": {"groups": ["public"]}});
    fs_err::write(lab.path("caller.json"), app.to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("caller.json").as_str(), "--timeout", "15s"]).exit(1);
    kill_a_test(lab);
    follow_help(lab, &run);

    assert_eq!(lab.apply().exit(0).problems("task-path"), [""; 0]);
    lab.on(AGENT, &format!("{RECORDS} && [[ $records != *calico-mesos-install* ]]"));
    lab.await_tasks(1);
    lab.apps("remove", &["/caller"]).exit(0);
    lab.await_tasks(0);
    load(lab, &table);
    lab.on(AGENT, "iptables -D INPUT -i cali+ -j REJECT");
}

const RECORDS: &str = "records=$(curl -sSf '127.0.0.1:379/v2/keys/calico/v1?recursive=true')";

/// Kills the tool and its probe while the endpoints exist.
fn kill_a_test(lab: &Lab) {
    let running = lab.begin();
    lab.eventually_on(
        AGENT,
        "the endpoints",
        &format!("{RECORDS} && [[ $records == *task-path/endpoint* ]]"),
    );
    running.kill();
    lab.on(AGENT, "pkill -KILL -f '^python3 -I - .*agent_port'");
    for host in &lab.limiting_ssh {
        lab.eventually_on(host, "the lock's release", "flock -n /var/lib/calico-mesos-install/lock true");
    }
}

pub(crate) fn a_reboot_stays_within_the_ssh_limit(lab: &Lab) {
    let condition = format!("[ $(hostname) = {AGENT} ]");
    lab.run("reboot", &["--yes", "--if", &condition]).exit(0);
    lab.disconnect(AGENT);
    let run = lab.run("verify", &["--tasks"]).exit(0);
    assert!(
        run.events.iter().any(|event| event["name"] == "task-path" && event["level"] == "passed"),
        "{run}"
    );
}
