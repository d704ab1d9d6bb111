//! A host in a sandbox, with its rendered files at their real paths, and the assertions for every `write` script.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{BufRead as _, BufReader, Seek as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use config::desired::{DesiredHost, ManagedUnit, Setting};
use config::render::{self, Templates};
use config::resolve::Cluster;
use data::Data;
use facts::{FactsQuery, Nonce, SettingFacts};
use planner::plan::{ActionKind as _, Deletion, Payload, Remote, Set};
use serde_json::Value;
use testkit::eventually::{LIMIT, eventually};

use crate::operator::Operator;

/// A master and two agents. Tests append variables, and then tables.
pub(super) const INVENTORY: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos", "docker"]

[[hosts]]
name = "m1"
address = "10.0.0.1"
roles = ["master"]

[[hosts]]
name = "a{1..2}"
address = "10.0.0.{11..12}"
roles = ["agent"]

[vars]
"#;

/// Before the first run, scripts can read only an etcd without TLS, such as that of a site.
pub(super) const NO_TLS: &str = "\n[tls]\nmode = 'off'\n";

/// The proxy, which has all permissions in etcd.
pub(super) const ETCD: &str = "http://127.0.0.1:379";

const PATH: &str = "/usr/local/bin:/opt/sandbox:/opt/etcd:/usr/sbin:/usr/bin";
const ROOT_GROUP: &str = "0";
/// This group's connections to etcd go through the proxy.
const TOOL_GROUP: &str = "903";

/// The stored data by name: `/KEY` and `/DIRECTORY/` in etcd, its `user:NAME`, `role:NAME` and `member:ID`,
/// `zookeeper:PATH`, and `file:PATH` below `/var/lib`.
pub(super) type Records = BTreeMap<String, String>;

/// A script's standard output if it succeeds, otherwise all its output.
pub(super) type Outcome = Result<String, String>;

pub(super) struct Host {
    name: String,
    sandbox: Child,
    pid: String,
    operator: Operator,
    hosts: Vec<DesiredHost>,
    /// The names of the settings, by the template of their `write` script.
    settings: BTreeMap<String, String>,
    checks: Cell<u32>,
    /// The value that an earlier run applied, which `write` scripts get as their argument.
    pub(super) before: Option<String>,
    /// The deletions that the plan has shown, which `write` scripts get in `$deletes`.
    pub(super) deletes: Vec<Deletion>,
}

