//! The state of a host's operating system, and whether a desired setting (such as a sysctl or an open port) is in
//! effect there.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::Ipv4Net;

use super::ParseFactsError;
use super::records::Record;

use config::desired::{Caller, Opening, SystemSetting};
use model::{HostPath, PortRange};

/// The state of the operating system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct System {
    /// Whether the host is a container, which shares its kernel with others.
    pub container: bool,
    /// The requested kernel modules that are loaded or built in.
    pub modules: BTreeSet<String>,
    /// The requested kernel parameters that exist.
    pub sysctls: BTreeMap<String, Sysctl>,
    /// The SELinux types of the requested paths. A path that does not exist yet is included if SELinux can assign it a
    /// type in advance.
    pub labels: BTreeMap<HostPath, String>,
    /// Maps each requested SELinux type, which may be an alias, to the primary name of that type.
    pub primary_types: BTreeMap<String, String>,
    /// The requested SELinux types that are missing from the policy.
    pub unknown_types: BTreeSet<String>,
    /// The SELinux mode, or `None` if SELinux is disabled.
    pub selinux: Option<SeLinux>,
    /// The accepted ports and protocols, if firewalld runs.
    pub firewall: Option<Firewall>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sysctl {
    /// The parameter's value. Multiple values are separated by spaces.
    pub value: String,
    /// Whether root can change it, which containers do not always allow.
    pub writable: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeLinux {
    /// Whether it is enforcing now.
    pub enforcing: bool,
    /// Whether it is enforcing after the next boot.
    pub enforcing_at_boot: bool,
}

/// The ports, port ranges and protocols that firewalld accepts in the zone of the host's address, in firewalld's
/// notation. An entry restricted to a source has the suffix `@SOURCE`, where the source is a network or [`ACCESS_SET`].
/// The networks in that ipset are separate entries of the form `@NETWORK`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Firewall {
    /// The runtime configuration.
    pub now: BTreeSet<String>,
    /// The permanent configuration, which applies after a restart.
    pub permanent: BTreeSet<String>,
}

/// The name of the firewalld ipset that holds the networks of a [`SystemSetting::Access`] setting. The shell scripts
/// that run on the hosts use the same name.
pub const ACCESS_SET: &str = "calico-mesos-install";

/// Whether a setting is in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    InEffect,
    /// Not in effect, with the reason.
    Missing(String),
    /// Not applicable to this host, for example because it has no firewalld, no SELinux or no kernel of its own.
    NotHere,
}

impl System {
    /// The kinds of records that `system.sh` prints.
    pub(super) const KINDS: &[&str] = &[
        "container",
        "sysctl",
        "label",
        "primary-type",
        "unknown-type",
        "enforcing",
        "firewall",
        "now",
        "permanent",
    ];

    /// Reads one record of `system.sh`.
    ///
    /// # Errors
    /// The record is invalid.
    pub(super) fn record(&mut self, record: &mut Record<'_>) -> Result<(), ParseFactsError> {
        let (a, b, c) = (record.text()?, record.text()?, record.text()?);
        let words = |text: &str| text.split_whitespace().map(ToOwned::to_owned).collect::<Vec<_>>();
        // user:role:type:level
        let type_in = |context: &str| context.split(':').nth(2).unwrap_or_default().to_owned();
        match record.kind {
            "container" => self.container = true,
            "sysctl" => {
                let sysctl = Sysctl { value: c.trim().to_owned(), writable: b == "yes" };
                self.sysctls.insert(a, sysctl);
            }
            "label" => drop(self.labels.insert(a.parse().map_err(|error| record.wrong(error))?, type_in(&b))),
            "primary-type" => drop(self.primary_types.insert(a, type_in(&b))),
            "unknown-type" => drop(self.unknown_types.insert(a)),
            "enforcing" => {
                self.selinux = Some(SeLinux { enforcing: a == "1", enforcing_at_boot: b == "enforcing" });
            }
            "now" => self.firewall.get_or_insert_default().now.extend(words(&a)),
            "permanent" => self.firewall.get_or_insert_default().permanent.extend(words(&a)),
            "firewall" => drop(self.firewall.get_or_insert_default()),
            _ => return Err(record.wrong("unexpected record type")),
        }
        Ok(())
    }

