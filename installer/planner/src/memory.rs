//! In-memory hosts for tests. They respond to all queries of a run, and actions change them as they would change real
//! hosts.

mod actions;
mod answer;
mod checkpoints;
mod data;
mod profiles;
mod workload;

pub use data::MemoryData;
pub use profiles::MemoryProfiles;
pub use workload::{MemoryContainer, MemoryWorkload};

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use model::{
    Digest, FactName, HostName, HostPath, KeyFingerprint, Mode, Nevra, PackageName, SettingName, UnitName,
};

use crate::plan;
use config::desired::{DesiredHost, HealthCheck, ManagedUnit, Probe};
use config::receipt::Receipt;
use facts::history::StoredRecord;
use facts::{
    Answer, Environment, Facts, FactsQuery, FileFacts, InstalledPackage, Network, Question, SettingFacts,
    System, UnitFacts, problems,
};

/// The uptime of every in-memory host.
pub const UPTIME: Duration = Duration::from_secs(3600);

/// Why an action failed on an in-memory host.
pub type MemoryError = Box<dyn std::error::Error + Send + Sync>;

/// An in-memory host. Tests can inspect and damage every part of it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MemoryHost {
    pub hostname: String,
    /// How many times the host has been rebooted.
    pub boots: u32,
    /// The details about the host that the pre-flight checks examine.
    pub environment: Environment,
    /// The host names that this host can resolve, as if from /etc/hosts or DNS.
    pub names: BTreeMap<HostName, IpAddr>,
    pub packages: BTreeMap<PackageName, InstalledPackage>,
    /// Packages of which an interrupted transaction left several versions.
    pub duplicates: BTreeMap<PackageName, Vec<Nevra>>,
    /// The digests of the files of installed packages, where a test needs them.
    pub package_contents: BTreeMap<PackageName, Digest>,
    /// The packages that are excluded from `dnf upgrade` and `yum update`.
    pub held: Option<BTreeSet<PackageName>>,
    pub files: BTreeMap<HostPath, MemoryFile>,
    /// The original versions of files that runs have replaced.
    pub originals: BTreeMap<HostPath, MemoryFile>,
    /// Units; missing ones are unknown to systemd.
    pub units: BTreeMap<UnitName, UnitFacts>,
    /// The sections that the tool manages in shared files such as `/etc/hosts`, by file.
    pub blocks: BTreeMap<HostPath, config::desired::BlockText>,
    /// The host's operating system settings, such as sysctls and firewall rules.
    pub system: System,
    /// The size in bytes of each file in the directory to which packages are uploaded.
    pub cache: BTreeMap<String, u64>,
    /// The settings that services keep in their own data, such as Calico's address pool.
    pub settings: BTreeMap<SettingName, String>,
    /// The data of the host's services, which `backup` saves and `restore` replaces.
    pub data: MemoryData,
    /// The network policy, if this host applies it for the cluster.
    pub profiles: MemoryProfiles,
    /// What runs beside the tool's services.
    pub workload: MemoryWorkload,
    /// The output of each script that role files define to query the host, by the name of the value (fact) that it
    /// prints.
    pub values: BTreeMap<FactName, String>,
    /// The names of the facts (values that scripts print on the host) whose scripts time out.
    pub unanswered: BTreeSet<FactName>,
    /// Canned responses to queries other than health checks. The key is the line sent, the script, or the HTTP
    /// path, which may follow an address.
    pub lines: BTreeMap<String, String>,
    /// The results of connections to these ports. All others succeed.
    pub failing_ports: BTreeMap<u16, Answer>,
    pub receipt: Option<Receipt>,
    /// Whether the host's receipt cannot be parsed.
    pub damaged_receipt: bool,
    /// Set if the host's receipt is in the format of a newer version of the tool.
    pub later_receipt: Option<model::LaterFormat>,
    /// The notes about temporary changes that a run has made and not yet undone, such as draining an agent.
    pub unfinished: Vec<String>,
    /// Units that are marked for a restart.
    pub pending: BTreeSet<UnitName>,
    /// For each running unit, the files and packages that the host had when the unit was started.
    pub started_with: BTreeMap<UnitName, Inputs>,
    /// The records of the host's state after each earlier run, which `rollback` uses.
    pub records: Vec<StoredRecord>,
    /// The package keys in rpm's keyring.
    pub keys: BTreeSet<KeyFingerprint>,
    /// The Mesos tasks that run on the host.
    pub tasks: Vec<String>,
    /// Two units: first the one that runs the host's tasks, such as the Mesos agent; then another unit whose restart
    /// kills those tasks.
    pub task_units: Option<[UnitName; 2]>,
    /// Tasks that a restart has killed.
    pub lost: Vec<String>,
    /// The tasks that the next restart of the agent ends, each with the content of its file `task.updates`.
    pub ending: BTreeMap<String, Vec<u8>>,
    /// The cleanup scripts that have run on the host after a unit was stopped, each with that unit.
    pub cleaned: Vec<(UnitName, String)>,
    /// The deleted files in which a service, such as the Mesos agent, had stored its identity. The set is cleared when
    /// that service starts again.
    pub forgotten: BTreeSet<HostPath>,
    /// The snapshot for the automatic rollback. The host returns to this state if a new connection does not confirm the
    /// changes made since.
    pub before: Option<Box<MemoryHost>>,
    /// The host becomes unreachable while any of its files contains this text.
    pub cut_off_by: Option<Arc<str>>,
    /// Units that never become healthy after a start.
    pub sick: Vec<UnitName>,
    /// Whether all services are unreachable.
    pub deaf: bool,
    /// Text that the host's services append to every health check response.
    pub adds: String,
}