impl Host {
    /// The addresses of all hosts in the inventory are on the loopback interface, and no others are reachable.
    pub(super) fn new(name: &str, inventory: &str) -> Self {
        let own = env!("CARGO_MANIFEST_DIR");
        let mut sandbox = Command::new("unshare")
            .args(["--mount", "--net", "--pid", "--uts", "--fork"])
            .args([format!("{own}/tests/it/write_scripts/sandbox/create"), format!("{own}/../..")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let pid = BufReader::new(sandbox.stdout.take().unwrap()).lines().next();
        let mut host = Self {
            name: name.to_owned(),
            sandbox,
            pid: pid.expect("cannot create the sandbox").unwrap(),
            operator: Operator::new(),
            hosts: Vec::new(),
            settings: BTreeMap::new(),
            checks: Cell::new(0),
            before: None,
            deletes: Vec::new(),
        };
        host.sh(&format!("hostname {name} && echo '127.0.0.1 {name}' >>/etc/hosts"));
        host.configure(inventory, |_| ());
        host
    }

    /// Renders an inventory, and installs this host's files. `change` edits the cluster as the facts of hosts would.
    pub(super) fn configure(&mut self, text: &str, change: impl FnOnce(&mut Cluster)) {
        let mut cluster = self.operator.cluster(text);
        change(&mut cluster);

        let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
        self.hosts = render::render(&cluster, &templates).unwrap_or_else(|errors| panic!("{errors}"));
        let settings = cluster.roles.iter().flat_map(|role| &role.units).flat_map(|unit| &unit.settings);
        self.settings = settings.map(|it| (it.write.value.clone(), it.name.value.to_string())).collect();
        for host in &self.hosts {
            self.sh(&format!("ip address replace {}/32 dev lo", host.address));
        }
        self.install(self.desired(), "/");
    }

    pub(super) fn desired(&self) -> &DesiredHost {
        self.hosts.iter().find(|host| host.host.as_str() == self.name).unwrap()
    }

    fn install(&self, host: &DesiredHost, below: &str) {
        for (path, file) in host.files.iter().filter(|(path, _)| path.as_str().starts_with(below)) {
            self.file(path.as_str(), &file.content);
            let mode = u32::from_str_radix(&file.mode.to_string(), 8).unwrap();
            fs_err::set_permissions(self.path(path.as_str()), Permissions::from_mode(mode)).unwrap();
        }
    }

    fn path(&self, path: &str) -> PathBuf {
        format!("/proc/{}/root{path}", self.pid).into()
    }

    pub(super) fn file(&self, path: &str, content: &str) {
        fs_err::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs_err::write(self.path(path), content).unwrap();
    }

    /// Replaces a program, given by its name or its path, with a bash script.
    pub(super) fn program(&self, name: &str, script: &str) {
        let path = if name.starts_with('/') { name.to_owned() } else { format!("/usr/local/bin/{name}") };
        self.file(&path, &format!("#!/bin/bash\n{script}\n"));
        fs_err::set_permissions(self.path(&path), Permissions::from_mode(0o755)).unwrap();
    }

    fn execute(&self, command: &transport::Command, group: &str) -> Outcome {
        let mut input = tempfile::tempfile().unwrap();
        input.write_all(command.input()).unwrap();
        input.rewind().unwrap();
        let output = Command::new("/usr/bin/nsenter")
            .args(["--target", &self.pid, "--mount", "--net", "--pid", "--uts", "--root", "--wd"])
            .args(["--setgid", group])
            .args(command.words())
            .env_clear()
            .env("PATH", PATH)
            // Otherwise zookeeper-rights would repeat a failing request for a minute.
            .env("PATIENCE", "0")
            .stdin(input)
            .output()
            .unwrap();
        let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        if output.status.success() { Ok(stdout.into_owned()) } else { Err(format!("{stdout}{stderr}")) }
    }

    /// Runs a bash script. A process that it leaves running must redirect its output.
    pub(super) fn run(&self, script: &str) -> Outcome {
        self.execute(&transport::Command::bash(script, [""; 0]), ROOT_GROUP)
    }

    /// Runs a bash script that must succeed, and returns its trimmed output.
    #[track_caller]
    pub(super) fn sh(&self, script: &str) -> String {
        self.run(script).expect(script).trim().to_owned()
    }

    /// Repeats a bash script until it succeeds.
    #[track_caller]
    pub(super) fn wait_for(&self, script: &str) {
        eventually(script, LIMIT, || self.run(&format!("({script}) || {{ tail /var/log/*; exit 1; }}")));
    }

    /// Starts the inventory's first etcd member, alone.
    pub(super) fn start_etcd(&self) {
        let is_member = |host: &&DesiredHost| host.roles.iter().any(|role| role.as_str() == "etcd");
        self.install(self.hosts.iter().find(is_member).unwrap(), "/etc/etcd/");
        self.sh("start-etcd");
        self.wait_for(&format!("curl -fsS {ETCD}/v2/keys/?quorum=true"));
    }

    pub(super) fn start_zookeeper(&self) {
        self.sh("start-zookeeper");
        self.wait_for("exec <>/dev/tcp/127.0.0.1/2181 && echo srvr >&0 && timeout 5 grep Mode");
    }

    /// Sets a key in etcd.
    #[track_caller]
    pub(super) fn put(&self, key: &str, value: &str) {
        let value = shlex::try_quote(value).unwrap();
        self.sh(&format!("curl -fsS -X PUT --data-urlencode value={value} {ETCD}/v2/keys{key}"));
    }

    pub(super) fn records(&self) -> Records {
        let lines = self.sh(
            r"find /var/lib -path /var/lib/etcd -prune -o -path /var/lib/zookeeper -prune -o -type f -exec cksum {} + |
                sed -E 's/(\S+ \S+) (.*)/file:\2 \1/'
            [ ! -e /run/has-zookeeper ] || python3 /opt/sandbox/znodes.py",
        );
        let pairs = lines.lines().map(|line| line.split_once(' ').unwrap());
        let mut records: Records = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if self.path("/run/etcd-url").exists() {
            let paths = "{keys/?recursive=true,auth/users,auth/roles,members}";
            let responses = self.sh(&format!("curl -fsS --fail-early {ETCD}/v2/{paths}"));
            for response in serde_json::Deserializer::from_str(&responses).into_iter::<Value>() {
                add_etcd_records(&response.unwrap(), &mut records);
            }
        }
        records
    }

    fn setting(&self, template: &str) -> (&ManagedUnit, &Setting) {
        let units = self.desired().units.iter();
        let mut settings = units.flat_map(|unit| unit.settings.iter().map(move |setting| (unit, setting)));
        let found = settings.find(|(_, setting)| setting.name.as_str() == self.settings[template]);
        found.unwrap_or_else(|| panic!("with this inventory, {} does not run {template}", self.name))
    }

    /// Gathers the value of the setting that `template` writes, or the reason why it is unknown.
    pub(super) fn read(&self, template: &str) -> Outcome {
        let (_, setting) = self.setting(template);
        let query = FactsQuery { settings: vec![setting.clone()], ..FactsQuery::default() };
        let nonce = Nonce::new(1);
        let output = self.execute(&query.command(&nonce), TOOL_GROUP).unwrap();
        let facts = facts::parse(&query, &nonce, &output).unwrap();
        match facts.settings.get(&setting.name) {
            Some(SettingFacts::Value(value)) => Ok(value.clone()),
            _ => Err(facts.why_unread(&setting.name).unwrap_or_default()),
        }
    }

    /// Runs the command of the step that applies the setting.
    pub(super) fn write(&self, template: &str) -> Outcome {
        let (unit, setting) = self.setting(template);
        let set = Set {
            unit: unit.name.clone(),
            setting: setting.name.clone(),
            before: self.before.clone(),
            to: setting.wanted.clone(),
            fingerprint: setting.fingerprint,
            deletes: self.deletes.clone(),
            write: Payload::new(setting.script(&setting.write).as_str()),
            after: None,
            is_last: false,
        };
        let Remote::Run(invocation) = set.remote("run") else { panic!("a setting is one command") };
        self.execute(&invocation.command, TOOL_GROUP)
    }

    /// Applies a setting that is not as wanted yet, and asserts that:
    ///
    /// - nothing is deleted after a failed or truncated etcd query, and the next run continues;
    /// - whenever the script succeeds, `read` gives the wanted value;
    /// - a second run changes nothing;
    /// - all [`Records`] stay byte for byte, except those whose names begin with one of `own`.
    #[track_caller]
    pub(super) fn check(&self, template: &str, own: &[&str]) {
        let wanted = Ok(self.setting(template).1.wanted.clone());
        assert_ne!(self.read(template), wanted, "{template} has nothing to do");
        let is_done =
            |when: &str| assert_eq!(self.read(template), wanted, "{template} succeeded with {when}");
        self.check_change(|| self.write(template), is_done, own);
    }

    /// The same for a script that belongs to no setting. `is_done` takes the place of `read`.
    #[track_caller]
    pub(super) fn check_script(&self, script: &str, own: &[&str], is_done: impl Fn() -> bool) {
        assert!(!is_done(), "the script has nothing to do");
        let run = || self.execute(&transport::Command::bash(script, [""; 0]), TOOL_GROUP);
        self.check_change(run, |when| assert!(is_done(), "the script succeeded with {when}"), own);
    }

    #[track_caller]
    fn check_change(&self, run: impl Fn() -> Outcome, assert_done: impl Fn(&str), own: &[&str]) {
        let others = without(self.records(), own);
        self.with_each_fault(&run, &assert_done);
        let written = self.records();
        assert_eq!(without(written.clone(), own), others, "the records of others have changed");
        run().expect("the second run failed");
        assert_eq!(self.records(), written, "the second run changed something");
        assert_done("nothing to do");
    }

    /// Repeats `run` with one more fault of etcd each time, and at last with none, when it must succeed.
    #[track_caller]
    fn with_each_fault(&self, run: impl Fn() -> Outcome, on_success: impl Fn(&str)) {
        self.checks.set(self.checks.get() + 1);
        for number in 0.. {
            self.file("/run/faults/on", &format!("{} {number}", self.checks.get()));
            let outcome = run();
            let [_, fault, deleted] = ["on", "damaged", "deleted"].map(|name| {
                let path = self.path(&format!("/run/faults/{name}"));
                fs_err::read_to_string(&path).ok().inspect(|_| fs_err::remove_file(&path).unwrap())
            });
            let Some(fault) = fault else {
                outcome.expect("the script failed without a fault");
                return on_success("no fault");
            };
            assert_eq!(deleted, None, "deleted after {fault}");
            if outcome.is_ok() {
                on_success(&fault);
            }
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // This closes the sandbox's standard input first.
        let _ = self.sandbox.wait();
    }
}

fn add_etcd_records(response: &Value, records: &mut Records) {
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    for (kind, list, name) in
        [("user", "users", "user"), ("role", "roles", "role"), ("member", "members", "id")]
    {
        for item in items(&response[list]) {
            records.insert(format!("{kind}:{}", item[name].as_str().unwrap()), item.to_string());
        }
    }
    let mut nodes = items(&response["node"]["nodes"]);
    while let Some(node) = nodes.pop() {
        let key = node["key"].as_str().unwrap();
        match node["value"].as_str() {
            Some(value) => records.insert(key.to_owned(), value.to_owned()),
            None => records.insert(format!("{key}/"), String::new()),
        };
        nodes.extend(items(&node["nodes"]));
    }
}

/// Omits the records with these prefixes, and the directories above them.
fn without(mut records: Records, prefixes: &[&str]) -> Records {
    let covers = |prefix: &str, name: &str| {
        name.starts_with(prefix) || (name.ends_with('/') && prefix.starts_with(name))
    };
    records.retain(|name, _| !prefixes.iter().any(|prefix| covers(prefix, name)));
    records
}
