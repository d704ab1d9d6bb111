//! `apps repair`: revives a Marathon that cannot load its tasks, because a volume ID has a dot.
//!
//! The tasks stay in Marathon with their reservations, so it neither kills them nor creates empty volumes in their
//! place. But no offer matches a repaired ID, so such a task cannot restart, and its data must move to another app.

use std::collections::BTreeSet;
use std::time::Duration;

use transport::Command;

use super::outcome::{AppOutcome, CommandError, Outcome};
use super::session::Session;
use crate::health::marathon_state::State;
use crate::hosts::PAUSE;
use crate::marathon::api::Call;
use crate::view::{app_of, is_plain};
use model::diagnostic::Explanation;

/// The time for an election, and for the new leader to load its state.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The script with the module that it imports, which a host gets only from an `apply` that a broken Marathon refuses.
const PROGRAM: &str = concat!(
    include_str!("../../../../templates/mesos/zookeeper_client.py"),
    "import sys\nsys.modules['zookeeper_client'] = sys.modules[__name__]\n",
    include_str!("repair.py"),
);

/// Returns an outcome for each repaired app, and none if Marathon works. The caller holds the hosts' locks.
pub fn repair(session: &mut Session<'_>) -> Result<Vec<Outcome>, CommandError> {
    let no_leader = || Explanation::new("Marathon has no leader", "run `status` to check the services");
    let state = State::confirmed(session.cluster, session.hosts);
    // A working leader would overwrite the records with those in its memory.
    if state.ok_or_else(|| CommandError::Unavailable(no_leader()))?.lists_tasks {
        session.progress("Marathon lists its tasks, so there is nothing to repair".to_owned());
        return Ok(Vec::new());
    }
    let apps = repair_records(session).map_err(CommandError::Unavailable)?;
    if apps.is_empty() {
        return Err(CommandError::Refused(Explanation::new(
            "Marathon cannot list its tasks, but none of them has a volume ID with a dot",
            "look for the cause with `journalctl -u marathon` on its leader",
        )));
    }
    session.announce(&Vec::from_iter(apps.iter().map(String::as_str)));
    reload(session).map_err(CommandError::Unavailable)?;
    let text = "Marathon has loaded the app's tasks, but they cannot restart\nlaunch it with no dot in its ID and \
        `containerPath`, copy its data with `apps move`, and remove it";
    Ok(apps.iter().map(|app| Outcome::new(AppOutcome::Accepted, app, text)).collect())
}

/// Returns the IDs of the apps whose records are repaired.
fn repair_records(session: &mut Session<'_>) -> Result<BTreeSet<String>, Explanation> {
    let info = session.marathon.call(session.hosts, &Call::info())?;
    let url =
        info["zookeeper_config"]["zk"].as_str().ok_or("Marathon does not report its ZooKeeper address")?;
    let host = session.marathon.hosts().next().ok_or("no Marathon instance responds")?;
    let script = Command::new("python3").args(["-I", "-c", PROGRAM]).stdin(url);
    let tasks = session.hosts.run(host, "repair Marathon's task records", &script)?;
    Ok(String::from_utf8_lossy(&tasks).lines().filter(|task| is_plain(task)).filter_map(app_of).collect())
}

/// Restarts all instances, since the leader caches the records, and waits until one has loaded them.
fn reload(session: &mut Session<'_>) -> Result<(), Explanation> {
    let restart = Command::new("systemctl").args(["try-restart", "marathon.service"]);
    let instances = session.reachable.iter().map(|(host, _)| *host).filter(|host| host.runs("marathon"));
    for host in Vec::from_iter(instances) {
        session.progress(format!("restarting Marathon on {}", host.name));
        session.hosts.run(&host.name, "restart Marathon", &restart)?;
    }
    let until = session.hosts.elapsed() + TIMEOUT;
    while session.hosts.elapsed() < until {
        session.stop_if_cancelled()?;
        if State::query(session.cluster, session.hosts, PAUSE).is_some_and(|state| state.lists_tasks) {
            return Ok(());
        }
    }
    Err(Explanation::new(
        "the records are repaired, but Marathon still does not list its tasks",
        "check `journalctl -u marathon`, and run the command again with all of Marathon's hosts",
    ))
}
