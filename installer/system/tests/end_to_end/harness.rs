//! The common parts of all tests: a lab, packages, an inventory, and calls of the tool.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, ChildStdout, Command, Output, Stdio};

use camino::{Utf8Path, Utf8PathBuf};
use serde_json::Value;

use system::packages::{packages, release, shared};
use system::subnet::Subnet;
use testkit::eventually::{LIMIT, eventually};

use system::TOOL;

/// For ssh in a lab's folder. A login costs more than most scripts of tests, so these share a connection to each host.
const SSH_OPTIONS: [&str; 11] = [
    "User=root",
    "IdentityFile=id_ed25519",
    "IdentitiesOnly=yes",
    "UserKnownHostsFile=known_hosts",
    "StrictHostKeyChecking=yes",
    "LogLevel=ERROR",
    "ConnectTimeout=10",
    "KexAlgorithms=curve25519-sha256",
    "ControlMaster=auto",
    "ControlPath=../ssh-%h",
    // Longer than any test, so that none expires just as a script starts.
    "ControlPersist=1h",
];

/// A lab with its inventory, deleted at the end of the test. `CALICO_MESOS_INSTALL_TEST_KEEP` keeps that of a failed one.
pub(crate) struct Lab {
    root: Utf8PathBuf,
    subnet: Subnet,
    /// The address with which each host was booted.
    addresses: BTreeMap<String, String>,
    /// The inventory of the test, which [`Lab::write`] puts in place.
    pub(crate) inventory: toml::Table,
    /// The hosts that limit the rate of SSH connections.
    pub(crate) limiting_ssh: Vec<&'static str>,
}

impl Lab {
    /// Boots masters and agents, with the inventory of `lab up`: both containerizers, and the defaults. `name` tells the
    /// folders of tests apart.
    pub(crate) fn up(name: &str, masters: usize, agents: usize) -> Self {
        let dist = packages();
        let root = shared().join(name);
        let lab = Self {
            root,
            subnet: Subnet::claim(),
            addresses: BTreeMap::new(),
            inventory: toml::Table::new(),
            limiting_ssh: Vec::new(),
        };
        // Removes what a killed test left.
        lab.lab(&["down"]);
        let _ = fs_err::remove_dir_all(&lab.root);
        fs_err::create_dir_all(&lab.root).unwrap();
        let (masters, agents) = (masters.to_string(), agents.to_string());
        let network = lab.subnet.cidr();
        let arguments = ["up", "--subnet", &network, "--masters", &masters, "--agents", &agents];
        let output = lab.lab(&arguments);
        assert!(output.status.success(), "lab up: {}", text(&output.stderr));
        lab.with_inventory(&dist)
    }

    fn with_inventory(mut self, dist: &Utf8Path) -> Self {
        let made = fs_err::read_to_string(self.dir().join("inventory.toml")).unwrap();
        self.inventory = made.parse().unwrap();
        for host in self.inventory["hosts"].as_array().unwrap() {
            let [name, address] = ["name", "address"].map(|key| host[key].as_str().unwrap().to_owned());
            self.addresses.insert(name, address);
        }
        self.set("cluster", "release", release());
        self.set("packages", "repo", dist.as_str());
        self.set("ssh", "identity_file", self.dir().join("id_ed25519").as_str());
        self.set("ssh", "known_hosts", self.dir().join("known_hosts").as_str());
        // Several clusters share the processors and the disk, and a member that waits for them is no reason for an election.
        self.set("vars", "etcd_heartbeat_interval", 300);
        self.set("vars", "etcd_election_timeout", 3000);
        self
    }

    /// Leaves Docker out, for a test that does not need it.
    pub(crate) fn without_docker(mut self) -> Self {
        self.set("cluster", "containerizers", vec!["mesos"]);
        self
    }

    /// Leaves Marathon and the masters' Mesos-DNS out, for a test that does not need them.
    pub(crate) fn without_marathon(mut self) -> Self {
        let hosts = self.inventory["hosts"].as_array_mut().unwrap();
        for host in hosts.iter_mut().filter(|host| host["roles"][0].as_str() == Some("master")) {
            host["roles"] = vec!["zookeeper", "etcd", "mesos-master"].into();
        }
        self.write();
        self
    }

    /// The folder of the test itself, beside the lab's.
    pub(crate) fn path(&self, name: &str) -> Utf8PathBuf {
        self.root.join(name)
    }

