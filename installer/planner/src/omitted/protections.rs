//! The protections that can cut off a client, restart tasks or change their user, and how a host shows each.

use config::desired::firewall::RULES_FILE;

pub(crate) struct Protection {
    pub(crate) table: &'static str,
    /// The key in `table`. An entry of a variable follows a dot.
    pub(crate) key: &'static str,
    /// The TOML value that turns the protection off.
    pub(crate) off: &'static str,
    /// The role that the key adds. An inventory that lists the role has chosen it.
    pub(super) role: Option<&'static str>,
    /// What a cluster without the protection leaves open.
    pub(super) risk: &'static str,
    pub(crate) signs: &'static [Sign],
}

/// A file that a host has if the protection covers one of its services.
pub(crate) struct Sign {
    /// The service's role; `None` stands for any.
    pub(crate) service: Option<&'static str>,
    pub(super) path: &'static str,
    /// The text that the file must contain.
    pub(super) text: &'static str,
}

const fn file(service: &'static str, path: &'static str) -> Sign {
    Sign { service: Some(service), path, text: "" }
}

pub(crate) const TASK_USER: &str = "marathon_options.mesos_user";
pub(super) const TASK_USER_FILE: &str = "/etc/marathon/conf/mesos_user";

/// The keys of each table stand together.
pub(crate) const PROTECTIONS: &[Protection] = &[
    Protection {
        table: "access",
        key: "secrets",
        off: "false",
        role: None,
        risk: "any client of Marathon or a master can run commands and read the applications' secrets",
        signs: &[
            file("mesos-master", "/etc/mesos/zk-masters"),
            file("mesos-agent", "/etc/mesos/agent-credential"),
            file("marathon", "/etc/marathon/mesos-secret"),
        ],
    },
    Protection {
        table: "access",
        key: "firewall",
        off: "\"host\"",
        role: None,
        risk: "only the host's own firewall keeps strangers from running commands as root",
        signs: &[Sign { service: None, path: RULES_FILE, text: "" }],
    },
    Protection {
        table: "tls",
        key: "mode",
        off: "\"off\"",
        role: None,
        risk: "any client of etcd can change the network policy",
        signs: &[
            file("etcd", "/etc/etcd/tls/ca.pem"),
            file("zookeeper", "/etc/zookeeper/tls/ca.pem"),
            file("calico-node", "/etc/calico/tls/ca.pem"),
        ],
    },
    Protection {
        table: "vars",
        key: TASK_USER,
        off: "\"root\"",
        role: None,
        risk: "tasks without a `user` have that user's rights",
        signs: &[Sign { service: Some("marathon"), path: TASK_USER_FILE, text: "nobody" }],
    },
    Protection {
        table: "vars",
        key: "mesos_hardening",
        off: "false",
        role: None,
        risk: "any client of a master can kill tasks, and an agent's users can read their environments",
        signs: &[
            file("mesos-master", "/etc/systemd/system/mesos-master.service.d/private-logs.conf"),
            file("mesos-agent", "/etc/systemd/system/mesos-slave.service.d/private-checkpoints.conf"),
        ],
    },
    Protection {
        table: "vars",
        key: "docker_log_max_size",
        off: "\"\"",
        role: None,
        risk: "the logs of containers can fill the disk",
        signs: &[Sign {
            service: Some("docker"),
            path: "/etc/systemd/system/docker.service.d/calico-mesos.conf",
            text: "max-size=",
        }],
    },
    Protection {
        table: "vars",
        key: "marathon_lb_version",
        off: "\"1.3\"",
        role: None,
        risk: "the balancer fails requests during deployments",
        signs: &[file("marathon-lb", "/etc/marathon-lb/resync")],
    },
    Protection {
        table: "vars",
        key: "state_copy",
        off: "false",
        role: Some("state-copy"),
        risk: "the names of tasks vanish during an election",
        signs: &[file("mesos-master", "/etc/systemd/system/state-copy.service")],
    },
    Protection {
        table: "vars",
        key: "task_dns",
        off: "false",
        role: Some("task-dns"),
        risk: "tasks cannot resolve each other's names",
        signs: &[file("mesos-agent", "/etc/systemd/system/task-dns.path")],
    },
];
