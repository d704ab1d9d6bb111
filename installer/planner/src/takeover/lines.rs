//! The inventory lines that keep a running value. The `given` tables of the roles supply most of the mapping.

use std::fmt;
use std::time::Duration;

use super::Difference;
use super::planned::{DOCKER_WRAPPER, LAUNCHER_DIRECTORY};
use super::values::{NETWORK_ISOLATOR, items, matches, port, znode};
use config::resolve::ClusterHost;
use config::roles::{Catalogue, SettingKind, VarKind};
use facts::redact;
use facts::running::{Pool, Program};
use model::diagnostic::{commas, write_duration};

/// A line `KEY = VALUE` or `KEY.ENTRY = VALUE`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    /// A variable, or a key of a host.
    pub(crate) key: String,
    pub(crate) entry: Option<String>,
    /// The value in TOML.
    pub(crate) value: String,
}

impl Line {
    /// The line that keeps the running value; `None` if the inventory cannot express it.
    pub(crate) fn keeping(difference: &Difference, host: &ClusterHost, roles: &Catalogue) -> Option<Self> {
        let value =
            difference.running.as_deref().filter(|_| !difference.is_derived && !difference.is_volatile())?;
        Self::of_setting(difference.program, &difference.setting, value, host, roles)
    }

    pub(crate) fn of_setting(
        program: Program,
        setting: &str,
        value: &str,
        host: &ClusterHost,
        roles: &Catalogue,
    ) -> Option<Self> {
        // The wrapper would call itself, and nothing would fill the directory.
        line(program, setting, value, host, roles).filter(|line| {
            !line.value.contains(redact::MARK) && ![DOCKER_WRAPPER, LAUNCHER_DIRECTORY].contains(&value)
        })
    }

    pub(crate) fn new(key: &str, value: impl ToString) -> Self {
        Self { key: key.to_owned(), entry: None, value: value.to_string() }
    }

    fn entry(key: &str, entry: &str, text: &str) -> Self {
        let is_number = text.parse::<i64>().is_ok_and(|number| number.to_string() == text);
        let value = if is_number || text.parse::<bool>().is_ok() { text.to_owned() } else { quoted(text) };
        Self { entry: Some(entry.to_owned()), ..Self::new(key, value) }
    }

    pub(crate) fn list(key: &str, items: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self::new(key, format!("[{}]", commas(items.into_iter().map(|item| quoted(item.as_ref())))))
    }

    /// Appends the items of `other` if both lines are lists.
    pub(crate) fn append(&mut self, other: &Self) {
        let lists = self.value.strip_suffix(']').zip(other.value.strip_prefix('['));
        if let Some((own, more)) = lists {
            self.value = format!("{own}, {more}");
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, entry, value } = self;
        let is_bare =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        match entry {
            Some(entry) if is_bare(entry) => write!(f, "{key}.{entry} = {value}"),
            Some(entry) => write!(f, "{key}.{} = {value}", quoted(entry)),
            None => write!(f, "{key} = {value}"),
        }
    }
}

/// A TOML string on one line, in printable ASCII.
pub(crate) fn quoted(text: &str) -> String {
    let escaped = text.chars().map(|c| match c {
        '"' | '\\' => format!("\\{c}"),
        ' '..='~' => c.to_string(),
        _ => format!("\\U{:08X}", u32::from(c)),
    });
    format!("\"{}\"", String::from_iter(escaped))
}

pub(crate) fn pool_lines(pool: Pool) -> Vec<Line> {
    let options = [("ip_pool_ipip", pool.ipip), ("ip_pool_nat_outgoing", pool.nat_outgoing)];
    let options = options.into_iter().filter(|(_, is_on)| *is_on).map(|(key, _)| Line::new(key, true));
    [Line::new("ip_pool", quoted(&pool.network.to_string()))].into_iter().chain(options).collect()
}