    /// A folder for `--data` with a copy of a built-in role, whose unit has another time limit.
    pub(crate) fn with_timeout(&self, role: &str, old: &str, new: &str) -> Utf8PathBuf {
        let (data, file) = (self.path("data"), format!("roles/{role}.toml"));
        let built_in = fs_err::read_to_string(testkit::page::root().join(&file)).unwrap();
        let copy = built_in.replace(&format!("patience = {old:?}"), &format!("patience = {new:?}"));
        assert_ne!(copy, built_in);
        fs_err::create_dir_all(data.join("roles")).unwrap();
        fs_err::write(data.join(file), copy).unwrap();
        data
    }

    /// The lab's folder.
    pub(crate) fn dir(&self) -> Utf8PathBuf {
        self.path("lab")
    }

    /// The address of the host at a place: 101 is the first.
    pub(crate) fn address(&self, place: u8) -> String {
        self.subnet.address(place)
    }

    /// Changes a key of the inventory.
    pub(crate) fn set(&mut self, table: &str, key: &str, value: impl Into<toml::Value>) {
        let table = self.inventory.entry(table).or_insert_with(|| toml::Table::new().into());
        table.as_table_mut().unwrap().insert(key.to_owned(), value.into());
        self.write();
    }

    /// Removes a key of the inventory.
    pub(crate) fn unset(&mut self, table: &str, key: &str) {
        self.inventory[table].as_table_mut().unwrap().remove(key).unwrap();
        self.write();
    }

    /// Sets the roles of a host in the inventory.
    pub(crate) fn set_roles(&mut self, host: &str, roles: &[&str]) {
        let hosts = self.inventory["hosts"].as_array_mut().unwrap();
        let host = hosts.iter_mut().find(|known| known["name"].as_str() == Some(host)).unwrap();
        host.as_table_mut().unwrap().insert("roles".to_owned(), roles.to_vec().into());
        self.write();
    }

    /// Sets the hosts of the inventory.
    pub(crate) fn set_hosts(&mut self, hosts: Vec<toml::Value>) {
        self.inventory.insert("hosts".to_owned(), hosts.into());
        self.write();
    }

    /// Deletes hosts from the inventory.
    pub(crate) fn remove_hosts(&mut self, names: &[&str]) {
        let hosts = self.inventory["hosts"].as_array_mut().unwrap();
        hosts.retain(|host| !names.contains(&host["name"].as_str().unwrap()));
        self.write();
    }

    fn write(&self) {
        fs_err::write(self.file(), self.inventory.to_string()).unwrap();
    }

    fn file(&self) -> Utf8PathBuf {
        self.path("inventory.toml")
    }

    /// Runs `lab VERB …`.
    pub(crate) fn lab(&self, arguments: &[&str]) -> Output {
        let (verb, rest) = arguments.split_first().unwrap();
        let dir = self.dir();
        let mut command = Command::new(TOOL);
        command.args(["lab", verb, "--dir", dir.as_str()]).args(rest).stdin(Stdio::null());
        command.output().unwrap()
    }

    /// Takes the power from a host, or from all hosts, and boots them again.
    pub(crate) fn lose_power(&self, host: Option<&str>) {
        self.addresses.keys().for_each(|host| self.disconnect(host));
        for command in [["power-off"].into_iter().chain(host).collect(), vec!["up"]] {
            let output = self.lab(&command);
            assert!(output.status.success(), "{}", text(&output.stderr));
        }
    }

    fn ssh(&self) -> Command {
        let mut ssh = Command::new("timeout");
        // A script that hangs must fail its test, which then shows it.
        ssh.args(["--foreground", "--verbose", "10m", "ssh"]);
        // Its own remarks are no output of the script.
        ssh.current_dir(self.dir()).stdin(Stdio::null()).args(["-F", "none", "-E", "../ssh.log"]);
        ssh.args(SSH_OPTIONS.map(|option| format!("-o{option}")));
        ssh
    }

    /// Closes the shared connection to a host.
    pub(crate) fn disconnect(&self, host: &str) {
        // Fails where no script has opened one.
        let _ = self.ssh().args(["-O", "exit", &self.addresses[host]]).output();
    }

    /// Runs a shell script on a host by plain ssh, and returns its status and what it printed.
    pub(crate) fn try_on(&self, host: &str, script: &str) -> (i32, String) {
        let output = self.ssh().args([&self.addresses[host], "--", script]).output().unwrap();
        let mut said = text(&output.stdout) + &text(&output.stderr);
        if output.status.code() == Some(255) {
            said += &fs_err::read_to_string(self.path("ssh.log")).unwrap();
        }
        (output.status.code().unwrap(), said.trim().to_owned())
    }

    /// Runs a shell script on a host that must succeed, and returns what it printed.
    #[track_caller]
    pub(crate) fn on(&self, host: &str, script: &str) -> String {
        let (status, said) = self.try_on(host, script);
        assert_eq!(status, 0, "{host}: {script}\n{said}");
        said
    }