    pub fn effect(&self, setting: &SystemSetting) -> Effect {
        let missing = |reason: String| Effect::Missing(reason);
        match setting {
            SystemSetting::Module { name } if self.modules.contains(name) => Effect::InEffect,
            SystemSetting::Module { .. } if self.container => Effect::NotHere,
            SystemSetting::Module { .. } => missing("the kernel module is not loaded".to_owned()),
            SystemSetting::Sysctl { key, value } => match self.sysctls.get(key) {
                Some(now) if now.value == *value => Effect::InEffect,
                Some(now) if !self.container || now.writable => {
                    missing(format!("the current value is {}", now.value))
                }
                None if !self.container => missing("the kernel parameter does not exist yet".to_owned()),
                _ => Effect::NotHere,
            },
            SystemSetting::Access { networks } => self.access_effect(networks),
            SystemSetting::Open { what, from } => {
                let names = entries(what, *from);
                self.passes(|open| match (what, from) {
                    (Opening::Port { ports, protocol }, Caller::Everyone) => {
                        open.iter().any(|open| covers(open, *ports, protocol))
                    }
                    _ => names.iter().any(|name| open.contains(name)),
                })
            }
            SystemSetting::Label { kind, .. } if self.unknown_types.contains(kind) => Effect::NotHere,
            SystemSetting::Label { path, kind } => match (self.selinux, self.labels.get(path)) {
                (None, _) => Effect::NotHere,
                (Some(_), Some(now)) if now == kind || self.primary_types.get(kind) == Some(now) => {
                    Effect::InEffect
                }
                (Some(_), Some(now)) => missing(format!("the current SELinux type is {now}")),
                (Some(_), None) => missing(
                    "the path does not exist yet, and must get this SELinux type when it is created"
                        .to_owned(),
                ),
            },
            SystemSetting::Permissive => match self.selinux {
                None => Effect::NotHere,
                Some(SeLinux { enforcing: false, enforcing_at_boot: false }) => Effect::InEffect,
                Some(SeLinux { enforcing: true, .. }) => missing(
                    "SELinux is enforcing, but the inventory sets `selinux_permissive = true`".to_owned(),
                ),
                Some(_) => missing("SELinux would be enforcing after the next boot".to_owned()),
            },
        }
    }

    /// Whether any part of a setting is present on the host and could be reverted. A firewall port counts only if it
    /// has its own entry, not if it merely lies in a range that was opened by hand.
    pub fn has(&self, setting: &SystemSetting) -> bool {
        let mut open = self.firewall.iter().flat_map(|wall| [&wall.now, &wall.permanent]);
        match setting {
            SystemSetting::Access { .. } => open.flatten().any(|open| open.starts_with('@')),
            SystemSetting::Open { what, from } => {
                let names = entries(what, *from);
                open.any(|open| names.iter().any(|name| open.contains(name)))
            }
            SystemSetting::Module { .. }
            | SystemSetting::Sysctl { .. }
            | SystemSetting::Label { .. }
            | SystemSetting::Permissive => self.effect(setting) == Effect::InEffect,
        }
    }

    /// Simulates applying a setting, for the in-memory hosts that tests use.
    #[cfg(feature = "test-support")]
    pub fn set(&mut self, setting: &SystemSetting) {
        match setting {
            SystemSetting::Module { name } => drop(self.modules.insert(name.clone())),
            SystemSetting::Sysctl { key, value } => {
                self.sysctls.insert(key.clone(), Sysctl { value: value.clone(), writable: true });
            }
            SystemSetting::Label { path, kind } => {
                self.labels.insert(path.clone(), self.primary_types.get(kind).unwrap_or(kind).clone());
            }
            SystemSetting::Permissive => {
                self.selinux = self.selinux.map(|_| SeLinux { enforcing: false, enforcing_at_boot: false });
            }
            SystemSetting::Access { networks } => {
                for open in self.firewall.iter_mut().flat_map(|wall| [&mut wall.now, &mut wall.permanent]) {
                    open.retain(|open| !open.starts_with('@'));
                    open.extend(networks.iter().map(|network| format!("@{network}")));
                }
            }
            SystemSetting::Open { what, from } => {
                for open in self.firewall.iter_mut().flat_map(|wall| [&mut wall.now, &mut wall.permanent]) {
                    open.insert(entry(what, *from));
                }
            }
        }
    }

