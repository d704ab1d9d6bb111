//! Combines the operating system settings of all roles of a host.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use crate::desired::{Caller, MODULES_FILE, ManagedFile, Opening, SYSCTL_FILE, SystemSetting};
use crate::resolve::{Cluster, ClusterHost};
use crate::roles::{Role, SysctlValue};
use model::{HostPath, RoleName, VarName};

/// The system settings of a host, without duplicates. Kernel modules come first, because loading one can add sysctl
/// parameters.
pub(super) fn settings(cluster: &Cluster, host: &ClusterHost, roles: &[&Role]) -> Vec<SystemSetting> {
    let is_on = |name: &VarName| host.vars.get(name).and_then(serde_json::Value::as_bool) == Some(true);
    let mut settings: Vec<SystemSetting> = Vec::new();
    let mut known = BTreeSet::new();
    let mut add = |setting: SystemSetting| {
        if known.insert(setting.clone()) {
            settings.push(setting);
        }
    };
    for role in roles {
        let wanted =
            role.kernel_modules.iter().filter(|module| module.when.as_ref().is_none_or(|name| is_on(name)));
        wanted.for_each(|module| add(SystemSetting::Module { name: module.name.to_string() }));
    }
    for sysctl in roles.iter().flat_map(|role| &role.sysctls) {
        let value = match &sysctl.value.value {
            SysctlValue::Number(number) => Some(number.to_string()),
            SysctlValue::Var(name) => host.vars.get(name).map(ToString::to_string),
        };
        value.into_iter().for_each(|value| add(SystemSetting::Sysctl { key: sysctl.key.to_string(), value }));
    }
    let is_inner =
        |role: &&Role| !role.protocols.is_empty() || role.ports.iter().any(|port| !cluster.is_public(port));
    if roles.iter().any(is_inner) {
        add(SystemSetting::Access { networks: cluster.access.clone() });
    }
    for port in roles.iter().flat_map(|role| &role.ports) {
        let Some(ports) = host.ports(&port.port) else { continue };
        let audience = if cluster.is_public(port) { Caller::Everyone } else { Caller::Cluster };
        let network = |name: &VarName| host.vars.get(name)?.as_str()?.parse().ok().map(Caller::Network);
        let further = port.networks.iter().filter_map(|name| network(name));
        let clients = cluster.client_networks(host, port).into_iter().map(Caller::Network);
        for from in std::iter::once(audience).chain(further).chain(clients) {
            add(SystemSetting::Open {
                what: Opening::Port { ports, protocol: port.protocol.to_string() },
                from,
            });
        }
    }
    for role in roles {
        let used = role.protocols.iter().filter(|it| it.when.as_ref().is_none_or(|name| is_on(name)));
        used.for_each(|protocol| {
            add(SystemSetting::Open {
                what: Opening::Protocol { number: protocol.number },
                from: Caller::Cluster,
            })
        });
        let labels = role.selinux_labels.iter();
        labels.for_each(|label| {
            add(SystemSetting::Label { path: label.path.clone(), kind: label.kind.to_string() })
        });
        if role.selinux_permissive.as_ref().is_some_and(|name| is_on(name)) {
            add(SystemSetting::Permissive);
        }
    }
    settings
}

/// The files that apply the kernel settings at boot. Changing them restarts no unit, because the settings are also
/// applied to the running system.
pub(super) fn files(settings: &[SystemSetting], roles: &[&Role]) -> BTreeMap<HostPath, Arc<ManagedFile>> {
    let (mut modules, mut sysctls) = (String::new(), String::new());
    for setting in settings {
        // Writing to a string cannot fail.
        let _ = match setting {
            SystemSetting::Module { name } => writeln!(modules, "{name}"),
            SystemSetting::Sysctl { key, value } => writeln!(sysctls, "{key} = {value}"),
            _ => Ok(()),
        };
    }
    let names = |wants: fn(&Role) -> bool| -> Vec<RoleName> {
        roles.iter().filter(|role| wants(role)).map(|role| role.name.clone()).collect()
    };
    let all = [
        (MODULES_FILE, modules, names(|role| !role.kernel_modules.is_empty())),
        (SYSCTL_FILE, sysctls, names(|role| !role.sysctls.is_empty())),
    ];
    let wanted = all.into_iter().filter(|(_, lines, _)| !lines.is_empty());
    let header = "# Written by calico-mesos-install: change the inventory, not this file.";
    wanted
        .filter_map(|(path, lines, roles)| ManagedFile::public(path, format!("{header}\n{lines}"), roles))
        .collect()
}
