//! Evaluates the `sessions` expectation of a `[[verify]]` rule.

use std::collections::BTreeMap;
use std::net::IpAddr;

use config::resolve::ClusterHost;
use config::roles::verify::Sessions;
use facts::finding::Level;
use facts::proof::Proof;
use model::diagnostic::quantity;

/// The maximum number of failed sessions that are listed for one host.
const MOST: usize = 10;

/// What a script prints if the host would have no session even with all other hosts running.
const ISOLATED: &str = "the mesh is off, and the host has no peer";

pub(super) fn judge(
    proof: &Proof<'_>,
    expected: &Sessions,
    output: &str,
    host: &ClusterHost,
) -> (Level, String) {
    let others = proof.with_role(expected.role.as_str()).filter(|asked| asked.host.name != host.name);
    let others: BTreeMap<_, _> = others.map(|asked| (asked.host.interface(), &asked.host.name)).collect();
    let mut sessions = BTreeMap::new();
    for line in output.lines() {
        let Some(Ok(address)) = line.split(' ').next().map(str::parse::<IpAddr>) else { continue };
        let name = match others.get(&address) {
            Some(name) => format!("{name}: "),
            // That host is unreachable, outside of `--limit` or no longer in the inventory. Other checks report it.
            None if line.contains("(mesh") => continue,
            None => String::new(),
        };
        sessions.insert(format!("{name}{line}"), line.contains(&expected.with));
    }
    let mut down: Vec<String> =
        sessions.iter().filter(|(_, is_up)| !**is_up).map(|(line, _)| line.clone()).collect();
    if let more @ 1.. = down.len().saturating_sub(MOST) {
        down.truncate(MOST);
        down.push(format!("and {more} more"));
    }
    let is_alone = proof.cluster.with_role(expected.role.as_str()).nth(1).is_none();
    match sessions.len() {
        0 if !is_alone && output.trim() == ISOLATED => (Level::Failed, ISOLATED.to_owned()),
        0 if !is_alone && others.is_empty() => {
            (Level::Skipped, format!("no other host in the run has the role {}", expected.role.value))
        }
        0 if others.is_empty() => {
            (Level::Skipped, format!("no other host has the role {}", expected.role.value))
        }
        0 => (Level::Failed, "no session with another host or a peer is configured".to_owned()),
        count if down.is_empty() => {
            (Level::Passed, format!("{}: {}", quantity(count, "session"), expected.with))
        }
        _ => (Level::Failed, down.join("; ")),
    }
}
