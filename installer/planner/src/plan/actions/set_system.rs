//! The action that applies a setting of the operating system, at runtime and permanently.

use std::fmt;
use std::net::IpAddr;

use model::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, ScriptRecord, Sign};
use config::desired::{Caller, Opening, SystemSetting};
use config::shell::ENTER;
use facts::{ACCESS_SET, ZONE_SCRIPT};

const SCRIPT: &str = include_str!("system.sh");

/// Applies a setting of the operating system, at runtime and permanently.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SetSystem {
    /// The setting.
    pub setting: SystemSetting,
    /// The host's address, which determines its firewall zone.
    #[serde(skip)]
    pub address: Payload<IpAddr>,
}

impl fmt::Display for SetSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "set {}", self.setting)
    }
}

impl ActionKind for SetSystem {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::System)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        record(&self.setting, true, *self.address.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(format!("Set {}", self.setting), manual_step(&self.setting))
    }
}

/// Builds the input record with which the host's script applies a setting, or reverts it if `set` is false.
pub(super) fn record<'r>(setting: &SystemSetting, set: bool, address: IpAddr) -> Remote<'r> {
    let (open, label) = if set { ("open", "label") } else { ("close", "unlabel") };
    let record = match setting {
        SystemSetting::Module { name } => format!("module\t{name}\n"),
        SystemSetting::Sysctl { key, value } => format!("sysctl\t{key}\t{value}\n"),
        SystemSetting::Access { .. } if !set => "no-access\n".to_owned(),
        SystemSetting::Access { networks } => format!("access\t{}\n", words(networks)),
        SystemSetting::Open { what, from } => {
            let (kind, what) = in_firewall(what, *from);
            format!("{open}\t{kind}\t{what}\n")
        }
        SystemSetting::Label { path, kind } => format!("{label}\t{kind}\t{path}\n"),
        SystemSetting::Permissive => "permissive\n".to_owned(),
    };
    let command = Command::script(&format!("{ZONE_SCRIPT}\n{ENTER}\n{SCRIPT}"), [address.to_string()]);
    Remote::Record(ScriptRecord {
        what: "change operating system settings",
        command,
        record: record.into_bytes(),
    })
}

fn manual_step(setting: &SystemSetting) -> String {
    match setting {
        SystemSetting::Module { name } => format!("modprobe {name}"),
        SystemSetting::Sysctl { key, value } => format!("sysctl -w {}", quoted(&format!("{key}={value}"))),
        SystemSetting::Access { networks } => {
            let entries: String = networks.iter().map(|network| format!(" --add-entry={network}")).collect();
            format!(
                "firewall-cmd --permanent --new-ipset={ACCESS_SET} --type=hash:net\n\
                 firewall-cmd --permanent --ipset={ACCESS_SET}{entries}\nfirewall-cmd --reload"
            )
        }
        SystemSetting::Open { what, from } => firewall("add", what, *from),
        SystemSetting::Label { path, kind } => {
            let path = quoted(path.as_str());
            format!("semanage fcontext -a -t {kind} {path}'(/.*)?'\nrestorecon -R {path}")
        }
        SystemSetting::Permissive => {
            "setenforce 0\nsed -i 's/^SELINUX=enforcing/SELINUX=permissive/' /etc/selinux/config".to_owned()
        }
    }
}

/// A firewalld command for the runtime and the permanent configuration.
pub(super) fn firewall(verb: &str, what: &Opening, from: Caller) -> String {
    let (kind, what) = in_firewall(what, from);
    let option = format!("--{verb}-{kind}={}", quoted(&what));
    format!("firewall-cmd --permanent {option}\nfirewall-cmd {option}")
}

/// The kind and the value of a firewall setting, in firewall-cmd's terms.
fn in_firewall(what: &Opening, from: Caller) -> (&'static str, String) {
    let element = match what {
        Opening::Port { ports, protocol } => format!("port port=\"{ports}\" protocol=\"{protocol}\""),
        Opening::Protocol { number } => format!("protocol value=\"{number}\""),
    };
    let source = match from {
        Caller::Everyone => return (what.kind(), what.to_string()),
        Caller::Cluster => format!("ipset=\"{ACCESS_SET}\""),
        Caller::Network(network) => format!("address=\"{network}\""),
    };
    ("rich-rule", format!("rule family=\"ipv4\" source {source} {element} accept"))
}

fn words(networks: &[ipnet::Ipv4Net]) -> String {
    networks.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}
