//! Runs rpmlint on built packages.

use camino::{Utf8Path, Utf8PathBuf};

use super::{BuildError, BuildEvent};
use data::Data;
use local::program;
use model::diagnostic::commas;
use repository::Lint;

/// The path of the rpmlint configuration, which lists the disabled checks with reasons. The same file can be used to
/// run rpmlint by hand.
const CONFIG: &str = "specs/rpmlint.toml";

/// Runs rpmlint on `rpms` and returns its report, which is deterministic. Returns `None` if rpmlint is not installed,
/// or with a note if it did not finish.
///
/// # Errors
/// rpmlint does not start.
pub(super) fn lint(
    data: &Data,
    rpms: &[Utf8PathBuf],
    observe: &(dyn Fn(BuildEvent) + Sync),
) -> Result<Option<String>, BuildError> {
    if !super::tools::on_path("rpmlint") {
        return Ok(None);
    }
    // Do not use the build directory as `HOME`: the build could have left macros there that run commands.
    let home = tempfile::tempdir()
        .map_err(|source| BuildError::io("creating a temporary directory for rpmlint", source))?;
    let config =
        Utf8Path::from_path(home.path()).unwrap_or(Utf8Path::new("/nonexistent")).join("rpmlint.toml");
    fs_err::write(&config, data.bytes(CONFIG)?)
        .map_err(|source| BuildError::io(format!("writing {config}"), source))?;
    let mut command = program::command("rpmlint");
    command.args(["--config", config.as_str()]).args(rpms).env("HOME", home.path());
    let output = command.output().map_err(|source| BuildError::io("starting rpmlint", source))?;
    let text = String::from_utf8_lossy(&output.stdout);
    // The exit status is the same for findings and for failures. Only a complete run prints its totals.
    if text.contains(" specfiles checked; ") {
        return Ok(Some(tidy(&text)));
    }
    let files = commas(rpms.iter().filter_map(|rpm| rpm.file_name()));
    let message = format!("rpmlint did not check {files} ({}); version 2 or later is needed", output.status);
    observe(BuildEvent::Note { message });
    Ok(None)
}

/// Returns the findings in rpmlint's output, sorted, without the lines about timing and configuration.
fn tidy(text: &str) -> String {
    let mut findings: Vec<&str> = text.lines().filter(|line| severity(line).is_some()).collect();
    findings.sort_unstable();
    findings.dedup();
    findings.iter().map(|line| format!("{line}\n")).collect()
}

/// The numbers of errors and warnings in a report.
pub(super) fn count(report: &str) -> Lint {
    let count = |letter| report.lines().filter(|line| severity(line) == Some(letter)).count();
    Lint { errors: count('E'), warnings: count('W') }
}

/// The level of a finding: `E` in `web.x86_64: E: no-binary`.
fn severity(line: &str) -> Option<char> {
    let rest = line.split_once(": ")?.1;
    ['E', 'W'].into_iter().find(|letter| rest.starts_with(&format!("{letter}: ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_its_findings() {
        let text = "==== rpmlint session starts ====\nrpmlint: 2.4.0\nconfiguration:\n    /x.toml\nchecks: 26, packages: 1\n\n\
                    b.noarch: W: no-documentation\na.x86_64: E: bad /usr\n 1 packages; has taken 1.7 s \n";
        let report = tidy(text);
        assert_eq!(report, "a.x86_64: E: bad /usr\nb.noarch: W: no-documentation\n");
        assert_eq!(count(&report), Lint { errors: 1, warnings: 1 });
    }
}
