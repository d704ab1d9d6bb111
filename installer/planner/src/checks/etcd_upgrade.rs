//! Refuses a version of etcd that may be unable to read the running one's data.
//!
//! Upstream supports upgrades only from the preceding minor version (Documentation/upgrades/upgrade_3_4.md of 3.4.34).

use super::{Input, Problem, Subject};
use facts::finding::Level;
use facts::running::Program;
use model::diagnostic::commas;

const ETCD: &str = "etcd";

/// A major and a minor version.
type Series = (u32, u32);

fn series(version: &str) -> Option<Series> {
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

fn preceding(series: Series) -> Series {
    match series {
        (3, 0) => (2, 3),
        (major, minor) => (major, minor.saturating_sub(1)),
    }
}

pub(super) fn unsupported(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().filter_map(|subject| of_host(input, subject)).collect()
}

fn of_host(input: &Input<'_>, subject: &Subject<'_>) -> Option<Problem> {
    let Subject { host, desired, facts, .. } = subject;
    let to = &subject.changes().find(|change| change.name().as_str() == ETCD)?.to()?.version;
    let unit = desired.units.iter().find(|unit| unit.role.as_str() == ETCD)?;
    let has_log = facts.values.get("etcd_member").is_some_and(|state| state != "empty");
    if !has_log && !facts.is_running(&unit.name) {
        return None;
    }
    let running = facts.running.services.get(&Program::Etcd).and_then(|etcd| etcd.version.as_ref());
    let installed = facts.packages.get(ETCD).map(|package| package.nevra.version.as_str());
    let (major, minor) = preceding(series(to)?);
    let is_too_old = |version: &&str| series(version).is_some_and(|series| series < (major, minor));
    let from = running.map(model::Version::as_str).into_iter().chain(installed).find(is_too_old)?;

    let port = host.port("etcd_client_port")?;
    let endpoints =
        input.cluster.with_role(ETCD).map(|member| format!("\"http://{}:{port}\"", member.address));
    let help = format!(
        "To keep it, remove the role `etcd` from all hosts, and add `[external.etcd]` with `endpoints = [{}]`. Or \
         first upgrade it to {major}.{minor}, one minor version at a time.",
        commas(endpoints)
    );
    let seen = format!(
        "the run would upgrade etcd {from:.50} to {to}, which supports upgrades only from {major}.{minor}"
    );
    Some(subject.problem(Level::Failed, seen, help))
}
