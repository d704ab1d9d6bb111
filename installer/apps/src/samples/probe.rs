//! The probe: a program that tasks run to report which other tasks they reach.

/// Builds the `sh -c` command line with which a task runs the connectivity probe. `program` is the probe's Python
/// source.
pub fn probe_command(program: &str) -> String {
    let code: Vec<&str> = program.lines().filter(|line| !line.starts_with('#')).collect();
    format!("exec $(command -v python3 || command -v python) -c '\n{}\n'", code.join("\n").replace('\'', ""))
}
