//! The name servers of a host, of its Mesos-DNS, and of its Docker tasks.

use data::Data;
use serde_json::{Value, json};

use crate::role_scripts::{INVENTORY, Place};

const OURS: &str = "nameserver 10.0.0.4 # added by calico-mesos-install\n";

/// An agent with `task-dns`, whose files are in a [`Place`].
struct Agent(Place);

impl Agent {
    fn new(vars: &str, resolv_conf: &str) -> Self {
        let inventory = format!("{INVENTORY}{vars}")
            .replace(r#"["agent"]"#, r#"["agent", "task-dns"]"#)
            .replace(r#"["mesos"]"#, r#"["docker"]"#);
        let host = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap().pop().unwrap();
        let file = |path: &str| host.files.get(&path.parse::<model::HostPath>().unwrap()).unwrap();
        let agent = Self(Place::new());
        for name in ["add-nameserver", "mesos-dns-config", "mesos-dns-watchdog", "mesos-docker"] {
            agent.install(name, &file(&format!("/usr/local/libexec/calico-mesos-install/{name}")).content);
        }
        agent.install("cleanup", Data::built_in().text("templates/task-dns/cleanup").unwrap().text());
        agent.write("etc/mesos-dns/config.json", &file("/etc/mesos-dns/config.json").content);
        agent.write("etc/resolv.conf", resolv_conf);
        // The inventory's address is not up yet, and the host has another one.
        agent.0.program("ip", r#"[ "$5" != 10.1.0.4 ] || echo eth1"#);
        agent
    }

    fn install(&self, name: &str, script: &str) {
        let moved =
            |text: String, path| text.replace(&format!("/{path}"), self.0.path(path).to_str().unwrap());
        self.write(&format!("bin/{name}.sh"), &["run/", "etc/"].into_iter().fold(script.to_owned(), moved));
        self.0.program(name, r#"exec bash "$0.sh" "$@""#);
    }

    fn write(&self, path: &str, text: &str) {
        self.0.make(path.rsplit_once('/').unwrap().0);
        fs_err::write(self.0.path(path), text).unwrap();
    }

    fn resolv_conf_after(&self, command: &str) -> String {
        self.0.says(command);
        fs_err::read_to_string(self.0.path("etc/resolv.conf")).unwrap()
    }
}

#[test]
fn mesos_dns_gets_only_servers_that_it_accepts_and_that_do_not_lead_back() {
    let upstream = |vars: &str, servers: &str| {
        let lines: Vec<String> = servers.split(' ').map(|server| format!("nameserver {server}")).collect();
        let config = Agent::new(vars, &lines.join("\n")).0.says("mesos-dns-config");
        let config: Value = serde_json::from_str(&config).unwrap();
        json!([config["externalon"], config["resolvers"]])
    };
    let unusable = r#"fe80::1%eth0 10.0.0.4 10.1.0.4 127.0.0.53 ::1 0.0.0.0 10.53 dns.test "]"#;
    assert_eq!(
        upstream("", &format!("10.0.0.53 {unusable} 10.0.0.53 2001:db8::53")),
        json!([true, ["10.0.0.53", "2001:db8::53"]])
    );
    // With an empty list, it would read the file itself.
    assert_eq!(upstream("", unusable), json!([false, []]));
    assert_eq!(upstream(r#"mesos_dns_resolvers = ["10.0.0.54"]"#, unusable), json!([true, ["10.0.0.54"]]));
}

#[test]
fn mesos_dns_is_restarted_only_for_other_servers_or_a_hang() {
    for (rewritten, probe_status, is_restarted) in [
        ("search site.test\nnameserver 10.0.0.53", 1, false),
        ("nameserver 10.0.0.54", 1, true),
        ("nameserver 10.0.0.53", 124, true),
    ] {
        let agent = Agent::new("", &format!("{OURS}nameserver 10.0.0.53\n"));
        agent.write("run/mesos-dns/config.json", &agent.0.says("mesos-dns-config"));
        agent.write("etc/resolv.conf", rewritten);
        // The second pause fails, which stops the watchdog.
        agent.0.program("sleep", r#"mkdir "$0.done" 2>/dev/null"#);
        agent.0.program("timeout", &format!("exit {probe_status}"));
        agent.0.program("systemctl", r#"echo "$*""#);
        let said = agent.0.says("mesos-dns-watchdog");
        assert_eq!(said.ends_with("try-restart mesos-dns.service"), is_restarted, "{rewritten}: {said}");
    }
}

#[test]
fn every_lookup_starts_at_mesos_dns_until_the_cleanup() {
    let original = "nameserver 10.0.0.53\noptions ndots:2 rotate\n";
    let agent = Agent::new("", original);
    assert_eq!(
        agent.resolv_conf_after("add-nameserver && add-nameserver"),
        format!("{OURS}nameserver 10.0.0.53\noptions ndots:2 disabled-by-task-dns:rotate\n")
    );
    assert_eq!(agent.resolv_conf_after("cleanup"), original);
}

#[test]
fn a_concurrent_change_of_resolv_conf_is_kept() {
    let agent = Agent::new("", "");
    agent.install("sync", "echo nameserver 10.0.0.53 >/etc/resolv.conf");
    assert_eq!(agent.resolv_conf_after("add-nameserver"), format!("{OURS}nameserver 10.0.0.53\n"));
}

#[test]
fn mesos_dns_is_the_only_server_in_a_docker_network_unless_others_are_chosen() {
    for (vars, daemon, parameters, added) in [
        ("", "{}", "--net=db", "--dns=10.0.0.4 "),
        ("", "{}", "--net=db --dns=10.0.0.53", ""),
        ("", "{}", "--net=container:db", ""),
        ("", r#"{"dns": ["10.0.0.53"]}"#, "--net=db", ""),
        (r#"docker_options = ["--dns=10.0.0.53"]"#, "{}", "--net=db", ""),
        ("mesos_dns_external = false", "{}", "--net=db", ""),
    ] {
        let agent = Agent::new(vars, "");
        agent.write("etc/docker/daemon.json", daemon);
        agent.0.program("docker", r#"echo "$*""#);
        assert_eq!(
            agent.0.says(&format!("mesos-docker -H s run --net host {parameters} --name n i")),
            format!("-H s run {added}{parameters} --name n i"),
            "{vars} {daemon}"
        );
    }
}
