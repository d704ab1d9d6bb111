//! Detects unknown files in flag directories, where a program reads every file as an option.

use std::collections::BTreeSet;

use super::{Input, Problem, Subject, at, competing};
use config::desired::FlagDirectory;

pub(super) fn stray_flags(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        problems.extend(competing::problems(subject, true));
        problems.extend(strays(subject, &competing::covered(subject)));
    }
    problems
}

fn strays<'a>(subject: &'a Subject<'_>, covered: &'a BTreeSet<String>) -> impl Iterator<Item = Problem> + 'a {
    let receipt = subject.facts.receipt.as_ref();
    let is_known = move |path: &str| {
        covered.contains(path)
            || at(&subject.desired.files, path).is_some()
            || receipt.is_some_and(|receipt| at(&receipt.files, path).is_some())
    };
    let files = &subject.facts.environment.flag_files;
    subject.desired.flag_folders.iter().flat_map(move |directory| {
        files.iter().filter(move |path| directory.contains(path) && !is_known(path)).map(move |path| {
            // A file such as `resources` has the name of a directory, whose entries come from another key.
            let namesake = subject.desired.flag_folders.iter().find(|other| other.path.as_str() == path);
            let FlagDirectory { program, given_by, .. } = namesake.unwrap_or(directory);
            let name = path.rsplit('/').next().unwrap_or_default();
            let is_flag =
                name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-?".contains(c));
            // A daemon that is taken over would get a flag that the plan does not show.
            let keep = match subject.facts.running.services.is_empty() {
                true => " To keep the file, pass `--skip-check stray-flags`.",
                false => "",
            };
            let (seen, remedy) = match (given_by.strip_prefix("vars."), is_flag) {
                (var, _) if namesake.is_some() => (
                    format!("{path} is a file, but the tool needs a directory there"),
                    format!("Set its values in `{}`, and delete the file.", var.unwrap_or("attributes")),
                ),
                (Some(var), true) => (
                    format!(
                        "{path} is not managed by the inventory, and sets the {program} option `--{name}`"
                    ),
                    format!("Set the option in `[vars] {var}`, or delete the file.{keep}"),
                ),
                (None, true) => (
                    format!("{path} is not managed by the inventory, but {program} reads it"),
                    format!("Set the host's `attributes`, or delete the file.{keep}"),
                ),
                (_, false) => (
                    format!(
                        "{path} sets the unknown option `--{name}`, which prevents {program} from starting"
                    ),
                    "Delete the file, or move it out of the directory.".to_owned(),
                ),
            };
            subject.exclude(seen, remedy)
        })
    })
}
