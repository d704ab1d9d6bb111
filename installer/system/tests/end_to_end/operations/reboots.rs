//! `reboot` on hosts that reboot themselves.

use std::io::Read as _;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::json;

use crate::harness::Lab;
use crate::workload::TASK_IDS;
use testkit::eventually::{LIMIT, eventually, so};

const HOSTS: [&str; 5] = ["master-1", "master-2", "master-3", "agent-1", "agent-2"];

/// Answers on a port of its agent, which several tasks can share.
const SERVER: &str = r#"exec python3 -c 'import socket
server = socket.create_server(("", 7070), reuse_port=True)
while True: server.accept()[0].send(b"!")'"#;

fn boot(lab: &Lab, host: &str) -> String {
    let id = lab.on(host, "cat /proc/sys/kernel/random/boot_id");
    // The shared connection would outlive the boot.
    lab.disconnect(host);
    id
}

/// Whether a task answers. Like a load balancer, it tries the next one if a task ends during the request.
fn answers(agents: &[SocketAddr]) -> bool {
    agents.iter().chain(agents).any(|agent| {
        let Ok(mut stream) = TcpStream::connect_timeout(agent, Duration::from_secs(1)) else { return false };
        stream.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        stream.read_exact(&mut [0]).is_ok()
    })
}

/// With two agents, the first drain gathers both instances on the second agent.
pub(crate) fn an_application_answers_throughout(lab: &mut Lab) {
    let others = lab.tasks().len();
    lab.launch_file(&json!([
        {"id": "/rolling/web", "cmd": SERVER, "cpus": 0.1, "mem": 32, "instances": 2},
        {"id": "/rolling/db", "cmd": "sleep 86400", "cpus": 0.1, "mem": 32, "ipAddress": {"groups": ["db"]}},
    ]))
    .exit(0);
    let agents = [104, 105].map(|place| format!("{}:7070", lab.address(place)).parse().unwrap());
    eventually("the application", LIMIT, || so(answers(&agents), "no answer"));
    let boots = HOSTS.map(|host| boot(lab, host));

    let patch = format!("! {TASK_IDS} | grep . && cat /proc/sys/kernel/random/boot_id >/root/patched");
    let mut unanswered = 0;
    let run = std::thread::scope(|scope| {
        let run = scope.spawn(|| lab.run("reboot", &["--yes", "--run", &patch]));
        eventually("the end of the reboots", LIMIT * 10, || {
            unanswered += usize::from(!answers(&agents));
            so(run.is_finished(), ())
        });
        run.join().unwrap().exit(0)
    });
    assert_eq!((run.totals(), unanswered), ([5, 0, 0, 0, 0], 0));
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
    for (host, before) in HOSTS.into_iter().zip(boots) {
        assert_ne!(boot(lab, host), before);
        assert_eq!(lab.on(host, "cat /root/patched"), before);
    }
    lab.await_tasks(others + 3);
    lab.apps("remove", &["/rolling/web", "/rolling/db"]).exit(0);
    lab.await_tasks(others);
}

pub(crate) fn a_quorum_is_kept_despite_a_limit(lab: &Lab) {
    lab.on("master-2", "systemctl stop etcd");
    lab.run("reboot", &["--yes", "--limit", "master-1"]).exit(4).assert_check(
        "quorum",
        "master-1",
        &["etcd", "master-2"],
    );
}

/// The cluster has one master and one agent, which is unreachable afterwards.
pub(super) fn a_host_that_does_not_return_stops_the_run(lab: &Lab) {
    let [master, agent] = ["master-1", "agent-1"].map(|host| boot(lab, host));
    lab.run("reboot", &[]).exit(2).assert_check(
        "outage",
        "master-1",
        &["zookeeper", "will be down until the host is back"],
    );
    let failed = lab.run("reboot", &["--yes", "--run", "echo no mirror | tr a-z A-Z; exit 3"]).exit(1);
    assert!(failed.error("agent-1").contains("NO MIRROR"), "{failed}");
    assert_eq!(boot(lab, "agent-1"), agent);

    let run = lab
        .run("reboot", &["--yes", "--timeout", "5s", "--run", "touch /etc/ssh/sshd_not_to_be_run"])
        .exit(1);
    assert!(run.error("agent-1").contains("has not come back from the reboot"), "{run}");
    assert_eq!((run.outcome("master-1"), boot(lab, "master-1")), ("skipped", master));
}
