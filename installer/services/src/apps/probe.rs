//! The probe: a program that tasks run to report which other tasks they reach.

/// The shell command that runs the probe in a task, for `sh -c`.
pub fn probe_command(program: &str) -> String {
    let code: Vec<&str> = program.lines().filter(|line| !line.starts_with('#')).collect();
    format!("exec $(command -v python3 || command -v python) -c '\n{}\n'", code.join("\n").replace('\'', ""))
}
