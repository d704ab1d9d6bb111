//! The role `state-copy`, and what it changes for Mesos-DNS.

use std::process::Command;

use config::desired::DesiredHost;
use config::render::{Templates, render_round};
use data::Data;
use model::HostPath;
use serde_json::{Value, json};
use testkit::fixtures::{rendered, resolve};

use crate::role_scripts::{INVENTORY, Place, fact};

fn without_copy() -> String {
    format!("{INVENTORY}state_copy = false")
}

fn master(inventory: &str, data: &Data) -> DesiredHost {
    rendered(inventory, data).unwrap().remove(0)
}

fn dns_waits_for_the_copy(host: &DesiredHost) -> bool {
    let unit = host.units.iter().find(|unit| unit.role.as_str() == "mesos-dns").unwrap();
    unit.needs.iter().any(|role| role.as_str() == "state-copy")
}

#[test]
#[ignore = "needs python3"]
fn the_publisher_passes_its_tests() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../../templates/state-copy/publisher.py");
    let output =
        Command::new("python3").args(["-c", include_str!("test_publisher.py"), program]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn mesos_dns_reads_and_needs_the_copy_only_if_masters_have_it() {
    for (inventory, has_copy, port) in [(without_copy().as_str(), false, 5050), (INVENTORY, true, 5053)] {
        let host = master(inventory, &Data::built_in());
        let file = &host.files[&"/etc/mesos-dns/config.json".parse::<HostPath>().unwrap()];
        let config: Value = serde_json::from_str(&file.content).unwrap();
        let masters = [1, 2, 3].map(|number| format!("10.0.0.{number}:{port}"));
        assert_eq!(config["masters"], json!(masters));
        assert_eq!((config["zk"].is_null(), dns_waits_for_the_copy(&host)), (has_copy, has_copy));
    }
}

#[test]
fn mesos_dns_also_asks_a_master_that_leaves_in_a_later_plan() {
    let data = Data::built_in();
    let (cluster, _) = resolve(INVENTORY, &data);
    let mut round = cluster.ensembles.clone();
    round.get_mut("mesos-master").unwrap().lingering.push("10.0.0.9".to_owned());
    let hosts = render_round(&cluster, &round, &Templates::load(&data, &cluster.roles).unwrap()).unwrap();
    let file = &hosts[0].files[&"/etc/mesos-dns/config.json".parse::<HostPath>().unwrap()];
    assert_eq!(serde_json::from_str::<Value>(&file.content).unwrap()["masters"][3], "10.0.0.9:5053");
}

#[test]
fn other_masters_change_only_the_names_on_an_agent() {
    let agent = |inventory: &str| {
        let host = rendered(inventory, &Data::built_in()).unwrap().remove(3);
        let config =
            host.files[&"/etc/mesos-dns/config.json".parse::<HostPath>().unwrap()].content.to_string();
        (config, String::from_iter(host.blocks.values().map(|block| block.content.joined())))
    };
    let moved = INVENTORY.replace("10.0.0.{1..3}", "10.0.0.{5..7}");
    let ((config, _), (later_config, names)) = (agent(INVENTORY), agent(&moved));
    assert_eq!(config, later_config);
    let config: Value = serde_json::from_str(&config).unwrap();
    let resolved = config["masters"].as_array().unwrap().iter().map(|master| {
        let name = master.as_str().unwrap().replace(":5053", "");
        names.lines().find_map(|line| line.strip_suffix(&name)).unwrap().trim()
    });
    assert_eq!(Vec::from_iter(resolved), ["10.0.0.5", "10.0.0.6", "10.0.0.7", "10.0.0.5", "10.0.0.6"]);
    // The first line with an address decides its reverse lookup.
    assert!(names.find(" m1").unwrap() < names.find("state-copy-1").unwrap());

    let (config, names) = agent(&format!("{moved}name_resolution = 'dns'"));
    assert!(config.contains("10.0.0.5:5053") && names.is_empty());
}

#[test]
fn no_file_mentions_the_role_in_a_cluster_without_it() {
    let host = master(&without_copy(), &Data::built_in());
    for (path, file) in &host.files {
        assert!(!file.content.contains("state-copy"), "{path}");
    }
}

#[test]
fn all_masters_have_the_role_and_no_other_host() {
    let errors = |roles| resolve(&INVENTORY.replace(r#"["agent"]"#, roles), &Data::built_in()).1.to_string();
    assert!(errors("['mesos-master']").contains("`a1` is missing the role `state-copy`"));
    assert!(errors("['agent', 'state-copy']").contains("needs `mesos-master` on the same host"));
}

#[test]
fn names_count_as_frozen_after_two_minutes() {
    let place = Place::new();
    let script = fact(&master(INVENTORY, &Data::built_in()), "state_copy_frozen");
    let script = script.replace("/run/state-copy", "/var/lib");
    assert_eq!(place.says(&script), "no");
    for (seconds, expected) in [(120, "no"), (121, "no master is elected")] {
        fs_err::write(place.path("frozen"), format!("{seconds} no master is elected\n")).unwrap();
        assert_eq!(place.says(&script), expected);
    }
}

#[test]
fn a_host_reports_its_own_stale_names_unless_a_master_explains_them() {
    let script = fact(&master(INVENTORY, &Data::built_in()), "mesos_dns_is_stale");
    let (library, own) = script.split_once("# template: ").unwrap();
    for (age, refresh, publishers, expected) in [
        (110, 1, "", "no"),
        (130, 1, "", "yes"),
        (130, 60, "", "no"),
        (130, 1, "503 this master follows master@10.0.0.3:5050", "yes"),
        (130, 1, "200 {}", "yes"),
        (130, 1, "503 no master is elected", "no"),
    ] {
        let responses = format!(
            r#"http_ask() {{
                response='{publishers}'
                [[ $1 != */v1/config ]] || response="200 {{\"RefreshSeconds\": {refresh}, \"SOASerial\": $(($(date +%s) - {age}))}}"
                read -r http_status http_body <<<"$response"
            }}"#
        );
        assert_eq!(
            Place::new().says(&format!("{library}{responses}\n# {own}")),
            expected,
            "{age} {publishers}"
        );
    }
}

#[test]
fn a_master_that_is_an_agent_reaches_its_peers_without_root() {
    let inventory = INVENTORY.replace(r#"["master"]"#, r#"["master", "agent"]"#);
    let hosts = rendered(&inventory, &Data::built_in()).unwrap();
    let file =
        |host: &DesiredHost, path: &str| host.files[&path.parse::<HostPath>().unwrap()].content.to_string();
    assert!(file(&hosts[0], "/etc/systemd/system/state-copy.service").contains("\nUser=daemon\n"));
    let admits =
        |host| file(host, config::desired::firewall::RULES_FILE).contains("admit unit state-copy.service");
    assert_eq!([&hosts[0], &hosts[3]].map(admits), [true, false]);
}
