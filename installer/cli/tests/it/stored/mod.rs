//! What earlier releases wrote opens whole, and what later ones write is refused as such. README.md describes the files.

mod backups;
mod hosts;
mod local;
mod packages;
mod restores;
mod sites;
mod streams;

use std::process::Command;

use camino::{Utf8Path, Utf8PathBuf};
use model::diagnostic::Explain as _;
use serde_json::Value as Json;

/// The folders of the releases' files. The two of version 0.1.0 are named by their commits.
const RELEASES: [&str; 10] =
    ["3458756", "d61056f", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"];

fn path(release: &str, name: &str) -> Utf8PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/stored", release, name].iter().collect()
}

fn text(release: &str, name: &str) -> String {
    fs_err::read_to_string(path(release, name)).unwrap()
}

fn json(release: &str, name: &str) -> Json {
    serde_json::from_str(&text(release, name)).unwrap()
}

/// A file of a version to come.
const LATER: &str = r#"{"format": 99, "hosts": "in another shape"}"#;

#[track_caller]
fn assert_later(refusal: &str) {
    let help = model::Format(1).of_json(LATER.as_bytes()).unwrap_err().explanation().help.unwrap();
    let unwrapped = refusal.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(refusal.contains("it has format 99") && unwrapped.contains(&help), "{refusal}");
    assert!(!refusal.to_lowercase().contains("delete"), "{refusal}");
}

/// An operator's folder.
struct Directory(tempfile::TempDir);

impl Directory {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.0.path()).unwrap().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs_err::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        ::local::replace(&self.path(name), text.as_bytes(), 0o600).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs_err::read_to_string(self.path(name)).unwrap()
    }

    /// Runs the tool, which must end with `status`, and returns all its output.
    #[track_caller]
    fn run(&self, status: i32, words: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
        command.env("XDG_STATE_HOME", self.path("state")).env("XDG_CACHE_HOME", self.path("cache"));
        let output = command.args(words).current_dir(self.0.path()).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{words:?}: {said}");
        said
    }
}