/// A file of a [`MemoryHost`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryFile {
    pub content: Arc<str>,
    pub owner: String,
    pub group: String,
    pub mode: Mode,
}

/// The files and packages that units can read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inputs {
    pub files: BTreeMap<HostPath, Arc<str>>,
    pub packages: BTreeMap<PackageName, InstalledPackage>,
}

impl Inputs {
    /// Keeps only the files and packages that `unit` uses.
    #[must_use]
    pub fn of(mut self, unit: &ManagedUnit) -> Self {
        self.files.retain(|path, _| unit.reads.contains(path));
        self.packages.retain(|name, _| unit.packages.contains(name));
        self
    }
}

impl MemoryHost {
    /// A host without any installed packages.
    pub fn new(hostname: impl Into<String>) -> Self {
        Self { hostname: hostname.into(), ..Self::default() }
    }

    /// Creates a host that is already in the `desired` state, as after a successful run. The host is a container, and
    /// all its packages come from its own repositories.
    pub fn settled(desired: &DesiredHost, cluster: &str, address: IpAddr) -> Self {
        let mut host = Self::new(desired.host.as_str());
        host.system.container = true;
        let network = address.to_string().parse::<ipnet::IpNet>();
        let network = network.or_else(|_| format!("{address}/24").parse());
        let network = network.map(|address| Network { interface: "eth0".to_owned(), address });
        host.environment.networks.extend(network);
        for package in &desired.packages {
            let nevra = Nevra {
                name: package.name.clone(),
                epoch: 0,
                version: "10".to_owned(),
                release: "1".to_owned(),
                arch: "x86_64".to_owned(),
            };
            let header_sha1 = Digest::of(nevra.to_string()).to_string()[..40].to_owned();
            host.packages.insert(package.name.clone(), InstalledPackage { nevra, header_sha1 });
        }
        for (path, file) in &desired.files {
            let content = file.content.shared();
            let (owner, group, mode) = (file.owner.clone(), file.group.clone(), file.mode);
            host.files.insert(path.clone(), MemoryFile { content, owner, group, mode });
        }
        host.blocks =
            desired.blocks.iter().map(|(path, block)| (path.clone(), block.content.clone())).collect();
        for unit in &desired.units {
            host.unit(&unit.name).enabled = "enabled".to_owned();
            host.start(&unit.name);
            let settings = unit.settings.iter().map(|setting| (setting.name.clone(), setting.wanted.clone()));
            host.settings.extend(settings);
        }
        host.started_with.clear();
        host.receipt = Some(plan::receipt(desired, &host.facts(&FactsQuery::about(desired)), None, cluster));
        host
    }

