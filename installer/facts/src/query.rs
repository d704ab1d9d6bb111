//! The query for the facts of a host.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::LazyLock;
use std::time::Duration;

use config::desired::{BlockText, DesiredHost, HealthCheck, HostFact, Setting, SystemSetting};
use config::shell::{BLOCK, HOLD, called_once, joined};
use model::{Digest, HostPath, PackageName, PortRange, UnitName};
use transport::Command;

use super::questions::{Functions, script_record};
use super::{Nonce, Question, ZONE_SCRIPT, questions, records};

const ENVIRONMENT: &str = include_str!("environment.sh");
const MOUNTS: &str = include_str!("mounts.sh");
const SYSTEM_SCRIPT: &str = include_str!("system.sh");
const RECEIPT_SCRIPT: &str = include_str!("receipt.sh");
const UNITS: &str = include_str!("units.sh");
const GATHER: &str = include_str!("gather.sh");

/// The complete shell script that gathers a host's state: `gather.sh` and the helper functions that it calls.
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    joined([
        records::SCRIPT,
        RECEIPT_SCRIPT,
        ZONE_SCRIPT,
        SYSTEM_SCRIPT,
        ENVIRONMENT,
        MOUNTS,
        UNITS,
        HOLD,
        BLOCK,
        GATHER,
    ])
});

/// The operating system's units that the checks need.
const SYSTEM_UNITS: &[&str] = &["firewalld.service", "NetworkManager.service"];

/// The base timeout for gathering facts. The timeouts of scripts and health checks are added to this value. Gathering
/// normally takes a second, but can take much longer on a loaded host.
const LIMIT: Duration = Duration::from_secs(3 * 60);

/// The timeout for a script that reads a service setting or a host fact.
pub(super) const SCRIPT_LIMIT: Duration = Duration::from_secs(10);

/// The facts query for one host, which takes a single round trip.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FactsQuery {
    /// The packages to look up.
    pub packages: Vec<PackageName>,
    /// The files with their expected digests; the content is returned only if the digest differs.
    pub files: BTreeMap<HostPath, Option<Digest>>,
    /// The units to look up.
    pub units: Vec<UnitName>,
    /// The files that contain a managed block (a section that the tool maintains), each with the block's expected
    /// content. A block's actual content is returned only if it differs.
    pub blocks: BTreeMap<HostPath, BlockText>,
    /// The host's address, which determines its firewall zone, and the operating system settings to look up.
    pub system: Option<(std::net::IpAddr, Vec<SystemSetting>)>,
    pub probes: Vec<HealthCheck>,
    /// The settings to read from services that keep them in their own data, such as Calico's address pool.
    pub settings: Vec<Setting>,
    /// The flag directories whose files to list. A program reads every file in such a directory as an option.
    pub flag_folders: Vec<HostPath>,
    /// The data directories whose free space and mounts to look up.
    pub data: Vec<HostPath>,
    /// The additional scripts to run on the host. Each prints one named value (a fact). Most are defined in role files.
    pub facts: Vec<HostFact>,
    /// How long the host sleeps before gathering the facts.
    pub pause: Duration,
    /// Whether to read the host's receipt. The state of every package, file and unit in the receipt is then gathered
    /// too.
    pub with_receipt: bool,
    /// The ports whose listening processes to look up. This lookup is slower than all the others.
    pub ports: Vec<PortRange>,
}

impl FactsQuery {
    /// The query for the facts that a plan for `desired` needs.
    pub fn about(desired: &DesiredHost) -> Self {
        let mut packages: Vec<PackageName> =
            desired.packages.iter().map(|package| package.name.clone()).collect();
        let others = desired.looked_at.iter().filter(|name| !packages.contains(name)).cloned();
        packages.extend(others.collect::<Vec<_>>());
        let keys = super::keys::facts().filter(|_| !desired.keys.is_empty());
        let mirror = if desired.mirrored.is_empty() { None } else { super::mirror::fact() };
        let own = desired.units.iter().map(|unit| &unit.name);
        let units = own.chain(desired.files.values().filter_map(|file| file.only_with.as_ref()));
        let identities = desired.units.iter().filter_map(|unit| unit.identity.as_ref());
        let stored = identities.map(|identity| (identity.kept_in.clone(), None));
        let files = desired.files.iter().map(|(path, file)| (path.clone(), Some(file.digest())));
        Self {
            packages,
            files: stored.chain(files).collect(),
            units: units.cloned().collect(),
            blocks: desired
                .blocks
                .iter()
                .map(|(path, block)| (path.clone(), block.content.clone()))
                .collect(),
            system: Some((desired.address, desired.system.to_vec())),
            probes: desired.units.iter().flat_map(|unit| unit.health.iter().cloned()).collect(),
            settings: desired.units.iter().flat_map(|unit| unit.settings.iter().cloned()).collect(),
            flag_folders: desired.flag_folders.iter().map(|directory| directory.path.clone()).collect(),
            facts: desired
                .facts
                .iter()
                .cloned()
                .chain(keys)
                .chain(mirror)
                .chain(super::data::fact(&desired.data))
                .collect(),
            data: desired.data.clone(),
            pause: Duration::ZERO,
            with_receipt: true,
            ports: Vec::new(),
        }
    }

