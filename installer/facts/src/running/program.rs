//! The programs that a takeover knows.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Program {
    ZooKeeper,
    Etcd,
    MesosMaster,
    Marathon,
    Docker,
    CalicoNode,
    CalicoLibnetwork,
    MesosAgent,
}

impl Program {
    pub const ALL: [Self; 8] = [
        Self::ZooKeeper,
        Self::Etcd,
        Self::MesosMaster,
        Self::Marathon,
        Self::Docker,
        Self::CalicoNode,
        Self::CalicoLibnetwork,
        Self::MesosAgent,
    ];

    pub fn role(self) -> &'static str {
        match self {
            Self::ZooKeeper => "zookeeper",
            Self::Etcd => "etcd",
            Self::MesosMaster => "mesos-master",
            Self::Marathon => "marathon",
            Self::Docker => "docker",
            Self::CalicoNode => "calico-node",
            Self::CalicoLibnetwork => "calico-libnetwork",
            Self::MesosAgent => "mesos-agent",
        }
    }

    /// The unit in which the role runs the program.
    pub fn unit(self) -> &'static str {
        match self {
            Self::ZooKeeper => "zookeeper.service",
            Self::Etcd => "etcd.service",
            Self::MesosMaster => "mesos-master.service",
            Self::Marathon => "marathon.service",
            Self::Docker => "docker.service",
            Self::CalicoNode => "calico.service",
            Self::CalicoLibnetwork => "calico-libnetwork.service",
            Self::MesosAgent => "mesos-slave.service",
        }
    }

    pub fn of_unit(unit: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|program| program.unit() == unit)
    }

    /// Recognises a command line, and returns the position of the word that identifies the program.
    pub fn of_command(words: &[String]) -> Option<(Self, usize)> {
        let mut names = words.iter().map(|word| word.rsplit('/').next().unwrap_or_default()).enumerate();
        let program = |(position, name): (usize, &str)| {
            let program = match name {
                "mesos-master" => Self::MesosMaster,
                "mesos-slave" | "mesos-agent" => Self::MesosAgent,
                "etcd" => Self::Etcd,
                "dockerd" | "dockerd-current" => Self::Docker,
                "docker" | "docker-current" if words.get(1)? == "daemon" => return Some((Self::Docker, 1)),
                "mesosphere.marathon.Main" => Self::Marathon,
                _ if name.starts_with("org.apache.zookeeper.server.") => Self::ZooKeeper,
                _ => {
                    let before = words.get(position.checked_sub(1)?)?;
                    let is_jar = before == "-jar" && name.starts_with("marathon");
                    let is_script = name == "marathon" && words[0].contains("python");
                    (is_jar || is_script).then_some(Self::Marathon)?
                }
            };
            Some((program, position))
        };
        match names.next()? {
            (_, "java") => names.filter_map(program).find(|(program, _)| program.is_java()),
            (_, name) if name.starts_with("python") => {
                program(names.find(|(_, name)| !name.starts_with('-'))?)
            }
            first => program(first),
        }
    }

    /// Whether a command line runs the files of Mesosphere's, the distribution's or the tool's package, as that
    /// package's user. Docker stays installed, so any package will do.
    pub fn is_packaged(self, words: &[String], user: &str) -> bool {
        let paths: &[&str] = match self {
            Self::ZooKeeper if user == "zookeeper" => &["/usr/share/zookeeper/"],
            Self::ZooKeeper if ["", "root"].contains(&user) => &["/opt/mesosphere/zookeeper/"],
            Self::ZooKeeper => &[],
            Self::Etcd => &["/usr/bin/etcd", "/bin/etcd"],
            Self::MesosMaster | Self::MesosAgent => &["/usr/sbin/mesos-", "/sbin/mesos-"],
            Self::Marathon => &["/usr/bin/marathon", "/usr/share/marathon/", "/usr/libexec/marathon/"],
            Self::Docker | Self::CalicoNode | Self::CalicoLibnetwork => return true,
        };
        words.iter().any(|word| paths.iter().any(|path| word.starts_with(path)))
    }

    /// Whether a second instance on a host would join the same cluster.
    pub(super) fn is_of_mesos(self) -> bool {
        matches!(self, Self::MesosMaster | Self::MesosAgent | Self::Marathon)
    }

    pub(super) fn is_java(self) -> bool {
        matches!(self, Self::Marathon | Self::ZooKeeper)
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role())
    }
}
