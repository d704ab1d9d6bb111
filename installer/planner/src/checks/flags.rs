//! Detects unknown files in flag directories, where a program reads every file as an option.

use super::{Input, Problem, Subject, at};
use config::desired::FlagDirectory;

pub(super) fn stray_flags(input: &Input<'_>) -> Vec<Problem> {
    input.hosts.iter().flat_map(strays).collect()
}

fn strays<'a>(subject: &'a Subject<'_>) -> impl Iterator<Item = Problem> + 'a {
    let receipt = subject.facts.receipt.as_ref();
    let is_known = move |path: &str| {
        at(&subject.desired.files, path).is_some()
            || receipt.is_some_and(|receipt| at(&receipt.files, path).is_some())
    };
    let files = &subject.facts.environment.flag_files;
    subject.desired.flag_folders.iter().flat_map(move |directory| {
        files.iter().filter(move |path| directory.contains(path) && !is_known(path)).map(move |path| {
            let FlagDirectory { program, given_by, .. } = directory;
            let name = path.rsplit('/').next().unwrap_or_default();
            let is_flag =
                name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-?".contains(c));
            let (seen, remedy) = match (given_by.strip_prefix("vars."), is_flag) {
                (Some(var), true) => (
                    format!(
                        "{path} is not managed by the inventory, and sets the {program} option `--{name}`"
                    ),
                    format!(
                        "Set the option in `[vars] {var}`, or delete the file. To keep the file, pass \
                         `--skip-check stray-flags`."
                    ),
                ),
                (None, true) => (
                    format!("{path} is not managed by the inventory, but {program} reads it"),
                    "Set the host's `attributes`, or delete the file. To keep the file, pass \
                     `--skip-check stray-flags`."
                        .to_owned(),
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
