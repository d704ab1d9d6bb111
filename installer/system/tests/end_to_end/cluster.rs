//! The state of a working cluster, read over plain ssh and not by the tool.

use serde_json::Value;

use crate::harness::Lab;

/// The units of a master.
pub(crate) const MASTER_UNITS: [&str; 5] = ["zookeeper", "etcd", "mesos-master", "marathon", "mesos-dns"];

impl Lab {
    /// Sends an HTTP request to a service from its own host.
    #[track_caller]
    pub(crate) fn http(&self, host: &str, port: u16, path: &str) -> String {
        let address = format!("$(hostname -I | cut -d ' ' -f 1):{port}");
        self.on(host, &format!("curl -sS -m 10 http://{address}{path}"))
    }

    /// Asks a host's member of etcd, over TLS.
    #[track_caller]
    pub(crate) fn etcd(&self, host: &str, path: &str) -> Value {
        let ask = "cd /etc/etcd/tls && curl -sS -m 10 --cacert ca.pem --cert cert.pem --key key.pem";
        serde_json::from_str(&self.on(host, &format!("{ask} https://127.0.0.1:2379{path}"))).unwrap()
    }

    /// The hosts that have registered with the elected master, by name.
    #[track_caller]
    pub(crate) fn registered_agents(&self, masters: usize) -> Vec<String> {
        for master in 1..=masters {
            let state: Value =
                serde_json::from_str(&self.http(&format!("master-{master}"), 5050, "/state")).unwrap();
            let mut agents: Vec<String> = state["slaves"]
                .as_array()
                .unwrap()
                .iter()
                .filter(|agent| agent["active"] == true)
                .map(|agent| agent["hostname"].as_str().unwrap().to_owned())
                .collect();
            if !agents.is_empty() {
                agents.sort();
                return agents;
            }
        }
        Vec::new()
    }

    /// The mode of a host's ZooKeeper server: `leader`, `follower` or `standalone`.
    #[track_caller]
    pub(crate) fn zookeeper_state(&self, host: &str) -> String {
        let script = "exec 3<>/dev/tcp/$(hostname -I | cut -d ' ' -f 1)/2181; echo mntr >&3; \
                      timeout 5 cat <&3 | sed -n 's/^zk_server_state[[:space:]]*//p'";
        self.on(host, &format!("bash -c '{}'", script.replace('\'', r"'\''")))
    }

    /// Checks that the units are active on the host and that the packages are installed.
    #[track_caller]
    pub(crate) fn assert_runs(&self, host: &str, units: &[&str], packages: &[&str]) {
        let active = self.on(host, &format!("systemctl is-active {}", units.join(" ")));
        assert_eq!(active, vec!["active"; units.len()].join("\n"), "{units:?} on {host}");
        self.on(host, &format!("rpm -q {} && rpm -V --nofiles {}", packages.join(" "), packages.join(" ")));
    }

    /// The start time and process id of a unit, which change with every restart.
    #[track_caller]
    pub(crate) fn started(&self, host: &str, unit: &str) -> String {
        self.on(
            host,
            &format!("systemctl show --value -p ActiveEnterTimestampMonotonic -p MainPID {unit} | xargs"),
        )
    }
}