    /// Returns a reduced query that is enough to confirm that a host needs no more changes to match `desired`. Role
    /// files define scripts that print values about the host. The reduced query runs such a script only if a plan step
    /// depends on its value.
    pub fn confirming(desired: &DesiredHost) -> Self {
        let images = desired.units.iter().filter_map(|unit| Some(&unit.image.as_ref()?.digest));
        let members = desired.units.iter().filter_map(|unit| Some(&unit.first_start.as_ref()?.fact));
        let needed: Vec<_> = images.chain(members).collect();
        let mut query = Self::about(desired);
        query.facts.retain(|fact| needed.contains(&&fact.name) || !desired.facts.contains(fact));
        query
    }

    /// If the facts for `earlier` answer this query except for the contents of some files, returns those files.
    pub fn files_beyond(&self, earlier: &Self) -> Option<Vec<HostPath>> {
        let Self { packages, files, settings, .. } = earlier.clone();
        let is_answered = self.packages.iter().all(|package| packages.contains(package))
            && self.settings.iter().all(|setting| settings.contains(setting))
            && self.files.keys().eq(files.keys())
            && *earlier == Self { packages, files, settings, ..self.clone() };
        let others = self.files.iter().filter(|(path, digest)| earlier.files.get(*path) != Some(digest));
        is_answered.then(|| others.map(|(path, _)| path.clone()).collect())
    }

    /// The names of the systemd units whose state this query looks up.
    pub(super) fn units(&self) -> impl Iterator<Item = &str> {
        let of_system = if self.with_receipt { SYSTEM_UNITS } else { &[] };
        self.units.iter().map(UnitName::as_str).chain(of_system.iter().copied())
    }

    /// The command for the query. Its output is framed by `nonce`.
    pub fn command(&self, nonce: &Nonce) -> Command {
        let pause = self.pause.as_secs_f32().to_string();
        let extent = if self.with_receipt { "all" } else { "only" };
        let probes: Vec<Question> = self.probes.iter().map(Question::of_health).collect();
        let (records, questions) = (self.records(), self.questions(&probes));
        let limit = LIMIT + self.pause + Question::longest(&probes).max(SCRIPT_LIMIT);
        Command::script(&SCRIPT, [pause.as_str(), extent])
            .args([records.len().to_string(), questions.len().to_string()])
            .arg(if questions.is_empty() { "" } else { questions::ASK.as_str() })
            .stdin(format!("{nonce}\n{records}{questions}"))
            .limit(limit)
            .long_answer()
    }

    /// The input records for `gather.sh`.
    fn records(&self) -> String {
        let mut text = String::new();
        for package in &self.packages {
            let _ = writeln!(text, "package\t{package}");
        }
        for unit in self.units() {
            let _ = writeln!(text, "unit\t{unit}");
        }
        if !self.files.is_empty() {
            // The shell splits one long record much faster than it collects many short ones.
            let (mut paths, mut digests) = (String::new(), String::new());
            for (path, digest) in &self.files {
                let digest = digest.map_or_else(|| "-".to_owned(), |digest| digest.to_string());
                let _ = write!(paths, "\t{path}");
                let _ = write!(digests, "\t{digest}  {path}");
            }
            let _ = writeln!(text, "files{paths}\ndigests{digests}");
        }
        for path in &self.flag_folders {
            let _ = writeln!(text, "flags\t{path}");
        }
        for path in &self.data {
            let _ = writeln!(text, "data\t{path}");
        }
        for (path, block) in &self.blocks {
            let _ = writeln!(text, "block\t{path}\t{}", block.digest());
        }
        if !self.ports.is_empty() {
            // Ports are in hexadecimal, as in the kernel's socket tables.
            let ports = self.ports.iter().flat_map(|ports| ports.all()).map(|port| format!("{port:04X}"));
            let _ = writeln!(text, "ports\t{}", ports.collect::<Vec<_>>().join("|"));
        }
        if let Some((address, settings)) = &self.system {
            text.push_str(&system_records(*address, settings));
        }
        text
    }

    /// The input records for `questions.sh`.
    fn questions(&self, probes: &[Question]) -> String {
        let of_probes = probes.iter().filter_map(|probe| match probe {
            Question::Script(script) => Some(script.as_str()),
            _ => None,
        });
        let of_settings = self.settings.iter().map(|setting| &*setting.read);
        let scripts = of_probes.chain(of_settings).chain(self.facts.iter().map(|fact| &*fact.script));
        let mut functions = Functions::default();
        let mut text = shared_records(scripts) + &Question::records(probes, &mut functions);
        for setting in &self.settings {
            let script = setting.script(functions.take_from(&setting.read));
            text += &script_record("setting", &setting.name, SCRIPT_LIMIT, &script);
        }
        for HostFact { name, script, .. } in &self.facts {
            text += &script_record("value", name, SCRIPT_LIMIT, functions.take_from(script));
        }
        functions.record() + &text
    }
}

