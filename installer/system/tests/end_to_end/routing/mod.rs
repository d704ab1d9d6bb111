//! Two racks behind a router: BGP with Debian's BIRD, and changes of the pool.

mod bgp;
mod pools;

use std::process::{Child, Command};

use serde_json::{Value, json};

use crate::harness::{Lab, Run, text};
use testkit::eventually::{LIMIT, eventually, so};

const AGENTS: [&str; 2] = ["agent-1", "agent-2"];
const CALICOCTL: &str = "ETCD_AUTHORITY=127.0.0.1:379 calicoctl";

#[test]
fn racks_are_routed_as_the_inventory_declares() {
    let mut lab = Lab::up("routing", 1, 2);
    let wired =
        Command::new("sh").args(["-c", include_str!("racks.sh"), "racks", &id(&lab)]).output().unwrap();
    assert!(wired.status.success(), "{}", text(&wired.stderr));
    let _router = Bird::start(&lab, "router", include_str!("router.conf"));
    let _reflector = Bird::start(&lab, "office", include_str!("office.conf"));

    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    let places = [("rack_a", "10.0.1.10"), ("rack_a", "10.0.1.11"), ("rack_b", "10.0.2.12")];
    for (host, (rack, address)) in hosts.iter_mut().zip(places) {
        let host = host.as_table_mut().unwrap();
        let of_lab = host.insert("address".to_owned(), address.into()).unwrap();
        host.insert("ssh".to_owned(), toml::Table::from_iter([("address".to_owned(), of_lab)]).into());
        host.insert("groups".to_owned(), vec![rack].into());
    }
    lab.set_hosts(hosts);
    lab.set("vars", "ip_pool", "192.168.0.0/25");
    lab.take_steps(&[
        ("installation", bgp::the_racks_peer_with_their_router),
        ("stopped router", bgp::a_session_that_is_down_is_reported),
        ("reflector", bgp::a_reflector_replaces_the_router_until_a_rollback),
        ("mesh", bgp::the_mesh_stays_on_until_the_peers_are_established),
        ("peers set by hand", bgp::what_was_set_by_hand_is_kept),
        ("damaged pool", pools::the_damage_of_a_removal_is_repaired),
        ("full pool", pools::a_full_pool_is_reported_and_enlarged),
        ("another pool", pools::a_pool_is_replaced_only_while_unused),
    ]);
}

fn id(lab: &Lab) -> String {
    let record = fs_err::read_to_string(lab.dir().join("lab.json")).unwrap();
    serde_json::from_str::<Value>(&record).unwrap()["id"].as_str().unwrap().to_owned()
}

/// A command on `router` or `office`, which runs in the test's directory.
fn command_on(lab: &Lab, machine: &str, words: &[&str]) -> Command {
    let mut command = Command::new("ip");
    command.current_dir(lab.path("")).args(["netns", "exec", &format!("{}-{machine}", id(lab))]).args(words);
    command
}

struct Bird(Child);

impl Bird {
    fn start(lab: &Lab, machine: &str, configuration: &str) -> Self {
        let (file, socket) = (format!("{machine}.conf"), format!("{machine}.ctl"));
        fs_err::write(lab.path(&file), configuration).unwrap();
        Self(command_on(lab, machine, &["bird", "-f", "-c", &file, "-s", &socket]).spawn().unwrap())
    }
}

impl Drop for Bird {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Launches a web server in the netgroup `public` on each agent.
fn launch(lab: &Lab, name: &str, options: &[&str]) -> Run {
    let app = json!({"id": name, "cmd": "exec python3 -m http.server 8000", "cpus": 0.05, "mem": 64, "instances": 2,
        "constraints": [["hostname", "UNIQUE"]], "ipAddress": {"groups": ["public"]}});
    let file = lab.path("app.json");
    fs_err::write(&file, app.to_string()).unwrap();
    lab.apps("launch", &[&["--file", file.as_str()], options].concat())
}

/// Waits until the office machine reaches exactly `count` tasks, and returns their addresses.
#[track_caller]
fn reached_from_office(lab: &Lab, count: usize) -> Vec<String> {
    eventually("the office reaches the tasks", LIMIT, || {
        let routed = AGENTS.map(|agent| lab.on(agent, "ip route | awk '/ dev cali/ { print $1 }'")).join(" ");
        let responds = |address: &&str| {
            let curl = ["curl", "-fs", "--noproxy", "*", "-m", "3", &format!("http://{address}:8000/")];
            command_on(lab, "office", &curl).output().unwrap().status.success()
        };
        let reached: Vec<String> = routed.split_whitespace().filter(responds).map(str::to_owned).collect();
        so(reached.len() == count, (routed.clone(), reached.clone())).map(|()| reached)
    })
}
