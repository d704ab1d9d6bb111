//! Checks of a host's basic requirements: systemd, package manager, paths, disk space, memory, kernel modules.

use std::collections::{BTreeMap, BTreeSet};

use bytesize::ByteSize;

use super::{Input, Problem, Subject};
use crate::plan::{Action, PackageChange, PlanError};
use config::desired::SystemSetting;
use facts::{CACHE_DIR, Facts, ModuleState, STATE_DIR};
use model::diagnostic::{Explain as _, commas, few};
use model::{Digest, HostPath, KeyKind};

/// The space in bytes that must remain free after an installation, for rpm's database and the services' first files.
const RESERVE: u64 = 64 << 20;
/// The minimum free space in bytes for data and logs, even if nothing is installed.
const LEAST: u64 = 16 << 20;
/// The maximum ratio of a package's installed size to the size of its RPM.
const UNPACKED: u64 = 3;

/// Two memory thresholds in bytes. Below the first, the host is excluded from the run. Below the second, the check
/// warns.
const MEMORY: (u64, u64) = (256 << 20, 1 << 30);

/// Reports each host whose planning failed with an error that `concerns` selects.
fn planning_problems(input: &Input<'_>, concerns: fn(&PlanError) -> bool) -> Vec<Problem> {
    let refused = |subject: &Subject<'_>| {
        let error = subject.plan.err().filter(|error| concerns(error))?.explanation();
        Some(subject.exclude(error.without_help(), error.all_help().unwrap_or_default()))
    };
    input.hosts.iter().filter_map(refused).collect()
}

pub(super) fn ownership(input: &Input<'_>) -> Vec<Problem> {
    planning_problems(input, |error| matches!(error, PlanError::ForeignHost { .. }))
}

pub(super) fn systemd(input: &Input<'_>) -> Vec<Problem> {
    planning_problems(input, |error| matches!(error, PlanError::NotSystemd { .. } | PlanError::Masked { .. }))
}

pub(super) fn package_manager(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = planning_problems(input, |error| {
        matches!(error, PlanError::NoPackageManager { .. } | PlanError::BrokenDatabase { .. })
    });
    for subject in &input.hosts {
        let Some(rpm) = subject.facts.rpm_version() else { continue };
        problems.extend(subject.desired.keys.iter().filter_map(|key| {
            let why = key.kind.unusable_by(&rpm)?;
            let seen = format!(
                "rpm {rpm} on the host cannot use the key {} in `[packages] keys`: {why}",
                key.fingerprint
            );
            Some(subject.exclude(seen, KeyKind::REMEDY))
        }));
    }
    problems
}

pub(super) fn paths(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = planning_problems(input, |error| matches!(error, PlanError::NotAFile { .. }));
    problems.extend(input.hosts.iter().filter_map(unwritable));
    problems
}

/// Reports paths that the plan changes but that root cannot write to.
fn unwritable(subject: &Subject<'_>) -> Option<Problem> {
    let plan = subject.plan.ok().filter(|plan| plan.changes() > 0)?;
    let changed = plan.steps.iter().filter_map(|step| match &step.action {
        Action::WriteBlock(block) => Some(block.path.as_str()),
        Action::Packages(_) => Some("/usr"),
        Action::Upload(_) => Some(CACHE_DIR),
        _ => step.file().map(HostPath::as_str),
    });
    let Facts { environment, free, .. } = subject.facts;
    // A file that is a mount point cannot be replaced by a rename.
    let is_stuck = |path: &&str| {
        environment.read_only.iter().any(|found| found.trim_end_matches('/') == *path)
            || free.contains_key(*path) && !["/usr", STATE_DIR, CACHE_DIR].contains(path)
    };
    let stuck: BTreeSet<&str> = changed.chain([STATE_DIR]).filter(is_stuck).collect();
    let remedy = "Check for a read-only file system or a bind-mounted file with `findmnt -T PATH`, and for the \
         immutable attribute (`i`) on the file or its directory with `lsattr`. To leave /etc/hosts \
         unchanged, set `name_resolution = \"dns\"`.";
    (!stuck.is_empty()).then(|| subject.exclude(format!("root cannot write to {}", few(&stuck)), remedy))
}

pub(super) fn disk_space(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().flat_map(space_problems).chain(super::data_space::nearly_full(input)).collect()
}

