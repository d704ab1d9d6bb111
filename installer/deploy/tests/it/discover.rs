//! The search for a running cluster's hosts.

use std::convert::Infallible;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use deploy::discover::{Wave, discover};
use deploy::host::memory::MemoryHosts;
use deploy::run::RunError;
use facts::Question;
use facts::running::Running;
use serde_json::json;

fn process_script() -> String {
    let mut asked = Vec::new();
    let Ok(_) = Running::read(|questions| {
        asked.extend_from_slice(questions);
        Ok::<_, Infallible>(Vec::new())
    });
    let Some(Question::Script(script)) = asked.pop() else { panic!("no script") };
    script
}

/// Only the leader `m2` lists the agents, of which `a2` is unreachable. Marathon is in a container on `a1`.
fn hosts(wave: &Wave) -> Result<MemoryHosts, RunError> {
    let hosts = MemoryHosts::new(wave.keys().cloned());
    for (label, reached_at) in wave {
        let mut host = hosts.host(label.as_str());
        let (name, address, program) = match reached_at.as_str() {
            "alias" => ("m1", "10.0.0.1", "mesos-master"),
            "10.0.0.2" => ("m2", "10.0.0.2", "mesos-master"),
            "10.0.0.11" => ("a1", "10.0.0.11", "mesos-slave"),
            _ => {
                host.unreachable = true;
                continue;
            }
        };
        let items = [
            ("hostname", name.to_owned()),
            ("addresses", format!("2: eth0 inet {address}/24")),
            ("container-routes", if name == "a1" { "172.18.0.0/16" } else { "" }.to_owned()),
            ("unit", format!("{program}.service")),
            ("arguments", format!("{program}\0--zk=zk://127.0.0.1:2181,zk1:2181/mesos\0")),
        ];
        let lines = items.map(|(kind, text)| format!("{kind} {}\n", BASE64_STANDARD.encode(text)));
        let mut state = json!({"version": "0.28.2", "pid": format!("it@{address}:5050"), "leader": "master@10.0.0.2:5050"});
        if name == "m2" {
            state["slaves"] =
                json!([{"pid": "it@10.0.0.11:5051"}, {"pid": "it@10.0.0.12:5051", "hostname": "a2"}]);
            state["frameworks"] = json!([{"name": "marathon", "pid": "scheduler@172.18.0.2:9000"}]);
        }
        host.lines
            .extend([(process_script(), lines.concat() + "end"), ("/state".to_owned(), state.to_string())]);
        host.names.insert("zk1".parse().unwrap(), [10, 0, 0, 1].into());
    }
    Ok(hosts)
}

#[test]
fn a_follower_leads_to_every_host_once_and_to_no_container() {
    let site = discover(&"alias".parse().unwrap(), 2, false, hosts).unwrap();
    let found = Vec::from_iter(site.hosts.iter().map(|host| format!("{} {}", host.name, host.address)));
    assert_eq!(found, ["m1 10.0.0.1", "m2 10.0.0.2", "a1 10.0.0.11"]);
    assert_eq!(site.containers, ["172.18.0.2".parse::<model::HostName>().unwrap()]);
    assert!(
        matches!(&*site.unread, [only] if only.message.starts_with("cannot read a2: ")),
        "{:?}",
        site.unread
    );
}
