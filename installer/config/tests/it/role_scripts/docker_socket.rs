//! The addresses that Docker's drop-in adds at each start.

use super::{INVENTORY, Place};
use data::Data;

fn options(vars: &str, is_active: bool, config: &str) -> String {
    let inventory = INVENTORY.replace("\"mesos\"", "\"docker\"") + vars;
    let agent = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap().pop().unwrap();
    let mut lines = agent.files.values().flat_map(|file| file.content.lines());
    let line = lines.find(|line| line.contains("SOCKET_OPTIONS=")).unwrap();
    let place = Place::new();
    place.program("systemctl", &is_active.to_string());
    fs_err::write(place.path("daemon.json"), config).unwrap();
    let command = line.trim_start_matches("ExecStartPre=-").replace(r"\\", r"\").replace("$$", "$");
    place.says(&command.replace(">/run/docker-socket-options", "").replace("/etc/docker", "/var/lib"))
}

#[test]
fn docker_serves_an_active_socket_unless_its_configuration_has_addresses() {
    let both = "SOCKET_OPTIONS=-H fd:// -H unix:///var/run/docker.sock";
    assert_eq!(options("", true, r#"{"labels": ["hosts=2"]}"#), both);
    assert_eq!(options("docker_hosts = ['tcp://127.0.0.1:2375']", true, "{}"), "SOCKET_OPTIONS=-H fd://");
    assert_eq!(options("", false, "{}"), "");
    assert_eq!(options("", true, r#"{"hosts": ["fd://"]}"#), "");
}