    /// Runs a shell script on a host again and again until it succeeds, and returns what it printed then.
    #[track_caller]
    pub(crate) fn eventually_on(&self, host: &str, what: &str, script: &str) -> String {
        eventually(&format!("{host}: {what}"), LIMIT, || match self.try_on(host, script) {
            (0, said) => Ok(said),
            failed => Err(failed),
        })
    }

    /// A command of the tool on the inventory, with `--json`.
    pub(crate) fn command(&self, command: &str, arguments: &[&str]) -> Command {
        self.reset_ssh_limits();
        let mut tool = Command::new(TOOL);
        tool.args([command, self.file().as_str(), "--json"]).args(arguments).stdin(Stdio::null());
        tool
    }

    /// Runs a command of the tool on the inventory.
    pub(crate) fn run(&self, command: &str, arguments: &[&str]) -> Run {
        Run::of(self.command(command, arguments))
    }

    /// What `status` prints for people.
    pub(crate) fn status_text(&self) -> String {
        self.reset_ssh_limits();
        text(&Command::new(TOOL).args(["status", self.file().as_str()]).output().unwrap().stdout)
    }

    /// Runs `apps VERB` for applications.
    pub(crate) fn apps(&self, verb: &str, apps: &[&str]) -> Run {
        self.reset_ssh_limits();
        let mut tool = Command::new(TOOL);
        tool.args(["apps", verb, self.file().as_str(), "--json"]).args(apps).stdin(Stdio::null());
        Run::of(tool)
    }

    /// Runs `apply --yes`.
    pub(crate) fn apply(&self) -> Run {
        self.run("apply", &["--yes"])
    }

    /// Starts `apply --yes`, to be watched.
    pub(crate) fn begin(&self) -> Running {
        self.begin_command("apply", &["--yes"])
    }

    /// Starts a command, to be watched.
    pub(crate) fn begin_command(&self, command: &str, arguments: &[&str]) -> Running {
        let mut child =
            self.command(command, arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap());
        Running { child, lines, events: Vec::new() }
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.addresses.keys().for_each(|host| self.disconnect(host));
        if std::thread::panicking() && std::env::var_os("CALICO_MESOS_INSTALL_TEST_KEEP").is_some() {
            return;
        }
        let output = self.lab(&["down"]);
        if std::thread::panicking() {
            return;
        }
        assert!(output.status.success(), "lab down: {}", text(&output.stderr));
        let _ = fs_err::remove_dir_all(&self.root);
    }
}

/// A run that has ended.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) status: i32,
    pub(crate) events: Vec<Value>,
    pub(crate) stderr: String,
}

impl Run {
    /// Runs a command to its end.
    pub(crate) fn of(mut command: Command) -> Self {
        let output = command.output().unwrap();
        let events = text(&output.stdout).lines().map(event).collect();
        Self { status: output.status.code().unwrap_or(-1), events, stderr: text(&output.stderr) }
    }

    /// The run, if it ended with this status.
    #[track_caller]
    pub(crate) fn exit(self, status: i32) -> Self {
        assert_eq!(self.status, status, "{self}");
        self
    }

    /// The hosts of the summary in this order: changed, unchanged, failed, unreachable, skipped.
    #[track_caller]
    pub(crate) fn totals(&self) -> [u64; 5] {
        let summary = self.events.last().unwrap_or_else(|| panic!("no event: {self}"));
        assert_eq!(summary["type"], "summary", "the last line is the summary: {self}");
        ["changed", "unchanged", "failed", "unreachable", "skipped"]
            .map(|outcome| summary["hosts"][outcome].as_u64().unwrap())
    }

    /// The last line about a host.
    #[track_caller]
    pub(crate) fn host(&self, name: &str) -> &Value {
        let mut lines = self.events.iter().filter(|event| event["type"] == "host" && event["name"] == name);
        lines.next().unwrap_or_else(|| panic!("nothing about {name}: {self}"))
    }

    /// The outcome for a host.
    #[track_caller]
    pub(crate) fn outcome(&self, name: &str) -> &str {
        self.host(name)["outcome"].as_str().unwrap()
    }

    /// The error on a host.
    #[track_caller]
    pub(crate) fn error(&self, name: &str) -> &str {
        self.host(name)["error"].as_str().unwrap_or_else(|| panic!("no error on {name}: {self}"))
    }

    /// Checks that a check found a problem with a host. `parts` must be in the observation or the remedy.
    #[track_caller]
    pub(crate) fn assert_check(&self, name: &str, host: &str, parts: &[&str]) {
        let is_it = |event: &Value| {
            let said = format!("{} {}", event["seen"], event["remedy"]);
            let is_of_check = event["type"] == "check" && event["name"] == name && event["host"] == host;
            is_of_check && event["ok"] == false && parts.iter().all(|part| said.contains(part))
        };
        assert!(self.events.iter().any(is_it), "the check {name} does not say {parts:?} of {host}: {self}");
    }