    /// The files and packages that a unit would read if it were started now.
    pub fn inputs(&self) -> Inputs {
        let files = self.files.iter().map(|(path, file)| (path.clone(), file.content.clone()));
        Inputs { files: files.collect(), packages: self.packages.clone() }
    }

    /// The host's current state, in the form in which a real host would report it for `query`.
    pub fn facts(&self, query: &FactsQuery) -> Facts {
        let files = self.files.iter().map(|(path, file)| {
            let facts = FileFacts {
                digest: Some(Digest::of(file.content.as_bytes())),
                owner: file.owner.clone(),
                group: file.group.clone(),
                mode: file.mode,
                kind: "regular file".to_owned(),
                content: Some(file.content.as_bytes().to_vec()),
            };
            (path.clone(), facts.into())
        });
        // The query lists a file without an expected digest only if a service, such as the Mesos agent, stores its
        // identity in that file. Report such files as present unless they were deleted.
        let stored =
            query.files.iter().filter(|(path, digest)| digest.is_none() && !self.forgotten.contains(*path));
        let stored = stored.map(|(path, _)| {
            let (root, mode) = (|| "root".to_owned(), Mode::PUBLIC);
            let kind = "symbolic link".to_owned();
            (
                path.clone(),
                FileFacts { digest: None, owner: root(), group: root(), mode, kind, content: None }.into(),
            )
        });
        let settings = query.settings.iter().map(|setting| {
            let value = match self.settings.get(&setting.name) {
                Some(value) => SettingFacts::Value(value.clone()),
                None if setting.stored_by_unit => SettingFacts::Unreadable(1),
                None => SettingFacts::Value(String::new()),
            };
            (setting.name.clone(), value)
        });
        Facts {
            hostname: self.hostname.clone(),
            machine_id: Digest::of(&self.hostname).to_string()[..32].to_owned(),
            boot_id: self.boots.to_string(),
            kernel: "6.0".to_owned(),
            arch: "x86_64".to_owned(),
            os_id: "memory".to_owned(),
            os_version: "1".to_owned(),
            os_name: "Memory 1".to_owned(),
            pending: self.pending.clone(),
            is_restoring: self.data.is_restoring,
            has_stopped_containers: !self.workload.stopped.is_empty(),
            has_baseline: self.workload.baseline.is_some(),
            unfinished: self.unfinished.clone(),
            uptime: UPTIME,
            memory: 8 << 30,
            free: BTreeMap::from([("/".to_owned(), 1 << 40)]),
            packages: self.packages.clone().into(),
            duplicates: self.duplicates.clone(),
            package_contents: self.package_contents.clone(),
            held: self.held.clone(),
            files: stored.chain(files).collect(),
            units: self.units.clone(),
            settings: settings.collect(),
            cache: self.cache.clone(),
            blocks: self.blocks.clone(),
            system: self.system.clone(),
            receipt: self.receipt.clone().filter(|_| !self.damaged_receipt && self.later_receipt.is_none()),
            later_receipt: self.later_receipt,
            damaged_receipt: self.damaged_receipt,
            environment: self.environment.clone(),
            answers: self.answers(&query.probes),
            values: self.values.clone(),
            unanswered: self.unanswered.clone(),
            ..Facts::of_bare_host()
        }
        .with_keys(&self.keys)
    }

    fn answers(&self, checks: &[HealthCheck]) -> Vec<Answer> {
        let answer = |check: &HealthCheck| {
            let text = match &check.probe {
                _ if self.deaf => return Answer::Nothing,
                Probe::Tcp => String::new(),
                Probe::Http { contains, .. } | Probe::Https { contains, .. } => {
                    format!("HTTP/1.0 200 OK\r\n\r\n{}", contains.as_deref().unwrap_or_default())
                }
                Probe::Line { contains, .. } | Probe::Script { contains, .. } => contains.clone(),
            };
            Answer::Bytes((text + &self.adds).into_bytes())
        };
        checks.iter().map(answer).collect()
    }

