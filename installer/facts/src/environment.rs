//! Host facts for the preflight checks: listening ports, networks, kernel modules, and the files in flag directories. A
//! flag directory is one in which a program reads every file as an option, such as `/etc/mesos-slave`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;

use super::records::Record;
use super::{Mounts, ParseFactsError, mounts};

/// The host facts that the preflight checks use, such as listening ports and kernel modules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment {
    pub listeners: Vec<Listener>,
    /// The files in flag directories, in which a program reads every file as an option.
    pub flag_files: Vec<String>,
    /// The read-only paths: files that the tool manages but root cannot replace, and directories (with a trailing `/`)
    /// that root cannot write to.
    pub read_only: Vec<String>,
    /// The mounts that the requested data directories depend on.
    pub mounts: Mounts,
    /// The networks of the host's interfaces.
    pub networks: Vec<Network>,
    /// The source address of the tool's SSH connection, as the host sees it.
    pub ssh_client: Option<IpAddr>,
    pub name_servers: Vec<IpAddr>,
    /// The units and drop-ins that apply to the roles' units, but are not the tool's.
    pub foreign_unit_files: Vec<String>,
    /// The availability of each kernel module that the query requested.
    pub modules: BTreeMap<String, ModuleState>,
}

/// A port with a listening process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// Whether the socket is UDP rather than TCP.
    pub udp: bool,
    /// The local IP address that the socket is bound to.
    pub address: String,
    pub port: u16,
    /// The listening process, if the host can determine it.
    pub process: Option<Process>,
}

