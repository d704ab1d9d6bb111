//! Decides whether a site's daemons run in a way that a takeover is known to handle.
//!
//! The tests prove one layout for each daemon: its usual package, started by the unit that the role uses. A takeover
//! of any other would leave the daemon running beside its replacement, or start the replacement on unknown data.

use std::collections::BTreeMap;

use facts::running::{Program, Running};
use model::HostName;
use model::diagnostic::{Explanation, few};

const HELP: &str = "Do not stop these daemons or change how they start: that loses tasks. Keep ZooKeeper and etcd as \
     `[external.*]`. Leave masters and Marathon as they are with `init --import --calico-only`. For agents, add \
     `--replace-agents`, and then replace one at a time, in the inventory's order: scale applications with volumes there \
     to 0, run `pkill -USR1 mesos-slave` so that its tasks move, remove the daemon from whatever starts it, move \
     /etc/mesos-slave aside, and run `apply` with `--limit` for that agent and the hosts that are no agents.";

/// Why the tool cannot take over a program on a host; `None` if it can, or if the program does not run there.
pub(crate) fn obstacle(running: &Running, program: Program) -> Option<String> {
    if let Some(how) = running.strays.get(&program) {
        return Some(format!("{program} runs {how}, not as {}", program.unit()));
    }
    let Some(service) = running.services.get(&program) else {
        return Some(format!("{program} runs in the container `{}`", running.containers.get(&program)?.name));
    };
    // Calico's programs are always containers.
    let unit = service.unit.as_ref()?;
    if unit.as_str() != program.unit() {
        Some(format!("{program} runs in {unit}, not as {}", program.unit()))
    } else if !service.is_packaged {
        Some(format!("{program} does not run from a known package, as that package's user"))
    } else if program == Program::Etcd && running.calico.is_none() && running.unread_etcd.is_empty() {
        Some("etcd has none of Calico's records, so it may serve other clients".to_owned())
    } else {
        None
    }
}

/// A host of the site.
pub(crate) struct Candidate<'a> {
    pub(crate) name: &'a HostName,
    pub(crate) running: &'a Running,
    /// The programs to take over.
    pub(crate) programs: Vec<Program>,
    /// Whether the master's credentials are those of the secrets file already, as on a host that has lost its receipt.
    pub(crate) has_our_credentials: bool,
}

/// Explains all obstacles to a takeover. `has_secrets` is whether the cluster is to get the tool's credentials.
pub(crate) fn refusal(hosts: &[Candidate<'_>], has_secrets: bool) -> Option<Explanation> {
    let setting = |running: &Running, program: Program, name: &str| {
        running.services.get(&program)?.settings.get(name).cloned()
    };
    // Only the tool's secrets can keep these passwords, and they replace the masters' list of principals.
    let needs_secrets = has_secrets
        || hosts.iter().any(|Candidate { running, .. }| {
            setting(running, Program::Marathon, "http_credentials").is_some()
                || setting(running, Program::MesosMaster, "zk").is_some_and(|url| url.contains('@'))
        });
    let mut reasons: BTreeMap<String, Vec<&HostName>> = BTreeMap::new();
    for Candidate { name, running, programs, has_our_credentials } in hosts {
        let loses_principals = needs_secrets
            && !has_our_credentials
            && programs.contains(&Program::MesosMaster)
            && setting(running, Program::MesosMaster, "credentials").is_some();
        let principals = "mesos-master has its own credentials, which the secrets for Marathon and ZooKeeper would replace";
        let obstacles = programs.iter().filter_map(|program| obstacle(running, *program));
        for reason in obstacles.chain(loses_principals.then(|| principals.to_owned())) {
            reasons.entry(reason).or_default().push(name);
        }
    }
    let reasons =
        Vec::from_iter(reasons.into_iter().map(|(reason, hosts)| format!("{reason} on {}", few(hosts))));
    let message = format!("cannot take over this cluster: {}", reasons.join("; "));
    (!reasons.is_empty())
        .then(|| Explanation::new(message, HELP).with_page("docs/existing-clusters.md#layouts"))
}
