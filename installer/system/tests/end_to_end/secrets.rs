//! A marked secret in each place that takes one: no command shows it in an output, a file or a process's arguments.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde_json::json;

use crate::harness::Lab;

const MARK: &str = "PLANTED";

/// The files of the test's directory that hold secrets by design: the inputs, and what the manual says has them.
const HOLDERS: [&str; 4] = ["secrets.toml", "app.json", "cluster.backup", "rendered"];

/// These read neither an inventory's secrets nor a host.
const UNRELATED: [&str; 9] =
    ["init", "sources", "build", "lab", "docs", "schema", "completions", "man", "help"];

/// In their order. The second launch has another value in the environment.
const COMMANDS: &[&str] = &[
    "validate inventory.toml --hosts",
    "render inventory.toml --out rendered",
    "plan inventory.toml --out plan.json",
    "apply inventory.toml --plan plan.json --yes",
    "report last --html report.html",
    "apps render inventory.toml",
    "apps launch inventory.toml --file app.json",
    "apps launch inventory.toml --file app.json",
    "apps rollback inventory.toml /db --list",
    "apps rollback inventory.toml /db",
    "apps restart inventory.toml /db",
    "apps list inventory.toml /db",
    "apps logs inventory.toml /db",
    "apps top inventory.toml",
    "apps exec inventory.toml /db -- true",
    "apps run inventory.toml /db -- true",
    "apps save inventory.toml /db --yes --out db.tar",
    "apps load inventory.toml /db db.tar --yes",
    "apps recover inventory.toml /db --yes",
    "apps repair inventory.toml",
    "status inventory.toml --prometheus cluster.prom",
    "verify inventory.toml",
    "policy inventory.toml --blocked",
    "explain inventory.toml --host agent-1",
    "backup inventory.toml --out cluster.backup",
    "restore inventory.toml cluster.backup --dry-run",
    "reboot inventory.toml --dry-run --abandon-volumes",
    "rollback inventory.toml --list",
    "logs inventory.toml --out logs",
    "apps move inventory.toml /db /copy --yes",
    "apps scale inventory.toml /copy 0",
    "apps remove inventory.toml /db /copy",
    "report --inventory inventory.toml",
    "reset inventory.toml --yes",
];

#[test]
fn every_command_is_in_the_list() {
    for group in ["", "apps "] {
        let help =
            Command::new(system::TOOL).args(group.split_whitespace()).arg("-h").output().unwrap().stdout;
        let help = String::from_utf8(help).unwrap();
        let names =
            help.lines().filter_map(|line| line.strip_prefix("  ")?.split_once("  ")).map(|(name, _)| name);
        let names = Vec::from_iter(
            names.filter(|name| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase())),
        );
        assert!(names.len() > 10, "{help}");
        for name in names.into_iter().filter(|name| !UNRELATED.contains(name)) {
            assert!(
                COMMANDS.iter().any(|line| line.starts_with(&format!("{group}{name} "))),
                "{group}{name}"
            );
        }
    }
}

