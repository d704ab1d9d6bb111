//! Tests the path between a task with its own address and its agent. `probe.py` makes the connections on the agent, and
//! this module explains those that fail.

mod filters;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use transport::Command;

use config::resolve::{Cluster, ClusterHost};
use facts::STATE_DIR;
use facts::finding::{Finding, Level, NamedCheck};
use filters::{Listings, Traffic};
use model::diagnostic::Explanation;

pub const CHECK: NamedCheck = NamedCheck {
    name: "task-path",
    about: "`--tasks`: on each agent, a Calico endpoint reaches the agent, its name server and another endpoint",
};

const PROBE: &str = include_str!("probe.py");
/// Allows for the probe's own timeouts, and for waiting for an earlier probe.
const TIMEOUT: Duration = Duration::from_secs(300);
const DNS_PORT: u16 = 53;

/// What a task needs, in the order in which it needs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Path {
    Route,
    Gateway,
    Agent,
    Executor,
    NameServer,
    OtherTask,
}

/// The probe's output.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Report {
    /// Why the test could not be made.
    untested: Option<String>,
    blocked: BTreeSet<Path>,
    arp_ignore: u8,
    listings: Listings,
}

/// The test of one agent.
#[derive(Debug)]
pub struct TaskPath<'a> {
    host: &'a ClusterHost,
    /// `None` if the agent has only Docker, whose executors use the host's network.
    agent_port: Option<u16>,
    pub command: Command,
}

impl<'a> TaskPath<'a> {
    /// Returns `None` unless the host runs tasks with their own addresses.
    pub fn of(cluster: &Cluster, host: &'a ClusterHost) -> Option<Self> {
        if !host.runs("mesos-agent") || !(host.has("calico-mesos") || host.has("calico-libnetwork")) {
            return None;
        }
        let port = u16::try_from(host.vars.get("mesos_agent_port")?.as_u64()?).ok();
        let agent_port = port.filter(|_| host.has("calico-mesos"));
        let request = json!({
            "address": host.interface(),
            "agent_port": agent_port,
            "dns_domain": host.vars.get("mesos_dns_domain").filter(|_| host.has("task-dns")),
            "etcd": format!("127.0.0.1:{}", host.vars.get("etcd_relay_port")?),
            "lock": STATE_DIR,
            "number": cluster.places.get(&host.name)?,
            "pool": host.vars.get("ip_pool")?,
        });
        let command = Command::new("python3").args(["-I", "-", &request.to_string()]);
        Some(Self { host, agent_port, command: command.stdin(PROBE).limit(TIMEOUT) })
    }

    /// Evaluates the command's output. A problem that keeps tasks from starting is a failure, and any other has the
    /// level `lesser`.
    pub fn findings(&self, output: Result<Vec<u8>, Explanation>, lesser: Level) -> Vec<Finding> {
        let finding = |level, problem| Finding::explained(CHECK.name, Some(&self.host.name), level, problem);
        let report = match output.and_then(|output| parse(&output)) {
            Ok(report) => report,
            Err(error) => return vec![finding(lesser, error.prefixed("cannot test the tasks' network: "))],
        };
        if report.blocked.is_empty() {
            return vec![finding(
                Level::Passed,
                "a Calico endpoint reaches its host and another endpoint".into(),
            )];
        }
        let level =
            |path| if matches!(path, Path::NameServer | Path::OtherTask) { lesser } else { Level::Failed };
        report.blocked.iter().map(|path| finding(level(*path), self.explain(*path, &report))).collect()
    }

    fn explain(&self, path: Path, report: &Report) -> Explanation {
        let port = self.agent_port.unwrap_or_default();
        let problem = match path {
            Path::Route => Explanation::new(
                "get no route from Felix",
                "Read Felix's log with `calico-mesos-install logs`, and restart calico.service.",
            ),
            Path::Gateway => no_gateway(report.arp_ignore),
            Path::Agent => report
                .listings
                .blame(&[Traffic::ToHost(&["tcp"], port)])
                .prefixed(format!("cannot start, because they do not reach the agent's port {port}; ")),
            Path::Executor => report
                .listings
                .blame(&[Traffic::FromHost, Traffic::Replies])
                .prefixed("cannot start, because the agent does not reach their executors; "),
            Path::NameServer => report
                .listings
                .blame(&[Traffic::ToHost(&["udp", "tcp"], DNS_PORT)])
                .prefixed("do not reach their name server; "),
            Path::OtherTask => {
                report.listings.blame(&[Traffic::Forwarded]).prefixed("do not reach each other; ")
            }
        };
        problem.prefixed("tasks with their own addresses ")
    }
}

fn parse(output: &[u8]) -> Result<Report, Explanation> {
    let report: Report = serde_json::from_slice(output).map_err(|error| Explanation::of(&error))?;
    match report.untested {
        Some(cause) => {
            Err(Explanation::new(cause, "Fix that, and run `calico-mesos-install verify --tasks`."))
        }
        None => Ok(report),
    }
}

fn no_gateway(arp_ignore: u8) -> Explanation {
    match arp_ignore {
        1 | 2 | 8 => Explanation::new(
            format!("have no gateway, because `arp_ignore` is {arp_ignore}"),
            "Run `sysctl -w net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.default.arp_ignore=0` on the host, and \
             change /etc/sysctl.d too. Individual interfaces can keep their value.",
        ),
        _ => Explanation::new(
            "have no gateway, because the host ignores their ARP requests",
            "Check the host's ARP filters with `nft list ruleset arp`, and its routing rules with `ip rule`.",
        ),
    }
}
