//! Checks that the host's own package repositories are reachable, and explains how to repair them.

use std::collections::BTreeMap;

use super::el7_archives::{CENTOS_ARCHIVE, CENTOS_SECOND_ARCHIVE, EPEL_ARCHIVE};
use super::transaction::trials;
use super::{Input, Problem};
use model::OsRelease;

const CORRECT: &str = "the URL or the proxy in /etc/yum.repos.d";

pub(super) fn reachable(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, trial) in trials(input) {
        let mut by_help: BTreeMap<String, Vec<&(String, String)>> = BTreeMap::new();
        for repository in &trial.silent {
            by_help.entry(help(subject.facts.os(), &repository.0)).or_default().push(repository);
        }
        for (help, repositories) in by_help {
            let ids = Vec::from_iter(repositories.iter().map(|(id, _)| format!("`{id}`"))).join(", ");
            let subject_and_verb = match repositories.len() {
                1 => format!("repository {ids} does"),
                _ => format!("repositories {ids} do"),
            };
            let why = repositories.iter().map(|(_, why)| why).find(|why| !why.is_empty());
            let why = why.map(|why| format!(": {why}")).unwrap_or_default();
            let seen = format!(
                "the host's package {subject_and_verb} not respond, so no package can be installed{why}"
            );
            problems.push(subject.exclude(seen, help));
        }
    }
    problems
}

/// How to repair the repository with this ID. The distribution's own have the dependencies, and must stay enabled.
fn help(os: OsRelease<'_>, id: &str) -> String {
    let archived = |name: &str, command: &str| {
        format!(
            "{name} has moved to an archive. Switch the host to it with `{command}`. If the host already uses the \
             archive or a mirror of yours, correct {CORRECT}."
        )
    };
    let name = id.to_ascii_lowercase();
    let is_of_centos =
        ["base", "updates", "extras", "cr", "fasttrack"].contains(&id) || id.starts_with("centos");
    if os.is_el7() && os.id == "centos" && is_of_centos {
        let first = archived("CentOS 7", CENTOS_ARCHIVE);
        format!("{first} If the archive denies access, switch to its copy with `{CENTOS_SECOND_ARCHIVE}`.")
    } else if os.is_el7() && id == "epel" {
        archived("EPEL 7", EPEL_ARCHIVE)
    } else if name == "base" || name.contains("baseos") || name.contains("appstream") {
        format!("Correct {CORRECT}. The packages need dependencies from this repository.")
    } else {
        format!("Correct {CORRECT}, or disable the repository there by setting `enabled=0` under `[{id}]`.")
    }
}
