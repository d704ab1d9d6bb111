//! Checks that a host's disks have room for a restore, before it stops any service.

use std::collections::BTreeMap;

use bytesize::ByteSize;

use super::scope::Restoration;
use crate::plan::RoleData;
use config::resolve::ClusterHost;
use facts::finding::{Finding, Level};
use facts::{Answer, Question, STATE_DIR};
use model::HostName;
use transport::Command;

/// ZooKeeper and etcd allocate their logs 64 MiB at a time.
const RESERVE: u64 = 128 << 20;

/// The space that a restore takes on one host.
#[derive(Debug)]
pub struct Demand {
    /// The tool's own directory comes first. It gets the uploads, and the data that is moved aside.
    directories: Vec<Directory>,
}

#[derive(Debug)]
struct Directory {
    path: String,
    /// The paths that are moved aside.
    replaced: Vec<String>,
    /// The bytes that come from the backup.
    incoming: u64,
}

/// A line of `space.sh`, in bytes.
struct Measured {
    device: u64,
    free: u64,
    replaced: u64,
}

impl Measured {
    fn parse(line: &str) -> Option<Self> {
        let mut numbers = line.split(' ').map(|word| word.parse::<u64>().ok());
        let device = numbers.next()??;
        let mut bytes = || numbers.next()??.checked_mul(1024);
        Some(Self { device, free: bytes()?, replaced: bytes()? })
    }
}

impl<'a> Restoration<'a> {
    /// Returns `None` for a host whose data stays.
    pub fn demand(&self, host: &'a ClusterHost) -> Option<Demand> {
        let mut directories =
            vec![Directory { path: STATE_DIR.to_owned(), replaced: Vec::new(), incoming: 0 }];
        for (role, own) in self.restored_on(host) {
            // A member that joins gets as much from its peer.
            let any = self.manifest.parts.iter().find(|part| part.role == role.name);
            let incoming = *self.unpacked.get(&own.map(|(part, _)| part).or(any)?.name())?;
            directories[0].incoming += own.map_or(0, |(_, (content, _))| content.size() + incoming);
            // Only the role's script knows how it divides the data, so each directory must have room for all of it.
            for (path, replaced) in RoleData::new(self.cluster, host, role).by_directory() {
                directories.push(Directory { path: path.to_string(), replaced, incoming });
            }
        }
        (directories.len() > 1).then_some(Demand { directories })
    }
}

impl Demand {
    /// The query that measures the directories.
    pub fn question(&self) -> Question {
        let call = |it: &Directory| Command::new("measure").arg(&it.path).args(&it.replaced).to_shell();
        let calls: Vec<String> = self.directories.iter().map(call).collect();
        Question::Script([include_str!("space.sh"), &calls.join("\n")].concat())
    }

    /// Reports each file system that is too full.
    pub fn findings(&self, host: &HostName, answer: &Answer) -> Vec<Finding> {
        let finding = |level, seen: String| Finding::new("disk-space", Some(host), level, seen);
        let measured: Vec<Measured> =
            answer.text().unwrap_or_default().lines().map_while(Measured::parse).collect();
        if measured.len() != self.directories.len() {
            let unknown = finding(Level::Warned, "cannot measure the space for the restored data".to_owned());
            return vec![
                unknown.with_remedy("Check with `df` that the disks have room for the old and the new data."),
            ];
        }
        let mut findings = BTreeMap::new();
        for (Directory { path, .. }, Measured { device, free, .. }) in self.directories.iter().zip(&measured)
        {
            let needed = self.needed(*device, &measured);
            if needed > *free {
                let [free, needed] = [*free, needed].map(|bytes| ByteSize(bytes).display().iec());
                let seen = format!(
                    "the file system of {path} has {free} free, but the restore needs up to {needed}"
                );
                let remedy = format!(
                    "Free some space, for example in {STATE_DIR}/backup and {STATE_DIR}/transfer. To try \
                     anyway, pass `--skip-check disk-space`."
                );
                findings.entry(device).or_insert(finding(Level::Failed, seen).with_remedy(remedy));
            }
        }
        findings.into_values().collect()
    }

    fn needed(&self, device: u64, measured: &[Measured]) -> u64 {
        let replaced = |is_here: bool| {
            let those = measured.iter().filter(|it| (it.device == device) == is_here);
            those.map(|it| it.replaced).fold(0, u64::saturating_add)
        };
        let here = self.directories.iter().zip(measured).filter(|(_, it)| it.device == device);
        let incoming = here.map(|(directory, _)| directory.incoming).fold(RESERVE, u64::saturating_add);
        // A move within one file system neither takes nor frees space.
        match device == measured[0].device {
            true => incoming.saturating_add(replaced(false)),
            false => incoming.saturating_sub(replaced(true)),
        }
    }
}
