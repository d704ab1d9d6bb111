//! The settings in which a running program differs from the planned one.

use std::collections::BTreeSet;
use std::fmt;

use super::planned::{DOCKER_WRAPPER, LAUNCHER_DIRECTORY, flag_directory, has_secrets, planned};
use super::values::{NETWORK_ISOLATOR, are_equal, default, items, matches, port, znode};
use config::desired::DesiredHost;
use config::resolve::is_volatile;
use facts::Facts;
use facts::running::{Program, Running, Service};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub program: Program,
    /// A name as in [`facts::running::Settings`].
    pub setting: String,
    /// `None` stands for an unknown default, here and in `planned`.
    pub running: Option<String>,
    pub planned: Option<String>,
    /// Whether the site has set the running value.
    pub is_given: bool,
    /// Whether the planned value follows from the cluster's layout, and does the job of the running one.
    pub is_derived: bool,
}

impl Difference {
    /// Whether the inventory drops a choice that the site has made.
    pub fn is_lost(&self) -> bool {
        self.is_given && !self.is_derived
    }

    /// Whether an ensemble's data is in a directory that the system cleans, which no inventory may keep.
    pub(crate) fn is_volatile(&self) -> bool {
        ["dataDir", "dataLogDir", "ETCD_DATA_DIR", "ETCD_WAL_DIR"].contains(&self.setting.as_str())
            && self.running.as_deref().is_some_and(is_volatile)
    }

    /// The steps that move a volatile directory, before the takeover.
    pub(crate) fn steps_to_move(&self) -> String {
        let Self { program, setting, running, planned, .. } = self;
        let (unit, from) = (program.unit(), running.as_deref().unwrap_or_default());
        let from = shlex::try_quote(from).unwrap_or_default();
        let to = planned.clone().unwrap_or_else(|| format!("/var/lib/{program}-log"));
        // Marathon 1.1 steps down when it loses its connection, and may not lead again.
        let more = if *program == Program::ZooKeeper { "restart Marathon, and " } else { "" };
        format!(
            "On one host at a time, run `systemctl stop {unit}` and `mv -T {from:.200} {to}`, set \
             `{setting}={to}` in the service's own configuration, and run `systemctl start {unit}`. Then {more}import again. With a \
             single member, no task starts meanwhile."
        )
    }

    /// Whether the setting is a ZooKeeper URL whose path changes.
    pub(crate) fn moves_znode(&self) -> bool {
        let [running, planned] = [&self.running, &self.planned].map(|url| url.as_deref().and_then(znode));
        running.zip(planned).is_some_and(|(running, planned)| running != planned)
    }

    /// The differences of the running programs that `desired` has a role for.
    pub(crate) fn all(desired: &DesiredHost, running: &Running) -> Vec<Self> {
        let managed = running.services.iter().filter(|(program, _)| manages(desired, **program));
        managed.flat_map(|(program, service)| of_program(*program, service, desired)).collect()
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [running, planned] = [&self.running, &self.planned]
            .map(|value| value.as_deref().unwrap_or("(default)").replace('\n', ", "));
        write!(f, "{}: {running:.200} -> {planned:.200}", self.setting)
    }
}

/// The differences of the programs that a run takes over on a host.
pub fn differences(desired: &DesiredHost, facts: &Facts) -> Vec<Difference> {
    Difference::all(desired, &facts.running)
}

/// Whether `path` is a flag file of a program that is taken over, and the flag keeps its value.
pub fn keeps(desired: &DesiredHost, facts: &Facts, path: &str) -> bool {
    facts.running.services.iter().any(|(&program, service)| {
        let flag = flag_directory(program).and_then(|directory| path.strip_prefix(directory));
        flag.filter(|_| manages(desired, program)).is_some_and(|flag| {
            let flag = flag.strip_prefix("?no-").or_else(|| flag.strip_prefix('?')).unwrap_or(flag);
            let is_about = |setting: &str| setting == flag || setting.split('/').next() == Some(flag);
            !of_program(program, service, desired).iter().any(|difference| is_about(&difference.setting))
        })
    })
}

