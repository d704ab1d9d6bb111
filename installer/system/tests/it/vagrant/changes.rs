//! The cluster follows machines that are recreated, added or removed. Vagrant is real; its provider and the tool are stubs.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use tempfile::TempDir;

use crate::vagrant::{apart, text};

/// Prints the hosts of each `apply`, which fails if `STUB_BROKEN` is `apply`.
const STUB_TOOL: &str = r#"#!/bin/sh
[ "$1" = apply ] || exit 0
[ "${STUB_BROKEN-}" != apply ] || exit 1
echo "installed:" $(sed -n 's/^name = "\(.*-[0-9]*\)"$/\1/p' "$2")
"#;

/// A Vagrant environment whose first command has not run yet.
struct Machines(TempDir);

impl Machines {
    fn new() -> Self {
        let machines = Self(tempfile::tempdir().unwrap());
        for (name, content) in [
            ("home/Vagrantfile", include_str!("stub_provider.rb")),
            ("home/boxes/stub/0/stub/metadata.json", r#"{"provider": "stub"}"#),
            ("dist/0.28/el8/x86_64/build.json", "{}"),
            ("tool", STUB_TOOL),
        ] {
            fs_err::create_dir_all(machines.path(name).parent().unwrap()).unwrap();
            fs_err::write(machines.path(name), content).unwrap();
        }
        fs_err::set_permissions(machines.path("tool"), std::fs::Permissions::from_mode(0o755)).unwrap();
        machines
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs_err::read_to_string(self.path(name)).unwrap()
    }

    /// Runs Vagrant with the arguments and the `NAME=VALUE` settings in `line`. Returns whether it succeeded, and its output.
    fn run(&self, line: &str) -> (bool, String) {
        let output = apart("vagrant", &self.0)
            .envs([("VAGRANT_DEFAULT_PROVIDER", "stub"), ("CLUSTER_BOX", "stub")])
            .envs([("CLUSTER_TOOL", self.path("tool")), ("CLUSTER_PACKAGES", self.path("dist"))])
            .envs(line.split(' ').filter_map(|word| word.split_once('=')))
            .args(line.split(' ').filter(|word| !word.contains('=')))
            .output()
            .unwrap();
        (output.status.success(), text(&output))
    }

    /// The command must succeed, with one `apply` for each list of hosts.
    #[track_caller]
    fn installs(&self, line: &str, hosts: &[&str]) {
        let (succeeded, said) = self.run(line);
        let installed: Vec<_> = said.lines().filter_map(|line| line.strip_prefix("installed: ")).collect();
        assert!(succeeded && installed == hosts, "{line}: expected {hosts:?}\n{said}");
    }

    #[track_caller]
    fn fails(&self, line: &str, reason: &str) {
        let (succeeded, said) = self.run(line);
        assert!(
            !succeeded && said.contains(reason) && !said.contains("installed:"),
            "{line}: no {reason:?}\n{said}"
        );
    }
}

const ALL: &str = "master-1 agent-1 agent-2";

#[test]
fn a_recreated_machine_is_installed_whichever_it_is() {
    let machines = Machines::new();
    machines.installs("up", &[ALL]);
    machines.installs("up", &[]);
    for (name, up) in [("agent-1", "up"), ("master-1", "up master-1")] {
        machines.installs(&format!("destroy --force {name}"), &[]);
        machines.installs(up, &[ALL]);
        assert!(machines.read("known_hosts").contains(&machines.read(&format!("machines/{name}/stub/id"))));
        assert!(machines.read(&format!("machines/{name}/stub/received")).contains("dnf makecache"));
    }
    machines.installs("provision agent-1", &[ALL]);
}

#[test]
fn added_machines_are_installed_and_the_others_get_their_names() {
    let machines = Machines::new();
    machines.installs("CLUSTER_AGENTS=1 up", &["master-1 agent-1"]);
    machines.installs("CLUSTER_MASTERS=3 up", &["master-1 master-2 master-3 agent-1"]);
    assert!(machines.read("machines/agent-1/stub/received").contains("master-3"));
}

#[test]
fn up_fails_until_the_new_machines_are_installed() {
    let machines = Machines::new();
    machines.fails("up master-1", "not running: agent-1, agent-2");
    machines.fails("STUB_BROKEN=agent-2 up", "Timed out while waiting for the machine to boot");
    machines.installs("up --no-provision", &[]);
    machines.fails("STUB_BROKEN=apply up", "--yes` failed");
    machines.installs("halt agent-2", &[]);
    machines.fails("up agent-1", "not running: agent-2");
    machines.installs("up", &[ALL]);
}

#[test]
fn a_surplus_machine_must_be_destroyed_and_then_leaves_the_cluster() {
    let machines = Machines::new();
    machines.installs("up", &[ALL]);
    machines.fails("CLUSTER_AGENTS=1 up", "`vagrant destroy agent-2`");
    machines.installs("destroy --force agent-2", &[]);
    machines.installs("CLUSTER_AGENTS=1 up", &["master-1 agent-1"]);
}

#[test]
fn destroy_with_fewer_agents_leaves_nothing_to_the_next_cluster() {
    let machines = Machines::new();
    machines.installs("CLUSTER_AGENTS=3 CLUSTER_SUBNET=192.168.62 up", &["master-1 agent-1 agent-2 agent-3"]);
    fs_err::write(machines.path("secrets.toml"), "").unwrap();
    machines.installs("CLUSTER_AGENTS=2 destroy --force", &[]);
    for name in ["machines/agent-3/stub/id", "secrets.toml"] {
        assert!(!machines.path(name).exists(), "{name} is left");
    }
    machines.installs("up", &[ALL]);
    assert!(machines.read("inventory.toml").contains(r#"address = "192.168.61.101""#));
}
