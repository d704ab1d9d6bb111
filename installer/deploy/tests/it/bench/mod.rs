//! The real engine on hosts in memory.

mod installed;
mod killed;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use camino::Utf8PathBuf;
use config::desired::{
    DesiredHost, DesiredPackage, HealthCheck, Identity, ManagedFile, ManagedUnit, Probe, Rolling, Setting,
};
use config::resolve::Cluster;
use data::Data;
use deploy::event::{Event, Events, HostReport, Message};
use deploy::host::memory::{MemoryFile, MemoryHosts};
use deploy::host::{Cancel, Connect};
use deploy::mission::{Converge, Mission, Reset, Rollback, earlier_runs};
use deploy::run::{Operator, Render, Run, RunError, RunOptions, Stopped};
use facts::finding::Finding;
use model::{Digest, HostPath, UnitName};
use planner::archive::{Archive, Writer};
use planner::backup::Source;
use planner::plan::HostPlan;
use repository::Repository;

pub(crate) const PACKAGES: [&str; 3] = ["zookeeper", "mesos", "net-modules"];

const INVENTORY: &str = "\
[cluster]
name = \"demo\"
release = \"lab\"
containerizers = [\"mesos\"]

# These hosts never get certificates, which would look like a cluster from before TLS.
[tls]
mode = \"generate\"

[[hosts]]
name = \"a\"
address = \"10.0.0.1\"
roles = [\"zookeeper\"]

[[hosts]]
name = \"b\"
address = \"10.0.0.2\"
roles = [\"zookeeper\"]

[[hosts]]
name = \"c\"
address = \"10.0.0.3\"
roles = [\"zookeeper\"]
";

/// A cluster of hosts in memory.
pub(crate) struct Bench {
    pub(crate) cluster: Cluster,
    pub(crate) hosts: MemoryHosts,
    /// The number of runs so far, which names the next.
    pub(crate) runs: AtomicUsize,
    /// Renders the hosts with other members. By default they stay as the test has made them.
    render: Box<Render>,
    /// The number of hosts that are worked on at once. With one, each run takes its steps in the same order.
    pub(crate) forks: usize,
    /// The skipped checks.
    pub(crate) skip: BTreeSet<&'static str>,
    /// Whether runs are interrupted before their first step.
    pub(crate) is_interrupted: bool,
}

/// The result of a run.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) plans: Vec<HostPlan>,
    pub(crate) reports: Vec<HostReport>,
    /// The started steps in order: `a: restart web.service`.
    pub(crate) begun: Vec<String>,
    /// The results of checks.
    pub(crate) findings: Vec<Finding>,
}

impl Done {
    /// The report of a host.
    pub(crate) fn of(&self, host: &str) -> &HostReport {
        self.reports.iter().find(|report| report.name.as_str() == host).unwrap()
    }

    pub(crate) fn all_well(&self) -> bool {
        self.reports.iter().all(|report| report.error.is_none())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.plans.iter().all(|plan| plan.steps.is_empty())
    }
}

/// An operator who agrees to everything, and may interrupt the run then.
struct Agreeing<'a> {
    interrupts: Option<&'a Cancel>,
}

impl Operator for Agreeing<'_> {
    type Refusal = Infallible;

    fn warned(&self, _findings: &[Finding]) {}

    fn agree(&self, _plans: &[&HostPlan]) -> Result<(), Infallible> {
        self.interrupts.into_iter().for_each(Cancel::cancel);
        Ok(())
    }
}

impl Bench {
    /// Three hosts, `a`, `b` and `c`, on which nothing was installed yet.
    pub(crate) fn new() -> Self {
        Self::with(INVENTORY)
    }

    pub(crate) fn with(inventory: &str) -> Self {
        Self::of(inventory, &Data::built_in())
    }

    /// The hosts of an inventory, with the roles in `data`.
    pub(crate) fn of(inventory: &str, data: &Data) -> Self {
        let (cluster, diagnostics) = testkit::fixtures::resolve(inventory, data);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let hosts = MemoryHosts::new(cluster.hosts.iter().map(|host| host.name.clone()));
        for mut host in hosts.all() {
            host.names = cluster.hosts.iter().map(|host| (host.name.clone(), host.address)).collect();
        }
        Self {
            cluster,
            hosts,
            runs: AtomicUsize::new(0),
            render: Box::new(|_, _| Ok(Vec::new())),
            forks: 3,
            skip: BTreeSet::new(),
            is_interrupted: false,
        }
    }

    /// Three hosts after a successful first run.
    pub(crate) fn settled() -> (Self, Packages) {
        let (bench, packages) = (Self::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
        let done = bench.apply(&three(&[]), &packages);
        assert!(done.all_well() && done.reports.iter().all(|report| report.changes > 0), "{done:?}");
        bench.forget_what_was_done();
        (bench, packages)
    }

    pub(crate) fn forget_what_was_done(&self) {
        self.hosts.all().for_each(|mut host| {
            host.done.clear();
            host.gathered = 0;
        });
    }

    /// Runs a mission, which may be created from the records of the hosts.
    pub(crate) fn run<M: Mission>(
        &self,
        desired: &[DesiredHost],
        mission: impl FnOnce(&mut Run<'_>) -> M,
    ) -> Result<Done, RunError> {
        self.run_over(&self.hosts, desired, mission)
    }

    /// The same, with another way to connect to the hosts.
    pub(crate) fn run_over<M: Mission>(
        &self,
        connect: &dyn Connect,
        desired: &[DesiredHost],
        mission: impl FnOnce(&mut Run<'_>) -> M,
    ) -> Result<Done, RunError> {
        let name = format!("run-{}", self.runs.fetch_add(1, Ordering::SeqCst));
        let (events, messages) = Events::channel();
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(connect, &name, &cancel, &installed, events);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        let mut run = Run::gather(options, &desired)?;
        let mission = mission(&mut run);
        match run.complete(&mission, &Agreeing { interrupts: self.is_interrupted.then_some(&cancel) }) {
            Ok(()) => {
                let (mut begun, mut findings) = (Vec::new(), Vec::new());
                for message in messages.try_iter() {
                    let Message::Event(event) = message else { continue };
                    match *event {
                        Event::StepStarted { host, step, .. } => {
                            begun.push(format!("{host}: {}", step.action))
                        }
                        Event::Check(finding) => findings.push(finding),
                        _ => {}
                    }
                }
                let plans = run.plans().into_iter().cloned().collect();
                Ok(Done { plans, reports: run.reports(), begun, findings })
            }
            Err(Stopped::Refused(error) | Stopped::Incomplete(error)) => Err(error),
        }
    }

    fn options<'a>(
        &'a self,
        connect: &'a dyn Connect,
        name: &'a str,
        cancel: &'a Cancel,
        installed: &'a OnceLock<Cluster>,
        events: Events,
    ) -> RunOptions<'a> {
        RunOptions {
            lock_timeout: Default::default(),
            cluster: &self.cluster,
            installed,
            render: &*self.render,
            connect,
            name,
            lock: Some("a test"),
            forks: self.forks,
            adopt: false,
            skip: self.skip.clone(),
            cancel,
            events,
        }
    }

    /// The reports of a run that must stop after a change.
    pub(crate) fn incomplete(&self, desired: &[DesiredHost], mission: &dyn Mission) -> Vec<HostReport> {
        self.inspect(desired, |run| {
            let stopped = run.complete(mission, &Agreeing { interrupts: None });
            assert!(matches!(stopped, Err(Stopped::Incomplete(_))), "{stopped:?}");
            run.reports()
        })
    }

    /// Gathers the facts, and passes the run to `work`.
    pub(crate) fn inspect<T>(&self, desired: &[DesiredHost], work: impl FnOnce(&mut Run<'_>) -> T) -> T {
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(&self.hosts, "inspect", &cancel, &installed, Events::channel().0);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        work(&mut Run::gather(options, &desired).unwrap())
    }

    /// The reports of a dry run.
    pub(crate) fn plan(
        &self,
        desired: &[DesiredHost],
        mission: &dyn Mission,
    ) -> Result<Vec<HostReport>, RunError> {
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(&self.hosts, "plan", &cancel, &installed, Events::channel().0);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        let mut run = Run::gather(options, &desired)?;
        run.dry_run(mission, &Agreeing { interrupts: None })?;
        Ok(run.reports())
    }

    /// Saves the data of the hosts. The file is deleted, and stays open.
    pub(crate) fn back_up(&self, desired: &[DesiredHost]) -> Archive {
        self.back_up_from(desired, Source::Services).unwrap()
    }

    pub(crate) fn back_up_from(&self, desired: &[DesiredHost], source: Source) -> Result<Archive, RunError> {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("backup")).unwrap();
        let writer = Writer::create(&file, jiff::Timestamp::from_second(3600).unwrap()).unwrap();
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(&self.hosts, "backup", &cancel, &installed, Events::channel().0);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        let mut run = Run::gather(options, &desired).unwrap();
        run.back_up(writer, source, &Agreeing { interrupts: None }).map(Option::unwrap)
    }

    /// The drift of each host, as `status` shows it.
    pub(crate) fn drift(&self, desired: &[DesiredHost], packages: &Packages) -> Vec<Result<usize, String>> {
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(&self.hosts, "status", &cancel, &installed, Events::channel().0);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        let mut run = Run::gather(options, &desired).unwrap();
        run.plan(&Converge { repository: Some(&packages.repository) });
        run.on_all(|host| host.known_drift().map_err(|error| error.to_string())).unwrap()
    }

    /// The failed checks of a verification.
    pub(crate) fn verify(&self, desired: &[DesiredHost], packages: &Packages) -> Vec<Finding> {
        let (cancel, installed) = (Cancel::default(), OnceLock::new());
        let options = self.options(&self.hosts, "verify", &cancel, &installed, Events::channel().0);
        let desired: Vec<Arc<DesiredHost>> = desired.iter().cloned().map(Arc::new).collect();
        let mut run = Run::gather(options, &desired).unwrap();
        let mission = Converge { repository: Some(&packages.repository) };
        run.plan(&mission);
        run.verify(&mission).unwrap().into_iter().filter(|check| !check.ok).collect()
    }

    pub(crate) fn try_apply(&self, desired: &[DesiredHost], packages: &Packages) -> Result<Done, RunError> {
        self.run(desired, |_| Converge { repository: Some(&packages.repository) })
    }

    pub(crate) fn apply(&self, desired: &[DesiredHost], packages: &Packages) -> Done {
        self.try_apply(desired, packages).unwrap()
    }

    pub(crate) fn reset(&self, desired: &[DesiredHost], purge: bool) -> Done {
        let purge = desired.iter().filter(|_| purge).flat_map(|host| host.data.clone()).collect();
        self.run(desired, |_| Reset { purge }).unwrap()
    }

    pub(crate) fn rollback(&self, desired: &[DesiredHost], to: Option<&str>) -> Done {
        self.try_rollback(desired, to, None).unwrap()
    }

    /// Rolls back, with a repository for packages that are no longer on the hosts. A run that only host `a` has a
    /// record of counts as started on this machine.
    pub(crate) fn try_rollback(
        &self,
        desired: &[DesiredHost],
        to: Option<&str>,
        packages: Option<&Packages>,
    ) -> Result<Done, RunError> {
        self.run(desired, |run| {
            let histories = run.histories().unwrap();
            let runs = earlier_runs(&histories, |_, host| host.as_str() == "a");
            Rollback::new(&histories, &runs, to, packages.map(|packages| &packages.repository)).unwrap()
        })
    }
}

/// A repository on disk.
pub(crate) struct Packages {
    pub(crate) repository: Repository,
    _directory: tempfile::TempDir,
}

/// A repository whose n-th package has the given version and build.
pub(crate) fn packages(versions: &[(u8, u8)]) -> Packages {
    let directory = tempfile::tempdir().unwrap();
    let root = Utf8PathBuf::from_path_buf(directory.path().to_owned()).unwrap();
    let set = root.join("lab/any/x86_64");
    fs_err::create_dir_all(&set).unwrap();
    let package = |(name, (version, build)): (&&str, &(u8, u8))| {
        let bytes = rpm(&format!("{name} {version} {build}"));
        fs_err::write(set.join(format!("{name}.rpm")), &bytes).unwrap();
        serde_json::json!({
            "nevra": format!("{name}-{version}-1.x86_64"),
            "file": format!("{name}.rpm"),
            "size": bytes.len(),
            "sha256": Digest::of(&bytes),
            "header_sha1": format!("{version} {build}"),
            "contents": Digest::of(version.to_string()),
        })
    };
    let packages: Vec<serde_json::Value> = PACKAGES.iter().zip(versions).map(package).collect();
    let manifest =
        serde_json::json!({"release": "lab", "distro": "any", "arch": "x86_64", "packages": packages});
    fs_err::write(set.join("build.json"), manifest.to_string()).unwrap();
    Packages { repository: Repository::open(&root, "lab").unwrap(), _directory: directory }
}

/// An RPM without files, whose second header has this text.
fn rpm(text: &str) -> Vec<u8> {
    let header = |text: &str| {
        let length = u32::try_from(text.len()).unwrap().to_be_bytes();
        [&[0x8e, 0xad, 0xe8, 1, 0, 0, 0, 0, 0, 0, 0, 0], &length[..], text.as_bytes()].concat()
    };
    [vec![0; 96], header(""), header(text)].concat()
}

/// The desired state of a host with these files (contents by index) and packages, and with a unit for each package.
pub(crate) fn desired(name: &str, files: &BTreeMap<u8, u8>, wanted: &[bool]) -> DesiredHost {
    let role = |index: usize| PACKAGES[index].parse().unwrap();
    let managed = |content: &u8| ManagedFile {
        waits_for_restart: false,
        added_without_restart: None,
        content: format!("content {content}\n").into(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: "0644".parse().unwrap(),
        roles: vec![role(0)],
        secret: false,
        note: None,
        only_with: None,
    };
    let package = |index: &usize| DesiredPackage {
        name: PACKAGES[*index].parse().unwrap(),
        roles: vec![role(*index)],
        provided: false,
        optional: false,
    };
    let managed_unit = |index: &usize| ManagedUnit {
        name: unit(*index),
        role: role(*index),
        packages: vec![PACKAGES[*index].parse().unwrap()],
        reads: files.keys().filter(|file| usize::from(**file) % 3 == *index).map(path).collect(),
        needs: if *index > 0 { vec![role(index - 1)] } else { Vec::new() },
        quorum: *index == 0,
        protocol: config::desired::Protocol::SharedList,
        leaves_last: None,
        rolling: Rolling::One,
        leader: (*index == 0).then(|| "leads".to_owned()),
        leader_has: None,
        first_start: None,
        rejoined: None,
        cleanup: None,
        // Host `a` applies the setting of the whole cluster, whose value depends on the first file.
        settings: files
            .get(&0)
            .filter(|_| *index == 1 && name == "a")
            .map(|content| Setting {
                name: "pool".parse().unwrap(),
                wanted: format!("pool {content}"),
                read: "".into(),
                write: "".into(),
                stored_by_unit: false,
                after: None,
                recurs: false,
                fingerprint: false,
                removable: false,
                last_value: None,
                guard: None,
            })
            .into_iter()
            .collect(),
        health: vec![HealthCheck { address: [127, 0, 0, 1].into(), port: 1, probe: Probe::Tcp }],
        timeout: Duration::from_secs(1),
        identity: (*index == 2).then(|| Identity {
            files: vec![path(&2).to_string()],
            replaced: Vec::new(),
            kept_in: "/var/lib/kept".parse().unwrap(),
        }),
        tasks: None,
        gives_up_on_crashes: false,
        ends_tasks: None,
        image: None,
    };
    let indices: Vec<usize> = (0..PACKAGES.len()).filter(|index| wanted[*index]).collect();
    DesiredHost {
        host: name.parse().unwrap(),
        roles: indices.iter().map(|index| role(*index)).collect(),
        packages: indices.iter().map(package).collect(),
        files: files.iter().map(|(index, content)| (path(index), managed(content).into())).collect(),
        units: indices.iter().map(managed_unit).collect(),
        left: Vec::new(),
        policy: None,
        address: [127, 0, 0, 1].into(),
        blocks: BTreeMap::new(),
        system: Default::default(),
        flag_folders: Vec::new().into(),
        facts: Default::default(),
        looked_at: Vec::new(),
        holds_packages: true,
        scripts: Default::default(),
        keys: Vec::new(),
        kept_settings: Vec::new(),
        mirrors: None,
        mirrored: BTreeSet::new(),
        data: vec!["/var/lib/zookeeper".parse().unwrap()],
    }
}

/// The same on all three hosts.
pub(crate) fn all(files: &BTreeMap<u8, u8>, wanted: &[bool]) -> Vec<DesiredHost> {
    ["a", "b", "c"].iter().map(|name| desired(name, files, wanted)).collect()
}

/// Three hosts with three files each, some of which have another content.
pub(crate) fn three(changed: &[(u8, u8)]) -> Vec<DesiredHost> {
    let mut files = BTreeMap::from([(0, 0), (1, 0), (2, 0)]);
    files.extend(changed.iter().copied());
    all(&files, &[true, true, true])
}

pub(crate) fn path(index: &u8) -> HostPath {
    format!("/etc/file-{index}").parse().unwrap()
}

pub(crate) fn unit(index: usize) -> UnitName {
    format!("{}.service", PACKAGES[index]).parse().unwrap()
}

pub(crate) fn file(content: &str) -> MemoryFile {
    let owner = || "root".to_owned();
    MemoryFile { content: content.into(), owner: owner(), group: owner(), mode: "0644".parse().unwrap() }
}