#[test]
fn no_command_shows_a_secret() {
    let mut lab = Lab::up("secrets", 1, 1);
    plant(&mut lab);
    let (stop, stopped) = channel::<()>();
    let watch = std::thread::spawn(move || {
        let mut seen = BTreeSet::new();
        while stopped.recv_timeout(Duration::from_millis(20)) == Err(RecvTimeoutError::Timeout) {
            seen.extend(marked_arguments());
        }
        seen
    });

    for (number, line) in COMMANDS.iter().enumerate() {
        let is_attached = line.contains(" -- ");
        // Every other command prints JSON, and the log has the events of all.
        let options =
            if number % 2 == 0 && !is_attached && !line.starts_with("explain") { "--json" } else { "-vv" };
        let mut tool = Command::new(system::TOOL);
        tool.args([options, "--log-file", "run.log"]).args(line.split(' ')).current_dir(lab.path(""));
        for name in ["BECOME_PASSWORD", "SSH_PASSWORD"] {
            tool.env(format!("CALICO_MESOS_INSTALL_{name}"), format!("{MARK}login"));
        }
        tool.env("CALICO_MESOS_INSTALL_LOG_COMMANDS", "1").env("XDG_STATE_HOME", lab.path("state"));
        let output = tool
            .env("AGENTS", format!("{MARK}agents"))
            .env("TOKEN", format!("{MARK}{number}"))
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && !text.contains(MARK), "{line}: {text}");
        if line.starts_with("logs") {
            search_hosts(&lab);
        }
    }

    drop(stop);
    assert_eq!(watch.join().unwrap(), BTreeSet::new());
    let entries = walkdir::WalkDir::new(lab.path("")).into_iter();
    let entries = entries.filter_entry(|entry| {
        !HOLDERS.iter().any(|name| entry.file_name() == *name) && entry.path() != lab.dir()
    });
    for file in entries.map(Result::unwrap).filter(|entry| entry.file_type().is_file()) {
        assert!(!String::from_utf8_lossy(&fs_err::read(file.path()).unwrap()).contains(MARK), "{file:?}");
    }
}

fn plant(lab: &mut Lab) {
    for host in ["master-1", "agent-1"] {
        lab.on(host, &format!("echo operator:{MARK}login | chpasswd"));
    }
    lab.set("ssh", "user", "operator");
    lab.set("registries", "registry.invalid", toml::toml! { user = "puller" });
    let plain = [
        "marathon_secret",
        "mesos_framework_secret",
        "mesos_marathon_secret",
        "mesos_zookeeper_secret",
        "registry_password",
    ];
    let plain = plain.map(|name| format!("{name} = '{MARK}{}'\n", name.replace('_', ""))).concat();
    let secrets = lab.path("secrets.toml");
    fs_err::write(
        &secrets,
        format!("{plain}mesos_agent_secret = {{ env = 'AGENTS' }}\n[apps]\ndb = '{MARK}db'\n"),
    )
    .unwrap();
    fs_err::set_permissions(&secrets, std::fs::Permissions::from_mode(0o600)).unwrap();
    let app = |id| {
        json!({"id": id, "cmd": "echo \"got $A\"; exec sleep 360012", "cpus": 0.1, "mem": 32,
            "env": {"A": {"secret": "db"}, "B": {"env": "TOKEN"}, "C": format!("{MARK}literal")},
            "container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]}})
    };
    fs_err::write(lab.path("app.json"), json!(["/db", "/copy"].map(app)).to_string()).unwrap();
    // This writes the inventory.
    drop(lab.command("validate", &[]));
}

/// The arguments with the mark, of the processes of this machine and its hosts. Mesos itself passes a task's `env` to its
/// launcher for a moment: docs/security.md.
fn marked_arguments() -> impl Iterator<Item = String> {
    let all = fs_err::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| fs_err::read(entry.ok()?.path().join("cmdline")).ok());
    let all = all.map(|bytes| String::from_utf8_lossy(&bytes).replace('\0', " "));
    all.filter(|line| line.contains(MARK) && !line.contains("MARATHON_APP_ID"))
}

/// Searches the journals, the tool's history, and every file that a local user can read.
fn search_hosts(lab: &Lab) {
    let pattern = format!("'[{}]{}'", &MARK[..1], &MARK[1..]);
    for host in ["master-1", "agent-1"] {
        assert_ne!(lab.on(host, &format!("grep -rlsa {pattern} /etc")), "", "root finds the credentials");
        let files =
            format!("runuser -u daemon -- grep -rlsa -D skip {pattern} /etc /home /run /tmp /usr/local /var");
        let logs = format!(
            "journalctl -o cat | grep -a {pattern}; grep -r {pattern} /var/lib/calico-mesos-install/history"
        );
        assert_eq!(lab.on(host, &format!("{files}; {logs}; true")), "", "{host}");
    }
}