impl Listener {
    /// Whether this socket keeps another program from binding its port at `address`.
    pub fn occupies(&self, address: IpAddr) -> bool {
        let Ok(own) = self.address.parse().map(|own: IpAddr| own.to_canonical()) else { return true };
        own == address || own.is_unspecified() || address.is_unspecified()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process {
    pub id: u32,
    pub name: String,
    /// The systemd unit or container, derived from the process's cgroup.
    pub unit: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Network {
    pub interface: String,
    /// The interface's address with the network's prefix length.
    pub address: IpNet,
}

/// The availability of a kernel module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleState {
    Loaded,
    /// The module can be loaded, or is built into the kernel.
    Available,
    /// The host's configuration prevents loading the module.
    Forbidden,
    /// The installed kernel does not include the module.
    Missing,
    /// The host has no list of its kernel's modules.
    Unknown,
}

/// Collects the output records of the host script `environment.sh`.
#[derive(Debug, Default)]
pub(super) struct Reader {
    environment: Environment,
    /// The sockets from the kernel's tables, each with its inode.
    sockets: Vec<(u64, Listener)>,
    /// The ID of the owning process, by socket inode.
    holders: BTreeMap<u64, u32>,
    processes: BTreeMap<u32, Process>,
}

impl Reader {
    /// Reads one record.
    ///
    /// # Errors
    /// The record is invalid or of an unknown kind.
    pub(super) fn record(&mut self, record: &mut Record<'_>) -> Result<(), ParseFactsError> {
        match record.kind {
            "socket" => {
                let (table, local, inode) = (record.text()?, record.text()?, record.parsed()?);
                let (address, port) =
                    parse_socket_address(&local).ok_or_else(|| record.wrong("invalid socket address"))?;
                let udp = table.starts_with("udp");
                self.sockets.push((inode, Listener { udp, address, port, process: None }));
            }
            "holder" => drop(self.holders.insert(record.parsed()?, record.parsed()?)),
            "process" => {
                let (id, name, group) = (record.parsed()?, record.text()?, record.text()?);
                self.processes.insert(id, Process { id, name, unit: unit_of(&group) });
            }
            "flag-file" => self.environment.flag_files.push(record.text()?),
            "unit-file" => self.environment.foreign_unit_files.push(record.text()?),
            "ssh-client" => self.environment.ssh_client = record.text()?.parse().ok(),
            "name-server" => self.environment.name_servers.extend(record.text()?.parse::<IpAddr>()),
            "read-only" => self.environment.read_only.push(record.text()?),
            "mount" => mounts::read(record, &mut self.environment.mounts)?,
            "network" => {
                let interface = record.text()?;
                // Point-to-point links have an address without a network.
                if let Ok(address) = record.text()?.parse() {
                    self.environment.networks.push(Network { interface, address });
                }
            }
            _ => return Err(record.wrong("unexpected record type")),
        }
        Ok(())
    }

    /// Records the state of a kernel module, as reported by `system.sh`.
    pub(super) fn module(&mut self, name: String, state: &str) {
        let state = match state {
            "loaded" => ModuleState::Loaded,
            "built-in" | "available" => ModuleState::Available,
            "forbidden" => ModuleState::Forbidden,
            "missing" => ModuleState::Missing,
            _ => ModuleState::Unknown,
        };
        self.environment.modules.insert(name, state);
    }

    /// Matches each socket with its process, and returns the collected ports, networks and other details of the host.
    pub(super) fn end(self) -> Environment {
        let Self { mut environment, sockets, holders, processes } = self;
        environment.listeners.extend(sockets.into_iter().map(|(inode, listener)| Listener {
            process: holders.get(&inode).and_then(|id| processes.get(id)).cloned(),
            ..listener
        }));
        environment
    }
}

/// Returns the systemd unit that a cgroup belongs to, which is the first path component that is not a slice.
///
/// Deeper components are ignored. The unit's owner chooses their names, and could use them to impersonate another
/// service.
fn unit_of(group: &str) -> Option<String> {
    let mut parts = group.split('/').filter(|part| !part.is_empty() && !part.ends_with(".slice"));
    parts.next().map(ToOwned::to_owned)
}

/// Parses an address in `/proc/net/tcp`, such as `0100007F:13BA`. The hexadecimal digits may be upper or lower case.
fn parse_socket_address(local: &str) -> Option<(String, u16)> {
    let (address, port) = local.rsplit_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    // The kernel prints addresses in the machine's byte order, which is little-endian on all supported architectures.
    let number = |digits| Some(u32::from_str_radix(digits?, 16).ok()?.to_le_bytes());
    let address = match address.len() {
        8 => IpAddr::from(number(Some(address))?),
        32 => {
            let mut bytes = [0; 16];
            for (at, part) in bytes.as_chunks_mut::<4>().0.iter_mut().enumerate() {
                part.copy_from_slice(&number(address.get(at * 8..at * 8 + 8))?);
            }
            IpAddr::from(bytes)
        }
        _ => return None,
    };
    Some((address.to_string(), port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{Nonce, records};

    fn read(text: &str) -> Result<Environment, ParseFactsError> {
        let nonce = Nonce::new(1);
        let mut reader = Reader::default();
        for mut record in records(&format!("begin\t{nonce}\n{text}\nend\t{nonce}\t0\n"), &nonce)? {
            reader.record(&mut record)?;
        }
        Ok(reader.end())
    }

    #[test]
    fn the_kernels_tables_are_read_in_either_case() {
        for port in ["13BA", "13ba", "13Ba"] {
            let environment = read(&format!(
                "socket\ttcp\t0100007F:{port}\t991\nholder\t991\t42\nprocess\t42\tnc\t/system.slice/squatter.service\n\
                 socket\tudp6\t00000000000000000000000001000000:0035\t5"
            ));
            let environment = environment.unwrap();
            let first = &environment.listeners[0];
            assert_eq!((first.port, first.address.as_str(), first.udp), (5050, "127.0.0.1", false));
            let unit = Some("squatter.service".to_owned());
            assert_eq!(first.process, Some(Process { id: 42, name: "nc".to_owned(), unit }));
            let second = &environment.listeners[1];
            assert_eq!((second.port, second.address.as_str(), second.udp), (53, "::1", true));
        }
    }

    #[test]
    fn a_user_cannot_call_a_group_like_a_service() {
        let unit = |group| unit_of(group).unwrap_or_default();
        assert_eq!(unit("/system.slice/system-a.slice/a@1.service/sub"), "a@1.service");
        let forged = "/user.slice/user-1000.slice/user@1000.service/app.slice/mesos-master.service";
        assert_eq!(unit(forged), "user@1000.service");
        assert_eq!(unit("/docker/0123"), "docker");
        assert_eq!(unit("/"), "");
    }

    #[test]
    fn networks_and_flags_are_read() {
        let environment = read("network\teth0\t10.0.0.5/24\nflag-file\t/etc/web.d/isolation~");
        let environment = environment.unwrap();
        assert_eq!(environment.networks[0].address.to_string(), "10.0.0.5/24");
        assert_eq!(environment.flag_files, ["/etc/web.d/isolation~"]);
        assert!(read("anything\telse").is_err());
    }
}