    /// Simulates the host's responses to queries. Known names resolve, every port is reachable and every package is
    /// available. A query to a service gets a response only if `lines` has a canned one, or if the query reads the
    /// network policy.
    pub fn ask(&self, questions: &[Question]) -> Vec<Answer> {
        let answer = |question: &Question| match question {
            _ if let Some(answer) = self.checkpoints(question) => answer,
            Question::Resolve(name) => match self.names.get(name.as_str()) {
                Some(address) => Answer::Bytes(format!("{address}\n").into_bytes()),
                None => Answer::Failed { status: 2, said: String::new() },
            },
            Question::Connect { port, .. } | Question::ConnectBriefly { port, .. } => {
                self.failing_ports.get(port).cloned().unwrap_or(Answer::Bytes(Vec::new()))
            }
            Question::Install(_) => Answer::Bytes(b"Operation aborted.\n".to_vec()),
            Question::Line { send, .. } | Question::Script(send) => match self.lines.get(send.as_str()) {
                Some(line) => Answer::Bytes(format!("{line}\n").into_bytes()),
                None => {
                    self.profiles.read(send).map_or(Answer::Nothing, |text| Answer::Bytes(text.into_bytes()))
                }
            },
            Question::Http(request) => {
                let at_address = self.lines.get(&format!("{}{}", request.address, request.path));
                at_address.or_else(|| self.lines.get(&request.path)).map_or(Answer::Nothing, |body| {
                    Answer::Bytes(format!("HTTP/1.0 200 OK\r\n\r\n{body}").into_bytes())
                })
            }
            Question::Datagram { .. } => Answer::Nothing,
        };
        questions.iter().map(answer).collect()
    }

    /// Whether a new connection to the host would fail.
    fn is_cut_off(&self) -> bool {
        let is_there = |text: &Arc<str>| self.files.values().any(|file| file.content.contains(&**text));
        self.cut_off_by.as_ref().is_some_and(is_there)
    }

    /// Describes why a unit is unhealthy; `None` if it is healthy.
    fn problem(&self, unit: &ManagedUnit) -> Option<String> {
        if self.sick.contains(&unit.name) {
            return Some("it is sick".to_owned());
        }
        let query = FactsQuery { probes: unit.health.clone(), ..FactsQuery::default() };
        let found = problems(std::slice::from_ref(unit), &self.facts(&query));
        found.into_iter().find_map(|(_, problem)| problem)
    }

    /// The state of a unit, which is created if unknown.
    fn unit(&mut self, unit: &UnitName) -> &mut UnitFacts {
        self.units.entry(unit.clone()).or_insert_with(|| UnitFacts {
            active: "inactive".to_owned(),
            sub: "dead".to_owned(),
            enabled: "disabled".to_owned(),
            ..UnitFacts::running()
        })
    }

    /// Restarts a unit.
    fn start(&mut self, unit: &UnitName) {
        if let Some([agent, other]) = &self.task_units
            && (unit == other || (unit == agent && !std::mem::take(&mut self.forgotten).is_empty()))
        {
            self.lost.append(&mut self.tasks);
        }
        let inputs = self.inputs();
        self.started_with.insert(unit.clone(), inputs);
        self.pending.remove(unit);
        let unit = self.unit(unit);
        unit.active = "active".to_owned();
        unit.sub = "running".to_owned();
    }

    /// Stops and disables a unit.
    fn stop(&mut self, unit: &UnitName) {
        self.started_with.remove(unit);
        self.pending.remove(unit);
        let unit = self.unit(unit);
        unit.active = "inactive".to_owned();
        unit.sub = "dead".to_owned();
        unit.enabled = "disabled".to_owned();
    }
}
