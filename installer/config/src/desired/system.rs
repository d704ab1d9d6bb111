//! Settings of a host's operating system besides packages, files and units: kernel, firewall, SELinux.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use model::diagnostic::InvalidValue;
use model::{HostPath, PortRange, SystemWord};

/// A setting of the operating system. Its text form appears in plans and receipts: `port 5050/tcp`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub enum SystemSetting {
    /// A kernel module is loaded.
    Module {
        /// Its name.
        name: String,
    },
    /// A kernel parameter has a certain value.
    Sysctl {
        /// Its name, separated by dots.
        key: String,
        /// Its value.
        value: String,
    },
    /// firewalld has an ipset of the networks that may connect to the cluster's ports.
    Access {
        /// The networks in ascending order, without overlaps. The list is empty in a receipt, the on-host record of
        /// what was installed.
        networks: Arc<[Ipv4Net]>,
    },
    /// firewalld accepts connections, in its runtime and permanent configuration.
    Open {
        /// What is accepted.
        what: Opening,
        /// The accepted clients.
        from: Caller,
    },
    /// A path and everything below it have an SELinux type.
    Label {
        /// The path.
        path: HostPath,
        /// The type, for example `bin_t`.
        kind: String,
    },
    /// SELinux is permissive: it logs violations instead of denying them.
    Permissive,
}

/// Connections that a firewall accepts. The text form is that of firewalld: `5050/tcp`, `4`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Opening {
    /// Connections to a port or a port range.
    Port {
        ports: PortRange,
        /// `tcp` or `udp`.
        protocol: String,
    },
    /// Traffic of an IP protocol other than TCP and UDP.
    Protocol {
        /// Its number, as in /etc/protocols.
        number: u8,
    },
}

/// The clients from which a firewall rule accepts connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caller {
    Everyone,
    /// The networks of [`SystemSetting::Access`].
    Cluster,
    Network(Ipv4Net),
}

impl SystemSetting {
    /// Whether the tool reverts the setting once no role requires it. The tool does so for firewall rules and SELinux
    /// labels.
    pub fn is_taken_back(&self) -> bool {
        matches!(self, Self::Access { .. } | Self::Open { .. } | Self::Label { .. })
    }

    /// Returns the setting in the form that is stored in the host's receipt.
    ///
    /// That form omits the networks of the firewalld ipset. They are not needed, because the ipset is deleted by name.
    /// They would also make every host's receipt change whenever a host is added to the cluster.
    #[must_use]
    pub fn for_receipt(&self) -> Self {
        match self {
            Self::Access { .. } => Self::Access { networks: Arc::default() },
            _ => self.clone(),
        }
    }

    /// Whether the setting is, or refers to, the firewalld ipset that the tool creates for the cluster's networks. Only
    /// the tool can have created such a setting.
    pub fn is_named_ours(&self) -> bool {
        matches!(self, Self::Access { .. } | Self::Open { from: Caller::Cluster, .. })
    }
}

impl Opening {
    /// The keyword that `firewall-cmd` options use for this kind of opening.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Port { .. } => "port",
            Self::Protocol { .. } => "protocol",
        }
    }
}

impl fmt::Display for Opening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Port { ports, protocol } => write!(f, "{ports}/{protocol}"),
            Self::Protocol { number } => write!(f, "{number}"),
        }
    }
}

/// Formats the client suffix of a firewall rule, such as "for the cluster"; empty for `Everyone`.
impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everyone => Ok(()),
            Self::Cluster => f.write_str(" for the cluster"),
            Self::Network(network) => write!(f, " for {network}"),
        }
    }
}

impl Caller {
    /// Splits `text` into the port or protocol and the accepted clients.
    fn split(text: &str) -> Option<(&str, Self)> {
        Some(match text.split_once(" for ") {
            None => (text, Self::Everyone),
            Some((what, "the cluster")) => (what, Self::Cluster),
            Some((what, network)) => (what, Self::Network(network.parse().ok()?)),
        })
    }
}

impl fmt::Display for SystemSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Module { name } => write!(f, "module {name}"),
            Self::Sysctl { key, value } => write!(f, "sysctl {key} = {value}"),
            Self::Access { networks } if networks.is_empty() => f.write_str("access for the cluster"),
            Self::Access { networks } => {
                f.write_str("access for")?;
                networks.iter().try_for_each(|network| write!(f, " {network}"))
            }
            Self::Open { what, from } => write!(f, "{} {what}{from}", what.kind()),
            Self::Label { path, kind } => write!(f, "label {kind} of {path}"),
            Self::Permissive => f.write_str("selinux permissive"),
        }
    }
}

impl FromStr for SystemSetting {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let word = |text: &str| text.parse::<SystemWord>().ok().map(String::from);
        let parse = || {
            let (kind, rest) = text.split_once(' ').filter(|(_, rest)| !rest.contains(char::is_control))?;
            Some(match kind {
                "module" => Self::Module { name: word(rest)? },
                "sysctl" => {
                    let (key, value) = rest.split_once(" = ")?;
                    Self::Sysctl { key: word(key)?, value: value.to_owned() }
                }
                "access" if rest == "for the cluster" => Self::Access { networks: Arc::default() },
                "access" => {
                    let networks = rest.strip_prefix("for ")?.split(' ').map(str::parse);
                    Self::Access { networks: networks.collect::<Result<_, _>>().ok()? }
                }
                "port" => {
                    let (port, from) = Caller::split(rest)?;
                    let (ports, protocol) = port.split_once('/')?;
                    let what = Opening::Port { ports: ports.parse().ok()?, protocol: word(protocol)? };
                    Self::Open { what, from }
                }
                "protocol" => {
                    let (number, from) = Caller::split(rest)?;
                    Self::Open { what: Opening::Protocol { number: number.parse().ok()? }, from }
                }
                "label" => {
                    let (kind, path) = rest.split_once(" of ")?;
                    Self::Label { path: path.parse().ok()?, kind: word(kind)? }
                }
                "selinux" if rest == "permissive" => Self::Permissive,
                _ => return None,
            })
        };
        parse().ok_or_else(|| {
            InvalidValue::new(
                format!("`{text}` is not a valid system setting"),
                "write a setting such as `port 5050/tcp`",
            )
        })
    }
}

model::stored_as_text!(SystemSetting);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_read_back() {
        for text in [
            "module xt_set",
            "sysctl net.ipv4.tcp_rmem = 4096 87380 6291456",
            "port 5050/tcp",
            "port 20001-29999/tcp",
            "port 5050/tcp for the cluster",
            "port 5051/tcp for 192.168.0.0/16",
            "protocol 4",
            "protocol 4 for the cluster",
            "access for the cluster",
            "access for 10.0.0.0/8 172.24.197.101/32",
            "label bin_t of /calico of old",
            "selinux permissive",
        ] {
            assert_eq!(text.parse::<SystemSetting>().unwrap().to_string(), text);
        }
        for bad in [
            "",
            "module",
            "port 5050",
            "port x/tcp",
            "port 9-8/tcp",
            "port 9/tcp for them",
            "access for ",
            "protocol 400",
            "label bin_t of calico",
            "selinux off",
            "module -r xt_set",
            "sysctl net.x = 1\nkernel.y = 2",
        ] {
            assert!(bad.parse::<SystemSetting>().is_err(), "{bad}");
        }
    }
}