/// Compares the space that the plan and the services need on each file system with the free space.
fn space_problems(subject: &Subject<'_>) -> Vec<Problem> {
    let mut needs: BTreeMap<&str, (u64, Vec<&str>)> = BTreeMap::new();
    let mut need = |path: &'static str, bytes: u64, least: u64| {
        let Some((mount, _)) = subject.facts.file_system_of(path) else { return };
        let (sum, paths) = needs.entry(mount).or_insert((0, Vec::new()));
        *sum = sum.saturating_add(bytes).max(least);
        paths.push(path);
    };
    let (uploads, packages) = sizes(subject);
    let least = if packages > 0 { RESERVE } else { LEAST };
    need(CACHE_DIR, uploads, 0);
    need("/usr", packages.saturating_mul(UNPACKED), 0);
    need("/var/lib", 0, 0);
    need(STATE_DIR, 0, least);
    need("/var/log", 0, LEAST);
    let short = |(mount, (needed, paths)): (&str, (u64, Vec<&str>))| {
        let free = subject.facts.free.get(mount).copied().filter(|free| *free < needed)?;
        let seen = format!(
            "{} are needed for {} on the file system {mount}, but only {} are free",
            ByteSize(needed).display().iec(),
            paths.join(", "),
            ByteSize(free).display().iec()
        );
        let uploads = if paths.contains(&CACHE_DIR) {
            format!(" You can delete the uploads of earlier runs from {CACHE_DIR}.")
        } else {
            String::new()
        };
        Some(subject.exclude(seen, format!("Free some space on {mount}.{uploads}")))
    };
    needs.into_iter().filter_map(short).collect()
}

/// The bytes that the plan uploads, and the size of all RPMs that it installs.
fn sizes(subject: &Subject<'_>) -> (u64, u64) {
    let (mut uploads, mut installs) = (0_u64, 0_u64);
    let size = |digest: &Digest| {
        let set = subject.packages.map(|set| set.manifest.packages.as_slice()).unwrap_or_default();
        set.iter().find(|built| built.sha256 == *digest).map_or(0, |built| built.size)
    };
    for step in subject.plan.iter().flat_map(|plan| &plan.steps) {
        match &step.action {
            Action::Upload(upload) => uploads = uploads.saturating_add(upload.size),
            Action::Packages(packages) => {
                let sizes = packages.changes.iter().filter_map(PackageChange::digest).map(size);
                installs = sizes.fold(installs, u64::saturating_add);
            }
            _ => {}
        }
    }
    (uploads, installs.max(uploads))
}

pub(super) fn memory(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let memory = subject.facts.memory;
        let has = ByteSize(memory).display().iec();
        let (least, enough) = MEMORY;
        let larger = "Use a host with more memory.";
        if memory < least {
            let seen =
                format!("the host has {has} of memory; the minimum is {}", ByteSize(least).display().iec());
            problems.push(subject.exclude(seen, larger));
        } else if memory < enough {
            let seen = format!(
                "the host has {has} of memory; at least {} is recommended",
                ByteSize(enough).display().iec()
            );
            problems.push(subject.warn(seen, larger));
        }
        // Quorum members miss heartbeats while they wait for their memory to be swapped in.
        let has_member = subject.desired.units.iter().any(|unit| unit.quorum);
        if has_member && subject.facts.swapped > memory / 8 {
            let seen = format!(
                "the host has swapped out {}, which can stall quorum members until they lose contact with \
                 their leader",
                ByteSize(subject.facts.swapped).display().iec()
            );
            problems
                .push(subject.warn(seen, "Use a host with more memory, or disable swap with `swapoff -a`."));
        }
    }
    problems
}

/// Checks that the kernel modules which the run loads are available. The run loads no modules on a host that is a
/// container.
pub(super) fn kernel_modules(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let loaded = subject.desired.system.iter().filter_map(|setting| match setting {
            SystemSetting::Module { name } => Some(name),
            _ => None,
        });
        let wanted = loaded.filter_map(|name| subject.facts.environment.modules.get_key_value(name));
        let with =
            |state: ModuleState| commas(wanted.clone().filter(|(_, is)| **is == state).map(|(name, _)| name));
        let [missing, forbidden, unknown] =
            [ModuleState::Missing, ModuleState::Forbidden, ModuleState::Unknown].map(with);
        if !missing.is_empty() {
            let seen = format!("kernel {} is missing these modules: {missing}", subject.facts.kernel);
            let remedy = "Install the package that contains the kernel modules (`kernel-core` on EL 8, \
                 `kernel-modules-core` on EL 9, `kernel-uek-modules` with Oracle's kernel).";
            problems.push(subject.exclude(seen, remedy));
        }
        if !forbidden.is_empty() {
            let seen = format!("the host's configuration blocks loading these kernel modules: {forbidden}");
            let remedy = "Remove their `install …` lines from /etc/modprobe.d. If `kernel.modules_disabled` or \
                 SELinux's `secure_mode_insmod` is 1, list the modules in /etc/modules-load.d to load them \
                 at boot, and reboot.";
            problems.push(subject.exclude(seen, remedy));
        }
        if !unknown.is_empty() {
            let seen = format!("cannot check whether these kernel modules are available: {unknown}");
            problems.push(subject.warn(
                seen,
                "Load the modules with `modprobe` on the machine whose kernel this host shares, such \
                     as its container host.",
            ));
        }
    }
    problems
}
