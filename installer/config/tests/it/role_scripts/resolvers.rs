//! The name servers of a host, of its Mesos-DNS, and of its Docker tasks.

use data::Data;
use serde_json::{Value, json};

use crate::role_scripts::{INVENTORY, Place, fact};

const OURS: &str = "# added by calico-mesos-install: 10.0.0.4\nnameserver 10.0.0.4\n";

/// An agent with `task-dns`, whose files are in a [`Place`].
struct Agent(Place);

impl Agent {
    fn new(vars: &str, resolv_conf: &str) -> Self {
        let data = &Data::built_in();
        let inventory = format!("{INVENTORY}{vars}")
            .replace(r#"["agent"]"#, r#"["agent", "task-dns"]"#)
            .replace(r#"["mesos"]"#, r#"["docker"]"#);
        let host = testkit::fixtures::rendered(&inventory, data).unwrap().pop().unwrap();
        let file = |path: &str| host.files.get(&path.parse::<model::HostPath>().unwrap()).unwrap();
        let agent = Self(Place::new());
        for name in ["add-nameserver", "mesos-dns-config", "mesos-dns-watchdog", "mesos-docker"] {
            agent.install(name, &file(&format!("/usr/local/libexec/calico-mesos-install/{name}")).content);
        }
        agent.0.program("hide-env", r#"exec "$@""#);
        agent.install("obstacle", &fact(&host, "task_dns_obstacle"));
        agent.install("cleanup", data.text("templates/task-dns/cleanup").unwrap().text());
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
    // The kernel accepts connections for it, and nothing responds. Port 0 refuses them.
    let hung = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for (rewritten, port, is_restarted) in [
        ("search site.test\nnameserver 10.0.0.53", 0, false),
        ("nameserver 10.0.0.54", 0, true),
        ("nameserver 10.0.0.53", hung.local_addr().unwrap().port(), true),
    ] {
        let agent = Agent::new("", &format!("{OURS}nameserver 10.0.0.53\n"));
        agent.write("run/mesos-dns/config.json", &agent.0.says("mesos-dns-config"));
        agent.write("etc/resolv.conf", rewritten);
        let path = agent.0.path("bin/mesos-dns-watchdog.sh");
        let one_round = fs_err::read_to_string(&path)
            .unwrap()
            .replace("read -r -t 3 -u \"$never\"", "((${rounds:=0} + rounds++))");
        let on_loopback = one_round.replace("$ADDRESS/$PORT", &format!("127.0.0.1/{port}"));
        fs_err::write(path, if port == 0 { on_loopback } else { on_loopback.replace("-t 10 ", "-t 0.1 ") })
            .unwrap();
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
    agent.install("dd", "echo nameserver 10.0.0.53 >/etc/resolv.conf");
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

#[test]
fn only_the_marked_server_is_replaced_or_removed() {
    let (mark, site) = ("# added by calico-mesos-install", "nameserver 10.0.0.53\n");
    let agent = Agent::new("", "");
    for (before, of_site) in [
        (format!("nameserver 10.0.0.4 {mark}\n{site}"), site),
        (format!("{mark}: 10.0.0.9\nnameserver 10.0.0.9\n{site}"), site),
        (format!("{mark}: 10.0.0.4\n{site}"), site),
        (format!("{mark}: 10.0.0.4\n{site}nameserver 10.0.0.4\n"), site),
        (format!("{OURS}nameserver 10.0.0.4\n"), "nameserver 10.0.0.4\n"),
    ] {
        for (command, ours) in [("add-nameserver", OURS), ("cleanup", "")] {
            agent.write("etc/resolv.conf", &before);
            assert_eq!(agent.resolv_conf_after(command), format!("{ours}{of_site}"), "{command}: {before}");
        }
    }
}

#[test]
fn mesos_dns_does_not_count_as_its_own_upstream() {
    let agent = Agent::new("", &format!("{OURS}nameserver 127.0.0.53\n"));
    assert_eq!(agent.0.says("obstacle"), "lists only a local cache");
}

#[test]
fn mesos_dns_can_be_the_only_server_in_every_mode_in_which_docker_accepts_it() {
    let (on, off) = (Agent::new("", ""), Agent::new("docker_only_mesos_dns = false", ""));
    for (agent, version, given, expected) in [
        (&on, "20.10.24", "--net host", "--dns=10.0.0.4 --net host"),
        (&on, "1.12.0", "--net host", "--dns=10.0.0.4 --net host"),
        (&on, "1.11.2", "--net host", "--net host"),
        (&on, "1.9.1", "--net bridge --net=host", "--net=host"),
        (&on, "1.9.1", "--net bridge", "--dns=10.0.0.4 --net bridge"),
        (&on, "1.9.1", "--net host --net=db", "--dns=10.0.0.4 --net=db"),
        (&on, "20.10.24", "--net none", "--net none"),
        (&on, "20.10.24", "--net bridge --dns=10.0.0.53", "--net bridge --dns=10.0.0.53"),
        (&off, "20.10.24", "--net host", "--net host"),
        (&off, "20.10.24", "--net bridge", "--net bridge"),
    ] {
        agent.0.program(
            "docker",
            &format!(r#"[ "$1" = --version ] && echo 'Docker version {version},' || echo "$*""#),
        );
        let passed = agent.0.says(&format!("mesos-docker -H s run {given} --name n i"));
        assert_eq!(passed, format!("-H s run {expected} --name n i"), "{version}");
    }
}
