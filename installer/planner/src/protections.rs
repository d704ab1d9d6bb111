//! The protections that can cut off a client, restart tasks or change their user, and whether a run would switch one.

use config::desired::DesiredHost;
use config::desired::firewall::RULES_FILE;
use config::resolve::{Cluster, ClusterHost};
use facts::Facts;
use model::VarName;

use crate::by_path::at;

pub(crate) struct Protection {
    pub(crate) table: &'static str,
    /// The key in `table`. An entry of a variable follows a dot.
    pub(crate) key: &'static str,
    /// The TOML value that turns the protection off.
    pub(crate) off: &'static str,
    pub(crate) is_default: bool,
    /// The role that the key adds. An inventory that lists the role has chosen it.
    role: Option<&'static str>,
    /// What a cluster without the protection leaves open.
    pub(crate) risk: &'static str,
    pub(crate) signs: &'static [Sign],
    pub(crate) stored: Option<Stored>,
}

/// Describes a protection that services keep access rules for, so that only `apply` can switch it.
pub(crate) struct Stored {
    pub(crate) name: &'static str,
    /// The roles of the services that depend on those rules.
    pub(crate) services: [&'static str; 2],
    pub(crate) harm: &'static str,
    pub(crate) help: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Switch {
    On,
    Off,
}

/// A file that a host has if the protection covers one of its services.
pub(crate) struct Sign {
    /// The service's role; `None` stands for any.
    pub(crate) service: Option<&'static str>,
    pub(crate) path: &'static str,
    /// The text that the file must contain.
    text: &'static str,
}

const fn file(service: &'static str, path: &'static str) -> Sign {
    Sign { service: Some(service), path, text: "" }
}

pub(crate) const TASK_USER: &str = "marathon_options.mesos_user";
pub(crate) const TASK_USER_FILE: &str = "/etc/marathon/conf/mesos_user";

/// The keys of each table stand together.
pub(crate) const PROTECTIONS: &[Protection] = &[
    Protection {
        table: "access",
        key: "secrets",
        off: "false",
        is_default: true,
        role: None,
        risk: "any client of Marathon or a master can run commands and read the applications' secrets",
        signs: &[
            file("mesos-master", "/etc/mesos/zk-masters"),
            file("mesos-agent", "/etc/mesos/agent-credential"),
            file("marathon", "/etc/marathon/mesos-secret"),
        ],
        stored: Some(Stored {
            name: "credentials",
            services: ["mesos-master", "mesos-agent"],
            harm: "masters could lose access to their znodes, or shut down agents",
            help: "Set `secrets` in `[access]` as it was in that run (`false` disables credentials), and run `apply`. \
                   Its `credentials` check lists any step that must come first.",
        }),
    },
    Protection {
        table: "access",
        key: "firewall",
        off: "\"host\"",
        is_default: true,
        role: None,
        risk: "only the host's own firewall keeps strangers from running commands as root",
        signs: &[Sign { service: None, path: RULES_FILE, text: "" }],
        stored: None,
    },
    Protection {
        table: "tls",
        key: "mode",
        off: "\"off\"",
        is_default: true,
        role: None,
        risk: "any client of etcd can change the network policy",
        signs: &[
            file("etcd", "/etc/etcd/tls/ca.pem"),
            file("zookeeper", "/etc/zookeeper/tls/ca.pem"),
            file("calico-node", "/etc/calico/tls/ca.pem"),
        ],
        stored: Some(Stored {
            name: "TLS",
            services: ["etcd", "calico-node"],
            harm: "etcd's users would stay as they are, and it identifies hosts by their certificates",
            help: "Set `mode` in `[tls]` as it was in that run, and run `apply`. Before `mode = \"off\"`, run `apply` \
                   once with `host_rights = false`: docs/tls.md#enabling-tls-for-a-running-cluster",
        }),
    },
    Protection {
        table: "vars",
        key: TASK_USER,
        off: "\"root\"",
        is_default: true,
        role: None,
        risk: "tasks without a `user` have that user's rights",
        signs: &[Sign { service: Some("marathon"), path: TASK_USER_FILE, text: "nobody" }],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "mesos_hardening",
        off: "false",
        is_default: true,
        role: None,
        risk: "any client of a master can kill tasks, and an agent's users can read their environments",
        signs: &[
            file("mesos-master", "/etc/systemd/system/mesos-master.service.d/private-logs.conf"),
            file("mesos-agent", "/etc/systemd/system/mesos-slave.service.d/private-checkpoints.conf"),
        ],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "docker_log_max_size",
        off: "\"\"",
        is_default: true,
        role: None,
        risk: "the logs of containers can fill the disk",
        signs: &[Sign {
            service: Some("docker"),
            path: "/etc/systemd/system/docker.service.d/calico-mesos.conf",
            text: "max-size=",
        }],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "marathon_lb_version",
        off: "\"1.3\"",
        is_default: true,
        role: None,
        risk: "the balancer fails requests during deployments",
        signs: &[file("marathon-lb", "/etc/marathon-lb/resync")],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "state_copy",
        off: "false",
        is_default: true,
        role: Some("state-copy"),
        risk: "the names of tasks vanish during an election",
        signs: &[file("mesos-master", "/etc/systemd/system/state-copy.service")],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "task_dns",
        off: "false",
        is_default: true,
        role: Some("task-dns"),
        risk: "tasks cannot resolve each other's names",
        signs: &[file("mesos-agent", "/etc/systemd/system/task-dns.path")],
        stored: None,
    },
    Protection {
        table: "vars",
        key: "mesos_tls",
        off: "false",
        is_default: false,
        role: None,
        risk: "the traffic of Mesos is not encrypted",
        signs: &[file("mesos", "/etc/mesos/tls/key.pem")],
        stored: None,
    },
];

impl Protection {
    /// The inventory's line with this value, and with the risk as a comment.
    pub(crate) fn line(&self, value: &str) -> String {
        format!("{} = {value}  # {}", self.key, self.risk)
    }

    pub(crate) fn variable(&self) -> &'static str {
        self.key.split_once('.').map_or(self.key, |(variable, _)| variable)
    }

    /// Whether the inventory leaves the protection to its default on this host.
    pub(crate) fn is_omitted(&self, cluster: &Cluster, host: &ClusterHost) -> bool {
        let Self { table, key, role, .. } = self;
        if *table != "vars" {
            return cluster.omitted.contains(format!("{table}.{key}").as_str());
        }
        let is_written = |variable: VarName| match key.split_once('.') {
            Some((_, entry)) => host.place_of(cluster, &variable, entry).is_some(),
            None => host.written(cluster, &variable).is_some(),
        };
        let is_listed = host.listed_roles.iter().any(|listed| Some(listed.as_str()) == *role);
        !is_listed && !self.variable().parse().is_ok_and(is_written)
    }
}

impl Sign {
    /// Whether the host has the file, or a run has begun to give it that.
    pub(crate) fn is_shown(&self, desired: &DesiredHost, facts: &Facts) -> bool {
        let now = at(&facts.files, self.path);
        if self.text.is_empty() {
            return self.is_recorded(facts) || now.is_some();
        }
        let desired = at(&desired.files, self.path).filter(|file| file.content.contains(self.text));
        // The facts have the content only of a file that differs from the desired one.
        let content = now.and_then(|now| now.content.as_deref()).map(String::from_utf8_lossy);
        desired.is_some_and(|file| now.and_then(|now| now.digest) == Some(file.digest()))
            || content.is_some_and(|content| content.contains(self.text))
    }

    /// What reaching `desired` does to the protection of this sign's service.
    pub(crate) fn switch(&self, desired: &DesiredHost, facts: &Facts) -> Option<Switch> {
        let is_desired = at(&desired.files, self.path).is_some_and(|file| file.content.contains(self.text));
        // The receipt of a failed run also lists files that it has not written.
        let is_ours = self.is_recorded(facts) && at(&facts.files, self.path).is_some();
        match (self.is_shown(desired, facts), is_desired) {
            (false, true) => Some(Switch::On),
            (true, false) if is_ours => Some(Switch::Off),
            _ => None,
        }
    }

    fn is_recorded(&self, facts: &Facts) -> bool {
        facts.receipt.as_ref().is_some_and(|receipt| at(&receipt.files, self.path).is_some())
    }
}
