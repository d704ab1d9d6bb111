//! The roles `task-dns` and `state-copy`.

use crate::harness::Lab;

/// A site's name server on the master's port 53 would collide with Mesos-DNS, so it gets an address of its own. It knows only
/// `wiki`, as 192.0.2.7. Like a recursive server, it denies other names without authority.
const SITE_SERVER: &str = r#"import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12 : query.index(0, 12) + 5]
    exists = question.startswith(b"\4wiki")
    answer = bytes.fromhex("c00c 0001 0001 0000003c 0004 c0000207") if exists and question[-3] == 1 else b""
    server.sendto(query[:2] + bytes([0x81, 0x80 if exists else 0x83, 0, 1, 0, bool(answer), 0, 0, 0, 0]) + question + answer, client)
"#;

const SITE_NAME: &str = "getent ahostsv4 wiki.example.org | grep -F 192.0.2.7";

/// Marathon is stopped, so the new leader lists the task only as an orphan.
pub(super) fn outlast_an_election(lab: &Lab) {
    let app = serde_json::json!({"id": "/lasting", "cpus": 0.1, "mem": 32, "cmd": "exec sleep 3600"});
    let lookup = "getent ahostsv4 lasting.marathon.mesos";
    lab.launch_file(&app).exit(0);
    lab.eventually_on("agent-1", "the task's name", lookup);

    lab.on("master-1", "systemctl stop marathon && systemctl restart mesos-master");
    let is_withheld =
        format!("curl -s {}:5053/master/state.json | grep 'waits for a framework'", lab.address(101));
    lab.eventually_on("agent-1", "a withheld state", &is_withheld);
    let now = lab.on("agent-1", "date +%s");
    let has_refreshed =
        format!("journalctl -u mesos-dns --since @$(({now} + 1)) | grep 'keeping old DNS state'");
    lab.eventually_on("agent-1", "a refresh after the election", &has_refreshed);
    lab.on("agent-1", lookup);

    lab.apply().exit(0);
    lab.run("verify", &[]).exit(0);
    lab.apps("remove", &["/lasting"]).exit(0);
    lab.eventually_on("agent-1", "the removal of the name", &format!("! {lookup}"));
}

pub(super) fn tasks_resolve_the_clusters_and_the_sites_names(lab: &Lab) {
    let (site, agent) = (lab.address(99), lab.address(102));
    let device = "$(ip -o route get $(hostname -I | cut -d ' ' -f 1 | sed 's/[0-9]*$/1/') | sed 's/.* dev //; s/ .*//')";
    lab.on(
        "master-1",
        &format!(
            "cat >/run/site-dns <<'END'\n{SITE_SERVER}END
            ip address add {site}/32 dev {device} && systemd-run --unit site-dns python3 /run/site-dns {site}"
        ),
    );
    // As NetworkManager does.
    lab.on(
        "agent-1",
        &format!("echo 'nameserver {site}' >/etc/resolv.new && mv /etc/resolv.new /etc/resolv.conf"),
    );
    let both = format!("[ \"$(sed -n 's/^nameserver //p' /etc/resolv.conf | xargs)\" = '{agent} {site}' ]");
    lab.eventually_on("agent-1", "Mesos-DNS before the site's name server", &both);
    lab.eventually_on(
        "agent-1",
        "the new upstream server",
        &format!("grep -F {site} /run/mesos-dns/config.json"),
    );
    lab.eventually_on("agent-1", "the name of the leader", "getent hosts leader.mesos");
    // The watchdog restarts it while `apply` waits.
    lab.on("agent-1", "systemctl kill --signal STOP mesos-dns");
    lab.apply().exit(0);

    let verified = lab.run("verify", &["--tasks"]).exit(0);
    for task in ["one-a", "red-a"] {
        let seen = format!("according to the resolver of the task {task}");
        assert!(verified.events.iter().any(|event| event.to_string().contains(&seen)), "{verified}");
    }
    let missing = verified.events.iter().find(|event| event["name"] == "dns-missing").unwrap();
    assert_eq!(missing["level"], "passed", "{missing}");
    let app = serde_json::json!({"id": "/named", "cpus": 0.1, "mem": 32, "ipAddress": {"groups": ["named"]},
        "cmd": format!("until {SITE_NAME}; do sleep 1; done >/tmp/site-name; exec sleep 3600")});
    lab.launch_file(&app).exit(0);
    lab.eventually_on("agent-1", "the site's name in a task with its own address", "test -s /tmp/site-name");
    lab.apps("remove", &["/named"]).exit(0);

    lab.on("agent-1", &format!("systemctl stop mesos-dns && {SITE_NAME} && systemctl start mesos-dns"));
    lab.on("agent-1", ": >/etc/resolv.conf");
    lab.on("master-1", &format!("systemctl stop site-dns && ip address del {site}/32 dev {device}"));
    lab.eventually_on("agent-1", "no upstream server", "grep -F '[]' /run/mesos-dns/config.json");
    lab.eventually_on("agent-1", "the name of the leader", "getent hosts leader.mesos");
}
