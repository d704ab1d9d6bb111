//! The packages shared by all tests on hosts: those of the `lab` release, or those in a given directory.

use std::process::Command;

use camino::{Utf8Path, Utf8PathBuf};
use rustix::fs::{FlockOperation, flock};

/// The directory for the files that tests on hosts share or leave behind.
pub fn shared() -> Utf8PathBuf {
    Utf8Path::new(env!("PROFILE_DIR")).with_file_name("tmp").join("end-to-end")
}

/// The `build` output directory for one release, if the environment sets one in order to test the real programs.
fn given() -> Option<Utf8PathBuf> {
    let directory = std::env::var("CALICO_MESOS_INSTALL_TEST_PACKAGES").ok()?;
    Some(Utf8Path::new(&directory).canonicalize_utf8().unwrap())
}

pub fn release() -> String {
    let Some(directory) = given() else { return "lab".to_owned() };
    let entries = directory.read_dir_utf8().unwrap().map(|entry| entry.unwrap().file_name().to_owned());
    let releases: Vec<String> = entries.filter(|name| !name.starts_with('.')).collect();
    assert_eq!(releases.len(), 1, "{directory} must contain one release: {releases:?}");
    releases.concat()
}

pub fn packages() -> Utf8PathBuf {
    given().unwrap_or_else(of_the_lab)
}

/// The directory with the `lab` release. The first test of a run that needs it builds it, while the others wait.
pub fn of_the_lab() -> Utf8PathBuf {
    let (dist, done) = (shared().join("dist"), shared().join("dist.run"));
    fs_err::create_dir_all(shared()).unwrap();
    let lock = fs_err::File::create(shared().join("dist.lock")).unwrap();
    flock(lock.file(), FlockOperation::LockExclusive).unwrap();
    // nextest sets an ID for each run. Without one, every test checks that the packages are up to date.
    let run = std::env::var("NEXTEST_RUN_ID").unwrap_or_default();
    if run.is_empty() || fs_err::read_to_string(&done).ok().as_ref() != Some(&run) {
        let mut tool = Command::new(crate::TOOL);
        let output = tool.args(["build", "--release", "lab", "--out", dist.as_str()]).output().unwrap();
        assert!(output.status.success(), "build: {}", String::from_utf8_lossy(&output.stderr));
        fs_err::write(&done, run).unwrap();
    }
    dist
}