/// Finds the shell functions that more than one of the `scripts` calls through the helper `once`. Returns an input
/// record for each such function, so that the scripts share the result of a single call.
fn shared_records<'a>(scripts: impl Iterator<Item = &'a str>) -> String {
    let mut calls: BTreeMap<&str, usize> = BTreeMap::new();
    scripts.flat_map(called_once).for_each(|name| *calls.entry(name).or_default() += 1);
    calls.into_iter().filter(|(_, count)| *count > 1).flat_map(|(name, _)| ["shared\t", name, "\n"]).collect()
}

/// Returns the input records that make `gather.sh` look up operating system settings.
fn system_records(address: std::net::IpAddr, settings: &[SystemSetting]) -> String {
    // Always send the host's address, which makes the script query the firewall. Even if the inventory opens no port
    // now, earlier runs may have opened some.
    let mut text = format!("address\t{address}\n");
    for setting in settings {
        let _ = match setting {
            SystemSetting::Module { name } => writeln!(text, "module\t{name}"),
            SystemSetting::Sysctl { key, .. } => writeln!(text, "sysctl\t{key}"),
            SystemSetting::Label { path, kind } => writeln!(text, "label\t{kind} {path}"),
            SystemSetting::Access { .. } | SystemSetting::Open { .. } | SystemSetting::Permissive => Ok(()),
        };
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::receipt::Receipt;
    use model::Nevra;

    #[test]
    fn earlier_facts_are_reused_only_if_nothing_but_contents_differs() {
        let query = |contents: [&str; 2]| FactsQuery {
            packages: vec!["mesos".parse().unwrap()],
            files: BTreeMap::from_iter(
                ["/a", "/b"]
                    .map(|path| path.parse().unwrap())
                    .into_iter()
                    .zip(contents.map(Digest::of).map(Some)),
            ),
            ..FactsQuery::default()
        };
        let (earlier, later) = (query(["a", "b"]), query(["a", "c"]));
        assert_eq!(later.files_beyond(&earlier), Some(vec!["/b".parse().unwrap()]));
        for other in [
            FactsQuery { packages: vec!["etcd".parse().unwrap()], ..later.clone() },
            FactsQuery { units: vec!["etcd.service".parse().unwrap()], ..later.clone() },
            FactsQuery { files: BTreeMap::new(), ..later },
        ] {
            assert_eq!(other.files_beyond(&earlier), None, "{other:?}");
        }
    }

    /// The script extracts all names from a receipt, and no other text.
    #[test]
    fn the_script_reads_the_receipt_that_the_tool_writes() {
        let mut receipt = Receipt::new("cluster.service", "host.service".parse().unwrap());
        receipt.roles.push("etcd".parse().unwrap());
        let package: Nevra = "mesos-0.28.2-1.x86_64".parse().unwrap();
        receipt.packages.insert(package.name.clone(), package);
        let (file, other, block): (HostPath, HostPath, HostPath) =
            ("/etc/a b".parse().unwrap(), "/etc/c".parse().unwrap(), "/etc/hosts".parse().unwrap());
        receipt.files = [&file, &other].map(|path| (path.clone(), Digest::of(path.as_str()))).into();
        receipt.units = vec!["mesos-slave.service".parse().unwrap(), "etcd.service".parse().unwrap()];
        receipt.readers.insert(file.clone(), receipt.units.clone());
        receipt.units.push(r"srv-a\x2db.mount".parse().unwrap());
        receipt.found.insert("docker".parse().unwrap(), true);
        receipt.settings.insert("ip-pool".parse().unwrap(), "192.168.0.0/16 - of /x".to_owned());
        receipt.blocks.push(block);
        receipt.data.insert("/var/lib/docker".parse().unwrap(), true);
        receipt.mounts.insert("/var/lib/docker".parse().unwrap(), ["/var".parse().unwrap()].into());
        receipt.system = vec![
            SystemSetting::Label { path: "/calico".parse().unwrap(), kind: "bin_t".to_owned() },
            SystemSetting::Module { name: "xt_set".to_owned() },
        ];
        let written = tempfile::NamedTempFile::new().unwrap();
        fs_err::write(written.path(), receipt.to_text()).unwrap();
        let script = format!("{RECEIPT_SCRIPT}\nnamed \"$0\" | sort -u");
        let output =
            std::process::Command::new("sh").arg("-c").arg(script).arg(written.path()).output().unwrap();
        let entries = String::from_utf8(output.stdout).unwrap();
        insta::assert_snapshot!(entries.replace('\t', " = "), @r"
        block = /etc/hosts
        file = /etc/a b
        file = /etc/c
        label = bin_t /calico
        package = mesos
        role = etcd
        unit = etcd.service
        unit = mesos-slave.service
        unit = srv-a\x2db.mount
        ");
    }
}