    /// The observations of a check that are warnings or failures.
    pub(crate) fn problems(&self, name: &str) -> Vec<&str> {
        let of_check = self.events.iter().filter(|event| event["type"] == "check" && event["name"] == name);
        of_check.filter(|event| event["ok"] == false).map(|event| event["seen"].as_str().unwrap()).collect()
    }

    /// The planned steps for a host, each with its action and its subject.
    #[track_caller]
    pub(crate) fn planned(&self, host: &str) -> Vec<String> {
        let mut plans = self.events.iter().filter(|event| event["type"] == "plan" && event["host"] == host);
        let plan = plans.next().unwrap_or_else(|| panic!("no plan of {host}: {self}"));
        plan["steps"].as_array().unwrap().iter().map(step).collect()
    }

    /// The position of an event: a step's start is found by its action, its end by its text.
    #[track_caller]
    pub(crate) fn position(&self, kind: &str, host: &str, what: &str) -> usize {
        let found = self.events.iter().position(|event| {
            let words = event["step"].as_str().or(event["action"].as_str()).unwrap_or_default();
            event["type"] == kind && event["host"] == host && words.starts_with(what)
        });
        found.unwrap_or_else(|| panic!("no {kind} of {what} on {host}: {self}"))
    }

    /// The position of the event with which a unit's restart begins.
    #[track_caller]
    pub(crate) fn restart(&self, host: &str, unit: &str) -> usize {
        let found = self.events.iter().position(|event| {
            event["type"] == "step-started"
                && event["host"] == host
                && step(event) == format!("restart {unit}")
        });
        found.unwrap_or_else(|| panic!("no restart of {unit} on {host}: {self}"))
    }

    /// The started steps in order, each with host, action and subject.
    pub(crate) fn started(&self) -> Vec<String> {
        let started = self.events.iter().filter(|event| event["type"] == "step-started");
        started.map(|event| format!("{} {}", event["host"].as_str().unwrap(), step(event))).collect()
    }
}

impl std::fmt::Display for Run {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "status {}", self.status)?;
        let telling = |event: &&Value| {
            ["host", "summary", "check"].iter().any(|kind| event["type"] == *kind)
                || !event["error"].is_null()
        };
        for event in self.events.iter().filter(telling) {
            writeln!(f, "{event}")?;
        }
        write!(f, "{}", self.stderr)
    }
}

/// A running `apply`.
pub(crate) struct Running {
    child: Child,
    lines: BufReader<ChildStdout>,
    events: Vec<Value>,
}

impl Running {
    /// Reads events until one matches, and returns whether one did before the end of the run.
    pub(crate) fn until(&mut self, mut fits: impl FnMut(&Value) -> bool) -> bool {
        let mut line = String::new();
        while self.lines.read_line(&mut line).unwrap() > 0 {
            let event = event(line.trim_end());
            line.clear();
            let found = fits(&event);
            self.events.push(event);
            if found {
                return true;
            }
        }
        false
    }

    /// Kills the process, like a crash.
    pub(crate) fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends the signal of Ctrl-C to the process.
    pub(crate) fn interrupt(&self) {
        let process = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(process, rustix::process::Signal::INT).unwrap();
    }

    /// Sends the signal of a closed terminal to the process.
    pub(crate) fn hang_up(&self) {
        let process = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(process, rustix::process::Signal::HUP).unwrap();
    }

    /// The process.
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the end.
    pub(crate) fn end(mut self) -> Run {
        self.until(|_| false);
        let output = self.child.wait_with_output().unwrap();
        Run { status: output.status.code().unwrap_or(-1), events: self.events, stderr: text(&output.stderr) }
    }
}

fn event(line: &str) -> Value {
    serde_json::from_str(line).unwrap_or_else(|error| panic!("not JSON ({error}): {line}"))
}

/// Whether the event starts the transaction with the roles' packages. The firewall's package has one of its own.
pub(crate) fn begins_installation(event: &Value) -> bool {
    let is_transaction = event["type"] == "step-started" && event["action"] == "packages";
    is_transaction && !event["changes"].to_string().contains("nftables")
}

/// A short form of a step: its action and its subject.
fn step(step: &Value) -> String {
    let about = ["path", "unit"].iter().find_map(|key| step[*key].as_str());
    let action = step["action"].as_str().unwrap();
    about.map_or_else(|| action.to_owned(), |about| format!("{action} {about}"))
}

/// Bytes as text.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
