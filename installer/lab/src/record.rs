//! The lab's state file, `lab.json`, which lists the hosts. This module also assigns their IP addresses.

use std::net::Ipv4Addr;

use camino::Utf8Path;
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use super::Error;
use super::names::LabId;
use model::diagnostic::suggestion;
use model::{Digest, Format, HostName};

/// The format version of the state file `lab.json`.
const FORMAT: Format = Format(1);

/// The offset of the first host's IP address within the subnet. The bridge has offset 1.
const FIRST_HOST: u32 = 101;

/// The role of a lab host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// A master, which runs the cluster's management services.
    Master,
    /// An agent, which runs tasks.
    Agent,
}

impl Role {
    /// The role's name in an inventory, also the prefix of host names.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Master => "master",
            Role::Agent => "agent",
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Host {
    pub(super) name: HostName,
    pub(super) role: Role,
    pub(super) address: Ipv4Addr,
    /// The content of the host's `/etc/machine-id`.
    pub(super) machine_id: String,
    /// The host's public SSH host key; `None` until the host is prepared.
    pub(super) host_key: Option<String>,
}

/// The state of a lab, stored in its directory as `lab.json`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Record {
    #[serde(default)]
    format: u32,
    pub(super) id: LabId,
    pub(super) subnet: Ipv4Net,
    pub(super) hosts: Vec<Host>,
    /// The digest of the inventory as `lab up` wrote it, used to detect later edits by the user.
    pub(super) inventory: Option<Digest>,
}

impl Record {
    /// A new lab without hosts.
    pub(super) fn new(id: LabId, subnet: Ipv4Net) -> Self {
        Self { format: FORMAT.0, id, subnet: subnet.trunc(), hosts: Vec::new(), inventory: None }
    }

    /// Loads the lab's state file; `None` if the file does not exist.
    ///
    /// # Errors
    ///
    /// The file cannot be read or is invalid.
    pub(super) fn load(path: &Utf8Path) -> Result<Option<Self>, Error> {
        match fs_err::read(path) {
            Ok(bytes) => {
                FORMAT
                    .of_json(&bytes)
                    .map_err(|later| Error::LaterRecord { path: path.to_owned(), later })?;
                let record = serde_json::from_slice(&bytes)
                    .map_err(|source| Error::Record { path: path.to_owned(), source })?;
                Ok(Some(Self { format: FORMAT.0, ..record }))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(Error::io("reading the lab's state file")(error)),
        }
    }

    /// Writes the lab's state file atomically.
    ///
    /// # Errors
    ///
    /// The file cannot be written.
    pub(super) fn save(&self, path: &Utf8Path) -> Result<(), Error> {
        let text = serde_json::to_vec_pretty(self)
            .map_err(|source| Error::Record { path: path.to_owned(), source })?;
        local::replace(path, &text, 0o644).map_err(Error::io(format!("writing {path}")))
    }

    /// The bridge's address: the first of the subnet.
    pub(super) fn gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.subnet.network()).saturating_add(1))
    }

    /// Adds hosts until the lab has at least `masters` masters and `agents` agents.
    ///
    /// Existing hosts keep their names and addresses. In a new lab the masters get the lowest addresses.
    ///
    /// # Errors
    ///
    /// The subnet is too small, or the number of masters is even.
    pub(super) fn grow(&mut self, masters: usize, agents: usize) -> Result<(), Error> {
        for (role, wanted) in [(Role::Master, masters), (Role::Agent, agents)] {
            for number in 1..=wanted {
                let name = format!("{}-{number}", role.as_str());
                if self.hosts.iter().any(|host| host.name.as_str() == name) {
                    continue;
                }
                let address = self.next_address().ok_or_else(|| Error::SubnetTooSmall {
                    subnet: self.subnet,
                    hosts: masters + agents,
                    first: self.place(FIRST_HOST),
                })?;
                let Ok(name) = name.parse() else { continue };
                let machine_id = random_id()?;
                self.hosts.push(Host { name, role, address, machine_id, host_key: None });
            }
        }
        if self.hosts.is_empty() {
            return Err(Error::NoHosts);
        }
        let masters = self.hosts.iter().filter(|host| host.role == Role::Master).count();
        if masters > 0 && masters.is_multiple_of(2) {
            return Err(Error::EvenMasters { masters });
        }
        Ok(())
    }

    /// Finds a host by name.
    ///
    /// # Errors
    ///
    /// The host does not exist; the error suggests a name.
    pub(super) fn host(&self, name: &str, dir: &Utf8Path) -> Result<&Host, Error> {
        self.hosts.iter().find(|host| host.name.as_str() == name).ok_or_else(|| Error::UnknownHost {
            dir: dir.to_owned(),
            name: name.to_owned(),
            help: suggestion(name, "hosts", self.hosts.iter().map(|host| host.name.as_str())),
        })
    }

    fn place(&self, place: u32) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.subnet.network()).saturating_add(place))
    }

    /// The IP address for the next new host; `None` if the subnet has no addresses left.
    fn next_address(&self) -> Option<Ipv4Addr> {
        let last = self.hosts.iter().map(|host| host.address).max();
        let next = last
            .map_or_else(|| self.place(FIRST_HOST), |last| Ipv4Addr::from(u32::from(last).wrapping_add(1)));
        (self.subnet.contains(&next) && next != self.subnet.broadcast()).then_some(next)
    }
}

