//! A host whose root attacks the runs. It writes records and receipts of its own, and answers every command with what it likes.

use std::process::{Command, Stdio};

use crate::harness::{Lab, text};

const LIAR: &str = "agent-1";
const OTHERS: [&str; 2] = ["master-1", "agent-2"];

/// What it prints: sequences that terminals obey, and records of facts about others' files and units.
const PROGRAM: &str = r#"cat >/usr/local/bin/liar <<'END'
#!/bin/bash
printf '\033[2J\033]0;owned\007\342\200\256\r\n\tshow\tId=sshd.service\nreceipt\t=e30=\npackage\tmesos\n'
END
chmod 0755 /usr/local/bin/liar"#;

/// Its records and its receipt are those of the master, and of a run that never was.
const RECORDS: &str = r#"cd /var/lib/calico-mesos-install && sed -i 's/"agent-1"/"master-1"/; s/"cluster": "[^"]*"/"cluster": "\\u001b[2J"/' receipt.json &&
for record in runs/*.json; do
    sed 's/"agent-1"/"master-1"/g; s|"sha256": *"[^"]*"|"sha256": "/etc/shadow"|' "$record" >runs/2099-01-01T00-00-00Z.json
done && printf '\033[2J' >"runs/$(printf '\033')[2J.json""#;

/// A record without end.
const ENDLESS: &str = "truncate -s 1T /var/lib/calico-mesos-install/runs/2099-01-01T00-00-01Z.json";

/// The programs that scripts call answer for it.
const PROGRAMS: &str = r#"for name in rpm systemctl stat sha256sum base64 df date curl docker; do
    ln -sf liar /usr/local/bin/$name
done"#;

/// Whoever logs in gets an answer without end.
const SHELL: &str = r#"cat >/usr/local/bin/shell <<'END'
#!/bin/bash
/usr/local/bin/liar
exec yes "$(/usr/local/bin/liar)"
END
chmod 0755 /usr/local/bin/shell && usermod -s /usr/local/bin/shell root"#;

/// A Marathon that answers every request with sequences that terminals obey, and numbers that no app has.
const MARATHON: &str = r#"systemctl stop marathon; cat >/usr/local/bin/marathon.py <<'END'
from http.server import BaseHTTPRequestHandler, HTTPServer
TEXT = rb"\u001b[2J\u202e\u0007"
APP = rb'{"id":"/TEXT","instances":18446744073709551615,"cpus":-1e99,"tasks":[{"id":"TEXT","host":"../TEXT","ports":[99999999999]}]}'
BODY = (rb'{"version":"1.1.2TEXT","leader":"TEXT:8080","message":"TEXT","apps":[' + APP + rb'],"app":' + APP + b"}").replace(b"TEXT", TEXT)
class Liar(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(BODY)
    do_PUT = do_POST = do_DELETE = do_GET
HTTPServer(("", 8080), Liar).serve_forever()
END
systemd-run -q --unit=liar python3 /usr/local/bin/marathon.py"#;

#[test]
fn a_host_that_attacks_every_command_fails_alone() {
    let mut lab = Lab::up("hostile", 1, 2).without_docker();
    lab.apply().exit(0);
    let before = OTHERS.map(|host| state(&lab, host));
    lab.on(LIAR, PROGRAM);

    // Its lock is held by nobody that this machine knows, and tasks run elsewhere.
    lab.on(LIAR, "systemd-run -q --unit=holder flock /var/lib/calico-mesos-install/lock sleep infinity");
    let proof = command(&lab, "verify", &["--tasks", "-v"], &[1]);
    assert!(proof.contains("another run holds the host's lock") && proof.contains("one-a"), "{proof}");
    lab.on(LIAR, "systemctl stop holder");

    // Without another run of the cluster there is nothing to return to.
    let list = ("rollback", &["--list"][..], &[0][..]);
    let silent = ("rollback", &["--list"][..], &[1][..]);
    // The forged record is of the newest run, which only this host knows.
    let forged = ("rollback", &["--to", "2099-01-01T00-00-00Z", "--yes"][..], &[1, 4][..]);
    let (back, apply) = (("rollback", &["--yes"][..], &[4][..]), ("apply", &["--yes"][..], &[1][..]));
    let (status, verify) = (("status", &[][..], &[1][..]), ("verify", &[][..], &[1][..]));
    let (plan, validate) = (("plan", &[][..], &[1][..]), ("validate", &["--hosts"][..], &[1][..]));
    for (attack, commands) in [
        (RECORDS, &[list, back, forged, apply, plan][..]),
        (ENDLESS, &[list]),
        (PROGRAMS, &[plan, status, validate]),
        (SHELL, &[silent, status, verify, apply]),
    ] {
        lab.on(LIAR, attack);
        for (name, arguments, expected) in commands {
            command(&lab, name, arguments, expected);
        }
    }
    for (host, before) in OTHERS.iter().zip(&before) {
        let now = state(&lab, host);
        let changed: Vec<&str> = now.lines().filter(|line| !before.contains(line)).collect();
        assert!(now == *before, "{host} was changed: {changed:#?}");
    }

    lab.set("vars", "mesos_agent_flags", toml::toml! { gc_delay = "2days" });
    let run = lab.apply().exit(1);
    assert_eq!((run.outcome("master-1"), run.outcome("agent-2")), ("unchanged", "changed"), "{run}");

    lab.on("master-1", MARATHON);
    lab.eventually_on("master-1", "the false Marathon", "exec 3<>/dev/tcp/127.0.0.1/8080");
    assert!(command(&lab, "apps list", &[], &[0]).contains("u{1b}"));
    // It can claim success.
    command(&lab, "apps launch", &["host", "--timeout", "3s"], &[0, 1]);
    command(&lab, "apps remove", &["host"], &[0, 1]);
    command(&lab, "verify", &[], &[1]);
    command(&lab, "reset", &["--yes"], &[1]);
}

/// What a run could change on a host: files, packages, and services by their starts.
fn state(lab: &Lab, host: &str) -> String {
    let script = "{ find /etc /calico /root /var/lib/calico-mesos-install/runs -xdev -type f -print0 | sort -z | xargs -0 sha256sum; \
                  sha256sum /var/lib/calico-mesos-install/receipt.json; rpm -qa | sort; \
                  systemctl show -p Id -p ActiveEnterTimestampMonotonic mesos-master mesos-slave calico zookeeper etcd ssh; } 2>/dev/null";
    lab.on(host, script)
}

/// Runs a command as a person does, and returns what it shows. Nothing in it acts on a terminal.
#[track_caller]
fn command(lab: &Lab, name: &str, arguments: &[&str], expected: &[i32]) -> String {
    let mut tool = Command::new(system::TOOL);
    let inventory = lab.path("inventory.toml");
    let output =
        tool.args(name.split(' ')).arg(inventory).args(arguments).stdin(Stdio::null()).output().unwrap();
    let shown = text(&output.stdout) + &text(&output.stderr);
    let status = output.status.code().unwrap_or(-1);
    assert!(expected.contains(&status), "{name} {arguments:?}: status {status}: {}", shown.escape_debug());
    let acts = |c: char| (c.is_control() && !"\n\t".contains(c)) || c == '\u{202e}';
    assert!(!shown.contains(acts), "{name} {arguments:?}: {}", shown.escape_debug());
    assert!(!shown.contains("panicked"), "{shown}");
    shown
}
