//! Checks, with a dry run on the host, that its package manager would accept the plan's packages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::el7_archives::{EPEL_ARCHIVE, EPEL_RELEASE};
use super::{Input, Problem, Subject};
use crate::plan::PackageChange;
use facts::{NewPackage, Question, RefusalKind, Trial};
use model::diagnostic::few;

/// The query that makes the host do a dry run of installing the plan's packages. The RPM headers of packages from the
/// tool's repository are left empty here, and are filled in later.
pub(super) fn question(subject: &Subject<'_>) -> Option<Question> {
    let package = |change: &PackageChange| {
        let header = match change {
            _ if change.is_removal() => return None,
            PackageChange::InstallProvided { .. } => None,
            _ => Some(Arc::from([])),
        };
        Some(NewPackage { name: change.name().clone(), header })
    };
    let packages: Vec<NewPackage> = subject.changes().filter_map(package).collect();
    (!packages.is_empty()).then_some(Question::Install(packages))
}

/// The result of each host's dry run.
pub(super) fn trials<'a>(input: &'a Input<'_>) -> impl Iterator<Item = (&'a Subject<'a>, Trial)> {
    input.asked().flat_map(|(subject, asked)| {
        let of_install = asked.iter().filter(|(question, _)| matches!(question, Question::Install(_)));
        of_install.filter_map(move |(_, answer)| Some((subject, answer.trial()?)))
    })
}

pub(super) fn provided(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, trial) in trials(input) {
        for name in &trial.unknown {
            if name.as_str() == config::desired::firewall::PACKAGE && input.cluster.has_nftables() {
                problems.push(subject.exclude(
                    format!("the firewall needs {name}, which is neither installed nor available from the host's repositories"),
                    "Add a repository that contains it. Or protect the ports yourself, and set `firewall = \
                     \"external\"` in `[access]`.",
                ));
                continue;
            }
            problems.push(subject.exclude(
                format!("`[packages] provided` lists {name}, which is neither installed nor available from \
                     the host's repositories"),
                format!(
                    "Install {name}, add a repository that contains it to the host, or remove it from `[packages] provided`."
                ),
            ));
        }
    }
    problems
}

pub(super) fn transaction(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, trial) in trials(input) {
        let mut taken: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
        for (package, file, other) in &trial.taken {
            taken.entry((package, other)).or_default().push(file);
        }
        for ((package, other), files) in taken {
            let seen = format!(
                "cannot install {package}: {} belong{} to {other}",
                few(&files),
                if files.len() == 1 { "s" } else { "" }
            );
            problems.push(subject.exclude(seen, conflict_help(input, subject)));
        }
        let kinds: BTreeSet<RefusalKind> = trial.refused.iter().map(|refusal| refusal.kind).collect();
        for kind in kinds {
            let said = trial.refused.iter().filter(|refusal| refusal.kind == kind);
            let said: Vec<&str> = said.map(|refusal| refusal.said.as_str()).collect();
            let seen = format!("the host's package manager would reject the packages: {}", said.join("; "));
            problems.push(match kind {
                RefusalKind::Conflict => subject.exclude(seen, conflict_help(input, subject)),
                RefusalKind::Missing if subject.facts.os().is_el7() && seen.contains("glog") => subject
                    .exclude(
                        seen,
                        format!("glog is in EPEL. Add it with `{EPEL_RELEASE}` and `{EPEL_ARCHIVE}`."),
                    ),
                kind => subject.exclude(seen, remedy(kind)),
            });
        }
        problems.extend(signatures(subject, &trial));
        if let Some(said) = trial.unclear {
            let seen = format!(
                "cannot determine whether the host's package manager would install the packages: {said}"
            );
            problems.push(subject.warn(
                seen,
                "Try an installation on the host, for example `dnf install --assumeno java-headless`.",
            ));
        }
    }
    problems
}

/// The help for an installed package that conflicts with one in the plan.
fn conflict_help(input: &Input<'_>, subject: &Subject<'_>) -> String {
    let alternatives = |change: &PackageChange| {
        let mut all =
            input.cluster.roles.iter().flat_map(|role| role.alternatives.get(change.name())).flatten();
        all.find(|name| subject.facts.packages.contains_key(*name))
    };
    match subject.changes().find_map(alternatives) {
        Some(name) => {
            format!(
                "To keep {name}, set `provided = [\"{name}\"]` in `[packages]`. To remove it, run `dnf \
                 remove {name}`."
            )
        }
        None => "Remove the conflicting package from the host with `dnf remove`.".to_owned(),
    }
}

fn remedy(kind: RefusalKind) -> &'static str {
    match kind {
        RefusalKind::Excluded => {
            "Remove the package from `exclude=` or `excludepkgs=` in /etc/dnf/dnf.conf, /etc/yum.conf and /etc/yum.repos.d, and \
             from the list that `dnf versionlock` shows."
        }
        RefusalKind::Module => {
            "Enable the module stream that contains the package (`dnf module list`), or set \
             `module_hotfixes=1` for its repository in /etc/yum.repos.d."
        }
        RefusalKind::Missing => {
            "Add a repository that provides the missing package to /etc/yum.repos.d on the host."
        }
        RefusalKind::Conflict => "Remove the conflicting package from the host.",
        RefusalKind::Space => "Free some space on the file system, or enlarge it.",
        RefusalKind::NoKeys => {
            "Import the distribution's keys with `rpm --import`, or list them in `gpgkey=` in \
             /etc/yum.repos.d."
        }
    }
}

/// Checks that the host would accept the packages' signatures. The dry run does not show this, because the package
/// manager verifies signatures only after the transaction is confirmed.
fn signatures(subject: &Subject<'_>, trial: &Trial) -> Option<Problem> {
    let set = subject.packages.filter(|_| trial.wants_signatures && subject.desired.keys.is_empty())?;
    subject.changes().find_map(PackageChange::built)?;
    let Some(key) = &set.manifest.signed_by else {
        return Some(subject.exclude(
            "the host accepts only signed packages (`localpkg_gpgcheck`), but the repository's packages \
             are not signed",
            "Build with `--sign KEY`, and add the exported key to `[packages] keys`.",
        ));
    };
    let is_known = |known: &String| known.len() >= 8 && key.to_lowercase().ends_with(&known.to_lowercase());
    (!trial.keys.iter().any(is_known)).then(|| {
        subject.exclude(
            format!(
                "the host accepts only signed packages (`localpkg_gpgcheck`), but does not have the \
                 signing key {key}"
            ),
            "Add the exported key to `[packages] keys`, so that the run imports it.",
        )
    })
}