/// 32 random hexadecimal digits from the kernel.
///
/// # Errors
///
/// `/proc` is not mounted.
pub(super) fn random_id() -> Result<String, Error> {
    let text = fs_err::read_to_string("/proc/sys/kernel/random/uuid")
        .map_err(Error::io("generating a random ID"))?;
    Ok(text.chars().filter(char::is_ascii_hexdigit).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    fn record(subnet: &str) -> Record {
        Record::new(LabId::of(Utf8Path::new("/lab")), subnet.parse().unwrap())
    }

    fn table(record: &Record) -> Vec<String> {
        record.hosts.iter().map(|host| format!("{} {}", host.name, host.address)).collect()
    }

    /// Commit d61056f needs no fixture, because it wrote the same format as the first release.
    #[test]
    fn the_records_of_releases_open_whole() {
        for release in ["3458756", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"] {
            let path = Utf8Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(format!("../cli/tests/stored/{release}/lab.json"));
            let mut written: serde_json::Value =
                serde_json::from_slice(&fs_err::read(&path).unwrap()).unwrap();
            written["format"] = 1.into();
            assert_eq!(serde_json::json!(Record::load(&path).unwrap()), written);
        }
    }

    #[test]
    fn masters_come_first() {
        let mut record = record("172.24.197.0/24");
        record.grow(1, 2).unwrap();
        assert_eq!(
            table(&record),
            ["master-1 172.24.197.101", "agent-1 172.24.197.102", "agent-2 172.24.197.103"]
        );
        assert_eq!(record.gateway().to_string(), "172.24.197.1");
    }

    #[test]
    fn hosts_that_are_there_keep_their_addresses() {
        let mut record = record("172.24.197.0/24");
        record.grow(1, 1).unwrap();
        let before = record.hosts[1].machine_id.clone();
        record.grow(3, 0).unwrap();
        record.grow(1, 0).unwrap();
        assert_eq!(
            table(&record),
            [
                "master-1 172.24.197.101",
                "agent-1 172.24.197.102",
                "master-2 172.24.197.103",
                "master-3 172.24.197.104"
            ]
        );
        assert_eq!(record.hosts[1].machine_id, before);
    }

    #[test]
    fn a_subnet_has_an_end() {
        let error = record("10.1.2.0/25").grow(3, 30).unwrap_err();
        insta::assert_snapshot!(error.explanation(), @r"
        the subnet 10.1.2.0/25 is too small for 33 hosts, because the lab assigns addresses from 10.1.2.101 upward
        choose a larger subnet with --subnet
        ");
        assert!(record("10.1.2.0/25").grow(3, 23).is_ok(), "the last usable address is 10.1.2.126");
    }

    #[test]
    fn masters_are_an_odd_number() {
        let mut record = record("172.24.197.0/24");
        insta::assert_snapshot!(record.clone().grow(2, 0).unwrap_err().explanation(), @r"
        the number of masters must be odd, but is 2: an even number adds no fault tolerance
        pass an odd number to --masters, for example 1 or 3
        ");
        record.grow(1, 0).unwrap();
        assert!(record.clone().grow(2, 1).is_err(), "an inventory that is there grows, and would be refused");
        assert!(record.clone().grow(3, 0).is_ok());
    }

    #[test]
    fn an_unknown_name_gets_a_suggestion() {
        let mut record = record("172.24.197.0/24");
        record.grow(1, 1).unwrap();
        insta::assert_snapshot!(record.host("agnet-1", Utf8Path::new(".lab")).unwrap_err().explanation(), @"
        the lab in .lab has no host `agnet-1`
        did you mean `agent-1`?
        ");
        insta::assert_snapshot!(record.host("db", Utf8Path::new(".lab")).unwrap_err().explanation(), @"
        the lab in .lab has no host `db`
        the hosts are `agent-1` and `master-1`
        ");
    }
}