    /// Simulates reverting a setting, for the in-memory hosts that tests use. Kernel modules, kernel parameters and the
    /// SELinux mode are not reverted, because they stay in effect until the next boot.
    #[cfg(feature = "test-support")]
    pub fn unset(&mut self, setting: &SystemSetting) {
        let walls = self.firewall.iter_mut().flat_map(|wall| [&mut wall.now, &mut wall.permanent]);
        match setting {
            SystemSetting::Label { path, .. } => {
                self.labels.insert(path.clone(), "default_t".to_owned());
            }
            SystemSetting::Access { .. } => {
                walls.for_each(|open| open.retain(|open| !open.starts_with('@')));
            }
            SystemSetting::Open { what, from } => {
                walls.for_each(|open| open.retain(|open| !entries(what, *from).contains(open)));
            }
            SystemSetting::Module { .. } | SystemSetting::Sysctl { .. } | SystemSetting::Permissive => {}
        }
    }

    /// Whether the tool's firewalld ipset contains exactly `networks`, in both the runtime and the permanent
    /// configuration.
    fn access_effect(&self, networks: &[Ipv4Net]) -> Effect {
        let Some(firewall) = &self.firewall else { return Effect::NotHere };
        let wanted: BTreeSet<Ipv4Net> = networks.iter().copied().collect();
        let named = |networks: &mut dyn Iterator<Item = &Ipv4Net>| {
            let names: Vec<String> = networks.map(ToString::to_string).collect();
            (!names.is_empty()).then(|| names.join(" "))
        };
        for (open, when) in [(&firewall.now, ""), (&firewall.permanent, " after a restart")] {
            let members = open.iter().filter_map(|open| open.strip_prefix('@')?.parse().ok());
            let members: BTreeSet<Ipv4Net> = members.collect();
            if let Some(missing) = named(&mut wanted.difference(&members)) {
                return Effect::Missing(format!("firewalld does not allow traffic from {missing}{when}"));
            }
            if let Some(others) = named(&mut members.difference(&wanted)) {
                return Effect::Missing(format!("firewalld allows unwanted traffic from {others}{when}"));
            }
        }
        Effect::InEffect
    }

    fn passes(&self, covered: impl Fn(&BTreeSet<String>) -> bool) -> Effect {
        let Some(firewall) = &self.firewall else { return Effect::NotHere };
        match (covered(&firewall.now), covered(&firewall.permanent)) {
            (true, true) => Effect::InEffect,
            (false, false) => Effect::Missing("firewalld is running and blocks this traffic".to_owned()),
            (true, false) => Effect::Missing("firewalld would block this traffic after a restart".to_owned()),
            (false, true) => {
                Effect::Missing("firewalld blocks this traffic until it is restarted".to_owned())
            }
        }
    }
}

/// Returns every way in which a [`Firewall`] entry can express that `what` is open to `from`. There can be several,
/// because firewalld also accepts and prints the protocol names from `/etc/protocols`.
fn entries(what: &Opening, from: Caller) -> Vec<String> {
    let is_named = *what == Opening::Protocol { number: 4 } && from == Caller::Everyone;
    let names = if is_named { &["ipencap", "ipip", "ipv4"][..] } else { &[] };
    names.iter().map(ToString::to_string).chain([entry(what, from)]).collect()
}

/// Returns the [`Firewall`] entry that opens the port or protocol `what` to `from`.
fn entry(what: &Opening, from: Caller) -> String {
    match from {
        Caller::Everyone => what.to_string(),
        Caller::Cluster => format!("{what}@{ACCESS_SET}"),
        Caller::Network(network) => format!("{what}@{network}"),
    }
}

