//! The scripts that change a host, run on this machine in separate folders: against an unprivileged user,
//! a full disk, a lost connection.

mod containers;
mod crashes;
mod hosts_file;
mod mounts;

use std::fs::Permissions;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::process::{Child, Command, Output, Stdio};

use base64::Engine as _;
use camino::{Utf8Path, Utf8PathBuf};
use config::desired::{HealthCheck, ManagedUnit, Probe};
use facts::{FactsQuery, Nonce};
use model::{Digest, HostPath};
use planner::plan::{ActionKind as _, Payload, Remote, Restart};
use rustix::fs::FlockOperation;

const ENTER: &str = include_str!("../../../config/src/shell/enter.sh");
const ON_DISK: &str = include_str!("../../../planner/src/plan/actions/on_disk.sh");
const FILES: &str = concat!(
    include_str!("../../../config/src/shell/block.sh"),
    include_str!("../../../planner/src/plan/actions/files.sh")
);
const PACKAGES: &str = concat!(
    include_str!("../../../config/src/shell/hold.sh"),
    include_str!("../../../planner/src/plan/actions/packages.sh")
);
const SYSTEM: &str = include_str!("../../../planner/src/plan/actions/system.sh");
const TRIAL: &str =
    concat!(include_str!("../../../config/src/shell/hold.sh"), include_str!("../../../facts/src/trial.sh"));
const RECORDS: &str = include_str!("../../../facts/src/records.sh");
const FACTS: &str = include_str!("../../../facts/src/system.sh");
const ARM: &str = include_str!("../../../planner/src/plan/actions/arm.sh");
const UNDO: &str = include_str!("../../../planner/src/plan/actions/undo.sh");
const WORK: &str = include_str!("../../src/host/work.sh");
const LOCK: &str = concat!(
    include_str!("../../../planner/src/plan/actions/confirm.sh"),
    include_str!("../../src/host/lock.sh")
);
const REJOIN: &str = include_str!("../../src/host/rejoin.sh");
const PRUNE: &str = include_str!("../../src/host/prune.sh");
const STORE: &str = include_str!("../../src/host/store.sh");

/// The unprivileged user.
const NOBODY: u32 = 65534;

/// A folder in place of the host's, and programs in place of the host's.
struct Place {
    directory: tempfile::TempDir,
    mounts: Vec<Utf8PathBuf>,
}

impl Place {
    fn new() -> Self {
        let place = Self { directory: testkit::directory::for_scripts(), mounts: Vec::new() };
        for directory in ["state", "bin", "root"] {
            fs_err::create_dir(place.path(directory)).unwrap();
        }
        place.write("root/secret", "secret");
        std::fs::set_permissions(place.path("root/secret"), Permissions::from_mode(0o600)).unwrap();
        place
    }

    fn path(&self, path: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join(path)
    }

    fn write(&self, path: &str, content: &str) {
        fs_err::write(self.path(path), content).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs_err::read_to_string(self.path(path)).unwrap()
    }

    /// Creates a folder of the unprivileged user.
    fn users_directory(&self) {
        fs_err::create_dir(self.path("user")).unwrap();
        std::os::unix::fs::chown(self.path("user"), Some(NOBODY), Some(NOBODY)).unwrap();
    }

    fn mount(&mut self, path: &str, options: &str) {
        let target = self.path(path);
        fs_err::create_dir_all(&target).unwrap();
        let mut mount = Command::new("mount");
        assert!(
            mount.args(["-t", "tmpfs", "-o", options, "none", target.as_str()]).status().unwrap().success()
        );
        self.mounts.push(target);
    }

