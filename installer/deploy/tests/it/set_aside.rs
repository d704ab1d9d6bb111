//! The script with which a restore moves existing data out of its way.

use std::path::Path;
use std::process::Command;

use config::shell::ENTER;

const SCRIPT: &str = include_str!("../../../planner/src/plan/actions/role_data.sh");

/// Moves the content of `data` below `aside`, on a disk with so much free space. Returns the script's complaint.
fn set_aside(data: &Path, aside: &Path, free_kibibytes: u32) -> Result<(), String> {
    let script = format!("df() {{ echo disk 0 0 {free_kibibytes}; }}\n{ENTER}{SCRIPT}");
    let mut bash = Command::new("bash");
    bash.args(["-c", &script, "bash", "/unused", "set_aside"]).arg(aside).args(["", "data_dir"]).arg(data);
    let output = bash.output().unwrap();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

#[test]
fn data_needs_room_only_if_it_moves_to_another_file_system() {
    let state = tempfile::tempdir_in("/var/tmp").unwrap();
    let aside = state.path().join("backup/before-restore");
    let with_data = |parent: &Path| {
        let data = tempfile::tempdir_in(parent).unwrap();
        fs_err::write(data.path().join("log"), vec![1; 2 << 20]).unwrap();
        data
    };
    let is_moved = |data: &Path| {
        !data.join("log").exists() && aside.join(data.strip_prefix("/").unwrap()).join("log").exists()
    };

    let elsewhere = with_data("/dev/shm".as_ref());
    let refusal = set_aside(elsewhere.path(), &aside, 1024).unwrap_err();
    assert!(refusal.contains("has 1 MiB free, but the data to be kept there needs 2 MiB"), "{refusal}");
    assert!(elsewhere.path().join("log").exists() && !aside.exists());
    set_aside(elsewhere.path(), &aside, 4096).unwrap();
    assert!(is_moved(elsewhere.path()));

    let beside = with_data(state.path());
    set_aside(beside.path(), &aside, 0).unwrap();
    assert!(is_moved(beside.path()));
}