fn manages(desired: &DesiredHost, program: Program) -> bool {
    desired
        .units
        .iter()
        .any(|unit| unit.name.as_str() == program.unit() && unit.role.as_str() == program.role())
}

fn of_program(program: Program, service: &Service, desired: &DesiredHost) -> Vec<Difference> {
    let all_planned = planned(program, desired);
    let settings: BTreeSet<&String> = service.settings.keys().chain(all_planned.keys()).collect();
    let difference = |setting: &String| {
        let running = service.value(setting).or_else(|| default(program, setting));
        let planned = all_planned.get(setting).map(String::as_str).or_else(|| default(program, setting));
        let is_equal =
            running.zip(planned).is_some_and(|(running, planned)| are_equal(setting, running, planned));
        (!is_equal).then(|| Difference {
            program,
            setting: setting.clone(),
            running: running.map(str::to_owned),
            planned: planned.map(str::to_owned),
            is_given: service.settings.contains_key(setting),
            is_derived: is_derived(
                desired,
                program,
                setting,
                running.unwrap_or_default(),
                planned.unwrap_or_default(),
            ),
        })
    };
    settings.into_iter().filter_map(difference).collect()
}

fn is_derived(desired: &DesiredHost, program: Program, setting: &str, running: &str, planned: &str) -> bool {
    match setting {
        "zk" | "master" => {
            znode(running) == znode(planned) && (!running.contains('@') || has_secrets(desired))
        }
        "credential"
        | "credentials"
        | "mesos_authentication_principal"
        | "mesos_authentication_secret_file" => has_secrets(desired),
        "containerizers" => items(running, ',').is_subset(&items(planned, ',')),
        "$HOSTNAME" | "myid" => running.is_empty(),
        "isolation" => items(&format!("{running},{NETWORK_ISOLATOR}"), ',') == items(planned, ','),
        "peer port" | "election port" => running.is_empty() || planned.is_empty(),
        // A proxy on the host may be what protects Marathon.
        "http_address" => !running.starts_with("127.") && running != "localhost",
        "docker" => running == DOCKER_WRAPPER,
        "launcher_dir" => running == LAUNCHER_DIRECTORY,
        // Docker's networks would stay behind in another kind of store, or below another path.
        "cluster-store" => {
            running.is_empty() || running.strip_prefix("etcd://").is_some_and(|it| !it.contains('/'))
        }
        "ETCD_LISTEN_CLIENT_URLS" | "ETCD_LISTEN_PEER_URLS" => {
            running.is_empty() || running.split(',').any(|url| port(url) == port(planned))
        }
        _ => wiring(program).split_whitespace().any(|pattern| matches(pattern, setting)),
    }
}

/// The settings with which the roles connect a program to the others and to its package.
fn wiring(program: Program) -> &'static str {
    match program {
        Program::ZooKeeper => {
            "admin.enableServer db.autocreate quorumListenOnAllIPs server.* standaloneEnabled"
        }
        Program::Etcd => "ETCD_ADVERTISE_CLIENT_URLS ETCD_DISCOVERY* ETCD_ENABLE_V2 ETCD_INITIAL_* ETCD_NAME",
        Program::MesosMaster => {
            "$LIBPROCESS_ADVERTISE_IP $LIBPROCESS_IP $MESOS_NATIVE_* advertise_ip hostname ip_discovery_command quorum"
        }
        Program::MesosAgent => {
            "$ETCD_* $LIBPROCESS_ADVERTISE_IP $LIBPROCESS_IP $MESOS_NATIVE_* advertise_ip ip_discovery_command"
        }
        Program::Marathon => "$LIBPROCESS_ADVERTISE_IP $LIBPROCESS_IP $MESOS_NATIVE_* hostname",
        Program::Docker => "$CALICO_* $ETCD_* cluster-advertise",
        Program::CalicoNode | Program::CalicoLibnetwork => "$ETCD_* $FELIX_ETCD* $IP",
    }
}
