//! Which addresses of Mesos containers count as leaked, and when they are released.

use serde_json::json;

use crate::role_scripts::{Place, host};

const RUN: &str = "slaves/s/frameworks/f/executors/e/runs/c1";
const RELEASE: &str = "bash /var/lib/leaked-addresses --release";

/// An agent with the endpoint of an exited container. The plugin deletes the endpoint, and logs its calls.
fn agent() -> Place {
    let place = Place::new();
    let root = place.path(".").display().to_string();
    let agent =
        host("a1", &format!("calico_mesos_command = '{}'", place.path("bin/plugin").display()), |_| ());
    for (path, file) in agent.files.iter() {
        let name = path.as_str().strip_prefix("/usr/local/libexec/calico-mesos-install/");
        if let Some(name) = name.filter(|name| !name.contains('/')) {
            let paths = ["/etc/mesos-slave/", "/var/lib/calico-mesos-install/", "/run/leaked-"];
            let moved = |text: String, path: &&str| text.replace(path, &format!("{root}/"));
            fs_err::write(place.path(name), paths.iter().fold(file.content.to_string(), moved)).unwrap();
        }
    }
    let endpoint = json!({"createdIndex": 2, "key": "/workload/mesos/c1/endpoint/0123456789ab", "value": r#"{"ipv4_nets": ["192.168.0.7/32"]}"#});
    let listed = json!({"action": "get", "node": {"nodes": [{"nodes": [{"nodes": [endpoint]}]}]}});
    fs_err::write(place.path("listed"), listed.to_string()).unwrap();
    let block = json!({"allocations": vec![0; 64], "attributes": [{"handle_id": "h"}]}).to_string();
    let reservation = json!({"action": "get", "node": {"createdIndex": 1, "value": block}});
    fs_err::write(place.path("reservation"), reservation.to_string()).unwrap();
    place.program(
        "curl",
        &format!("case $* in */ipam/*) cat {root}/reservation ;; *) cat {root}/listed ;; esac"),
    );
    place.program("plugin", &format!(r#"cat >>{root}/calls; echo '{{"errorCode": 100}}' >{root}/listed"#));
    place.program("systemctl", "echo MainPID=7");
    place.program("ps", "echo 3600");
    place.says("cd /var/lib && pwd >work_dir && touch calls");
    place
}

fn releases(place: &Place) -> usize {
    place.says("cat /var/lib/calls").matches("cleanup").count()
}

#[test]
fn an_address_is_leaked_once_the_running_agent_has_finished_with_its_container() {
    let place = agent();
    place.says(&format!("cd /var/lib && mkdir -p {RUN} meta/{RUN}"));

    let leaked = || place.says("bash /var/lib/leaked-addresses");
    assert_eq!(leaked(), "", "the agent is about to release it");
    for (finished, expected) in [("1 hour", ""), ("1 minute ago", "192.168.0.7")] {
        place.says(&format!("touch -d '{finished}' /var/lib/meta/{RUN}/executor.sentinel"));
        assert_eq!(leaked(), expected, "{finished}");
    }
}

#[test]
fn concurrent_callers_release_an_address_once() {
    let place = agent();
    place.says(&format!("for _ in 1 2 3 4 5 6; do {RELEASE} & done; wait"));
    assert_eq!(releases(&place), 1);
    assert_eq!(place.says("stat -c %a /var/lib/addresses.lock"), "600");
}

#[test]
fn nothing_is_released_during_a_restore_or_after_a_failed_query() {
    let restore = format!("mkdir pending && touch pending/{}", facts::RESTORE_MARK);
    let failing = ["curl", "systemctl", "ps"].map(|program| format!("echo 'exit 1' >bin/{program}"));
    for fault in
        [&failing[..], &[restore, "rm work_dir".to_owned(), "truncate -s 99 listed".to_owned()]].concat()
    {
        let place = agent();
        place.says(&format!("cd /var/lib && {fault}"));
        assert_eq!((place.run(RELEASE).0, releases(&place)), (false, 0), "{fault}");
    }
}

#[test]
fn the_service_releases_addresses() {
    let place = agent();
    let until_the_first_line =
        "exec 3< <(exec bash /var/lib/address-cleanup); read -r -u 3 && kill $! && cat <&3";
    place.says(&format!("chmod +x /var/lib/leaked-addresses && bash -c '{until_the_first_line}'"));
    assert_eq!(releases(&place), 1);
}