    /// Replaces a program of this machine.
    fn program(&self, name: &str, script: &str) {
        self.write(&format!("bin/{name}"), &format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(self.path(&format!("bin/{name}")), Permissions::from_mode(0o755)).unwrap();
    }

    fn shell(&self, script: &str, arguments: &[&str]) -> Command {
        let path = format!("{}:{}", self.path("bin"), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", script, "sh"]).args(arguments).env("PATH", path);
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        shell
    }

    fn run(&self, script: &str, arguments: &[&str], input: &str) -> Output {
        let mut child = self.shell(script, arguments).spawn().unwrap();
        // A script that fails may not have read all input.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        child.wait_with_output().unwrap()
    }

    /// Runs files.sh with these records, and returns its error.
    fn files(&self, records: &[(&str, &str, &str)]) -> Result<(), String> {
        let record = |(verb, path, content): &(&str, &str, &str)| {
            let (size, path) = (content.len(), self.path(path));
            format!("{verb}\t{size}\t0640\tnobody\troot\t1\t{path}\n{content}")
        };
        let input: String = records.iter().map(record).collect();
        let script = format!("{ENTER}\n{ON_DISK}\n{FILES}")
            .replace("/sys/fs/selinux/enforce", self.path("enforce").as_str())
            .replace("/proc/self/attr/current", self.path("context").as_str());
        judged(&self.run(&script, &[self.path("state").as_str(), "now"], &input))
    }

    /// Runs a shell script as the unprivileged user, in that user's folder.
    fn as_user(&self, script: &str) -> Command {
        let mut shell = Command::new("setpriv");
        shell.args(["--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", script]);
        shell.current_dir(self.path("user"));
        shell
    }

    fn user_does(&self, script: &str) {
        assert!(self.as_user(script).status().unwrap().success(), "{script}");
    }

    /// Checks that the files which only root may read and change are unchanged.
    #[track_caller]
    fn assert_untouched(&self) {
        let secret = fs_err::metadata(self.path("root/secret")).unwrap();
        assert_eq!((secret.uid(), secret.mode() & 0o7777), (0, 0o600));
        assert_eq!(self.read("root/secret"), "secret");
        assert_eq!(self.path("root").read_dir_utf8().unwrap().count(), 1);
    }

    /// The remaining temporary files of the tool.
    fn leftovers(&self) -> Vec<String> {
        let find =
            Command::new("find").args([self.path("").as_str(), "-name", ".calico-mesos-install*"]).output();
        String::from_utf8(find.unwrap().stdout).unwrap().lines().map(str::to_owned).collect()
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        for mount in &self.mounts {
            let _ = Command::new("umount").arg(mount).status();
        }
    }
}

fn judged(output: &Output) -> Result<(), String> {
    if output.status.success() { Ok(()) } else { Err(text(&output.stderr)) }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
#[ignore = "needs root"]
fn links_in_a_users_directory_lead_nowhere() {
    let place = Place::new();
    place.users_directory();
    place.user_does("ln -s ../root/secret myid; ln -s ../root way; ln -s ../root/secret gone");
    place.files(&[("write", "user/myid", "1\n"), ("remove", "user/gone", "")]).unwrap();
    let file = fs_err::symlink_metadata(place.path("user/myid")).unwrap();
    assert_eq!((file.uid(), file.gid(), file.mode()), (NOBODY, 0, 0o100_640));
    assert_eq!(place.read("user/myid"), "1\n");
    let backup = format!("state/backup/now{}", place.path("user/myid"));
    assert!(place.path(&backup).is_symlink(), "the link is kept, not what it leads to");
    place.assert_untouched();

    for verb in ["write", "remove", "purge", "block", "unblock"] {
        let error = place.files(&[(verb, "user/way/secret", "")]).unwrap_err();
        assert!(error.contains("/user/way in the path is a symbolic link"), "{verb}: {error}");
        place.assert_untouched();
    }
    // Reading the pipe would never end, and writing a block would give the user's file to root.
    place.user_does("mkfifo pipe; echo mine >hosts");
    place.files(&[("write", "user/pipe", "x")]).unwrap();
    assert!(
        place.files(&[("block", "user/hosts", "x\n")]).unwrap_err().contains("cannot add the managed block")
    );
    place.files(&[("purge", "user/way", "")]).unwrap();
    place.assert_untouched();
    assert_eq!(place.leftovers(), Vec::<String>::new());
}

#[test]
#[ignore = "needs root"]
fn links_of_roots_own_are_followed() {
    let place = Place::new();
    fs_err::create_dir(place.path("real")).unwrap();
    symlink("real", place.path("relative")).unwrap();
    symlink(place.path("relative/../real"), place.path("absolute")).unwrap();
    place.files(&[("write", "relative/new/a", "a"), ("write", "absolute/b", "b")]).unwrap();
    assert_eq!((place.read("real/new/a"), place.read("real/b")), ("a".to_owned(), "b".to_owned()));
    assert_eq!(fs_err::metadata(place.path("real/new")).unwrap().mode() & 0o7777, 0o755);
}

/// A run with several plans may find the same file changed by others again.
#[test]
#[ignore = "needs root"]
fn what_a_run_replaces_twice_is_kept_twice() {
    let place = Place::new();
    fs_err::create_dir_all(place.path("etc/a/within")).unwrap();
    place.files(&[("write", "etc/a", "1")]).unwrap();
    place.files(&[("write", "etc/a", "2")]).unwrap();
    let backup = format!("state/backup/now{}", place.path("etc/a"));
    assert!(place.path(&format!("{backup}/within")).is_dir());
    assert_eq!((place.read(&format!("{backup}~")), place.read("etc/a")), ("1".to_owned(), "2".to_owned()));
}

#[test]
#[ignore = "needs root"]
fn a_user_who_is_quicker_gains_nothing() {
    let place = Place::new();
    place.users_directory();
    let flip = "while :; do \
                ln -s ../root/secret myid; rm -f myid; ln ../root/secret myid; rm -f myid; mkfifo myid; rm -f myid; \
                ln -s ../root way; rm -f way; mkdir way; rm -rf way; done 2>/dev/null";
    let mut user = place.as_user(flip).spawn().unwrap();
    let mut done = 0;
    for _ in 0..60 {
        for (verb, path) in
            [("write", "user/myid"), ("write", "user/way/secret"), ("purge", "user/way/secret")]
        {
            done += usize::from(place.files(&[(verb, path, "1")]).is_ok());
        }
    }
    user.kill().unwrap();
    user.wait().unwrap();
    assert!(done > 0, "some of it is done all the same");
    place.assert_untouched();
}

/// The same at the critical moment: the script calls a stand-in for `stat` between check
/// and `cd`, which acts as the user.
#[test]
#[ignore = "needs root"]
fn a_directory_that_becomes_a_link_meanwhile_is_not_entered() {
    let place = Place::new();
    place.users_directory();
    place.user_does("mkdir way");
    let swap = "case $* in *%d:%i\\ .) rmdir way && ln -s ../root way ;; esac 2>/dev/null";
    place.program("stat", &format!("{swap}; PATH=${{PATH#*:}}; exec stat \"$@\""));
    let error = place.files(&[("write", "user/way/secret", "1")]).unwrap_err();
    assert!(error.contains("way in the path was replaced during the operation"), "{error}");
    place.assert_untouched();
}

#[test]
#[ignore = "needs root"]
fn a_file_system_of_the_users_own_is_written_without_following_links() {
    let mut place = Place::new();
    place.mount("user", "uid=65534,gid=65534,mode=755");
    place.user_does("ln -s ../root/secret myid; ln -s ../root/secret .calico-mesos-install.new");
    place.files(&[("write", "user/myid", "1\n")]).unwrap();
    let file = fs_err::symlink_metadata(place.path("user/myid")).unwrap();
    assert_eq!((file.uid(), file.mode()), (NOBODY, 0o100_640));
    place.assert_untouched();
    assert_eq!(place.leftovers(), Vec::<String>::new());
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_leaves_files_as_they_were() {
    let mut place = Place::new();
    place.mount("etc", "size=16k,mode=755");
    let before = "127.0.0.1 localhost\n".repeat(500);
    place.write("etc/hosts", &before);
    for record in [("block", "etc/hosts", "10.0.0.1 a\n"), ("write", "etc/hosts", &"x".repeat(20_000))] {
        let error = place.files(&[record]).unwrap_err();
        assert!(error.contains("/etc/hosts: ") && error.contains("No space left"), "{error}");
        assert_eq!(place.read("etc/hosts"), before);
        assert_eq!(place.leftovers(), Vec::<String>::new());
    }
    // An incomplete file is not moved to its path either.
    let path = place.path("etc/new");
    let input = format!("write\t9\t0644\troot\troot\t0\t{path}\nhalf");
    let script = format!("{ENTER}\n{ON_DISK}\n{FILES}");
    let cut = judged(&place.run(&script, &[place.path("state").as_str(), "now"], &input));
    assert!(cut.unwrap_err().contains("the upload is incomplete") && !path.exists());
}

#[test]
#[ignore = "needs root"]
fn files_are_on_the_disk_before_they_count() {
    let place = Place::new();
    let log = place.path("log");
    place.program("sync", &format!("[ \"$1\" = --help ] && exec echo --data\nshift; echo \"$@\" >>{log}"));
    fs_err::create_dir(place.path("etc")).unwrap();
    place.files(&[("write", "etc/a", "a"), ("write", "etc/b", "b")]).unwrap();
    let [etc, a, b] = ["etc/", "etc/a", "etc/b"].map(|path| place.path(path));
    assert_eq!(place.read("log"), format!("{etc} {a} {b}\n"), "all at once");

    place.program("sync", "[ \"$1\" = --help ] && exec echo --data\necho 'Input/output error' >&2; exit 1");
    assert!(place.files(&[("write", "etc/a", "c")]).unwrap_err().contains("cannot sync to disk"));

    // The `sync` of Enterprise Linux 7.
    place.program("sync", "[ \"$1\" = --help ]");
    place.program(
        "dd",
        &format!("echo \"$2 $(readlink /proc/$$/fd/1)\" | grep ^conv >>{log}; exec /bin/dd \"$@\""),
    );
    fs_err::remove_file(&log).unwrap();
    place.files(&[("write", "etc/a", "d")]).unwrap();
    assert_eq!(place.read("log"), format!("conv=fsync {}\nconv=fsync {a}\n", place.path("etc")));
    assert_eq!(place.read("etc/a"), "d");
}

#[test]
fn a_receipt_is_on_the_disk_before_it_has_its_name() {
    let place = Place::new();
    let (log, receipt) = (place.path("log"), place.path("state/receipt.json"));
    place
        .program("dd", &format!("case $* in *conv=fsync*) echo synced >>{log} ;; esac; exec /bin/dd \"$@\""));
    place.program("mv", &format!("echo named >>{log}; exec /bin/mv \"$@\""));
    let script = format!("{STORE}\nstore \"$@\" && cat >>{log}");
    judged(&place.run(&script, &[receipt.as_str(), "2"], "{}the next command's input")).unwrap();
    assert_eq!(place.read("log"), "synced\nnamed\nsynced\nthe next command's input");
    assert!(
        judged(&place.run(&script, &[receipt.as_str(), "9"], "{ "))
            .unwrap_err()
            .contains("the upload is incomplete")
    );
    assert_eq!(place.read("state/receipt.json"), "{}");
}

#[test]
#[ignore = "needs root"]
fn labels_stay_out_of_directories_that_others_can_write() {
    let place = Place::new();
    place.users_directory();
    place.program("semanage", "");
    place.program("restorecon", "printf '%s\\n' \"$@\"");
    place.write("user/file", "");
    let script = format!("{ENTER}\n{SYSTEM}");
    let said = place.run(
        &script,
        &["10.0.0.1"],
        &format!("label\tbin_t\t{}\n", place.path("").as_str().trim_end_matches('/')),
    );
    let said = text(&said.stdout);
    assert!(
        said.contains("/root/secret\n") && said.contains("/user\n") && !said.contains("/user/file"),
        "{said}"
    );
    let refused = place.run(&script, &["10.0.0.1"], &format!("label\tbin_t\t{}\n", place.path("user/file")));
    assert!(text(&refused.stderr).contains("non-root users can write"), "{refused:?}");
}

/// Starts a command that runs until it is released, with the script that executes all changes of a host.
fn at_work(place: &Place) -> Child {
    assert!(Command::new("mkfifo").arg(place.path("gate")).status().unwrap().success());
    let gate = format!("echo begun; cat {}; echo ended; exit 3", place.path("gate"));
    let state = place.path("state");
    let arguments = [state.as_str(), "-", "install mesos", "0.1", "the-id", "0", "sh", "-c", &gate];
    place.shell(WORK, &arguments).spawn().unwrap()
}

fn lock(place: &Place, seconds: &str) -> Output {
    let (state, uploads) = (place.path("state"), place.path("uploads"));
    place.run(LOCK, &[state.as_str(), "bob", uploads.as_str(), seconds, "2"], "")
}

#[test]
fn a_silent_command_gives_signs_of_life() {
    let place = Place::new();
    let mut child = at_work(&place);
    let mut lines = BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    lines.read_line(&mut line).unwrap();
    assert_eq!(line, "\n");
    place.write("gate", "");
    let mut rest = String::new();
    lines.read_to_string(&mut rest).unwrap();
    assert_eq!(rest.split_whitespace().collect::<Vec<_>>(), ["begun", "ended"]);
    assert_eq!(child.wait().unwrap().code(), Some(3));
    assert_eq!(lock(&place, "0").stdout, b"held \n\0", "what was heard is not told again");
}

#[test]
fn signs_of_life_end_with_a_killed_shell() {
    let place = Place::new();
    let mut child = at_work(&place);
    let mut signs = child.stdout.take().unwrap();
    signs.read_exact(&mut [0]).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    let later = signs.take(100).read_to_end(&mut Vec::new()).unwrap();
    place.write("gate", "");
    assert!(later < 100, "the session would never end");
}

#[test]
fn a_new_run_confirms_only_changes_that_are_in_effect() {
    // The holder of the lock before, the unit that awaits its restart; the file afterwards, and whether it can still be undone.
    for (holder, pending, expected) in [
        ("alice", "other", ("new", false)),
        ("alice", "sshd", ("old", false)),
        ("bob", "sshd", ("new", true)),
    ] {
        let place = Place::new();
        for program in ["systemctl", "systemd-run"] {
            place.program(program, "");
        }
        // As on CentOS 7.
        place.program("sync", "[ $# = 0 ]");
        place.write("config", "old");
        let arm = ARM.replace("/etc/systemd/system", place.path("root").as_str());
        let kept = format!("file {}\nunit sshd\n", place.path("config"));
        judged(&place.run(&arm, &[place.path("state").as_str(), "60", UNDO], &kept)).unwrap();
        place.write("config", "new");
        place.write("state/holder", holder);
        fs_err::create_dir_all(place.path(&format!("state/pending/{pending}"))).unwrap();
        judged(&lock(&place, "0")).unwrap();
        assert_eq!((place.read("config").as_str(), place.path("state/guard/armed").exists()), expected);
    }
}

#[test]
fn a_command_outlives_its_connection_and_no_run_begins_beside_it() {
    let place = Place::new();
    place.write("state/holder", "alice\n");
    let mut child = at_work(&place);
    // The first sign of life shows that the command is running.
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    drop(child);
    let refused = lock(&place, "0");
    assert_eq!(refused.status.code(), Some(75));
    let said = text(&refused.stderr);
    assert!(
        said.starts_with("`install mesos`, started by alice, whose connection was lost, is still running\n"),
        "{said}"
    );

    place.write("gate", "");
    let held = text(&lock(&place, "60").stdout);
    let left = held.trim_end_matches(['\n', '\0']).rsplit_once(' ').unwrap().1;
    let left = text(&base64::prelude::BASE64_STANDARD.decode(left).unwrap());
    assert!(left.contains("kept running and exited with status 3\nbegun\nended"), "{left}");
    assert_eq!(lock(&place, "0").stdout, b"held \n\0", "it is told once");
}

#[test]
fn the_same_run_is_told_the_result_of_a_command_whose_connection_was_lost() {
    let place = Place::new();
    let mut child = at_work(&place);
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    let rejoin = |id: &str| place.shell(REJOIN, &[place.path("state").as_str(), id, "1"]).spawn().unwrap();
    let waiting = rejoin("the-id");
    place.write("gate", "");
    let told = waiting.wait_with_output().unwrap();
    assert_eq!(text(&told.stdout).trim_start(), "ended 3\nbegun\nended\n");
    assert_eq!(lock(&place, "0").stdout, b"held \n\0", "it is not told again");
    assert_eq!(rejoin("the-id").wait_with_output().unwrap().stdout, b"none\n");
}

#[test]
fn the_result_of_a_silent_command_outlasts_its_connection() {
    let place = Place::new();
    // It ends once it is the script's only child, which means that the signs of life have met the closed connection.
    let silent = r#"shell=$(awk '/^PPid:/ { print $2 }' /proc/$PPID/status)
        until [ "$(grep -lsx "PPid:.$shell" /proc/[0-9]*/status | wc -l)" = 1 ]; do sleep 0.1; done
        exit 3"#;
    let state = place.path("state");
    let arguments = [state.as_str(), "-", "restart", "0.1", "the-id", "0", "sh", "-c", silent];
    let mut child = place.shell(WORK, &arguments).spawn().unwrap();
    child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
    child.wait().unwrap();
    assert_eq!(text(&place.run(REJOIN, &[state.as_str(), "the-id", "1"], "").stdout), "ended 3\n");
}

#[test]
fn a_command_without_its_whole_input_does_not_start() {
    let place = Place::new();
    let (state, log) = (place.path("state"), place.path("log"));
    let arguments = [state.as_str(), "-", "write", "9", "id", "5", "cp", "/dev/stdin", log.as_str()];
    let cut = place.run(WORK, &arguments, "1234");
    assert!(!cut.status.success() && text(&cut.stderr).contains("input is incomplete"), "{cut:?}");
    assert!(!log.exists());
    assert!(place.run(WORK, &arguments, "12345").status.success());
    assert_eq!((place.read("log").as_str(), place.path("state/work.in").exists()), ("12345", false));
}

#[test]
fn a_member_that_steps_down_stays_down_until_another_one_leads() {
    let (place, other) = (Place::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    place.program("systemctl", &format!("echo $1 >>{}", place.path("verbs")));
    let others: ManagedUnit = serde_json::from_value(serde_json::json!({
        "name": "a.service", "role": "a", "packages": [], "reads": [], "needs": [], "quorum": true,
        "leader": "Mode: leader", "patience": {"secs": 1, "nanos": 0},
        "health": [HealthCheck {
            address: [127, 0, 0, 1].into(),
            port: other.local_addr().unwrap().port(),
            probe: Probe::Line { send: "srvr".to_owned(), contains: "Mode:".to_owned() },
        }],
    }))
    .unwrap();
    let unit = others.name.clone();
    let restart = Restart { others: Payload::new(Some(others)), steps_down: true, ..Restart::new(unit) };
    let Remote::Run(invocation) = restart.remote("now") else { panic!("a restart is a command") };
    let script = &invocation.command.words()[2];
    let mut shell = place.shell(script, &[place.path("state").as_str(), "a.service"]).spawn().unwrap();
    // A script that ends early would leave the listener waiting for ever.
    let (asked, questions) = std::sync::mpsc::channel();
    std::thread::spawn(move || other.incoming().try_for_each(|question| asked.send(question.unwrap())));
    for mode in ["follower", "follower", "leader"] {
        let mut question = questions.recv_timeout(std::time::Duration::from_secs(30)).unwrap();
        question.read_exact(&mut [0; "srvr\n".len()]).unwrap();
        assert_eq!(place.read("verbs"), "stop\n");
        assert!(place.path("state/pending/a.service").exists(), "the next run must start it after a kill");
        writeln!(question, "Mode: {mode}").unwrap();
    }
    assert!(shell.wait().unwrap().success());
    assert_eq!(place.read("verbs"), "stop\nreset-failed\nrestart\n");
    assert!(!place.path("state/pending/a.service").exists());
    assert_eq!(questions.try_iter().count(), 0, "it asks no more once another one leads");
}

#[test]
fn what_a_killed_run_left_is_taken_away() {
    let place = Place::new();
    fs_err::create_dir(place.path("etc")).unwrap();
    place.write("etc/.calico-mesos-install.a1b2c3", "half a secret");
    place.write("etc/mine", "");
    place.write("state/places", &format!("{}\n", place.path("etc")));
    place.write("state/block.a1b2c3", "");
    assert_eq!(lock(&place, "0").stdout, b"held \n\0");
    assert_eq!(place.leftovers(), Vec::<String>::new());
    assert!(place.path("etc/mine").exists() && !place.path("state/block.a1b2c3").exists());
}

/// Runs packages.sh with a package manager that does nothing, and with an rpm that prints `rpm` for every package.
fn packages(place: &Place, rpm: &str, records: &str) -> Result<(), String> {
    place.write("rpm", rpm);
    place.program("dnf", &format!("echo dnf \"$@\" >>{}", place.path("log")));
    place.program(
        "rpm",
        &format!(
            "case $1 in -q) cat {} ;; -qa) ;; --eval) echo {} ;; *) echo rpm \"$@\" >>{} ;; esac",
            place.path("rpm"),
            place.path("root"),
            place.path("log")
        ),
    );
    judged(&place.run(&format!("{ENTER}\n{PACKAGES}"), &[place.path("state").as_str()], records))
}

#[test]
fn a_transaction_is_whole_or_an_error() {
    let place = Place::new();
    place.write("log", "");
    let records = "drop\ta-1-1.noarch\nreinstall\t/a.rpm\nexpect\ta\tabc\n";
    let cut = packages(&place, "abc\n", records).unwrap_err();
    assert!(cut.contains("connection lost"), "{cut}");
    assert_eq!(place.read("log"), "");
    packages(&place, "abc\n", &format!("{records}end\n")).unwrap();
    assert_eq!(place.read("log"), "rpm -e --nodeps a-1-1.noarch\ndnf -y reinstall /a.rpm\n");
    // After an interrupted transaction rpm lists two versions, of which one is the desired one.
    let two = packages(&place, "abc\ndef\n", &format!("{records}end\n")).unwrap_err();
    assert!(two.contains("these packages do not match the requested ones: a"), "{two}");
    packages(&place, "abc\n", &format!("signed\n{records}end\n")).unwrap();
    assert!(place.read("log").ends_with("dnf -y --setopt=localpkg_gpgcheck=1 reinstall /a.rpm\n"));
}

/// Puts yum in the place of dnf. Its shell ends with 0 whatever happens. rpm has a newer version of what is in `old.rpm`, and has
/// `old-1` once the file `downgraded` exists.
fn with_yum(place: &Place, script: &str) -> String {
    let (log, done) = (place.path("log"), place.path("downgraded"));
    place.write("log", "");
    place.program(
        "yum",
        &format!(
            "for last; do :; done; case $* in *shell*) cat \"$last\" ;; *) echo \"$*\"; false ;; esac >>{log}"
        ),
    );
    let answers = format!(
        "*--oldpackage*) ;; -U*old.rpm) echo 'package old-2 (which is newer than old-1) is already installed' ;; \
         -qp*) echo old-1 ;; '-q old-1') [ -e {done} ] ;;"
    );
    place.program("rpm", &format!("case $* in {answers} esac"));
    script.replace("command -v dnf", "false")
}

#[test]
fn yum_upgrades_and_downgrades_in_one_transaction_whose_failure_is_seen() {
    let place = Place::new();
    let script = with_yum(&place, &format!("{ENTER}\n{PACKAGES}"));
    let run = |records: &str| judged(&place.run(&script, &[place.path("state").as_str()], records));
    let both = "install\t/new.rpm\ninstall\t/old.rpm\nend\n";
    assert!(run(both).unwrap_err().contains("yum's transaction failed"));
    assert_eq!(place.read("log"), "install /new.rpm /old.rpm\ndowngrade /old.rpm\nrun\n");
    place.write("downgraded", "");
    run(both).unwrap();
    place.write("log", "");
    assert!(run("install\t/new.rpm\nend\n").is_err(), "the status of `install` counts");
    assert_eq!(place.read("log"), "-y install /new.rpm\n");
}

#[test]
fn a_trial_asks_yum_for_the_same_transaction_and_leaves_no_files() {
    let place = Place::new();
    fs_err::create_dir(place.path("tmp")).unwrap();
    // As in bash 4.2, the trap does not run.
    let script = with_yum(&place, &TRIAL.replace("trap ", ": "));
    let script =
        format!("{script}\nexport TMPDIR={}\nwould_install new:1,old:1,tar:- YWI=", place.path("tmp"));
    judged(&place.run(&script, &[], "")).unwrap();
    assert_eq!(place.read("log"), "install ./new.rpm ./old.rpm tar\ndowngrade ./old.rpm\nrun\n");
    place.program("yum", "mktemp");
    judged(&place.run(&script, &[], "")).unwrap();
    assert_eq!(place.path("tmp").read_dir_utf8().unwrap().count(), 0);
}

#[test]
fn the_version_locks_of_dnf5_count() {
    let place = Place::new();
    let lock = |name: &str, comparator: &str, value: &str| {
        format!(
            "[[packages]]\nname = \"{name}\"\ncomment = \"Added by 'versionlock add'\"\n\n\
             [[packages.conditions]]\nkey = \"evr\"\ncomparator = \"{comparator}\"\nvalue = \"{value}\"\n"
        )
    };
    let locks = [lock("a", "=", "0:1.0-1"), lock("b", "!=", "0:2.0-1"), lock("c", "<", "9")];
    place.write("locks", &format!("version = \"1.0\"\n{}", locks.concat()));
    let script = TRIAL.replace("/etc/dnf/versionlock.toml", place.path("locks").as_str()) + "\nlocked x.rpm";
    for (package, is_refused) in
        [("a 0 1.0", false), ("a 0 2.0", true), ("b 0 1.0", false), ("b 0 2.0", true), ("c 0 2.0", false)]
    {
        place.program("rpm", &format!("echo {package}-1.noarch"));
        let said = text(&place.run(&script, &[], "").stdout);
        assert_eq!(said.contains("contradicts the version lock"), is_refused, "{package}: {said}");
    }
}

#[test]
#[ignore = "needs root"]
fn a_file_gets_no_label_while_selinux_has_no_policy() {
    let place = Place::new();
    place.users_directory();
    place.program("matchpathcon", "echo u:r:etc_t:s0");
    place.program("chcon", "exit 1");
    place.write("enforce", "0");
    place.write("context", "u:r:unconfined_t:s0\0");
    assert!(place.files(&[("write", "user/file", "text")]).unwrap_err().contains("SELinux label"));
    place.write("context", "kernel\0");
    assert_eq!(place.files(&[("write", "user/file", "text")]), Ok(()));
}

#[test]
fn labels_are_read_with_the_primary_names_of_types_and_of_missing_paths_only_with_semanage() {
    let place = Place::new();
    place.program("stat", "[ \"$3\" = / ] && echo u:r:root_t:s0");
    place.program("matchpathcon", "echo u:r:etc_t:s0");
    // What the kernel answers is read from where the question ends.
    let read = |semanage: &str| {
        place.write("root/context", "u:r:alias_t:s0u:r:primary_t:s0\0");
        let script = FACTS
            .replace("/sys/fs/selinux", place.path("root").as_str())
            .replace("command -v semanage", semanage);
        let script =
            format!("{RECORDS}\n{script}\nIFS=$newline; labels 'alias_t /missing'; printf %s \"$records\"");
        text(&place.run(&script, &[], "").stdout)
    };
    let without = read("false");
    assert!(without.ends_with("\nprimary-type\talias_t\tu:r:primary_t:s0\n"), "{without}");
    assert_eq!(read("true"), without + "label\t/missing\tu:r:etc_t:s0\n");
}

#[test]
fn a_transaction_reports_who_holds_the_lock_of_rpm_and_does_not_start() {
    let place = Place::new();
    place.write("log", "");
    let lock = fs_err::File::create(place.path("root/.rpm.lock")).unwrap().into_file();
    rustix::fs::fcntl_lock(&lock, FlockOperation::LockExclusive).unwrap();
    let blocked = packages(&place, "", "").unwrap_err();
    assert!(blocked.contains(&format!("process {} (", std::process::id())), "{blocked}");
    assert!(blocked.contains("holds the package manager's lock"), "{blocked}");

    rustix::fs::fcntl_lock(&lock, FlockOperation::Unlock).unwrap();
    packages(&place, "", "install\ta\nend\n").unwrap();
    assert_eq!(place.read("log"), "dnf -y install a\n");
}

#[test]
#[ignore = "needs root"]
fn configuration_that_a_new_build_lacks_stays() {
    let place = Place::new();
    for file in ["zk", "own"] {
        place.write(file, "in use");
    }
    let [zk, own] = ["zk", "own"].map(|file| place.path(file));
    place.program("rpm", &format!("echo {zk}; echo {own}"));
    place.program("dnf", &format!("mv {zk} {zk}.rpmsave; echo new >{own}"));
    let records = "install\t/a.rpm\nexpect\ta\t-\nend\n";
    judged(&place.run(&format!("{ENTER}\n{PACKAGES}"), &[place.path("state").as_str()], records)).unwrap();
    assert_eq!((place.read("zk").as_str(), place.read("own").trim()), ("in use", "new"));
    assert!(!Utf8Path::new(&format!("{zk}.rpmsave")).exists());
}

#[test]
#[ignore = "needs root"]
fn an_unpackaged_program_returns_when_the_package_that_replaced_it_is_removed() {
    let place = Place::new();
    let [program, installed] = ["program", "installed"].map(|file| place.path(file));
    let answers = format!(
        "-qp) echo a ;; -qpl) echo {program} ;; -q | -qf) [ -e {installed} ] ;; -e) rm {program} {installed} ;;"
    );
    place.program("rpm", &format!("case $1 in {answers} esac"));
    let script = format!("{ENTER}\n{PACKAGES}");
    let run = |records| judged(&place.run(&script, &[place.path("state").as_str()], records));
    place.write("program", "the site's");
    place.program("dnf", &format!("echo packaged >{program}; false"));
    run("install\t/a.rpm\nend\n").expect_err("the first transaction is interrupted");
    place.program("dnf", &format!("touch {installed}"));
    run("install\t/a.rpm\nend\n").unwrap();
    run("remove\ta\nend\n").unwrap();
    assert_eq!(place.read("program"), "the site's");
    assert!(!place.path("state/unpackaged").exists());
}

#[test]
fn uploads_stay_for_as_long_as_a_record_needs_them() {
    let place = Place::new();
    let (state, uploads) = (place.path("state"), place.path("uploads"));
    fs_err::create_dir(&uploads).unwrap();
    let remember = |run: &str, record: &str, length: usize| {
        let length = length.to_string();
        let script = format!("{PRUNE}\n{STORE}\nremember \"$@\"");
        judged(&place.run(&script, &[state.as_str(), run, "2", &length, uploads.as_str()], record))
    };
    let left = || {
        let names = uploads.read_dir_utf8().unwrap().map(|entry| entry.unwrap().file_name().to_owned());
        let mut names: Vec<String> = names.filter(|name| name != "images").collect();
        names.sort();
        names
    };
    for name in ["aa.rpm", "bb.rpm", "cc.rpm", "cc.rpm.part"] {
        place.write(&format!("uploads/{name}"), "");
    }
    fs_err::create_dir(uploads.join("images")).unwrap();
    let prune = format!("{PRUNE}\nprune \"$@\"");
    judged(&place.run(&prune, &[state.as_str(), uploads.as_str(), "aa bb cc"], "")).unwrap();
    assert_eq!(left().len(), 4, "this run needs them");
    remember("1", "aa bb", 5).unwrap();
    assert_eq!(left(), ["aa.rpm", "bb.rpm"]);
    remember("2", "bb", 2).unwrap();
    assert!(remember("3", "b", 2).unwrap_err().contains("the upload is incomplete"));
    assert_eq!(left(), ["aa.rpm", "bb.rpm"]);
    remember("3", "bb", 2).unwrap();
    assert_eq!(left(), ["bb.rpm"], "the first record is gone, and so is what only it needed");
    // The clock was set back.
    remember("0", "bb", 2).unwrap();
    assert!(state.join("runs/0.json").is_file(), "the newest record has the first name");
    assert!(uploads.join("images").is_dir(), "it is a role's");
}

#[test]
fn facts_leave_out_what_would_take_for_ever_to_read() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| -> HostPath { directory.path().join(name).to_str().unwrap().parse().unwrap() };
    let (small, endless) = (path("small"), path("endless"));
    fs_err::write(small.as_str(), "text").unwrap();
    fs_err::File::create(endless.as_str()).unwrap().set_len(1 << 40).unwrap();
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = service.local_addr().unwrap().port();
    let query = FactsQuery {
        files: [&small, &endless].map(|path| (path.clone(), None)).into(),
        ports: vec![port.to_string().parse().unwrap()],
        ..FactsQuery::default()
    };
    let nonce = Nonce::new(7);
    let command = query.command(&nonce);
    let [program, arguments @ ..] = command.words() else { panic!("an empty command") };
    let mut child = std::process::Command::new(program)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(command.input()).unwrap();
    let output = child.wait_with_output().unwrap();
    let facts = facts::parse(&query, &nonce, &text(&output.stdout)).unwrap();
    assert_eq!(facts.files[&small].digest, Some(Digest::of("text")));
    assert_eq!((facts.files[&endless].digest, facts.files[&endless].kind.as_str()), (None, "regular file"));
    let listener = &facts.environment.listeners[0];
    assert_eq!((listener.port, listener.process.as_ref().unwrap().id), (port, std::process::id()));
}

#[test]
fn a_drain_starts_an_agent_that_is_not_enabled() {
    let place = Place::new();
    place.program("systemctl", &format!("echo \"$*\" >>{}; [ $1 != is-enabled ]", place.path("calls")));
    let script = include_str!("../../../apps/src/drain/agent_unit.sh");
    assert!(place.shell(script, &["start", "a.service"]).status().unwrap().success());
    assert!(place.read("calls").ends_with("start -- a.service\n"), "{}", place.read("calls"));
}