/// Whether an entry such as `5000-6000/tcp` or `5050/tcp` contains all the ports.
fn covers(open: &str, ports: PortRange, protocol: &str) -> bool {
    let Some((range, of)) = open.split_once('/') else { return false };
    of == protocol && range.parse::<PortRange>().is_ok_and(|open| open.covers(ports))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(text: &str) -> SystemSetting {
        text.parse().unwrap()
    }

    fn set(words: &[&str]) -> BTreeSet<String> {
        words.iter().map(|word| (*word).to_owned()).collect()
    }

    #[test]
    fn nothing_means_anything_without_what_it_is_for() {
        let system = System { container: true, ..System::default() };
        for text in [
            "module xt_set",
            "sysctl a.b = 1",
            "port 1/tcp",
            "port 1/tcp for the cluster",
            "access for 10.0.0.0/8",
            "protocol 4",
            "label bin_t of /x",
            "selinux permissive",
        ] {
            assert_eq!(system.effect(&setting(text)), Effect::NotHere, "{text}");
        }
    }

    #[test]
    fn a_port_for_the_cluster_is_not_one_for_everyone() {
        let open =
            set(&["5050/tcp@calico-mesos-install", "5051/tcp", "9/tcp@192.168.0.0/16", "@10.0.0.1/32"]);
        let firewall = Firewall { now: open.clone(), permanent: open };
        let mut system = System { firewall: Some(firewall), ..System::default() };
        for text in
            ["port 5050/tcp for the cluster", "port 9/tcp for 192.168.0.0/16", "access for 10.0.0.1/32"]
        {
            assert_eq!(system.effect(&setting(text)), Effect::InEffect, "{text}");
        }
        for text in
            ["port 5050/tcp", "port 5051/tcp for the cluster", "port 9/tcp", "protocol 4 for the cluster"]
        {
            assert!(matches!(system.effect(&setting(text)), Effect::Missing(_)), "{text}");
        }
        for (text, why) in [
            ("access for 10.0.0.1/32 10.0.0.4/31", "firewalld does not allow traffic from 10.0.0.4/31"),
            ("access for 10.0.0.1/32", "firewalld allows unwanted traffic from 10.0.0.9/32 after a restart"),
        ] {
            assert_eq!(system.effect(&setting(text)), Effect::Missing(why.to_owned()));
            system.firewall.as_mut().unwrap().permanent.insert("@10.0.0.9/32".to_owned());
        }
    }

    #[test]
    fn a_port_is_open_where_now_and_later_agree() {
        let firewall = Firewall {
            now: set(&["5000-6000/tcp", "53/udp", "7000-7020/tcp"]),
            permanent: set(&["5050/tcp", "4", "7010-7020/tcp"]),
        };
        let system = System { firewall: Some(firewall), ..System::default() };
        assert_eq!(system.effect(&setting("port 5050/tcp")), Effect::InEffect);
        assert_eq!(system.effect(&setting("port 7010-7020/tcp")), Effect::InEffect);
        for (text, why) in [
            ("port 5051/tcp", "firewalld would block this traffic after a restart"),
            ("port 5050/udp", "firewalld is running and blocks this traffic"),
            ("port 6001/tcp", "firewalld is running and blocks this traffic"),
            ("port 7000-7020/tcp", "firewalld would block this traffic after a restart"),
            ("port 7015-7021/tcp", "firewalld is running and blocks this traffic"),
            ("protocol 4", "firewalld blocks this traffic until it is restarted"),
        ] {
            assert_eq!(system.effect(&setting(text)), Effect::Missing(why.to_owned()), "{text}");
        }
    }

    #[test]
    fn a_container_has_only_the_parameters_that_it_can_change() {
        let sysctl = |writable| Sysctl { value: "0".to_owned(), writable };
        let sysctls = BTreeMap::from([("a.a".to_owned(), sysctl(true)), ("b.b".to_owned(), sysctl(false))]);
        let mut system = System { sysctls, container: true, ..System::default() };
        assert_eq!(
            system.effect(&setting("sysctl a.a = 1")),
            Effect::Missing("the current value is 0".to_owned())
        );
        assert_eq!(system.effect(&setting("sysctl b.b = 1")), Effect::NotHere);
        assert_eq!(system.effect(&setting("sysctl b.b = 0")), Effect::InEffect);
        system.container = false;
        assert_eq!(
            system.effect(&setting("sysctl b.b = 1")),
            Effect::Missing("the current value is 0".to_owned())
        );
        assert!(matches!(system.effect(&setting("sysctl c.c = 1")), Effect::Missing(_)));
    }

    #[test]
    fn permissive_is_for_now_and_for_later() {
        let with = |enforcing, enforcing_at_boot| System {
            selinux: Some(SeLinux { enforcing, enforcing_at_boot }),
            ..System::default()
        };
        assert!(matches!(with(true, true).effect(&SystemSetting::Permissive), Effect::Missing(_)));
        assert!(matches!(with(false, true).effect(&SystemSetting::Permissive), Effect::Missing(_)));
        assert_eq!(with(false, false).effect(&SystemSetting::Permissive), Effect::InEffect);
    }
}