/// Handles the settings that `given` describes only in words, or whose variable has another notation.
fn line(program: Program, setting: &str, value: &str, host: &ClusterHost, roles: &Catalogue) -> Option<Line> {
    let set = |name: &str, value: &str| variable(name, value, roles);
    match setting.split_once('/') {
        Some(("attributes", name)) => return Some(Line::entry("attributes", name, value)),
        Some(("resources", name)) => return Some(Line::entry("mesos_agent_resources", name, value)),
        _ => {}
    }
    match (program, setting) {
        (Program::Marathon, "zk") => set("marathon_zk_path", znode(value)?),
        (Program::Marathon, "$LIBPROCESS_PORT") => set("marathon_scheduler_port", value),
        (_, "zk" | "master") => set("mesos_zk_path", znode(value)?),
        (_, "$ULIMIT") => set("mesos_open_files", value.strip_prefix("-n ")?),
        (Program::MesosMaster, "cluster") => Some(Line::entry("cluster", "name", value)),
        (Program::MesosMaster | Program::MesosAgent, "ip") => Some(Line::new("listen", quoted(value))),
        (Program::MesosAgent, "hostname") => set("mesos_agent_hostname", &name_pattern(value, host)),
        (Program::MesosAgent, "containerizers") => Some(Line::list(setting, items(value, ','))),
        // An empty list would leave a stray comma in the flag.
        (Program::MesosAgent, "isolation") if value == NETWORK_ISOLATOR => {
            set("mesos_agent_isolation", value)
        }
        (Program::MesosAgent, "isolation") => {
            set("mesos_agent_isolation", &value.replace(NETWORK_ISOLATOR, ""))
        }
        (Program::ZooKeeper, "$JAVA_OPTS") => set("zookeeper_java_options", value),
        (Program::ZooKeeper, "peer port") => set("zookeeper_peer_port", value),
        (Program::ZooKeeper, "election port") => set("zookeeper_election_port", value),
        (Program::ZooKeeper, "myid") => set("zookeeper_id", value),
        (Program::Etcd, "ETCD_LISTEN_CLIENT_URLS") => set("etcd_client_port", port(value)?),
        (Program::Etcd, "ETCD_LISTEN_PEER_URLS") => set("etcd_peer_port", port(value)?),
        (Program::Etcd, "ETCD_WAL_DIR") => set("etcd_wal_dir", value.strip_suffix("/wal")?),
        (Program::Docker, "command") => set("docker_daemon", value),
        // `docker_bridge_network` gives the bridge its network's first address.
        (Program::Docker, "bip")
            if value.parse::<ipnet::Ipv4Net>().is_ok_and(|it| it.hosts().next() != Some(it.addr())) =>
        {
            Some(Line::list("docker_options", [format!("--bip={value}")]))
        }
        (Program::Docker, "bip") => set("docker_bridge_network", value),
        (Program::CalicoNode, "image") => set("calico_node_image", value),
        (Program::CalicoNode, "$AS") => set("calico_bgp_as", value),
        (Program::CalicoLibnetwork, "image") => set("calico_libnetwork_image", value),
        _ => passed_through(program, setting, value, roles),
    }
}

/// Writes an announced name so that equally configured hosts share it.
fn name_pattern(announced: &str, host: &ClusterHost) -> String {
    match announced.strip_prefix(host.name.as_str()) {
        _ if announced == host.address.to_string() => "{address}".to_owned(),
        Some(domain) if domain.is_empty() || domain.starts_with('.') => format!("{{host}}{domain}"),
        _ => announced.to_owned(),
    }
}

/// Puts a setting into the variable that the role passes to the program, or into the one that its `given` refers to.
fn passed_through(program: Program, setting: &str, value: &str, roles: &Catalogue) -> Option<Line> {
    let (name, kinds) = match setting.strip_prefix('$') {
        Some(name) => (name, &[VarKind::Environment][..]),
        None if program == Program::Etcd => (setting, &[VarKind::Environment][..]),
        None => (setting, &[VarKind::Map, VarKind::Options][..]),
    };
    let mut variables = roles.get(program.role())?.vars.iter();
    let (key, table) = variables.find(|(_, variable)| kinds.contains(&variable.kind))?;
    match table.given.iter().find(|(pattern, _)| matches(pattern, name)) {
        Some((_, source)) => variable(source, value, roles),
        None if table.kind == VarKind::Options => {
            let option = |value: &str| {
                let is_plain = !value.contains(|c: char| c.is_whitespace() || "\"'\\".contains(c));
                let value = if is_plain { value.into() } else { shlex::try_quote(value).ok()? };
                Some(format!("--{name}={value}"))
            };
            Some(Line::list(key.as_str(), value.lines().filter_map(option)))
        }
        None => Some(Line::entry(key.as_str(), name, value)),
    }
}

fn variable(name: &str, text: &str, roles: &Catalogue) -> Option<Line> {
    Some(match roles.variable(name)?.kind {
        VarKind::Integer | VarKind::Port => Line::new(name, text.parse::<i64>().ok()?),
        VarKind::Bool => Line::new(name, text.parse::<bool>().ok()?),
        VarKind::List => Line::list(name, text.split_whitespace()),
        VarKind::Words => Line::list(name, text.split([',', '\n', ' ']).filter(|word| !word.is_empty())),
        VarKind::Cidr => Line::new(name, quoted(&text.parse::<ipnet::Ipv4Net>().ok()?.trunc().to_string())),
        VarKind::Duration => {
            // Mesos' durations have a unit, and Marathon's are milliseconds.
            let duration = match SettingKind::Duration.amount(text) {
                Some(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
                None => Duration::from_millis(text.parse().ok()?),
            };
            Line::new(name, quoted(&write_duration(duration)))
        }
        _ => Line::new(name, quoted(text)),
    })
}
