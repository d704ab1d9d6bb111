//! The meaning of the programs' values: their defaults, and when two spellings are equal.

use std::collections::BTreeSet;

use config::roles::SettingKind;
use facts::running::Program;

/// The isolator that the role `net-modules` adds.
pub(crate) const NETWORK_ISOLATOR: &str = "com_mesosphere_mesos_NetworkIsolator";

/// The defaults of the settings that the roles always pass. Mesos reports its own.
pub(super) fn default(program: Program, setting: &str) -> Option<&'static str> {
    Some(match (program, setting) {
        // MarathonConf.scala and TaskJobsConfig.scala of 1.1.5.
        (Program::Marathon, "framework_name") => "marathon",
        (Program::Marathon, "http_address") => "0.0.0.0",
        (Program::Marathon, "http_port") => "8080",
        (Program::Marathon, "mesos_user") => "root",
        (Program::Marathon, "reconciliation_interval") => "600000",
        (Program::Marathon, "scale_apps_interval" | "task_launch_timeout") => "300000",
        (Program::Marathon, "task_lost_expunge_gc") => "86400000",
        (Program::Marathon, "task_lost_expunge_initial_delay") => "300000",
        (Program::Marathon, "task_lost_expunge_interval") => "3600000",
        (Program::Marathon, "zk") => "zk://localhost:2181/marathon",
        (Program::ZooKeeper, "autopurge.snapRetainCount") => "3",
        (Program::ZooKeeper, "maxClientCnxns") => "60",
        (Program::ZooKeeper, "tickTime") => "3000",
        (Program::Etcd, "ETCD_ELECTION_TIMEOUT") => "1000",
        (Program::Etcd, "ETCD_HEARTBEAT_INTERVAL") => "100",
        (Program::Docker, "bip") => "172.17.0.1/16",
        (Program::Docker, "data-root") => "/var/lib/docker",
        (Program::CalicoNode, "$CALICO_NETWORKING") => "true",
        (Program::MesosAgent, "docker") => "docker",
        _ => return None,
    })
}

pub(super) fn are_equal(setting: &str, one: &str, other: &str) -> bool {
    let has_equal_amounts =
        |kind: SettingKind| kind.amount(one).is_some_and(|it| kind.amount(other) == Some(it));
    match setting {
        "containerizers" | "isolation" => items(one, ',') == items(other, ','),
        _ if setting.starts_with("attributes/") => one == other,
        _ if setting.starts_with("resources/") => {
            has_equal_amounts(SettingKind::Number) || one.replace(' ', "") == other.replace(' ', "")
        }
        _ if one.starts_with('/') => one.trim_end_matches('/') == other.trim_end_matches('/'),
        _ => has_equal_amounts(SettingKind::Duration) || items(one, '\n') == items(other, '\n'),
    }
}

pub(super) fn items(list: &str, separator: char) -> BTreeSet<&str> {
    list.split(separator).map(str::trim).filter(|item| !item.is_empty()).collect()
}

/// The path of a URL `zk://SERVERS/PATH`.
pub(crate) fn znode(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("zk://")?;
    Some(&rest[rest.find('/')?..])
}

/// The port of the first URL in a list.
pub(super) fn port(urls: &str) -> Option<&str> {
    urls.split(',').next()?.rsplit(':').next()
}

/// Whether `name` is `pattern`, in which a trailing `*` matches any suffix.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}
